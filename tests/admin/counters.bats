#!/usr/bin/env bats
# Which runs count as successes, failures and crashes, on one server and in the combined record of a quorum.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/record

use_quorum() {
    servers_start 3
    URL=$URLS
}

# expire_on SERVER...: ends the lease of `job`.
expire_on() {
    local server
    for server; do rcli_at "$server" del lock:job; done
}

# report_misses SERVER: runs `job`, which makes its release fail on this server.
report_misses() {
    lock job -- redis-cli -s "$(redis_sock "$1")" acl setuser default -@scripting
    rcli_at "$1" acl setuser default +@scripting
    expire_on "$1"
}

fill_history() {
    for _ in {1..20}; do lock job -- true; done
}

@test "a command that cannot be started is a failure, but not a run or an attempt, and delays nobody" {
    local option
    for option in --min-hold=1h -s --once=1h; do
        run -127 lock "$option" job -- "$ROOM/missing"
    done
    run -126 lock --once 1h --attempts 1 job -- "$ROOM"
    assert_json '[.held, .runs, .last_run, .once.failures, .once.attempts, .unreported]' '[false,0,null,0,0,0]'
    assert_json '[.last_failure.status, .last_failure.mark]' '[126,"unstarted"]'
    assert_metric failed_total 4
    run -0 lock --status job
    assert_table 126,127,127,127
}

@test "status 0 after TERM causes one warning and is marked, but only with --once" {
    hold one job
    let_go_quiet one
    hold one --once 1h job
    let_go one
    assert_status 0
    assert_one_line 'status 0 does not count for --once, because a signal .*; the job may run again$'
    assert_json '.history | map([.status, .mark])' '[[0,"uncounted"],[0,null]]'
    run lock --status job
    assert_table '0 (not counted),0'
}

@test "status 0 after --unlock causes one such warning, on one server and on a quorum" {
    servers_start 3
    for URL in "unix://$(redis_sock main)" "$URLS"; do
        run -0 lock --once 1h --on-lost warn job -- "$REDISLOCK_BIN" -u "$URL" --unlock --force job
        assert_equal "$(grep -c 'the job may run again' <<<"$output")" 1
        run lock --status job
        assert_table '0 (not counted)'
    done
}

@test "a success that counts although its key is missing has no such warning" {
    run -0 lock --once 1h job -- redis-cli -s "$SOCK" del lock:job
    refute_line_in "$output" 'may run again'
    assert_json '[.last_run.mark, .once.success.host]' "[null,\"$HOSTNAME\"]"
}

@test "a late report leaves a crash counted" {
    hold one --once 1h -t "$(lease 2000)" job
    freeze "$one"
    wait_until 30000 key_absent lock:job
    assert_json '[.unreported, .once.unreported]' '[1,1]'
    thaw "$one"
    reap one
    assert_json '[.unreported, .once.unreported, .runs]' '[1,1,1]'
    lock --once 1h job -- true
    assert_json '[.unreported, .once.unreported, .runs]' '[1,1,2]'
    run lock --status job
    assert_field 'no report' "1 .*; the last one: $HOSTNAME, .*, reported late"
}

@test "a holder that --unlock has removed is not a crash, even if it never reports" {
    hold one --once 1h job
    crash "$one"
    lock --unlock --force job
    assert_metric unreported_total 0
    lock --once 1h job -- true
    assert_json '[.unreported, .once.unreported]' '[0,0]'
    run lock --status job
    assert_table 0,unlocked
}

@test "reports that different minorities have missed are not crashes, also after they have left the history" {
    local server
    use_quorum
    for server in s1 s2 s3 s1 s2; do report_misses "$server"; done
    run -0 lock --status job
    refute_line_in "$output" 'no report'
    fill_history
    assert_json '.locks[0].unreported > 0' true
    run -0 lock --status job
    refute_line_in "$output" 'no report'
}

@test "crashes on different majorities add up, and remain while a server is down" {
    local server
    use_quorum
    for server in s1 s2; do
        URL=${URLS/$(redis_sock $server)/$ROOM/none} hold one job
        crash "$one"
        expire_on s1 s2 s3
    done
    run -0 lock --status job
    assert_field 'no report' "2 .*; the last one: $HOSTNAME, .*"
    fill_history
    redis_stop s3
    run -0 lock --status --connect-timeout 1s job
    assert_field 'no report' '2 .*'
}

@test "a success that reaches a quorum after its lease leaves the crash counted" {
    local server
    servers_start 3 --appendonly yes
    URL=$URLS
    spawn one lock --once 1h -w 1h -t "$(lease 4000)" job \
        -c "for socket in $ROOM/redis-s?/sock; do redis-cli -s \$socket shutdown; done"
    wait_until 60000 grep -q 'cannot report that the job has succeeded' "$ROOM/one.err"
    freeze "$one"
    for server in s1 s2 s3; do redis_restart "$server"; done
    wait_until 10000 lock --status job
    run -0 lock --status job
    assert_field 'no report' '1 .*'
    thaw "$one"
    reap one
    run -0 lock --status job
    assert_table 0
    assert_field 'no report' '1 .*, reported late'
}
