#!/usr/bin/env bats
# A renewal does not depend on the holder's subscription. heavy/twemproxy.bats has a real proxy without pub/sub.

load ../lib/common
load ../lib/locks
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
