#!/usr/bin/env bats
# -S N: at most N jobs hold the lock at the same time, each with its own slot.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/listeners

# Prints the numbers of the slots that are in use, in order.
slots_taken() {
    holders_of job | cut -d: -f4 | tr -dc '0-9\n' | sort -n | xargs
}

# assert_capacity FILE N: checks a log of `start SLOT FENCE` and `end SLOT FENCE` lines. At most N jobs may run at the
# same time, and each needs its own slot.
assert_capacity() {
    awk -v most="$2" '
        $1 == "start" { if ($2 in taken) { print "slot " $2 " twice: line " NR; bad = 1 }
                        if ($2 < 1 || $2 > most) { print "slot " $2; bad = 1 }
                        taken[$2] = 1; if (++inside > most) { print inside " inside: line " NR; bad = 1 } 
                        if (inside > seen) seen = inside }
        $1 == "end" { delete taken[$2]; inside-- }
        END { if (seen < most) { print "never more than " seen " inside"; bad = 1 } exit bad }' "$1" >&2
}

@test "N jobs hold the lock at the same time, and each gets the lowest free slot from 1" {
    local a b c
    hold a -S 3 job
    hold b --slots 3 job
    hold c -S 3 job
    assert_equal "$(slots_taken)" '1 2 3'
    run --separate-stderr lock -S 3 job -- touch "$ROOM/ran"
    assert_status 75
    assert_one_line "^redislock: job: held by $(hostname) \(pid ($a|$b|$c), deploy\) since .* ago, and 2 more$"
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(witness_env b SLOT)" 2
    let_go b
    assert_status 0
    run --separate-stderr lock -S 3 job -c 'echo "$REDISLOCK_SLOT"'
    assert_output 2
    let_go a
    let_go c
    run --separate-stderr lock -S 3 job -c 'echo "$REDISLOCK_SLOT"'
    assert_output 1
    assert_no_keys_left
}

witness_env() {
    tr '\0' '\n' <"/proc/$(held_pid "$1")/environ" | sed -n "s/^REDISLOCK_$2=//p"
}

@test "30 jobs for 4 slots run at most 4 at a time, in order, and with their own slots" {
    local crowd
    # Each job logs its slot and its fencing token.
    printf '%s\n' 'echo "start $REDISLOCK_SLOT $REDISLOCK_FENCE" >>"$ROOM/slots"' 'sleep 0.05' \
        'echo "end $REDISLOCK_SLOT $REDISLOCK_FENCE" >>"$ROOM/slots"' >"$ROOM/job"
    spawn crowd bash -c 'for i in $(seq 30); do
            "$REDISLOCK_BIN" -u "unix://$SOCK" -w inf -S 4 job sh "$ROOM/job" &
        done
        wait'
    reap crowd 20000
    assert_no_stderr
    assert_equal "$(grep -c ^start "$ROOM/slots")" 30
    assert_capacity "$ROOM/slots" 4
    awk '$1 == "start" { print $3 }' "$ROOM/slots" | sort -n >"$ROOM/fences"
    rises "$ROOM/fences"
    assert_no_keys_left
    assert_equal "$(state_field runs job)" 30
}

@test "a number of slots that differs from that of the holders exits 78, and the message contains both numbers" {
    local a option
    hold a -S 3 job
    run --separate-stderr lock -S 2 job -- touch "$ROOM/ran"
    assert_status 78
    assert_one_line 'in use with 3 slots, not 2'
    run --separate-stderr lock -S 4 -w inf job -- touch "$ROOM/ran"
    assert_status 78
    assert_one_line 'in use with 3 slots, not 4'
    for option in -x -s '-S 1' '-w 5'; do
        # shellcheck disable=SC2086
        run --separate-stderr lock $option job -- touch "$ROOM/ran"
        assert_status 78
        assert_one_line 'in use with 3 slots, not 1'
    done
    let_go a
    hold a job
    run --separate-stderr lock -S 2 job -- touch "$ROOM/ran"
    assert_status 78
    assert_one_line 'in use with 1 slot, not 2'
    let_go a
    hold a -s job
    run --separate-stderr lock -S 2 job -- touch "$ROOM/ran"
    assert_status 78
    assert_one_line 'in use with 1 slot, not 2'
    [[ ! -e $ROOM/ran ]]
}

