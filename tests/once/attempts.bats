#!/usr/bin/env bats
# --attempts: the job starts at most N times for one scheduled time, on all hosts together.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/servers
load ../lib/gate

# attempt LIMIT [OPTION]...: a run whose job fails with the status 3. Removes the delay after the failure.
attempt() {
    lock --unlock --force --connect-timeout 1s job >/dev/null 2>&1 || true
    run --separate-stderr lock --once 1h --attempts "$@" job -c 'exit 3'
}

@test "after N failed attempts, a run exits 75 with one line; -q and -E apply, and without the option it starts" {
    attempt 2
    assert_status 3
    attempt 2
    assert_status 3
    attempt 2 -w 1h --status-fd 1
    assert_status 75
    assert_one_line 'not starting the job: it has had 2 attempts without a success \(--attempts 2\)$'
    assert_line_output '"event":"exhausted".*"attempts":2'
    attempt 2 -q -E 0
    assert_status 0
    assert_no_stderr
    run lock --once 1h job -c 'exit 3'
    assert_status 3
}

@test "the next scheduled time has its own attempts" {
    attempt 1
    rcli hset "$(state_key job)" attempts "1:$(($(date +%s) - 3601))000" >/dev/null
    attempt 1
    assert_status 3
    attempt 1
    assert_status 75
}

# timing: the requests must fall into certain periods of --once.
# bats test_tags=timing
@test "a request that is delayed for longer than DUR does not begin a new scheduled time" {
    attempt 1 --once 3s
    redis_freeze
    spawn late lock --once 3s --attempts 1 -w 1m job -- true
    pause 6
    redis_thaw
    reap late
    assert_status 75
}

@test "a command that cannot be started leaves the count of the scheduled time before it" {
    attempt 1
    lock --unlock --force job
    run -127 lock --once 1ms job -- "$ROOM/missing"
    attempt 1
    assert_status 75
}

@test "waiters stay during the last attempt, and exit 75 if it fails, or 0 if it succeeds" {
    runs good --once 1h --attempts 1 a
    runs bad --once 1h --attempts 1 b
    waits after_good --once 1h --attempts 1 a
    waits after_bad --once 1h --attempts 1 b
    finish good
    finish bad 1
    reap_quiet after_good
    reap after_bad
    assert_status 75
    assert_one_line '1 attempt without'
    assert_started good bad
}

@test "a holder restores the count together with its lock" {
    runs holder --once 1h --attempts 1 job
    rcli flushall >/dev/null
    rcli client kill user default >/dev/null
    await holder restored
    kill -KILL "$holder"
    attempt 1
    assert_status 75
}

@test "the job does not start without a lock, even with --on-error run" {
    URL=unix://$ROOM/none attempt 1 --on-error run --connect-timeout 100ms
    assert_status 69
}

@test "with several servers, each majority has the highest count, and cancelled votes do not count" {
    servers_start 3
    local s1 s2 s3 none=unix://$ROOM/none
    read -r s1 s2 s3 <<<"${URLS//,/ }"
    URL="$s1 $none $none.2" attempt 3 --connect-timeout 300ms
    assert_status 69
    assert_equal "$(rcli_at s1 hget "$(state_key job)" history)" ''
    URL="$s1 $s2 $none" attempt 3
    assert_status 3
    URL="$none $s2 $s3" attempt 3
    assert_status 3
    URL="$s1 $none $s3" attempt 3
    assert_status 3
    URL="$s1 $s2 $none" attempt 3
    assert_status 75
    assert_one_line '3 attempts without'
}
