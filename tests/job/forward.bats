#!/usr/bin/env bats
# --forward command: a service gets the signals, and its workers get TERM only after it has ended.

load ../lib/common
load ../lib/one_server
load ../lib/job
load ../lib/workers

setup() {
    one_server_setup
    workers_setup
}

# start_service [OPTION...]: the command is the worker `main`, with the child `slow`.
start_service() {
    rm -f main slow
    spawn job lock --forward command "$@" k -c './worker slow & exec ./worker main'
    started main slow
}

# assert_term_follows STATUS: asserts that `slow` gets no TERM before the end of `main`, and one after it.
assert_term_follows() {
    kill -PWR "$(pid_of slow)" # a pending TERM would be logged first
    wait_for_line slow '^signal (PWR|30) '
    refute_line_in "$(<slow)" '^signal (HUP|USR|TERM|WINCH)'
    finish main
    assert_terms slow 1
    assert_key lock:k
    finish slow
    reap job
    assert_status "$1"
}

@test "forwarded signals reach only the command" {
    local option signal
    for option in -n --foreground; do
        start_service "$option"
        for signal in HUP USR1 WINCH TERM; do
            kill "-$signal" "$job"
            wait_for_line main "^signal $signal"
        done
        assert_term_follows 0
    done
}

# timing: both processes must have started before the time limit.
# bats test_tags=timing
@test "the signal of --max-runtime reaches only the command" {
    start_service -t 10m -k 1m --max-runtime "$(lease 1500)" --signal USR2
    wait_for_line main '^signal USR2'
    assert_term_follows 124
}

@test "after a loss, TERM reaches only the command, and KILL all processes" {
    start_service -t "$(lease 4000)"
    rcli set lock:k other px 60000
    reap job
    assert_status 79
    assert_terms main 1
    assert_terms slow 0
    assert_no_process "$(pid_of slow)"
}

@test "TSTP and CONT reach the process group" {
    local signal
    start_service
    for signal in TSTP CONT; do
        kill "-$signal" "$job"
        wait_for_line slow "^signal $signal"
    done
}

@test "--forward refuses other words" {
    run --separate-stderr lock --forward all k -- true
    assert_status 64
    assert_one_line 'group.*command'
}
