#!/usr/bin/env bats
# Hosts are not all upgraded at the same time: each release shares its locks and queues with the present version.

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/releases
load ../lib/listeners

setup_file() { releases_setup_file; }
setup() { releases_setup; }

exclude() {
    REDISLOCK_BIN=$A hold holder job
    run --separate-stderr "$B" job -- touch "$ROOM/ran"
    assert_status 75
    assert_one_line "^redislock: job: held by $(hostname) \(pid $holder"
    [[ ! -e $ROOM/ran ]]
    let_go_quiet holder
    assert_no_keys_left
}

@test "a lock that one version holds is held for another one" {
    both_ways all exclude
}

run_inside() { # URL
    "$A" -u "$1" job "$B" -u "$1" --check
    run -75 "$A" -u "$1" job "$B" -u "$1" job true
}

@test "a job can check its lock with another version, but cannot acquire it, also with several servers" {
    both_ways all run_inside "$REDISLOCK_URL"
    both_ways all run_inside "$URLS"
}

unlock_holder() {
    run -79 "$A" -t 3 job sh -c '"$0" --unlock --force job && exec sleep 30' "$B"
}

@test "--unlock stops the job of another version" {
    both_ways all unlock_holder
}

@test "--forget deletes the record of each release, but not while its job runs" {
    local release
    for release in $(releases_matching all); do
        run -75 "$(release_program "$release")" job "$REDISLOCK_BIN" --forget job
        assert_line_output 'nothing was deleted, because the lock is held'
        run -0 lock --forget job
        assert_equal "$(rcli dbsize)" 0
    done
}

serve_in_order() {
    local one two three four
    rm -f "$ROOM/order"
    REDISLOCK_BIN=$A hold holder job
    REDISLOCK_BIN=$B queue_up one job
    REDISLOCK_BIN=$A queue_up two job
    REDISLOCK_BIN=$A queue_up three job
    REDISLOCK_BIN=$B queue_up four job
    let_go_quiet holder
    reap_all one two three four
    assert_served one two three four
    assert_no_keys_left
}

@test "waiters of both versions get the lock in the order of their arrival" {
    both_ways all serve_in_order
}

# The lease is much longer than the wait, so the waiter must recognize the release.
hand_over() {
    REDISLOCK_BIN=$A hold holder -t 10m job
    REDISLOCK_BIN=$B spawn waiter lock -v -w 30 job true
    wait_for_line "$ROOM/waiter.err" 'held by'
    let_go_quiet holder
    reap waiter
    assert_status 0
}

@test "a release by another version ends the wait, also with several servers" {
    both_ways all hand_over
    URL=$URLS both_ways all hand_over
}

# Holds the lock with both versions, and checks that neither of them can start a run with OTHER_OPTION.
hold_together() { # OPTION OTHER_OPTION KINDS
    local first second
    REDISLOCK_BIN=$A hold first "$1" job
    REDISLOCK_BIN=$B hold second "$1" job
    assert_equal "$(holders_of job | cut -d: -f4 | sort | xargs)" "$3"
    run -75 "$A" "$2" job true
    run -75 "$B" "$2" job true
    let_go_quiet first
    let_go_quiet second
    assert_no_keys_left
}

@test "both versions share a lock" {
    both_ways all hold_together -s -x 'shared shared'
}

@test "both versions use the same slots" {
    both_ways all hold_together -S2 -S2 'slot1 slot2'
}

succeed_before_waiters() {
    rm -f "$ROOM/order" "$ROOM/winner"
    ln -sf "$WITNESS" "$ROOM/sh" # another name than that of the waiters would cause a warning
    spawn winner "$A" --once 1h job -- "$ROOM/sh" --out "$ROOM/winner" --signals inf --exit-on USR1
    wait_for_line "$ROOM/winner" '^ready'
    REDISLOCK_BIN=$(release_program 0.1.0) queue_up one job
    REDISLOCK_BIN=$B queue_up two --once 1h job
    kill -USR1 "$winner"
    reap_all winner one two
    assert_served one
    assert_no_keys_left
}

@test "after a success with --once, a waiter of version 0.1.0 runs its job, and a waiter with --once does not" {
    both_ways 0.2.0+ succeed_before_waiters
}

resume_waiter() {
    rm -f "$ROOM/order"
    REDISLOCK_BIN=$B hold holder job
    "$A" --pause 1h job
    REDISLOCK_BIN=$B queue_up one job
    let_go_quiet holder
    is_queued "$one" job
    "$A" --resume job
    reap_all one
    assert_served one
}

@test "a pause outlasts the holder of another version, and --resume starts its waiter" {
    both_ways 0.3.0+ resume_waiter
}

@test "each release obeys a pause, and its waiter runs after --resume" {
    local release old
    lock job true
    for release in $(releases_matching all); do
        old=$(release_program "$release")
        rm -f "$ROOM/order"
        lock --pause 1h job
        run -75 "$old" job true
        REDISLOCK_BIN=$old queue_up one job
        [[ ! -e $ROOM/order ]]
        lock --resume job
        reap_all one
        assert_served one
    done
}

restore_together() {
    local one two
    REDISLOCK_BIN=$A hold one -S 2 job
    REDISLOCK_BIN=$B hold two -S 2 job
    await_listeners 2
    rcli flushall
    run -75 "$A" -S 2 job true
    wait_until 10000 holders_are job 2
    let_go one
    assert_status 0
    let_go two
    assert_status 0
}

@test "a new run wakes slot holders of both versions, which restore their slots" {
    both_ways 0.4.0+ restore_together
}

@test "restored slot holders do not return after the --unlock of a release" {
    local release name
    for release in $(releases_matching all); do
        hold one -S 2 job
        hold two -S 2 job
        await_listeners 2
        rcli flushall
        wake_holders
        wait_until 10000 holders_are job 2
        "$(release_program "$release")" --unlock --force job
        wake_holders
        for name in one two; do
            reap "$name"
            assert_status 79
        done
    done
}

@test "a holder does not survive the --unlock of a release that reaches the servers of a quorum slowly" {
    local release
    for release in $(releases_matching all); do
        empty_servers
        assert_slow_unlock_stops "$(release_program "$release")"
    done
    for release in $(releases_matching 0.3.0+); do
        assert_slow_unlock_stops "$(release_program "$release")" --shared
    done
}

@test "a holder returns to a server on which its key has expired, even after the vote of a release" {
    local release
    for release in $(releases_matching all); do
        empty_servers
        hold_all holder -t "$(lease 3000)" job
        rcli_at s1 acl setuser other on '>secret' '~*' '&*' +@all
        rcli_at s1 acl setuser default -evalsha
        wait_until 10000 free_on s1 lock:job
        REDISLOCK_USER=other REDISCLI_AUTH=secret run -69 "$(release_program "$release")" --connect-timeout 0.3 \
            -u "unix://$(redis_sock s1)" -u "unix://$ROOM/no-s2" -u "unix://$ROOM/no-s3" job true
        rcli_at s1 acl setuser default +evalsha
        wait_until 10000 holds_on s1 lock:job
        let_go_quiet holder
    done
}
