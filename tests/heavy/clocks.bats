#!/usr/bin/env bats
# Hosts with a wrong clock. libfaketime changes the time that redislock sees.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue

setup() {
    one_server_setup
    ! is_static || skip 'optional: nothing is preloaded into a static program'
    LIBRARY=$(find /usr/lib* -maxdepth 3 -name libfaketimeMT.so.1 -print -quit) # for programs with threads
    [[ -n $LIBRARY ]] || skip_or_fail 'libfaketime is not installed'
    export ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 # it expects to be the first preloaded library
}

# outlasts NAME MS: succeeds if the lock NAME expires after MS, according to the server; for wait_until.
outlasts() {
    (($(boottime_ms) + $(rcli pttl "lock:$1") > $2))
}

# redisson#1104, #2099, #3004, #3730
@test "waiters are served in order, even if some are killed and the clocks of others are wrong by 6 h" {
    local a b c d e f g
    hold holder -t 3s job
    queue_up a job
    queue_up b job
    PRELOAD=(env LD_PRELOAD="$LIBRARY" FAKETIME=+6h)
    queue_up c job
    PRELOAD=()
    queue_up d job
    queue_up e job
    PRELOAD=(env LD_PRELOAD="$LIBRARY" FAKETIME=-6h)
    queue_up f job
    PRELOAD=()
    queue_up g job
    crash "$a" "$b" "$d" "$e"
    wait_until 20000 outlasts job $(($(boottime_ms) + 7000)) # more than two leases
    let_go holder
    assert_status 0
    for waiter in c f g; do
        reap "$waiter"
        assert_status 0
    done
    assert_served c f g
    assert_no_overlap "$ROOM/log"
}

@test "--doctor warns if the clocks of this host and the server differ" {
    # Only redislock gets another time, because redis-server hangs with libfaketime and jemalloc.
    run --separate-stderr env LD_PRELOAD="$LIBRARY" FAKETIME=+90s "$REDISLOCK_BIN" \
        -u "unix://$SOCK" --doctor
    assert_status 0
    assert_line_output '^warning .*the clocks of this host and the server differ by 1m(29|30|31)s'
    assert_line_output '^ok .*an exclusive lock can be acquired'
}

# timing: it counts the requests in one second of an accelerated clock.
# bats test_tags=timing
@test "the longer a waiter polls, the less often it does" {
    local holder one before
    rcli acl setuser default -subscribe >/dev/null
    hold holder job
    PRELOAD=(env LD_PRELOAD="$LIBRARY" FAKETIME='+0 x20')
    queue_up one job
    PRELOAD=()
    sleep 2.5 # the waiter polls every 100 ms at first, and every 2 s after 40 s
    before=$(scripts)
    sleep 1
    assert_between $(($(scripts) - before)) 1 15
    let_go holder
    reap one
    assert_served one
    rcli acl setuser default +subscribe >/dev/null
}
