#!/usr/bin/env bats
# The advice in docs/once.md. Instead of waiting, the tests make the times in the record older.
#
# no-asan: it tests the page; other suites test the options that it uses.
# bats file_tags=no-asan

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/record
load ../lib/page

setup() {
    one_server_setup
    home_make
    at_home
    export PAGE=docs/once.md
}

# started_at DUR MINUTE...: starts a run with --once DUR at each of these minutes. Prints those at which the job has run.
started_at() {
    local minute before=$2
    rcli flushall >/dev/null
    for minute in "${@:2}"; do
        hours_pass "$(awk "BEGIN { print $((minute - before)) / 60 }")" >/dev/null
        redislock -q --once "$1" job -- echo "$minute"
        before=$minute
    done | xargs
}

# values_for SCHEDULE: sets $once and $wait to the values in this row of the table.
values_for() {
    read -r once wait < <(sed -nE "s/^\| $1 \| \`([^\`]+)\` \| \`([^\`]+)\` \|\$/\1 \2/p" "$(page_file)") ||
        fail "the table has no row '$1'"
}

@test "with the crontab line, a second host does not repeat the job" {
    example crontab | cut -d' ' -f6- >line
    here line
    printf '#!/bin/sh\necho ran\n' >report.sh
    chmod +x report.sh
    assert_equal "$(sh line && sh line)" ran
}

@test "the table gives each schedule a quarter of its shortest period, and a shorter wait than the period" {
    local minutes schedule
    while read -r minutes schedule; do
        values_for "$schedule"
        assert_equal "$(seconds_of "$once")" $((minutes * 60 / 4))
        assert_between "$(seconds_of "$wait")" 1 $((minutes * 60 - 1))
        assert_equal "$(started_at "$once" 0 0 "$minutes" "$minutes")" "0 $minutes"
    done <<END
1 every minute
5 every five minutes
60 hourly
$((24 * 60)) daily
$((7 * 24 * 60)) weekly
$((28 * 24 * 60)) monthly, .*
END
}

seconds_of() {
    echo $(($(sed 's/s//; s/m/*60/; s/h/*3600/; s/d/*86400/' <<<"$1")))
}

@test "staggered hosts repeat the job with a quarter, but not with their values in the table" {
    assert_equal "$(started_at 15m 0 20 60 80)" '0 20 60 80'
    values_for 'hourly, .* all start within 29 minutes'
    assert_equal "$(started_at "$once" 0 20 60 80)" '0 60'
    assert_equal "$(started_at "$once" 0 15 29 60 75 89)" '0 60'
    values_for 'hourly, .* unknown times'
    assert_equal "$(started_at "$once" 0 50 60 110)" '0 60'
}

@test "two or three evenly distributed hosts repeat the job with a half, but not with their value in the table" {
    values_for 'hourly, .* all start within 29 minutes'
    assert_equal "$(started_at "$once" {0..60..30})" '0 30 60'
    assert_equal "$(started_at "$once" {0..120..20})" '0 40 80 120'
    values_for 'hourly, .* further apart, .*'
    assert_equal "$(started_at "$once" {0..120..30})" '0 60 120'
    assert_equal "$(started_at "$once" {0..120..20})" '0 60 120'
}

@test "with nine tenths, ten evenly distributed hosts run the hourly job every 54 minutes" {
    values_for 'hourly, .* further apart, .*'
    assert_equal "$(started_at "$once" {0..108..6})" '0 54 108'
}

@test "a line that is repeated until 7:45 runs the job once, but a repeat at 8:00 runs it again" {
    assert_equal "$(started_at 6h 120 135 465 480)" '120 480'
}

@test "after a success of the later host, the earlier one skips its run with nine tenths, but not with a half" {
    assert_equal "$(started_at 54m 20 60)" 20
    assert_equal "$(started_at 30m 20 60)" '20 60'
}

