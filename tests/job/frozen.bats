#!/usr/bin/env bats
# redislock is frozen for longer than its lease. Its job must end before another client can acquire the lock.

load ../lib/common
load ../lib/one_server
load ../lib/job
load ../lib/locks

# redisson#2665
@test "if redislock is frozen at any moment, the whole job ends before the lock expires" {
    local expiry
    TICKERS=3 watched_job -t 6 -- --fork 1 --daemonize --tick 5 --ignore TERM
    sleep "0.$((RANDOM % 900 + 100))" # a random moment
    freeze "$job"
    expiry=$(expiry_of k)
    assert_ended_before_free "$CHILD" "${PIDS[@]}"
    assert_between "$(last_tick "$LOG")" 1 "$expiry"
    kill -CONT "$job"
    reap job
    assert_status 79
}

# timing: the watchdog process has 300 ms to kill the job before the lock expires.
# bats test_tags=timing
@test "if redislock is frozen right after it has started the command, the job ends before the lock expires" {
    spawn job lock -t 3 k -- sh -c 'sleep 99 & echo "$$ $!" >"$0"; kill -STOP "$PPID"; exec sleep 99' "$LOG"
    wait_until 10000 process_stopped "$job"
    read -ra PIDS <"$LOG"
    wait_until 10000 taken
    all_gone "${PIDS[@]}" || fail "the lock is free, and of ${PIDS[*]} at least one is still running"
    kill -CONT "$job"
    reap job
    assert_status 79
    assert_equal "$(rcli get lock:k)" next
}

# timing: the holders must continue between the kill of their jobs and the expiry.
# bats test_tags=timing
@test "if the lock of a frozen redislock can still be renewed, redislock reports that its job was killed" {
    local holder holders=() pids=()
    for holder in h{1..16}; do # the error appeared in every third run
        hold "$holder" -v --shared -t 3 k
        holders+=("$holder") pids+=("${!holder}")
    done
    one_more_renewal h16
    kill -STOP "${pids[@]}"
    for holder in "${holders[@]}"; do
        wait_until 10000 process_gone "$(held_pid "$holder")"
    done
    kill -CONT "${pids[@]}"
    for holder in "${holders[@]}"; do
        reap "$holder"
        assert_status 79
        assert_line_stderr 'lost|expired'
    done
}

@test "the job of a frozen redislock is found even if the PIDs have started again from the lowest number" {
    ((EUID == 0)) || skip_or_fail 'optional: needs root for a pid namespace'
    unshare --pid --fork --mount-proc true 2>/dev/null || skip_or_fail 'optional: no pid namespaces'
    cat >"$ROOM/inside" <<'SH'
echo "$(($(cat /proc/sys/kernel/pid_max) - 3))" >/proc/sys/kernel/ns_last_pid
"$REDISLOCK_BIN" -u "unix://$SOCK" -t 2 --foreground k -- \
    sh -c 'echo "$$" >"$0"; kill -STOP "$PPID"; exec sleep 60' "$ROOM/number" &
until [ -s "$ROOM/number" ]; do :; done # sleep would take a PID
looks=0
until grep -q '^State:.Z' "/proc/$(cat "$ROOM/number")/status"; do
    looks=$((looks + 1)); [ "$looks" -lt 400 ] || exit 9; sleep 0.02
done
SH
    run unshare --pid --fork --mount-proc --kill-child sh "$ROOM/inside"
    assert_status 0
}

@test "with --on-lost warn, the command of a frozen redislock continues, but not that of a killed one" {
    watched_job -t 2 --on-lost warn -- --fork 1 --tick 5
    freeze "$job"
    wait_until 10000 taken
    local now
    now=$(boottime_ms)
    wait_until 5000 ticked_after $((now + 300))
    kill -KILL "$job"
    wait_until 3000 all_gone "$CHILD" "${PIDS[@]}"
}
