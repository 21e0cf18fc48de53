#!/usr/bin/env bats
# --wait-replicas: the command runs only if this number of replicas has received the lock.
#
# no-tsan, no-static: it tests the meaning of replies, which does not depend on threads or on linking.
# bats file_tags=no-tsan,no-static

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/trouble
load ../lib/listeners

primary_and_replica() {
    redis_start main --tcp --repl-diskless-sync no
    replica_start replica1 main
    redis_use main
}

# redisson#4706
@test "the command runs after the replicas have acknowledged the lock" {
    primary_and_replica
    run --separate-stderr lock --wait-replicas 1 job -c "redis-cli -s $(redis_sock replica1) exists lock:job"
    assert_status 0
    assert_output 1
    assert_no_stderr
    (($(calls wait) == 1))
}

@test "--wait-replicas works if the system connects to another address than that in the URL" {
    primary_and_replica
    URL=redis://0.0.0.0:$(redis_port main) run --separate-stderr lock --wait-replicas 1 job -- true
    assert_status 0
    assert_no_stderr
}

# redisson#4706
@test "if too few replicas acknowledge the lock, redislock releases it and exits 69" {
    local began
    primary_and_replica
    began=$(boottime_ms)
    run --separate-stderr lock -t 6 --wait-replicas 2 job -- touch "$ROOM/ran"
    assert_between "$(($(boottime_ms) - began))" 500 6000
    assert_status 69
    assert_one_line '1 of 2 replicas acknowledged the lock in time'
    [[ ! -e $ROOM/ran ]]
    assert_no_key lock:job
    assert_no_keys_left
    run --separate-stderr lock -t 1 --wait-replicas 2 job -- true
    assert_status 69
    assert_line_stderr '1 of 2'
}

# redisson#4706
@test "without any replica redislock exits 69, and the lock is free for others" {
    redis_start
    run --separate-stderr lock -t 2 --wait-replicas 1 job -- true
    assert_status 69
    assert_one_line '0 of 1 replicas'
    run --separate-stderr lock job -- echo ran
    assert_output ran
}

@test "a frozen replica does not acknowledge the lock" {
    primary_and_replica
    redis_freeze replica1
    run --separate-stderr lock -t 3 --wait-replicas 1 job -- true
    redis_thaw replica1
    assert_status 69
    assert_no_key lock:job
}

@test "a waiter also needs the replicas when it gets its turn" {
    primary_and_replica
    hold holder -t 30 job
    spawn waiter lock -w inf -t 3 --wait-replicas 1 job -- echo turn
    wait_until 5000 queue_length_is job 1
    let_go holder
    reap waiter
    assert_status 0
    assert_output turn
    hold holder -t 30 job
    spawn waiter lock -w inf --connect-timeout 2 -t 3 --wait-replicas 2 job -- echo turn
    wait_until 5000 queue_length_is job 1
    let_go holder
    reap waiter
    assert_status 69
    assert_no_output
    assert_no_key lock:job
}

@test "a signal during the wait for replicas exits 128+N and leaves no lock" {
    primary_and_replica
    spawn job lock -t 60 --wait-replicas 2 job -- touch "$ROOM/ran"
    wait_until 5000 key_exists lock:job
    kill -TERM "$job"
    reap job
    assert_status 143
    refute_line_stderr replica
    wait_until 3000 key_absent lock:job
    [[ ! -e $ROOM/ran ]]
}

@test "a server that is killed during the wait for replicas is not reported as a missing replica" {
    primary_and_replica
    spawn job lock -t 20 --wait-replicas 2 --connect-timeout 1 job -- true
    wait_until 5000 key_exists lock:job
    redis_kill9 main
    reap job 20000
    assert_status 69
    refute_line_stderr 'acknowledged'
}

@test "if the reply to a cancellation is lost, the lock is acquired again with another token" {
    primary_and_replica
    proxy_start
    lock job -- true # the server caches the scripts
    redis_freeze replica1
    URL=$PROXY_URL spawn job lock -t 60 --wait-replicas 1 job -- "$WITNESS" --out "$ROOM/job.ready" \
        --signals inf --exit-on TERM
    wait_until 5000 key_exists lock:job
    local before token
    token=$(holder_field token lock:job)
    proxy_do hold c2s
    proxy_do cut # WAIT fails, and the proxy holds back both attempts to cancel the lock
    wait_until 10000 proxy_saw connections 3
    proxy_do next pass
    redis_thaw replica1
    wait_for_line "$ROOM/job.ready" '^ready '
    [[ $(holder_field token lock:job) != "$token" ]]
    await_first_renewal job # it also sends EVAL
    before=$(calls eval)
    proxy_do pass # now the server receives the cancellation, while the command runs
    wait_until 5000 calls_reach eval $((before + 1))
    key_exists lock:job
    let_go job
    assert_status 0
    assert_no_stderr
    assert_no_key lock:job
}

@test "a user who may not run WAIT is refused with the status 77" {
    primary_and_replica
    rcli acl setuser limited on '>secret' '~lock:*' resetchannels '&lock:*' +@all -wait >/dev/null
    run --separate-stderr env REDISCLI_AUTH=secret "$REDISLOCK_BIN" -u "unix://$SOCK" --user limited \
        --wait-replicas 1 job -- true
    assert_status 77
    assert_line_stderr "NOPERM.*wait"
    assert_no_key lock:job
}

@test "with --on-error skip, missing replicas leave no lock" {
    redis_start
    run --separate-stderr lock -t 2 --wait-replicas 1 --on-error skip job -- true
    [[ $status == 69 || $status == 0 ]] || fail "status $status"
    assert_no_key lock:job
}

@test "the number of replicas cannot be negative, and 0 does not run WAIT" {
    redis_start
    run --separate-stderr lock --wait-replicas -1 job -- true
    assert_status 64
    run --separate-stderr lock --wait-replicas x job -- true
    assert_status 64
    run --separate-stderr lock --wait-replicas 0 job -- echo none
    assert_output none
    assert_equal "$(calls wait)" 0
}
