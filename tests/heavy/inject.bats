#!/usr/bin/env bats
# Lets every system call of a run fail, one at a time. redislock must then end with a documented status and a message,
# leave no process and no key, and run the command at most once.
#
# strace finds out which calls there are, so new ones are tested automatically. CI tests a sample. INJECT=all tests
# every call.

load ../lib/common
load ../lib/inject

setup_file() {
    common_setup_file
    redis_start
}

setup() {
    common_setup
    redis_use main
    printf 'REDISLOCK_CONNECT_TIMEOUT=3s\nREDISLOCK_TTL=3s\n' >"$ROOM/conf"
    export REDISLOCK_CONFIG=$ROOM/conf REDISLOCK_URL=unix://$SOCK
}

# --- Runs that are traced from the start ---

short_run() {
    CASE_RUNS=1
    status=0
    "${STRACE[@]}" "$REDISLOCK_BIN" "$NAME" -- "$WITNESS" --log "$CASE/log" --exit 7 \
        2>"$CASE/err" || status=$?
}

@test "each system call of a short run may fail" {
    inject short_run 7 "69 71 78 79" "$ROOM/conf"
}

waiting_run() {
    CASE_RUNS=1
    "$REDISLOCK_BIN" "$NAME" -- "$WITNESS" --out "$CASE/ready" --log "$CASE/log-before" --signals 1 &
    wait_for_line "$CASE/ready" '^ready '
    status=0
    "${STRACE[@]}" "$REDISLOCK_BIN" -w 8s "$NAME" -- "$WITNESS" --log "$CASE/log" --exit 7 \
        2>"$CASE/err" || status=$?
    wait
}

# timing: strace must reach each call before a job with a fixed duration ends.
# bats test_tags=timing
@test "each system call of a run that waits in the queue may fail" {
    inject waiting_run 7 "69 71 78 79" "$ROOM/conf"
}

acquire_step() {
    status=0
    "${STRACE[@]}" "$REDISLOCK_BIN" --acquire "$NAME" >"$CASE/token" 2>"$CASE/err" || status=$?
    [[ $status != 0 ]] || "$REDISLOCK_BIN" --release "$NAME" "$(<"$CASE/token")"
}

@test "each system call of --acquire may fail" {
    inject acquire_step 0 "69 71 78" "$ROOM/conf"
}

release_step() {
    "$REDISLOCK_BIN" --acquire "$NAME" >"$CASE/token"
    status=0
    "${STRACE[@]}" "$REDISLOCK_BIN" --release "$NAME" "$(<"$CASE/token")" 2>"$CASE/err" || status=$?
}

@test "each system call of --release may fail" {
    inject release_step 0 "69 71 78" "$ROOM/conf"
}

attaching() {
    local script
    "$WITNESS" --sleep 600 &
    script=$!
    status=0
    "${STRACE[@]}" "$REDISLOCK_BIN" --attach=$script "$NAME" >"$CASE/out" 2>"$CASE/err" || status=$?
    wait "$script" || true
}

# timing: strace must reach each call before a job with a fixed duration ends.
# bats test_tags=timing
@test "each system call of --attach may fail" {
    inject attaching 0 "64 69 71 78" "$ROOM/conf"
}

# --- Processes that are traced while they hold the lock ---

# The calls after the start of the command: timers, the watchdog process, the renewal thread and the release.
long_run() {
    local pid
    CASE_RUNS=1
    "$REDISLOCK_BIN" "$NAME" -- "$WITNESS" --out "$CASE/ready" --log "$CASE/log" --signals 2 --exit 7 \
        2>"$CASE/err" &
    pid=$!
    wait_for_line "$CASE/ready" '^ready '
    strace_to "$pid"
    end_of "$pid"
}

# timing: strace must reach each call before a job with a fixed duration ends.
# bats test_tags=timing
@test "each system call after the start of the command may fail" {
    inject long_run 7 "71 79"
}

# The background process of --attach ends after its script, and its exit status is not visible.
attached() {
    local script background
    "$WITNESS" --out "$CASE/ready" --signals 2 &
    script=$!
    wait_for_line "$CASE/ready" '^ready '
    status=0
    "$REDISLOCK_BIN" --attach=$script "$NAME" 2>"$CASE/err" || status=$?
    [[ $status == 0 ]] || return 0
    for background in $(case_processes); do # a second strace would empty the trace
        [[ $(process_session "$background") != "$background" ]] || strace_to "$background"
    done
    end_of "$script"
    wait_until 30000 no_case_processes || status=hangs
}

# timing: strace must reach each call before a job with a fixed duration ends.
# bats test_tags=timing
@test "each system call of the background process of --attach may fail" {
    inject attached 0 ""
}

# --- A slow system call ---

@test "if the lease ends before the command can be started, the lock is acquired again" {
    run --separate-stderr strace -f -qq -o /dev/null -e trace=vfork \
        -e inject=vfork:delay_enter=3000000:when=1 "$REDISLOCK_BIN" -t 1500ms job -- \
        sh -c 'echo "$REDISLOCK_FENCE"; exit 7'
    assert_status 7
    assert_one_line "the lease expired before 'sh' could be started; acquiring the lock again"
    assert_output "$(rcli hget 'lock:{lock:job}:state' fence)"
    assert_no_key lock:job
}

# --- Without strace ---

@test "with too few descriptors, redislock refuses to run or runs to its end" {
    local number ran=0
    for number in {4..14}; do
        spawn "job_$number" bash -c "ulimit -n $number; exec \"\$0\" \"\$@\"" "$REDISLOCK_BIN" \
            "few-$number" -- "$WITNESS" --log "$ROOM/log-$number" --sleep 900 --exit 7
    done
    for number in {4..14}; do
        reap "job_$number" 20000
        [[ $status == @(7|71|78) ]] || fail "with $number: status $status, $stderr" || return
        [[ $status == 7 ]] || assert_line_stderr '^redislock: few-'
        ran=$((ran + (status == 7)))
        assert_no_key "lock:few-$number"
    done
    assert_between "$ran" 3 9
}

@test "without a descriptor for the watchdog process, the command does not start and no run is recorded" {
    local number refusals=0
    for number in {4..12}; do
        spawn few bash -c "ulimit -n $number; exec \"\$0\" \"\$@\"" "$REDISLOCK_BIN" \
            "few-$number" -- "$WITNESS" --log "$ROOM/log-$number" --exit 7
        reap few 20000
        assert_no_key "lock:few-$number"
        [[ $status != 7 ]] || continue
        assert_status 71
        assert_one_line "^redislock: few-$number: .*Too many open files$"
        [[ ! -e $ROOM/log-$number ]] || fail "with $number: the command has started" || return
        [[ $(rcli hget "lock:{lock:few-$number}:state" runs) == '' ]] || fail "a run is recorded" || return
        refusals=$((refusals + $(grep -c 'cannot create the timers and the watchdog process' <<<"$stderr" || true)))
    done
    assert_between "$refusals" 1 5
}
