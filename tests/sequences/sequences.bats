#!/usr/bin/env bats
# Random sequences of operations, compared with a model of the manual. README.md describes them.
#
# no-asan, no-valkey: thousands of runs are expensive, and the other suites use the same code and commands.
# bats file_tags=no-asan,no-valkey

load ../lib/common

setup() {
    common_setup
    ! is_static || skip 'optional: the names of the hosts come from a shared library'
    PLAY=("$BATS_TEST_DIRNAME/run" --tools "${REDISLOCK_TOOLS%/*}/sweep")
}

@test "random sequences have the results that the manual describes" {
    "${PLAY[@]}" --program "$REDISLOCK_BIN"
}

@test "a difference is printed with the seed and the steps" {
    printf '#!/bin/sh\necho chatter >&2\nexec "%s" "$@"\n' "$REDISLOCK_BIN" >"$ROOM/talks"
    chmod +x "$ROOM/talks"
    run "${PLAY[@]}" --program "$ROOM/talks" 0
    assert_status 1
    assert_line_output 'FAIL: seed 0'
    assert_line_output ' 1. '
    assert_line_output 'chatter'
}
