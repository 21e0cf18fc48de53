#!/usr/bin/env bats
# A renewal does not depend on the holder's subscription. heavy/twemproxy.bats has a real proxy without pub/sub.

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/trouble
load ../lib/listeners

# assert_holder_survives RENEWALS: that many more renewals succeed, and so does the release.
assert_holder_survives() {
    wait_until 30000 renewed holder $(($(renewals holder) + $1))
    let_go_quiet holder
    assert_no_key lock:job
}

assert_doctor_warns() {
    run -0 lock --doctor -t "$(lease 3000)"
    assert_line_output '^warning .*holders cannot be woken.* is missing'
}

@test "a job runs if the user may not subscribe or unsubscribe" {
    redis_start
    for rule in -subscribe -unsubscribe; do
        acl_user $rule
        as_user hold_with_events holder -t "$(lease 3000)" job
        assert_holder_survives 2
    done
}

@test "a job continues if the user loses these permissions" {
    redis_start
    for rule in -subscribe -unsubscribe; do
        acl_user
        as_user hold_with_events holder -t "$(lease 3000)" job
        await_listeners 1
        rcli acl setuser job $rule
        assert_holder_survives 2
    done
}

# Redis 8.8 refuses SUBSCRIBE while its memory is full.
@test "a holder subscribes when the server no longer refuses it" {
    redis_start
    acl_user -subscribe
    as_user hold_with_events holder -t "$(lease 3000)" job
    wait_until 10000 renewed holder 2
    rcli acl setuser job +subscribe
    await_listeners 1
    rcli acl setuser job -subscribe
    await_listeners 0
    one_more_renewal holder
    rcli acl setuser job +subscribe
    await_listeners 1
    let_go_quiet holder
}

@test "after one slow renewal, a holder subscribes without waiting for the next one" {
    redis_start
    proxy_start
    hold_through holder -t 10m job
    await_listeners 1
    proxy_do hold s2c
    proxy_do cut
    wait_until 10000 proxy_saw connections 2
    await_listeners 0
    pause 0.6
    proxy_do pass
    await_listeners 1
}

# The job replaces /etc/hosts by a FIFO without a writer, so that every later lookup hangs.
@test "a holder subscribes while the lookup of its server's name hangs" {
    unshare "${AS_ROOT[@]}" --mount mount --bind /dev/null /etc/hosts || skip 'optional: needs a mount namespace'
    redis_start main --tcp
    mkfifo "$ROOM/hosts"
    spawn holder unshare "${AS_ROOT[@]}" --mount "$REDISLOCK_BIN" -u "redis://localhost:$(redis_port main)" -t 10m job \
        -- sh -c 'mount --bind "$0" /etc/hosts && exec sleep 99' "$ROOM/hosts"
    await_listeners 1
    pause 1 # the slow renewal is repeated, and a reconnection within it would wait less for the lookup
    rcli client kill user default
    await_listeners 1
    rcli flushall
    assert_refused
}

# timing: the lease is short, so that there are many renewals.
# bats test_tags=timing
@test "a refused subscription is repeated, but less and less often" {
    redis_start
    acl_user -subscribe
    as_user hold_with_events holder -t "$(lease 1000)" job
    assert_holder_survives 9
    assert_between "$(rcli info errorstats | sed -n 's/^errorstat_NOPERM:count=\([0-9]*\).*/\1/p')" 2 5
}

# keep_busy: starts a script that wakes the holder, and then runs until SCRIPT KILL.
keep_busy() {
    rcli config set lua-time-limit 10
    spawn script redis-cli -s "$SOCK" eval 'redis.call("PUBLISH", ARGV[1], "renew") while true do end' 0 "$HOLDERS_CHANNEL"
}

# assert_survives_busy SERVER: `holder` runs with -v, as a user who cannot log in again.
assert_survives_busy() {
    await_listeners 1 "$1"
    rcli acl setuser job resetpass
    keep_busy
    wait_for_line "$ROOM/holder.err" 'cannot renew the lock'
    rcli script kill
    wait_until 10000 renewed holder 2
    listeners_are 1 "$1"
    keep_busy
    wait_until 10000 eval '(($(grep -c "cannot renew the lock: .*BUSY" "$ROOM/holder.err") == 2))'
    kill -TERM "$(held_pid holder)"
    pause 0.5 # for attempts to release the lock, which print nothing
    rcli script kill
    reap holder
    assert_status 0
    assert_no_key lock:job
}

