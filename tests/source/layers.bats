#!/usr/bin/env bats
# Rules for src that a compiler does not check: which directory may include which, where a library may be used, and
# which keys a script may use. Each rule is also tested with code that breaks it.

setup() {
    ROOT=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    LAYERS=$BATS_TEST_DIRNAME/../tools/layers
    TREE=$BATS_TEST_TMPDIR/src
    mkdir -p "$TREE"/{base,cli,redis,lock,job,command,admin,lua}
}

expanded_scripts() {
    "$ROOT/src/lua/embed" "$ROOT/src/lua" "$BATS_TEST_TMPDIR/lua"
}

refuses_include() { # FILE INCLUDE EXPECTED
    echo "#include $2" >"$TREE/$1"
    run "$LAYERS" includes "$TREE"
    rm "${TREE:?}/$1"
    [ "$status" -eq 1 ] || return 1
    [[ $output == "$1:1: "*"$3"* ]]
}

accepts_include() {
    echo "#include $2" >"$TREE/$1"
    run "$LAYERS" includes "$TREE"
    rm "${TREE:?}/$1"
    [ "$status" -eq 0 ] && [ -z "$output" ]
}

refuses_script() { # LINES EXPECTED
    printf '%s\n' "$1" >"$BATS_TEST_TMPDIR/bad.lua"
    run "$LAYERS" scripts "$BATS_TEST_TMPDIR/bad.lua"
    [ "$status" -eq 1 ] && [[ $output == *"$2"* ]]
}

@test "no file in src includes a header of a higher layer" {
    run "$LAYERS" includes "$ROOT/src"
    echo "$output"
    [ "$status" -eq 0 ]
}

@test "an include of a higher layer, or of another directory of the same layer, is reported" {
    refuses_include base/log.c '"cli/config.h"' "base may not include cli"
    refuses_include redis/client.c '"cli/config.h"' "redis may not include cli"
    refuses_include redis/client.c '"lock/lease.h"' "redis may not include lock"
    refuses_include lock/lease.c '"command/run.h"' "lock may not include command"
    refuses_include command/run.c '"admin/read/inspect.h"' "command may not include admin"
    refuses_include job/child.h '  "command/run.h"' "job may not include command"
    refuses_include job/child.c '"lock/lease.h"' "job may not include lock"
    refuses_include lock/lease.c '"job/child.h"' "lock may not include job"
    refuses_include job/child.c '"lua/scripts.h"' "job may not use the scripts"
    accepts_include command/run.c '"base/log.h"'
    accepts_include cli/config.c '"redis/url.h"'
    accepts_include lock/lease.c '"redis/client.h"'
    accepts_include lock/lease.c '"lua/scripts.h"'
    accepts_include main.c '"command/run.h"'
}

@test "of the folders in admin, only print may include another one: read" {
    mkdir "$TREE"/admin/{doctor,print,read}
    refuses_include admin/read/state.c '"admin/print/line.h"' "admin/read may not include admin/print"
    refuses_include admin/print/line.c '"admin/doctor/report.h"' "admin/print may not include admin/doctor"
    accepts_include admin/print/line.c '"admin/read/state.h"'
    accepts_include admin/status.c '"admin/print/line.h"'
}

@test "no modules in src include each other" {
    run "$LAYERS" cycles "$ROOT/src"
    echo "$output"
    [ "$status" -eq 0 ]
}

@test "modules that include each other, directly or through others, are reported" {
    echo '#include "base/file.h"' >"$TREE/base/file.c"
    echo '#include "base/clock.h"' >"$TREE/base/file.h"
    echo '#include "base/text.h"' >"$TREE/base/clock.c"
    run "$LAYERS" cycles "$TREE"
    [ "$status" -eq 0 ] && [ -z "$output" ] || return 1
    echo '#include "base/file.h"' >"$TREE/base/clock.h"
    run "$LAYERS" cycles "$TREE"
    [ "$status" -eq 1 ]
    [ "$output" = "modules include each other: base/clock -> base/file -> base/clock" ] || return 1
    echo '#include "base/log.h"' >"$TREE/base/clock.h"
    echo '  #  include "base/file.h"' >"$TREE/base/log.c"
    run "$LAYERS" cycles "$TREE"
    [ "$status" -eq 1 ]
    [ "$output" = "modules include each other: base/clock -> base/log -> base/file -> base/clock" ]
}

