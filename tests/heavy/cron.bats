#!/usr/bin/env bats
# Cron daemons on several hosts start the same jobs. The hosts are namespaces of this machine, and the tests set their
# clocks.

load ../lib/common
load ../lib/locks
load ../lib/page
load ../lib/servers
load ../lib/hosts

setup() {
    common_setup
    hosts_setup
    redis_start --tcp --appendonly yes
    URL=redis://127.0.0.1:$(redis_port)
    # The job adds its host to the file `ran`. The first run also executes the file `run-1`, the second one `run-2` …
    cat >job <<'END'
#!/bin/sh
echo "$(hostname)" >>ran
run=run-$(wc -l <ran)
[ ! -e "$run" ] || . "./$run"
END
    chmod +x job
    touch ran statuses errors
}

# crontab_of LINE...: writes $ROOM/crontab.
crontab_of() {
    printf '%s\n' "PATH=$ROOM/bin:/usr/bin:/bin" "REDISLOCK_URL=$URL" "$@" >"$ROOM/crontab"
}

# record COMMAND: prints COMMAND for a crontab, followed by commands that add its messages to the file `errors`, and its
# exit status and host to `statuses`.
record() {
    printf '%s 2>>errors; echo "$? $(hostname)" >>statuses' "$*"
}

# has_lines FILE NUMBER: for wait_until.
has_lines() {
    (($(wc -l <"$1") >= $2))
}

# have_ended NUMBER: waits until NUMBER runs have recorded their exit status.
have_ended() {
    wait_until 30000 has_lines statuses "$1" ||
        fail "$(wc -l <statuses) of $1 runs have ended: $(cat statuses errors "$ROOM"/web_*.err)"
}

@test "with --once or --min-hold, only one of two hosts with different clocks runs the job" {
    local program
    for program in report send-mail plain; do
        printf '%s\n' '#!/bin/sh' 'hostname >>"ran.${0##*/}"' >"$program.sh"
    done
    chmod +x ./*.sh
    touch ran.plain.sh
    crontab_of "$(example crontab)"
    here "$ROOM/crontab"
    printf '0 2 * * * %s\n' "$(record redislock --min-hold 30s -t 10s outcome -- ./job)" \
        'redislock plain -- ./plain.sh' >>"$ROOM/crontab"
    it_is '2021-01-05 01:59:30'
    host web-1
    host web-2 -10

    it_is '2021-01-05 02:00:01'
    have_ended 1
    wait_until 10000 has_lines ran.plain.sh 1
    it_is '2021-01-05 02:00:11'
    have_ended 2
    wait_until 10000 has_lines ran.plain.sh 2
    # With a plain lock, both hosts run the short jobs.
    assert_equal "$(xargs <ran.plain.sh)" 'web-1 web-2'
    # With --once or --min-hold, one host runs them.
    assert_equal "$(<ran.report.sh)" web-1
    assert_equal "$(<ran.send-mail.sh)" web-1
    assert_equal "$(<ran)" web-1
    assert_equal "$(xargs <statuses)" '0 web-1 75 web-2'
    # The message of the second host names the first one.
    assert_equal "$(wc -l <errors)" 1
    grep -qE '^redislock: outcome: held until the end of --min-hold, after the run of web-1 \(pid ' errors ||
        fail "$(<errors)"
    run lock --status outcome
    assert_line_output '^  20.*  web-1 +[0-9]+m?s +0 '
    assert_line_output 'runs +1 ended, 1 skipped, 0 lost the lock'
}

# timing: the cron daemons must start their jobs within one period of --once.
# bats test_tags=timing
@test "ten jobs with --once in one minute succeed once each, although redislock is killed or the first run fails" {
    local job lines=()
    # The first run of the jobs 1 to 4 kills redislock, and that of the jobs 5 to 8 fails.
    cat >ten <<'END'
#!/bin/sh
if mkdir "first.$1" 2>/dev/null; then
    [ "$1" -gt 4 ] || kill -KILL "$PPID"
    [ "$1" -gt 8 ] || exit 1
fi
sleep 0.5
echo "$1" >>done
END
    chmod +x ten
    for job in {1..10}; do
        lines+=("0 2 * * * $(record redislock --once 15s -w 25s -t 2s "once-$job" -- ./ten "$job")")
    done
    crontab_of "${lines[@]}"
    it_is '2021-01-05 01:59:30'
    host web-1
    host web-2 -3
    host web-3 3
    it_is '2021-01-05 01:59:58' # 02:00:01 on web-3
    have_ended 30
    assert_equal "$(sort -n 'done' | xargs)" '1 2 3 4 5 6 7 8 9 10'
    # Of three runs of each job, only the killed and the failed ones do not exit with 0.
    assert_equal "$(cut -d' ' -f1 statuses | sort | uniq -c | xargs)" '22 0 4 1 4 137'
    run lock --status --within 2m once-{1..10}
    assert_status 0
}

@test "when daylight saving time begins, a job in the missing hour succeeds once" {
    export TZ=CET-1CEST,M3.5.0,M10.5.0/3
    crontab_of "30 2 * * * $(record redislock --once 6h -w 1h job -- ./job)"
    it_is '2021-03-28 01:59:30'
    host web-1
    host web-2 -60
    it_is '2021-03-28 03:00:01'
    have_ended 1
    it_is '2021-03-28 03:01:01'
    have_ended 2
    assert_equal "$(<ran)" web-1
    assert_equal "$(xargs <statuses)" '0 web-1 0 web-2'
}

@test "when daylight saving time ends, a job in the repeated hour succeeds once" {
    export TZ=CET-1CEST,M3.5.0,M10.5.0/3
    # Cron starts the first line once, unless the host was restarted, and the second one in both hours.
    crontab_of "30 2 * * * $(record redislock --once 6h -w 1h job -- ./job)" \
        "*/30 2 * * * $(record redislock --once 6h -w 1h other -- ./job)"
    it_is '2021-10-31 00:29:30 UTC'
    host web-1
    it_is '2021-10-31 00:30:01 UTC' # 02:30 CEST
    have_ended 2
    it_is '2021-10-31 01:29:30 UTC'
    host web-2
    it_is '2021-10-31 01:30:01 UTC' # 02:30 CET
    have_ended 5
    assert_equal "$(xargs <ran)" 'web-1 web-1'
    assert_equal "$(sort statuses | uniq -c | xargs)" '3 0 web-1 2 0 web-2'
}

