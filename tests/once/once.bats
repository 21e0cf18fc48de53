#!/usr/bin/env bats
# --once: of all runs that are requested less than DUR apart, one succeeds, and the others do nothing.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/gate
load ../lib/listeners

# once [OPTION]... NAME: starts a run whose job adds a line to $ROOM/ran.
once() {
    run --separate-stderr lock --once 1h "$@" -c "echo ran >>$ROOM/ran"
}

# assert_runs NUMBER: asserts how often the jobs of `once` have run.
assert_runs() {
    local ran=0
    [[ ! -e $ROOM/ran ]] || ran=$(wc -l <"$ROOM/ran")
    assert_equal "$ran" "$1"
}

# is_held NAME: succeeds if somebody holds the lock; for wait_until.
is_held() {
    key_exists "$(lock_key "$1")"
}

# --- After a success -----------------------------------------------------------------------------

@test "after a success, a second run exits 0 without a message and does not run the command" {
    once job
    assert_status 0
    assert_no_stderr
    once job
    assert_status 0
    assert_no_output
    assert_no_stderr
    assert_runs 1
}

@test "with -v, the message names the host, the time and the duration of the successful run" {
    once job
    once -v job
    assert_status 0
    assert_line_stderr "^redislock: job: already done by $(hostname), [0-9:]{8}, took [0-9.]+m?s$"
}

