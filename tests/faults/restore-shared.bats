#!/usr/bin/env bats
# Shared and slot holders restore their entries after a loss of data.

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/listeners

three_holders() { # OPTION...
    local name
    for name in one two three; do
        hold $name -t 10m "$@" job || return
    done
}

assert_all_survive() {
    local name
    for name in one two three; do
        let_go $name && assert_status 0 || return
    done
}

@test "shared and slot holders survive a restart without data, with the same values" {
    redis_start
    for mode in -s -S3; do
        three_holders $mode
        before=$(holders_of job | sort)
        redis_restart
        wait_until 10000 holders_are job 3
        assert_equal "$(holders_of job | sort)" "$before"
        assert_all_survive
        rcli flushdb
    done
}

@test "after a flush, a writer wakes the readers and is refused" {
    redis_start
    three_holders -s
    await_listeners 3
    rcli flushdb
    assert_refused -x
    wait_until 10000 holders_are job 3
    assert_all_survive
}

@test "shared holders survive a flush of a whole quorum" {
    servers_start 3
    URL=$URLS
    redis_use s3
    three_holders -s
    await_listeners 3 s1 s2 s3
    for server in s1 s2 s3; do
        rcli_at $server flushdb
    done
    assert_refused -x
    wait_until 10000 holders_are job 3
    assert_all_survive
}

# timing: the slow holder must return within 2 s.
# bats test_tags=timing
@test "a new run does not get the slot of a slow holder" {
    redis_start
    three_holders -S 3
    await_listeners 3
    freeze "$one"
    rcli flushdb
    spawn new lock -S 3 job -- true
    wait_until 10000 holders_are job 2
    wait_until 10000 scripts_reach $(($(scripts) + 3))
    thaw "$one"
    reap new
    assert_status 75
    assert_all_survive
}

@test "a run that does not wait still gets a free slot after a flush" {
    redis_start
    three_holders -S 4
    await_listeners 3
    rcli flushdb
    run -0 lock -S 4 job -- printenv REDISLOCK_SLOT
    assert_output 4
    assert_all_survive
}

@test "a reader does not return after a writer has had the lock" {
    redis_start
    hold reader -t 10m -s job
    freeze "$reader"
    redis_restart
    lock -x job -- true
    thaw "$reader"
    reap reader
    assert_status 79
}

@test "with --no-restore, a shared holder is stopped" {
    redis_start
    hold reader -t 10m -s --no-restore job
    redis_restart
    reap reader
    assert_status 79
}
