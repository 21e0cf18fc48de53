#!/usr/bin/env bats
# The answers at the start of docs/troubleshooting.md, with their commands as they are printed.
#
# no-asan: it tests the examples; other suites test the options that they use.
# bats file_tags=no-asan

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/page
load ../lib/recipes
load ../lib/servers

setup() {
    one_server_setup
    home_make
    at_home
}

# answer NAME: writes this example to ./commands, and the rest of its section to ./text.
answer() {
    PAGE=docs/troubleshooting.md example_to commands "$1"
    here commands
    sed -n "/example: $1 /,/^## /p" "$ROOT/docs/troubleshooting.md" >text
}

# assert_explained WORDS: the commands print these words, and the text explains them.
assert_explained() {
    run sh commands
    [[ $output == *"$1"* ]] || differs output "$1" "$output"
    grep -qF "\`$1\`" text
}

# lists_programs NAME...: succeeds if the commands list exactly these programs; for wait_until.
lists_programs() {
    [[ $(sh commands | awk 'NR > 1 { print $2 }' | sort | xargs) == "$*" ]]
}

@test "are all jobs well: the commands list the job, and fail until it has succeeded" {
    answer all-well
    run -3 redislock nightly-report -c 'exit 3'
    run -2 sh commands
    assert_line_output '^nightly-report .* status 3$'
    redislock nightly-report -- true
    run -0 sh commands
}

@test "the job did not run: --status names each reason" {
    local line=(redislock --once 6h --attempts 1 nightly-report --)
    answer did-not-run
    redislock --pause 1h nightly-report
    run -75 "${line[@]}" true
    redislock --resume nightly-report
    assert_explained 'the job was paused'
    redislock --acquire nightly-report
    run -75 "${line[@]}" true
    redislock --unlock --force nightly-report
    assert_explained 'the lock was held'
    run -1 "${line[@]}" false
    run -75 "${line[@]}" true
    assert_explained 'the job had no attempt left'
    redislock --unlock --force nightly-report
    redislock --reset nightly-report
    "${line[@]}" true
    "${line[@]}" true
    assert_explained 'done until'
    assert_explained 'the job was already done'
    assert_status 0
    assert_field skipped '2 gave up because the lock was not free'
}

@test "the job ran twice: --status shows why the first run did not count" {
    answer ran-twice
    hold one --once 1s nightly-report
    let_go one
    redislock --once 6h -w 1m nightly-report -- true
    assert_explained '0 (not counted)'
}

@test "the job hangs: TERM to the shown process ends it, and a waiter takes over" {
    answer hangs
    hold one nightly-report
    queue_up two nightly-report
    sed -i "s/4711/$(redislock --status nightly-report | sed -nE '1s/.*pid ([0-9]+).*/\1/p')/" commands
    sh -e commands
    reap_all one two
    assert_no_process "$(held_pid one)"
    assert_served two
}

@test "the job hangs and ignores TERM: the second command kills it, and a waiter takes over" {
    spawn one lock -t "$(lease 3000)" nightly-report -c 'trap "" TERM; echo $$; exec sleep 100'
    wait_for_line "$ROOM/one.out" .
    queue_up two nightly-report
    answer hangs
    sed "s/4711/$one/" commands | sh -e
    run -75 redislock --status nightly-report
    assert_line_output "held by .*pid $one,"
    answer ignores-term
    sh -e commands
    reap one
    assert_status 79
    assert_no_process "$(<"$ROOM/one.out")"
    reap_all two
    assert_served two
}

@test "the job hangs because of a daemon: the list shows it, and TERM to it ends the run with a success" {
    answer children
    spawn one lock --once 6h --wait-descendants nightly-report -c 'setsid -f sleep 100'
    sed -i "s/4711/$one/" commands
    wait_until 10000 lists_programs redislock-guard sleep
    run -75 redislock nightly-report -- true
    kill "$(sh commands | awk '$2 == "sleep" { print $1 }')"
    reap_quiet one
    run -0 redislock --status --within 1h nightly-report
}

@test "the job must run again now: while it still runs, the commands end at once" {
    answer run-again
    hold one --once 6h nightly-report
    run -75 timeout 10 sh commands
    let_go one
}

@test "the job must run again now: it runs once more" {
    answer run-again
    printf '%s\n' '#!/bin/sh' 'echo run >>runs' >report.sh
    chmod +x report.sh
    redislock --once 6h nightly-report -- ./report.sh
    sh -e commands
    redislock --once 6h nightly-report -- ./report.sh
    assert_equal "$(wc -l <runs)" 2
}

@test "the job must run again now: with --attempts 1, a failed run cancels the next one until a second --reset" {
    local scheduled=(redislock --once 6h -w 4h --attempts 1 nightly-report -- echo ran)
    answer run-again
    sed -i 's/--once/--attempts 1 &/' commands
    script_for report.sh false
    run -1 sh commands
    run -75 "${scheduled[@]}"
    run redislock --status nightly-report
    assert_line_output 'the job had no attempt left'
    refute_line_in "$output" 'done until'
    refute_line_in "$(<text)" 'done until'
    grep -qF '`--reset` again' text
    redislock --reset nightly-report
    rcli del lock:nightly-report # instead of waiting for a minute
    run -0 "${scheduled[@]}"
    assert_output ran
}

@test "the job must stop everywhere: it ends, no waiter starts, and --done cancels them" {
    answer stop-everywhere
    hold one --once 6h -t "$(lease 3000)" nightly-report
    queue_up two --once 6h nightly-report
    sh -e commands
    reap one
    assert_status 79
    is_queued "$two" nightly-report
    sed 's/--unlock/& --done/' commands | sh -e
    reap_quiet two
    assert_served
}

@test "the job must stop everywhere: if the pause fails, the lock is not passed on to a waiter" {
    answer stop-everywhere
    hold one nightly-report
    run -69 sh -c "$(sed "s#--pause#-u unix://$ROOM/none.sock --connect-timeout 10ms &#" commands)"
    assert_equal "$(holder_field pid lock:nightly-report)" "$one"
    let_go_quiet one
}

@test "retire a job: it leaves the list and the metrics" {
    answer retire
    run -1 redislock old-report -- false
    sh -e commands
    run -0 sh -c 'redislock --list && redislock --list --metrics'
    refute_line_in "$output" old-report
}

@test "the prefix for status 76 avoids the other program's key, and needs no other ACL" {
    local prefix
    prefix=$(sed -nE 's/^\| 76 .*`--prefix ([^`]+)`.*/\1/p' "$ROOT/docs/troubleshooting.md")
    rcli acl setuser cron on '>secret' '~lock:*' resetchannels '&lock:*' +@all
    rcli lpush lock:job theirs
    REDISCLI_AUTH=secret run -76 redislock --user cron job -- true
    REDISCLI_AUTH=secret run -0 redislock --user cron --prefix "$prefix" job -- true
}

@test "during an outage, a waiter has no child process, and a run that reports its end has only its watchdog" {
    redis_start doomed
    URL=unix://$(redis_sock doomed)
    spawn one lock --once 6h -w 4h --status-fd 1 job -- redis-cli -s "$(redis_sock doomed)" shutdown nosave
    wait_for_line "$ROOM/one.out" '"exited"'
    spawn two lock -v --once 6h -w 4h job -- true
    wait_for_line "$ROOM/two.err" .
    assert_equal "$(cat "/proc/$one"/task/*/children | wc -w) $(cat "/proc/$two"/task/*/children | wc -w)" '1 0'
    crash "$one" "$two"
}
