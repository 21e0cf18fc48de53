#!/usr/bin/env bats
# A suspended process receives TERM only after CONT. Until then, it would keep the lock.

load ../lib/common
load ../lib/one_server

@test "TERM ends a suspended program in another process group" {
    local job program
    spawn job lock k -c '"$REDISLOCK_TOOLS/launch" --group -- "$WITNESS" --out "$ROOM/log" --signals inf --exit-on TERM; true'
    wait_for_line "$LOG" '^ready'
    program=$(witness_field "$LOG" ready)
    freeze "$program"
    kill -TERM "$job"
    reap job
    assert_status 143
    assert_no_process "$program"
    assert_no_key lock:k
}
