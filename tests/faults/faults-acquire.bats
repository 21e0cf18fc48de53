#!/usr/bin/env bats
# Connections that fail while redislock acquires the lock, so that it does not know whether the server has executed
# the request. Afterwards redislock either holds the lock and renews it, or the lock does not exist.
#
# no-tsan: the main thread acquires the lock and waits for it.
# bats file_tags=no-tsan

load ../lib/common
load ../lib/locks
load ../lib/trouble

setup() {
    common_setup
    redis_start
    proxy_start
    lock job -- true # the server caches the scripts
}

# Sets SENT and RECEIVED to the number of bytes in a whole run through the proxy, and ACQUIRE_SENT and
# ACQUIRE_RECEIVED to those until the lock is acquired.
measure() {
    URL=$PROXY_URL lock job -- true
    SENT=$(proxy_stat c2s) RECEIVED=$(proxy_stat s2c)
    proxy_do pass
    URL=$PROXY_URL hold measured job
    ACQUIRE_SENT=$(($(proxy_stat c2s) - SENT)) ACQUIRE_RECEIVED=$(($(proxy_stat s2c) - RECEIVED))
    let_go measured
}

# Runs a job through the proxy, whose command prints the expiry of the lock. Asserts that the command runs exactly
# once, that the lock has an expiry, and that it is released.
run_through() {
    URL=$PROXY_URL run --separate-stderr lock --connect-timeout 60 job -- \
        redis-cli -s "$SOCK" pttl lock:job
    assert_status 0 || return
    assert_between "$output" 1 60000 || return
    assert_no_stderr || return
    assert_no_key lock:job
}

# cut_at DIRECTION BYTE...: repeats run_through, with the first connection cut at each of these bytes.
cut_at() {
    local direction=$1 byte
    shift
    for byte in "$@"; do
        proxy_do next cut-after "$byte" "$direction"
        run_through || fail "cut at byte $byte $direction"
    done
}

# The distance between the bytes that are tested. CUT_STEP=1 tests all of them, which takes minutes.
CUT_STEP=${CUT_STEP:-13}

# simstudioai/sim#6864
@test "if the reply to an acquisition is lost, redislock repeats the request with the same token" {
    proxy_do next drop s2c
    URL=$PROXY_URL spawn job lock --connect-timeout 60 job -- sh -c \
        'echo $REDISLOCK_FENCE; redis-cli -s "$SOCK" get lock:job'
    wait_until 10000 key_exists lock:job # redislock does not know it yet
    local fence
    fence=$(holder_field fence lock:job)
    reap job
    assert_status 0
    assert_equal "${lines[0]}" "$fence" # the same acquisition, not a second one
    assert_no_stderr
    assert_free job
}

# simstudioai/sim#6864
@test "if redislock gives up an acquisition with an unknown result, it cancels it on the server" {
    proxy_do next drop s2c
    URL=$PROXY_URL run --separate-stderr lock --connect-timeout 0.3 job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line "^redislock: job: $PROXY_URL: no answer in time; no working Redis"
    [[ ! -e $ROOM/ran ]]
    wait_until 5000 key_absent lock:job
    assert_free job
}

# redis-py#554, #818, redis/redis#4850
@test "if the connection is cut at any byte of the replies, the command runs once and the lock is released" {
    measure
    cut_at s2c 0 1 2 3 $((ACQUIRE_RECEIVED - 1)) "$ACQUIRE_RECEIVED" \
        $((ACQUIRE_RECEIVED + 1)) $((RECEIVED - 1)) "$RECEIVED"
    # shellcheck disable=SC2046 # words on purpose
    cut_at s2c $(seq 4 "$CUT_STEP" "$RECEIVED")
    assert_free job
}

# redis-py#554, #818, redis/redis#4850
@test "if the connection is cut at any byte of the requests, the command runs once and the lock is released" {
    measure
    cut_at c2s 0 1 2 $((ACQUIRE_SENT - 1)) "$ACQUIRE_SENT" $((ACQUIRE_SENT + 1)) $((SENT - 1)) "$SENT"
    # shellcheck disable=SC2046 # words on purpose
    cut_at c2s $(seq 3 $((CUT_STEP * 5)) "$SENT")
    assert_free job
}

