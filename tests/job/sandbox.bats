#!/usr/bin/env bats
# Systems that refuse a system call, or kill the process that makes it.

load ../lib/common
load ../lib/one_server
load ../lib/job
load ../lib/workers

setup() {
    one_server_setup
    workers_setup
    "$REDISLOCK_TOOLS/sandbox" harmless true || skip 'optional: this system has no seccomp filters'
    NO_SUBREAPER=("$REDISLOCK_TOOLS/sandbox" no-subreaper "$REDISLOCK_BIN" -u "unix://$SOCK")
}

# --- Without a subreaper ---

@test "without a subreaper, a stopped job keeps the lock until its orphans are killed" {
    spawn job "${NO_SUBREAPER[@]}" -t 6s -k 300ms k -c '(./worker orphan &); ./worker child; true'
    started orphan child
    rcli set lock:k other px 60000
    reap job
    assert_status 79
    assert_terms orphan 1
    assert_terms child 1
    assert_no_process "$(pid_of orphan)"
    assert_no_process "$(pid_of child)"
}

@test "without a subreaper, a worker keeps the lock after TERM, and a service does not" {
    spawn job "${NO_SUBREAPER[@]}" --forward command k -c '(nohup ./worker service &); ./worker child; true'
    started service child
    kill -TERM "$job"
    wait_for_line job.err "until these processes have ended too: witness \\($(pid_of child)\\);"
    assert_key lock:k
    assert_terms child 1
    finish child
    reap job
    assert_status 143
    assert_terms service 0
    assert_process "$(pid_of service)"
}

@test "without a subreaper, the worker of a killed script gets TERM and keeps the lock" {
    spawn job "${NO_SUBREAPER[@]}" -k 20s k -c 'echo $$ >script; ./worker child; true'
    started child
    kill -KILL "$(<script)"
    assert_terms child 1
    assert_key lock:k
    finish child
    reap job
    assert_status 137
}

@test "without a subreaper, --wait-descendants waits for the group of the command, and prints nothing" {
    spawn job "${NO_SUBREAPER[@]}" --wait-descendants k -c '(sleep 0.3; touch finished) &'
    reap_quiet job
    [[ -e finished ]]
}

@test "only -v and --doctor warn that there is no subreaper" {
    local warning='does not let redislock adopt orphans'
    run --separate-stderr "${NO_SUBREAPER[@]}" k -- true
    assert_status 0
    assert_no_stderr
    run --separate-stderr "${NO_SUBREAPER[@]}" -v k -- true
    assert_line_stderr "$warning"
    run -0 "${NO_SUBREAPER[@]}" --doctor
    assert_line_output "^warning .*$warning"
    run -0 lock --doctor
    refute_line_in "$output" "$warning"
    run -0 lock -v k -- true
    refute_line_in "$output" "$warning"
}

# --- Filters and --attach ---

# Prints a script that --max-runtime stops.
attached_script() {
    echo '"$REDISLOCK_BIN" -u "unix://$SOCK" --attach -k 2s --max-runtime 200ms k && sleep 20; true'
}

@test "--attach stops its script and releases the lock under a filter like @system-service" {
    spawn job "$REDISLOCK_TOOLS/sandbox" system-service sh -c "$(attached_script)"
    reap job
    assert_status 143
    assert_line_stderr 'the script has reached --max-runtime'
    wait_until 5000 key_absent lock:k
}

@test "under a filter that allows it, --attach prints its reason to a socket such as the journal's" {
    need python3
    need_root 'to copy a descriptor of the script'
    ! grep -q '^Seccomp:.2' /proc/self/status || skip 'optional: a container may forbid pidfd_getfd(2)'
    run -0 python3 -c 'import socket, subprocess, sys
ours, theirs = socket.socketpair()
subprocess.run(sys.argv[1:], stderr=theirs, timeout=15)
print(ours.recv(4096, socket.MSG_DONTWAIT).decode())' "$REDISLOCK_TOOLS/sandbox" harmless sh -c "$(attached_script)"
    assert_line_output 'the script has reached --max-runtime'
    wait_until 5000 key_absent lock:k
}
