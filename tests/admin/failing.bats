#!/usr/bin/env bats
# A job that has failed does not look healthy: LAST RUN of --list, redislock_failing, and the line "failures".

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/record

# assert_outcome TERMINAL PIPE GAUGE: asserts LAST RUN of `job` in 80 columns and in a pipe, and redislock_failing. The
# age after the outcome may be cut.
assert_outcome() {
    run list_in 80
    assert_line_output "^job .*[0-9] +$1, [0-9]"
    run -0 lock --list
    assert_line_output "^job .* 20[0-9-]{8} [0-9:]{8} status $2(;|\$)"
    assert_metric failing "$3"
}

# crashes [OPTION]...: runs `job`, which crashes, and ends its lease.
crashes() {
    hold one "$@" job
    crash "$one"
    rcli del lock:job "lock:{lock:job}:holders"
}

@test "each outcome replaces a success, but the last run of JSON and the metrics keeps its meaning" {
    runs_with 0
    assert_outcome 'status 0' 0 0
    run -127 lock job -- "$ROOM/missing"
    assert_outcome 'failed 127' 127 1
    assert_metric last_run_status 0
    runs_with 0
    crashes
    assert_outcome 'no report' 'no report' 1
    assert_json .last_run.status 0
    runs_with 3
    assert_outcome 'failed 3' 3 1
    hold one --once 10s job
    let_go one
    assert_outcome 'not counted' '0 \(not counted\)' 1
    lock -w 1m --once 10s job -- true
    assert_outcome 'status 0' 0 0
}

@test "a wide terminal also shows the outcome first" {
    runs_with 3
    run list_in 200
    assert_line_output '^job .* 0 +failed 3, [0-9]+m?s ago$'
}

@test "the gauge has no sample without a run or for an unknown status" {
    hold one job
    assert_metric held 1
    assert_metric failing ''
    crash "$one"
    rcli del lock:job
    assert_metric failing 1
    lock --release job "$(lock --acquire job)"
    assert_outcome 'status unknown' unknown ''
    rcli flushall
    lock --unlock --done job
    assert_metric held 0
    assert_metric failing ''
}

@test "a new holder, a skipped run and a pause leave the outcome of the run before" {
    crashes
    lock --pause 1h job
    run -75 lock job -- true
    assert_outcome 'no report' 'no report' 1
    lock --resume job
    hold two job
    assert_outcome 'no report' 'no report' 1
    let_go two
    hold two job
    lock --pause 1h job
    assert_outcome 'status 0' 0 0
    let_go two
}

@test "of shared runs, the one that has ended last counts, and a crash leaves no trace" {
    EXIT=3 hold_with_events one -s job
    lock -s job -- true
    let_go one
    assert_outcome 'failed 3' 3 1
    lock -s job -- true
    crashes -s
    assert_outcome 'status 0' 0 0
}

@test "a removed holder that never reports is not a success" {
    runs_with 0
    hold one job
    crash "$one"
    lock --unlock --force job
    assert_outcome 'no report' 'no report' 1
}

@test "--unlock --done clears the gauge, also for the job that it stops, but not for a later failure" {
    crashes --once 1h
    lock --unlock --done job
    assert_outcome 'no report' 'no report' 0
    hold one job
    lock --unlock --force --done job
    reap one
    assert_outcome 'failed 79' 79 0
    run -127 lock job -- "$ROOM/missing"
    assert_metric failing 1
    rcli hincrby "$(state_key job)" once_end 86400000 # the mark was stored with a wrong clock
    assert_metric failing 1
}

@test "--status does not count 0 failures since the last success above a later failure" {
    local failure
    for failure in "run -127 lock --once 1ms job -- $ROOM/missing" 'runs_with 3' 'crashes --once 1ms'; do
        rcli flushall
        runs_with 3
        lock --once 1ms job -- true
        run lock --status job
        assert_field failures '1 in total, 0 since the last success'
        $failure
        run lock --status job
        assert_field failures '[12]'
    done
}

@test "this also holds for a failure that has left the history" {
    lock --once 1h job -- true
    runs_with 3
    for _ in {1..20}; do lock job -- true; done
    run lock --status job
    assert_field failures 1
}