@test "a number of slots that differs from that of the waiters exits 78, until the queue is empty" {
    local one
    rcli set lock:job theirs nx px 60000 >/dev/null
    queue_up one -S 3 job
    freeze "$one"
    rcli del lock:job >/dev/null
    run --separate-stderr lock -S 2 job -- touch "$ROOM/ran" # the waiter gets the slot
    assert_status 78
    assert_one_line 'in use with 3 slots, not 2'
    run --separate-stderr lock job -- touch "$ROOM/ran"
    assert_status 78
    assert_one_line 'in use with 3 slots, not 1'
    thaw "$one"
    reap_all one
    assert_served one
    run --separate-stderr lock -S 2 job -c 'echo "$REDISLOCK_SLOT"'
    assert_output 1
    run --separate-stderr lock job -- true
    assert_status 0
    [[ ! -e $ROOM/ran ]]
}

@test "-S 1 excludes runs without -S, and sets REDISLOCK_SLOT" {
    local a
    hold a -S 1 job
    key_exists lock:job
    assert_equal "$(witness_env a SLOT)" 1
    run --separate-stderr lock job -- true
    assert_status 75
    let_go a
    run --separate-stderr lock job -c 'echo "${REDISLOCK_SLOT-none}"'
    assert_output none
}

@test "the number of slots must be from 1 to 64, and cannot be used with -s" {
    local value
    for value in 0 65 -1 x '' 1.5 99999999999999999999; do
        run --separate-stderr lock -S "$value" job -- true
        assert_status 64
        assert_line_stderr "slots.*"
    done
    run --separate-stderr lock -s -S 2 job -- true
    assert_status 64
    assert_line_stderr '(-s|--shared).*(-S|--slots)|(-S|--slots).*(-s|--shared)'
    run --separate-stderr lock -S 64 job -c 'echo "$REDISLOCK_SLOT"'
    assert_output 1
}

# redisson#4462, #2045
@test "after a crash of all holders, every slot is available again within the TTL" {
    local a b c one two three start
    hold a -S 3 -t 2s job
    hold b -S 3 -t 2s job
    hold c -S 3 -t 2s job
    STAY=inf
    queue_up one -S 3 job
    queue_up two -S 3 job
    queue_up three -S 3 job
    crash "$a" "$b" "$c"
    start=$(boottime_ms)
    wait_until 8000 has_run one
    wait_until 8000 has_run two
    wait_until 8000 has_run three
    assert_between $(($(boottime_ms) - start)) 0 7000
    assert_equal "$(slots_taken)" '1 2 3'
    holders_are job 3
}

@test "if a slot is deleted, its job is stopped with the status 79, and the others continue" {
    local a b
    hold a -S 2 -t 3s job
    hold b -v -S 2 -t 3s job
    rcli zrem "$(key_of holders job)" "$(holders_of job | grep ":$a:")" >/dev/null
    reap a
    assert_status 79
    assert_one_line 'lost the lock: this run is no longer one of its holders'
    assert_equal "$(slots_taken)" 2
    hold c -S 2 job
    assert_equal "$(witness_env c SLOT)" 1
    let_go b
    assert_status 0
}

@test "a release does not free the slot of the next holder" {
    local a
    hold a -S 1 -t 60s other
    hold a -S 2 -t 60s job
    await_first_renewal job
    rcli zrem "$(key_of holders job)" "$(holders_of job)" >/dev/null
    without_waking hold b -S 2 job # the same slot
    assert_equal "$(witness_env b SLOT)" 1
    let_go a
    assert_status 0
    assert_one_line 'lost while the command was running'
    assert_equal "$(slots_taken)" 1
    assert_equal "$(holders_of job | cut -d: -f9)" "$b"
}

@test "--min-hold keeps only the slot of its run" {
    local a start
    start=$(boottime_ms)
    run --separate-stderr lock -S 2 --min-hold 3s job -- true
    assert_status 0
    assert_equal "$(holders_of job | cut -d: -f2,4)" ':residue1'
    hold a -S 2 job
    assert_equal "$(witness_env a SLOT)" 2
    run --separate-stderr lock -S 2 job -- true
    assert_status 75
    run --separate-stderr lock -w 20 -S 2 job -- "$WITNESS" --log "$ROOM/log"
    assert_status 0
    assert_between $(($(awk '$1 == "start" { print $2 }' "$ROOM/log") - start)) 2980 20000
    let_go a
    assert_no_keys_left
}

@test "after a lost reply, redislock holds one slot, not two" {
    local a cut
    proxy_start
    for cut in 0 1 30; do
        proxy_do next cut-after "$cut" s2c
        URL=$PROXY_URL run --separate-stderr lock -S 2 job -c \
            'redis-cli -s "$SOCK" zcard "lock:{lock:job}:holders"'
        assert_status 0
        assert_output 1
        assert_no_key "$(key_of holders job)"
    done
}
