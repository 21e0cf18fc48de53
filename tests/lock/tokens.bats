#!/usr/bin/env bats
# --acquire, --extend, --release and --check: a script uses a lock in single steps. Its token is the whole value of
# the key.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue

setup() {
    one_server_setup
    export REDISLOCK_URL=unix://$SOCK
}

redislock() {
    "$REDISLOCK_BIN" "$@"
}

# acquire [OPTION]... NAME: acquires the lock and sets TOKEN.
acquire() {
    TOKEN=$(redislock --acquire "$@")
}

# --- --acquire ---

@test "--acquire prints the whole value of the key, in one line without blanks" {
    redislock --acquire job >"$ROOM/token" 2>"$ROOM/err"
    [[ ! -s $ROOM/err ]]
    assert_equal "$(wc -l <"$ROOM/token")" 1
    refute_blank "$(<"$ROOM/token")"
    assert_equal "$(rcli get lock:job)" "$(<"$ROOM/token")"
    assert_equal "$(holder_field kind lock:job) $(holder_field pid lock:job)" "held $BASHPID"
    assert_between "$(rcli pttl lock:job)" 50000 60000
}

refute_blank() {
    [[ -n $1 && $1 != *[[:space:]]* ]] || fail "blanks in: $1"
}

@test "another program can release the lock of --acquire only with its whole token" {
    acquire job
    assert_equal "$(compare_and_delete lock:job "${TOKEN}x")" 0
    assert_equal "$(compare_and_delete lock:job "${TOKEN%?}")" 0
    assert_key lock:job
    assert_equal "$(compare_and_delete lock:job "$TOKEN")" 1
    assert_no_key lock:job
    run --separate-stderr redislock job -- echo free
    assert_output free
}

@test "--acquire exits 75 for a held lock, names the holder and prints no token" {
    acquire job
    run --separate-stderr redislock --acquire job
    assert_status 75
    assert_no_output
    assert_one_line '^redislock: job: held by '
    run --separate-stderr redislock -E 9 -q --acquire job
    assert_status 9
    assert_no_output
    assert_no_stderr
    run --separate-stderr redislock job -- true
    assert_status 75
}

@test "--acquire can wait in the queue, and then prints its own token" {
    acquire job
    spawn next "$REDISLOCK_BIN" -w inf -t 90 --acquire job
    wait_until 5000 queue_length_is job 1
    run --separate-stderr redislock --release job "$TOKEN"
    assert_status 0
    reap next
    assert_status 0
    assert_equal "$(rcli get lock:job)" "$output"
    assert_between "$(rcli pttl lock:job)" 80000 90000
}

@test "the lock of --acquire is not renewed automatically" {
    acquire -t 1 job
    wait_until 5000 key_absent lock:job
    run --separate-stderr redislock --check job "$TOKEN"
    assert_status 79
    assert_one_line '^redislock: job: the lock was lost: it has expired or was removed, or'
}

@test "if the token cannot be printed, no lock is left" {
    local status=0
    redislock --acquire job >/dev/full 2>"$ROOM/err" || status=$?
    assert_equal "$status" 71
    grep -q 'cannot write to stdout' "$ROOM/err"
    assert_no_key lock:job
}

@test "if the token exceeds the file size limit, no lock is left" {
    run bash -c 'ulimit -f 0; "$REDISLOCK_BIN" "$@" --acquire job >"$ROOM/token" 2>&-' - -u "unix://$SOCK"
    assert_status 71
    assert_no_key lock:job
}

# --- --extend ---

@test "--extend uses -t, or the TTL of --acquire, whatever REDISLOCK_TTL is" {
    acquire -t 30 job
    rcli pexpire lock:job 5000 >/dev/null
    run --separate-stderr redislock --extend job "$TOKEN"
    assert_status 0
    assert_no_output
    assert_no_stderr
    assert_between "$(rcli pttl lock:job)" 25000 30000
    redislock -t 90 --extend job "$TOKEN"
    assert_between "$(rcli pttl lock:job)" 80000 90000
    # The file /etc/redislock.conf may set it for all jobs of a host.
    REDISLOCK_TTL=120 redislock --extend job "$TOKEN"
    assert_between "$(rcli pttl lock:job)" 20000 30000
}

