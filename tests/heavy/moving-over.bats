#!/usr/bin/env bats
# REPLACING FLOCK in redislock-recipes(7). Each redislock command must run the job, wait or give up as the page says.
# The commands of flock(1) run, too, and must do the same.

load ../lib/common
load ../lib/locks
load ../lib/page

setup() {
    common_setup
    redis_start
    home_make
    at_home
    # The job records that it has run, and exits 3.
    printf '%s\n' '#!/bin/sh' 'echo ran >>ran.report.sh' 'exit 3' >report.sh
    printf '#!/bin/sh\n' >collect.sh
    chmod +x report.sh collect.sh
}

# pairs NAME PEER: reads a table of the page into THEIRS (the commands of PEER) and OURS (those of redislock).
pairs() {
    mapfile -t THEIRS < <(example "$1" | awk 'NR % 3 == 1')
    mapfile -t OURS < <(example "$1" | awk 'NR % 3 == 2')
    assert_equal "$(example "$1" | awk 'NR % 3 == 0' | tr -d '\n')" ''
    assert_equal "${#THEIRS[@]}" "${#OURS[@]}"
    local line
    for line in "${THEIRS[@]}"; do
        [[ $line == *"$2 "* && $line != *redislock* ]] || fail "not a line of $2: $line"
    done
}

# ends LINE [SECONDS]: runs a command and sets OUTCOME to its status, followed by ", with a message" if it printed a message,
# or to "waits" if it is still running after SECONDS.
ends() {
    run --separate-stderr timeout "${2:-2}" sh -c "${1//\/run\/lock\/report/$ROOM/report.lock}"
    OUTCOME=$status${stderr:+, with a message}
    [[ $status != 124 ]] || OUTCOME=waits
}

# free LINE [OUTCOME]: asserts that the command runs the job once and passes its status on.
free() {
    rm -f ran.report.sh
    ends "$1" 20
    assert_equal "$OUTCOME" "${2:-3}"
    assert_equal "$(cat ran.report.sh)" ran
}

# keeps_out LINE OUTCOME [SECONDS]: asserts that the command ends with OUTCOME and does not run the job.
keeps_out() {
    rm -f ran.report.sh
    ends "$1" "${3:-20}"
    [[ ! -e ran.report.sh ]] || fail "it ran: $1"
    assert_equal "$OUTCOME" "$2"
}

@test "each flock command and its replacement do the same, whether the lock is free or held" {
    pairs from-flock flock
    local number
    for number in "${!THEIRS[@]}"; do
        free "${THEIRS[number]}"
        free "${OURS[number]}"
    done
    hold holder report
    exec 8>"$ROOM/report.lock"
    flock 8
    for number in "${!THEIRS[@]}"; do
        rm -f ran.report.sh
        ends "${THEIRS[number]}"
        keeps_out "${OURS[number]}" "$OUTCOME" 2
    done
    exec 8>&-
    let_go holder
    # The shared commands also run while another shared holder runs.
    hold holder -s report
    free "$(printf '%s\n' "${OURS[@]}" | grep -- ' -s ')"
}

@test "the replacement of flock runs a short job on each host in turn, unless it has --once" {
    pairs from-flock flock
    free "${OURS[1]}"
    free "${OURS[1]}"
    sed -i 's/^exit 3/exit 0/' report.sh
    free "${OURS[1]/redislock/redislock --once 6h}" 0
    keeps_out "${OURS[1]/redislock/redislock --once 6h}" 0
}

@test "flock in a script and its replacement lock the rest of the script, or end it with 1" {
    pairs from-flock-script flock
    local line
    for line in "${THEIRS[0]}" "${OURS[0]}"; do
        free "$line; ./report.sh"
    done
    wait_until 2000 key_absent lock:report # the background process notices the end of the script
    hold holder report
    exec 8>"$ROOM/report.lock"
    flock 8
    for line in "${THEIRS[0]}" "${OURS[0]}"; do
        keeps_out "$line; ./report.sh" 1
    done
    exec 8>&-
    let_go holder
}

@test "the formatted page contains the examples as they are run" {
    need mandoc
    mandoc -Tascii "$ROOT/man/redislock-recipes.7" | sed 's/.\x08//g; s/^ *//' | sort -u >"$ROOM/page"
    local name
    while IFS= read -r name; do
        example "$name"
    done < <(examples) | sed 's/^ *//' | sort -u >"$ROOM/examples"
    run comm -23 "$ROOM/examples" "$ROOM/page"
    assert_output ''
}
