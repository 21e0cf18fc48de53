#!/usr/bin/env bats
# Suspended processes of a job. They keep the lock, and receive TERM only after CONT.

load ../lib/common
load ../lib/one_server
load ../lib/job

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

@test "with --foreground, the lock is renewed while only the command is suspended" {
    local signal
    for signal in STOP TSTP; do
        spawn job --session lock --foreground -v -t "$(lease 1500)" k -- "$REDISLOCK_TOOLS/launch" --group -- \
            sh -c "echo \$\$ >'$ROOM/command'; kill -$signal \$\$"
        wait_for_line "$ROOM/job.err" 'renewed the lock'
        process_stopped "$(<"$ROOM/command")"
        thaw "$(<"$ROOM/command")"
        reap job
        assert_status 0
        rm "$ROOM/job.err"
    done
}

@test "with --foreground, TERM ends a command that is suspended alone" {
    start_job --foreground -- --exit-on TERM
    freeze "$CHILD"
    kill -TERM "$job"
    reap_quiet job
}

@test "TSTP suspends redislock if the command is suspended already" {
    start_job -- --exit-on TERM
    freeze "$CHILD"
    kill -TSTP "$job"
    wait_until 5000 process_stopped "$job"
    thaw "$job"
    kill -TERM "$job"
    reap_quiet job
}
