#!/usr/bin/env bats
# Signals to redislock at any moment. They are forwarded to the command while it runs, and end the run before that.
# Neither a process nor a lock is left.

load ../lib/common
load ../lib/one_server
load ../lib/job

# blocks PID SIGNAL: succeeds if the process blocks the signal, because redislock then handles it itself.
blocks() {
    mask_has "$(awk '$1 == "SigBlk:" { print $2 }' "/proc/$1/status")" "$2"
}

# connected PID: succeeds if the process waits for a reply from the server, or for the lock.
connected() {
    blocks "$1" TERM && grep -q '^State:.S' "/proc/$1/status"
}

# --- Forwarding ---

# consul#797, #2489, #1210, #3754
@test "HUP, INT, QUIT, TERM, USR1 and USR2 reach every process of the command's group exactly once" {
    spawn job lock k -- sh -c '"$WITNESS" --signals inf --exit-on ALRM --out "$0.1" <&- &
        exec "$WITNESS" --signals inf --exit-on ALRM --out "$0"' "$LOG"
    wait_for_line "$LOG" '^ready'
    wait_for_line "$LOG.1" '^ready'
    local name file
    for name in HUP INT QUIT TERM USR1 USR2; do
        kill "-$name" "$job"
        wait_for_line "$LOG" "^signal $name from $job\$"
        wait_for_line "$LOG.1" "^signal $name from $job\$"
    done
    kill -ALRM -- "-$(sed -n 's/^ready //p' "$LOG")"
    reap job
    assert_status 0
    for file in "$LOG" "$LOG.1"; do
        assert_equal "$(grep '^signal' "$file" | cut -d' ' -f2 | tr '\n' ' ')" \
            'HUP INT QUIT TERM USR1 USR2 ALRM '
    done
    assert_nothing_locked
}

# timing: the two signals count as one only if redislock reads them within 100 ms.
# bats test_tags=timing
@test "if timeout(1) sends TERM to redislock and then to its process group, the command receives it once" {
    spawn job lock k -- "$WITNESS" --signals inf --exit-on ALRM --out "$LOG"
    wait_for_line "$LOG" '^ready'
    python3 -c 'import os, sys, time
for _ in range(2):
    os.kill(int(sys.argv[1]), 15)
    time.sleep(0.01)' "$job"
    wait_for_line "$LOG" '^signal TERM'
    kill -USR1 "$job"
    wait_for_line "$LOG" '^signal USR1'
    kill -ALRM "$job"
    reap job
    assert_equal "$(grep '^signal' "$LOG" | cut -d' ' -f2 | tr '\n' ' ')" 'TERM USR1 ALRM '
    # but real-time signals are queued, and each of them counts
    spawn job lock k -- "$(python3 -c 'import sys; print(sys.executable)')" -c 'import signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGRTMIN + 1])
open("'"$LOG.2"'", "w").write("ready\n")
for _ in range(2):
    signal.sigtimedwait([signal.SIGRTMIN + 1], 20) or exit(1)'
    wait_for_line "$LOG.2" '^ready'
    kill -RTMIN+1 "$job"
    kill -RTMIN+1 "$job"
    reap job 30000
    assert_status 0
}

# Signals that timeout(1), systemd and resource limits can send
# Without RTMIN, because musl uses this signal itself.
UNUSUAL=(ALRM VTALRM PROF XCPU IO PWR STKFLT RTMIN+1 RTMIN+3 RTMAX)

@test "unusual signals, such as XCPU and the real-time signals, reach the command exactly once" {
    spawn job lock k -- bash -c 'for name in "$@"; do trap "echo $name >>\"$0\"" "$name"; done
        echo ready >"$0"; until [[ -e $0.end ]]; do sleep 0.01; done' "$LOG" "${UNUSUAL[@]}"
    wait_for_line "$LOG" ready
    local name
    for name in "${UNUSUAL[@]}"; do
        kill -s "$name" "$job"
        wait_for_line "$LOG" "^${name/+/\\+}\$"
    done
    touch "$LOG.end"
    reap job
    assert_status 0
    assert_equal "$(xargs <"$LOG")" "ready ${UNUSUAL[*]}"
    assert_nothing_locked
}

@test "HUP, INT, QUIT and TERM also end a suspended command" {
    local name child
    for name in HUP INT QUIT TERM; do
        spawn job lock k -- sh -c 'ulimit -c 0; echo $$ >"$0"; exec sleep 60' "$LOG"
        wait_until 5000 test -s "$LOG"
        child=$(<"$LOG")
        kill -STOP "$child"
        wait_until 5000 process_stopped "$child"
        kill "-$name" "$job"
        reap job
        assert_status $((128 + $(kill -l "$name")))
        assert_nothing_locked
        rm "$LOG"
    done
}

