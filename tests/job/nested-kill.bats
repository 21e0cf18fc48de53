#!/usr/bin/env bats
# The outer one of two nested runs is killed. Only the watchdog process of the inner run can find the inner job.

load ../lib/common
load ../lib/one_server
load ../lib/job
load ../lib/workers

setup() {
    one_server_setup
    workers_setup
    mkfifo go
    export REDISLOCK_URL=unix://$SOCK
}

# The inner watchdog process is frozen, so that the outer one finds it first. A third run adopts both, because Linux would
# continue an orphan whose new parent has another session. That run ends when no process is left.
@test "if the outer run is killed after TERM, the cleanup of the inner job and both watchdog processes end" {
    local outer inner
    cat >job.sh <<'SH'
trap 'read -r line <go; setsid ./worker cleanup' TERM
echo "ready $PPID" >inner
sleep 99 & wait
SH
    spawn top lock --wait-descendants top -- "$REDISLOCK_BIN" outer -c \
        'echo "ready $PPID" >outer; "$REDISLOCK_BIN" inner -- sh job.sh; true'
    started outer inner
    outer=$(pid_of outer) inner=$(pid_of inner)
    end_command "$outer" kill -TERM "$outer"
    echo >go
    started cleanup
    freeze "$outer"
    freeze "$inner"
    freeze "$(watchdog_of "$inner")"
    process_end "$inner" KILL
    wait_until 5000 grep -qx "PPid:.$outer" "/proc/$(pid_of cleanup)/status"
    kill -KILL "$outer"
    reap top
    assert_no_process "$(pid_of cleanup)"
}

@test "a program of the job that is only named like a watchdog process ends" {
    cp "$WITNESS" redislock-guard
    spawn job lock k -c 'setsid ./redislock-guard --out step --signals inf; true'
    started step
    kill_redislock "$job"
    assert_no_process "$(pid_of step)"
}
