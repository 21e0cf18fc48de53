#!/usr/bin/env bats
# A lock on several servers that lose their data, return, refuse writes for a moment, or change their password.

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/gate
load ../lib/trouble
load ../lib/listeners

setup() {
    common_setup
    servers_start 3
}

# on_all ARG...: runs a command on all servers.
on_all() {
    local server
    for server in s1 s2 s3; do
        rcli_at "$server" "$@" >/dev/null || return
    done
}

@test "a waiter uses the new password if the passwords of the servers change" {
    (umask 077 && echo old >"$ROOM/password")
    on_all set lock:job other PX 60000
    on_all config set requirepass old
    spawn waiter "$REDISLOCK_BIN" -u "$URLS" --password-file "$ROOM/password" -v -w 60 job -- true
    wait_for_line "$ROOM/waiter.err" 'held by another program'
    export REDISCLI_AUTH=old
    on_all config set requirepass new
    echo new >"$ROOM/password"
    REDISCLI_AUTH=new
    on_all client kill user default skipme yes
    pause 1
    on_all del lock:job
    unset REDISCLI_AUTH
    reap waiter 30000
    assert_status 0
}

@test "if a majority refuses the login during a run, the message contains the reason" {
    local server
    hold_all job -t 2 job
    for server in s1 s2; do
        rcli_at $server config set requirepass new >/dev/null
        REDISCLI_AUTH=new rcli_at $server client kill user default >/dev/null
    done
    reap job
    assert_status 79
    assert_line_stderr '1 of 3 servers still hold the lock, 2 are needed; .*NOAUTH'
}

@test "the lock is released if one server was never up, and another one is away for a moment at the end" {
    local socket
    socket=$(redis_sock s1)
    redis_kill9 s3
    hold_all job -t 60 job
    mv "$socket" "$socket.away"
    _rcli "$socket.away" client kill user default >/dev/null
    kill -TERM "$job"
    pause 1
    mv "$socket.away" "$socket"
    reap job
    assert_status 0
    all_free 2 job
}

@test "redislock ends immediately if one server was away only at the start, and another one is away at the end" {
    redis_kill9 s3
    hold_all job -t 60 job
    redis_restart s3
    redis_kill9 s1
    let_go_quiet job
    free_on s2 lock:job
}

@test "a success with --once does not count if another run has had the lock on a majority" {
    URL=$URLS runs first --once 1h job
    await_first_renewal job s1 s2 s3
    on_all acl setuser default -publish # the next run cannot wake the holder
    rcli_at s2 flushall >/dev/null
    rcli_at s3 flushall >/dev/null
    run quorum --once 1h job -- false
    assert_status 1
    finish first
    reap first 30000
    assert_line_stderr 'the lock was lost'
    assert_equal "$(rcli_at s1 hget "$(state_key job)" once_request)" ''
}

@test "a run with --once ends immediately if a server that has lost its data makes up the majority" {
    redis_kill9 s3
    URL=$URLS runs job -t 30 --once 1h job
    wait_until 10000 holds_on s1 lock:job
    wait_until 10000 holds_on s2 lock:job
    rcli_at s1 flushall >/dev/null
    finish job
    reap_quiet job 10000 # not 30 s
}

@test "a run with --once ends immediately if one server has lost its data and another one does not answer" {
    URL=$URLS runs job -t 30 --once 1h job
    await_first_renewal job s1 s2 s3
    rcli_at s1 flushall >/dev/null
    redis_freeze s3
    finish job
    reap_quiet job 12000 # not 30 s
    redis_thaw s3
    assert_equal "$(rcli_at s1 exists "$(state_key job)")" 1
}

@test "if a majority restarts with the data of an earlier run, the lock of the present one is restored" {
    hold_all earlier -t 60 job
    wait_until 10000 holds_on s1 lock:job
    wait_until 10000 holds_on s2 lock:job
    rcli_at s1 save >/dev/null
    rcli_at s2 save >/dev/null
    let_go_quiet earlier
    hold_all job -t 20 job
    redis_kill9 s1
    redis_kill9 s2
    redis_restart s1
    redis_restart s2
    one_more_renewal job
    let_go_quiet job
    all_free 3 job
}

@test "deleted keys are restored after an attempt that the servers have refused" {
    local server
    hold_all job -v -t "$(lease 9000)" job
    for server in s2 s3; do
        rcli_at "$server" del lock:job >/dev/null
        rcli_at "$server" config set min-replicas-to-write 1 >/dev/null
    done
    fails_to_extend job
    on_all config set min-replicas-to-write 0
    one_more_renewal job
    let_go job
    assert_status 0
    refute_line_stderr 'lost'
}

@test "deleted keys are restored after the servers have lost their data, one after the other" {
    local server
    hold_all job -t "$(lease 3000)" job
    for server in s1 s2; do
        redis_restart "$server"
        wait_until 15000 holds_on "$server" lock:job
        one_more_renewal job
    done
    rcli_at s1 del lock:job >/dev/null
    rcli_at s2 del lock:job >/dev/null
    wait_until 15000 holds_on s1 lock:job
    one_more_renewal job
    let_go job
    assert_status 0
}

@test "the message names the run that holds the majority, even if one server has lost its data" {
    hold_all job -t 3 job
    pause 2
    rcli_at s1 flushall >/dev/null
    one_more_renewal job
    wait_until 5000 holds_on s1 lock:job
    run --separate-stderr quorum --quiet-for 2 job -- true
    assert_status 75
    assert_one_line "held by .*pid $job,"
    # Another run tries to acquire the lock there.
    rcli_at s1 set lock:job "redislock1:$(printf '%040d' 1):5:held:5:60000:web-9:1:1:root:job" >/dev/null
    run --separate-stderr quorum job -- true
    assert_status 75
    assert_one_line "held by .*pid $job,"
    let_go job
}

@test "--min-hold does not start again on servers that have lost their data" {
    local server
    hold_all job -t 3 --min-hold 4 job
    for server in s1 s2; do
        pause 1
        redis_restart "$server"
        wait_until 15000 holds_on "$server" lock:job
    done
    pause 2
    let_go job
    assert_status 0
    all_free 3 job
}

@test "--status reports that a run with --once was not started if there was no majority" {
    redis_kill9 s2
    redis_kill9 s3
    run quorum --connect-timeout 500ms --once 1h job -- true
    assert_status 69
    assert_equal "$(rcli_at s1 hget "$(state_key job)" request_result)" 'not started'
}