# timing: the cron daemons must start their jobs within one period of --once.
# bats test_tags=timing
@test "a job that takes longer than the time of --once runs once per tick" {
    echo 'sleep 4' | tee run-1 >run-2
    crontab_of "0 2 * * * $(record redislock --once 3s -w 1m job -- ./job)"
    it_is '2021-01-05 01:59:30'
    host web-1
    host web-2
    it_is '2021-01-05 02:00:01'
    have_ended 2
    assert_equal "$(wc -l <ran)" 1
    it_is '2021-01-06 02:00:01'
    have_ended 4
    assert_equal "$(wc -l <ran)" 2
    assert_equal "$(cut -d' ' -f1 statuses | xargs)" '0 0 0 0'
}

# is_running HOST: succeeds if redislock runs on the host; for wait_until.
is_running() {
    on "$1" pgrep -x redislock
}

@test "if Redis is down at the tick, the job succeeds once when Redis is back" {
    crontab_of "0 2 * * * $(record redislock --once 6h -w 4h job -- ./job)"
    it_is '2021-01-05 01:59:30'
    host web-1
    host web-2
    redis_stop
    it_is '2021-01-05 02:00:01'
    wait_until 10000 is_running web-1
    wait_until 10000 is_running web-2
    it_is '2021-01-05 02:10:01'
    redis_restart
    have_ended 2
    assert_equal "$(wc -l <ran)" 1
    assert_equal "$(cut -d' ' -f1 statuses | xargs)" '0 0'
}

# redis_forget: restarts Redis without its data.
redis_forget() {
    redis_kill9
    rm -r "$ROOM/redis-main/appendonlydir"
    redis_restart
}

@test "if Redis is restarted while the job runs, with or without its data, the job succeeds once" {
    local restart day=4
    echo 'until [ -e go ]; do sleep 0.1; done' >run-1
    crontab_of "0 2 * * * $(record redislock --once 6h -w 4h job -- ./job)"
    it_is '2021-01-05 01:59:30'
    host web-1
    host web-2 -10
    for restart in redis_restart redis_forget; do
        day=$((day + 1))
        rm -f go ran statuses
        it_is "2021-01-0$day 02:00:01"
        wait_until 10000 has_lines ran 1
        "$restart"
        wait_until 10000 key_exists "$(lock_key job)" # without the data, redislock restores it
        it_is "2021-01-0$day 02:00:11"
        wait_until 10000 is_running web-2
        touch go
        have_ended 2
        assert_equal "$(<ran)" web-1
        assert_equal "$(cut -d' ' -f1 statuses | xargs)" '0 0'
    done
}

# done_before_late_host: web-1 does the job of 2:00. The clock of web-2 is 10 seconds late, so it has not started it yet.
done_before_late_host() {
    crontab_of "0 2 * * * $(record redislock --once 6h -w 4h job -- ./job)"
    it_is '2021-01-05 01:59:30'
    host web-1
    host web-2 -10
    it_is '2021-01-05 02:00:01'
    have_ended 1
}

