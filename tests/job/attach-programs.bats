#!/usr/bin/env bats
# --attach -k stops the programs of a script together with the script.

load ../lib/common
load ../lib/one_server
load ../lib/job
load ../lib/scripts
load ../lib/workers

setup() {
    one_server_setup
    scripts_setup
    workers_setup
}

# busy_script OPTION...: starts a script with the workers `earlier` and `daemon`, which must continue, and `session`
# and `slow`.
busy_script() {
    spawn script sh -c './worker earlier & "$REDISLOCK_BIN" "$@" --attach k || exit
        setsid -f ./worker daemon; setsid ./worker session & ./worker slow; touch next' - "$@"
    started earlier daemon session slow
    BACKGROUND=$(background_processes)
}

lose_lock() {
    rcli set lock:k other px 60000
    rcli client kill user default # redislock connects again and renews the lock at once
}

assert_programs_end() {
    wait_until 20000 all_gone "$script" "$(pid_of slow)" "$(pid_of session)"
    assert_process "$(pid_of earlier)"
    assert_process "$(pid_of daemon)"
    assert_equal "$(grep '^signal' earlier daemon)" ''
    [[ ! -e next ]]
}

@test "with -k, the programs of a script get TERM once, and the lock is released after them" {
    busy_script -t 200 -k 60 --max-runtime "$(lease 2000)"
    reap script 30000
    assert_status 143
    assert_terms slow 1
    finish slow
    run lock -w 300ms k -- true
    assert_status 75
    assert_terms session 1
    finish session
    wait_until 10000 key_absent lock:k
    assert_programs_end
}

@test "with -k, the programs are killed after a loss" {
    busy_script -t 200 -k 60
    lose_lock
    assert_programs_end
    assert_terms slow 1
}

@test "with -k, a program that the script leaves behind in its trap is killed, too" {
    spawn script sh -c '"$REDISLOCK_BIN" -k 1 --attach k || exit
        trap "./worker last & exit" TERM; echo ready >up; sleep 60 & wait'
    started up
    lose_lock
    started last
    wait_until 10000 process_gone "$(pid_of last)"
}

@test "with -k, an orphan is killed even if the script leads its group only after the stop has begun" {
    echo '(./worker orphan &); sleep 60' >cleanup
    # The first searches must not find a group. timeout(1) then makes one.
    echo 'trap "sleep 0.2; exec timeout 60 sh cleanup" TERM
        "$REDISLOCK_BIN" -t 200 -k 60 --max-runtime 500ms --attach k || exit; sleep 60 & wait' >script
    spawn caller sh -c 'sh script; exit'
    started orphan
    lose_lock
    wait_until 10000 process_gone "$(pid_of orphan)"
}

# timing: the programs must log TERM in the 500 ms before KILL.
# bats test_tags=timing
@test "with -k, the watchdog process stops the programs if the background process is killed" {
    busy_script -k 500ms
    kill -KILL "$BACKGROUND"
    assert_programs_end
    assert_terms slow 1
}

@test "with -k, the watchdog process kills the programs if the background process is killed while it stops them" {
    busy_script -t 200 -k 5 --max-runtime "$(lease 2000)"
    reap script 30000
    assert_terms slow 1
    pause 1 # the background process replaces its watchdog process after the signals
    kill -KILL "$BACKGROUND"
    assert_programs_end
}

@test "with -k, the watchdog process kills the programs if the background process is frozen" {
    busy_script -t 3 -k 100ms
    freeze "$BACKGROUND"
    assert_programs_end
    thaw "$BACKGROUND"
}

@test "without -k on the command line, only the script is stopped" {
    REDISLOCK_KILL_AFTER=100ms busy_script
    lose_lock
    wait_until 10000 all_gone "$script" "$BACKGROUND"
    assert_process "$(pid_of slow)"
    assert_terms slow 0
}

@test "with -k, a script that ends by itself leaves its programs running" {
    busy_script -k 100ms
    finish slow
    wait_until 10000 process_gone "$BACKGROUND"
    assert_nothing_locked
    assert_process "$(pid_of session)"
    assert_terms session 0
}
