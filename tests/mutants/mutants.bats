#!/usr/bin/env bats
# The program behind `make mutants`, on a copy of the tree with one script and one row.
#
# no-asan, no-static: these tests do not run redislock.
# bats file_tags=no-asan,no-static

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    mkdir -p tests src/lua/lib
    cp -R "$BATS_TEST_DIRNAME"/../{mutants,scripts,sweep} tests
    cp "$BATS_TEST_DIRNAME/../../src/lua/embed" src/lua
    rm tests/scripts/tables/*.py
    cat >tests/scripts/tables/one.py <<'PY'
from adapter import OK, renew
from stored import TTL, US, lock
from table import row
row("renews", given=lock(US), send=renew(US), reply=OK, then=lock(US, TTL))
PY
    echo extend >src/lua/lib/order
    echo "return {'OK'}" >src/lua/renew.lua
}

@test "a condition that no row tests is printed, and the share comes last" {
    echo "if KEYS[1] ~= '' then redis.call('PEXPIRE', KEYS[1], 60000) end" >src/lua/lib/extend.lua
    tests/mutants/run >printed
    diff - printed <<'TEXT'
src/lua/lib/extend.lua:1:4: `KEYS[1] ~= ''` -> `true`: survived
the tables noticed 3 of 4 changes: 75.0%
TEXT
}

@test "no share is printed if the tables fail without a change" {
    echo "redis.call('DEL', KEYS[1])" >src/lua/lib/extend.lua
    run tests/mutants/run
    printf '%s\n' "$output"
    [[ $status -eq 1 && $output == 'mutants: the tables fail without a change; see tests/scripts/run' ]]
}
