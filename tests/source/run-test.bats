#!/usr/bin/env bats
# tests/tools/run-test, which decides whether a test gets a second attempt.

load ../lib/common

setup() {
    common_setup
    cd "$ROOM" || return
    # `fails ID NUMBER` logs each attempt, and fails in the first NUMBER of them.
    echo 'fails() { echo "$1" >>attempts; (($(grep -cx "$1" attempts) > $2)); }' >suite.bats
}

# plain NAME BODY, tagged NAME BODY: add a test to the suite.
plain() {
    printf '@test "%s" {\n%s\n}\n' "$1" "$2" >>suite.bats
}

tagged() {
    echo '# bats test_tags=timing' >>suite.bats
    plain "$@"
}

# run_test FILE [VARIABLE=VALUE]...: the inner bats must not inherit the variables and the PATH of this one.
run_test() {
    run --separate-stderr env -i PATH="${PATH//"$BATS_LIBEXEC:"/}" REDISLOCK_TOOLS="$REDISLOCK_TOOLS" "${@:2}" \
        "$ROOT/tests/tools/run-test" "$1"
}

# fails_after ID...: asserts that the suite fails in CI, after exactly these attempts.
fails_after() {
    run_test suite.bats TEST_SECOND_ATTEMPT=1
    assert_status 1
    assert_line_output '^not ok '
    assert_equal "$(xargs <attempts)" "$*"
}

@test "only the failed tests with the tag run again, and the output names each one" {
    tagged 'a.c' 'fails dot 1'
    tagged 'abc' 'fails steady 0'
    tagged '^Z (128+N) \"\$x\" [*] a|b' 'fails symbols 1'
    run_test suite.bats TEST_SECOND_ATTEMPT=1 TEST_RESULTS=results
    assert_status 0
    assert_equal "$(xargs <attempts)" 'dot steady symbols dot symbols'
    assert_equal "$(grep '^second' <<<"$stderr")" "$(printf 'second attempt: suite.bats: %s\n' a.c '^Z (128+N) "$x" [*] a|b')"
    assert_line_stderr 'fails dot 1. failed'
    assert_line_output '^ok 1 a.c \(second attempt\)$'
    refute_line_in "$output" '^not ok'
    assert_output "$(<results/suite.bats)"
}

@test "a failed test without the tag is final" {
    tagged one 'fails one 1'
    plain two 'fails two 1'
    fails_after one two
}

@test "there is no third attempt" {
    tagged one 'fails one 2'
    fails_after one one
}

@test "a second attempt that is skipped has not passed" {
    tagged one 'fails one 1; skip'
    fails_after one one
}

@test "an overlap is final even with the tag" {
    printf 'start 1 7 -\nstart 2 8 -\n' >log
    declare -f assert_no_overlap >>suite.bats
    tagged one 'fails one 1 || assert_no_overlap log'
    fails_after one
}

@test "a finding of a sanitizer is final even with the tag" {
    echo leak >finding.1
    { declare -f fail _findings_end && printf 'ROOT=%q\n' "$ROOT"; } >>suite.bats
    tagged one 'fails one 1 || FINDINGS=finding _findings_end'
    fails_after one
}

@test "a suite that has not reported all its tests is not repeated" {
    tagged one 'fails one 1'
    plain two 'kill -KILL $$'
    fails_after one
}

@test "by default, no test gets a second attempt" {
    tagged one 'fails one 1'
    run_test suite.bats
    assert_status 1
    assert_equal "$(<attempts)" one
}

@test "the messages of a unit test appear only if it fails" {
    printf '%s\n' '#!/bin/sh' 'echo message >&2' 'exit "$STATUS"' >unit
    chmod +x unit
    run_test ./unit STATUS=0
    assert_status 0
    assert_no_stderr
    run_test ./unit STATUS=1 TEST_SECOND_ATTEMPT=1
    assert_status 1
    assert_equal "$stderr" message
}
