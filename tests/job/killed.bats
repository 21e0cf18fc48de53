#!/usr/bin/env bats
# The warning for a command that a signal has killed. Without it, cron would not send a mail.

load ../lib/common
load ../lib/one_server
load ../lib/job

setup() {
    one_server_setup
    ulimit -c 0
}

@test "KILL and the signals that dump core cause one warning, even with -q" {
    local name number
    for name in KILL SEGV BUS ILL FPE ABRT TRAP SYS XCPU XFSZ; do
        number=$(kill -l "$name")
        spawn job lock -q k -c "kill -$name \$\$"
        reap job
        assert_status $((128 + number))
        assert_one_line "^redislock: k: the command was killed by signal $number \\([A-Z].*\\)\$"
    done
}

@test "the signal of --signal causes the warning if redislock has not sent it" {
    run --separate-stderr lock --signal KILL k -c 'kill -KILL $$'
    assert_status 137
    assert_one_line 'killed by signal 9 '
}

@test "other signals, and a status that only looks like a signal, cause no warning" {
    local line
    for line in 'kill -'{QUIT,INT,HUP,PIPE,USR1,ALRM}' $$' 'trap "kill 0" EXIT' 'exit 137'; do
        spawn job lock k -c "$line"
        reap job
        assert_between "$status" 129 159
        assert_no_stderr
    done
}

@test "a signal that redislock has forwarded or sent causes no such warning" {
    spawn job lock k -c "echo ready >'$LOG'; exec sleep 99"
    wait_for_line "$LOG" ready
    kill -XCPU "$job"
    reap job
    assert_status $((128 + $(kill -l XCPU)))
    assert_no_stderr
    local signal
    for signal in ABRT KILL WINCH; do # KILL follows WINCH
        run --separate-stderr lock --max-runtime 100ms --signal "$signal" -k 100ms k -- sleep 99
        assert_status 124
        assert_one_line 'has reached --max-runtime'
    done
}

@test "a command that crashes while it handles TERM causes the warning" {
    spawn job lock --forward command k -c "trap 'kill \$!; kill -SEGV \$\$' TERM; sleep 99 & echo ready >'$LOG'; wait"
    wait_for_line "$LOG" ready
    kill -TERM "$job"
    reap job
    assert_one_line 'killed by signal 11 '
}
