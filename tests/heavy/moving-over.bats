#!/usr/bin/env bats
# The tables of "MOVING OVER" in redislock-recipes(7). Each redislock command must run the job, wait or give up as the
# page says. The commands of flock(1) and etcdctl run, too, and must do the same.

load ../lib/common
load ../lib/locks
load ../lib/page

setup() {
    common_setup
    redis_start
    home_make
    at_home
    # The job records that it has run, and exits 3.
    printf '%s\n' '#!/bin/sh' 'echo ran >>ran.report.sh' 'env >environment' 'cat >stdin' \
        'until [ ! -e wait.report.sh ]; do sleep 0.05; done' 'exit 3' >report.sh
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
# or to "waits" if it is still running after SECONDS. A wait of ten seconds is shortened.
ends() {
    local line=${1//-w 10 /-w 0.3 }
    run --separate-stderr timeout "${2:-2}" sh -c "${line//\/run\/lock\/report/$ROOM/report.lock}"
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

# --- etcd ---

etcd_answers() {
    ! process_gone "$etcd" && etcdctl endpoint health
}

# Starts a server for etcdctl on a random port. If another program uses the port, it tries the next one.
etcd_start() {
    local try port peer
    need etcd etcdctl
    for ((try = 0; try < 10; try++)); do
        port=$((20000 + RANDOM % 6000 * 2))
        peer=http://127.0.0.1:$((port + 1))
        export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=http://127.0.0.1:$port
        spawn etcd etcd --name alone --data-dir "$ROOM/etcd" --listen-client-urls "$ETCDCTL_ENDPOINTS" \
            --advertise-client-urls "$ETCDCTL_ENDPOINTS" --listen-peer-urls "$peer" \
            --initial-advertise-peer-urls "$peer" --initial-cluster "alone=$peer"
        ! wait_until 10000 etcd_answers || return 0
    done
    fail "etcd does not start: $(cat "$ROOM/etcd.err")"
}

# of_environment NAME: prints a variable from the environment of the job.
of_environment() {
    sed -n "s/^$1=//p" environment
}

# runs_twice LINE OUTCOME KEY FENCE: asserts that the command runs the job twice, that the variable KEY contains the
# name of the lock, and that the variable FENCE increases.
runs_twice() {
    free "$1" "$2"
    [[ $(of_environment "$3") == *report* ]]
    of_environment "$4" >fences
    free "$1" "$2"
    of_environment "$4" >>fences
    assert_equal "$(wc -l <fences)" 2
    rises fences
}

@test "each command of etcdctl lock and its replacement run, wait and number their holders" {
    etcd_start
    pairs from-etcdctl 'etcdctl lock'
    assert_equal "${#THEIRS[@]}" 2
    local number status_of_job=3
    [[ $(etcdctl version) != *' 3.4'* ]] || status_of_job=1 # this version does not pass the status on
    for number in 0 1; do
        runs_twice "${THEIRS[number]}" "$status_of_job, with a message" ETCD_LOCK_KEY ETCD_LOCK_REV
        runs_twice "${OURS[number]}" 3 REDISLOCK_LOCK_KEY REDISLOCK_FENCE
    done

    : >wait.report.sh
    spawn theirs sh -c "${THEIRS[1]}"
    wait_until 5000 test -s ran.report.sh
    run -0 etcdctl lease timetolive "$(etcdctl lease list | tail -n 1)"
    [[ $output == *'granted with TTL(30s)'* ]]
    rm ran.report.sh
    spawn ours sh -c "${OURS[1]}"
    wait_until 5000 test -s ran.report.sh
    assert_between "$(rcli pttl lock:report)" 20000 30000
    for number in 0 1; do
        keeps_out "${THEIRS[number]}" waits 0.9
        keeps_out "${OURS[number]}" waits 0.9
    done
    rm wait.report.sh
    reap theirs
    assert_status "$status_of_job"
    reap ours
    assert_status 3
}

@test "etcdctl lock and redislock differ in their options, stdin and SIGTERM, as the page says" {
    etcd_start
    echo input >"$ROOM/input"
    etcdctl lock report ./report.sh <"$ROOM/input" || true
    [[ ! -s stdin ]]
    redislock report -- ./report.sh <"$ROOM/input" || true
    assert_equal "$(cat stdin)" input
    # etcdctl uses words that look like options itself. redislock passes them to the command.
    run etcdctl lock report sh -c 'exit 0'
    assert_status 1
    run redislock report sh -c 'exit 0'
    assert_status 0
    # After SIGTERM, etcdctl waits for the end of the command. redislock ends it.
    : >wait.report.sh
    rm -f ran.report.sh
    spawn theirs etcdctl lock report ./report.sh
    wait_until 5000 test -s ran.report.sh
    kill -TERM "$theirs"
    if wait_until 700 process_gone "$theirs" 2>/dev/null; then fail 'etcdctl has left its command'; fi
    rm ran.report.sh
    spawn ours redislock report -- ./report.sh
    wait_until 5000 test -s ran.report.sh
    kill -TERM "$ours"
    reap ours
    assert_status 143
    rm wait.report.sh
    reap theirs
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
