#!/usr/bin/env bats
# The table under SIGNALS in redislock(1): what happens to the rest of the job, depending on how the command ends.

load ../lib/common
load ../lib/one_server
load ../lib/job
load ../lib/workers

# Each row is a process, and each column an end of the command. The process is `free` if it continues without the lock
# and without TERM. Otherwise it keeps the lock, and gets TERM once (`term`) or not at all (`wait`).
#
# INT stands for all forwarded signals except TERM. `only` is TERM with --forward command.
TABLE='
process     itself INT  TERM only killed killed-k stopped started_with
program     free   term term term term   term     term    start $worker
grouped     free   term term term term   term     term    start $launch --group -- $worker
orphan      free   term term term term   term     term    (start $worker)
no-int      free   term term term term   term     term    start $launch --ignore INT -- $worker
ampersand   free   term term term free   free     term    $worker &
no-int-quit free   term term term free   free     term    start $launch --ignore INT --ignore QUIT -- $worker
no-stdin    free   term term term free   free     term    start $worker </dev/null
nohup       free   term term term free   free     term    start nohup $worker
nohup-child free   term term term free   free     term    start nohup sh -c "trap : INT TERM; $launch -- $worker; :"
setsid      free   wait wait wait free   free     term    setsid $worker &
deep-setsid free   wait wait wait wait   term     term    start sh -c "trap : INT TERM; setsid $worker; :"
service     free   free term free free   free     term    (start nohup $worker)
its-child   free   free term free free   free     term    (start nohup sh -c "trap : INT TERM; $launch -- $worker; :")
own-group   free   free free free free   free     term    (start $launch --group -- nohup $worker)
daemon      free   free free free free   free     term    setsid -f $worker
'

setup() {
    one_server_setup
    workers_setup
    mkfifo go
    export REDISLOCK_KILL_AFTER=300ms
}

# processes COLUMN REGEX: prints the processes whose result in this column matches.
processes() {
    awk -v name="$1" -v result="^($2)\$" '
        $1 == "process" { for (i = 2; i <= NF; i++) if ($i == name) column = i; next }
        NF && $column ~ result { print $1 }' <<<"$TABLE"
}

# Prints a script that starts all processes, and exits with the status that it reads from `go`. Unlike a plain `&`,
# `start` changes neither the signals nor stdin.
script() {
    local name line
    echo 'launch=./launch; start() { { $launch -- "$@" <&5 & } 5<&0; }'
    while read -r name _ _ _ _ _ _ _ line; do
        [[ -z $name || $name == process ]] || echo "worker='./worker $name'; $line"
    done <<<"$TABLE"
    echo 'echo ready $$ >command; read status <go; exit $status'
}

# start_table [OPTION...]
start_table() {
    ln -s "$REDISLOCK_TOOLS/launch" .
    script >script.sh
    spawn job sh -c 'exec "$@" </dev/zero' - "$REDISLOCK_BIN" -u "unix://$SOCK" "$@" k -- sh script.sh
    # shellcheck disable=SC2046 # one word for each process
    started command $(processes itself '.*')
}

# assert_column COLUMN STATUS
assert_column() {
    local name
    for name in $(processes "$1" term); do
        wait_for_line "$name" '^signal TERM'
    done
    [[ $1 == itself || $1 == stopped ]] || wait_for_line job.err 'holding the lock until'
    for name in $(processes "$1" 'term|wait'); do
        [[ $1 == stopped ]] || grep -qF "($(pid_of "$name"))" job.err || fail "$name does not keep the lock"
        assert_process "$job"
        finish "$name"
    done
    reap job
    assert_status "$2"
    assert_no_key lock:k
    for name in $(processes "$1" term); do
        assert_terms "$name" 1
    done
    for name in $(processes "$1" 'free|wait'); do
        assert_terms "$name" 0
    done
    for name in $(processes "$1" free); do
        assert_process "$(pid_of "$name")"
    done
}

# --- The columns ---

@test "everything continues if the command ends by itself, even with status 130" {
    start_table
    echo 130 >go
    assert_column itself 130
}

@test "services continue after a forwarded INT, and the message explains setsid" {
    start_table
    kill -INT "$job"
    assert_column INT 130
    assert_line_stderr "; use 'setsid -f' for a service, and --wait-descendants for workers\$"
}

@test "services continue after a forwarded HUP, also in the foreground" {
    start_table --foreground
    kill -HUP "$job"
    assert_column INT 129
}

@test "a service keeps the lock only if the forwarded TERM has reached it" {
    start_table
    kill -TERM "$job"
    assert_column TERM 143
}

@test "with --forward command, TERM does not reach services" {
    start_table --forward command
    kill -TERM "$job"
    assert_column only 143
}

