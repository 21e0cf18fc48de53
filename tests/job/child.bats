#!/usr/bin/env bats
# What redislock passes to the command: its descriptors, its signals and the attributes of its process. Most tests
# compare the reports of two witnesses, one with redislock and one without it.

load ../lib/common
load ../lib/one_server
load ../lib/job

# Prints a report without the values that always differ: IDs, the death signal and redislock's variables.
comparable_report() {
    grep -vE '^(pid|ppid|pgid|pdeathsig) |^env REDISLOCK_(NAME|LOCK_KEY|FENCE)=' "$1"
}

# same_as_without [LAUNCH-OPTION...]: asserts that a witness reports the same with and without redislock.
same_as_without() {
    rm -f "$REPORT"
    spawn job "$@" "$WITNESS" --out "$REPORT" one -v
    reap job
    assert_status 0
    mv "$REPORT" "$REPORT.plain"
    spawn job "$@" lock k -- "$WITNESS" --out "$REPORT" one -v
    reap job
    assert_status 0
    diff <(comparable_report "$REPORT.plain") <(comparable_report "$REPORT") ||
        fail "with redislock (>) it differs from without (<); started with: $*"
}

# --- stdin, stdout, stderr ---

# consul#1200, envconsul#75
@test "the command reads the caller's stdin unchanged" {
    run lock k -- cat < <(echo x)
    assert_status 0
    assert_output x
    head -c 300000 /dev/urandom >"$ROOM/in"
    lock k -- cat <"$ROOM/in" >"$ROOM/out"
    cmp "$ROOM/in" "$ROOM/out"
    lock k -- cat <"$ROOM/in" | cat >"$ROOM/out"
    cmp "$ROOM/in" "$ROOM/out"
}

# consul#1200, envconsul#75
@test "redislock does not read from stdin, so the next program continues after the command" {
    printf 'one\ntwo\nthree\n' >"$ROOM/in"
    {
        read -r first
        second=$(lock k -- head -c 4)
    } <"$ROOM/in"
    assert_equal "$first $second" 'one two'
    {
        lock k -- true
        read -r first
    } <"$ROOM/in"
    assert_equal "$first" one
}

# consul#1200, envconsul#75
@test "the command gets an empty stdin, and /dev/null, as they are" {
    run lock k -- cat </dev/null
    assert_status 0
    assert_no_output
    run lock k -- readlink /proc/self/fd/0
    assert_output /dev/null
}

# consul#1200, envconsul#75
@test "a closed stdin, stdout or stderr is also closed for the command" {
    local closed
    for closed in '0' '1' '2' '0 1' '0 2' '1 2' '0 1 2'; do
        local options=() fd
        for fd in $closed; do
            options+=(--close "$fd")
        done
        same_as_without "${options[@]}"
        for fd in $closed; do
            refute_line_in "$(<"$REPORT")" "^fd $fd "
        done
    done
    assert_no_keys_left
}

# consul#1200, envconsul#75
@test "with a closed stderr, messages are not written to the server's connection" {
    local before closed
    before=$(error_replies)
    for closed in '2' '0 2' '1 2' '0 1 2'; do
        local options=() fd
        for fd in $closed; do
            options+=(--close "$fd")
        done
        spawn job "${options[@]}" lock -v k -- true
        reap job
        assert_status 0
        assert_no_keys_left
    done
    assert_equal "$(error_replies)" "$before"
}

# Prints how many errors the server has returned to its clients.
error_replies() {
    rcli info stats | sed -n 's/^total_error_replies:\([0-9]*\).*/\1/p'
}

# consul#1200, envconsul#75
@test "with stdin, stdout and stderr closed, redislock still exits 75 if the lock is held" {
    rcli set lock:k other px 60000
    spawn job --close 0 --close 1 --close 2 lock k -- true
    reap job
    assert_status 75
    rcli del lock:k
}

@test "redislock itself never writes to stdout, even with -v" {
    run --separate-stderr lock -v k -- true
    assert_status 0
    assert_no_output
    rcli set lock:k other px 60000
    run --separate-stderr lock -v k -- true
    assert_status 75
    assert_no_output
    run --separate-stderr lock -v -w 50ms k -- true
    assert_status 75
    assert_no_output
    rcli del lock:k
    run --separate-stderr lock -v --log-format json k -- echo only this
    assert_output 'only this'
}

@test "redislock prints nothing if the command could run" {
    run --separate-stderr lock k -- true
    assert_status 0
    assert_no_stderr
    run --separate-stderr lock k -- sh -c 'echo mine >&2; exit 3'
    assert_status 3
    assert_equal "$stderr" mine
}

@test "a full stdout is an error only for the command" {
    run bash -c '"$REDISLOCK_BIN" -u "unix://$SOCK" k -- sh -c "echo x || exit 6" >/dev/full'
    assert_status 6
    run bash -c '"$REDISLOCK_BIN" -u "unix://$SOCK" k -- true >/dev/full'
    assert_status 0
}

# --- Descriptors ---

@test "a file size limit does not stop redislock, and the command gets the same limit" {
    run bash -c 'ulimit -f 0; "$REDISLOCK_BIN" -v -u "unix://$SOCK" k -- sh -c "ulimit -f; exit 5" 2>"$ROOM/log"'
    assert_status 5
    assert_output 0
    assert_equal "$(stat -c %s "$ROOM/log")" 0
    assert_no_key lock:k
    run bash -c 'ulimit -f 0; "$REDISLOCK_BIN" -u "unix://$SOCK" k -- cp /proc/self/status "$ROOM/log"'
    assert_status $((128 + $(kill -l XFSZ)))
}

