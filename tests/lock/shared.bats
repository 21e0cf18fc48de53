#!/usr/bin/env bats
# Shared (-s) and exclusive (-x) locks, whose waiters are in the same queue.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/listeners

@test "many jobs can share a lock, and an exclusive run gets it after the last of them has ended" {
    local a b c
    hold a -s job
    hold b --shared job
    hold c -s job
    holders_are job 3
    run --separate-stderr lock job -- touch "$ROOM/ran"
    assert_status 75
    assert_one_line "^redislock: job: shared by $(hostname) \(pid ($a|$b|$c), deploy\) since .* ago, and 2 more$"
    let_go a
    let_go b
    run --separate-stderr lock -x job -- touch "$ROOM/ran"
    assert_status 75
    assert_one_line "shared by $(hostname) \(pid $c, deploy\) since [0-9:]{8}, [0-9.]+m?s ago$"
    let_go_quiet c
    [[ ! -e $ROOM/ran ]]
    run --separate-stderr lock --exclusive job -- true
    assert_status 0
    assert_no_keys_left
}

@test "an exclusive holder excludes shared runs" {
    local holder
    hold holder -x job
    run --separate-stderr lock -s job -- touch "$ROOM/ran"
    assert_status 75
    assert_one_line "held by $(hostname) \(pid $holder, deploy\)"
    [[ ! -e $ROOM/ran ]]
    let_go holder
    run --separate-stderr lock -s job -- true
    assert_status 0
}

@test "the last of -s and -x counts" {
    local holder
    hold holder -x -s job
    holders_are job 1
    run --separate-stderr lock -s -x job -- true
    assert_status 75
    run --separate-stderr lock -x -s job -- true
    assert_status 0
}

@test "each shared holder gets its own fencing token, which is larger than all before" {
    local holder kind
    hold holder -s job
    for kind in -s -s -s; do
        lock "$kind" job -c 'echo "$REDISLOCK_FENCE" "${REDISLOCK_SLOT-none}"' >>"$ROOM/fences"
    done
    let_go holder
    lock -x job -c 'echo "$REDISLOCK_FENCE" "${REDISLOCK_SLOT-none}"' >>"$ROOM/fences"
    rises "$ROOM/fences"
    assert_equal "$(cut -d' ' -f2 "$ROOM/fences" | sort -u)" none
}

@test "shared holders renew the lock beyond its TTL" {
    local a b one
    hold a -v -s -t 3s job
    hold b -v -s -t 4s job
    queue_up one -x job
    wait_until 10000 renewed a 4
    wait_until 10000 renewed b 3
    holders_are job 2
    assert_equal "$(served)" ''
    let_go a
    assert_status 0
    let_go b
    assert_status 0
    reap_all one
    assert_no_keys_left
}

@test "new shared runs do not overtake a waiting exclusive one" {
    local a writer b c stream
    hold a -s crowded
    queue_up writer -x crowded
    # They arrive without a pause, so that the lock would never be free.
    spawn stream bash -c 'for i in $(seq 20); do
            "$REDISLOCK_BIN" -u "unix://$SOCK" -s -n crowded -- true
            echo $? >>"$ROOM/statuses"
        done'
    STAY=300 queue_up b -s crowded
    queue_up c -s crowded
    reap stream
    assert_equal "$(sort -u "$ROOM/statuses")" 75
    let_go a
    reap_all writer b c
    assert_equal "$(served | cut -d' ' -f1)" writer
    assert_no_keys_left
}

@test "shared waiters that follow each other in the queue get the lock together" {
    local holder a b c writer d
    hold holder -x job
    STAY=inf
    queue_up a -s job
    queue_up b -s job
    queue_up c -s job
    STAY=0 queue_up writer -x job
    STAY=0 queue_up d -s job
    let_go holder
    wait_until 5000 has_run a
    wait_until 5000 has_run b
    wait_until 5000 has_run c
    holders_are job 3
    queue_length_is job 2
    kill -TERM "$a" "$b"
    reap a
    reap b
    queue_length_is job 2
    kill -TERM "$c"
    reap_all writer d
    assert_equal "$(served | cut -d' ' -f4-)" 'writer d'
    reap c
    assert_no_keys_left
}

@test "a shared holder whose entry is deleted after a later grant loses the lock and exits 79" {
    local a b
    hold a -s -t 3s job
    hold b --no-restore -s -t 3s job
    rcli zrem "$(key_of holders job)" "$(holders_of job | grep ":$a:")" >/dev/null
    reap a
    assert_status 79
    assert_one_line '^redislock: job: lost the lock: this run is no longer one of its holders; stopping the command with SIGTERM$'
    holders_are job 1
    assert_equal "$(holders_of job | cut -d: -f9)" "$b"
    # The latest holder would restore its entry, but not with --no-restore.
    rcli del "$(key_of holders job)" >/dev/null
    reap b
    assert_status 79
    assert_no_keys_left
}

@test "after FLUSHALL, a shared holder with --no-restore does not restore its entry" {
    local a
    hold a --no-restore -s -t 3s job
    rcli flushall >/dev/null
    reap a
    assert_status 79
    assert_equal "$(rcli dbsize)" 1 # the state hash, which records the run
    assert_equal "$(state_field losses job)" 1
}

@test "a shared holder that cannot reach the server is stopped in time" {
    local a
    proxy_start
    URL=$PROXY_URL hold a -s -t 1s job
    proxy_do blackhole
    reap a
    assert_status 79
    assert_line_stderr 'could not be renewed in time'
}

@test "the minimum hold of a short shared run excludes exclusive runs, but not shared ones" {
    local start
    start=$(boottime_ms)
    run --separate-stderr lock -s --min-hold 3s job -- true
    assert_status 0
    run --separate-stderr lock -x job -- true
    assert_status 75
    assert_one_line 'held until the end of --min-hold, after the run of'
    assert_equal "$(holders_of job | cut -d: -f2,4)" ':residue'
    run --separate-stderr lock -s job -- true
    assert_status 0
    run --separate-stderr lock -w 20 -x job -- "$WITNESS" --log "$ROOM/log"
    assert_status 0
    assert_between $(($(awk '$1 == "start" { print $2 }' "$ROOM/log") - start)) 2980 20000
    assert_no_keys_left
}

@test "shared waiters that are killed before, during or after their turn do not block the queue" {
    local holder a b c writer
    hold holder -x job
    queue_up a -s job
    STAY=inf queue_up b -s -t 2s job
    queue_up c -s -t 2s job
    STAY=0 queue_up writer -x job
    crash "$a" # before its turn
    freeze "$c"
    let_go holder
    wait_until 5000 has_run b
    crash "$b" "$c" # after and during their turn
    reap writer 20000
    assert_status 0
    assert_served b writer
    assert_no_keys_left
}

@test "another program's lock excludes shared runs, but a shared lock does not exclude the other program" {
    local a
    hold a -s job
    await_first_renewal job
    assert_equal "$(rcli set lock:job theirs nx px 60000)" OK
    run --separate-stderr lock -s job -- true
    assert_status 75
    assert_one_line 'held by another program'
    assert_equal "$(compare_and_delete lock:job theirs)" 1
    let_go a
    assert_status 0
}
