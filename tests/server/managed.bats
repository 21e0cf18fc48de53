#!/usr/bin/env bats
# Servers on which commands are disabled. A run works without them, or its message names the missing command.
#
# no-tsan, no-static: it tests the meaning of replies, which does not depend on threads or on linking.
# bats file_tags=no-tsan,no-static

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/trouble

# without COMMAND...: starts a server without these commands.
without() {
    local arguments=() command
    for command in "$@"; do
        arguments+=(--rename-command "$command" '')
    done
    redis_start main "${arguments[@]}"
}

# aspnetcore-redis-rate-limiting#154, otovo/redis-rate-limiters#11, redisson#2734, node-redlock#287
@test "runs, waits, --status, --list and --doctor work without CONFIG, ROLE, CLIENT, DEBUG, KEYS and ACL" {
    without CONFIG ROLE CLIENT DEBUG KEYS MONITOR ACL
    run --separate-stderr lock job -- echo ran
    assert_status 0
    assert_output ran
    assert_no_stderr
    hold holder -t 30 job
    run --separate-stderr lock --status job
    assert_status 75
    spawn waiter lock -w inf job -- echo turn
    wait_until 5000 queue_length_is job 1
    let_go holder
    reap waiter
    assert_output turn
    run --separate-stderr lock --list
    assert_status 0
    run --separate-stderr lock --doctor
    assert_status 0
    assert_line_output '^warning .*ROLE is refused'
}

# gets_a_turn METHOD: asserts that a waiter at $URL, which polls (p) or listens (l), gets the lock after its release.
gets_a_turn() {
    hold holder job
    queue_up waiter job
    wait_until 5000 waits_by "$1"
    let_go_quiet holder
    reap_quiet waiter
    assert_served waiter
    assert_free job
    rm "$ROOM/order"
}

waits_by() {
    [[ $(queue_of job | cut -d: -f2) == "$1" ]]
}

# Dragonfly, Kvrocks and ElastiCache Serverless refuse SUBSCRIBE or scripts in a transaction.
@test "without SUBSCRIBE, MULTI, PUBLISH or PUBSUB a waiter polls" {
    local command
    for command in SUBSCRIBE MULTI PUBLISH PUBSUB; do
        without "$command"
        gets_a_turn p
        redis_stop
    done
}

@test "without SUBSCRIBE a waiter also polls if the error repeats a name such as DATA_LOADING" {
    local name
    without SUBSCRIBE
    for name in DATA_LOADING READONLY NOAUTH WRONGTYPE; do
        hold holder "$name"
        spawn waiter lock -w 1m "$name" -- echo turn
        wait_until 5000 queue_length_is "$name" 1
        let_go_quiet holder
        reap_quiet waiter
        assert_output turn
    done
}

# twemproxy
@test "if a proxy closes the connections that subscribe, a waiter polls" {
    redis_start
    proxy_start
    proxy_do forbid SUBSCRIBE
    URL=$PROXY_URL gets_a_turn p
}

# twemproxy
@test "if a proxy closes the connection after INFO, --doctor prints a warning and tests the lock" {
    redis_start
    proxy_start
    proxy_do forbid INFO
    URL=$PROXY_URL run --separate-stderr lock --doctor
    assert_status 0
    assert_line_output '^warning .*this is a proxy such as twemproxy'
    assert_line_output 'exclusive lock can be acquired, renewed and released'
}

# Garnet runs several scripts at the same time. Its Lua environment has the field redis.__readonly.
@test "the script that acquires a lock refuses to run on Garnet" {
    redis_start
    "$ROOT/src/lua/embed" "$ROOT/src/lua" "$ROOM/lua"
    run rcli eval "local redis = setmetatable({__readonly = true}, {__index = redis})
        $(<"$ROOM/lua/acquire.lua")" 1 lock:job 0 entry
    [[ $output == *'NOTATOMIC Garnet'* ]] || fail "$output"
    talker_start --repeat-last 'reply -ERR NOTATOMIC Garnet does not run scripts atomically'
    URL=$TALKER_URL run --separate-stderr lock job -- touch "$ROOM/ran"
    assert_status 76
    [[ ! -e $ROOM/ran ]]
}

# aspnetcore-redis-rate-limiting#154, otovo/redis-rate-limiters#11, redisson#2734, node-redlock#287
@test "if EVAL and EVALSHA were renamed, a run fails at once with the reason" {
    without EVAL EVALSHA
    run --separate-stderr lock --connect-timeout 30 job -- true
    [[ $status == 76 || $status == 77 ]] || fail "status $status"
    assert_one_line 'unknown command'
}

@test "the errors that ElastiCache, Memorystore and Upstash call temporary are not a refused login" {
    local error
    for error in 'service is not available' 'IAM Authentication service is not available' \
        'Exceeded limit of IAM Authentication requests' 'max concurrent connections exceeded' \
        '(ERR_IAM_OTHER) Memorystore IAM authentication backend error.' \
        '(ERR_IAM_EXHAUSTED) Memorystore IAM authentication backend quota exceeded.'; do
        refuse 69 'ERR .*; no working Redis' "reply -ERR $error"
    done
    LOGIN=1 refused
}

@test "the errors of Envoy and twemproxy about their servers are temporary" {
    local error
    for error in 'no upstream host' 'upstream failure' 'ERR Connection '{refused,'timed out','reset by peer'} \
        'ERR Broken pipe' 'ERR Host is down' 'ERR No route to host' 'ERR Network is unreachable'; do
        refuse 69 "$error" "reply -$error"
    done
    refused
}

@test "a request whose reply a proxy has lost is repeated and then cancelled, because it may have run" {
    talker_start --repeat-last 'reply -upstream failure'
    URL=$TALKER_URL run --separate-stderr lock --connect-timeout 1 job -- true
    assert_status 69
    assert_between "$(grep -c '^"EVALSHA"' "$TALKER_LOG")" 2 1000
    wait_for_line "$TALKER_LOG" '^"EVAL" .{200}' # a cancellation is sent with the text of its script
}

# Valkey 9
@test "a cluster URL can have a database if the server accepts SELECT" {
    redis_start --tcp
    URL=redis+cluster://127.0.0.1:$(redis_port)/1 run --separate-stderr lock job -- \
        redis-cli -s "$SOCK" -n 1 exists lock:job
    assert_output 1
}