@test "a holder that cannot log in again keeps its connection and its subscription after BUSY" {
    redis_start
    acl_user
    as_user hold_with_events holder -v -t 10m job
    assert_survives_busy main
}

@test "a holder in a cluster keeps its connection after BUSY" {
    cluster_start
    for node in n1 n2 n3; do
        redis_use $node
        acl_user
    done
    node=$(owner_of lock:job)
    redis_use "$node"
    URL=redis+cluster://127.0.0.1:$(redis_port n1) as_user hold_with_events holder -v -t 10m job
    await_listeners 1 "$node"
    pause 1 # after this time, a request to a node begins with a round trip of its own
    assert_survives_busy "$node"
}

@test "a job runs if the server does not know SUBSCRIBE" {
    redis_start main --rename-command SUBSCRIBE ''
    hold_with_events holder -t "$(lease 3000)" job
    assert_holder_survives 2
    assert_doctor_warns
}

@test "if a proxy closes the connection, the holder stops trying to subscribe" {
    redis_start
    proxy_start
    proxy_do forbid SUBSCRIBE
    URL=$PROXY_URL hold_with_events holder -t "$(lease 3000)" job
    assert_holder_survives 4
    assert_equal "$(proxy_stat connections)" 3
    URL=$PROXY_URL assert_doctor_warns
}

# timing: the lease is short on purpose.
# bats test_tags=timing
@test "a job with a short TTL runs if a proxy ignores the subscription" {
    redis_start
    proxy_start
    proxy_do ignore SUBSCRIBE
    URL=$PROXY_URL hold_with_events holder -t "$(lease 1000)" job
    assert_holder_survives 5
    URL=$PROXY_URL run lock --doctor -t "$(lease 3000)" --connect-timeout 2
    assert_line_output '^warning .*holders cannot be woken'
}

# timing: the lease is short on purpose.
# bats test_tags=timing
@test "a job with a short TTL survives a flood of messages, and its holder stops listening" {
    redis_start
    hold_with_events holder -t "$(lease 1000)" job
    await_listeners 1
    rcli eval "for _ = 1, 2000 do redis.call('PUBLISH', ARGV[1], ARGV[2]) end" 0 "$HOLDERS_CHANNEL" "$(printf %01000d 0)"
    await_listeners 0
    wait_until 30000 renewed holder $(($(renewals holder) + 2))
    listeners_are 0 main
    assert_holder_survives 2
}

@test "a holder that cannot log in again keeps its connection after a long message" {
    redis_start
    acl_user
    as_user hold_with_events holder -t 10m job
    await_listeners 1
    rcli acl setuser job resetpass
    printf %0300000d 0 | rcli -x publish "$HOLDERS_CHANNEL"
    await_listeners 0
    wait_until 10000 renewed holder 2
    let_go_quiet holder
}

@test "messages cause at most two renewals in a second" {
    redis_start
    hold_with_events holder -t 10m job
    await_listeners 1
    began=$(boottime_ms)
    rcli -r 100 -i 0.01 publish "$HOLDERS_CHANNEL" renew >/dev/null
    wait_until 10000 renewed holder 2
    assert_between "$(renewals holder)" 2 $((3 + ($(boottime_ms) - began) / 500))
}

@test "--doctor warns about each missing permission for waking a holder" {
    redis_start
    run -0 lock --doctor
    assert_line_output '^ok .*can wake a holder'
    for rule in -subscribe -unsubscribe -publish resetchannels; do
        acl_user $rule
        as_user assert_doctor_warns
    done
}

@test "a user who may not run PUBSUB can wake a holder, and --doctor reports this" {
    redis_start
    acl_user -pubsub
    as_user run -0 lock --doctor
    assert_line_output '^ok .*can wake a holder'
    as_user run -0 lock job -- true # nobody listens
    hold holder -t 10m job
    await_listeners 1
    rcli flushdb
    as_user assert_refused
}

# Some servers refuse a command only in scripts.
@test "--doctor wakes its holder from a script" {
    redis_start
    spawn monitor redis-cli -s "$SOCK" monitor
    wait_for_line "$ROOM/monitor.out" '^OK'
    run -0 lock --doctor
    wait_for_line "$ROOM/monitor.out" 'lua\] "PUBLISH" ".*:holders" "renew"'
}