@test "a manual run at noon cancels the run at 2:00 with 20h, but not with 6h" {
    assert_equal "$(started_at 20h 0 $((14 * 60)))" 0
    assert_equal "$(started_at 6h 0 $((14 * 60)))" "0 $((14 * 60))"
}

# month_end DAY...: starts a run with $once on each of these days. Its script works only on the 31st, and prints that day.
month_end() {
    local day before=$1
    for day; do
        hours_pass $(((day - before) * 24)) >/dev/null
        redislock --once "$once" -w "$wait" job -c "[ $day = 31 ] || exit 0; echo $day" || return
        before=$day
    done
}

# job_fails: a run with $once fails, and the lock that it leaves for a minute expires.
job_fails() {
    run -3 redislock --once "$once" job -c 'exit 3'
    rcli del "$(lock_key job)"
}

@test "a script that picks its own day is skipped in silence with the row monthly, but not with the row daily" {
    values_for 'monthly, .*'
    run -0 month_end 28 29 30 31
    assert_output ''
    rcli flushall
    values_for daily
    run -0 month_end 28 29 30 31
    assert_output 31
}

@test "a line that starts a minute earlier than last Monday is skipped with the row monthly, but not with the row weekly" {
    values_for 'monthly, .*'
    assert_equal "$(started_at "$once" 0 10079)" 0
    values_for weekly
    assert_equal "$(started_at "$once" 0 10079)" '0 10079'
}

@test "if the test of the date is moved out of the script, the last idle run counts until --reset" {
    local reset
    reset=$(inline_example 'redislock --reset')
    values_for 'monthly, .*'
    month_end 28
    hours_pass $((3 * 24))
    assert_equal "$(month_end 31)" ''
    sh -c "${reset/NAME/job}"
    assert_equal "$(month_end 31)" 31
}

@test "a monthly line with retries on the next two days repeats the job with the row daily, but not with the row monthly" {
    values_for daily
    assert_equal "$(started_at "$once" 0 1440 2880)" '0 1440 2880'
    values_for 'monthly, .*'
    assert_equal "$(started_at "$once" 0 1440 2880)" 0
}

@test "with the date tested in the script, the idle runs hide a failed 31 March from --within" {
    values_for daily
    month_end 28 29 30
    hours_pass 24
    job_fails
    hours_pass $((28 * 24)) # 28 April, just before the next idle run
    run -0 redislock --status --within 32d job
}

@test "with the date tested before redislock, --within alerts on 1 April after a failed 31 March" {
    values_for 'monthly, .*'
    redislock --once "$once" job -- true # 28 February
    hours_pass $((31 * 24))
    job_fails
    run -0 redislock --status --within 32d job
    hours_pass 25
    run -2 redislock --status --within 32d job
}

@test "a host that takes over after midnight succeeds without work, unless the date is tested before redislock" {
    local name
    values_for daily
    echo 31 >day
    hold one --once "$once" inside
    hold two --once "$once" outside
    spawn inside redislock --once "$once" -w "$wait" inside -c 'grep -qx 31 day || exit 0; echo inside >>worked'
    spawn outside sh -c "grep -qx 31 day && exec redislock --once $once -w $wait outside -c 'echo outside >>worked'"
    for name in inside outside; do
        wait_until 10000 queue_length_is "$name" 1
    done
    echo 1 >day
    for name in inside outside; do
        redislock --unlock --force "$name"
        reap_quiet "$name" 20000
        run -0 redislock --status --within 1h "$name"
    done
    assert_equal "$(<worked)" outside
}

@test "after HUP, the success counts with nohup before redislock, but not with nohup behind it" {
    local job='kill -HUP $PPID; sleep 0.2'
    run -0 --separate-stderr nohup redislock --once 1h before -- sh -c "$job"
    assert_no_stderr
    run -0 --separate-stderr redislock --once 1h behind -- nohup sh -c "$job"
    assert_one_line 'status 0 does not count for --once'
}
