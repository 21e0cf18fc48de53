#!/usr/bin/env bats
# A network that drops all packets without an error. redislock can notice this only with its own timeouts.

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/namespace
load ../lib/listeners

setup() {
    common_setup
    namespace_start
    redis_start main --tcp
    PORT=$(redis_port main)
    URL=redis://127.0.0.1:$PORT
    export URL
    EXIT=6
}

took_since() {
    assert_between "$(($(boottime_ms) - $1))" "$2" "$3"
}

@test "an attempt to connect ends after --connect-timeout, and can be interrupted" {
    local began
    swallow "$PORT"
    began=$(boottime_ms)
    run --separate-stderr lock --connect-timeout 0.7 job -- touch "$ROOM/ran"
    took_since "$began" 600 4000
    assert_status 69
    assert_one_line 'no answer in time'
    spawn job lock --connect-timeout 60 job -- touch "$ROOM/ran"
    wait_until 5000 has_started "$job"
    kill -TERM "$job"
    reap job 5000
    assert_status 143
    [[ ! -e $ROOM/ran ]]
}

@test "an attempt to connect ends in time if a firewall on this machine rejects it with ICMP" {
    reject_once "$PORT"
    spawn job lock --connect-timeout 1 job -- touch "$ROOM/ran"
    reap job 5000
    assert_status 69
    [[ ! -e $ROOM/ran ]]
}

# Succeeds if nsenter has started redislock, and redislock blocks signals to handle them itself.
has_started() {
    [[ $(readlink "/proc/$1/exe") != */nsenter ]] && grep -q '^SigBlk:.*[1-9a-f]' "/proc/$1/status"
}

@test "redislock waits for a network that returns within --connect-timeout" {
    swallow "$PORT"
    spawn job lock --connect-timeout 60 job -- echo ran
    wait_until 5000 has_started "$job"
    heal
    reap job 20000
    assert_status 0
    assert_output ran
    assert_no_stderr
}

@test "the lock is kept if the network is away for less than the lease" {
    local before
    hold_with_events job -t 9 job
    swallow "$PORT"
    before=$(renewals job)
    wait_until 10000 lock_is_older_than 3400 # one renewal has failed
    heal
    wait_until 10000 renewed job $((before + 1))
    kill -TERM "$(held_pid job)"
    reap job
    assert_status 6
    assert_no_stderr
    assert_no_key lock:job
}

# lock_is_older_than MS: succeeds if the lock, which has a lease of 9 s, was not renewed for MS.
lock_is_older_than() {
    local left
    left=$(rcli pttl lock:job)
    ((left > 0 && 9000 - left >= $1))
}

# timing: the test must see the key between the end of the job and the expiry.
# bats test_tags=timing
@test "if the lock cannot be renewed, the command is stopped before the lock expires" {
    hold_with_events job -t 3 job
    swallow "$PORT"
    wait_until 20000 process_gone "$(held_pid job)"
    assert_key lock:job
    reap job 15000
    assert_status 79
    assert_line_stderr 'could not be renewed in time'
}

@test "an acquisition that was given up does not reach the server when the network returns" {
    run lock other -- true # the server caches the scripts
    swallow_requests "$PORT"
    spawn job lock --connect-timeout 3 job -- touch "$ROOM/ran"
    wait_until 5000 sending "$PORT"
    swallow "$PORT" # so that the cancellation cannot connect
    reap job 20000
    assert_status 69
    assert_equal "$(undelivered "$PORT")" ''
    heal
    wait_until 20000 nothing_undelivered "$PORT"
    assert_no_key lock:job
    [[ ! -e $ROOM/ran ]]
}

@test "a release that was given up reaches the server when the network returns" {
    run lock other -- true
    hold_with_events job -t 60 job
    await_first_renewal job
    swallow_requests "$PORT"
    kill -TERM "$(held_pid job)"
    wait_until 20000 sending "$PORT"
    kill -TERM "$job" # ends the attempts to release the lock
    reap job 20000
    assert_one_line 'cannot release the lock: .*it will expire'
    assert_key lock:job
    heal
    wait_until 20000 nothing_undelivered "$PORT"
    assert_no_key lock:job
}

