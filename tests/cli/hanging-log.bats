#!/usr/bin/env bats
# A regular file on stderr or --status-fd hangs while a job runs. The tool `stall` imitates this without root;
# heavy/hanging-mount.bats has a real mount.

# tsan: a thread writes to the file.
# bats file_tags=tsan

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/job
load ../lib/scripts

setup() {
    one_server_setup
    cd "$ROOM" || return
    "$REDISLOCK_TOOLS/stall" 2 hangs true || skip 'optional: this system has no seccomp filters with a listener'
    hide_test_variables
}

hang() { : >hangs; }
recover() { rm hangs; }

# start_logged [OPTION]...: starts a job ($job, $CHILD) whose messages and events go to job.err, which `hang` blocks.
start_logged() {
    spawn job "$REDISLOCK_TOOLS/stall" 2 hangs "$REDISLOCK_BIN" -u "unix://$SOCK" "$@" k -- \
        "$WITNESS" --out "$LOG" --signals inf --exit-on TERM
    wait_for_line "$LOG" '^ready'
    CHILD=$(sed -n 's/^ready //p' "$LOG")
}

# Prints the names of the events in stdin, and the first two words of the messages, without those of renewals.
outline() {
    sed -E 's/^\{"event":"([a-z]+)".*/\1/; s/^redislock: k: ([^ ]+ [^ ]+).*/(\1)/' | grep -vxE 'extended|\(renewed the\)' | xargs
}

# outlives_lease MS: asserts that the lock is held for twice its TTL.
outlives_lease() {
    _now
    wait_until $(($1 * 3)) is_past $((NOW_MS + $1 * 2))
    assert_key lock:k
}

@test "--max-runtime stops the job and frees the lock while the log hangs, and the lines arrive later" {
    start_logged --max-runtime "$(lease 2000)" --status-fd 2
    wait_for_line job.err '"started"'
    hang
    wait_until 15000 key_absent lock:k
    assert_no_process "$CHILD"
    assert_equal "$(outline <job.err)" 'acquired started'
    recover
    reap job
    assert_status 124
    assert_equal "$(outline <job.err)" 'acquired started (the command) stopping exited released ended'
}

@test "--unlock stops the job while the log hangs" {
    JOURNAL_STREAM=1:2 start_logged # as below a service of systemd
    hang
    lock --unlock --force k
    wait_until 10000 process_gone "$CHILD"
    recover
    reap job
    assert_status 79
    assert_one_line 'lost the lock'
}

@test "the lock of a crashed job is released while the log hangs" {
    start_logged
    hang
    kill -KILL "$CHILD"
    wait_until 10000 key_absent lock:k
    recover
    reap job
    assert_status 137
    assert_one_line 'killed by signal 9'
}

@test "with -v, a job keeps its lock while the log hangs" {
    local ttl
    ttl=$(lease 2000)
    start_logged -v -t "$ttl"
    hang
    outlives_lease "${ttl%ms}"
    assert_process "$CHILD"
    recover
    let_go job
    assert_status 0
    refute_line_stderr 'missing|could not'
}

@test "a log that hangs from the start does not keep a quiet run from starting its job and ending" {
    hang
    spawn job "$REDISLOCK_TOOLS/stall" 2 hangs "$REDISLOCK_BIN" -u "unix://$SOCK" --once 1h k -- echo ran
    reap_quiet job
    assert_output ran
}

@test "a file of --status-fd that hangs delays neither the stop of the job nor a working stderr" {
    spawn job "$REDISLOCK_TOOLS/stall" 5 hangs "$REDISLOCK_BIN" -v -u "unix://$SOCK" --status-fd 5 k -- sleep inf 5>events
    wait_for_line events started
    hang
    kill -TERM "$job"
    wait_for_line job.err 'released the lock'
    assert_no_key lock:k
    assert_equal "$(outline <events)" 'acquired started'
    recover
    reap job
    assert_equal "$(outline <events)" 'acquired started exited released ended'
}

@test "lines that do not fit into the queue are dropped and counted" {
    local sent
    start_logged -v
    hang
    for ((sent = 1; sent <= 80; sent++)); do
        kill -USR1 "$job"
        wait_until 10000 eval '(($(signals_seen "$LOG" USR1) == sent))'
    done
    kill -TERM "$job"
    wait_until 10000 key_absent lock:k
    recover
    reap job
    assert_status 0
    [[ $stderr =~ redislock:\ k:\ ([0-9]+)\ messages\ are\ missing\ here ]] || fail "$stderr"
    # all USR1, TERM and the release; a renewal may be among the missing lines
    assert_between $(($(grep -cE 'forwarding|released' job.err) + BASH_REMATCH[1])) 82 84
}

@test "--attach renews and releases the lock while the file of --status-fd hangs" {
    local ttl
    ttl=$(lease 2000)
    scripts_setup
    script_of script <<<"'$REDISLOCK_BIN' --attach -t $ttl --status-fd 5 k 5>events || exit; stay"
    spawn job "$REDISLOCK_TOOLS/stall" 5 hangs sh script
    wait_until 10000 inside "$job"
    hang
    outlives_lease "${ttl%ms}"
    go "$job"
    reap_quiet job
    freed lock:k
    recover
    wait_until 10000 background_processes_are 0
    assert_equal "$(outline <events)" 'acquired exited released'
}

@test "with a working file, a message precedes the job's answer to the signal" {
    local round
    for round in {1..10}; do
        run -124 sh -c '"$@" >log 2>&1' - "$REDISLOCK_BIN" -u "unix://$SOCK" --max-runtime 100ms k -- \
            sh -c 'trap "echo answer; exit" TERM; sleep 10 & wait'
        [[ $(head -n 1 log) == *'has reached --max-runtime'* ]] || fail "round $round: $(<log)"
    done
}
