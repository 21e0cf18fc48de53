#!/usr/bin/env bats
# Mutual exclusion, the keys in Redis, fencing tokens, and lock names.
#
# tsan, static: every build must pass these basic tests.
# bats file_tags=tsan,static

load ../lib/common
load ../lib/one_server
load ../lib/locks

# --- Mutual exclusion ---

@test "a second host exits 75 while the lock is held, and its message names the holder" {
    hold first nightly-report
    run --separate-stderr lock nightly-report -- touch "$ROOM/ran"
    assert_status 75
    assert_no_output
    assert_one_line "^redislock: nightly-report: held by $(hostname) \(pid $first, deploy\) since [0-9:]{8}, [0-9.]+m?s ago$"
    [[ ! -e $ROOM/ran ]]
    let_go_quiet first
    run --separate-stderr lock nightly-report -- touch "$ROOM/ran"
    assert_status 0
    [[ -e $ROOM/ran ]]
}

@test "if 20 jobs start at the same time, one runs and the others exit 75" {
    local pids=() contender
    for _ in {1..20}; do
        spawn contender lock job -- "$WITNESS" --log "$ROOM/log" --signals inf --exit-on TERM
        pids+=("$contender")
    done
    # Only the first one is still running.
    wait_until 10000 one_left "${pids[@]}"
    wait_for_line "$ROOM/log" ^start
    kill -TERM "$(holder_field pid lock:job)"
    for contender in "${pids[@]}"; do
        status=0
        wait "$contender" || status=$?
        printf '%s\n' "$status" >>"$ROOM/statuses"
    done
    assert_equal "$(sort "$ROOM/statuses" | uniq -c | xargs)" '1 0 19 75'
    assert_equal "$(grep -c ^start "$ROOM/log")" 1
}

one_left() {
    local pid left=0
    for pid in "$@"; do
        process_gone "$pid" || left=$((left + 1))
    done
    ((left == 1))
}

@test "the lock is released if the command succeeds, fails or is killed" {
    local command expected
    for command in 'exit 0' 'exit 3' 'kill -9 $$'; do
        run --separate-stderr lock job -c "$command"
        expected=${command#exit }
        assert_status "${expected/kill*/137}"
        assert_no_key lock:job
    done
    assert_no_keys_left
}

# --- Keys in Redis ---

@test "the value of a lock describes its holder, in one line without blanks" {
    ln -s "$WITNESS" "$ROOM/my job:50%"
    spawn first lock -t 90s job -- "$ROOM/my job:50%" --out "$ROOM/out" --signals inf --exit-on TERM
    wait_for_line "$ROOM/out" '^ready'
    local value boot now
    value=$(rcli get lock:job)
    boot=$(awk '$1 == "btime" { print $2 }' /proc/stat) # when this host was booted
    now=$(wall_ms)
    if [[ ! $value =~ ^redislock1:[0-9a-f]{40}:[0-9]+:held:[0-9]+:90000:[^:[:space:]]+:[0-9]+:[0-9]+:[^:[:space:]]+:[^:[:space:]]+$ ]]; then
        fail "unexpected value: $value"
    fi
    assert_equal "$(holder_field host lock:job)" "$(hostname)"
    assert_between "$(holder_field boot lock:job)" $((boot - 2)) $((boot + 2))
    assert_equal "$(holder_field pid lock:job)" "$first"
    assert_equal "$(holder_field user lock:job)" deploy
    assert_equal "$(holder_field command lock:job)" 'my%20job%3A50%25'
    assert_between "$(holder_field start lock:job)" $((now - 10000)) "$now"
}

@test "the value of a lock is one line, whatever the name of the user is" {
    LOGNAME=$'Jörg\n{x}: \e[31m' hold first job
    assert_equal "$(rcli get lock:job | wc -l)" 1
    assert_equal "$(holder_field user lock:job)" 'J%C3%B6rg%0A{x}%3A%20%1B[31m'
    run --separate-stderr lock job -- true
    assert_status 75
    assert_one_line 'Jörg\\[nx]'
    refute_line_stderr $'\e'
}

@test "the token has at least 128 random bits and is different in each run" {
    local i
    for i in {1..20}; do
        lock job -- redis-cli -s "$SOCK" get lock:job | cut -d: -f2 >>"$ROOM/tokens"
    done
    assert_equal "$(sort -u "$ROOM/tokens" | wc -l)" 20
    # At least 32 hexadecimal digits, each of which has many different values in 20 runs
    awk '{ if (length($0) < 32 || $0 !~ /^[0-9a-f]+$/) { print "bad token " $0; bad = 1 }
           for (i = 1; i <= length($0); i++) if (!seen[i, substr($0, i, 1)]++) values[i]++ }
         END { for (i in values) if (values[i] < 4) { print "digit " i " hardly varies"; bad = 1 }
               exit bad }' "$ROOM/tokens" >&2
}

# redis-py#554, #818, redis/redis#4850
@test "if redislock is killed at any moment, every key has an expiry" {
    local ms
    for ms in {1..15} {1..15}; do
        timeout -s KILL "0.0$(printf %02d "$ms")" "$REDISLOCK_BIN" -u "unix://$SOCK" -t 2s "job$ms" \
            -- true || true
    done
    assert_all_expire
}

