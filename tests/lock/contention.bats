#!/usr/bin/env bats
# Many processes that need the same lock at the same time.

load ../lib/common
load ../lib/one_server
load ../lib/locks

# contend NUMBER COMMAND...: starts COMMAND NUMBER times at the same time. The PIDs are in the array CONTENDERS.
contend() {
    local number=$1 contender
    shift
    CONTENDERS=()
    while ((number-- > 0)); do
        spawn contender "$@"
        CONTENDERS+=("$contender")
    done
}

# Waits until all contenders have ended, and adds their exit statuses to $ROOM/statuses.
contenders_end() {
    local contender
    for contender in "${CONTENDERS[@]}"; do
        wait_until 30000 process_gone "$contender"
        status=0
        wait "$contender" || status=$?
        printf '%s\n' "$status" >>"$ROOM/statuses"
    done
}

# assert_statuses 'COUNT STATUS COUNT STATUS…'
assert_statuses() {
    assert_equal "$(sort -n "$ROOM/statuses" | uniq -c | xargs)" "$1"
}

# Asserts that no two witnesses in the log overlap, and that the fencing tokens increase.
assert_in_order() {
    assert_no_overlap "$ROOM/log"
    awk '$1 == "start" { print $4 }' "$ROOM/log" >"$ROOM/fences"
    rises "$ROOM/fences"
}

# Runs $0 jobs, one after the other. Each of them waits for the lock.
ROUNDS='for round in $(seq "$0"); do
            "$REDISLOCK_BIN" "$@" -w inf job "$WITNESS" --log "$ROOM/log" --sleep 3 || exit
        done'

# laravel#50330
@test "20 processes with 3 jobs each run them one at a time, with increasing fencing tokens" {
    contend 20 sh -c "$ROUNDS" 3 -u "unix://$SOCK"
    contenders_end
    assert_statuses '20 0'
    assert_equal "$(grep -c ^start "$ROOM/log")" 60
    assert_in_order
    assert_equal "$(state_field runs job)" 60
    assert_no_keys_left
}

# Detects an overlap with flock, because the kernel releases that lock even if the process is killed.
ALONE='exec 9>>"$ROOM/alone"
       flock -n 9 || echo overlap >>"$ROOM/overlaps"
       echo "$REDISLOCK_FENCE" >>"$ROOM/fences"
       echo "$PPID" >"$ROOM/holder.new" && mv "$ROOM/holder.new" "$ROOM/holder"
       [ -e "$ROOM/enough" ] || exec sleep 30'

@test "if redislock is killed, the next waiter starts only after the job has ended" {
    local round holder
    contend 5 lock -t 2s -w inf job sh -c "$ALONE"
    for round in 1 2; do
        wait_until 10000 test -s "$ROOM/holder"
        holder=$(<"$ROOM/holder")
        rm "$ROOM/holder"
        [[ $round != 2 ]] || : >"$ROOM/enough" # the others finish by themselves
        kill -KILL "$holder"
    done
    contenders_end
    assert_statuses '3 0 2 137'
    [[ ! -e $ROOM/overlaps ]]
    assert_equal "$(wc -l <"$ROOM/fences")" 5
    rises "$ROOM/fences"
}