@test "a directory without a layer and an include path that does not start in src are reported" {
    mkdir "$TREE/attic"
    refuses_include attic/old.c '"base/log.h"' "has no layer"
    refuses_include lock/lease.c '"lease.h"' "must start with a directory of src"
}

@test "hiredis and libsodium may only be used in their modules" {
    refuses_include lock/lease.c '<hiredis/hiredis.h>' "only redis/reply may use hiredis"
    refuses_include redis/connection.c '<hiredis.h>' "only redis/reply may use hiredis"
    refuses_include base/log.c '<sodium.h>' "only base/secret.c may use libsodium"
    refuses_include redis/client.c '<hiredis/hiredis.h>' "only redis/reply may use hiredis"
    accepts_include redis/reply.c '<hiredis/hiredis.h>'
    accepts_include base/secret.c '<sodium.h>'
}

@test "a TLS connection does not take a new BIO index, of which OpenSSL has only 127" {
    run grep -r BIO_get_new_index "$ROOT/src"
    [ "$status" -eq 1 ]
}

@test "only main.c calls exit, and only src/job calls _exit" {
    run grep -rnE '(^|[^_[:alnum:]])(exit|quick_exit|abort)[[:space:]]*\(' "$ROOT/src" --include='*.[ch]' \
        --exclude=main.c
    echo "$output"
    [ "$status" -eq 1 ]
    run grep -rlE '(^|[^[:alnum:]])_[eE]xit[[:space:]]*\(' "$ROOT/src" --include='*.[ch]'
    for file in "${lines[@]}"; do
        [[ $file == "$ROOT"/src/job/* ]] || { echo "$file calls _exit" && return 1; }
    done
}

@test "src does not use unsafe functions such as strcpy and system" {
    run grep -rnE '(^|[^_[:alnum:]])(strcpy|strcat|sprintf|vsprintf|gets|alloca|system|popen|mktemp|tmpnam|atoi|atol)[[:space:]]*\(' \
        "$ROOT/src" --include='*.[ch]'
    echo "$output"
    [ "$status" -eq 1 ]
}

@test "src/lock does not print anything" {
    run grep -rnE '(^|[^_[:alnum:]])(log_(error|warning|notice|info)|d?printf|fprintf|puts|fputs|perror)[[:space:]]*\(' \
        "$ROOT/src/lock"
    echo "$output"
    [ "$status" -eq 1 ]
}

@test "every source file and header starts with a comment" {
    while IFS= read -r file; do
        [ "$(head -c 2 "$file")" = "/*" ] || { echo "$file" && return 1; }
    done < <(find "$ROOT/src" -name '*.[ch]')
}

@test "the scripts write each key as KEYS[n]" {
    expanded_scripts
    run "$LAYERS" scripts "$BATS_TEST_TMPDIR"/lua/*.lua
    echo "$output"
    [ "$status" -eq 0 ]
}

@test "a script that passes a key in another way is reported" {
    local call
    for call in "redis.call('GET', 'lock:a')" "redis.call('GET', KEYS[1] .. ':x')" "redis.call('GET', KEYS[i])" \
        "redis.pcall('SET', key, KEYS[1])" "redis.call('DEL', KEYS[1], key)" "redis.call(ARGV[1], KEYS[1])"; do
        refuses_script "return redis.call('TIME', $call)" "not written out: $call"
    done
    printf '%s\n' "redis.call('TIME')" "redis.call('PUBLISH', channel, '')" \
        "return {redis.call('EXISTS', KEYS[1], KEYS[2]), redis.call('SET', KEYS[2], redis.pcall('GET', KEYS[1]))}" \
        >"$BATS_TEST_TMPDIR/good.lua"
    run "$LAYERS" scripts "$BATS_TEST_TMPDIR/good.lua"
    echo "$output"
    [ "$status" -eq 0 ]
}
