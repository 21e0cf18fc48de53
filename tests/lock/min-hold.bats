#!/usr/bin/env bats
# --min-hold keeps the lock after a short job, so that a host that starts later does not run the job again.

load ../lib/common
load ../lib/one_server
load ../lib/locks

# assert_residue SECONDS: asserts that the lock is still held for a minimum hold of SECONDS, without a token.
assert_residue() {
    local value
    value=$(rcli get lock:job)
    if [[ ! $value =~ ^redislock1::[0-9]+:residue:[0-9]+:[0-9]+:[^:]+:[0-9]+:[0-9]+:deploy:[^:]+$ ]]; then
        fail "no residue: $value"
    fi
    assert_between "$(rcli pttl lock:job)" 1 "$(($1 * 1000))"
}

# assert_second_refused MESSAGE: asserts that a second host finds the lock held, and does not run its command.
assert_second_refused() {
    run --separate-stderr lock --min-hold 60 job -- touch "$ROOM/ran-again"
    assert_status 75
    assert_one_line "^redislock: job: $1"
    [[ ! -e $ROOM/ran-again ]]
}

# kvz/cronlock#11, consul#2864, objectstack#14619
@test "a host that starts after a short job exits 75, and its message names the minimum hold" {
    run --separate-stderr lock --min-hold 60s job -- true
    assert_status 0
    assert_no_stderr
    assert_residue 60
    assert_second_refused "held until the end of --min-hold, after the run of $(hostname) \(pid [0-9]+, deploy\) since [0-9:]{8}, [0-9.]+m?s ago$"
    assert_residue 60 # not changed by the second host
}

# kvz/cronlock#11, consul#2864, objectstack#14619
@test "during the minimum hold the key describes the last run without its token, and no process is left" {
    spawn first lock --min-hold 60s -t 90s job -- "$WITNESS" --out "$ROOM/out" --signals inf --exit-on TERM
    wait_for_line "$ROOM/out" '^ready'
    local fence start
    fence=$(holder_field fence lock:job)
    start=$(holder_field start lock:job)
    let_go first
    assert_status 0
    assert_equal "$(rcli get lock:job | cut -d: -f2-6)" ":$fence:residue:$start:90000"
    assert_equal "$(holder_field pid lock:job)" "$first"
    assert_equal "$(holder_field command lock:job)" witness
    assert_equal "$(_strays)" ''
}

# kvz/cronlock#11, consul#2864, objectstack#14619
@test "the lock is kept after a failed command, whose exit status is passed on" {
    run --separate-stderr lock --min-hold 60s job -c 'exit 3'
    assert_status 3
    assert_no_stderr
    assert_residue 60
    assert_second_refused 'held until the end of --min-hold'
}

# kvz/cronlock#11, consul#2864, objectstack#14619
@test "the lock is kept after a signal has ended the command" {
    spawn first lock --min-hold 60s job -- "$WITNESS" --out "$ROOM/out" --sleep inf --tick 1000
    wait_for_line "$ROOM/out" '^tick'
    kill -TERM "$first"
    reap first
    assert_status 143
    assert_residue 60
    assert_second_refused 'held until the end of --min-hold'
}

# kvz/cronlock#11, consul#2864, objectstack#14619
@test "the lock is kept after redislock was killed, even if the TTL is shorter" {
    hold first --min-hold 60s -t 10s job
    kill -KILL "$first"
    wait_until 5000 process_gone "$first"
    assert_between "$(rcli pttl lock:job)" 30000 60000
    assert_second_refused "held by $(hostname) \(pid $first, deploy\)"
}

@test "if the job runs longer than the minimum hold, the lock is released at its end" {
    hold first --min-hold 100ms job
    wait_until 10000 older_than_hold
    let_go first
    assert_status 0
    assert_no_key lock:job
    run --separate-stderr lock job -- true
    assert_status 0
}

older_than_hold() {
    local now
    mapfile -t now < <(rcli time)
    ((now[0] * 1000 + now[1] / 1000 > $(holder_field start lock:job) + 100))
}

@test "a waiter gets the lock at the end of the minimum hold, and not earlier" {
    local began
    began=$(boottime_ms)
    run --separate-stderr lock --min-hold 700ms job -- true
    assert_status 0
    run --separate-stderr lock -w 20 job -- "$WITNESS" --log "$ROOM/log"
    assert_status 0
    assert_no_stderr
    assert_between "$(($(awk '$1 == "start" { print $2 }' "$ROOM/log") - began))" 690 20000
    assert_no_key lock:job
}

@test "the run is recorded, and the next holder gets a larger fencing token" {
    lock --min-hold 100ms job -c 'echo "$REDISLOCK_FENCE"; exit 3' >"$ROOM/fences" || true
    assert_equal "$(state_field runs job)" 1
    assert_equal "$(state_field last_status job)" 3
    lock -w 20 job -c 'echo "$REDISLOCK_FENCE"' >>"$ROOM/fences"
    rises "$ROOM/fences"
}

# redis#8623
@test "the minimum hold has its full length even if the server's memory is full" {
    redis_start full
    redis_use full
    hold first --min-hold 60s job
    rcli config set maxmemory 1 >/dev/null
    run rcli set x y
    assert_line_output OOM
    let_go first
    assert_status 0
    assert_between "$(rcli pttl lock:job)" 1 60000
    run --separate-stderr lock job -- true
    assert_status 75
    assert_one_line 'held'
}

@test "a signal during the wait ends redislock without a minimum hold" {
    reply=$(rcli set lock:job theirs nx px 60000)
    assert_equal "$reply" OK
    spawn waiter lock -w inf --min-hold 60s job -- touch "$ROOM/ran"
    wait_until 10000 calls_reach evalsha 2
    kill -TERM "$waiter"
    reap waiter
    assert_status 143
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(rcli get lock:job)" theirs
}

@test "the shorter delay after a failed run with --once does not replace --min-hold" {
    run -1 lock --once 10s --min-hold 1h job -- false
    assert_between "$(rcli pttl lock:job)" 3000000 3600000
}
