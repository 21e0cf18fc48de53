#!/usr/bin/env bats
# 50 processes with random events use three locks. A checker then examines their log.
#
# REDISLOCK_SEED=N repeats the random choices of a run, but not its timing. REDISLOCK_RUNS=N makes it longer.
#
# no-asan, no-valkey: its many runs are expensive, and use the same code as the other suites in this folder.
# bats file_tags=no-asan,no-valkey

load ../lib/common
load ../lib/one_server

# check_log FILE: checks a log of the tool `crowd`, and prints each violation of these rules:
#
# exclusion  an exclusive job runs alone, and shared ones do not run at the same time as an exclusive one
# capacity   at most N slots are in use, and each of them once
# fences     fencing tokens are unique, and an exclusive job has a larger one than all jobs before it
# order      a job that was in the queue before another one arrived has the smaller fencing token
# ends       a job ends before the next one starts, and a killed one does nothing after that
# statuses   the exit status fits to what has happened to the process
check_log() {
    awk '
    function bad(what) { print "line " NR ": " what; wrong++ }
    # Compares a new job with those that run and were not killed. A killed one ends before the next one may start.
    function conflict(id, other, clash) {
        for (other in inside) {
            if (other == id || name[other] != name[id]) continue
            clash = mode[id] == "x" || mode[other] == "x"
            if (other in killed) { if (clash) overtaken[other] = id }
            else if (clash)
                bad(id " (" mode[id] ") begins beside " other " (" mode[other] ") on " name[id])
            else if (mode[id] != "s" && slot[id] == slot[other])
                bad(id " and " other " have slot " slot[id])
        }
    }
    function capacity(id, other, count) {
        if (mode[id] == "x" || mode[id] == "s") return
        for (other in inside)
            if (name[other] == name[id] && !(other in killed)) count++
        if (count > mode[id]) bad(count " inside " name[id] ", with " id)
        if (slot[id] < 1 || slot[id] > mode[id]) bad(id " has slot " slot[id])
    }
    $1 == "come" { name[$2] = $3; mode[$2] = $4; fate[$2] = $5; came[$2] = NR }
    $1 == "waits" && !($2 in waits) { waits[$2] = NR }
    $1 == "kill" { killed[$2] = NR }
    $1 == "start" {
        if ($2 in fence) bad($2 " begins twice")
        if ((name[$2], $3) in seen) bad("fence " $3 " twice: " seen[name[$2], $3] " and " $2)
        seen[name[$2], $3] = $2; fence[$2] = $3; slot[$2] = $4; starts++
        inside[$2] = 1
        conflict($2); capacity($2)
        if (mode[$2] == "x" && $3 <= highest[name[$2]]) bad("the fence of " $2 " does not rise")
        if ($3 > highest[name[$2]]) highest[name[$2]] = $3
    }
    $1 == "end" {
        if (!($2 in inside)) bad($2 " ends and has not begun")
        if ($2 in overtaken) bad($2 " was killed, and works on beside " overtaken[$2])
        delete inside[$2]
    }
    $1 == "gone" {
        if ($3 == 79 && fate[$2] != "stall") lost++
        allowed = ($2 in killed) ? "137 0 75" : "0"
        if (fate[$2] == "try" || fate[$2] == "late") allowed = "0 75"
        if (fate[$2] == "term") allowed = "0 143"
        if (fate[$2] == "int") allowed = "0 130"
        if ($3 != 79 && !((" " allowed " ") ~ (" " $3 " "))) bad($2 " (" fate[$2] ") ended with status " $3)
        if ($3 == 0 && !($2 in fence)) bad($2 " ended with status 0, but has not run")
        if (($2 in inside) && !($2 in killed) && $3 != 79) bad($2 " ended, but its job has not ended")
        delete inside[$2]
        fates[fate[$2] " " $3]++
    }
    END {
        for (a in waits) {
            if (!(a in fence)) continue
            for (b in fence)
                if (name[a] == name[b] && waits[a] < came[b]) {
                    pairs++
                    if (fence[a] > fence[b]) bad(a " was in the queue before " b ", but has the larger fence")
                }
        }
        if (lost > starts / 50) bad(lost " runs were lost")
        printf "%d runs, %d pairs in order, %d lost;", starts, pairs, lost
        for (what in fates) printf " %s: %d,", what, fates[what]
        print ""
        exit wrong > 0
    }' "$1"
}

