# For suites about the job, its signals and its terminal. Loaded after lib/common and lib/one_server.

# ticker_pids FILE: prints the PIDs of all processes that have ticked in FILE.
ticker_pids() {
    awk '$1 == "tick" { print $3 }' "$1" | sort -u
}

# tickers FILE NUMBER: succeeds if at least NUMBER processes have ticked in FILE; for wait_until.
tickers() {
    (($(ticker_pids "$1" | wc -l) >= $2))
}

# signals_seen FILE NAME: prints how often the witness received signal NAME, according to its log FILE.
signals_seen() {
    grep -c "^signal $2 from" "$1" || true
}

# watchdog_of PID: prints the PID of the watchdog process of redislock PID; fails if there is none.
watchdog_of() {
    _child_called '^redislock-guard$' "$1"
}

# another_watchdog PREVIOUS [PID]: succeeds if redislock PID ($job) has a watchdog process other than PREVIOUS; for
# wait_until.
another_watchdog() {
    local now
    now=$(watchdog_of "${2:-$job}") && [[ $now != "$1" ]]
}

# kill_redislock PID: kills redislock PID, and waits until its watchdog process has done its work.
kill_redislock() {
    local watchdog
    watchdog=$(watchdog_of "$1")
    kill -KILL "$1"
    wait_until 10000 process_gone "$watchdog"
}

# end_command PID KILL...: runs KILL, which ends the command of redislock PID. Waits until a new watchdog process watches
# the rest of the job.
end_command() {
    local watchdog
    watchdog=$(watchdog_of "$1")
    "${@:2}"
    wait_until 10000 another_watchdog "$watchdog" "$1"
}

_child_called() {
    local children child
    read -ra children <"/proc/$2/task/$2/children"
    for child in "${children[@]}"; do
        if grep -qsE -- "$1" "/proc/$child/comm"; then
            printf '%s\n' "$child"
            return 0
        fi
    done
    return 1
}

# expiry_of NAME: prints when the lock expires, in ms since boot. The server reads its own clock, so a slow request does
# not change the result.
expiry_of() {
    local expiry_ms
    expiry_ms=$(rcli eval 'local time = redis.call("time")
        return time[1] * 1000 + time[2] / 1000 + redis.call("pttl", KEYS[1])' 1 "lock:$1")
    _now
    printf '%s\n' "$((NOW_MS + expiry_ms - ${EPOCHREALTIME//[!0-9]/} / 1000))"
}

# Like assert_no_keys_left, but the tombstones of interrupted acquisitions may remain.
assert_nothing_locked() {
    assert_no_keys_left :cancelled:
}

# ticked_after MS: succeeds if $LOG contains a tick later than MS; for wait_until.
ticked_after() {
    (($(last_tick "$LOG") > $1))
}

# Succeeds if the server has no client except this one; for wait_until.
only_one_client() {
    [[ $(rcli client list | wc -l) == 1 ]]
}

# start_job [OPTION...] -- WITNESS-ARG...: starts redislock (its PID is $job) with the lock k and a witness that
# logs to $LOG. Returns when the witness (its PID is $CHILD) is ready for signals.
start_job() {
    local options=()
    while [[ $1 != -- ]]; do
        options+=("$1")
        shift
    done
    shift
    spawn job lock "${options[@]}" k -- "$WITNESS" --out "$LOG" --signals inf "$@"
    wait_for_line "$LOG" '^ready'
    CHILD=$(sed -n 's/^ready //p' "$LOG")
}

# watched_job [OPTION...] -- WITNESS-ARG...: like start_job. Also waits for the watchdog process ($WATCHDOG) and for
# $TICKERS (2) processes that tick; their PIDs are in the array PIDS.
watched_job() {
    start_job "$@"
    wait_until 10000 watchdog_of "$job"
    WATCHDOG=$(watchdog_of "$job")
    wait_until 10000 tickers "$LOG" "${TICKERS:-2}"
    mapfile -t PIDS < <(ticker_pids "$LOG")
}

# Acquires the lock k for another program; for wait_until.
taken() {
    [[ $(rcli set lock:k next NX PX 60000) == OK ]]
}

# on_shell <<SCRIPT: runs an interactive bash on a new terminal. $L is redislock with the current server, and the
# prompt is "=> ". The terminal echoes what the script types, so it must expect other text. A process that gets ^Z
# must not be starting another one at that time: with dash, which uses vfork, the plain command hangs, too. So wait
# with `read -t` instead of `sleep`.
on_shell() {
    ln -sf "$REDISLOCK_BIN" "$ROOM/redislock" # $L is split into words, and the real path may have a blank
    printf 'PS1="=> "; HISTFILE=; L="%s -u unix://%s"\n' "$ROOM/redislock" "$SOCK" >"$ROOM/rc"
    run on_pty bash --noprofile --rcfile "$ROOM/rc" -i < <(echo 'timeout 15000' && cat)
    if ((status != 0)); then
        printf '%s\n' "$output" >&2
        fail "the terminal did not show what was expected"
    fi
}

# assert_ended_before_free PID...: waits until the lock is free, and asserts that these processes have ended by then.
assert_ended_before_free() {
    wait_until 10000 taken
    local now
    now=$(boottime_ms)
    all_gone "$@" || fail "the lock is free, and of $* at least one is still running"
    (($(last_tick "$LOG") <= now)) || fail "a tick after $now: $(last_tick "$LOG")"
    rcli del lock:k >/dev/null
}