# redisson#1966, #4109
@test "if a paused server executes the acquisition after redislock has given up, no lock is left" {
    rcli client pause 20000 write
    run --separate-stderr lock --connect-timeout 0.2 job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line "^redislock: job: unix://$SOCK: no answer in time; no working Redis"
    rcli client unpause
    rcli set after pause px 60000 # is executed after all paused commands
    assert_free job
    [[ ! -e $ROOM/ran ]]
}

# redisson#1966, #4109
@test "if a frozen server continues after redislock has given up, no lock is left" {
    redis_freeze
    run --separate-stderr lock --connect-timeout 0.2 job -- touch "$ROOM/ran"
    redis_thaw
    assert_status 69
    wait_until 5000 rcli ping
    assert_free job
    [[ ! -e $ROOM/ran ]]
    run --separate-stderr lock job -- echo ran
    assert_status 0
    assert_output ran
}

# redisson#2714
@test "SIGTERM during an acquisition exits 143, without running the command or leaving a lock" {
    redis_freeze
    URL=$PROXY_URL spawn job lock job -- touch "$ROOM/ran"
    wait_until 5000 proxy_saw c2s 100 # the request was sent
    kill -TERM "$job"
    reap job
    redis_thaw
    assert_status 143
    assert_no_output
    wait_until 5000 rcli ping
    assert_free job
    [[ ! -e $ROOM/ran ]]
}

# redisson#2714
@test "an acquisition that reaches the server after its cancellation has no effect" {
    proxy_do next hold c2s
    URL=$PROXY_URL spawn job lock job -- touch "$ROOM/ran"
    wait_until 5000 proxy_saw connections 1
    wait_until 5000 proxy_saw open 1
    kill -TERM "$job"
    reap job
    assert_status 143
    wait_until 5000 tombstone_exists
    # TCP still delivers a request after a minute.
    assert_between "$(rcli pttl "$(rcli keys '*:cancelled:*')")" 90000 120000
    local before
    before=$(calls evalsha)
    proxy_do pass # now the server receives the acquisition
    wait_until 5000 calls_reach evalsha $((before + 1))
    assert_free job
    [[ ! -e $ROOM/ran ]]
}

tombstone_exists() {
    [[ $(rcli keys '*:cancelled:*') == *cancelled* ]]
}

# redisson#7272
@test "commands that end during a renewal leave no lock behind" {
    local number
    for number in {1..12}; do
        proxy_do delay $((RANDOM % 25))
        URL=$PROXY_URL spawn "run_$number" lock -t 4 "job-$number" -- \
            "$WITNESS" --sleep $((1290 + RANDOM % 60))
    done
    for number in {1..12}; do
        reap_quiet "run_$number"
    done
    assert_no_keys_left
}

# redlock-rb#27, #29, resque-scheduler#298, nestjs-redis#15, effect-smol#2328
@test "the lock is acquired and released even if the server has lost the cached scripts" {
    for _ in 1 2 3; do
        rcli script flush
        run --separate-stderr lock job -- redis-cli -s "$SOCK" script flush
        assert_status 0
        assert_output OK
        assert_no_stderr
        assert_no_key lock:job
    done
    rcli set lock:job other px 60000
    rcli script flush
    run --separate-stderr lock job -- true
    assert_status 75
}

# redlock-rb#27, #29, resque-scheduler#298, nestjs-redis#15, effect-smol#2328
@test "a lost reply to an acquisition is handled even if the server has lost the cached scripts" {
    proxy_do next cut-after 0 s2c
    URL=$PROXY_URL spawn job lock --connect-timeout 60 job -- redis-cli -s "$SOCK" pttl lock:job
    wait_until 5000 proxy_saw connections 1
    rcli script flush
    reap job
    assert_status 0
    assert_between "$output" 1 60000
    assert_free job
}

# redlock-rb#27, #29, resque-scheduler#298, nestjs-redis#15, effect-smol#2328
@test "an acquisition is cancelled even if the server has lost the cached scripts" {
    proxy_do drop s2c
    URL=$PROXY_URL spawn job lock --connect-timeout 2 job -- true
    wait_until 5000 key_exists lock:job
    rcli script flush
    reap job
    assert_status 69
    wait_until 3000 key_absent lock:job
    assert_free job
}

# timing: a reply that is delayed by 2.5 s must still arrive within the timeout of an attempt.
# bats test_tags=timing
@test "a server that needs more than two seconds for each reply is used, and the lock is released" {
    proxy_do delay 2500 s2c
    URL=$PROXY_URL quickly lock job -- true
    assert_status 0
    assert_no_stderr
    assert_free job
}
