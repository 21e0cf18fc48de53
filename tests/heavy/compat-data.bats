#!/usr/bin/env bats
# The program reads everything that a release has stored in Redis, and a release still reads what the program stores.
# $A writes and $B reads.

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/releases

setup_file() { releases_setup_file; }
setup() { releases_setup; }

# values PROGRAM: prints each value of the list with its path, except those that change with the time.
values() {
    "$1" --list --json | jq -c 'tostream | select(length == 2 and (.[0][-1] | IN("left_ms", "age_ms") | not))' | sort
}

# Asserts that the program lists each value that the release lists.
assert_read_whole() {
    values "$OLD" >released
    values "$REDISLOCK_BIN" >present
    assert_equal "$(comm -23 released present)" ''
}

# assert_record PROGRAM FILTER EXPECTED: asserts what the jq FILTER selects from the record of `job`.
assert_record() {
    assert_equal "$("$1" --status --json job | jq -c ".[0] | $2")" "$3"
}

read_records() {
    "$A" good true
    run -3 "$A" $'a b{c}%\t\xc3\xa4' -c 'exit 3'
    "$A" --min-hold 5m rest true
    run -75 "$A" rest true
    "$A" --acquire held
    "$A" -s --acquire shared
    "$A" -S 2 --acquire slots
    run "$A" lost redis-cli -s "$SOCK" set lock:lost other
    assert_read_whole
    assert_equal "$(grep -c '"name"' released)" 7
    run -75 "$B" rest true
    "$REDISLOCK_BIN" --status --within 1h good
}

@test "all kinds of holders and records are read whole" {
    both_ways all read_records
}

continue_record() {
    "$A" job true
    run -3 "$B" job -c 'exit 3'
    assert_equal "$("$A" --list --json | jq -c '.[] | [.runs, .last_run.status]')" '[2,3]'
    "$REDISLOCK_BIN" --status --within 1h job
}

@test "another version continues a record, and its failure does not remove the last success" {
    both_ways all continue_record
}

use_token() { # OPTION
    local token
    token=$("$A" "$1" --acquire job)
    run -75 "$B" --status job
    "$B" --check job "$token"
    "$B" --extend job "$token"
    "$B" --release job "$token"
    run -79 "$A" --check job "$token"
}

@test "another version checks, renews and releases the lock of a token" {
    both_ways all use_token -x
    both_ways all use_token -s
    both_ways all use_token -S2
}

continue_fence() {
    "$A" job true
    rcli hset "$(state_key job)" fence 9000000000000 # far ahead of the clock
    "$A" job printenv REDISLOCK_FENCE >fences
    "$B" job printenv REDISLOCK_FENCE >>fences
    (($(head -n 1 fences) > 9000000000000))
    rises fences
}

@test "the fencing token rises across versions" {
    both_ways all continue_fence
}

skip_done_job() { # URL
    "$A" -u "$1" --once 1h job true
    run -0 "$B" -u "$1" --once 1h job true
    assert_no_output
    "$B" -u "$1" --once 1h job false
    "$A" -u "$1" --unlock --done marked
    "$B" -u "$1" --once 1h marked false
}

@test "a job that one version has done is done for another one, also with several servers" {
    both_ways 0.2.0+ skip_done_job "$REDISLOCK_URL"
    both_ways 0.2.0+ skip_done_job "$URLS"
}

continue_history() {
    local code
    for code in {1..20}; do
        "$A" job -c "exit $code" || assert_equal $? "$code"
    done
    run -137 "$A" job -c 'kill -KILL $PPID'
    rcli del lock:job # the end of its lease
    assert_read_whole
    "$B" job true
    assert_read_whole
    assert_record "$A" '.history | map(.status) == [0, null, range(20; 2; -1)]' true
    assert_record "$A" '[.failures, .unreported, .last_failure.status]' '[20,1,20]'
}

@test "another version continues a full history, and counts a run without a report once" {
    both_ways 0.3.0+ continue_history
}

ask_from() { # HOST PROGRAM
    unshare --uts sh -c 'hostname "$0" && exec "$1" --once 1h job true' "$@"
}