@test "attempts to release the lock end with the lease, and redislock exits with the command's status" {
    local began
    hold_with_events job -t 8 job
    swallow "$PORT"
    began=$(boottime_ms)
    kill -TERM "$(held_pid job)"
    reap job 20000
    took_since "$began" 1000 12000
    assert_status 6
    assert_one_line 'cannot release the lock: .*it will expire'
}

@test "a waiter notices that the server is unreachable, and exits 69 after --connect-timeout" {
    hold_with_events job -t 3 job
    spawn waiter lock -w inf --connect-timeout 1 job -- true
    wait_until 5000 queue_length_is job 1
    swallow "$PORT"
    reap waiter 30000
    assert_status 69
    assert_line_stderr 'no working Redis'
    heal
}

@test "a waiter gets its turn if the network returns in time" {
    hold_with_events job -t 30 job
    spawn waiter lock -w inf --connect-timeout 30 job -- echo turn
    wait_until 5000 queue_length_is job 1
    swallow "$PORT"
    rcli client kill type pubsub >/dev/null # the server has noticed the disconnection
    heal
    kill -TERM "$(held_pid job)"
    reap job
    reap waiter 40000
    assert_status 0
    assert_output turn
}

@test "a waiter without a network can be interrupted, and its wait ends in time" {
    hold_with_events job -t 30 job
    spawn one lock -w inf job -- true
    spawn two lock -w 4 job -- true
    wait_until 5000 queue_length_is job 2
    swallow "$PORT"
    kill -INT "$one"
    reap one 5000
    assert_status 130
    reap two 10000
    assert_status 69 # nobody knows whether the lock is still held
}

# timing: the timeout for a silent server uses a part of a lease of 3 s.
# bats test_tags=timing
@test "with three servers, an unreachable one delays a run only by its timeout" {
    local began
    redis_start s2 --tcp
    redis_start s3 --tcp
    URL=redis://127.0.0.1:$PORT,redis://127.0.0.1:$(redis_port s2),redis://127.0.0.1:$(redis_port s3)
    swallow "$(redis_port s3)"
    began=$(boottime_ms)
    run --separate-stderr lock job -- echo ran
    took_since "$began" 400 4000
    assert_status 0
    assert_output ran
    assert_no_stderr
    hold_with_events job -t 3 job
    local so_far
    heal
    wait_until 10000 eval '[[ $(rcli_at s3 exists lock:job) == 1 ]]' # it gets the lock after a renewal
    so_far=$(renewals job)
    wait_until 10000 renewed job $((so_far + 1))
    swallow "$(redis_port s2)"
    wait_until 20000 renewed job $((so_far + 4))
    kill -TERM "$(held_pid job)"
    reap job
    assert_status 6
    assert_no_stderr
}

@test "an unreachable sentinel delays a run only by its timeout" {
    local began
    sentinel_start watch "$PORT" 1
    sentinel_start hole "$PORT" 1
    swallow "$(redis_port hole)"
    URL=redis+sentinel://127.0.0.1:$(redis_port hole),127.0.0.1:$(redis_port watch)/mymaster
    began=$(boottime_ms)
    run --separate-stderr lock job -- echo ran
    took_since "$began" 0 4000
    assert_status 0
    assert_output ran
}

@test "if the primary is unreachable and a replica is promoted, the job moves to it before the lease ends" {
    local before
    replica_start replica1 main
    sentinel_start watch "$PORT" 1
    wait_until 20000 knows_replicas watch 1
    URL=redis+sentinel://127.0.0.1:$(redis_port watch)/mymaster
    hold_with_events job -t 20 job
    await_first_renewal job
    swallow "$PORT"
    wait_until 60000 names_master watch "$(redis_port replica1)"
    wait_until 30000 renewed job 2
    redis_use replica1
    assert_key lock:job
    kill -TERM "$(held_pid job)"
    reap job 20000
    assert_status 6
    assert_no_stderr
    assert_no_key lock:job
}
