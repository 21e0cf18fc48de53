#!/usr/bin/env bats
# The queue of a lock when connections are cut, and when the server restarts or is away.
#
# no-tsan: the main thread acquires the lock and waits for it.
# bats file_tags=no-tsan

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue

@test "waiters keep their positions if their connections are cut" {
    local one two three four
    hold holder job
    proxy_start
    URL=$PROXY_URL queue_up one job
    queue_up two job
    URL=$PROXY_URL queue_up three job
    queue_up four job
    queue_of job >"$ROOM/before"
    proxy_do cut
    wait_until 5000 proxy_saw connections 4
    rcli client kill type pubsub >/dev/null
    wait_until 5000 all_listen 4
    queue_of job | diff "$ROOM/before" -
    let_go holder
    reap_all one two three four
    assert_served one two three four
}

@test "a waiter that has lost its connection waits a moment before it reconnects" {
    local one start
    hold holder job
    proxy_start
    URL=$PROXY_URL queue_up one job
    start=$(boottime_ms)
    proxy_do cut
    wait_until 5000 proxy_saw connections 2
    assert_between $(($(boottime_ms) - start)) 200 5000
    let_go holder
    reap_all one
}

@test "a waiter that is disconnected at its turn is skipped, but keeps its position" {
    local one two three
    hold holder job
    proxy_start
    URL=$PROXY_URL queue_up one job
    STAY=1500 queue_up two job
    queue_up three job
    proxy_do refuse
    proxy_do cut
    wait_until 5000 all_listen 2
    let_go holder
    wait_until 5000 has_run two
    proxy_do accept
    wait_until 5000 is_queued "$one" job
    assert_equal "$(queue_of job | cut -d: -f7 | xargs)" "$one $three"
    reap_all one two three
    assert_served two one three
}

@test "a wait exits 69 if the server is away for longer than --connect-timeout" {
    local waiter
    redis_start gone
    redis_use gone
    hold holder job
    spawn waiter lock -w inf --connect-timeout 500ms job -- touch "$ROOM/ran"
    wait_until 5000 is_queued "$waiter" job
    redis_kill9 gone
    reap waiter
    assert_status 69
    assert_one_line 'no working Redis'
}

@test "with -w, jobs wait until Redis returns, with one warning after 10 s, unless they may run without a lock" {
    local newcomer waiter unlocked start
    redis_start frozen
    redis_use frozen
    lock -t 3s --acquire job >/dev/null
    spawn waiter lock -w 10m job -- echo ran
    wait_until 5000 is_queued "$waiter" job
    redis_freeze frozen
    start=$(boottime_ms)
    spawn newcomer lock -w 10m other -- echo ran
    URL=unix://$ROOM/no-server spawn unlocked lock -w 10m --on-error run third -- echo ran
    wait_for_line "$ROOM/newcomer.err" 'no working Redis for 10s: .*; trying again$' 40000
    assert_between $(($(boottime_ms) - start)) 9900 40000
    wait_for_line "$ROOM/waiter.err" 'no working Redis for 10s: .*; trying again$' 40000
    redis_thaw frozen
    for one in waiter newcomer; do
        reap "$one" 20000
        assert_status 0
        assert_output ran
        assert_one_line 'no working Redis'
    done
    reap unlocked
    assert_status 0
    assert_one_line 'running WITHOUT A LOCK'
}

@test "a wait without a server exits 69 at its end, also with --acquire and --attach" {
    local use start
    for use in 'job -- true' '--acquire job' '--attach job'; do
        start=$(boottime_ms)
        # shellcheck disable=SC2086 # words on purpose
        URL=unix://$ROOM/no-server run --separate-stderr lock -w 1500ms $use
        assert_status 69
        assert_one_line 'no working Redis'
        assert_between $(($(boottime_ms) - start)) 1500 6000
    done
}

@test "if the server stops after it has reported a held lock, the wait exits 69 and the job does not run" {
    local one two
    redis_start gone
    redis_use gone
    hold holder job
    spawn one lock -w 4s job -- touch "$ROOM/ran"
    spawn two lock -w 10m --on-error run --connect-timeout 1s job -- touch "$ROOM/ran"
    wait_until 5000 queue_length_is job 2
    redis_kill9 gone
    reap one
    assert_status 69
    assert_one_line 'no working Redis'
    reap two
    assert_status 69
    assert_one_line 'not running the command, because another run held the lock'
    [[ ! -e $ROOM/ran ]]
}

@test "waiters keep their positions if Redis restarts with its data" {
    local one two three
    redis_start kept --appendonly yes --appendfsync always
    redis_use kept
    hold holder job
    queue_up_all job one two three
    redis_kill9 kept
    redis_restart kept
    wait_until 10000 all_listen 3
    assert_equal "$(queue_of job | cut -d: -f7 | xargs)" "$one $two $three"
    let_go holder
    assert_status 0
    reap_all one two three
    assert_served one two three
}

@test "waiters keep their positions if Redis restarts without its data, and later waiters follow them" {
    local one two three four five
    redis_start fresh
    redis_use fresh
    rcli set lock:job theirs px 600000 >/dev/null
    queue_up_all job one two three four
    freeze "$one"
    freeze "$two"
    freeze "$three"
    freeze "$four"
    redis_kill9 fresh
    redis_restart fresh
    rcli set lock:job theirs px 600000 >/dev/null
    queue_up five job
    # They reconnect in another order.
    for waiter in "$three" "$one" "$four" "$two"; do
        thaw "$waiter"
        wait_until 5000 is_queued "$waiter" job
    done
    assert_equal "$(queue_of job | cut -d: -f7 | xargs)" "$one $two $three $four $five"
    rcli del lock:job >/dev/null
    reap_all one two three four five
    assert_served one two three four five
}

# timing: the server must restart, and the holder reconnect, within the rest of a lease.
# bats test_tags=timing
@test "if Redis restarts without its data, the holder restores its lock before a waiter can get it" {
    local one two joined ttl
    ttl=6000ms # a restart takes a second on a busy machine
    redis_start fresh
    redis_use fresh
    hold holder -t "$ttl" job
    queue_up one -t "$ttl" job
    queue_up two -t "$ttl" job
    joined=$(boottime_ms)
    # The lease that the waiters know of has nearly expired, but the holder has renewed it since.
    wait_until 10000 is_past $((joined + ${ttl%ms} - 1500))
    redis_kill9 fresh
    redis_restart fresh
    wait_until 8000 holds_again
    wait_until 5000 queue_length_is job 2
    assert_equal "$(served)" ''
    let_go holder
    assert_status 0
    assert_one_line 'has been restored'
    reap_all one two
    assert_served one two
}

# Succeeds if the key contains the value of the holder again.
holds_again() {
    [[ $(holder_field pid lock:job) == "$holder" ]]
}

@test "after FLUSHALL, all waiters are in the queue again within the TTL" {
    local one two three start
    hold holder -t 4s job # a waiter may acquire the lock after 4 s; until then the holder must have restored it
    queue_up_all job one two three
    start=$(boottime_ms)
    rcli flushall >/dev/null
    wait_until 5000 key_exists lock:job
    wait_until 8000 queue_length_is job 3 || true
    let_go holder
    reap_all one two three
    assert_between $(($(boottime_ms) - start)) 0 12000
}

@test "SCRIPT FLUSH does not affect waiters" {
    local one two
    hold holder job
    queue_up_all job one two
    rcli script flush >/dev/null
    let_go holder
    assert_status 0
    reap_all one two
    assert_served one two
}
