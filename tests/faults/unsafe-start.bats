#!/usr/bin/env bats
# The server has granted the lock, but it is not safe to start the job with it.

load ../lib/common
load ../lib/locks
load ../lib/servers

# frozen_before_reply ARG...: starts `lock ARG...` as $job, and freezes it before it reads that it has the lock "job".
frozen_before_reply() {
    lock job -- true # loads the script
    proxy_start
    proxy_do hold s2c
    URL=$PROXY_URL spawn job lock --connect-timeout 1m "$@"
    wait_until 10000 key_exists lock:job
    freeze "$job"
    proxy_do pass
    wait_until 10000 proxy_saw s2c 1
}

# expires_within MS: succeeds if the lock "job" has at most this time left; for wait_until.
expires_within() {
    (($(rcli pttl lock:job) <= $1))
}

@test "--wait-replicas does not count on a new connection, where WAIT does not cover the lock" {
    redis_start main --tcp --repl-diskless-sync no
    replica_start replica main
    redis_freeze replica
    frozen_before_reply -t 10 --wait-replicas 1 job -- echo ran
    proxy_do cut
    thaw "$job"
    reap job 30000
    assert_status 69
    assert_no_output
    assert_one_line '0 of 1 replicas'
}

@test "if the reply arrives when the job would have to stop, the lock is acquired again without a message" {
    redis_start
    frozen_before_reply -t 6 -k 2 --status-fd 5 job -- echo ran 5>"$ROOM/events"
    wait_until 10000 expires_within 2500
    thaw "$job"
    reap_quiet job
    assert_output ran
    assert_equal "$(grep -c '"event":"acquired"' "$ROOM/events")" 1
}

@test "a waiter does not claim the lock on the last known primary while no sentinel answers" {
    local waiter
    redis_start main --tcp
    sentinel_start watch "$(redis_port)" 1
    hold holder job
    URL=redis+sentinel://127.0.0.1:$(redis_port watch)/mymaster spawn waiter lock -w inf --connect-timeout 3s job -- echo ran
    wait_until 10000 queue_length_is job 1
    redis_kill9 watch
    wait_until 10000 is_past $(($(boottime_ms) + 500)) # the last answer is used for 100 ms
    let_go holder
    reap waiter 30000
    assert_status 69
    assert_no_output
}