@test "if Redis is restarted after the job, a host whose clock is late runs it again only if the data was lost" {
    done_before_late_host
    redis_restart
    it_is '2021-01-05 02:00:11'
    have_ended 2
    assert_equal "$(<ran)" web-1

    it_is '2021-01-06 02:00:01'
    have_ended 3
    redis_forget
    it_is '2021-01-06 02:00:11'
    have_ended 4
    assert_equal "$(xargs <ran)" 'web-1 web-1 web-2'
}

@test "with three servers, one of which has lost its data, a host whose clock is late does not run the job again" {
    servers_start 3
    URL=$URLS
    done_before_late_host
    redis_restart s1
    assert_equal "$(rcli_at s1 dbsize)" 0
    it_is '2021-01-05 02:00:11'
    have_ended 2
    assert_equal "$(<ran)" web-1
    assert_equal "$(xargs <statuses)" '0 web-1 0 web-2'
}

@test "a health check that does not answer does not keep the backup from succeeding" {
    need curl
    ln job backup.sh
    redis_start health --tcp
    redis_freeze health
    crontab_of "$(example jobs.crontab | grep curl |
        sed "s#https://health.example.com#http://127.0.0.1:$(redis_port health)#; s/ -m 10 / -m 1 /") 2>errors"
    it_is '2021-01-05 02:59:30'
    host web-1
    it_is '2021-01-05 03:00:01'
    wait_until 20000 lock --status --within 1h backup
    grep -q 'timed out' errors
}

# The filter forbids pidfd_getfd(2), as Ubuntu's Yama does.
@test "cron mails an ordinary user why --attach has stopped the script" {
    # The user may not be able to enter the source tree.
    install "$REDISLOCK_BIN" "$REDISLOCK_TOOLS/sandbox" "$CLOCKSTEP" "$ROOM/bin"
    printf '%s\n' '#!/bin/sh' 'id -un' 'redislock --attach --max-runtime 300ms -k 2s job || exit' 'sleep 20' >job
    printf '%s\n' '#!/bin/sh' "exec cat >>$PWD/mail" | install -D /dev/stdin "$ROOM/sbin/sendmail"
    chown -R daemon . "$ROOM/bin"
    chmod o+x "$BATS_RUN_TMPDIR" "$ROOM"
    crontab_of '0 2 * * * exec sandbox system-service ./job'
    it_is '2021-01-05 01:59:30'
    CRON_USER=daemon CLOCKSTEP=$ROOM/bin/clockstep.so host web-1
    it_is '2021-01-05 02:00:01'
    wait_for_line mail '^daemon$'
    wait_for_line mail '^redislock: job: the script has reached --max-runtime; stopping'
    wait_until 5000 key_absent lock:job
}

# --- Mails about a job that always fails ---------------------------------------------------------------

# failing_job: creates the job of redislock-recipes(7), which prints a message and fails. Each mail of cron adds the name
# of the host to the file `mails`.
failing_job() {
    printf '%s\n' '#!/bin/sh' 'hostname >>ran' 'echo "no space left" >&2' 'exit 1' >report.sh
    mkdir "$ROOM/sbin"
    printf '%s\n' '#!/bin/sh' "hostname >>$PWD/mails" 'exec cat >/dev/null' >"$ROOM/sbin/sendmail"
    chmod +x report.sh "$ROOM/sbin/sendmail"
    touch mails
}

# requests_are NUMBER: succeeds if this many runs have acquired the lock or were skipped; for wait_until.
requests_are() {
    (($(state_field runs nightly-report) + $(state_field skips nightly-report) == $1))
}

@test "if a job always fails, each of the waiting hosts runs it once and sends a mail" {
    failing_job
    crontab_of "$(example crontab | grep nightly-report | sed 's/--once 6h/--once 20s/')" # for shorter pauses
    it_is '2021-01-05 01:59:30'
    host web-1
    host web-2
    host web-3
    it_is '2021-01-05 02:00:01'
    wait_until 30000 has_lines mails 3
    assert_equal "$(sort ran | xargs)" 'web-1 web-2 web-3'
    assert_equal "$(sort mails | xargs)" 'web-1 web-2 web-3'
}

@test "if a job always fails, a repeated line without -w runs it once per repetition and sends one mail each time" {
    local time requests=0
    failing_job
    crontab_of "$(example repeated.crontab | sed 's, -w 10m,,')"
    it_is '2021-01-05 01:59:30'
    host web-1
    host web-2
    host web-3
    for time in 0{2,3,4}:{00,15,30,45}; do
        it_is "2021-01-05 $time:01"
        wait_until 10000 requests_are $((requests += 3))
    done
    it_is "2021-01-05 05:00:00"
    wait_until 10000 has_lines mails 12
    assert_equal "$(wc -l <ran) $(wc -l <mails)" '12 12'
}
