#!/usr/bin/env bats
# Limits that are meant for the job do not break the threads of redislock.

load ../lib/common
load ../lib/job

setup_file() {
    common_setup_file
    redis_start main --tcp
}

setup() {
    common_setup
    redis_use main
}

@test "a name is looked up although the limit of the stack exceeds that of the memory" {
    not_sanitized 'a sanitizer needs more memory'
    [[ $(ulimit -Hs) == unlimited ]] || skip 'optional: the stack has a hard limit'
    run --separate-stderr bash -c 'ulimit -s 2000000 -v 1000000 && exec "$@"' - \
        "$REDISLOCK_BIN" -u "redis://localhost:$(redis_port)" --connect-timeout 3s k -- echo ran
    assert_no_stderr
    assert_output ran
}
