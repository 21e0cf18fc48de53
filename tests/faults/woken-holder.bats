#!/usr/bin/env bats
# A new run or --unlock wakes a holder whose key is missing. The TTLs are so long that no renewal is due.

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/listeners

# slow_to_stop [OPTION]...: starts `holder`, whose job needs a moment after TERM. $ROOM/running exists until its end.
slow_to_stop() {
    spawn holder lock -t 10m "$@" job -c "trap 'sleep 0.3; rm $ROOM/running; exit' TERM; : >$ROOM/running; sleep 600 & wait"
    wait_until 10000 test -e "$ROOM/running"
}

assert_next_job_is_alone() { # [OPTION]...
    run -0 lock "$@" job -- test ! -e "$ROOM/running"
    reap holder
    assert_status 79
}

@test "after DEL or a flush, a new run makes the holder restore its key" {
    redis_start
    lock job -- true
    hold holder -t 10m job
    await_listeners 1
    rcli del lock:job
    assert_refused
    assert_one_line "held by .*pid $holder,"
    rcli flushdb
    assert_refused --once 1h
    let_go holder
    assert_status 0
}

@test "a holder loads the script for a restore before it listens" {
    redis_start
    hold holder -t 10m job
    await_listeners 1
    rcli config resetstat
    rcli flushdb
    assert_refused
    assert_equal "$(rcli info errorstats | grep NOSCRIPT)" ''
}

@test "a new run wakes the holder of --attach" {
    redis_start
    spawn script sh -c '"$0" -u "$1" -t 10m --attach job && sleep 600' "$REDISLOCK_BIN" "unix://$SOCK"
    await_listeners 1
    rcli flushdb
    assert_refused
}

@test "a holder that has waited for the lock listens, also after a restart" {
    redis_start
    hold first job
    STAY=600000 queue_up holder -t 10m job
    let_go first
    await_listeners 1
    redis_restart
    await_listeners 1
    rcli flushdb
    assert_refused
}

@test "a new run wakes the holder after a flush of a whole quorum" {
    servers_start 3
    hold_all holder -t 10m job
    await_listeners 1 s1 s2 s3
    for server in s1 s2 s3; do
        rcli_at $server flushdb
    done
    URL=$URLS assert_refused
    let_go holder
    assert_status 0
}

@test "a new run wakes the holder in a cluster" {
    cluster_start
    URL=redis+cluster://127.0.0.1:$(redis_port n1)
    hold holder -t 10m job
    await_listeners 1 "$(owner_of lock:job)"
    rcli_at "$(owner_of lock:job)" flushall
    assert_refused
}

@test "--unlock stops a job at once, also its own" {
    redis_start
    spawn holder lock -t 10m job -c "until [ -e $ROOM/go ]; do sleep 0.1; done
        '$REDISLOCK_BIN' -u unix://$SOCK --unlock --force job; sleep 600"
    await_listeners 1
    touch "$ROOM/go"
    reap holder
    assert_status 79
}

# timing: the removed job has 1 s to end.
# bats test_tags=timing
@test "a run after --unlock gets the lock when the removed job has ended, even with a short wait" {
    redis_start
    lock job -- true
    for mode in -x -s; do
        slow_to_stop $mode
        await_listeners 1
        lock --unlock --force job
        assert_next_job_is_alone -w 10ms
    done
}

# timing: the removed job has 1 s to end.
# bats test_tags=timing
@test "after --unlock, a waiter starts when the removed job has ended, however long it has waited" {
    redis_start
    slow_to_stop
    spawn waiter lock -w 1h job -- test ! -e "$ROOM/running"
    wait_until 10000 all_listen 1
    await_listeners 1
    pause 2.5 # longer than the time that a woken holder gets
    lock --unlock --force job
    reap_quiet waiter
}

# timing: the job has 1 s to end.
# bats test_tags=timing
@test "with --no-restore, a run after a flush starts when the job has ended" {
    redis_start
    slow_to_stop --no-restore
    await_listeners 1
    rcli flushdb
    assert_next_job_is_alone
}

@test "a holder does not survive an --unlock that reaches the servers of a quorum slowly" {
    servers_start 3
    assert_slow_unlock_stops "$REDISLOCK_BIN"
    assert_slow_unlock_stops "$REDISLOCK_BIN" --shared
}

@test "an --unlock before its start does not keep a shared holder from returning to a server" {
    servers_start 3
    quorum --unlock --force job
    hold_all holder -s -t 10m job
    await_listeners 1 s1 s2 s3
    rcli_at s1 del "$HOLDERS_CHANNEL" # the key of the shared holders
    rcli_at s1 hincrby "$(state_key job)" fence 1 # as by a later shared holder
    rcli_at s1 publish "$HOLDERS_CHANNEL" renew
    wait_until 10000 holds_on s1 "$HOLDERS_CHANNEL"
    let_go_quiet holder
}

@test "a holder does not survive an --unlock to which one server of a quorum does not answer" {
    servers_start 3
    hold_all holder -t 10m job
    await_listeners 1 s1 s2 s3
    URL=unix://$(redis_sock s1),unix://$ROOM/nothing,unix://$(redis_sock s3) lock --connect-timeout 2.5 --unlock --force job
    reap holder
    assert_status 79
}

@test "the same name in another database delays a run, but does not block it" {
    redis_start --tcp
    hold holder -t 10m job
    await_listeners 1
    URL=redis://127.0.0.1:$(redis_port)/1 run -0 lock job -- echo ran
    assert_output ran
    assert_between "$(calls publish)" 1 30
    let_go_quiet holder
}
