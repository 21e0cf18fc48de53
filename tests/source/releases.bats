#!/usr/bin/env bats
# The releases with which the compatibility suites compare the program.

load ../lib/common
load ../lib/releases

@test "without TEST_RELEASES, a selector finds every release that it names" {
    unset TEST_RELEASES
    assert_equal "$(releases_matching all)" "$(cut -d' ' -f1 "$ROOT/tests/releases")"
    assert_equal "$(releases_matching 0.5.0+ | head -n 3 | xargs)" '0.5.0 1.0.0 1.0.1'
}

@test "TEST_RELEASES applies after the selector, even if it lacks the selector's version" {
    export TEST_RELEASES='0.1.0 0.2.0 1.0.0 1.0.10'
    assert_equal "$(releases_matching all | xargs)" "$TEST_RELEASES"
    assert_equal "$(releases_matching 0.5.0+ | xargs)" '1.0.0 1.0.10'
    assert_equal "$(releases_matching '!0.2.0' | xargs)" '0.1.0 1.0.0 1.0.10'
    run -1 releases_matching 0.5.0
}
