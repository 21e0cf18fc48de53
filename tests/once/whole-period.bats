#!/usr/bin/env bats
# A skipped run warns if the DUR of --once seems to be the job's whole period.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/record
load ../lib/servers

WARNING="skipping this run: already done by .*; --once seems to be the job's whole period; use a quarter of the period, "
WARNING+='or nine tenths if the hosts can start a quarter or more apart$'

setup() {
    one_server_setup
    unshare "${AS_ROOT[@]}" --uts hostname web-1 || skip 'needs a namespace for the host name'
}

# skipped HOST [OPTION]...: asserts that a run on this host finds the job done.
skipped() {
    run -0 --separate-stderr from "$1" --status-fd 5 "${@:2}" 5>"$ROOM/events"
    assert_equal "$(jq -r .event "$ROOM/events" | xargs)" 'done ended'
}

@test "each host that starts a little earlier than the day before warns, but only once" {
    from web-1 --once 24h
    from web-2 --once 24h
    hours_pass 23
    skipped web-1 --once 24h
    assert_one_line "$WARNING"
    PROGRAM='nice' skipped web-2 --once 24h -w 4h
    assert_one_line "$WARNING"
    skipped web-1 --once 24h
    assert_no_stderr
    skipped new-host --once 24h
    assert_no_stderr
}

@test "the host's previous request and that of the success must both be DUR ago, within a twentieth" {
    local row success host warnings
    for row in '951 951 1' '999 1049 1' '949 1000 0' '999 949 0' '999 1051 0'; do
        read -r success host warnings <<<"$row" # the ages of the two requests in hours
        rcli flushall
        from web-1 --once 1000h
        rcli hset "$(state_key job)" hosts "$(($(state_field once_request job) + (success - host) * 3600000)):web-2"$'\n'
        hours_pass "$success"
        skipped web-2 --once 1000h
        assert_equal "$success $host ${#stderr_lines[@]}" "$success $host $warnings"
    done
}

@test "a waiter warns if the success of the day before is reported during its wait" {
    local requested
    lock --once 24h job -- true
    hours_pass 23
    requested=$(state_field once_request job)
    lock --reset job
    hold first job
    spawn waiter lock --once 24h -w 4h job -- true
    wait_until 10000 queue_length_is job 1
    rcli hset "$(state_key job)" once_request "$requested"
    let_go first
    reap waiter
    assert_status 0
    assert_one_line "$WARNING"
}

@test "a quorum warns too, also if its first server has lost the record" {
    local server
    servers_start 3
    URL=$URLS from web-1 --once 24h
    rcli_at s1 flushall
    for server in s2 s3; do
        SOCK=$(redis_sock "$server") hours_pass 23
    done
    URL=$URLS skipped web-1 --once 24h -w 4h
    assert_one_line "$WARNING"
}

@test "there is no such warning with -q, after --unlock --done, or beside that about a shared name" {
    local host
    for host in web-1 web-2 web-3; do
        from "$host" --once 24h
    done
    hours_pass 23
    skipped web-1 --once 24h -q
    assert_no_stderr
    skipped web-2 --once 24h
    assert_one_line "$WARNING"
    skipped web-3 --once 1410m
    assert_one_line "but that was 'true'"
    refute_line_stderr 'whole period'
    lock --unlock --done job
    hours_pass 23
    skipped web-1 --once 24h
    assert_no_stderr
}