@test "--extend does not start the minimum hold again" {
    export REDISLOCK_MIN_HOLD=20
    acquire -t 4 job
    pause 2
    redislock --extend job "$TOKEN"
    assert_between "$(rcli pttl lock:job)" 10000 18100
}

@test "--extend exits 79 if the lock is not held any more, and does not restore it" {
    acquire job
    rcli del lock:job >/dev/null
    run --separate-stderr redislock --extend job "$TOKEN"
    assert_status 79
    assert_one_line 'it has expired or was removed, or'
    assert_no_key lock:job
    hold other job
    run --separate-stderr redislock --extend job "$TOKEN"
    assert_status 79
    assert_one_line "now held by [^ ]+ \(pid $other, "
    assert_equal "$(holder_field pid lock:job)" "$other"
    let_go other
}

# --- --release ---

# redsync#107, #125, #143
@test "--release reports whether the lock was released, has expired or has another holder" {
    acquire job
    run --separate-stderr redislock --release job "$TOKEN"
    assert_status 0
    assert_no_output
    assert_no_stderr
    assert_no_key lock:job

    run --separate-stderr redislock --release job "$TOKEN"
    assert_status 79
    assert_one_line '^redislock: job: the lock was lost: it has expired or was removed, or'

    hold other job
    run --separate-stderr redislock --release job "$TOKEN"
    assert_status 79
    assert_one_line "^redislock: job: the lock was lost: it is now held by [^ ]+ \(pid $other, "
    assert_process "$(held_pid other)"
    let_go other
    assert_status 0

    rcli set lock:job other px 60000 >/dev/null
    run --separate-stderr redislock --release job "$TOKEN"
    assert_status 79
    assert_one_line 'now held by another program'
    assert_equal "$(rcli get lock:job)" other
}

# ShedLock#2583, laravel#26213, #20709, #53342, reinhardt-web#740
@test "--release never deletes the lock of the next holder" {
    acquire -t 1 job
    local old=$TOKEN
    wait_until 5000 key_absent lock:job
    acquire job
    run --separate-stderr redislock --release job "$old"
    assert_status 79
    assert_equal "$(rcli get lock:job)" "$TOKEN"
}

@test "--release gives the lock to the next waiter and records the run" {
    acquire job
    STAY=0 queue_up next job
    redislock --release job "$TOKEN"
    reap next
    assert_status 0
    assert_served next
    assert_equal "$(state_field runs job)" 2
}

@test "--release does not record a run if the lock is not held any more" {
    acquire job
    rcli del lock:job >/dev/null
    run --separate-stderr redislock --release job "$TOKEN"
    assert_equal "$(state_field runs job)$(state_field losses job)" ''
}

@test "--release with --min-hold keeps the lock, and no token can release it" {
    acquire --min-hold 60 job
    run --separate-stderr redislock --min-hold 60 --release job "$TOKEN"
    assert_status 0
    assert_equal "$(holder_field kind lock:job)" residue
    run --separate-stderr redislock --acquire job
    assert_status 75
    assert_one_line 'held until the end of --min-hold, after'
    run --separate-stderr redislock --release job "$TOKEN"
    assert_status 79
    assert_one_line 'now held until the end of --min-hold'
    run --separate-stderr redislock --release job "$(rcli get lock:job)" # this value is not a token
    assert_status 64
    assert_key lock:job
}

@test "a token may end with LF, CR or CR LF, as an operand and in the environment" {
    local end mode
    for end in $'\n' $'\r' $'\r\n'; do
        acquire job
        for mode in --extend --check --release; do
            redislock "$mode" job "$TOKEN$end"
        done
        acquire job
        for mode in --extend --check --release; do
            REDISLOCK_TOKEN=$TOKEN$end redislock "$mode" job
        done
        assert_no_key lock:job
    done
}

