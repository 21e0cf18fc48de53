#!/usr/bin/env bats
# Follows the README, docs/servers.md and redislock.conf(5). server/planned-failover.bats runs the failover, and
# package/own-server.bats runs docs/setup.md on booted systems.
#
# no-asan: it tests the documents; other suites test the options that they use.
# bats file_tags=no-asan

load ../lib/common
load ../lib/locks
load ../lib/page
load ../lib/gate

setup() {
    common_setup
    redis_start
    home_make
    printf '%s\n' '#!/bin/sh' 'echo ran >>runs' 'exit "${STATUS:-0}"' >report.sh
    printf '%s\n' '#!/bin/sh' 'echo "$DATA"' 'exit "${STATUS:-0}"' >collect.sh
    chmod +x report.sh collect.sh
    PAGE=README.md example_to "$ROOM/conf" url
    here "$ROOM/conf"
    export PATH=$ROOM/bin:$PATH REDISLOCK_CONFIG=$ROOM/conf
}

# readme NAME: runs an example of the README. Of a crontab line or a session, it runs the command.
readme() {
    PAGE=README.md example_to "$ROOM/commands" "$1"
    sed -i -E 's/^0 2( \*){3} +//; 1{/^\$ /{s///; q}}' "$ROOM/commands"
    here "$ROOM/commands"
    sh -e "$ROOM/commands"
}

# --- The README ---

@test "the first command of the README runs the job, or reports the holder" {
    run -0 readme first
    hold other nightly-report
    run -75 readme first
    assert_line_output 'held by'
    assert_equal "$(<runs)" ran
}

@test "the check in the README's quick start does not run the job" {
    run -0 readme doctor
    assert_line_output '^ok +the server is a primary'
    [[ ! -e runs ]]
}

@test "a run without --once does not count as the night's run" {
    run -0 readme first
    PATH=/usr/bin:/bin run -0 readme crontab
    assert_no_output
    run -0 readme crontab
    assert_equal "$(xargs <runs)" 'ran ran'
}

@test "with the README's redirection, neither a failed nor a skipped run changes the result" {
    echo yesterday >today.csv
    DATA=half STATUS=3 run -3 readme redirect
    assert_equal "$(<today.csv)" yesterday
    rcli del lock:export # instead of waiting for a minute
    DATA=today run -0 readme redirect
    DATA=again run -0 readme redirect
    assert_equal "$(<today.csv)" today
}

# Removes hosts, times and the widths of columns from the output of --status.
without_details() {
    sed -E 's/ +/ /g; s/^( hosts| last success| done until| attempts [0-9]+) .*/\1/; s/^ [0-9-]+ [0-9:]+ [^ ]+ [^ ]+//'
}

@test "the README shows the real output of --status" {
    STATUS=3 run -3 readme crontab
    rcli del lock:nightly-report # instead of waiting for a minute
    run -0 readme crontab
    run -0 readme status
    diff -u <(PAGE=README.md example status | sed 1d | without_details) <(without_details <<<"$output")
}

# --- docs/setup.md and docs/servers.md ---

# Prints the rules of the documented user, except its password.
rules_of_manual() {
    sed -n '/^ACL SETUSER/,/^\.Ed/p' "$ROOT/man/redislock-admin.8" | tr -s ' ' '\n' | sed '1,/^>/d; /^\.Ed/d'
    printf '%s\n' +ping +info '+acl|whoami'
}

@test "the user of docs/setup.md has the permissions of the manual" {
    diff -u <(rules_of_manual | sort -u) \
        <(sed -n '/^user cron/,/[^\\]$/p' "$ROOT/docs/setup.md" | tr -s '\\ ' '\n' | sed '1,/password)$/d' | sort -u)
}

@test "a suitable existing server needs only the user, which cannot access the keys of other programs" {
    local rules
    redis_start existing --tcp --appendonly yes --requirepass other
    redis_use existing
    mapfile -t rules < <(rules_of_manual)
    REDISCLI_AUTH=other rcli acl setuser cron on '>secret' "${rules[@]}"
    (umask 077 && echo secret >password)
    printf '%s\n' "REDISLOCK_URL=unix://$SOCK" REDISLOCK_USER=cron "REDISLOCK_PASSWORD_FILE=$PWD/password" >"$ROOM/conf"
    hide_test_variables
    run -0 redislock --doctor
    assert_line_output '^ok .*logged in as cron'
    refute_line_in "$output" '^(warning|failure)'
    run -77 redislock --prefix session: job -- true
}

@test "--list shows the holders, waiters and pauses that a move must not leave behind" {
    runs holder report
    waits waiter report
    lock --pause 2d invoices
    run -0 lock --list
    assert_line_output '^report .* 1 '
    assert_line_output '^invoices .*paused'
}

@test "the URLs in docs/servers.md are valid" {
    local url
    sed -nE '/^## /q; s/^\|[^|]*\| `(redis[^`]*)` \|.*/\1/p' "$ROOT/docs/servers.md" >urls
    assert_equal "$(grep -c '' urls)" 4
    while IFS= read -r url; do
        # The hosts do not exist. An unknown host exits 69, and an invalid URL exits 78.
        url=$(sed -E 's#(//|,)([a-z0-9.]+)#\1\2.invalid#g' <<<"$url")
        REDISLOCK_URL=$url run -69 redislock --connect-timeout 100ms job -- true
    done <urls
}

# --- redislock.conf(5) ---

@test "the file of redislock.conf(5) works, and its test finds a wrong key" {
    export PAGE=redislock.conf.5
    # package/own-server.bats runs these lines with TLS.
    assert_equal "$(example file | sed '/^$/,$d')" "$(PAGE=docs/setup.md example host | grep ^REDISLOCK_)"
    rcli acl setuser cron on '>secret' '~lock:*' '&lock:*' +@all
    (umask 077 && echo secret >password)
    example file | sed "s#=redis.*#=unix://$SOCK#; /CACERT/d; s#/etc/redislock.password#$PWD/password#" >new.conf
    run -0 sh -c "$(example test)"
    assert_line_output '^ok .*logged in as cron'
    run -0 redislock --config new.conf job -- ./report.sh
    echo REDISLOCK_TLL=2m >>new.conf
    run -78 sh -c "$(example test)"
    assert_line_output "new.conf:$(grep -c '' new.conf): 'REDISLOCK_TLL' is not a setting"
}

# ttl [OPTION]...: prints the TTL of a job's lock.
ttl() {
    redislock "$@" job -- redis-cli -s "$SOCK" get lock:job | cut -d: -f6
}

@test "the command line precedes the environment, which precedes the last line of the file" {
    printf '%s\n' REDISLOCK_TTL=9m REDISLOCK_TTL=2m >>"$ROOM/conf"
    assert_equal "$(ttl) $(REDISLOCK_TTL=3m ttl) $(REDISLOCK_TTL=3m ttl -t 4m)" '120000 180000 240000'
}

@test "REDISLOCK_QUIET=no in the environment overrides yes in the file" {
    echo REDISLOCK_QUIET=yes >>"$ROOM/conf"
    hold other job
    run redislock job -- true
    assert_no_output
    REDISLOCK_QUIET=no run redislock job -- true
    assert_line_output 'held by'
}
