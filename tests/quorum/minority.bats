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
