#!/usr/bin/env bats
# The server has granted the lock, but it is not safe to start the job with it.
#
# no-tsan: the main thread makes these decisions before the job starts.
# bats file_tags=no-tsan

load ../lib/common
load ../lib/locks
load ../lib/servers

# frozen_before_reply ARG...: starts `lock ARG...` as $job, and freezes it before it reads that it has the lock "job".
# $OTHERS continues the URL for a quorum.
frozen_before_reply() {
    URL=unix://$SOCK${OTHERS-} lock first -- true # loads the scripts
    proxy_start
    proxy_do hold s2c
    URL=$PROXY_URL${OTHERS-} spawn job lock --connect-timeout 1m "$@"
    wait_until 10000 key_exists "$(state_key job)"
    freeze "$job"
    proxy_do pass
}

# With these options, a job must stop 3.43 s after its request, and its lease ends after 5.93 s.
assert_late_reply_is_not_used() {
    frozen_before_reply -t 6 -k 2 --status-fd 5 job -- echo ran 5>"$ROOM/events"
    wait_until 20000 is_past $(($(boottime_ms) + 3500))
    thaw "$job"
    reap_quiet job
    assert_output ran
    assert_equal "$(grep -c '"event":"acquired"' "$ROOM/events")" 1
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
    assert_late_reply_is_not_used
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

@test "a job does not start if only a minority confirms its fencing token" {
    local confirm
    servers_start 2 --slowlog-log-slower-than 0 --slowlog-max-len 1000
    urls_of 3
    redis_use s1
    quorum first -- true
    # CONFIRM is the second script that a run calls by its hash. The log begins with the newest command.
    confirm=$(rcli slowlog get 1000 | sed -n '/^EVALSHA$/{n;p}' | tac | awk '!seen[$0]++ && ++count == 2')
    proxy_start
    proxy_do forbid "$confirm"
    URL=$PROXY_URL,${URLS#*,} spawn job lock -v -w inf job -- echo ran
    wait_for_line "$ROOM/job.err" 'did not confirm its fencing token'
    assert_equal "$(<"$ROOM/job.out")" ''
    proxy_do pass
    reap job
    assert_output ran
}

@test "if the deciding vote arrives when the job would have to stop, the lock is acquired again" {
    servers_start 2
    urls_of 3
    redis_use s1
    OTHERS=,${URLS#*,} assert_late_reply_is_not_used
}

@test "a reply to WAIT that is not a number does not start the job" {
    redis_start --rename-command WAIT '' --rename-command MGET WAIT
    run -76 --separate-stderr lock --wait-replicas 1 job -- echo ran
    assert_no_output
    assert_one_line 'unexpected reply to WAIT'
    assert_no_key lock:job
}
