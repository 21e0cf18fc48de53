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

# suspended_worker END...: starts a run with --wait-descendants, lets END end its command, and suspends its $WORKER. The
# signal $ENDS ends this worker.
suspended_worker() {
    spawn job lock --wait-descendants k -c \
        'echo $$; "$WITNESS" --out "$ROOM/log" --signals inf --exit-on "$ENDS" & until [ -e "$ROOM/end" ]; do sleep 0.02; done'
    wait_for_line "$LOG" '^ready'
    WORKER=$(witness_field "$LOG" ready)
    "$@"
    wait_until 10000 test ! -e "/proc/$(<"$ROOM/job.out")"
    freeze "$WORKER"
}

@test "with --wait-descendants, each signal that asks the job to stop continues a worker of the ended command" {
    local signal
    for signal in TERM HUP; do
        rm -f "$LOG" "$ROOM/end"
        ENDS=$signal suspended_worker touch "$ROOM/end"
        kill -"$signal" "$job"
        reap_quiet job
        assert_no_key lock:k
    done
}

terminate_command() {
    kill -TERM "$job"
    wait_for_line "$ROOM/job.err" 'the command has ended'
}

@test "HUP also continues a worker that has survived a forwarded TERM" {
    ENDS=HUP suspended_worker terminate_command
    kill -HUP "$job"
    reap job
    assert_status 143
    assert_no_key lock:k
}

@test "USR1 does not continue a worker, because it does not ask the job to stop" {
    ENDS=TERM suspended_worker touch "$ROOM/end"
    kill -USR1 "$job"
    pause 0.3
    process_stopped "$WORKER"
}

@test "with --wait-descendants, ^Z suspends only the workers of an ended command, and ^C continues them" {
    echo 'while [ -e "/proc/$1" ]; do sleep 0.02; done; echo ready; exec sleep 100' >"$ROOM/worker"
    on_shell <<'END'
expect =>
line $L --wait-descendants k -c '"$REDISLOCK_TOOLS/launch" -- sh $ROOM/worker $$ & exit 3'; echo "status $?"
expect ready
send \x1a
never 500 =>
send \x03
expect status 3
END
}
