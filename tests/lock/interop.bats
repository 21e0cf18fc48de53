#!/usr/bin/env bats
# Other programs that use the same key in the usual way: they acquire the lock with `SET key token NX PX ms`, and
# release it by comparing the value and deleting the key. They and redislock exclude each other.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/listeners
load ../lib/page

# Acquires lock:job for another program. Prints OK, or nothing if the lock is held.
other_lock() {
    rcli set lock:job theirs nx px 60000
}

# Replaces redislock's lock with that of another program, as if it had expired too early.
take_over() {
    assert_equal "$(rcli eval 'redis.call("del", KEYS[1])
        return redis.call("set", KEYS[1], ARGV[1], "nx", "px", 60000)' 1 lock:job theirs)" OK
}

assert_theirs() {
    assert_equal "$(rcli get lock:job)" theirs
    assert_between "$(rcli pttl lock:job)" 1 60000
}

# --- Another program holds the lock ---

@test "if another program holds the lock, redislock exits 75 and reports an unknown holder" {
    assert_equal "$(other_lock)" OK
    run --separate-stderr lock job -- touch "$ROOM/ran"
    assert_status 75
    assert_no_output
    assert_one_line "^redislock: job: held by another program \(redislock did not write its value\)$"
    [[ ! -e $ROOM/ran ]]
    assert_theirs
}

@test "the command in redislock-protocol(7) excludes redislock, and is excluded by it" {
    local words
    read -ra words < <(PAGE=redislock-protocol.7 example other-program)
    hold one nightly-report
    assert_equal "$(rcli "${words[@]}")" ''
    let_go_quiet one
    assert_equal "$(rcli "${words[@]}")" OK
    run -75 lock nightly-report -- true
}

@test "a lock without an expiry excludes redislock, which does not add one" {
    rcli set lock:job theirs nx >/dev/null
    run --separate-stderr lock job -- true
    assert_status 75
    assert_one_line 'another program'
    assert_equal "$(rcli pttl lock:job)" -1
}

@test "any other value in the key is the lock of another program, even if it is similar to redislock's" {
    local value
    hold first job
    local ours
    ours=$(rcli get lock:job)
    let_go first
    for value in '' ' ' 1 $'two\nlines' $'\xff\xfe\x01' "$(printf %0100000d 0)" \
        redislock1 redislock1: redislock1:::::::::: "${ours%:*}" "$ours:x" "$ours " "x$ours" \
        "${ours/:held:/:stolen:}" "${ours/redislock1:??/redislock1:}" "${ours/redislock1/redislock2}"; do
        printf %s "$value" | rcli -x set lock:job >/dev/null
        run --separate-stderr lock job -- touch "$ROOM/ran"
        assert_status 75
        assert_one_line 'held by another program'
        [[ ! -e $ROOM/ran ]]
        printf %s "$value" | cmp - <(rcli --raw get lock:job | head -c "$(printf %s "$value" | wc -c)")
    done
}

@test "the event for a lock of another program contains no holder" {
    other_lock >/dev/null
    run lock --status-fd 7 -q job -- true 7>"$ROOM/events"
    assert_status 75
    grep -q '"event":"held","time":"[^"]*","name":"job","left_ms":[0-9]*}$' "$ROOM/events"
}

# --- redislock holds the lock ---

@test "another program cannot acquire the lock until redislock has released it" {
    hold first job
    assert_equal "$(other_lock)" ''
    assert_equal "$(rcli setnx lock:job theirs)" 0
    let_go first
    assert_status 0
    assert_equal "$(other_lock)" OK
}

@test "another program cannot acquire the lock during a minimum hold" {
    lock --min-hold 60 job -- true
    assert_equal "$(other_lock)" ''
}

# --- Releases with the wrong token ---

# ShedLock#2583, laravel#26213, #20709, #53342, reinhardt-web#740
@test "another program cannot release redislock's lock with another token" {
    hold first job
    local ours
    ours=$(rcli get lock:job)
    assert_equal "$(compare_and_delete lock:job theirs)" 0
    assert_equal "$(compare_and_delete lock:job "$(holder_field token lock:job)")" 0
    assert_equal "$(rcli get lock:job)" "$ours"
    let_go_quiet first
}

@test "with --on-lost warn, the command continues after another program has taken the lock" {
    hold first -t 3s --on-lost warn job
    take_over
    wait_for_line "$ROOM/first.err" 'lost the lock: .*continues'
    assert_process "$(held_pid first)"
    let_go first
    assert_status 0
    assert_theirs
}

# --- Another program deletes redislock's lock ---

@test "if the key was deleted and a new holder has the lock, redislock does not overwrite it" {
    hold first job
    await_first_renewal job
    assert_equal "$(compare_and_delete lock:job "$(rcli get lock:job)")" 1
    run --separate-stderr without_waking lock --min-hold 60 job -- true
    assert_status 0
    wake_holders
    reap first
    assert_status 79
    assert_line_stderr 'lost the lock: '
    assert_equal "$(holder_field kind lock:job)" residue
}
