#!/usr/bin/env bats
# The key of a held lock is deleted or overwritten. redislock restores a deleted key if nobody else has held the lock
# in between. Otherwise the lock is lost: redislock stops the command and does not change the key.

load ../lib/common
load ../lib/locks
load ../lib/trouble
load ../lib/listeners

setup() {
    common_setup
    redis_start
    proxy_start
}

# cozy-stack#4911
@test "if another program takes the lock during an outage, the command is stopped and the key is not changed" {
    hold_through job -v -t "$(lease 9000)" job
    proxy_do hold
    fails_to_extend job
    rcli set lock:job theirs px 60000
    proxy_do pass
    reap job
    assert_status 79
    assert_no_output
    assert_line_stderr 'lost the lock: it is now held by another program.*; stopping the command with SIGTERM'
    assert_equal "$(rcli get lock:job)" theirs
    assert_between "$(rcli pttl lock:job)" 50000 60000
}

# cozy-stack#4911
@test "if another redislock takes the lock, the command is stopped, and the message names the new holder" {
    hold_through job -t "$(lease 4000)" job
    proxy_do hold # a renewal would restore the key
    rcli del lock:job
    without_waking hold other job
    proxy_do pass
    reap job
    assert_status 79
    assert_line_stderr "lost the lock: it is now held by .* \(pid $other, "
    assert_key lock:job
    let_go_quiet other
}

# cozy-stack#4911
@test "a key that is deleted during an outage is restored with the same fencing token" {
    local value ttl
    ttl=$(lease 9000)
    hold_through job -v -t "$ttl" job
    value=$(rcli get lock:job)
    proxy_do hold
    fails_to_extend job
    rcli del lock:job
    proxy_do pass
    wait_for_line "$ROOM/job.err" 'was missing .* has been restored; nobody else had acquired the lock'
    assert_equal "$(rcli get lock:job)" "$value"
    assert_between "$(rcli pttl lock:job)" 1 "${ttl%ms}"
    grep -q '"event":"restored"' "$ROOM/job.events"
    let_go job
    assert_status 6
    assert_no_output
    assert_free job
}

# cozy-stack#4911
@test "with --no-restore, a deleted key is not restored, and the command is stopped" {
    hold_through job -t 3 --no-restore job
    rcli del lock:job
    reap job
    assert_status 79
    assert_one_line 'lost the lock: its key is missing; stopping the command with SIGTERM'
    assert_no_key lock:job
}

# valkey#2651, redis#416, #217
@test "a key that expired too early, as after a step of the server's clock, is restored" {
    hold_through job -t 3 job
    rcli pexpire lock:job 1
    wait_for_line "$ROOM/job.err" 'has been restored'
    assert_key lock:job
    let_go job
    assert_status 6
    assert_one_line 'key was missing .* has been restored; nobody else had acquired the lock'
}

# valkey#2651, redis#416, #217
@test "a deleted key is not restored if another job has held the lock in between" {
    hold_through job -t "$(lease 4000)" job
    proxy_do hold # a renewal would restore the key
    rcli del lock:job
    run --separate-stderr without_waking lock job -- true
    assert_status 0
    proxy_do pass
    reap job
    assert_status 79
    assert_line_stderr 'lost the lock: its key is missing, and the lock has been removed or acquired by another run since then'
    assert_no_key lock:job
}

# RedLock.net#101, spring-integration#11044, redis#9105
@test "an evicted key is restored" {
    hold_through job -t "$(lease 4000)" job
    rcli config set maxmemory-policy volatile-ttl # evicts the lock first
    rcli config set maxmemory 1
    rcli set filler 1 || true
    wait_until 5000 key_absent lock:job
    rcli config set maxmemory 0
    wait_for_line "$ROOM/job.err" 'has been restored'
    assert_key lock:job
    let_go job
    assert_status 6
    assert_free job
}

# infrahub#9450, redbeat#163, node-redlock#16
@test "if the server restarts without its data, the key is restored, and later fencing tokens are larger" {
    hold_through job -t "$(lease 4000)" job
    local fence
    fence=$(holder_field fence lock:job)
    redis_kill9
    redis_restart
    wait_for_line "$ROOM/job.err" 'has been restored'
    assert_equal "$(holder_field fence lock:job)" "$fence"
    run --separate-stderr lock job -- true
    assert_status 75
    let_go job
    assert_status 6
    run --separate-stderr lock job -- sh -c 'echo $REDISLOCK_FENCE'
    assert_between "$output" $((fence + 1)) 9999999999999
    assert_free job
}

# infrahub#9450, redbeat#163, node-redlock#16
@test "if another job gets the lock after the server has lost its data, the first job is stopped" {
    hold_through job -t "$(lease 4000)" job
    proxy_do hold
    rcli flushall
    without_waking hold other job
    proxy_do pass
    reap job
    assert_status 79
    assert_line_stderr "lost the lock: it is now held by .* \(pid $other, "
    let_go_quiet other
}