# consul#797, #2489, #1210, #3754
@test "a signal to redislock's process group reaches the command exactly once" {
    start_job -- --exit-on USR2
    kill -TERM -- "-$job"
    wait_for_line "$LOG" '^signal TERM'
    kill -USR2 "$job"
    reap job
    assert_status 0
    assert_equal "$(signals_seen "$LOG" TERM)" 1
}

# consul#797, #2489, #1210, #3754
@test "WINCH, TSTP and CONT are forwarded" {
    start_job -- --exit-on TERM
    local name
    for name in WINCH TSTP CONT; do
        kill "-$name" "$job"
        wait_for_line "$LOG" "^signal $name from $job\$"
    done
    kill -TERM "$job"
    reap job
    assert_status 0
}

# consul#797, #2489, #1210, #3754
@test "if the signal ends the command, redislock exits 128+N and releases the lock" {
    local name
    ulimit -c 0
    for name in HUP INT QUIT TERM USR1 USR2; do
        spawn job lock k -- "$WITNESS" --report --out "$LOG" --sleep inf
        wait_for_line "$LOG" '^nofile'
        kill "-$name" "$job"
        wait_until 5000 key_absent lock:k # ncps#913, blnk#355
        reap job
        assert_status $((128 + $(kill -l "$name")))
        assert_no_stderr
        assert_no_process "$(witness_field "$LOG" pid)"
        rm "$LOG"
    done
    assert_nothing_locked
}

# consul#797, #2489, #1210, #3754
@test "the lock is held until the command has handled the signal and ended" {
    spawn job lock k -- bash -c 'trap "got=1" TERM; echo ready >"$0"; until ((got)); do sleep 0.01; done
        echo heeded >>"$0"; until [[ -e $0.end ]]; do sleep 0.01; done; exit 7' "$LOG"
    wait_for_line "$LOG" ready
    kill -TERM "$job"
    wait_for_line "$LOG" heeded
    assert_key lock:k
    assert_process "$job"
    touch "$LOG.end"
    reap job
    assert_status 7
    assert_nothing_locked
}

# consul#2022, #873, #1692
@test "a signal to a shell with background processes ends all of them, and then the lock is free" {
    local name pids
    for name in TERM HUP; do
        spawn job lock k -- sh -c 'sleep 99 & echo "$$ $!" >"$0"; wait' "$LOG"
        wait_for_line "$LOG" ' '
        read -ra pids <"$LOG"
        kill "-$name" "$job"
        reap job
        assert_status $((128 + $(kill -l "$name")))
        wait_until 3000 all_gone "${pids[@]}"
        : >"$LOG"
    done
    assert_nothing_locked
}

# znc#1590, erlinit#33, aether#2038
@test "a signal that redislock inherits as ignored has no effect and is not forwarded" {
    spawn job --ignore HUP --ignore INT lock k -- "$WITNESS" --out "$LOG" --signals inf --exit-on USR1
    wait_for_line "$LOG" '^ready'
    kill -HUP "$job"
    kill -INT "$job"
    kill -USR1 "$job"
    reap job
    assert_status 0
    assert_equal "$(grep '^signal' "$LOG" | cut -d' ' -f2)" USR1
}

# znc#1590, erlinit#33, aether#2038
@test "a job under nohup continues after a hangup" {
    spawn job nohup "$REDISLOCK_BIN" -u "unix://$SOCK" k -- "$WITNESS" --out "$LOG" --signals inf --exit-on TERM
    wait_for_line "$LOG" '^ready'
    kill -HUP -- "-$job"
    kill -TERM "$job"
    reap job
    assert_status 0
    assert_equal "$(grep '^signal' "$LOG" | cut -d' ' -f2)" TERM
}

# --- Before the command runs ---

# stopped_before_child SIGNAL: asserts that the signal ends `job` before its command has run ($LOG is empty).
stopped_before_child() {
    kill -s "$1" "$job"
    reap job 5000
    assert_status $((128 + $(kill -l "$1")))
    [[ ! -s $LOG ]] || fail "the command ran"
}

# consul#4439
@test "signals end a wait for the lock with the status 128+N, and do not change its key" {
    local name
    ulimit -c 0
    rcli set lock:k other px 60000
    for name in HUP INT QUIT TERM "${UNUSUAL[@]}"; do
        spawn job lock -w inf k -- "$WITNESS" --out "$LOG"
        wait_until 5000 connected "$job"
        stopped_before_child "$name"
        assert_no_stderr
    done
    assert_equal "$(rcli get lock:k)" other
    assert_equal "$(rcli client list | wc -l)" 1
    rcli del lock:k
    assert_nothing_locked
}

# Process 1 of a container adopts orphans.
@test "during a wait, children that end do not become zombies" {
    rcli set lock:k other px 60000
    spawn job sh -c 'sleep 99 & exec "$@"' - "$REDISLOCK_BIN" -u "unix://$SOCK" -w inf k -- true
    wait_until 5000 connected "$job"
    kill "$(<"/proc/$job/task/$job/children")"
    wait_until 5000 has_no_child "$job"
    rcli del lock:k
    reap job
    assert_status 0
}