@test "a killed command leaves only services and background processes" {
    start_table
    kill -KILL "$(pid_of command)"
    assert_column killed 137
    assert_equal "${#stderr_lines[@]}" 2
    assert_line_stderr 'the command was killed by signal 9'
    assert_line_stderr '; send TERM to redislock to stop them'
}

@test "status 143 counts as a killed command, also in the foreground" {
    start_table --foreground
    echo 143 >go
    assert_column killed 143
}

@test "status 137 counts as a killed command, and -k sends TERM at once" {
    start_table -t 10m -k 1m
    echo 137 >go
    assert_column killed-k 137
}

# timing: all processes must have started before the time limit.
# bats test_tags=timing
@test "--max-runtime stops services too" {
    start_table -t 10m -k 1m --max-runtime "$(lease 3000)"
    assert_column stopped 124
}

# --- Services ---

@test "a service that the trap of the command leaves continues, even if a program has survived the signal" {
    spawn job lock k -c 'trap "nohup ./worker service & read _ <go; exit 3" TERM; ./worker slow & wait'
    started slow
    kill -TERM "$job"
    started service
    echo >go
    wait_for_line job.err "too: witness \\($(pid_of slow)\\);"
    finish slow
    reap job
    assert_status 3
    assert_terms service 0
}

# timing: nohup must take effect within a quarter of a second.
# bats test_tags=timing
@test "a service continues if the trap exits before nohup has taken effect" {
    unset REDISLOCK_KILL_AFTER
    spawn job lock k -c 'trap "(sleep 0.02; exec nohup ./worker service) & exit 3" TERM; echo ready >up; read _ <go'
    started up
    kill -TERM "$job"
    reap job
    started service
    assert_terms service 0
}

@test "a second signal neither makes a service a part of the job, nor an orphaned worker a service" {
    echo 'nohup ./worker slow & wait' >program
    spawn job lock k -c 'trap : INT; (nohup ./worker service &); sh program; trap "exit 3" QUIT; echo ready >up; read _ <go'
    started service slow
    kill -INT "$job"
    started up
    kill -QUIT "$job"
    assert_terms slow 1
    finish slow
    reap job
    assert_terms service 0
}

@test "the services of a nested run continue" {
    spawn job lock k -- "$REDISLOCK_BIN" -u "unix://$SOCK" inner -c \
        '(nohup ./worker service &); setsid -f ./worker daemon; echo ready >up; read _ <go'
    started service daemon up
    kill -HUP "$job"
    reap job
    assert_status 129
    assert_terms service 0
    assert_terms daemon 0
}

@test "after ^C a service continues, but a nohup worker gets TERM" {
    run on_pty "$REDISLOCK_BIN" -u "unix://$SOCK" k -c \
        '(nohup ./worker service &); nohup ./worker slow & sleep 2; echo started; wait' <<'END'
timeout 15000
expect started
send \x03
expect holding the lock until
send \x03
wait 130
END
    assert_status 0
    assert_no_process "$(pid_of slow)"
    assert_line_output "too: witness \\($(pid_of slow)\\);"
    assert_terms service 0
}

# --- A killed command ---

# killed_job WORD...: runs `spawn job WORD...` with a script, and kills the script while it waits for the worker `slow`.
killed_job() {
    spawn job "$@" k -c 'echo ready $$ >command; setsid -f ./worker daemon; ./worker slow; true'
    started slow daemon
    kill -TERM "$(pid_of command)"
}

@test "the program of a killed script gets no TERM during the grace period, unless redislock gets one" {
    REDISLOCK_KILL_AFTER=1m killed_job lock -t 10m
    wait_for_line job.err 'holding the lock until'
    assert_terms slow 0
    kill -TERM "$job"
    assert_terms slow 1
    assert_key lock:k
    finish slow
    reap job
    assert_status 143
}

@test "signals that redislock itself ignores do not make a background process" {
    killed_job --ignore HUP --ignore INT --ignore QUIT lock
    assert_terms slow 1
    assert_key lock:k
}

@test "a /dev/null that is inherited from redislock does not make a background process, but another one does" {
    ! grep -q '^Seccomp:.2' /proc/self/status || skip 'optional: a container may forbid kcmp(2)'
    spawn job lock k -c 'echo ready $$ >command; ./worker slow | ./worker other </dev/null'
    started slow other
    kill -KILL "$(pid_of command)"
    assert_terms slow 1
    finish slow
    reap job
    assert_terms other 0
}

@test "-k kills the program of a killed script" {
    killed_job lock -k 300ms
    reap job
    assert_status 143
    assert_no_process "$(pid_of slow)"
    assert_process "$(pid_of daemon)"
}

@test "--wait-descendants only waits for the rest of a killed script" {
    killed_job lock --wait-descendants
    run lock -w 600ms k -- true
    assert_status 75
    assert_terms slow 0
    finish slow
    assert_key lock:k
    finish daemon
    reap job
    assert_status 143
}