# crowd_of RUNS SEED SECONDS: runs the tool `crowd`.
crowd_of() {
    # Under a sanitizer, 50 processes at the same time are too slow for a lease of one second.
    local contenders=50
    ! sanitized || contenders=10
    rm -f "$ROOM/crowd.log"
    "$REDISLOCK_TOOLS/crowd" --program "$REDISLOCK_BIN" --url "unix://$SOCK" --log "$ROOM/crowd.log" \
        --self "$REDISLOCK_TOOLS/crowd" --runs "$1" --seed "$2" --seconds "$3" --contenders "$contenders" 3>&- 4>&-
}

@test "50 processes that are killed, interrupted, frozen or late use three locks without a violation" {
    local seed=${REDISLOCK_SEED:-$((RANDOM * 32768 + RANDOM))} runs=2000
    ! sanitized || runs=500
    runs=${REDISLOCK_RUNS:-$runs}
    echo "REDISLOCK_SEED=$seed"
    crowd_of "$runs" "$seed" $((300 * (runs / 2000 + 1)))
    check_log "$ROOM/crowd.log"
    # Some processes are killed after their job has started and before it has written this.
    assert_between "$(grep -c ^start "$ROOM/crowd.log")" $((runs - runs / 50)) $((runs + 100))
    # Only keys of killed processes are left, and they expire.
    assert_all_expire
    wait_until 8000 only_states_after_next_run
}

# The next run removes the keys that killed processes have left.
only_states_after_next_run() {
    lock alone -- true && lock both -- true && lock -S 3 slots -- true &&
        ! rcli keys '*' | grep -v ':cancelled:' | grep -qv ':state$'
}

# --- The checker ---

# fails_on TEXT LINE...: asserts that check_log finds a violation in these lines, and that its message contains TEXT.
fails_on() {
    local text=$1
    shift
    printf '%s\n' "$@" >"$ROOM/made.log"
    run check_log "$ROOM/made.log"
    assert_status 1
    assert_line_output "$text"
}

@test "the checker finds overlaps, too many slots, and wrong fencing tokens, orders and exit statuses" {
    local two=('come 1 a x run' 'come 2 a x run')
    fails_on 'begins beside' "${two[@]}" 'start 1 10 0' 'start 2 11 0'
    fails_on 'begins beside' 'come 1 a s run' 'come 2 a x run' 'start 1 10 0' 'start 2 11 0'
    fails_on 'does not rise' "${two[@]}" 'start 1 10 0' 'end 1 10 0' 'start 2 9 0'
    fails_on 'fence 10 twice' "${two[@]}" 'start 1 10 0' 'end 1 10 0' 'start 2 10 0'
    fails_on 'larger fence' 'come 1 a x run' 'waits 1' 'come 2 a x try' 'start 2 10 0' 'end 2 10 0' 'start 1 11 0'
    fails_on 'have slot 1' 'come 1 a 2 run' 'come 2 a 2 run' 'start 1 10 1' 'start 2 11 1'
    fails_on '3 inside' 'come 1 a 2 run' 'come 2 a 2 run' 'come 3 a 2 run' 'start 1 10 1' 'start 2 11 2' 'start 3 12 1'
    fails_on 'works on beside' "${two[@]}" 'start 1 10 0' 'kill 1' 'start 2 11 0' 'end 1 10 0'
    fails_on 'has not ended' "${two[@]}" 'start 1 10 0' 'gone 1 0'
    fails_on 'status 69' "${two[@]}" 'gone 1 69'
    fails_on 'has not run' "${two[@]}" 'gone 1 0'
    printf '%s\n' "${two[@]}" 'start 1 10 0' 'kill 1' 'start 2 11 0' 'end 2 11 0' 'gone 1 137' 'gone 2 0' >"$ROOM/made.log"
    check_log "$ROOM/made.log"
}
