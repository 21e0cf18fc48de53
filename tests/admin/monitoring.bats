#!/usr/bin/env bats
# --status --within follows the conventions of monitoring plugins.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/record
load ../lib/servers

@test "a bad setting or file gives status 3 and a line on stdout" {
    local option
    for option in --config --password-file; do
        run -3 --separate-stderr lock "$option" "$ROOM/a|b" --status --within 1h job
        assert_line_output '^unknown: .*a\\x7cb.*No such file'
        assert_equal "${#lines[@]}" 1
    done
    REDISLOCK_CONNECT_TIMEOUT=soon run -3 --separate-stderr lock --status --within 1h job
    assert_line_output '^unknown: .*REDISLOCK_CONNECT_TIMEOUT'
    REDISLOCK_CONNECT_TIMEOUT=soon run -78 lock --status job
    run -64 lock --status --within soon job
}

@test "the reason for status 3 is complete after a long URL" {
    local port sentinels
    free_port port
    printf -v sentinels "127.0.0.%d:$port," {101..109}
    URL=redis+sentinel://${sentinels%,}/$(printf 'm%.0s' {1..100}) run -3 lock --connect-timeout 1 --status --within 1h job
    assert_line_output ': Connection refused$'
}

@test "the worst result comes first, and no line contains a |" {
    lock good -- true
    rcli rpush lock:list x
    run -2 lock --status --within 1h good list 'import|eu' bad
    assert_equal "$(cut -d: -f1 <<<"$output" | paste -sd' ')" 'import\x7ceu bad list good'
    run -3 lock --status --within 1h good list
}

@test "a success that lacked --once is named, but a stopped run with --once is not" {
    hold one --once 1h job
    let_go one
    run -2 lock --status --within 1h job
    refute_line_in "$output" 'does not count'
    rcli del lock:job # the delay after a failure
    lock job -- true
    run -2 lock --status --within 1h job
    assert_line_output '1h00m; a success [0-9]+m?s ago does not count, because it ran without --once$'
}

# date_success MS: moves the end of the last success of `job` into the future.
date_success() {
    rcli hincrby "$(state_key job)" once_end "$1"
    rcli hincrby "$(state_key job)" last_success "$1"
}

@test "a success more than an hour in the future does not count, and has no sample" {
    local option
    for option in -x --once=1ms; do
        rcli flushall
        lock "$option" job -- true
        run -1 lock job -- false
        date_success 3500000
        run -0 lock --status --within 1m job
        lock --list --metrics | grep '^redislock_last_success'
        date_success 200000
        run -2 lock --status --within 1m job
        assert_line_output '1m00s; a success does not count, because it is dated 1h0[01]m in the future; .* status 1$'
        assert_metric last_success_timestamp_seconds ''
        lock "$option" job -- true
        run -0 lock --status --within 1m job
    done
}

@test "a success in the future on one server of a quorum neither counts nor hides that of the others" {
    local server
    servers_start 3
    for server in s1 s3; do
        quorum --once 1ms job -- true
        redis_use "$server"
        date_success 86400000
        run -0 quorum --status --within 1m job
        run -2 quorum --status --within 1ms job
    done
}

@test "if no run has used --once, the later of --unlock --done and the last success counts" {
    lock job -- true
    rcli hincrby "$(state_key job)" last_start -7200000
    rcli hincrby "$(state_key job)" last_success -7200000
    lock --unlock --done job
    run -0 lock --status --within 1h job
    assert_line_output 'marked as done by hand$'
    lock job -- true
    local shift_ms
    for shift_ms in -7200000 86400000; do # a mark in the past, and one in the future
        rcli hincrby "$(state_key job)" once_end "$shift_ms"
        run -0 lock --status --within 1h job
        assert_line_output '^job: succeeded [0-9]+m?s ago$'
        assert_metric last_success_timestamp_seconds "$(rcli hget "$(state_key job)" last_success | sed 's/...$/.&/')"
        run -0 lock --status job
        assert_field 'last success' "[0-9]+m?s ago, on $HOSTNAME"
        run -0 lock --list
        assert_line_output '; succeeded [0-9]+m?s ago$'
        assert_json .once.success.duration_ms null
    done
    lock --unlock --done other
    lock --once 1h other -- true
    lock other -- true
    run -0 lock --status --within 1h other
    assert_line_output 'marked as done by hand$'
}

# assert_last_outcome WORDS: a failed --within ends with these words.
assert_last_outcome() {
    run -2 lock --status --within 1h job
    assert_line_output "; the last run $1\$"
}

@test "a failed --within names the last outcome of --list" {
    runs_with 3
    run -127 lock job -- "$ROOM/missing"
    assert_last_outcome 'had exit status 127'
    hold one job
    crash "$one"
    rcli del lock:job
    assert_last_outcome 'has no report'
    lock --release job "$(lock --acquire job)"
    assert_last_outcome 'has an unknown status'
    hold one --once 1h job
    let_go one
    assert_last_outcome 'had exit status 0 \(not counted\)'
}

@test "with a quorum, --within names the latest outcome, even if the first server has missed it" {
    servers_start 3
    URL=$URLS
    runs_with 3
    URL=${URLS#*,} runs_with 4
    assert_last_outcome 'had exit status 4'
}

@test "--within says that a job was marked as done by hand" {
    lock --unlock --done job
    run -0 lock --status --within 1h job
    assert_line_output '^job: succeeded [0-9]+m?s ago, marked as done by hand$'
    date_success -7200000
    run -2 lock --status --within 1h job
    assert_line_output 'the last success was 2h00m ago, marked as done by hand$'
    lock --once 1ms job -- true
    run -0 lock --status --within 1h job
    assert_line_output '^job: succeeded [0-9]+m?s ago$'
}