# timing: it compares the number of renewals with the elapsed time.
# bats test_tags=timing
@test "the lock is renewed every third of the TTL, and not more often" {
    local began ended
    lock job -- true # creates the state hash
    rcli config resetstat >/dev/null
    began=$(boottime_ms)
    hold first -t 1800ms job
    wait_until 10000 calls_reach pexpire 6
    let_go first
    ended=$(boottime_ms)
    assert_status 0
    # Each renewal is one PEXPIRE. Acquiring and releasing the lock run one each for the state hash.
    assert_between "$(($(calls pexpire) - 2))" 4 $(((ended - began) / 600))
}

@test "a short job needs two round trips and no renewal" {
    lock warm-up -- true # the server caches the scripts
    proxy_start
    URL=$PROXY_URL lock --status-fd 7 job -- true 7>"$ROOM/events"
    assert_equal "$(proxy_stat trips)" 2
    assert_equal "$(proxy_stat connections)" 1
    assert_equal "$(grep -c '"extended"' "$ROOM/events" || true)" 0
}

@test "the state hash contains the fencing token, the last run and the counters, and has an expiry" {
    local now
    hold first job
    assert_all_expire
    run lock -q job -- true
    run lock -q job -- true
    assert_status 75
    let_go first
    run --separate-stderr lock job -c 'exit 7'
    assert_status 7
    now=$(wall_ms)
    assert_equal "$(state_field runs job)" 2
    assert_equal "$(state_field skips job)" 2
    assert_equal "$(state_field last_host job)" "$(hostname)"
    assert_equal "$(state_field last_status job)" 7
    assert_between "$(state_field last_ms job)" 0 10000
    assert_between "$(state_field last_start job)" $((now - 10000)) "$now"
    assert_between "$(rcli pttl "$(state_key job)")" 1 $((90 * 24 * 3600 * 1000))
    assert_equal "$(rcli keys '*')" "$(state_key job)"
}

# Asserts that the state hash is kept for 90 days again. Shortens its expiry, so that the next renewal can be recognised.
state_renewed() {
    assert_between "$(rcli pttl "$(state_key job)")" $((89 * 86400000)) $((90 * 86400000))
    rcli pexpire "$(state_key job)" 60000 >/dev/null
}

@test "each run and each skipped run renews the state hash for 90 days" {
    local value
    lock job -- true
    state_renewed
    lock -s job -- true
    state_renewed
    hold first job
    state_renewed
    run lock -q job -- true
    assert_status 75
    state_renewed
    let_go first
    state_renewed
    # --release can end a run that began two days ago
    value=$(lock --acquire job | awk -F: -v OFS=: -v start=$(($(wall_ms) - 2 * 86400000)) '{ $5 = start } 1')
    rcli set lock:job "$value" px 60000 >/dev/null
    state_renewed
    run lock --release job "$value"
    assert_status 0
    assert_between "$(state_field last_ms job)" $((2 * 86400000)) $((2 * 86400000 + 60000))
    state_renewed
}

# --- Fencing tokens ---

# fence NAME: prints the fencing token that a command receives.
fence() {
    lock "$1" -c 'echo "$REDISLOCK_FENCE"'
}

@test "each run gets a larger fencing token, which is also in the value of the lock" {
    local i
    for i in {1..30}; do
        fence job >>"$ROOM/fences"
    done
    rises "$ROOM/fences"
    run lock job -- sh -c 'echo "$REDISLOCK_FENCE"; redis-cli -s "$1" get lock:job' - "$SOCK"
    assert_equal "$(cut -d: -f3 <<<"${lines[1]}")" "${lines[0]}"
    assert_equal "$(state_field fence job)" "${lines[0]}"
}

# valkey#2651, redis#416, #217
@test "fencing tokens increase even if the server has lost all of its data or the state hash" {
    fence job >"$ROOM/fences"
    rcli flushall >/dev/null
    fence job >>"$ROOM/fences"
    rcli del "$(state_key job)" >/dev/null
    fence job >>"$ROOM/fences"
    redis_start lossy
    redis_use lossy
    fence job >>"$ROOM/fences"
    redis_restart lossy
    fence job >>"$ROOM/fences"
    rises "$ROOM/fences"
}

# valkey#2651, redis#416, #217
@test "fencing tokens increase even if the server's clock was set back" {
    local ahead=$((($(date +%s) + 3650 * 86400) * 1000)) # as a wrong clock creates it
    rcli hset "$(state_key job)" fence "$ahead" >/dev/null
    assert_equal "$(fence job)" $((ahead + 1))
    assert_equal "$(fence job)" $((ahead + 2))
}

@test "large fencing tokens are not rounded" {
    rcli hset "$(state_key job)" fence 9007199254740001 >/dev/null
    assert_equal "$(fence job)" 9007199254740002
    assert_equal "$(state_field fence job)" 9007199254740002
}

