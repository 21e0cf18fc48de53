#!/usr/bin/env bats
# History, pause, --reset and --forget with a quorum, Sentinel, Cluster, and the ACL of version 0.1.0.
#
# tsan: each server is read by a thread of its own.
# bats file_tags=tsan

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/record
load ../lib/listeners

# Runs, pauses and resumes `job` on $URL.
assert_history_and_pause() {
    runs_with 3
    lock --once 1h job -- true
    lock --pause 1h job
    lock --unlock job
    run -75 lock job -- true
    assert_line_output 'paused by'
    run -75 lock --status job
    assert_table 0,3
    assert_field hosts "$HOSTNAME .*"
    run -0 lock --list
    assert_line_output '^job .*paused by'
    run -0 lock --list job
    assert_line_output '^job .*paused by'
    spawn waiter lock -v -w inf job -- true
    wait_for_line "$ROOM/waiter.err" 'waiting.*paused by'
    lock --resume job
    reap waiter
    assert_status 0
}

# Takes the name `report` on $URL through refusals, failures, --unlock, --reset and --forget.
assert_incidents() {
    local once=(--once 6h --attempts 1 report)
    lock --pause 1h report
    run -75 lock "${once[@]}" true
    lock --resume report
    run -0 lock --status report
    assert_field 'last request' '.*: the job was paused'
    run -127 lock "${once[@]}" "$ROOM/missing"
    hold one "${once[@]}"
    run -75 lock --reset report
    let_go one
    assert_one_line 'the job may run again'
    run -75 lock "${once[@]}" true
    run -75 lock --status report
    assert_field 'last request' '.*: the job had no attempt left'
    assert_field attempts '1 used since .*'
    lock --unlock --force report
    hold one report
    crash "$one"
    lock --unlock --force report
    for _ in after-attempts after-success; do
        lock --reset report
        assert_equal "$(lock "${once[@]}" echo first && lock "${once[@]}" echo second)" first
    done
    run -0 lock --status report
    assert_table '0,0,unlocked,0 (not counted),127'
    assert_field runs '3 ended, 1 skipped, 0 lost the lock'
    refute_line_in "$output" 'no report'
    lock --forget report
    run -0 lock --list
    refute_line_in "$output" '^report'
}

assert_all_modes() {
    assert_history_and_pause
    assert_incidents
}

@test "history, pause, --reset and --forget work with the ACL of 0.1.0" {
    redis_start
    assert_equal "$(rcli acl setuser cron on '>sesame' '~lock:*' resetchannels '&lock:*' \
        +{eval,evalsha,get,set,del,exists,type,pexpire,pttl,hget,hmget,hset,hincrby,time,select,zadd,zrem,zrange} \
        +{zcard,zrank,zscore,zrangebyscore,zremrangebyscore,hgetall,scan,'cluster|slots',multi,exec,subscribe} \
        +{unsubscribe,publish,pubsub,asking,wait})" OK
    (umask 077 && echo sesame >"$ROOM/password")
    REDISLOCK_USER=cron REDISLOCK_PASSWORD_FILE=$ROOM/password assert_all_modes
}

@test "history, pause, --reset and --forget work with Sentinel" {
    redis_start main --tcp
    DOWN_AFTER=30000 sentinel_start watch "$(redis_port main)" 1
    URL=redis+sentinel://127.0.0.1:$(redis_port watch)/mymaster assert_all_modes
}

@test "history, pause, --reset and --forget work with a cluster" {
    NODE_TIMEOUT=10000 cluster_start 0
    URL=redis+cluster://127.0.0.1:$(redis_port "$(another_master "$(owner_of lock:job)")") assert_all_modes
}

@test "history, pause, --reset and --forget work with a quorum" {
    servers_start 3
    URL=$URLS assert_all_modes
}

@test "--status combines the records of a quorum in which no server has all runs" {
    servers_start 3
    URL=$URLS
    URL=${URLS/$(redis_sock s1)/$ROOM/none} runs_with 1
    URL=${URLS/$(redis_sock s2)/$ROOM/none} runs_with 2
    URL=${URLS/$(redis_sock s3)/$ROOM/none} runs_with 3
    run -0 lock --status job
    assert_table 3,2,1
    assert_field runs '3 ended, .*'
    assert_field failures 3
    run -0 lock --status -v job
    assert_table 3,2,3,1,2,1
    hold one job
    await_first_renewal job s1 s2 s3
    rcli_at s1 del lock:job
    run -75 lock --status job
    refute_line_in "$output" 'no report'
    assert_between "$(wc -l <<<"$output")" 10 24
    let_go one
}

@test "--pause and --resume need a majority, and report the servers that they have missed" {
    servers_start 3
    URL=$URLS
    redis_kill9 s2
    run -0 --separate-stderr lock --connect-timeout 1s --pause 1h job
    assert_line_stderr 'pause has reached only 2 of 3 servers; repeat'
    redis_restart s2
    run -75 lock job -- true
    redis_kill9 s2
    redis_kill9 s3
    run -69 --separate-stderr lock --connect-timeout 1s --resume job
    assert_line_stderr 'only 1 of 3 servers, which is not a majority'
}

@test "--status waits for all servers of a quorum at the same time" {
    servers_start 3
    redis_freeze s1
    redis_use s3
    URL=$URLS spawn reader lock --connect-timeout 5m --status job
    wait_until 10000 calls_reach hgetall 1
    redis_thaw s1
    reap reader
    assert_status 0
}
