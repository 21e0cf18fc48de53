#!/usr/bin/env bats
# What a minority of the servers cannot decide. Half of them are a minority, too.

load ../lib/common
load ../lib/locks
load ../lib/servers

@test "--pause and --resume fail on two of four servers" {
    servers_start 2
    urls_of 4
    run -69 --separate-stderr quorum --connect-timeout 2s --pause 1h job
    assert_line_stderr 'only 2 of 4 servers, which is not a majority'
    run -69 --separate-stderr quorum --connect-timeout 2s --resume job
    assert_line_stderr 'only 2 of 4 servers, which is not a majority'
}

@test "with --no-restore, a key that is deleted on a minority stays missing, and the job continues" {
    servers_start 3
    hold_all holder --no-restore -t "$(lease 6000)" job
    one_more_renewal holder
    wait_until 10000 holds_on s1 lock:job
    rcli_at s1 del lock:job
    one_more_renewal holder
    one_more_renewal holder
    free_on s1 lock:job
    let_go_quiet holder
}

@test "--on-error run does not start the job if one server shows the lock of another program" {
    servers_start 1
    urls_of 3
    plain_take s1 job
    run -69 --separate-stderr quorum --connect-timeout 2s --on-error run job -- echo ran
    assert_no_output
}

@test "--reset refuses while a job runs, whichever server lacks its lock" {
    local server
    servers_start 3
    for server in s1 s2 s3; do
        hold_all holder --no-restore --once 1h --attempts 1 "job-$server"
        rcli_at "$server" flushall
        run -75 quorum --reset "job-$server"
        let_go holder
    done
}

@test "--within uses the latest success, whichever server has missed it" {
    local server
    servers_start 3
    for server in s1 s2 s3; do
        quorum job -- true
        rcli_at "$server" hincrby "$(state_key job)" last_success -86400000
        rcli_at "$server" hincrby "$(state_key job)" last_start -86400000
        run -0 quorum --status --within 1h job
    done
}
