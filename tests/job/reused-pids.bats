#!/usr/bin/env bats
# The number of an ended command or script means nothing, because Linux gives it to another process.

load ../lib/common
load ../lib/one_server
load ../lib/workers

setup() {
    one_server_setup
    need_namespaces 'to choose PIDs'
    workers_setup
    export REDISLOCK_URL=unix://$SOCK
    cat >functions <<'SH'
wait_for() { i=0; until "$@"; do [ $((i += 1)) -lt 1000 ] || exit 9; sleep 0.02; done; }
is_gone() { [ ! -e "/proc/$1" ]; }
is_free() { "$REDISLOCK_BIN" --status k >/dev/null; }

# start_as PID COMMAND...: starts COMMAND with this PID, which saves the wait for the PIDs to wrap around.
start_as() {
    wait_for is_gone "$1"
    echo $(($1 - 1)) >/proc/sys/kernel/ns_last_pid
    "${@:2}" &
    [ $! = "$1" ] || exit 8
}
SH
}

# in_namespace ARG... <<SCRIPT: runs a bash script as the first process of a PID namespace.
in_namespace() {
    cat functions - >inside
    run unshare --pid --fork --mount-proc --kill-child bash inside "$@"
}

@test "with --wait-descendants, an orphan with the PID of the command does not replace its status" {
    cat functions - >parent <<'SH'
start_as "$1" sh -c 'until [ -e orphaned ]; do sleep 0.02; done'
SH
    cat functions - >background <<'SH'
bash parent "$1" && touch orphaned && wait_for is_gone "$1" && echo reaped
SH
    in_namespace <<'SH'
"$REDISLOCK_BIN" --wait-descendants k -c 'setsid -f bash background $$; exit 3'
echo "status $?"
SH
    assert_output $'reaped\nstatus 3'
}

# assert_stranger_is_spared SHELL <<STEPS: --attach stops a script that SHELL runs, but its programs `quick` and `slow`
# continue. STEPS start a process that writes its PID to the file `stranger`. Asserts that it is no part of the job.
assert_stranger_is_spared() {
    printf '%s\n' '"$REDISLOCK_BIN" --attach -t 200 -k 60 --max-runtime 2s k || exit' \
        'echo $$ >number; setsid ./worker quick & setsid ./worker slow; exit' >script
    in_namespace "$1" "$(cat)" <<'SH'
pid_of() { sed -n 's/^ready //p' "$1"; }
$1 script
wait_for grep -qs '^signal TERM' slow
sleep 1 # the background process replaces its watchdog process, which takes a PID
eval "$2"
wait_for test -s stranger
kill -ALRM "$(pid_of slow)"
wait_for is_free
kill -0 "$(<stranger)" && echo alive
SH
    assert_line_output '^alive$'
}

@test "--attach -k spares a stranger that gets the PID of the script and leads a group" {
    assert_stranger_is_spared 'setsid sh' <<'SH'
kill -ALRM "$(pid_of quick)"
start_as "$(<number)" setsid sh -c 'echo $$ >stranger; exec sleep 100'
SH
}

@test "--attach -k spares the orphan of such a stranger" {
    assert_stranger_is_spared sh <<'SH'
kill -ALRM "$(pid_of quick)"
start_as "$(<number)" setsid sh -c 'sleep 100 & echo $! >stranger'
SH
}

@test "--attach -k spares a stranger that gets the PID of a program between two searches" {
    assert_stranger_is_spared sh <<'SH'
background=$(pgrep -x redislock)
kill -STOP "$background"
kill -ALRM "$(pid_of quick)"
start_as "$(pid_of quick)" setsid sh -c 'echo $$ >stranger; exec sleep 100'
wait_for test -s stranger
kill -CONT "$background"
SH
}

# timing: the background process must be suspended within the grace period.
# bats test_tags=timing
@test "the watchdog process of --attach -k spares a stranger's group with the number of the script" {
    # The script still lives when the watchdog process is replaced, but never leads a group.
    echo 'trap "sleep 1; exit" TERM; "$REDISLOCK_BIN" --attach -t 200 -k 3 --max-runtime 2s k || exit
        echo $$ >number; ./worker slow & wait' >script
    in_namespace <<'SH'
sh script
background=$(pgrep -x redislock) && watchdog=$(pgrep -x redislock-guard) || exit
kill -STOP "$background"
start_as "$(<number)" setsid sh -c 'sleep 100 & echo $! >stranger'
wait $!
kill -KILL "$background"
wait_for is_gone "$watchdog"
wait_for is_gone "$(sed -n 's/^ready //p' slow)"
kill -0 "$(<stranger)" && echo alive
SH
    assert_line_output '^alive$'
}
