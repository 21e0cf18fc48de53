#!/usr/bin/env bats
# The Lua scripts on a real server, without the program. README.md describes the tables.
#
# no-asan, no-static: these tests do not run the program.
# bats file_tags=no-asan,no-static

@test "the scripts give the results in the tables" {
    "$BATS_TEST_DIRNAME/run"
}

@test "a row fails if a script changes an expiry by 1 ms, writes another key, or publishes a message" {
    cat >"$BATS_TEST_TMPDIR/renew.lua" <<'LUA'
redis.call('PEXPIRE', KEYS[1], 60001)
redis.call('SET', 'lock:stray', 'x')
redis.call('PUBLISH', 'lock:stray', 'hello')
return {'GONE'}
LUA
    run "$BATS_TEST_DIRNAME/run" --scripts "$BATS_TEST_TMPDIR" renew 'an exclusive holder gets a new lease'
    printf '%s\n' "$output"
    [[ $status -eq 1 && $output == *"expected 'OK', got 'GONE'"*"expected '60000', got '60001'"*lock:stray*hello* ]]
}
