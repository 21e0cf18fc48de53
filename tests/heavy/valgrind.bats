#!/usr/bin/env bats
# The most common runs with valgrind. They must not read uninitialised memory or leave memory allocated. At their end,
# only the signalfd, the timers of the lease and the eventfd of the renewal thread may be open.
#
# valgrind does not support pidfds, which --attach needs. It replaces vfork by fork, so that redislock cannot report a
# command that cannot be executed.

load ../lib/common
load ../lib/one_server

setup() {
    one_server_setup
    export REDISLOCK_URL=unix://$SOCK
    CHECKED=(valgrind --track-fds=yes --leak-check=full --show-leak-kinds=all
        --errors-for-leak-kinds=all --log-file="$ROOM/valgrind.%p" "$REDISLOCK_BIN")
}

# checked ARG...: runs redislock with valgrind, and sets the same variables as `run`.
checked() {
    run --separate-stderr "${CHECKED[@]}" "$@"
}

# assert_clean [NUMBER]: asserts that at least NUMBER (1) processes have ended, without errors or open descriptors.
assert_clean() {
    local file errors ended=0 may='signalfd|timerfd_create|eventfd' # redislock keeps these open until it exits
    for file in "$ROOM"/valgrind.*; do
        grep -q 'ERROR SUMMARY' "$file" || continue # killed, like a watchdog process
        ended=$((ended + 1))
        errors=0
        # Since version 3.24, valgrind counts open descriptors as errors.
        ! grep -q 'Using Valgrind-3\.\(2[4-9]\|[3-9]\)' "$file" || errors=$(grep -c 'Open file descriptor' "$file")
        grep -q "ERROR SUMMARY: $errors errors" "$file" || fail "$(cat "$file")" || return
        awk -v may=" ($may) \\\\(" '/Open (file descriptor|AF_|unix|.*socket)/ { open = $0; if (/<inherited/) open = "" }
            open && /<inherited from parent>/ { open = "" }
            open && $0 ~ may { open = "" }
            open && /^==[0-9]+== *$/ { print open; open = ""; bad = 1 }
            END { exit bad }' "$file" || fail "left open: $(cat "$file")" || return
    done
    ((ended >= ${1:-1})) || fail "only $ended processes came to an end under valgrind"
}

@test "a short run has no errors, and its command inherits the caller's descriptors" {
    local own
    own=$("$WITNESS" --report | grep '^fd [3-9]' || true)
    checked job -- "$WITNESS" --report --exit 7
    assert_status 7
    assert_clean
    # The command also inherits valgrind's log files.
    assert_equal "$(grep '^fd [3-9]' <<<"$output" | grep -v "$ROOM/valgrind" || true)" "$own"
}

@test "a run with a watchdog process and a renewal has no errors" {
    checked -v -t 6s job -- "$WITNESS" --sleep 4000
    assert_status 0
    assert_line_stderr 'renewed the lock'
    assert_clean
}

@test "a run with an invalid option has no errors" {
    checked --ttl never job -- true
    assert_status 64
    assert_clean
}

@test "a run that finds the lock held, and one that waits for it, have no errors" {
    spawn holder lock job -- "$WITNESS" --out "$ROOM/ready" --signals inf --exit-on TERM
    wait_for_line "$ROOM/ready" '^ready '
    checked job -- true
    assert_status 75
    spawn waiter "${CHECKED[@]}" -w 1m job -- "$WITNESS" --exit 7
    wait_until 30000 key_exists 'lock:{lock:job}:queue'
    kill -TERM "$holder"
    reap holder
    reap waiter 30000
    assert_status 7
    assert_clean 2
}

@test "runs with a shared lock and with a slot have no errors" {
    checked -s many -- "$WITNESS" --exit 3
    assert_status 3
    checked -S 3 slots -- "$WITNESS" --exit 4
    assert_status 4
    assert_clean 2
}

@test "a run with a configuration file, environment variables and a password file has no errors" {
    printf 'REDISLOCK_TTL = "30s"\n# a line\nREDISLOCK_MIN_HOLD=1ms\n' >"$ROOM/conf"
    printf 'secret\n' >"$ROOM/password"
    redis_start locked --requirepass secret
    REDISLOCK_URL="unix://$(redis_sock locked)?db=2"
    checked --config "$ROOM/conf" --password-file "$ROOM/password" job -c 'exit 5'
    assert_status 5
    assert_clean
}

@test "--acquire, --extend, --check and --release have no errors" {
    checked --acquire job
    assert_status 0
    local token=$output
    checked --extend job "$token"
    assert_status 0
    checked --check job "$token"
    assert_status 0
    checked --release job "$token"
    assert_status 0
    checked --release job "$token"
    assert_status 79
    assert_clean 5
}

@test "--status, --list, --unlock and --doctor have no errors" {
    token=$("$REDISLOCK_BIN" --acquire job)
    checked --status job
    assert_status 75
    checked --list --json
    assert_status 0
    checked --unlock --force job
    assert_status 0
    checked --doctor
    assert_status 0
    assert_clean 4
}

@test "a run with three servers has no errors" {
    redis_start second
    redis_start third
    REDISLOCK_URL="unix://$SOCK unix://$(redis_sock second) unix://$(redis_sock third)"
    redis_use main
    checked job -- "$WITNESS" --exit 6
    assert_status 6
    assert_clean
}

# instructions PROGRAM: prints the number of instructions in a run of PROGRAM.
instructions() {
    valgrind --tool=callgrind --callgrind-out-file=/dev/null --trace-children=no "$1" \
        -u "unix://$SOCK" job -- true 2>&1 >/dev/null | sed -n 's/.*Collected : \([0-9]*\).*/\1/p'
}

@test "a run without TLS does not load the TLS module or its libraries" {
    not_sanitized 'the number of instructions is that of a normal build'
    local with without
    run --separate-stderr strace -f -e trace=openat "$REDISLOCK_BIN" -u "unix://$SOCK" job -- true
    [[ $status == 127 ]] || refute_line_stderr 'libssl|libcrypto|redislock-tls'
    run ldd "$REDISLOCK_BIN"
    [[ $output != *libssl* && $output != *libcrypto* ]] || fail "$output"
    command -v valgrind >/dev/null || skip_or_fail 'valgrind is not installed'
    cp "$REDISLOCK_BIN" "$ROOM/redislock"
    with=$(instructions "$REDISLOCK_BIN")
    without=$(instructions "$ROOM/redislock")
    echo "# instructions with the module: $with, without: $without" >&3
    assert_between "$with" 1 $((without + without / 20))
}
