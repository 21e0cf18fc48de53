#!/usr/bin/env bats
# Waiters during a pause: the server loses the pause, or the last holder has crashed.
#
# no-tsan: the main thread makes these decisions before the job starts.
# bats file_tags=no-tsan

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/gate

pause_and_wait() {
    lock --pause 2h job &>/dev/null
    waits waiter job
}

three_servers() {
    servers_start 3
    export URL=$URLS
}

# flush_and_wait SERVER: returns when the waiter has finished a round of votes after the loss.
flush_and_wait() {
    redis_use "$1"
    rcli flushall >/dev/null
    wait_until 20000 calls_reach evalsha $(($(calls evalsha) + 3))
}

assert_runs_with_warning() {
    finish waiter
    reap waiter
    assert_status 0
    assert_one_line 'Redis has lost the pause that was to last until 20.*--pause'
}

assert_runs_silently() {
    finish waiter
    reap waiter
    assert_status 0
    assert_no_stderr
}

@test "a waiter warns if a restart loses its pause, also with -q" {
    redis_start
    lock --pause 2h job &>/dev/null
    waits waiter -q --once 1h job
    redis_restart
    assert_runs_with_warning
}

@test "a waiter warns if the server returns to a snapshot with an earlier pause" {
    redis_start
    lock --pause 1h job &>/dev/null
    rcli save >/dev/null
    pause_and_wait
    redis_restart
    wait_for_line "$ROOM/waiter.err" 'lost the pause'
    lock --resume job
    assert_runs_with_warning
}

@test "a waiter does not warn after --resume" {
    redis_start
    pause_and_wait
    lock --resume job
    assert_runs_silently
}

@test "a waiter does not warn if a shorter pause replaces its pause, and expires" {
    redis_start
    pause_and_wait
    lock --pause 1 job
    assert_runs_silently
}

@test "a waiter warns once if several servers lose its pause one after the other" {
    three_servers
    pause_and_wait
    flush_and_wait s1
    assert_equal "$(<"$ROOM/waiter.err")" ''
    rcli_at s2 flushall >/dev/null
    assert_runs_with_warning
}

@test "a waiter does not warn after --resume if only a minority had lost the pause" {
    three_servers
    pause_and_wait
    flush_and_wait s3
    lock --resume job
    assert_runs_silently
}

@test "a pause does not make a crashed holder look alive" {
    redis_start
    runs holder -t 1h job
    kill -KILL "$holder"
    reap holder
    rcli pexpire lock:job 0 >/dev/null
    lock --pause 1h job
    waits first job
    waits waiter job
    run -75 lock job -- true
    refute_line_in "$output" 'held by'
    let_go first
    lock --resume job
    assert_runs_silently
}
