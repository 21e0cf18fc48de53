#!/usr/bin/env bats
# The last runs of a name in --status, its JSON and the metrics.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/record

@test "a failed run remains visible after another run has taken over" {
    run -3 lock --once 1h job -- sh -c 'exit 3' secret-argument
    rcli del lock:job # the delay after a failure
    lock --once 1h job -- /bin/true
    run -0 lock --status job
    assert_table 0,3
    assert_line_output "^  20[0-9-]{8} [0-9:]{8}  $(hostname) +[0-9]+m?s +3 +sh$"
    assert_field failures '1 in total, 0 since the last success'
    assert_field 'last success' "[0-9]+m?s ago, on $HOSTNAME"
    refute_line_in "$output" 'last failure|last request|last used|secret'
    assert_json '.history | map([.command, .status])' '[["true",0],["sh",3]]'
    assert_json '.history == [.last_run, .last_failure]' true
    assert_metric failed_total 1
    assert_metric unreported_total 0
}

@test "--status shows five runs, and -v and --json the last twenty" {
    runs_with {1..22}
    run lock --status job
    assert_table 22,21,20,19,18
    run lock --status -v job
    assert_table "$(seq -s, 22 -1 3)"
    assert_json '.history | map(.status) == [range(22; 2; -1)]' true
    assert_metric failed_total 22
}

@test "a frequent job does not push out the last failure" {
    runs_with 7
    for _ in {1..21}; do lock job -- true; done
    run lock --status -v job
    assert_field 'last failure' "$(hostname), [0-9: -]{19}, took [0-9]+m?s, exit status 7"
    assert_json '[.last_failure.status, (.history | map(.status) | unique)]' '[7,[0]]'
}

@test "a crashed run has no report, and is counted once before and after the next run" {
    local option
    for option in -x --once=1h; do
        rcli flushall
        hold one "$option" job
        assert_json '[.history, .unreported]' '[[],0]'
        crash "$one"
        rcli del lock:job # the end of its lease
        assert_json '.history | map([.command, .status, .duration_ms])' '[["witness",null,null]]'
        assert_metric unreported_total 1
        lock "$option" job -- true
        run lock --status job
        assert_table '0,no report'
        assert_field 'no report' "1 \(crashed, killed or disconnected\); the last one: $HOSTNAME, [0-9: -]{19}"
    done
    runs_with 1 1 1 1 1
    run lock --status job
    assert_field 'no report' "1 .*; the last one: $(hostname), [0-9: -]{19}"
    assert_field 'last success' "$(hostname), [0-9: -]{19}, took [0-9]+m?s, ended [0-9]+m?s ago"
}

@test "a released token has an unknown exit status, which is not a failure" {
    lock --release job "$(lock --acquire job)"
    run lock --status job
    assert_table unknown
    assert_json '[.failures, .unreported, .last_failure]' '[0,0,null]'
}

@test "the last run of an older version is part of the history" {
    runs_with 0
    rcli hset "$(state_key job)" last_host old-1 last_start $(($(state_field last_start job) + 1)) last_status 9
    assert_json '.history | map([.status, .command])' '[[9,null],[0,"sh"]]'
    assert_json .last_failure.host old-1
}

@test "names of programs stay text, and damaged lines of the history are left out" {
    local program=$'a:b %\e[31m\n"ü'
    echo '#!/bin/sh' >"$ROOM/$program"
    chmod +x "$ROOM/$program"
    lock job -- "$ROOM/$program"
    rcli hset "$(state_key job)" last_failure : hosts $'x\n1:%\n:' \
        history $'x\n::::::\n1:2\n1:99999999999999999999:1:1:h:p\n1:1:1:1:%zz:p\n'"$(state_field history job)"
    assert_json '.history[].command' "$program"
    assert_json '[.hosts, .last_failure]' '[[],null]'
    run -0 lock --status job
    refute_raw "$output"
    assert_table 0
}
