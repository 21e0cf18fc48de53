#!/usr/bin/env bats
# Runs each kind of line for scheduled jobs on three hosts that share a directory. The first host is broken: its program
# prints half of its output and fails. A host is a shell with its own $HOST.
#
# no-asan: it tests the examples; other suites test the options that they use.
# bats file_tags=no-asan

load ../lib/common
load ../lib/locks
load ../lib/page

setup() {
    common_setup
    redis_start
    home_make
    at_home
    cat >program <<'END'
#!/bin/sh
echo "$HOST" >>ran
echo begin
until [ -e "go.$HOST" ]; do sleep 0.05; done
[ "$HOST" != broken ] || exit 1
echo end
exit "${SUCCESS:-0}"
END
    printf '%s\n' '#!/bin/sh' 'out=$("$@") || { code=$?; echo "$out"; exit "$code"; }' >"$ROOM/bin/chronic"
    printf '%s\n' '#!/bin/sh' 'echo "$HOST" >>reported' 'exit 22' >"$ROOM/bin/curl"
    chmod +x program "$ROOM"/bin/{chronic,curl}
    local name
    for name in {report,send-mail,import,collect,backup,mirror}.sh "$ROOM/bin/pg_dump"; do
        ln program "$name"
    done
}

# command_with WORD: prints the line of stdin that contains WORD, as cron passes it to the shell.
command_with() {
    grep -v '^#' | grep -m 1 -e "redislock .*$1" |
        sed -E 's/^[0-9*][^ ]* +([^ ]+ +){4}//; s/([^\\])%.*/\1/; s/\\%/%/g; s#/usr/local/bin/##; s#/srv/report#.#'
}

# first_host_fails NAME LINE: starts LINE on all hosts, and lets the first one fail while the others wait.
first_host_fails() {
    rm -f ran go.*
    HOST=broken spawn broken sh -c "$2"
    wait_until 10000 test -s ran
    HOST=second spawn second sh -c "$2"
    wait_until 10000 queue_length_is "$1" 1
    HOST=third spawn third sh -c "$2"
    wait_until 10000 queue_length_is "$1" 2
    touch go.broken
    reap broken
    assert_status 1
}

# second_host_succeeds NAME: asserts that the second host does the job, and that the third one exits silently.
second_host_succeeds() {
    run -2 redislock --status --within 1h "$1"
    # End the delay after the failed run, if it still lasts. A new request passes the lock to the first waiter.
    rcli eval 'if string.find(redis.call("GET", KEYS[1]) or "", ":residue:") then redis.call("DEL", KEYS[1]) end' \
        1 "lock:$1"
    run -75 redislock "$1" -- true
    touch go.second
    reap_quiet second
    reap_quiet third
    assert_no_output
    assert_equal "$(xargs <ran)" 'broken second'
    run -0 redislock --status --within 1h "$1"
}

takes_over() {
    first_host_fails "$@"
    second_host_succeeds "$1"
}

@test "with the crontab line of the README, a healthy host takes over" {
    takes_over nightly-report "$(command_with '--once.*report.sh' <"$ROOT/README.md")"
}

@test "with the README's form of && and >, only the successful host replaces the shared file" {
    echo yesterday >today.csv
    first_host_fails export "$(command_with collect.sh <"$ROOT/README.md")"
    assert_equal "$(<today.csv)" yesterday
    second_host_succeeds export
    assert_equal "$(xargs <today.csv)" 'begin end'
}

@test "a failed dump in a pipe is not a success, and leaves the last good dump" {
    echo yesterday | gzip >shop.gz
    first_host_fails dump "$(example jobs.crontab | command_with pg_dump)"
    assert_equal "$(zcat shop.gz)" yesterday
    second_host_succeeds dump
    assert_equal "$(zcat shop.gz | xargs)" 'begin end'
}

@test "a broken host that starts first does not keep a frequent job from running" {
    takes_over send-mail "$(example crontab | command_with send-mail.sh)"
}

@test "with the repeated line, a healthy host takes over, and the next repetition keeps the result" {
    local line
    line=$(example repeated.crontab | command_with report.sh)
    takes_over nightly-report "$line"
    HOST=broken run -0 sh -c "$line"
    assert_no_output
    assert_equal "$(xargs <report.txt)" 'begin end'
}

@test "only the successful host reports to the health check, and a failed report does not repeat the job" {
    takes_over backup "$(example jobs.crontab | command_with curl)"
    assert_equal "$(<reported)" second
}

@test "the line for another successful status accepts only this status" {
    local line
    line=$(example jobs.crontab | command_with mirror.sh)
    SUCCESS=24 takes_over mirror "$line"
}

@test "the line with the date in its name survives cron's treatment of %" {
    export TZ=NOON$(($(date -u +%-H) - 12)) # the date must not change during the test
    takes_over "import-$(date +%F)" "$(example jobs.crontab | command_with import.sh)"
}

@test "the lines with chronic print something only until the job has succeeded" {
    local monitor
    monitor=$(example jobs.crontab | command_with --within)
    first_host_fails nightly-report "$(example jobs.crontab | command_with chronic)"
    assert_output begin
    run -2 sh -c "$monitor"
    assert_line_output '^nightly-report: '
    second_host_succeeds nightly-report
    [[ ! -s $ROOM/second.out ]]
    run -0 sh -c "$monitor"
    assert_no_output
}

@test "the check in the morning accepts tonight's success, but not one of the day before" {
    local line hour within
    line=$(example jobs.crontab | grep -e --within)
    read -r _ hour _ <<<"$line"
    within=${line#*--within }
    assert_between "${within%%h *}" $((hour - 2)) "$hour" # the job starts at 2:00
}