# ceph-qa-suite#583, clocker#382, daemonize#39, phpredis#1642, redis-py#863
@test "the command inherits the caller's descriptors and no others" {
    same_as_without
    same_as_without --open 9 --open 200
    assert_equal "$(witness_field "$REPORT" 'fd 9')" /dev/null
    assert_equal "$(witness_field "$REPORT" 'fd 200')" /dev/null
}

# ceph-qa-suite#583, clocker#382, daemonize#39, phpredis#1642, redis-py#863
@test "the command does not inherit the descriptor of --status-fd" {
    "$REDISLOCK_BIN" -u "unix://$SOCK" --status-fd 9 k -- "$WITNESS" --out "$REPORT" 9>"$ROOM/events"
    refute_line_in "$(<"$REPORT")" '^fd 9 '
    grep -q '"started"' "$ROOM/events"
}

# ceph-qa-suite#583, clocker#382, daemonize#39, phpredis#1642, redis-py#863
@test "with --status-fd 1 or 2, the command keeps its stdout and stderr" {
    run --separate-stderr lock --status-fd 2 k -- sh -c 'echo mine >&2; echo out'
    assert_status 0
    assert_output out
    assert_line_stderr '^mine$'
    assert_line_stderr '"exited"'
    run --separate-stderr lock --status-fd 1 k -- sh -c 'echo mine'
    assert_status 0
    assert_line_output '^mine$'
    assert_line_output '"exited"'
}

# ceph-qa-suite#583, clocker#382, daemonize#39, phpredis#1642, redis-py#863
@test "a daemon that the command leaves running keeps neither the lock nor the connection" {
    spawn job lock k -- "$WITNESS" --daemonize --out "$REPORT"
    reap job
    assert_status 0
    wait_for_line "$REPORT" '^tick'
    assert_no_keys_left
    assert_equal "$(rcli client list | wc -l)" 1
    assert_process "$(ticker_pids "$REPORT")"
}

# --- Signals ---

# znc#1590, erlinit#33, aether#2038
@test "the command inherits the blocked and the ignored signals of the caller" {
    same_as_without
    assert_equal "$(witness_field "$REPORT" SigBlk)" 0000000000000000
    same_as_without --ignore HUP --ignore INT --ignore QUIT --ignore TERM
    same_as_without --ignore USR1 --ignore USR2 --ignore PIPE --ignore TSTP --ignore TTOU
    same_as_without --block HUP --block TERM --block CHLD --block USR1 --block TSTP
    same_as_without --block PIPE --block ALRM --ignore ALRM --block CONT --block WINCH
}

# znc#1590, erlinit#33, aether#2038
@test "each signal can be inherited as ignored or blocked" {
    local blocked=ALRM ignored
    for ignored in HUP INT QUIT TERM USR1 USR2 PIPE CHLD TSTP TTIN TTOU CONT WINCH ALRM; do
        spawn job --ignore "$ignored" --block "$blocked" lock k -- "$WITNESS" --out "$REPORT"
        reap job
        assert_status 0
        assert_equal "$(witness_field "$REPORT" SigIgn)" "$(mask_of "$ignored")"
        assert_equal "$(witness_field "$REPORT" SigBlk)" "$(mask_of "$blocked")"
        rm "$REPORT"
        blocked=$ignored
    done
}

# Prints the mask that contains only the signal $1, in the format of /proc.
mask_of() {
    printf '%016x\n' "$((1 << ($(kill -l "$1") - 1)))"
}

# znc#1590, erlinit#33, aether#2038
@test "redislock gets the command's exit status even if the caller ignores SIGCHLD" {
    spawn job --ignore CHLD lock k -- sh -c 'exit 42'
    reap job
    assert_status 42
    assert_no_keys_left
    spawn job --ignore CHLD --block CHLD lock k -- "$WITNESS" --exit 7
    reap job
    assert_status 7
}

# hiredis#840, #432
@test "a closed pipe kills the command with SIGPIPE, as without redislock" {
    run lock k -- bash -c 'yes | head -n 1 >/dev/null; exit "${PIPESTATUS[0]}"'
    assert_status 141
    run bash -c '"$REDISLOCK_BIN" -u "unix://$SOCK" k -- yes | head -n 1; exit "${PIPESTATUS[0]}"'
    assert_status 141
}

# --- Process ---

@test "the command is a child of redislock and has its own process group in the same session" {
    spawn job lock k -- "$WITNESS" --out "$REPORT"
    reap job
    assert_equal "$(witness_field "$REPORT" ppid)" "$job"
    assert_equal "$(witness_field "$REPORT" pgid)" "$(witness_field "$REPORT" pid)"
    assert_equal "$(witness_field "$REPORT" sid)" "$(awk '{ print $6 }' "/proc/$$/stat")"
}

@test "the command is set to receive SIGKILL when redislock dies" {
    lock k -- "$WITNESS" --out "$REPORT"
    assert_equal "$(witness_field "$REPORT" pdeathsig)" 9
}

@test "the command inherits the caller's directory, umask, limits and priority" {
    cd "$ROOM"
    umask 027
    ulimit -n 77
    local priority=$(($(nice) < 19 ? $(nice) + 1 : 19)) # only root may lower the value
    renice "$priority" -p "$BASHPID" >/dev/null
    same_as_without
    assert_equal "$(witness_field "$REPORT" cwd)" "$ROOM"
    assert_equal "$(witness_field "$REPORT" Umask)" 0027
    assert_equal "$(witness_field "$REPORT" nofile)" 77
    assert_equal "$(witness_field "$REPORT" nice)" "$priority"
}