# Redis returns the microseconds without leading zeros, and most runs have six digits.
@test "the start of a lock is correct in ms, however many digits the microseconds have" {
    local now
    now=$(sed -n '/^local time$/,/^end/p' "$ROOT/src/lua/lib/base.lua")
    assert_equal "$(rcli eval "
        local results = {}
        for _, micros in ipairs({'0', '7', '999', '1000', '12345', '100000', '999999'}) do
            local redis = {pcall = function() return {'1796015730', micros} end}
            $now
            table.insert(results, now())
        end
        return table.concat(results, ' ')" 0)" \
        "1796015730000 1796015730000 1796015730000 1796015730001 1796015730012 1796015730100 1796015730999"
}

# --- Names ---

# Sets NAMES to unusual names, and KEYS to the keys of these locks.
odd_names() {
    NAMES=(a '{a}b' '}{' '{}' 'a}b' '{' '}' '{}x' '%7B' '%' $'tab\there' $'two\nlines' $'\e[31mred' $'\x01' $'\x7f' '[a]'
        'two words' ' ' 'Bericht für Jörg ☃' a:b '*' "it's" '"' "\\" 'a/b' '$(id)' '{lock:a}:state' 'lock:{x}:queue')
    KEYS=(a '%7Ba%7Db' '%7D%7B' '%7B%7D' 'a%7Db' '%7B' '%7D' '%7B%7Dx' '%257B' '%25' 'tab%09here' 'two%0Alines'
        '%1B[31mred' '%01' '%7F' '[a]' 'two words' ' ' 'Bericht für Jörg ☃' a:b '*' "it's" '"' "\\" 'a/b' '$(id)'
        '%7Block:a%7D:state' 'lock:%7Bx%7D:queue')
    NAMES+=("$(printf 'x%.0s' {1..512})" "$(printf '{%.0s' {1..512})" "$(printf '☃%.0s' {1..170})")
    KEYS+=("${NAMES[-3]}" "$(printf '%%7B%.0s' {1..512})" "${NAMES[-1]}")
}

# The hash tag of the record is the whole key of the lock, so that a cluster stores both in the same slot.
# redisson#6510, #4100, caseflow-efolder#996, python-redis-lock#75, go-redislock#44, node-redlock#64
@test "a name can contain any characters, the command receives it unchanged, and it is one lock" {
    local index # not i, which `run` changes
    odd_names
    for index in "${!NAMES[@]}"; do
        run --separate-stderr lock "${NAMES[index]}" -- sh -c '
            printf "%s|%s|" "$REDISLOCK_NAME" "$REDISLOCK_LOCK_KEY"
            "$REDISLOCK_BIN" -u "$1" "$REDISLOCK_NAME" true
            printf "%s" "$?"' - "unix://$SOCK"
        assert_status 0
        assert_output "${NAMES[index]}|lock:${KEYS[index]}|75"
        assert_key "lock:{lock:${KEYS[index]}}:state"
        mapfile -t stderr_lines < <(grep -av 'use another lock$' <<<"$stderr") # the warning about a suspect name
        stderr=${stderr_lines[*]}
        assert_one_line "held by .* \(pid [0-9]+, deploy\)"
        if [[ $stderr == *[$'\x01'-$'\x1f\x7f']* ]]; then
            fail "a control byte in: $(cat -v <<<"$stderr")"
        fi
    done
    assert_equal "$(rcli --raw keys '*' | grep -vc ':state$' || true)" 0
    assert_equal "$(rcli dbsize)" "${#NAMES[@]}"
    assert_all_expire
}

@test "names that look the same after encoding are different locks" {
    hold first '{'
    run --separate-stderr lock '%7B' -- true
    assert_status 0
    hold second $'\t'
    run --separate-stderr lock '%09' -- true
    assert_status 0
    run --separate-stderr lock $'\t' -- true
    assert_status 75
}

@test "a NAME after -- may look like an option" {
    run --separate-stderr lock -- --ttl -- sh -c 'echo "$REDISLOCK_NAME"'
    assert_status 0
    assert_output --ttl
}

@test "an empty NAME and a NAME of 513 bytes exit 64" {
    run --separate-stderr lock '' -- touch "$ROOM/ran"
    assert_status 64
    assert_one_line 'the name of the lock is empty'
    run --separate-stderr lock "$(printf 'x%.0s' {1..513})" -- touch "$ROOM/ran"
    assert_status 64
    assert_one_line 'the name of the lock is longer than 512 bytes'
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(rcli dbsize)" 0
}

# --- The prefix ---

@test "all keys start with the prefix, and equal names with different prefixes are different locks" {
    hold first --prefix app: job
    assert_key app:job
    assert_equal "$(rcli keys '*' | sort)" $'app:job\napp:{app:job}:state'
    run --separate-stderr lock job -- true
    assert_status 0
    run --separate-stderr lock --prefix app: job -- true
    assert_status 75
}

@test "the prefix can be empty" {
    run --separate-stderr lock --prefix '' job -c 'echo "$REDISLOCK_LOCK_KEY"'
    assert_status 0
    assert_output job
    assert_equal "$(rcli keys '*')" '{job}:state'
}