@test "--extend, --release and --check exit 64 for a token that --acquire has not printed" {
    acquire job
    local mode token
    for mode in --extend --release --check; do
        for token in x "$TOKEN " "${TOKEN%:*}" "x$TOKEN" "$TOKEN:" "$TOKEN"$'\nx' "$(printf '%02000d' 0)"; do
            run --separate-stderr redislock "$mode" job "$token"
            assert_status 64
            assert_one_line '^redislock: job: TOKEN is not a token that --acquire printed$'
        done
        REDISLOCK_TOKEN=\"$TOKEN\" run -64 --separate-stderr redislock "$mode" job
        assert_one_line 'that --acquire printed; it begins with a quote$'
        run --separate-stderr redislock "$mode" job "$TOKEN" more
        assert_status 64
        run --separate-stderr redislock "$mode" job ''
        assert_status 64
        run --separate-stderr redislock "$mode" job
        assert_status 64
        assert_one_line 'TOKEN is missing'
    done
    assert_equal "$(rcli get lock:job)" "$TOKEN"
}

@test "--extend, --release and --check exit 79 for the token of another lock" {
    acquire other
    local wrong=$TOKEN mode
    acquire job
    for mode in --extend --release --check; do
        run --separate-stderr redislock "$mode" job "$wrong"
        assert_status 79
        assert_one_line 'now held by '
    done
    assert_equal "$(rcli get lock:job)" "$TOKEN"
}

# --- --check ---

@test "--check does not change the lock" {
    acquire job
    local before
    before=$(rcli --raw dump lock:job | md5sum)
    rcli pexpire lock:job 7000 >/dev/null
    run --separate-stderr redislock --check job "$TOKEN"
    assert_status 0
    assert_no_output
    assert_no_stderr
    assert_between "$(rcli pttl lock:job)" 1 7000
    assert_equal "$(rcli --raw dump lock:job | md5sum)" "$before"
    rcli set lock:job other px 60000 >/dev/null
    run --separate-stderr redislock --check job "$TOKEN"
    assert_status 79
    assert_one_line 'now held by another program'
}

@test "REDISLOCK_TOKEN replaces the operand TOKEN, which takes precedence" {
    acquire job
    export REDISLOCK_TOKEN=$TOKEN
    redislock --check job
    redislock --extend job
    run --separate-stderr redislock --check job "${TOKEN/held/slot1}"
    assert_status 79
    redislock --release job
    assert_no_key lock:job
    run --separate-stderr redislock --check job
    assert_status 79
}

@test "--check without a token checks the lock of the job in which it runs" {
    run --separate-stderr redislock job -c '"$REDISLOCK_BIN" --check && "$REDISLOCK_BIN" --check job'
    assert_status 0
    assert_no_output
    assert_no_stderr
    run --separate-stderr redislock --no-restore --on-lost warn job -c '
        redis-cli -s "$SOCK" set lock:job other px 60000 >/dev/null
        "$REDISLOCK_BIN" --check; echo "$?"
        redis-cli -s "$SOCK" del lock:job >/dev/null
        "$REDISLOCK_BIN" --check; echo "$?"
        "$REDISLOCK_BIN" --check other; echo "$?"'
    assert_output '79
79
64'
    assert_line_stderr '^redislock: job: the lock was lost: it is now held by another program'
}

@test "--check NAME in a job ignores the token of another lock in REDISLOCK_TOKEN" {
    acquire deploy
    export REDISLOCK_TOKEN=$TOKEN
    run --separate-stderr redislock job -c '"$REDISLOCK_BIN" --check && "$REDISLOCK_BIN" --check job &&
        "$REDISLOCK_BIN" --check deploy'
    assert_status 0
    assert_no_stderr
}

@test "--check in a job works with shared locks, slots, another prefix and unusual names" {
    local name
    redislock -s job -c '"$REDISLOCK_BIN" --check'
    redislock -S 3 slots -c '"$REDISLOCK_BIN" --check'
    for name in 'a b' 'a{b}c' '%' $'tab\there' 'ä€' 'x:y' '*'; do
        redislock --prefix 'my[lock]*:' "$name" -c '"$REDISLOCK_BIN" --check'
    done
    # A later holder is not confused with this run, because it has another fencing token.
    run --separate-stderr redislock -s --no-restore --on-lost warn job -c '
        redis-cli -s "$SOCK" del "lock:{lock:job}:holders" >/dev/null
        TOKEN=$("$REDISLOCK_BIN" -s --acquire job)
        "$REDISLOCK_BIN" --check; echo "$?"'
    assert_output 79
}

