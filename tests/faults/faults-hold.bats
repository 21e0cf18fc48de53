#!/usr/bin/env bats
# Outages while the lock is held. A short outage does not matter. After a long one, the command is stopped before
# another client can acquire the lock.
#
# no-asan, no-valkey: it mostly waits for the timers of the client, and runs with the thread sanitizer.
# bats file_tags=no-asan,no-valkey

load ../lib/common
load ../lib/locks
load ../lib/job
load ../lib/trouble
load ../lib/listeners

setup() {
    common_setup
    redis_start
    proxy_start
}

# Prints when the command ended, as boottime_ms.
ended_at() {
    sed -n 's/^end \([0-9]*\) .*/\1/p' "$LOG"
}

@test "a renewal that finds its connection closed reconnects at once, which is not a failed attempt" {
    hold_through job -v -t "$(lease 3000)" job
    for count in 1 2; do
        proxy_do cut
        wait_until 20000 renewed job $count
    done
    let_go job
    refute_line_in "$(<"$ROOM/job.err")" 'cannot renew'
}

@test "replies that take longer than a tenth of the TTL do not end a run" {
    hold_through job -t 10 job
    proxy_do delay 1100 s2c
    wait_until 30000 renewed job 2
    let_go job
    assert_status 6
    assert_no_stderr
}

@test "if the server closes the connection, redislock renews the lock at once, long before it is due" {
    hold_through job -t 60 job
    await_first_renewal job
    proxy_do cut
    wait_until 10000 renewed job 2
    proxy_do cut
    wait_until 10000 renewed job 3
    let_go job
    assert_status 6
    assert_no_stderr
}

too_many_clients() {
    [[ $(rcli ping 2>&1) == *'max number of clients'* ]]
}

# timing: the holder races 40 waiters for a connection before its lease ends.
# bats test_tags=timing
@test "a restart while waiters use up maxclients does not cost the holder its lock" {
    redis_stop
    redis_start --appendonly yes --maxclients 25
    PROXY_URL=unix://$SOCK hold_through job -t 8 job
    local before i
    for i in {1..40}; do
        spawn "waiter$i" lock -w 60 --connect-timeout 60 -q job -- true
    done
    wait_until 20000 too_many_clients
    before=$(renewals job)
    redis_restart
    wait_until 30000 renewed job $((before + 3))
    let_go job
    assert_status 6
    assert_no_stderr
}

# consul#9788
# timing: it measures the moment of the signal.
# bats test_tags=timing
@test "if the lock cannot be renewed, the command receives SIGTERM at the calculated time" {
    # With -t 2, the lease ends 1970 ms after the last successful renewal was sent. SIGKILL is due 200 ms before its end,
    # and SIGTERM 500 ms before SIGKILL.
    hold_through job -t 2 job
    wait_until 10000 renewed job 1
    local expiry stopped
    proxy_do blackhole
    expiry=$(expiry_of job) # a little later, because the server received it later
    reap job
    assert_status 79
    assert_no_output
    assert_line_stderr 'could not be renewed in time and may be lost; stopping the command with SIGTERM'
    stopped=$(ended_at)
    assert_between "$stopped" $((expiry - 730 - 150)) $((expiry - 230))
}

# consul#9788
@test "processes that ignore SIGTERM or have left the process group are killed before the lock expires" {
    local ttl
    ttl=$(lease 5000)
    spawn job "$REDISLOCK_BIN" -u "$PROXY_URL" -t "$ttl" job -- "$WITNESS" --out "$ROOM/ticks" \
        --ignore TERM --fork 2 --daemonize --tick 5 --sleep inf
    wait_until 10000 tickers "$ROOM/ticks" 4
    local before expiry pids
    before=$(calls pexpire)
    wait_until 10000 calls_reach pexpire $((before + 1))
    mapfile -t pids < <(ticker_pids "$ROOM/ticks")
    proxy_do blackhole
    expiry=$(expiry_of job)
    wait_until 60000 all_gone "${pids[@]}"
    reap job
    assert_status 79
    assert_line_stderr 'could not be renewed in time and may be lost; stopping the command with SIGTERM'
    assert_between "$(last_tick "$ROOM/ticks")" $((expiry - ${ttl%ms})) $((expiry - 1))
}

@test "with --on-lost warn, a long outage is reported and the command continues" {
    hold_through job -t 1 --on-lost warn job
    proxy_do blackhole
    wait_for_line "$ROOM/job.err" 'may be lost; the command continues'
    wait_until 5000 key_absent lock:job
    assert_process "$(held_pid job)"
    let_go job
    assert_status 6
}

@test "with --on-lost warn, a lock that is taken during a long outage is reported as lost once" {
    local before
    hold_through job -t 2 --on-lost warn job
    proxy_do blackhole
    wait_for_line "$ROOM/job.err" 'may be lost; the command continues'
    rcli set lock:job theirs px 60000
    before=$(calls del)
    proxy_do pass
    wait_until 10000 calls_reach del $((before + 1)) # the renewal is repeated with a write
    let_go job
    assert_status 6
    assert_equal "$(grep -c '"event":"lost"' "$ROOM/job.events")" 1
}

@test "with --on-lost warn, a loss is also reported if the lock was renewed after an earlier outage" {
    hold_through job -t 3 --on-lost warn job
    proxy_do blackhole
    rcli pexpire lock:job 60000
    wait_for_line "$ROOM/job.err" 'may be lost; the command continues'
    proxy_do pass
    wait_for_line "$ROOM/job.err" 'being renewed again'
    rcli set lock:job theirs px 60000
    wait_for_line "$ROOM/job.err" 'lost the lock: it is now held by another program'
    let_go job
    assert_status 6
}

# redis-semaphore#175
@test "a lock that expired while redislock was suspended is not acquired again, even if it is free" {
    spawn job lock -t 1.5 job -- "$WITNESS" --out "$ROOM/ticks" --tick 50 --sleep inf
    wait_until 10000 test -s "$ROOM/ticks"
    kill -STOP "$job"
    wait_until 10000 key_absent lock:job
    kill -CONT "$job"
    reap job
    assert_status 79
    assert_line_stderr 'could not be renewed in time'
    assert_no_key lock:job
}
