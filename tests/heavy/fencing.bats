#!/usr/bin/env bats
# The fencing examples of redislock-recipes(7) with PostgreSQL and a file. SIGSTOP suspends the first holder
# until its lock has expired and a second holder has written. When the first one continues, its write must be refused.

load ../lib/common
load ../lib/locks
load ../lib/job
load ../lib/page
load ../lib/postgres

setup_file() {
    common_setup_file
    redis_start
    postgres_start
}

teardown_file() {
    postgres_stop
    common_teardown_file
}

setup() {
    common_setup
    redis_use main
    need psql flock
    home_make
    at_home
    NAME=job-$BATS_TEST_NUMBER # each test has its own fencing tokens
    # The slow step of the job. It creates at.WHO, and prints its result when go.WHO exists.
    printf '%s\n' '#!/bin/sh' ': >"at.$WHO"' 'until [ -e "go.$WHO" ]; do sleep 0.02; done' \
        'echo "report of $WHO"' >collect.sh
    chmod +x collect.sh
}

# --- Two holders ---

# first JOB: starts the first holder, and waits until it is in the middle of ./JOB. Sets CHILD, WATCHDOG and FENCE.
first() {
    WHO=first spawn first "$REDISLOCK_BIN" -t 2 "$NAME" -- "./$1"
    wait_until 5000 test -e at.first
    wait_until 5000 watchdog_of "$first"
    WATCHDOG=$(watchdog_of "$first")
    CHILD=$(pgrep -P "$first" | grep -vx "$WATCHDOG")
    FENCE=$(holder_field fence "lock:$NAME")
}

# pause_holder: suspends all processes of the first holder, as if its host were suspended, until its lock has expired.
pause_holder() {
    kill -STOP "$first"
    wait_until 5000 process_stopped "$first" # otherwise it replaces the suspended watchdog process
    kill -STOP "$WATCHDOG"
    kill -STOP -- "-$CHILD"
    wait_until 5000 process_stopped "$CHILD"
    wait_until 5000 key_absent "lock:$NAME"
}

# second JOB [OPTION]...: runs ./JOB as the next holder.
second() {
    local job=$1
    shift
    : >go.second
    WHO=second run --separate-stderr timeout 30 "$REDISLOCK_BIN" "$@" -w 10 "$NAME" -- "./$job"
}

# wake: continues the job before redislock, so that it attempts its write.
wake() {
    : >go.first
    kill -CONT -- "-$CHILD"
    wait_until 10000 process_gone "$CHILD" || fail "the job does not end: $(cat "$ROOM/first.err")"
    kill -CONT "$WATCHDOG" "$first"
    reap first
}

# late_write JOB SHOWN: asserts that the late write of the first holder is refused. SHOWN prints the resource.
late_write() {
    first "$1"
    pause_holder
    second "$1"
    assert_status 0
    assert_no_stderr
    assert_equal "$("$2")" 'report of second'
    local after
    after=$(state_field fence "$NAME")
    ((after > FENCE)) || fail "fence $after after $FENCE"
    wake
    assert_line_stderr 'refused: a later holder has written'
    [[ $status != 0 ]] || fail 'the late holder exits 0'
    assert_line_stderr "^redislock: $NAME: (lost the lock|the lock .*lost)"
    assert_equal "$("$2")" 'report of second'
    # The next holder can still write.
    sed -i "s/report of/new report of/" collect.sh
    second "$1"
    assert_status 0
    assert_equal "$("$2")" 'new report of second'
    assert_equal "$(find . -name "*.$FENCE")" ''
}

# lands JOB SHOWN: the same with a job that does not compare the fencing tokens. Its late write must succeed, or the
# tests above would prove nothing.
lands() {
    first "$1"
    pause_holder
    second "$1"
    assert_equal "$("$2")" 'report of second'
    wake
    assert_equal "$("$2")" 'report of first'
}

# without JOB REGEX: creates ./careless, which is ./JOB without the line that compares the fencing tokens.
without() {
    grep -qE -- "$2" "$1" || fail "there is no such line in $1"
    sed -E "/$2/d" "$1" >careless
    chmod +x careless
}

