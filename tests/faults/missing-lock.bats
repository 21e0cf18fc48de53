#!/usr/bin/env bats
# The server loses the lock of a running job. Waiters wait out its lease, and after an outage the holder goes first.
#
# no-tsan: the main thread of a waiter makes these decisions.
# bats file_tags=no-tsan

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/gate
load ../lib/trouble
load ../lib/listeners

# Starts a holder that no run can wake, so that its key stays missing. Its next renewal is due after 20 s.
start_deaf_holder() {
    acl_user -subscribe
    as_user runs holder job
    await holder extended
}

# ask_again: wakes the waiters, and waits until the server has answered one.
ask_again() {
    local before channel
    wait_until 10000 all_listen 1
    before=$(calls exec)
    channel=$(rcli pubsub channels)
    rcli publish "$channel" go >/dev/null
    wait_until 10000 calls_reach exec $((before + 1))
}

@test "if only the key of the lock is evicted, a waiter waits until the holder has released it" {
    redis_start
    start_deaf_holder
    waits waiter job
    rcli del lock:job >/dev/null
    ask_again
    assert_no_key lock:job
    finish holder
    finish waiter
    reap_quiet waiter
}

@test "a waiter waits a whole TTL for a key that has disappeared, because it may have been renewed, but not longer" {
    local deleted
    redis_start
    runs holder -t 6 --on-lost warn job
    waits waiter job
    one_more_renewal holder
    freeze "$holder"
    deleted=$(boottime_ms)
    rcli del lock:job >/dev/null
    await waiter started
    assert_between $(($(boottime_ms) - deleted)) 5900 20000
    thaw "$holder"
}

@test "a run that has not seen the holder does not grant its missing lock to a waiter that has" {
    redis_start
    start_deaf_holder
    waits waiter job
    rcli del lock:job >/dev/null
    run --separate-stderr lock job -- true
    assert_status 75
    assert_one_line "held by .*pid $holder,"
    assert_no_key lock:job
}

@test "a waiter that leaves does not grant a missing lock to the next one" {
    redis_start
    start_deaf_holder
    waits first job
    waits second job
    rcli del lock:job >/dev/null
    let_go first
    ask_again
    assert_no_key lock:job
    assert_started holder
}

@test "after a restart from a snapshot without the key, a waiter waits until the holder has restored it" {
    redis_start
    runs holder --once 1h job
    waits waiter --once 1h -t 5 job
    freeze "$holder"
    rcli del lock:job >/dev/null
    rcli save >/dev/null
    redis_restart
    wait_until 15000 calls_reach exec 3 # an unknown script, before the head start, and after it
    assert_no_key lock:job
    thaw "$holder"
    await holder restored
    finish holder
    reap_quiet waiter
    assert_started holder
}

@test "a snapshot with an earlier expiry of the key does not shorten the lease that a waiter has seen" {
    redis_start
    start_deaf_holder
    waits waiter job
    rcli pexpire lock:job 2000 >/dev/null
    ask_again
    wait_until 10000 key_absent lock:job
    ask_again
    assert_no_key lock:job
    assert_started holder
}

@test "with several servers, a waiter waits for a missing lock, and --unlock ends this" {
    servers_start 3
    URL=$URLS runs holder job
    URL=$URLS waits waiter job
    await_first_renewal job s1 s2 s3
    freeze "$holder" # the waiter would make it restore the lock
    redis_use s3
    rcli_at s1 flushall >/dev/null
    rcli_at s2 del lock:job >/dev/null
    rcli del lock:job >/dev/null
    wait_until 15000 calls_reach evalsha $(($(calls evalsha) + 3))
    assert_started holder
    quorum --unlock --force job
    await waiter started
}

@test "a waiter does not wait for the lock of --acquire after another program has released it" {
    redis_start
    local token
    token=$(lock -t 1h --acquire job)
    waits waiter job
    compare_and_delete lock:job "$token"
    ask_again
    await waiter started
}

@test "only a run that has seen an outage pauses before it acquires a missing lock" {
    redis_start
    lock job -- true
    proxy_start
    rcli config resetstat >/dev/null
    URL=$PROXY_URL lock job -- true
    assert_equal "$(calls evalsha)" 2
    proxy_do refuse
    URL=$PROXY_URL spawn late lock -v --connect-timeout 60 job -- true
    wait_for_line "$ROOM/late.err" 'trying again'
    local returned
    returned=$(boottime_ms)
    proxy_do accept
    reap late
    assert_status 0
    assert_equal "$(calls evalsha)" 5
    assert_between $(($(boottime_ms) - returned)) 320 20000
}

@test "a holder gives the lock back to each server that restarts, long before its first renewal is due" {
    local server
    servers_start 3
    URL=$URLS runs holder -t 1h job
    for server in s1 s2 s3 s1; do
        redis_restart "$server"
        wait_until 15000 holds_on "$server" lock:job
    done
    finish holder
    reap_quiet holder
}

@test "a holder gives the lock to a server that was away at the start as soon as it returns" {
    servers_start 3
    redis_kill9 s3
    URL=$URLS runs holder -t 1h job
    redis_restart s3
    wait_until 15000 holds_on s3 lock:job
}

@test "the vote of another run on a server that has lost the key does not stop the job" {
    servers_start 3
    redis_kill9 s3
    URL=$URLS runs holder -v job
    rcli_at s1 set lock:job "redislock1:$(printf '%040d' 1):9999999999999:held:5:60000:web-9:1:1:root:job" >/dev/null
    wait_for_line "$ROOM/holder.err" 'cannot renew the lock: .*vote'
    rcli_at s1 del lock:job >/dev/null
    wait_until 15000 holds_on s1 lock:job
    finish holder
    reap holder
    assert_status 0
}
