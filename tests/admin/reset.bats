#!/usr/bin/env bats
# --reset. admin-servers.bats runs it with Sentinel, Cluster and an ACL.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/record

other_fields() {
    rcli --json hgetall "$(state_key job)" | jq -S 'del(.once_request, .attempts)'
}

@test "--reset allows one more run, and keeps the success for monitoring" {
    local fields metrics
    lock --once 6h job -- true
    fields=$(other_fields) metrics=$(lock --list --metrics)
    run -0 lock --reset job
    assert_output 'job: reset the success and 1 attempt; the job can run again'
    assert_equal "$(other_fields)" "$fields"
    assert_equal "$(lock --list --metrics)" "$metrics"
    lock --status --within 1h job
    run -0 lock --status job
    assert_field 'last success' '.*; --reset has allowed another run'
    run -0 lock --reset job
    assert_line_output '^job: nothing to reset'
    assert_equal "$(lock --once 6h job -- echo first && lock --once 6h job -- echo second)" first
}

@test "--reset of an unknown name suggests others and stores nothing" {
    lock report -- true
    run -0 lock --reset reports
    assert_field 'similar names' report
    assert_line_output '^reports: nothing to reset'
    assert_no_key "$(state_key reports)"
    run -0 lock --res report
    assert_output 'report: not paused'
    run -64 lock --reset
    run -64 lock --reset one two
}

@test "--reset changes nothing while a job runs" {
    local option
    lock --once 6h job -- true
    for option in -x -s; do
        hold one "$option" job
        run -75 --separate-stderr lock --reset job
        assert_line_output "pid $one"
        assert_one_line 'nothing was reset, because a job is running'
        let_go one
    done
    run -0 --separate-stderr lock --once 6h job -- echo ran
    assert_no_output
}

@test "--reset names the waiters, the delay after a failure, and a pause" {
    run -1 lock --once 6h job -- false
    queue_up two --once 6h job
    lock --pause 1h job
    run -0 lock --reset job
    assert_line_output '^job: reset 1 attempt;'
    assert_field waiting "1: $HOSTNAME \(pid $two, deploy\); will start before a new run"
    assert_field delay '[0-9ms]+ left after the last run; --unlock ends it'
    assert_line_output '^the pause remains'
    let_go two
}

@test "--reset names a run whose success would still count" {
    hold one --once 6h job
    crash "$one"
    rcli del lock:job # the end of its lease
    run -0 lock --reset job
    assert_field 'no report' "$HOSTNAME, .*; this run may still report a success"
    lock --unlock job
    run -0 lock --reset job
    refute_line_in "$output" 'may still report'
}

@test "--reset changes no server of a quorum if the last one has a job, is a replica, or is down" {
    servers_start 3
    URL=$URLS
    lock --once 6h job -- true
    rcli_at s3 set lock:job 4711
    run -75 lock --reset job
    rcli_at s3 del lock:job
    redis_start primary --tcp
    rcli_at s3 replicaof 127.0.0.1 "$(redis_port primary)"
    run -69 lock --reset --connect-timeout 500ms job
    redis_stop s3
    run -69 lock --reset --connect-timeout 500ms job
    assert_line_output 'nothing was reset, because --reset needs all servers'
    run -0 --separate-stderr lock --once 6h job -- echo ran
    assert_no_output
}