# no_fence JOB SHOWN: asserts that the job does nothing without a fencing token.
no_fence() {
    : >go.third
    WHO=third REDISLOCK_NAME=$NAME run "./$1"
    [[ $status != 0 ]] || fail 'it ran without a fence'
    [[ ! -e at.third ]]
    assert_equal "$("$2")" ''
}

# --- PostgreSQL ---

row_shown() {
    psql -qAtX -c 'SELECT body FROM report'
}

row_job() {
    postgres_database
    example_to tables report.sql
    psql -qX -v ON_ERROR_STOP=1 -f tables
    example_to job job-row
}

@test "a row in PostgreSQL: the late write of a suspended holder is refused" {
    row_job
    late_write job row_shown
}

@test "a row in PostgreSQL: without the comparison, the late write succeeds" {
    row_job
    without job 'WHERE old\.fence'
    lands careless row_shown
}

@test "a row in PostgreSQL: without a fencing token or a result, nothing is written" {
    row_job
    no_fence job row_shown
    printf '#!/bin/sh\nexit 3\n' >collect.sh
    second job
    assert_status 3
    printf '#!/bin/sh\n' >collect.sh
    second job
    [[ $status != 0 ]] # refused by the CHECK constraint
    assert_equal "$(row_shown)" ''
}

# --- A lock in the database ---

summary_shown() {
    psql -qAtX -c 'SELECT body FROM summary'
}

locked_job() {
    postgres_database
    example_to tables job.sql
    psql -qX -v ON_ERROR_STOP=1 -f tables
    example_to job job-for-update
}

@test "FOR UPDATE: a suspended holder keeps the row locked, and the next one writes after it" {
    locked_job
    first job
    pause_holder
    : >go.second
    WHO=second spawn second "$REDISLOCK_BIN" -w 10 "$NAME" -- ./job
    wait_until 10000 postgres_waits
    assert_equal "$(holder_field command "lock:$NAME")" job
    assert_equal "$(summary_shown)" ''
    wake
    reap second
    assert_status 0
    assert_equal "$(summary_shown)" 'report of second'
}

@test "FOR UPDATE: the server ends the session of a holder that is suspended for too long" {
    locked_job
    sed -i "s/= '1h'/= '3s'/" job
    first job
    pause_holder
    second job
    assert_status 0
    assert_equal "$(summary_shown)" 'report of second'
    wake
    assert_line_stderr 'terminating connection due to idle-in-transaction timeout'
    assert_equal "$(summary_shown)" 'report of second'
}

@test "FOR UPDATE: a failure after half of the output keeps the good row" {
    locked_job
    second job
    printf '#!/bin/sh\necho half; exit 3\n' >collect.sh
    second job
    assert_status 3
    assert_equal "$(summary_shown)" 'report of second'
}

@test "FOR UPDATE: the job does not run if there is no row to lock" {
    locked_job
    psql -qX -c 'DELETE FROM job'
    second job
    assert_status 3
    [[ ! -e at.second ]]
}

# --- A file ---

file_shown() {
    cat report.csv 2>/dev/null || true
}

@test "a file: the late write of a suspended holder is refused" {
    example_to job job-file
    late_write job file_shown
}

@test "a file: without the comparison, the late write succeeds" {
    example_to job job-file
    sed 's/if ! \[.*/if false; then/' job >careless
    chmod +x careless
    lands careless file_shown
}

@test "a file: without a valid fencing token, nothing is written" {
    example_to job job-file
    no_fence job file_shown
    echo nonsense >report.csv.fence
    second job
    assert_status 1
    assert_equal "$(file_shown)" ''
}

@test "a file: nothing is written if the stored fencing token cannot be read" {
    example_to job job-file
    mkdir report.csv.fence # not even root can read this
    second job
    assert_status 1
    assert_equal "$(file_shown)" ''
}

@test "the line that runs a job passes it a fencing token, and stops it if it hangs" {
    example_to job job-file
    : >go.first
    WHO=first run -0 sh -c "$(example fenced)"
    assert_equal "$(<report.csv.fence)" "$(state_field fence nightly-report)"
    redislock --reset nightly-report # or --once skips the next run
    WHO=stuck run -124 sh -c "$(example fenced | sed 's/--max-runtime 1h/--max-runtime 200ms/')"
    assert_equal "$(file_shown)" 'report of first'
}
