#!/usr/bin/env bats
# `redislock … JOB >>LOG 2>&1`, and the mount with LOG hangs. A suspended bindfs behaves like an NFS mount without its
# server, but it does not cache writes: on NFS, unwritten lines of redislock would keep the job from ending.
# cli/hanging-log.bats has more cases without a mount.

load ../lib/common
load ../lib/one_server
load ../lib/listeners
load ../lib/locks
load ../lib/scripts

setup() {
    one_server_setup
    need_namespaces 'for a mount'
    need bindfs nsenter
    [[ -c /dev/fuse ]] || skip 'optional: this system has no FUSE'
    cd "$ROOM" || return
    mkdir real mount
    : >real/log
    hide_test_variables
}

mount_start() { # [OPTION]...
    spawn filesystem unshare --mount bindfs -f "$@" real mount
    wait_until 10000 test -e "/proc/$filesystem/root$ROOM/mount/log"
}

teardown() {
    [[ -z ${filesystem-} ]] || kill -KILL "$filesystem" # this ends all requests that hang
    common_teardown
}

# logged BEFORE [OPTION]...: starts a job ($job, $CHILD) with the log. The shell runs BEFORE when it has opened the log;
# in BEFORE, $0 is the PID of bindfs.
logged() {
    mount_start
    spawn job nsenter --mount --target "$filesystem" sh -c 'exec >>"$ROOM/mount/log" 2>&1; '"$1"'; exec "$@"' "$filesystem" \
        "$REDISLOCK_BIN" -u "unix://$SOCK" "${@:2}" k -- "$WITNESS" --out "$LOG" --signals inf --exit-on TERM
    wait_for_line "$LOG" '^ready'
    CHILD=$(sed -n 's/^ready //p' "$LOG")
}

# start_and_hang [OPTION]...: the mount hangs after the first renewal of the job.
start_and_hang() {
    logged : "$@"
    await_first_renewal k
    freeze "$filesystem"
}

# recover_and_expect STATUS REGEX: the mount works again. Asserts the status of redislock, and a line in the log.
recover_and_expect() {
    thaw "$filesystem"
    reap job
    assert_status "$1"
    grep -qE -- "$2" real/log || fail "the log has: $(<real/log)"
}

@test "after --max-runtime, the next run takes over while the mount hangs" {
    start_and_hang --max-runtime 4s
    lock -w 20 k -- true
    assert_no_process "$CHILD"
    recover_and_expect 124 'has reached --max-runtime'
}

@test "--unlock stops the job while the mount hangs" {
    JOURNAL_STREAM=1:2 start_and_hang
    lock --unlock --force k
    wait_until 10000 process_gone "$CHILD"
    recover_and_expect 79 'lost the lock'
}

@test "after a crash of the job, the next run takes over while the mount hangs" {
    start_and_hang --status-fd 2
    kill -KILL "$CHILD"
    lock -w 20 k -- true
    recover_and_expect 137 'killed by signal 9'
}

@test "with -v, the job keeps its lock while the mount hangs" {
    start_and_hang -v -t 3
    _now
    wait_until 10000 is_past $((NOW_MS + 6000))
    assert_key lock:k
    assert_process "$CHILD"
    kill -TERM "$job"
    wait_until 10000 key_absent lock:k
    recover_and_expect 0 'released the lock'
}

@test "a quiet run starts its job although the mount already hangs" {
    logged 'kill -STOP "$0"'
    kill -TERM "$job"
    wait_until 10000 key_absent lock:k
    thaw "$filesystem"
    reap job
    assert_status 0
    assert_equal "$(<real/log)" ''
}

@test "--attach --status-fd 2 stops its script while the mount of its log hangs" {
    ! grep -q '^Seccomp:.2' /proc/self/status || skip 'optional: a container may forbid pidfd_getfd(2)'
    mount_start
    scripts_setup
    script_of script <<<"cd '$ROOM'; exec 2>>mount/log; '$REDISLOCK_BIN' --attach --status-fd 2 k || exit; stay"
    spawn job nsenter --mount --target "$filesystem" sh "$ROOM/script"
    wait_until 10000 inside "$job"
    await_first_renewal k
    freeze "$filesystem"
    lock --unlock --force k
    reap job
    assert_status 143
    thaw "$filesystem"
    wait_for_line real/log 'lost the lock'
}

# attached LINE: starts a script ($job) under a seccomp filter, as in a container. On its mount, close(2) hangs too, as on
# NFS with unwritten data.
attached() {
    mount_start --multithreaded --enable-lock-forwarding
    scripts_setup
    script_of script <<<"cd '$ROOM'; $1; stay"
    spawn job nsenter --mount --target "$filesystem" "$REDISLOCK_TOOLS/sandbox" harmless sh "$ROOM/script"
    wait_until 10000 inside "$job"
    await_first_renewal k
}

@test "--attach stops its script under a seccomp filter while the mount of --status-fd hangs" {
    attached "'$REDISLOCK_BIN' --attach --status-fd 5 k 5>>mount/log || exit"
    freeze "$filesystem"
    lock --unlock --force k
    reap job
    assert_status 143
    assert_one_line 'lost the lock'
}

@test "--attach does not renew the lock after its script if the script's log begins to hang during the stop" {
    attached "exec 2>>mount/log; '$REDISLOCK_BIN' --attach -t 8s -k 2s --max-runtime 3s k || exit
        (trap '' TERM; exec sleep 60) 2>/dev/null & :"
    reap job
    freeze "$filesystem"
    wait_until 20000 key_absent lock:k
}
