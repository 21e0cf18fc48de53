#!/usr/bin/env bats
# The background process of --attach is killed or frozen.

load ../lib/common
load ../lib/one_server
load ../lib/scripts
load ../lib/job

@test "if the background process of --attach is killed, the script receives SIGTERM" {
    script_with_lock
    assert_between "$(rcli pttl lock:k)" 1 2000
    kill -KILL "$BACKGROUND"
    reap script_pid
    assert_status 143
    wait_until 3500 key_absent lock:k
}

@test "if the background process of --attach is killed, the script is killed only with --kill-after" {
    scripts_setup
    script_of stubborn <<<'trap "echo asked >&2" TERM
"$REDISLOCK_BIN" -t 4 $OPTIONS --attach k || exit
echo "$$" >"$ROOM/inside.$$"
until [ -e "$ROOM/over" ]; do sleep 0.02; done
echo end'
    run_script script_pid bash stubborn
    kill -KILL "$(background_processes)"
    wait_for_line "$ROOM/script_pid.err" asked
    wait_until 10000 taken
    assert_process "$script_pid"
    touch "$ROOM/over"
    reap script_pid
    assert_output end
    rm "$ROOM/over"
    rcli del lock:k

    OPTIONS='-k 200ms' run_script other_pid bash stubborn
    kill -KILL "$(background_processes)"
    reap other_pid
    assert_status 137
    assert_line_stderr asked
}

@test "the watchdog process of --attach is replaced if it is killed" {
    script_with_lock
    local first
    first=$(watchdog_of "$BACKGROUND")
    kill -KILL "$first"
    wait_until 5000 another_watchdog "$first" "$BACKGROUND"
    kill -KILL "$BACKGROUND"
    reap script_pid
    assert_status 143
}

# The background process sends KILL to this PID again after the release, which can take minutes.
@test "the PID of the watchdog process of --attach cannot belong to another process during the release" {
    redis_start own
    redis_use own
    scripts_setup
    script_of script <<<'"$REDISLOCK_BIN" -t 60 --attach k || exit
stay'
    run_script script_pid dash
    local background watchdog
    background=$(background_processes)
    watchdog=$(watchdog_of "$background")
    redis_freeze own
    kill -KILL "$script_pid"
    wait_until 5000 is_zombie "$watchdog"
    redis_thaw own
    wait_until 10000 process_gone "$background"
}

is_zombie() {
    [[ $(ps -o stat= -p "$1") == Z* ]]
}

# timing: it compares the end of the script with the expiry of the lock.
# bats test_tags=timing
@test "if the background process of --attach is frozen, the script receives SIGTERM before the lock expires" {
    script_with_lock
    freeze "$BACKGROUND"
    local expiry
    expiry=$(expiry_of k)
    reap script_pid
    assert_status 143
    assert_between "$(boottime_ms)" 0 $((expiry + 500))
    kill -CONT "$BACKGROUND"
    wait_until 5000 process_gone "$BACKGROUND"
}

@test "if a script is killed while its background process is frozen, the lock expires for the next holder" {
    script_with_lock
    freeze "$BACKGROUND"
    kill -KILL "$script_pid"
    wait_until 10000 taken
    kill -CONT "$BACKGROUND"
    wait_until 5000 process_gone "$BACKGROUND"
    assert_equal "$(rcli get lock:k)" next
}

@test "if a script and its background process are killed, no process is left and the lock expires" {
    script_with_lock
    kill -KILL "$BACKGROUND" "$script_pid"
    wait_until 3000 process_gone "$BACKGROUND"
    wait_until 10000 taken
    background_processes_are 0
}
