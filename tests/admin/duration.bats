#!/usr/bin/env bats
# The record has the time of the whole job, and the event `exited` only that of the command.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/gate
load ../lib/listeners
load ../lib/record

# with_worker ENDING [OPTION]...: starts the run `one`. Its command starts a worker, and then runs ENDING. The worker
# ignores TERM, and runs until `finish one`.
with_worker() {
    cd "$ROOM" || return
    mkfifo one.gate
    STARTED_MS=$(boottime_ms)
    spawn one lock --status-fd 5 "${@:2}" job \
        -c "trap '' TERM; cat one.gate & trap - TERM; echo \$\$ >command.pid; $1" 5>one.events
    wait_for_line command.pid .
}

a_second_passes() {
    wait_until 10000 is_past $(($(boottime_ms) + 1000))
}

# Ends the worker a second after the command, and reaps redislock.
worker_ends_later() {
    wait_until 10000 test ! -e "/proc/$(<command.pid)"
    a_second_passes
    finish one
    reap one
}

recorded_ms() {
    lock --status --json job | jq '.[0].last_run.duration_ms'
}

# Prints by how much the recorded duration exceeds that of the event.
added_ms() {
    jq "select(.event == \"exited\") | $(recorded_ms) - .duration_ms" "$ROOM/one.events"
}

assert_only_record_has_worker() {
    assert_between "$(recorded_ms)" 1000 $(($(boottime_ms) - STARTED_MS))
    assert_between "$(added_ms)" 500 "$(recorded_ms)"
}

@test "with --wait-descendants, the record includes the workers, and the event does not" {
    with_worker 'exit 0' --wait-descendants
    worker_ends_later
    assert_status 0
    assert_only_record_has_worker
}

@test "with --wait-descendants, a success is dated at the end of the workers" {
    local before ended
    before=$(wall_ms)
    with_worker 'exit 0' --once 1h --wait-descendants
    worker_ends_later
    assert_no_stderr
    ended=$(lock --list --metrics | awk '/^redislock_last_success_timestamp_seconds/ { printf "%.0f", $2 * 1000 }')
    assert_between "$ended" $((before + 990)) "$(wall_ms)"
    assert_json .once.success.duration_ms "$(recorded_ms)"
}

@test "with --once, a key that is deleted just before the end of the workers is a loss" {
    with_worker 'exit 0' --once 1h --wait-descendants
    await_first_renewal job
    # A report that comes a tenth of the TTL after the recorded end counts as delayed, and may find its key missing.
    wait_until 20000 is_past $((STARTED_MS + 7000))
    rcli del "$(lock_key job)"
    finish one
    reap one
    assert_status 0
    assert_one_line 'its key was missing'
    await one lost
}

@test "the record includes the rest of a job after a forwarded signal" {
    with_worker wait
    kill -TERM "$one"
    worker_ends_later
    assert_status 143
    assert_only_record_has_worker
}

@test "the record includes the rest of a job after a stop" {
    with_worker wait --max-runtime 2s -t 10m -k 1m
    worker_ends_later
    assert_status 124
    assert_only_record_has_worker
}

@test "a process that does not keep the lock, --min-hold and a delayed report add no time" {
    mkfifo "$ROOM/command.gate"
    with_worker 'cat command.gate' --once 1h --min-hold 1h
    redis_freeze
    echo >command.gate
    await one exited
    a_second_passes
    redis_thaw
    reap one
    finish one
    assert_status 0
    assert_between "$(added_ms)" 0 499
}
