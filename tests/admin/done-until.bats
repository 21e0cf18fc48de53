#!/usr/bin/env bats
# The line "done until" of --status shows until when --once skips runs.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/servers

# move_success MS: moves the request of the successful run of `job` into the future.
move_success() {
    local request
    request=$(rcli hincrby "$(state_key job)" once_request "$1")
    rcli hset "$(state_key job)" once_job "$request:$(state_field once_job job | cut -d: -f2-)"
}

# assert_done_until SECONDS DUR: asserts that the line shows this time after the request.
assert_done_until() {
    local wanted=$(($(state_field once_request job) / 1000 + $1))
    run lock --status job
    assert_field 'done until' "[0-9: -]{19} \(--once $2\)"
    assert_between "$(date +%s -d "$(sed -nE 's/^  done until +(.{19}).*/\1/p' <<<"$output")")" $((wanted - 1)) $((wanted + 2))
}

assert_no_line() {
    run -0 lock --status job
    assert_field 'last success' '.*'
    refute_line_in "$output" 'done until'
}

@test "the time is DUR after the request, also when it has passed, and DUR is exact" {
    local row given seconds shown
    for row in '6h 21600 6h' '1h30m 5400 90m' '3601 3601 3601s' '7d 604800 7d' '2.001 2 2001ms'; do
        read -r given seconds shown <<<"$row"
        rcli flushall
        lock --once "$given" job -- true
        assert_done_until "$seconds" "$shown"
        move_success -864000000
        assert_done_until "$seconds" "$shown"
    done
}

@test "the line is left out if no duration belongs to the success, or if no run is skipped" {
    lock job -- true
    assert_no_line
    lock --once 6h job -- true
    assert_done_until 21600 6h
    lock --reset job
    assert_no_line
    lock --once 6h job -- true
    move_success 86400000
    assert_no_line
    lock --once 6h job -- true
    rcli hincrby "$(state_key job)" once_request 1 # 0.2.0 does not write once_job
    assert_no_line
    lock --unlock --done job
    assert_no_line
}

@test "a quorum shows the line if one server skips the runs, but not after a later --unlock --done" {
    local server
    servers_start 3
    for server in s1 s2 s3; do
        URL=$URLS
        lock --once 6h job -- true
        redis_use "$server"
        URL=$(tr , '\n' <<<"$URLS" | grep -vF "$SOCK" | head -n 1) lock --reset job
        URL=$(tr , '\n' <<<"$URLS" | grep -vF "$SOCK" | tail -n 1) lock --reset job
        URL=$URLS assert_done_until 21600 6h
        URL=$URLS lock --reset job
        URL=$URLS assert_no_line
    done
    URL=$URLS
    lock --once 6h job -- true
    pause 0.5 # the servers are read at different times
    URL=unix://$(redis_sock s2) lock --unlock --done job
    assert_no_line
}
