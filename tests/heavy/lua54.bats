#!/usr/bin/env bats
# The scripts behave in Lua 5.4, which Dragonfly uses, as they do in the Lua 5.1 of Redis. Redis records each script
# that redislock runs, and lua5.4 repeats it; see tests/lua54. Line numbers are those of the scripts in build/lua.

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/trouble

setup() {
    common_setup
    need python3 lua5.4
    SCRIPTS=${REDISLOCK_TOOLS%/*}/lua
}

# recorder_start NAME: starts a server that records the scripts that it receives at the socket $ROOM/NAME.
recorder_start() {
    redis_start "$1"
    spawn "proxy_$1" python3 "$ROOT/tests/lua54/proxy.py" "$ROOM/$1" "$(redis_sock "$1")" "$SCRIPTS"
    wait_for_line "$ROOM/proxy_$1.out" ready 30000
}

replay() {
    cat "$ROOM"/redis-*/log | lua5.4 "$ROOT/tests/lua54/replay.lua" "$SCRIPTS"/*.lua
}

# exits STATUS ARG...: runs redislock and asserts its exit status.
exits() {
    run -"$1" lock "${@:2}"
}

use_tokens() {
    local kind token
    for kind in -x -s -S1; do
        token=$(lock --acquire "$kind" "token$kind")
        exits 0 --extend "token$kind" "$token"
        exits 0 --check "token$kind" "$token"
        exits 75 "token$kind" -- true
        exits 75 -w 1s "token$kind" -- true
        exits 78 -S2 "token$kind" -- true
        exits 75 --status "token$kind"
        exits 0 --release --min-hold 10m "token$kind" "$token"
        exits 79 --check "token$kind" "$token"
        exits 79 --extend "token$kind" "$token"
        exits 0 --unlock --force "token$kind"
        exits 79 --release "token$kind" "$token"
    done
}

use_slots() {
    hold holder -S2 slots
    exits 0 -S2 --min-hold 10m slots -- "$REDISLOCK_BIN" -u "$URL" --check
    queue_up one -S2 slots
    exits 0 --pause 1h slots
    let_go_quiet holder
    exits 0 --resume slots
    reap_all one
}

use_queue() {
    hold holder "$1"
    queue_up killed "$1"
    queue_up one -s "$1"
    queue_up two --min-hold 300ms "$1"
    queue_up three "$1"
    exits 75 --status "$1"
    crash "$killed"
    let_go_quiet holder
    reap_all one two three
}

use_once() {
    exits 127 --once 6h "$1" -- "$ROOM/missing"
    exits 1 --once 6h "$1" -- false
    exits 75 --once 6h "$1" -- true
    exits 0 --unlock --force "$1"
    hold holder --once 6h "$1"
    crash "$holder"
    exits 0 --unlock --force "$1"
    exits 0 --once 6h "$1" -- true
    exits 0 --once 5h "$1" -- false
    exits 0 --unlock --done "$1"
    exits 0 --status --within 1h "$1"
}

take_over() {
    hold holder --once 6h -t "$(lease 3000)" takeover
    queue_up one --once 6h takeover
    queue_up two --once 6h takeover
    crash "$holder"
    reap_all one two
}

lose_lock() {
    hold holder --once 6h -t "$(lease 6000)" lost
    rcli flushall
    wait_for_line "$ROOM/holder.err" 'has been restored'
    rcli set lock:lost other px 60000
    reap holder
    assert_status 79
    rcli lpush lock:list element
    exits 76 list -- true
}

succeed_after_restart() {
    spawn holder lock --once 6h restart -c ': >"$ROOM/started"; until [ -e "$ROOM/go" ]; do sleep 0.05; done'
    wait_until 10000 test -e "$ROOM/started"
    queue_up one --once 6h restart
    freeze "$holder"
    redis_restart
    wait_until 10000 queue_length_is restart 1
    touch "$ROOM/go"
    thaw "$holder"
    reap holder
    reap one
    assert_status 0
}

limit_and_pause() {
    exits 127 --once 90d --attempts 1 "$1" -- "$ROOM/missing"
    exits 1 --once 90d --attempts 1 "$1" -- false
    exits 0 --unlock --force "$1"
    exits 75 --once 90d --attempts 1 -w 1m "$1" -- true
    exits 0 --reset "$1"
    hold holder "$1"
    exits 0 --pause 1h "$1"
    let_go_quiet holder
    exits 0 --pause 2h "$1"
    exits 75 -s "$1" -- true
    exits 75 -w 1s "$1" -- true
    exits 0 --unlock --force "$1"
    exits 75 --status "$1"
    exits 75 --forget "$1"
    exits 0 --resume "$1"
    exits 0 --resume "$1"
    exits 0 --forget "$1"
}

fill_history() {
    for _ in {1..21}; do
        lock frequent -- true
    done
    exits 1 frequent -- false
    exits 0 --list
}

@test "in Lua 5.4, every script sends the same commands and returns the same result as in Redis" {
    recorder_start main
    export URL=unix://$ROOM/main
    use_tokens
    use_slots
    use_queue listening
    use_once once
    take_over
    lose_lock
    succeed_after_restart
    limit_and_pause limited
    fill_history
    exits 0 --doctor
    acl_user -subscribe
    as_user use_queue polling
    acl_user -time
    as_user use_once without-clock

    recorder_start second
    recorder_start third
    URL+=,unix://$ROOM/second,unix://$ROOM/third
    use_once quorum
    limit_and_pause quorum-limited

    run replay
    assert_no_output
    assert_status 0
}

@test "the comparison finds each kind of difference, and a script that has not run" {
    local script
    SCRIPTS=$ROOM/scripts
    mkdir "$SCRIPTS"
    cd "$SCRIPTS"
    printf %s "redis.call('SET', 'k', ARGV[1] / 2) return {math.floor(ARGV[1] / 3), 'a' .. ARGV[1] + 1}" >same.lua
    printf %s "return {math.min(ARGV[1], '20')}" >string.lua
    printf %s "redis.call('SET', 'k', 'n' .. ARGV[1] / 2)" >text.lua
    printf %s "return '' .. ARGV[1] * 100000000000000" >digits.lua
    printf %s "return {ARGV[1] / 4}" >float.lua
    printf %s "return {1, nil, 3}" >hole.lua
    printf %s "pcall(function() redis.call('GET', string.format('%d', ARGV[1] / 4)) end)" >hidden.lua
    printf %s "redis.call('ZADD', 'z', 10, 'm') return redis.call('ZSCORE', 'z', 'm') == ARGV[1]" >score.lua
    recorder_start main
    for script in *.lua; do
        SOCK=$ROOM/main rcli eval "$(<"$script")" 0 10
    done
    echo 'return 1' >unused.lua
    run replay
    assert_status 1
    assert_output 'digits: returns 1000000000000000 instead of 1e+15
float: returns {2.5} instead of {2}
hidden: does not send GET 2
hole: returns {1, false, 3} instead of {1}
score: returns false instead of true
string: math.min gets a string in line 1
text: sends SET k n5.0 instead of SET k n5
unused: has never run'
}
