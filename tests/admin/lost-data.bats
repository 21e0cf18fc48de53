#!/usr/bin/env bats
# After a loss of data, only runs with --once count for --within and the metrics, if any record still shows such a run.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/listeners
load ../lib/record
load ../lib/servers

# restored_job: starts the run `one` with --once, deletes all data, and waits until it has restored its lock.
restored_job() {
    hold one --once 1h job
    await_first_renewal job
    rcli flushall
    wake_holders
    wait_for_line "$ROOM/one.err" 'has been restored'
}

assert_trial_does_not_count() {
    rcli del lock:job # the delay after a failure
    lock job -- true
    run -2 lock --status --within 1h job
    assert_line_output 'does not count, because it ran without --once'
    assert_metric last_success_timestamp_seconds ''
}

@test "after a restored lock, neither the job's own '0 (not counted)' nor a trial counts" {
    restored_job
    assert_json '.once | [.attempts, .request]' '[1,null]'
    let_go one
    run -2 lock --status --within 1h job
    assert_line_output 'no success is recorded; the last run had exit status 0 \(not counted\)$'
    assert_metric last_success_timestamp_seconds ''
    assert_trial_does_not_count
}

@test "a trial does not count after a restored job has crashed, even after --reset" {
    restored_job
    process_end "$one" KILL
    rcli del lock:job
    lock --reset job
    assert_trial_does_not_count
}

@test "a trial does not count after a job has failed without its key, even after --reset" {
    run -3 lock --once 1h job -c 'redis-cli -s "$SOCK" flushall; exit 3'
    lock --reset job
    assert_trial_does_not_count
}

@test "after a restored lock, a trial does not replace the mark of --unlock --done" {
    restored_job
    let_go one
    lock --unlock --force --done job
    lock --reset job
    hours_pass 2
    lock job -- true
    run -2 lock --status --within 1h job
    assert_line_output 'the last success was 2h00m ago, marked as done by hand'
}

@test "on a quorum, a trial does not count on a server that has lost its data, until --forget" {
    local server
    servers_start 3
    for server in s1 s2 s3; do
        run -1 quorum --once 1h job -- false
        quorum --unlock --force job
        rcli_at "$server" flushall
        quorum job -- true
        run -2 quorum --status --within 1h job
        assert_line_output 'does not count, because it ran without --once$'
        quorum --forget job
        quorum job -- true
        run -0 quorum --status --within 1h job
    done
}

@test "on a quorum, the mark of --unlock --done counts even if only the server that has lost its data has it" {
    servers_start 3
    run -1 quorum --once 1h job -- false
    quorum --unlock --force job
    redis_use s1
    rcli flushall
    lock --unlock --done job
    quorum job -- true
    run -0 quorum --status --within 1h job
    assert_line_output 'marked as done by hand$'
}