continue_hosts() {
    ask_from web-1 "$A"
    ask_from web-2 "$A"
    assert_read_whole
    ask_from web-3 "$B"
    ask_from web-1 "$B"
    assert_read_whole
    assert_record "$A" '.hosts | map(.host)' '["web-1","web-3","web-2"]'
}

@test "another version continues the list of hosts" {
    need_root 'to change the host name'
    both_ways 0.3.0+ continue_hosts
}

continue_pause() {
    "$A" job true
    "$A" --pause 1h job
    assert_read_whole
    "$B" --unlock --force job
    run -75 "$B" job true
    assert_line_output paused
    run -75 "$B" -s job true
    run -0 "$B" --pause 2h job
    assert_line_output 'replaced a pause'
    "$A" --resume job
    "$B" job true
}

@test "another version obeys, replaces and ends a pause, also with several servers" {
    both_ways 0.3.0+ continue_pause
    REDISLOCK_URL=$URLS both_ways 0.3.0+ continue_pause
}

attempt() { # PROGRAM STATUS COMMAND
    "$1" --unlock --force job # ends the delay after a failure
    run "-$2" "$1" --once 1h --attempts 2 job "$3"
}

continue_attempts() {
    attempt "$A" 1 false
    attempt "$B" 127 ./missing
    attempt "$B" 1 false
    attempt "$A" 75 true
    assert_line_output '2 attempts without'
    attempt "$B" 75 true
    assert_line_output '2 attempts without'
}

@test "the attempts of both versions count together, also with several servers" {
    both_ways 0.3.0+ continue_attempts
    REDISLOCK_URL=$URLS both_ways 0.3.0+ continue_attempts
}

continue_marks() {
    run -127 "$A" --once 1h job ./missing
    run -0 "$A" --once 1h job -c 'trap "exit 0" TERM; kill $PPID; while :; do sleep 0.1; done'
    "$A" --unlock --force job # ends the delay after a failure
    run -137 "$A" job -c 'kill -KILL $PPID'
    "$A" --unlock --force job
    assert_read_whole
    "$B" job true
    assert_read_whole
    assert_record "$A" '.history | map(.mark)' '[null,"unlocked","uncounted","unstarted"]'
}

@test "another version continues a history with marks" {
    both_ways 0.4.0+ continue_marks
}

read_refusals() {
    attempt "$A" 1 false
    attempt "$A" 1 false
    attempt "$A" 75 true
    assert_read_whole
    assert_record "$B" .once.request.refusal '"exhausted"'
    "$B" --reset job
    "$B" --pause 1h job
    attempt "$A" 75 true
    assert_read_whole
    assert_record "$B" .once.request.refusal '"paused"'
}

@test "another version reads why a request was refused, and resets the attempts" {
    both_ways 0.4.0+ read_refusals
}

# assert_outcome STATUS GAUGE: asserts LAST RUN and redislock_failing of `job` in the program under test.
assert_outcome() {
    run -0 "$REDISLOCK_BIN" --list
    assert_line_output "^job .* status $1(;|\$)"
    assert_equal "$("$REDISLOCK_BIN" --list --metrics | sed -n 's/^redislock_failing.* //p')" "$2"
}

continue_outcome() {
    run -3 "$A" job -c 'exit 3'
    assert_outcome 3 1
    run -137 "$REDISLOCK_BIN" job -c 'kill -KILL $PPID'
    rcli del lock:job # the end of its lease
    assert_outcome 'no report' 1
    "$B" job true
    assert_outcome 0 0
    run -127 "$REDISLOCK_BIN" job ./missing
    assert_outcome 127 1
    "$B" job true
    assert_outcome 0 0
    stop_with_once "$REDISLOCK_BIN"
    "$B" job true
    assert_outcome 0 0
}

stop_with_once() { # PROGRAM
    run -0 "$1" --once 1h job -c 'trap "exit 0" TERM; kill $PPID; while :; do sleep 0.1; done'
    rcli del lock:job # the delay after a failure
    assert_outcome '0 \(not counted\)' 1
}

stop_with_once_in_a() {
    stop_with_once "$A"
}

@test "the last outcome is that of the last run, whichever version has stored it" {
    both_ways all continue_outcome
    both_ways 0.2.0+ stop_with_once_in_a
}