@test "--check without a token exits 64 outside of a job" {
    run --separate-stderr redislock --check
    assert_status 64
    assert_one_line 'TOKEN is missing; without it, --check works only in a command that redislock runs for this lock'
    run --separate-stderr redislock --check job
    assert_status 64
}

@test "--check needs one round trip" {
    proxy_start
    acquire job
    URL=$PROXY_URL lock --check job "$TOKEN" # the server caches the script
    local before
    before=$(proxy_stat trips)
    URL=$PROXY_URL lock --check job "$TOKEN"
    assert_equal "$(($(proxy_stat trips) - before))" 1
}

# --- Shared locks, slots and unavailable servers ---

@test "the tokens of a shared lock or of slots are renewed, checked and released separately" {
    local first second kind
    for kind in -s -S2; do
        acquire "$kind" -t 30 job
        first=$TOKEN
        acquire "$kind" -t 30 job
        second=$TOKEN
        [[ $first != "$second" ]]
        assert_equal "$(holders_of job | sort)" "$(printf '%s\n' "$first" "$second" | sort)"
        redislock -t 90 --extend job "$first"
        redislock --check job "$first"
        redislock --check job "$second"
        redislock --release job "$first"
        assert_equal "$(holders_of job)" "$second"
        run --separate-stderr redislock --release job "$first"
        assert_status 79
        run --separate-stderr redislock --extend job "$first"
        assert_status 79
        redislock --release job "$second"
        assert_equal "$(holders_of job)" ''
    done
}

@test "--acquire can hold a slot, which the next waiter gets after its release" {
    acquire -S 1 one
    redislock --release one "$TOKEN"
    acquire -S 2 job
    local first=$TOKEN
    acquire -S 2 job
    run --separate-stderr redislock -S 2 --acquire job
    assert_status 75
    run --separate-stderr redislock -S 3 --acquire job
    assert_status 78
    queue_up next -S 2 job
    redislock --release job "$first"
    reap next
    assert_served next
}

@test "--acquire, --extend, --release and --check exit 69 if the server is unreachable" {
    acquire job
    export REDISLOCK_URL=unix://$ROOM/no-server REDISLOCK_CONNECT_TIMEOUT=100ms
    local mode
    for mode in --acquire --extend --release --check; do
        if [[ $mode == --acquire ]]; then
            run --separate-stderr redislock "$mode" job
        else
            run --separate-stderr redislock -t 1 "$mode" job "$TOKEN"
        fi
        assert_status 69
        assert_no_output
        assert_one_line 'no working Redis$'
    done
    run --separate-stderr redislock --on-error run --acquire job # a script cannot continue without a token
    assert_status 69
    assert_no_output
}

@test "--check, --extend and --release wait for a server that continues in time" {
    redis_start own
    redis_use own
    export REDISLOCK_URL=unix://$SOCK
    acquire job
    local mode
    for mode in --check --extend --release; do
        redis_freeze own
        spawn step "$REDISLOCK_BIN" "$mode" job "$TOKEN"
        wait_until 5000 connects "$step"
        redis_thaw own
        reap step
        assert_status 0
    done
    assert_no_key lock:job
}

# connects PID: succeeds if the process waits for a reply; for wait_until.
connects() {
    grep -qx redislock "/proc/$1/comm" && grep -q '^State:.S' "/proc/$1/status"
}

@test "--extend, --release and --check exit 76 for a key of another type, and do not change it" {
    acquire job
    rcli del lock:job >/dev/null
    rcli rpush lock:job element >/dev/null
    local mode
    for mode in --extend --release --check; do
        run --separate-stderr redislock "$mode" job "$TOKEN"
        assert_status 76
        assert_one_line "the key 'lock:job'"
    done
    assert_equal "$(rcli type lock:job)" list
}
