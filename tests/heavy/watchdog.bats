#!/usr/bin/env bats
# What happens to a job if system calls fail or hang in redislock itself. strace injects the failures.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/job

setup() {
    one_server_setup
    need strace
}

@test "a job does not start without its watchdog process" {
    without_leak_search
    run --separate-stderr strace -D -qq -o /dev/null -e trace=clone -e inject=clone:error=EAGAIN \
        "$REDISLOCK_BIN" -u "unix://$SOCK" k -- touch "$ROOM/started"
    assert_status 71
    assert_one_line 'cannot create the timers and the watchdog process .*: Resource temporarily unavailable'
    [[ ! -e $ROOM/started ]] || fail 'the command ran'
    assert_no_keys_left
}

# redisson#6483
@test "if the renewal thread hangs, the command is stopped before the lock expires" {
    local thread expiry
    watched_job -t 6 -- --fork 1 --tick 5
    wait_until 10000 has_thread "$job"
    thread=$(thread_of "$job")
    spawn holder strace -qq -o "$ROOM/strace" -p "$thread" -e inject=all:delay_enter=60000000
    wait_until 5000 hangs "$job" "$thread"
    expiry=$(expiry_of k)
    wait_until 10000 process_gone "$CHILD"
    wait_until 10000 all_gone "${PIDS[@]}"
    assert_equal "$(signals_seen "$LOG" TERM)" 1 # from redislock, because the watchdog process sends only SIGKILL
    assert_between "$(last_tick "$LOG")" 1 "$expiry"
    wait_until 10000 taken
    process_end "$holder" KILL # the thread continues
    reap job
    assert_status 79
    assert_line_stderr 'could not be renewed in time .* stopping the command with SIGTERM'
    assert_equal "$(rcli get lock:k)" next
}

# Succeeds if the renewal thread runs. The thread sanitizer always has its own thread.
has_thread() {
    local -a tasks
    local threads=2
    ! grep -qa __tsan_init "$REDISLOCK_BIN" || threads=3
    tasks=("/proc/$1/task"/*)
    ((${#tasks[@]} == threads))
}

# Prints the ID of the renewal thread. After a wraparound of the IDs, the main thread may not have the lowest one.
thread_of() {
    printf '%s\n' "/proc/$1/task"/* | sed 's#.*/##' | grep -vx "$1" | sort -n | tail -n 1
}

# hangs PID THREAD: succeeds if strace delays a system call of the thread.
hangs() {
    grep -q '^TracerPid:.*[1-9]' "/proc/$1/task/$2/status" && grep -q '^State:.*t' "/proc/$1/task/$2/status" &&
        [[ -s $ROOM/strace ]]
}

# timing: the watchdog process stops searching after 2 s.
# bats test_tags=timing
@test "if the outer run dies while the inner watchdog process searches, the inner job still ends" {
    need_root_to_look
    local inner watchdog
    spawn job lock outer -- "$REDISLOCK_BIN" -u "unix://$SOCK" inner -c \
        'echo "$PPID" >"$ROOM/inner"; setsid "$WITNESS" --out "$ROOM/step" --tick 20; true'
    wait_until 10000 tickers "$ROOM/step" 1
    inner=$(<"$ROOM/inner")
    watchdog=$(watchdog_of "$inner")
    spawn holder strace -o "$ROOM/strace" -p "$watchdog" -e trace=getdents64 -e inject=getdents64:delay_enter=60000000
    wait_for_line "$ROOM/holder.err" attached
    freeze "$job" # it would kill the inner job
    kill -KILL "$inner"
    wait_until 5000 hangs "$watchdog" "$watchdog"
    kill -KILL "$job"
    reap job
    process_end "$holder" KILL # the search continues
    wait_until 10000 process_gone "$watchdog"
    assert_no_process "$(ticker_pids "$ROOM/step")"
}

@test "if the renewal thread cannot be started, the command is stopped before the lock expires" {
    without_leak_search
    spawn job strace -D -qq -o /dev/null -e trace=clone,clone3 \
        -e inject=clone:error=EAGAIN:when=2+ -e inject=clone3:error=EAGAIN \
        "$REDISLOCK_BIN" -u "unix://$SOCK" -t 6 k -- "$WITNESS" --out "$LOG" --tick 5 --sleep inf --ignore TERM
    wait_until 5000 tickers "$LOG" 1
    local expiry
    expiry=$(expiry_of k)
    reap job
    assert_status 79
    assert_line_stderr 'cannot start the thread that renews the lock: Resource temporarily unavailable'
    assert_between "$(last_tick "$LOG")" 1 "$expiry"
    all_gone "$(ticker_pids "$LOG")" || fail 'the command is still running'
    assert_no_keys_left
}

@test "a run that prints nothing starts only the renewal thread" {
    not_sanitized 'a sanitizer has threads of its own'
    strace -f -qq -o "$ROOM/calls" -e trace=clone,clone3 "$REDISLOCK_BIN" -u "unix://$SOCK" k -- sleep 1.5 2>"$ROOM/err"
    assert_equal "$(grep -c CLONE_THREAD "$ROOM/calls")" 1
}

@test "if the main thread can start only one thread, this one renews the lock, and the events still arrive" {
    not_sanitized 'a sanitizer has threads of its own'
    run --separate-stderr strace -qq -o "$ROOM/calls" -e trace=clone3 -e inject=clone3:error=EAGAIN:when=2+ \
        "$REDISLOCK_BIN" -u "unix://$SOCK" --status-fd 5 k -- sleep 2 5>"$ROOM/events"
    grep -q clone3 "$ROOM/calls" || skip 'optional: this C library does not start threads with clone3(2)'
    grep -q INJECTED "$ROOM/calls"
    assert_status 0
    assert_no_stderr
    assert_equal "$(jq -r .event "$ROOM/events" | xargs)" 'acquired started extended exited released ended'
}

# Linux before 5.9 has no close_range(2), and the limit can be a billion.
@test "without close_range, the watchdog process only closes descriptors that can be open" {
    without_leak_search
    ulimit -n "$(ulimit -Hn)"
    strace -f -qq -o "$ROOM/calls" -e trace=close,close_range -e inject=close_range:error=ENOSYS \
        "$REDISLOCK_BIN" -u "unix://$SOCK" k -- sleep 1
    assert_between "$(grep -c 'close(' "$ROOM/calls")" 1 1000
}
