#!/usr/bin/env bats
# What runs write into the record of a name, and for how long it is kept.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/gate
load ../lib/listeners

days_left() {
    echo $((($(rcli ttl "$(state_key job)") + 3600) / 86400))
}

@test "a run that is skipped because of the success of another program or DUR prints a warning" {
    lock --once 4m job -- true
    run --separate-stderr lock --once 6h job -- true
    assert_status 0
    assert_one_line "skipping this run: already done by .*; but that was 'true' with --once 4m00s; give each job a name"
    run --separate-stderr lock --once 4m job -- false
    assert_status 0
    assert_one_line "but that was 'true'"
    run --separate-stderr lock --once 240 job -- /bin/true with arguments
    assert_no_stderr
}

@test "--unlock --done and the success of an older version cause no such warning" {
    lock --once 4m job -- true
    rcli hincrby "$(state_key job)" once_request 1 >/dev/null # 0.2.0 does not write once_job
    run --separate-stderr lock --once 6h job -- false
    assert_status 0
    assert_no_stderr
    lock --once 4m other -- true
    lock --unlock --done other
    run --separate-stderr lock --once 6h other -- false
    assert_status 0
    assert_no_stderr
}

@test "the record is kept for 8 times DUR if that is longer than 90 days, and no request shortens this" {
    run lock --once 10ms job -- false
    assert_equal "$(days_left)" 90
    lock -w 10 --once 92d job -- true
    assert_equal "$(days_left)" 736
    lock job -- true
    lock -s job -- true
    lock --once 1ms job -- true
    lock --acquire job
    run -75 lock job -- true
    run -75 lock -w 100ms job -- true
    lock --unlock --done --force job
    assert_equal "$(days_left)" 736
}

@test "--list and the metrics have a shared or slot holder whose record has expired" {
    local kind
    for kind in -s -S2; do
        hold daemon "$kind" job
        rcli del "$(state_key job)"
        run -0 lock --list
        assert_line_output "^job +$HOSTNAME $daemon "
        lock --list --metrics | grep -x 'redislock_held{name="job"} 1'
        let_go daemon
    done
}

@test "a success that version 0.1.0 has recorded survives a later failure" {
    rcli hset "$(state_key job)" runs 1 last_host web-1 last_start "$(date +%s)000" last_ms 5 last_status 0 >/dev/null
    run -1 lock job -- false
    run lock --status --within 1h job
    assert_status 0
}

@test "the report of a run that has lost the lock does not replace a later run as the last one" {
    runs holder job
    await_first_renewal job
    rcli del lock:job >/dev/null
    run -3 without_waking lock job -c 'exit 3'
    finish holder
    reap holder
    assert_equal "$(lock --status --json job | jq -c '.[0] | [.last_run.status, .history[].status]')" '[3,3,0]'
}

# replay_changes_nothing COMMAND...: runs COMMAND, and then sends each of its scripts again.
replay_changes_nothing() {
    local before monitor
    spawn monitor redis-cli -s "$SOCK" monitor
    wait_for_line "$ROOM/monitor.out" OK
    "$@" || true
    before=$(rcli hgetall "$(state_key job)" | sort && rcli get lock:job)
    wait_for_line "$ROOM/monitor.out" '"get" "lock:job"'
    let_go monitor
    grep -o '"EVAL.*' "$ROOM/monitor.out" >"$ROOM/requests"
    redis-cli -s "$SOCK" <"$ROOM/requests"
    assert_equal "$(rcli hgetall "$(state_key job)" | sort && rcli get lock:job)" "$before"
    rm "$ROOM/monitor.out"
}

@test "requests that arrive again after the end of a run change neither the lock nor the record" {
    replay_changes_nothing lock job -- true
    replay_changes_nothing lock -s job -- false
    replay_changes_nothing lock --once 1h job -- "$ROOM/missing"
    replay_changes_nothing lock --once 1h job -- false
    replay_changes_nothing lock --once 1h job -- true # skipped
    replay_changes_nothing lock --unlock --force job
    replay_changes_nothing lock --once 1h job -- true
    replay_changes_nothing lock --unlock --done job
}