@test "the event done has the host, the age and the duration of the successful run" {
    once job
    lock --once 1h --status-fd 5 job -- true 5>"$ROOM/events"
    run grep '"event":"done"' "$ROOM/events"
    assert_status 0
    [[ $output =~ \"host\":\"$(hostname)\",\"age_ms\":[0-9]+,\"duration_ms\":[0-9]+ ]]
    assert_equal "$(tail -n 1 "$ROOM/events" | grep -c '"status":0')" 1
}

@test "on a terminal, a successful run prints until when it counts, and the next one that the job is done" {
    run on_pty "$REDISLOCK_BIN" -u "unix://$SOCK" --once 1h job -- true <<'STEPS'
expect runs with --once that start before 20
STEPS
    assert_status 0
    run on_pty "$REDISLOCK_BIN" -u "unix://$SOCK" --once 1h job -- true <<'STEPS'
expect already done by
STEPS
    assert_status 0
}

# timing: the requests must fall into certain periods of --once.
# bats test_tags=timing
@test "a run that is requested more than DUR after the successful one runs the command" {
    once --once 1s job
    once --once 1s job
    assert_runs 1
    pause 1.1
    once --once 1s job
    assert_runs 2
}

@test "a waiter that was requested before the successful run exits, even if it was more than DUR earlier" {
    hold first job
    spawn early lock --once 100ms -w inf job -- touch "$ROOM/early"
    wait_until 10000 queue_length_is job 1
    freeze "$early"
    pause 0.3
    spawn late lock --once 100ms -w inf job -- touch "$ROOM/late"
    wait_until 10000 queue_length_is job 2
    let_go first
    reap_quiet late 20000
    thaw "$early"
    reap_quiet early 20000
    [[ -e $ROOM/late && ! -e $ROOM/early ]]
}

@test "a record from the future is ignored" {
    once job
    rcli hset "$(state_key job)" once_request 99999999999999 >/dev/null
    once job
    assert_runs 2
    once job
    assert_runs 2
}

@test "runs without --once neither read nor change the record" {
    lock job -- true
    once job
    assert_runs 1
    lock job -- touch "$ROOM/plain"
    [[ -e $ROOM/plain ]]
    lock job -- false || true
    once job
    assert_runs 1
}

@test "the job is done even if another run without --once holds the lock" {
    once job
    hold plain job
    once job
    assert_status 0
    let_go_quiet plain
}

@test "200 waiters exit soon after a success, even if three of them are frozen and the winner used --min-hold" {
    local i waiters=() began
    ln -s "$WITNESS" "$ROOM/touch" # another name than that of the waiters would cause warnings
    spawn winner lock --once 1h --min-hold 10m job -- "$ROOM/touch" --out "$ROOM/winner" --signals inf --exit-on USR1
    wait_for_line "$ROOM/winner" '^ready'
    for ((i = 0; i < 200; i++)); do
        "$REDISLOCK_BIN" -u "unix://$SOCK" --once 1h -w inf job -- touch "$ROOM/second" 2>>"$ROOM/messages" &
        waiters+=("$!")
        disown
    done
    wait_until 60000 queue_length_is job 200
    wait_until 60000 all_listen 200
    freeze "${waiters[0]}"
    freeze "${waiters[1]}"
    freeze "${waiters[2]}"
    began=$(boottime_ms)
    kill -USR1 "$winner"
    wait_until 10000 all_gone "${waiters[@]:3}"
    echo "# 197 waiters have exited after $(($(boottime_ms) - began)) ms"
    reap_quiet winner
    thaw "${waiters[0]}"
    thaw "${waiters[1]}"
    thaw "${waiters[2]}"
    wait_until 10000 all_gone "${waiters[@]}"
    [[ ! -e $ROOM/second && ! -s $ROOM/messages ]]
}

# --- After a failure -----------------------------------------------------------------------------

@test "a failed run keeps the lock for a tenth of DUR, at most a minute, and others exit 75 and say why" {
    run lock --once 1h job -c 'exit 3'
    assert_status 3
    assert_between "$(rcli pttl "$(lock_key job)")" 1 60000
    once job
    assert_status 75
    assert_one_line "^redislock: job: the last run \($(hostname), [0-9:]{8}\) failed with exit status 3; the next one can start in [0-9]+s$"
    run --separate-stderr lock job -- true
    assert_status 75
    assert_one_line 'failed with exit status 3; the next one can start in'
    run lock --once 100s other -- false
    assert_between "$(rcli pttl "$(lock_key other)")" 1 10000
}

@test "if the host crashes, the next waiter runs the job without a pause, and the run is counted" {
    hold first --once 1h -t 2s job
    spawn second lock --once 1h -w inf job -- touch "$ROOM/second"
    wait_until 10000 queue_length_is job 1
    kill -KILL "$first"
    reap_quiet second 20000
    [[ -e $ROOM/second ]]
    assert_equal "$(state_field unreported job)" 1
}

@test "a lost reply to the acquisition is not a run without a report, even if the command is called granted" {
    lock job -- true # the server has cached the scripts
    proxy_start
    ln -s /bin/true "$ROOM/granted"
    proxy_do next cut-after 0 s2c
    URL=$PROXY_URL lock --once 1h job -- "$ROOM/granted"
    assert_equal "$(state_field runs job)" 2
    assert_equal "$(state_field unreported job)" ''
}

@test "a command that cannot be started does not cause a pause" {
    run -127 lock --once 1h job -- "$ROOM/missing"
    assert_status 127
    run lock --status job
    assert_field 'last request' '.*: the job was not started'
    once job
    assert_status 0
    assert_runs 1
}

@test "a run that was asked to stop is not a success, even if its exit status is 0" {
    local signal
    for signal in TERM INT HUP ALRM "$(kill -l RTMIN+3)" "$(kill -l RTMAX)"; do
        spawn first lock --once 1s "$signal" -- "$WITNESS" --out "$ROOM/$signal" --signals inf --exit-on "$signal"
        wait_for_line "$ROOM/$signal" '^ready'
        kill -"$signal" "$first"
        reap first
        assert_status 0
        assert_equal "$(state_field once_request "$signal")" ''
        assert_equal "$(state_field failures "$signal")" 1
    done
    spawn first lock --once 1h job -- "$WITNESS" --out "$ROOM/job" --signals inf --exit-on TERM
    wait_for_line "$ROOM/job" '^ready'
    kill -TERM "$first"
    reap first
    once job
    assert_status 75
    assert_one_line 'the last run .* was asked to stop; the next one can start in'
}

@test "a run that received USR1 can succeed" {
    spawn first lock --once 1h job -- "$WITNESS" --out "$ROOM/out" --signals inf --exit-on USR1
    wait_for_line "$ROOM/out" '^ready'
    kill -USR1 "$first"
    reap_quiet first
    once job
    assert_status 0
    assert_runs 0
}

# --- Servers -------------------------------------------------------------------------------------

@test "a success counts even if the key of the lock was deleted, but not if another run has the lock" {
    run lock --once 1h job -c "redis-cli -s $SOCK del lock:job"
    assert_status 0
    once job
    assert_runs 0
    runs other --once 1h other
    await_first_renewal other
    rcli set lock:other foreign
    finish other
    reap other
    assert_status 0
    assert_equal "$(state_field once_request other)" ''
    # another run has had the lock in the meantime
    runs third --once 1h third
    await_first_renewal third
    rcli del lock:third
    without_waking lock third -- true
    finish third
    reap third
    assert_status 0
    assert_equal "$(state_field once_request third)" ''
}

@test "if Redis does not answer when the job ends, the success is recorded later" {
    spawn first lock --once 1h -t 60s job -c "kill -STOP $(redis_pid main); sleep 4"
    wait_until 20000 process_stopped "$(redis_pid main)"
    pause 8
    redis_thaw main
    reap first 30000
    assert_status 0
    # the record has the time when the job ended, not that of the release
    assert_between $(($(state_field once_end job) - $(state_field once_request job))) 4000 7000
    once job
    assert_status 0
    assert_runs 0
}

# timing: the requests must fall into certain periods of --once.
# bats test_tags=timing
@test "a run whose first request is delayed for longer than DUR does nothing if the job is done" {
    proxy_start
    proxy_do next hold c2s
    URL=$PROXY_URL spawn late lock -v --once 1s --connect-timeout 60s -t 60s job -- touch "$ROOM/ran"
    wait_until 5000 proxy_saw connections 1
    proxy_do refuse
    run lock --once 1s job -- true
    assert_status 0
    pause 1
    wait_until 20000 grep -q 'no answer in time' "$ROOM/late.err" # it has given up the first request
    proxy_do pass c2s
    wait_until 5000 is_held job
    proxy_do accept
    reap late 20000
    assert_status 0
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(rcli hget "$(state_key job)" running)" ''
}

# timing: the requests must fall into certain periods of --once.
# bats test_tags=timing
@test "a run whose connection or request takes longer than DUR does nothing if the job is done" {
    # in database 1, redislock must wait for the reply to SELECT before it sends the script
    URL="unix://$SOCK?db=1" lock --once 2s job -- true
    lock --once 2s job -- true
    redis_freeze
    URL="unix://$SOCK?db=1" spawn connecting lock --once 2s -w inf job -- touch "$ROOM/ran"
    spawn asking lock --once 2s -w inf job -- touch "$ROOM/ran"
    pause 5.4 # the third attempt has begun after 3 s, and lasts until 6 s
    redis_thaw
    reap connecting 20000
    assert_status 0
    reap asking 20000
    assert_status 0
    [[ ! -e $ROOM/ran ]]
}

@test "a run without a lock is not a success" {
    URL=unix:///nowhere run lock --once 1h --on-error run --connect-timeout 100ms job -c "echo ran >>$ROOM/ran"
    assert_status 0
    once job
    assert_runs 2
}

@test "with several servers, the record on one of them is enough" {
    servers_start 3
    run quorum --once 1h job -- true
    assert_status 0
    assert_equal "$(rcli_at s1 hexists "$(state_key job)" once_request)" 1
    rcli_at s1 flushall >/dev/null
    rcli_at s2 flushall >/dev/null
    run quorum --once 1h job -- touch "$ROOM/second"
    assert_status 0
    [[ ! -e $ROOM/second ]]
    assert_equal "$(rcli_at s1 exists "$(lock_key job)")" 0
}

@test "with several servers, waiters exit after a success" {
    servers_start 3
    URL=$URLS spawn first lock --once 1h job -- "$WITNESS" --out "$ROOM/out" --signals inf --exit-on USR1
    wait_for_line "$ROOM/out" '^ready'
    URL=$URLS spawn second lock -v --once 1h -w inf job -- touch "$ROOM/second"
    wait_for_line "$ROOM/second.err" 'waiting, '
    kill -USR1 "$first"
    reap_quiet first
    reap second
    assert_status 0
    assert_line_stderr 'already done by'
    [[ ! -e $ROOM/second ]]
}

# --- Administrators ------------------------------------------------------------------------------

@test "--unlock --done marks a free job as done" {
    run lock --unlock --done job
    assert_status 0
    assert_line_output '^the lock is free; there is nothing to remove$'
    assert_line_output '^the job is marked as done$'
    run lock --status job
    assert_field 'last success' "$(hostname), [0-9-]{10} [0-9:]{8}, marked as done by hand"
    run lock --list
    assert_line_output '^job .*; succeeded [0-9.]+m?s ago$'
    run lock --status --json job
    assert_line_output '"once":\{"success":\{"host":"[^"]+","end":"[^"]+","duration_ms":null\},.*,"attempts":0,"request":null\}'
    once -v job
    assert_status 0
    assert_line_stderr "marked as done from $(hostname), [0-9:]{8}$"
    assert_runs 0
}

@test "--unlock --done removes the holder, and all waiters exit" {
    hold first --once 1h -t 5s job
    spawn second lock --once 1h -w inf job -- touch "$ROOM/second"
    spawn third lock --once 1h -w inf job -- touch "$ROOM/second"
    wait_until 10000 queue_length_is job 2
    run lock --unlock --done --force job
    assert_status 0
    reap_quiet second
    reap_quiet third
    reap first
    assert_status 79
    [[ ! -e $ROOM/second ]]
}

@test "--status, --list and --json show the record: successes, failures, runs without a report, the last request" {
    local host
    host=$(hostname)
    hold first --once 1h -t 2s job
    kill -KILL "$first"
    wait_until 10000 key_absent "$(lock_key job)"
    run lock --status job
    assert_field 'last success' none
    assert_field 'no report' "1 \(crashed, killed or disconnected\); the last one: $HOSTNAME, [0-9: -]{19}"
    run lock --list
    assert_line_output '^job .* status no report; never succeeded; 1 did not report; requested [0-9.]+m?s ago: it started the job$'

    run lock --once 1ms job -- true
    run lock --once 1ms job -- false
    wait_until 10000 key_absent "$(lock_key job)"
    lock --once 1h job -- true
    run lock --status job
    assert_status 0
    assert_field 'last success' "[0-9.]+m?s ago, on $HOSTNAME"
    assert_field failures '1 in total, 1 since the last success'
    assert_field 'no report' '1 .*'
    assert_field 'last request' "$host, .*: the job was already done"
    run lock --list
    assert_line_output '^job .*; succeeded [0-9.]+m?s ago; 1 failed; 1 did not report; requested [0-9.]+m?s ago: the job was already done$'
    run lock --json --status job
    assert_line_output "\"once\":\{\"success\":\{\"host\":\"$host\",\"end\":\"[^\"]+\",\"duration_ms\":[0-9]+\},\"failures\":1,\"unreported\":1,\"attempts\":1,\"request\":\{\"host\":\"$host\",\"time\":\"[^\"]+\",\"result\":\"done\",\"refusal\":null\}\}"
}

@test "--status reports that the last run failed, and when the next one can start" {
    run lock --once 1h job -- false
    run lock --status job
    assert_status 75
    assert_line_output '^job: the last run .* failed with exit status 1; the next one can start in [0-9]+s$'
}

# within STATUS MESSAGE [OPTION]... NAME...: runs --status --within 1h and asserts its exit status and first line.
within() {
    local expected=$1 message=$2
    shift 2
    run lock --status --within 1h "$@"
    assert_status "$expected"
    [[ ${lines[0]} =~ ^$message$ ]] || fail "unexpected line: ${lines[0]}"
}

@test "after a failed run, the message for a run without --once names its --min-hold" {
    run lock --once 1s job -- false
    wait_until 5000 key_absent "$(lock_key job)"
    lock --min-hold 60s job -- true
    run --separate-stderr lock job -- true
    assert_status 75
    assert_one_line 'held until the end of --min-hold'
}

@test "--status --within exits with 0 after a success in time, and with 2 otherwise" {
    within 2 'job: there is no record of this name' job
    run lock job -- false
    within 2 'job: has not succeeded within 1h00m; no success is recorded; the last run had exit status 1' job
    lock job -- true
    run lock job -- false
    within 0 'job: succeeded [0-9.]+m?s ago' job
    rcli hset "$(state_key job)" last_success "$((($(date +%s) - 7200) * 1000))" >/dev/null
    within 2 'job: has not succeeded within 1h00m; the last success was 2h00m ago; the last run had exit status 1' job
}

@test "--status --within accepts what a yearly job needs, up to ten years" {
    within 2 '.* no record .*' --within 370d job
    within 64 '.*--within: .3651d. is longer than 3650d' --within 3651d job
}

@test "--status --within counts only runs with --once if the name is used with it" {
    run lock --once 10ms job -- false
    wait_until 10000 key_absent "$(lock_key job)"
    lock job -- true
    within 2 'job: has not succeeded .*' job
    lock --once 1h job -- true
    within 0 'job: succeeded .*' job
}

@test "--status --within accepts the record that version 0.1.0 has written" {
    rcli hset "$(state_key job)" runs 1 last_host web-1 last_start "$(date +%s)000" last_ms 5 last_status 0 >/dev/null
    within 0 'job: succeeded .*' job
}

@test "--status --within exits with 3 if no server answers, and with 2 if one of several names has not succeeded" {
    lock good -- true
    rcli lpush lock:list x >/dev/null
    within 3 'list: unknown: .*' good list
    assert_equal "${#lines[@]}" 2
    within 2 'bad: there is no record .*' good list bad
    URL=unix:///nowhere within 3 'good: unknown: .*/nowhere.*' --connect-timeout 100ms good
}

@test "--status --within prints no control characters that a server sends" {
    talker_start --repeat-last 'reply -ERR bad \x1b[2J news'
    URL=$TALKER_URL within 3 'job: unknown: .*ERR bad .x1b\[2J news' --connect-timeout 1s job
}

@test "--status --within asks several servers at the same time, and answers within --connect-timeout" {
    local began
    servers_start 3
    quorum job -- true
    redis_freeze s1
    began=$(boottime_ms)
    URL=$URLS within 0 'job: succeeded .*' --connect-timeout 3s job
    redis_freeze s2
    rcli_at s3 flushall >/dev/null
    URL=$URLS within 3 'job: unknown: .*' --connect-timeout 3s job
    # One after the other, the frozen servers would take 9 s.
    assert_between "$(($(boottime_ms) - began))" 3000 8900
}

@test "--list --metrics prints the state of each lock for Prometheus" {
    hold first held
    lock --once 1h 'done' -- true
    run lock --list --metrics
    assert_status 0
    assert_line_output '^# TYPE redislock_held gauge$'
    assert_line_output '^redislock_held\{name="held"\} 1$'
    assert_line_output '^redislock_held\{name="done"\} 0$'
    assert_line_output '^redislock_last_success_timestamp_seconds\{name="done"\} [0-9]{10}\.[0-9]{3}$'
    [[ $output != *'last_success_timestamp_seconds{name="held"}'* ]]
    run lock --list --metrics --json
    assert_status 64
}

# --- Usage ---------------------------------------------------------------------------------------

@test "--once is a usage error with other modes, shared locks, slots, and more than ten years" {
    local options
    for options in '-s' '-S 2' '--attach' '--acquire' '--status' '--unlock' '--list'; do
        # shellcheck disable=SC2086 # several words
        run lock --once 1h $options job
        assert_status 64
    done
    run lock --once 3651d job -- true
    assert_status 64
    run lock --once 0 job -- true
    assert_status 64
    run lock --done job -- true
    assert_status 64
}

@test "REDISLOCK_ONCE has no effect, so that locks inside the job do not inherit it, and redislock reports this" {
    lock job -- true
    REDISLOCK_ONCE=1h run --separate-stderr lock job -- true
    assert_status 0
    assert_one_line "^redislock: job: environment: 'REDISLOCK_ONCE' cannot be set here; use --once instead$"
    assert_equal "$(state_field once_request job)" ''
}
