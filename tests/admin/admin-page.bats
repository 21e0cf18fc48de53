#!/usr/bin/env bats
# Runs the commands of redislock-admin(8) from the page, also when a step fails.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/page
load ../lib/queue
load ../lib/servers

setup() {
    one_server_setup
    home_make
    at_home
    export PAGE=redislock-admin.8
}

# refuse_pause: from now on, --pause fails in the examples, and all other modes work.
refuse_pause() {
    rm "$ROOM/bin/redislock"
    # shellcheck disable=SC2016 # for the script
    printf '#!/bin/sh\n[ "$1" != --pause ] || exit 69\nexec "$REDISLOCK_BIN" "$@"\n' >"$ROOM/bin/redislock"
    chmod +x "$ROOM/bin/redislock"
}

# loop_start: starts the loop under PAUSE, and waits until it has found a reason to wait.
loop_start() {
    need jq
    example wait-until-idle | sed 's/sleep 1/echo waiting; sleep 0.1/' >commands
    spawn loop sh commands
    wait_for_line "$ROOM/loop.out" '^waiting$'
}

is_paused() {
    lock --status --json nightly-report | jq -e '.[0].pause' >/dev/null
}

@test "the first two questions: a failure is in the list, and in the runs of the job" {
    run -3 lock nightly-report -c 'exit 3'
    run -0 sh -c "$(example list)"
    assert_line_output '^nightly-report .* status 3$'
    run -0 sh -c "$(example status)"
    assert_line_output '^  20.* 3  +sh$'
}

@test "--unlock leaves the pause" {
    hold one -t "$(lease 3000)" nightly-report
    queue_up two nightly-report
    lock --pause 2h nightly-report
    run -0 lock --unlock --force nightly-report
    assert_line_output '^the pause remains; --resume ends it$'
    reap one
    assert_status 79
    run -0 lock --unlock --force nightly-report
    assert_line_output '^no job is running'
    is_queued "$two" nightly-report
    run -75 lock nightly-report -- true
}

@test "the loop waits for a running job, but not for the pause or a minimum hold time" {
    servers_start 3
    for URL in "unix://$(redis_sock main)" "$URLS"; do
        hold one --min-hold 1h nightly-report
        REDISLOCK_URL=$URL loop_start
        let_go one
        reap_quiet loop
    done
}

@test "the job is paused after the loop, even if the first pause has ended during the wait" {
    hold one nightly-report
    loop_start
    lock --resume nightly-report
    wait_until 5000 is_paused
    queue_up two nightly-report
    let_go one
    reap_quiet loop
    is_queued "$two" nightly-report
    run -75 lock nightly-report -- true
}

@test "the loop does not end while the pause fails" {
    refuse_pause
    loop_start
    ln -sf "$REDISLOCK_BIN" "$ROOM/bin/redislock"
    reap loop
    assert_status 0
    is_paused
}

@test "the monitoring command exits with 0 after a success, with 2 without one, and with 3 without a server" {
    example within >check
    run -2 sh check
    lock --release nightly-report "$(lock --acquire nightly-report)"
    sh -c 'redislock --attach nightly-report && true'
    wait_until 5000 key_absent lock:nightly-report
    run -2 sh check
    lock nightly-report -- true
    run -0 sh check
    REDISLOCK_URL=unix://$ROOM/no-server REDISLOCK_CONNECT_TIMEOUT=100ms run -3 sh check
}

@test "the line for the metrics works with the PATH of cron, and keeps the last file if the server hangs" {
    lock nightly-report -- true
    example metrics.crontab | sed "s#^\* \* \* \* \* ##; s#/var/lib/prometheus/node-exporter#$HOME_DIR#" >line
    here line
    PATH=/usr/bin:/bin run -0 sh line
    cp redislock.prom good
    grep -q '^redislock_held{name="nightly-report"} 0' good

    sed -i 's/timeout 50/timeout 0.2/' line
    redis_start frozen
    redis_freeze frozen
    REDISLOCK_URL=unix://$(redis_sock frozen) run -124 sh line
    cmp good redislock.prom
}
