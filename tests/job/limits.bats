#!/usr/bin/env bats
# Limits that are meant for the job do not break the threads of redislock.

load ../lib/common
load ../lib/job

setup_file() {
    common_setup_file
    redis_start main --tcp
}

setup() {
    common_setup
    redis_use main
}

@test "a name is looked up although the limit of the stack exceeds that of the memory" {
    not_sanitized 'a sanitizer needs more memory'
    [[ $(ulimit -Hs) == unlimited ]] || skip 'optional: the stack has a hard limit'
    run --separate-stderr bash -c 'ulimit -s 2000000 -v 1000000 && exec "$@"' - \
        "$REDISLOCK_BIN" -u "redis://localhost:$(redis_port)" --connect-timeout 3s k -- echo ran
    assert_no_stderr
    assert_output ran
}

@test "a job that fills its limit of processes keeps the lock" {
    need_root 'to become a user without other processes'
    need setpriv prlimit
    without_leak_search
    local user=$((60000 + $$ % 5000))
    cp "$REDISLOCK_BIN" "$ROOM/redislock"
    chmod o+x "$ROOM"
    cd "$ROOM"
    printf '2\n%.0s' {1..12} >durations # xargs starts as many as it can
    spawn job setpriv --reuid "$user" --regid "$user" --clear-groups prlimit --nproc=12 \
        ./redislock -u "redis://127.0.0.1:$(redis_port)" -t "$(lease 1500)" k \
        -c 'sleep 0.1; exec xargs -a durations -n 1 -P 12 sleep'
    reap_quiet job 20000
}