has_no_child() {
    [[ -z $(<"/proc/$1/task/$1/children") ]]
}

# consul#4439
@test "HUP, INT, QUIT and TERM end the delay of --jitter" {
    local name
    for name in HUP INT QUIT TERM; do
        spawn job lock --jitter 1000d k -- "$WITNESS" --out "$LOG"
        wait_until 5000 blocks "$job" "$name"
        stopped_before_child "$name"
    done
    assert_equal "$(rcli dbsize)" 0
    assert_nothing_locked
}

# consul#4439
@test "HUP, INT, QUIT and TERM end the attempts to reach a frozen server, and no lock is left later" {
    local name
    redis_start
    redis_freeze
    for name in HUP INT QUIT TERM; do # at the same time, because each needs a moment to end
        spawn "job_$name" lock k -- "$WITNESS" --out "$LOG"
    done
    for name in HUP INT QUIT TERM; do
        local pid=job_$name
        wait_until 5000 connected "${!pid}"
        kill "-$name" "${!pid}"
    done
    for name in HUP INT QUIT TERM; do
        reap "job_$name" 5000
        assert_status $((128 + $(kill -l "$name")))
    done
    [[ ! -s $LOG ]] || fail "a command ran"
    redis_thaw
    wait_until 5000 only_one_client
    wait_until 5000 key_absent lock:k
    run lock k -- true
    assert_status 0
}

# consul#4439
@test "TERM ends the wait for a reply that never arrives, on a Unix socket and on TCP" {
    local kind
    for kind in '' --tcp; do
        proxy_start $kind
        proxy_do blackhole
        URL=$PROXY_URL spawn job lock -w 60 k -- "$WITNESS" --out "$LOG"
        wait_until 5000 proxy_saw connections 1
        stopped_before_child TERM
    done
    assert_nothing_locked
}

# consul#4439
@test "TERM ends the attempts to connect to a missing server" {
    URL=unix://$ROOM/no-server spawn job lock --connect-timeout 1h k -- "$WITNESS" --out "$LOG"
    wait_until 5000 blocks "$job" TERM
    stopped_before_child TERM
}

# redisson#2714
@test "TERM releases a lock that was acquired but whose reply has not arrived yet" {
    proxy_start
    lock k -- true # the server caches the scripts
    proxy_do next hold s2c
    URL=$PROXY_URL spawn job lock k -- "$WITNESS" --out "$LOG"
    wait_until 5000 key_exists lock:k
    stopped_before_child TERM
    wait_until 3000 key_absent lock:k
}

# ncps#913, blnk#355
@test "a signal at any moment of the start leaves neither a process nor a lock" {
    local i pid comm='' names=(TERM INT HUP QUIT)
    mkfifo "$ROOM/never"
    : >"$LOG" # with a sanitizer, the signal may come before the job in every round
    for i in {1..24}; do
        spawn job lock k -- sh -c 'echo $$ >>"$0"; exec sleep 99' "$LOG"
        until [[ $comm == redislock ]]; do # until then, the shell ignores INT and QUIT
            read -r comm <"/proc/$job/comm"
        done
        comm=''
        read -rt "0.0$(printf %02d $((RANDOM % 20)))" <>"$ROOM/never" || true
        kill "-${names[i % 4]}" "$job"
        reap job
        assert_between "$status" 129 143
        key_absent lock:k || fail "start $i, signal ${names[i % 4]}: the key is there, status $status"
    done
    while read -r pid; do
        wait_until 3000 process_gone "$pid"
    done <"$LOG"
    assert_nothing_locked
}

@test "USR1, USR2 and WINCH are ignored before the command runs, and not forwarded later" {
    rcli set lock:k other px 60000
    spawn job lock -w inf k -- "$WITNESS" --out "$LOG" --signals inf --exit-on TERM
    wait_until 5000 connected "$job"
    kill -USR1 "$job"
    kill -USR2 "$job"
    kill -WINCH "$job"
    assert_process "$job"
    rcli del lock:k
    wait_for_line "$LOG" '^ready'
    kill -TERM "$job"
    reap job
    assert_status 0
    assert_equal "$(grep '^signal' "$LOG" | cut -d' ' -f2)" TERM
}

# znc#1590, erlinit#33, aether#2038
@test "INT and HUP do not end a wait if redislock inherits them as ignored" {
    rcli set lock:k other px 60000
    spawn job --ignore INT --ignore HUP lock -w inf k -- "$WITNESS" --out "$LOG" --exit 3
    wait_until 5000 connected "$job"
    kill -INT "$job"
    kill -HUP "$job"
    rcli del lock:k
    reap job
    assert_status 3
}
