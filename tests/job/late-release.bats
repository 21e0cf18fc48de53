#!/usr/bin/env bats
# A run that follows a script with --attach before its lock is released. The tests freeze the background process, so the
# release comes only when they allow it.

load ../lib/common
load ../lib/locks
load ../lib/page
load ../lib/scripts
load ../lib/servers

WAITS='waiting up to 1s for the release after a script that has ended on this host$'

# VIA: a command that starts redislock for the next run.
setup() {
    common_setup
    redis_start main --tcp
    scripts_setup
    hide_test_variables
    cd "$ROOM" || return
    NAME=late-$$ # other tests on this host would find our scripts under a common name
    STALL=$REDISLOCK_TOOLS/stall VIA=()
    export REDISLOCK_TTL=10m
}

# attached VAR [OPTION]...: starts a process that stands for a script, and attaches the lock to it.
attached() {
    spawn "$1" sleep 600
    "$REDISLOCK_BIN" --attach="${!1}" "${@:2}" "$NAME"
}

# freeze_releases, thaw_releases: for all background processes of the test.
freeze_releases() {
    local pid
    mapfile -t FROZEN < <(background_processes)
    ((${#FROZEN[@]} > 0)) || fail 'there is no background process'
    for pid in "${FROZEN[@]}"; do
        freeze "$pid"
    done
}

thaw_releases() {
    kill -CONT "${FROZEN[@]}"
}

# ended_script [OPTION]...: leaves a script ($script) that has ended, and whose lock is not released.
ended_script() {
    attached script "$@"
    freeze_releases
    process_end "$script" KILL
}

# Deletes the lock. Also disconnects its holder, which would otherwise get time to restore it.
lose_lock() {
    rcli client kill type pubsub >/dev/null
    rcli flushall >/dev/null
}

# begin_wait ARG...: starts a run, and returns when the server has answered it. Its message about the wait hangs until
# end_wait, so the test need not be faster than the limit of a second.
begin_wait() {
    "$STALL" 2 hangs true || skip 'optional: this system has no seccomp filters with a listener'
    : >hangs
    rcli config resetstat >/dev/null
    spawn next "${VIA[@]}" "$STALL" 2 hangs "$REDISLOCK_BIN" -v "$@"
    wait_until 10000 calls_reach evalsha 1
}

end_wait() {
    rm hangs
    reap next
}

# follows ARG...: like begin_wait and end_wait, with the release of one script between them.
follows() {
    local left=$((${#FROZEN[@]} - 1))
    begin_wait "$@"
    thaw_releases
    wait_until 10000 background_processes_are "$left"
    end_wait
}

assert_skips() {
    local skips
    skips=$(state_field skips "$NAME")
    assert_equal "${skips:-0}" "$1"
}

# assert_starts [OPTION]...: asserts that a run starts its job after the late release, and does not count as skipped.
assert_starts() {
    follows "$@" "$NAME" -- echo ran
    assert_status 0
    assert_output ran
    assert_skips 0
}

# assert_without_wait STATUS REQUESTS [OPTION]...: asserts the result of a run, which must not wait.
assert_without_wait() {
    rcli config resetstat >/dev/null
    run --separate-stderr "${VIA[@]}" "$REDISLOCK_BIN" -v "${@:3}" "$NAME" -- true
    assert_status "$1"
    refute_line_stderr "$WAITS"
    assert_equal "$(calls evalsha)" "$2"
}

# --- The rule ---

@test "a command starts after the late release of a script, with the usual events" {
    script_of script <<<"'$REDISLOCK_BIN' --attach $NAME || exit; stay"
    run_script one dash
    freeze_releases
    go "$one"
    reap_quiet one
    assert_starts --status-fd 5 5>events
    assert_equal "$(cut -d'"' -f4 events | grep -vx extended | xargs)" 'acquired started exited released ended'
}

@test "--attach gets the lock after the late release" {
    ended_script
    spawn other sleep 600
    follows --attach="$other" "$NAME"
    assert_status 0
    assert_equal "$(holder_field pid "lock:$NAME")" "$other"
    assert_skips 0
}

@test "--acquire gets the lock after the late release" {
    ended_script
    follows --acquire "$NAME"
    assert_status 0
    assert_output "$(rcli get "lock:$NAME")"
    assert_skips 0
}

@test "a run starts after the late release of a shared lock, and a shared run after that of an exclusive lock" {
    ended_script -s
    assert_starts
    ended_script
    assert_starts -s
}

# The kernel returns the oldest announcement first, so the order of the calls matters too.
@test "a run gets the slot of an ended script, wherever its PID lies among those of the running ones" {
    local order ended pids pid number
    for order in '0 1 2' '2 1 0' '1 2 0'; do
        for ended in 0 1 2; do
            echo "# attached in the order $order; number $ended ends" # shown after a failure
            pids=()
            for number in 0 1 2; do
                spawn pid sleep 600
                pids+=("$pid")
            done
            for number in $order; do
                "$REDISLOCK_BIN" --attach="${pids[number]}" -S 3 "$NAME"
            done
            freeze_releases
            process_end "${pids[ended]}" KILL
            assert_starts -S 3
            for pid in "${pids[@]}"; do
                process_end "$pid" KILL
            done
            wait_until 10000 background_processes_are 0
        done
    done
}

@test "a run starts after the late release on a quorum" {
    servers_start 3
    redis_use s1
    REDISLOCK_URL=$URLS
    ended_script
    assert_starts
}

@test "a run starts after the late release of a script that is a zombie" {
    spawn parent dash -c 'sleep 600 & echo $! >zombie; exec sleep 600' # it does not reap its child
    wait_until 10000 grep -qx sleep "/proc/$parent/comm"
    "$REDISLOCK_BIN" --attach="$(<zombie)" "$NAME"
    freeze_releases
    kill -KILL "$(<zombie)"
    wait_until 10000 grep -q '^State:.Z' "/proc/$(<zombie)/status"
    assert_starts
}

# as_other_user [COMMAND]...: the next runs are those of an ordinary user. COMMAND comes before the change of the user.
as_other_user() {
    share_programs
    install -m 755 "$STALL" "$SHARED"
    STALL=$SHARED/stall REDISLOCK_BIN=$SHARED/redislock REDISLOCK_URL=redis://127.0.0.1:$(redis_port)
    VIA=("$@" setpriv --reuid 65534 --regid 65534 --clear-groups)
}

@test "a run of another user starts after the late release" {
    need_root 'to be two users'
    ended_script
    as_other_user
    assert_starts
}

@test "with hidepid, another user waits for a script only when it has ended" {
    need_namespaces 'to mount /proc'
    not_sanitized 'sanitizers must read /proc'
    attached script
    freeze_releases
    as_other_user unshare --mount sh -c 'mount -t proc -o hidepid=2 proc /proc && exec "$@"' -
    assert_without_wait 75 1
    rcli hdel "$(state_key "$NAME")" skips
    process_end "$script" KILL
    assert_starts
}

@test "a run in a container starts after the late release, and a run outside does not wait for it" {
    need_namespaces 'for a container'
    spawn container unshare --pid --fork --mount-proc --kill-child sh -c 'echo ready; exec sleep 600'
    wait_for_line container.out '^ready'
    local inside=(nsenter --target "$(xargs <"/proc/$container/task/$container/children")" --pid --mount --wd="$ROOM")
    mkfifo gate
    spawn one "${inside[@]}" dash -c '"$0" --attach "$1" || exit; echo locked; read -r _ <gate' "$REDISLOCK_BIN" "$NAME"
    wait_for_line one.out '^locked'
    freeze_releases
    echo go >gate
    reap_quiet one
    assert_without_wait 75 1
    rcli hdel "$(state_key "$NAME")" skips
    VIA=("${inside[@]}")
    assert_starts
}

@test "--min-hold and another --slots still refuse a run" {
    ended_script --min-hold 10m
    follows "$NAME" -- echo ran
    assert_status 75
    assert_no_output
    assert_line_stderr 'held until the end of --min-hold'
    assert_skips 1

    lose_lock
    ended_script -S 2
    assert_without_wait 78 1 -S 3
}

# --- The wait ---

@test "without a release, a run is refused after a second, and counts as one skipped run" {
    local began_ms
    ended_script
    rcli config resetstat >/dev/null
    began_ms=$(boottime_ms)
    run -75 --separate-stderr lock --status-fd 5 "$NAME" -- true 5>events
    (($(boottime_ms) - began_ms >= 1000)) || fail 'the run has not waited for a second'
    assert_one_line "held by [^ ]+ \(pid $script, [^;]*$"
    assert_equal "$(cut -d'"' -f4 events | xargs)" 'held ended'
    assert_equal "$(calls evalsha)" 2
    assert_skips 1
}

@test "with -v, a run reports the wait in one line" {
    ended_script
    run -75 --separate-stderr lock -v "$NAME" -- true
    assert_equal "$(grep -c "^redislock: $NAME: $WAITS" <<<"$stderr")" 1
}

@test "a signal ends the wait without a second request, even if the lock is free by then" {
    ended_script
    begin_wait "$NAME" -- echo ran
    lose_lock
    rcli config resetstat >/dev/null
    kill -TERM "$next"
    end_wait
    assert_status 143
    assert_no_output
    assert_line_stderr 'stopped by signal 15'
    assert_equal "$(calls evalsha)" 0
    assert_skips 0
}

@test "if the server fails during the wait, --on-error run does not start the job" {
    ended_script
    begin_wait --on-error run --connect-timeout 2s "$NAME" -- echo ran
    redis_stop
    end_wait
    assert_status 69
    assert_no_output
    assert_line_stderr 'not running the command, because another run held the lock'
}

# --- Runs that do not wait ---

@test "a run does not wait for an ended script if the lock is free, or if the server is down" {
    "$REDISLOCK_BIN" "$NAME" -- true # loads the scripts
    ended_script
    lose_lock
    assert_without_wait 0 2 # one is the release
    assert_skips 0
    assert_without_wait 69 0 -u "unix://$ROOM/down" --connect-timeout 100ms
}

@test "a run is refused with one request if the script still runs, and only a script with another lock has ended" {
    attached running
    NAME=other-$NAME ended_script
    assert_without_wait 75 1
    assert_skips 1
}

@test "a run does not wait for an ended script if another exclusive holder of this host or another program has the lock" {
    ended_script
    lose_lock
    "$REDISLOCK_BIN" --acquire "$NAME"
    assert_without_wait 75 2
    assert_skips 1
    plain_take main "$NAME"
    assert_without_wait 75 2
    assert_skips 2
}

@test "a holder with an impossible PID is not taken for the ended script" {
    local fields pid
    ended_script
    IFS=: read -ra fields <<<"$(rcli get "lock:$NAME")"
    for pid in 0 $((script + (1 << 32))); do
        fields[8]=$pid
        plain_take main "$NAME" "$(IFS=: && echo "${fields[*]}")"
        assert_without_wait 75 2
    done
}

@test "a refusal by an exclusive holder of another host is final, even if it has the PID of the ended script" {
    local fields
    ended_script
    IFS=: read -ra fields <<<"$(rcli get "lock:$NAME")"
    fields[6]=other-host
    plain_take main "$NAME" "$(IFS=: && echo "${fields[*]}")"
    assert_without_wait 75 1
    assert_line_stderr "held by other-host \(pid $script, "
}

@test "a run with -w waits in the queue instead" {
    ended_script
    spawn next lock -v -w 10m "$NAME" -- true
    wait_until 10000 queue_length_is "$NAME" 1
    thaw_releases
    reap next
    assert_status 0
    refute_line_stderr "$WAITS"
}

# The kernel removes a record lock when the last thread has ended.
threads_are_gone() {
    ! grep -qs '^Threads:.[2-9]' "/proc/$1/status"
}

@test "a run does not wait for a background process that was killed" {
    ended_script
    process_end "${FROZEN[0]}" KILL
    wait_until 10000 threads_are_gone "${FROZEN[0]}"
    assert_without_wait 75 1
}

# --- The file with the announcements ---

@test "the job does not inherit the file" {
    ended_script
    lose_lock
    run -0 lock "$NAME" -- sh -c 'ls -l /proc/$$/fd'
    assert_line_output ' 0 -> /dev/null$'
    refute_line_in "$output" 'pid:\['
}

# Asserts that behind VIA, --attach does not announce its script, and a run does not wait. Neither prints an extra message.
assert_works_without_announcements() {
    spawn script sleep 600
    run -0 "${VIA[@]}" "$REDISLOCK_BIN" --attach="$script" "$NAME"
    assert_no_output
    freeze_releases
    process_end "$script" KILL
    run -75 --separate-stderr lock -v "$NAME" -- true
    refute_line_stderr "$WAITS"
    thaw_releases
    wait_until 10000 background_processes_are 0
    assert_no_key "lock:$NAME"

    ended_script
    assert_without_wait 75 1
    run -75 --separate-stderr "${VIA[@]}" "$REDISLOCK_BIN" "$NAME" -- true
    assert_one_line 'held by'
    assert_skips 3
}

@test "without record locks, a run is refused at once, and nothing else is printed" {
    VIA=("$REDISLOCK_TOOLS/sandbox" no-record-locks)
    "${VIA[@]}" true || skip 'optional: this system has no seccomp filters'
    assert_works_without_announcements
}

@test "without /proc, a run is refused at once, and nothing else is printed" {
    need_namespaces 'to hide /proc'
    not_sanitized 'sanitizers must read /proc'
    VIA=(unshare --mount sh -c 'mount -t tmpfs none /proc && exec "$@"' -)
    assert_works_without_announcements
}

# --- Traps and the subshell of redislock-recipes(7) ---

# subshell_script SED-COMMAND: writes the example with this change to ./script. Its step fails, and ./undo prints 75 if
# the lock is held, or else 0.
subshell_script() {
    home_make
    at_home
    printf '%s\n' '#!/bin/sh' 'exit 3' >critical.sh
    printf '%s\n' '#!/bin/sh' "redislock --status $NAME >/dev/null" 'echo "undo $?"' >undo
    chmod +x critical.sh undo
    example attach-subshell | sed -e "s/ export / $NAME /" -e "$1" >script
}

@test "a trap inside the subshell runs under the lock, and not after a refusal" {
    subshell_script 's/|| exit;/& trap .\/undo "$1";/'
    local line
    for line in 'dash script EXIT' 'bash script EXIT' 'bash script ERR'; do
        run -3 --separate-stderr sh -c "$line"
        assert_output 'undo 75'
        wait_until 10000 key_absent "lock:$NAME"
        plain_take main "$NAME"
        run -75 --separate-stderr sh -c "$line"
        assert_no_output
        lose_lock
    done
}

@test "a trap of the script runs without the lock, and also after a refusal" {
    subshell_script "1i trap 'redislock -w 10s $NAME -- echo the lock was free' ERR"
    run -3 --separate-stderr bash script
    assert_output 'the lock was free'
    sed -i "1c trap ./undo ERR" script
    plain_take main "$NAME"
    run -75 --separate-stderr bash script
    assert_output 'undo 75'
}
