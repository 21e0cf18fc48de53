#!/usr/bin/env bats
# --list and --status of many locks. Each lock must be shown once, in order, and with its own data. An error for one
# lock must not affect the others.

load ../lib/common
load ../lib/one_server
load ../lib/locks

setup() {
    one_server_setup
    URL=unix://$SOCK
}

# create_states FROM TO [TAIL]: creates the state hashes of the locks job-FROM to job-TO, with TAIL after each name.
# Each lock has as many runs as its number.
create_states() {
    rcli eval 'for i = ARGV[1], ARGV[2] do
        local key = string.format("lock:{lock:job-%04d%s}:state", i, ARGV[3])
        redis.call("HSET", key, "runs", i)
    end' 0 "$1" "$2" "${3-}" >/dev/null
}

# expected FROM TO: prints the output of `shown` for these locks.
expected() {
    local number
    for ((number = $1; number <= $2; number++)); do
        printf 'job-%04d %d\n' "$number" "$number"
    done
}

# shown: prints the names and runs in the JSON of $output.
shown() {
    jq -r '.[] | "\(.name) \(.runs)"' <<<"$output"
}

list_json() {
    run --separate-stderr lock --list --json
}

@test "300 locks are listed in order, each with its own data" {
    create_states 1 300
    rcli script flush >/dev/null
    rcli set lock:job-0100x 'other token' px 600000 >/dev/null
    rcli hset lock:job-0150x a b >/dev/null # not a lock
    rcli set lock:job-0200x gone px 1 >/dev/null
    list_json
    assert_status 0
    assert_no_stderr
    assert_equal "$(shown)" "$(expected 1 100; echo 'job-0100x 0'; expected 101 300)"
    assert_equal "$(jq -r '.[] | select(.held) | .name' <<<"$output")" job-0100x
    run lock --list
    assert_status 0
    assert_equal "$(sed '1d; s/ .*//' <<<"$output")" \
        "$(expected 1 100 | cut -d' ' -f1; echo job-0100x; expected 101 300 | cut -d' ' -f1)"
}

@test "the metrics of 1,000 locks take at most 25 round trips, even among keys that are not locks" {
    create_states 1 1000
    rcli eval 'for i = 1, 1000, 20 do redis.call("HSET", string.format("lock:job-%04dx", i), "a", "b") end' 0
    rcli script flush
    proxy_start
    proxy_do delay 20 s2c
    URL=$PROXY_URL lock --list --metrics >"$ROOM/metrics"
    assert_equal "$(sed -n 's/^redislock_runs_total{name="\(.*\)"}/\1/p' "$ROOM/metrics")" "$(expected 1 1000)"
    assert_between "$(proxy_stat trips)" 1 25
}

@test "--list does not search the database for a GLOB without wildcards" {
    local name
    create_states 1 3
    rcli rpush lock:list x
    run lock --list --json job-0002
    assert_equal "$(shown)" 'job-0002 2'
    for name in job list "$(printf '%0600d' 0)"; do
        run --separate-stderr lock --list "$name"
        assert_status 0
        assert_one_line 'no lock matches'
    done
    assert_equal "$(calls scan)" 0
    run lock --list --json 'job\-0002'
    assert_equal "$(shown)" 'job-0002 2'
    URL=unix://$ROOM/none run --separate-stderr lock --connect-timeout 100ms --list --json job
    assert_status 69
    assert_no_output
}

@test "--status of several names shows each of them, even if some locks are free or unknown" {
    create_states 1 3
    run lock --status --json job-0003 unknown job-0001 job-0001 job-0002
    assert_status 0
    assert_equal "$(shown)" $'job-0003 3\nunknown 0\njob-0001 1\njob-0001 1\njob-0002 2'
    rcli rpush lock:list x >/dev/null
    run --separate-stderr lock --status job-0001 list job-0002
    assert_status 76
    assert_line_output '^job-0001: free$'
    assert_equal "$(grep -c '^job' <<<"$output")" 1
    assert_one_line 'the key holds a list'
}

@test "locks with very long names or values are listed" {
    local number tail
    tail=$(printf '%0504d' 0)
    create_states 1 200 "${tail//0/%01}" # in its encoded form
    list_json
    assert_status 0
    assert_equal "$(jq -c 'map(.runs) == [range(1; 201)]' <<<"$output")" true
    assert_equal "$(jq -c '.[6].name == "job-0007" + "\u0001" * 504' <<<"$output")" true
    rcli flushall >/dev/null
    for number in {1..20}; do
        rcli eval 'redis.call("SET", KEYS[1], string.rep("x", 1048576))' 1 "lock:job-$number" >/dev/null
    done
    list_json
    assert_status 0
    assert_equal "$(jq '[.[] | select(.holders[0].kind == "foreign")] | length' <<<"$output")" 20
}

@test "if the server has lost the cached script, it is not sent for each lock" {
    create_states 1 300
    rcli script flush >/dev/null
    rcli config resetstat >/dev/null
    list_json
    assert_status 0
    assert_equal "$(shown)" "$(expected 1 300)"
    assert_between "$(calls eval)" 1 2
    spawn watch lock --list --json --watch=20ms
    wait_until 10000 lists_are 3
    rcli script flush >/dev/null
    wait_until 10000 lists_are $(($(grep -c '^\[' "$ROOM/watch.out") + 3))
    process_end "$watch"
    # Each list is complete, except perhaps the last one.
    run sh -c "jq -c 'map(.runs) == [range(1; 301)]' '$ROOM/watch.out' 2>/dev/null | sort | uniq -c"
    assert_line_output '^ *[0-9]+ true$'
    assert_equal "${#lines[@]}" 1
}

# bytes_of COMMAND...: prints how many bytes the server sends for COMMAND through the proxy.
bytes_of() {
    local before
    before=$(proxy_stat s2c)
    URL=$PROXY_URL lock "$@" >/dev/null
    echo $(($(proxy_stat s2c) - before))
}

@test "after a cut connection, only one batch of locks is requested again" {
    local names all number
    create_states 1 300
    lock --list >/dev/null
    proxy_start
    names=$(bytes_of --list 'none*')
    all=$(bytes_of --list)
    assert_between "$((all - names))" 10000 100000
    for number in $((names + 1)) $((names + 100)) $((names + (all - names) / 2)) $((all - 1)); do
        rcli config resetstat >/dev/null
        proxy_do next cut-after "$number" s2c
        URL=$PROXY_URL list_json
        assert_status 0
        assert_no_stderr
        assert_equal "$(shown)" "$(expected 1 300)"
        assert_between "$(calls hgetall)" 300 $((300 + 256))
    done
    # The server does not return.
    proxy_do cut-after 0 s2c
    proxy_do next cut-after $((all - 100)) s2c
    URL=$PROXY_URL run --separate-stderr lock --connect-timeout 1s --list
    assert_status 69
    assert_one_line 'the server closed the connection'
    assert_equal "${#lines[@]}" $((1 + 256))
    assert_equal "$(sed '1d; s/ .*//' <<<"$output")" \
        "$(expected 1 $((${#lines[@]} - 1)) | cut -d' ' -f1)"
}

@test "after a cut connection, SCAN starts again" {
    local names number steps
    create_states 1 300
    other_keys 20000
    proxy_start
    rcli config resetstat >/dev/null
    names=$(bytes_of --list 'none*')
    steps=$(calls scan)
    assert_between "$steps" 15 25
    for number in 0 1 100 $((names / 2)) $((names - 200)) $((names - 1)); do
        rcli config resetstat >/dev/null
        proxy_do next cut-after "$number" s2c
        URL=$PROXY_URL list_json
        assert_status 0
        assert_no_stderr
        assert_equal "$(shown)" "$(expected 1 300)"
        assert_between "$(calls scan)" "$steps" $((2 * steps + 1))
    done
    URL=$PROXY_URL spawn watch lock --list --json --watch=20ms
    for number in 1 2 3; do
        wait_until 10000 lists_are $((number * 2))
        proxy_do cut
    done
    wait_until 10000 lists_are 8
    process_end "$watch"
    assert_equal "$(<"$ROOM/watch.err")" ''
}

@test "--list waits for a server that is away during SCAN, and exits 69 after the timeout" {
    local names before
    create_states 1 300
    other_keys 20000
    proxy_start
    names=$(bytes_of --list 'none*')
    proxy_do hold s2c
    URL=$PROXY_URL spawn list lock --connect-timeout 30s --list --json
    wait_until 10000 proxy_saw open 1
    proxy_do refuse
    proxy_do cut
    proxy_do pass s2c
    wait_until 10000 not_connected
    proxy_do accept
    reap list
    assert_status 0
    assert_no_stderr
    assert_equal "$(shown)" "$(expected 1 300)"
    proxy_do cut-after 0 s2c
    proxy_do next cut-after $((names / 2)) s2c
    before=$(boottime_ms)
    URL=$PROXY_URL run --separate-stderr lock --connect-timeout 700ms --list
    assert_status 69
    assert_no_output
    assert_one_line "^redislock: $PROXY_URL: the server closed the connection; no working Redis"
    assert_between $(($(boottime_ms) - before)) 690 5000
}

not_connected() {
    [[ $(proxy_stat open) == 0 ]]
}

# step CURSOR NAME...: prints a reply to SCAN.
step() {
    local cursor=$1 name
    shift
    printf 'raw *2\\r\\n$%d\\r\\n%s\\r\\n*%d\\r\\n' "${#cursor}" "$cursor" $#
    for name; do
        printf '$6\\r\\nlock:%s\\r\\n' "$name"
    done
}

# walked NAMES CURSORS: asserts that --list shows these names, each of them once, and sends these cursors.
walked() {
    URL=$TALKER_URL run --separate-stderr lock --list
    assert_status 0
    assert_no_stderr
    assert_equal "$(sed '1d; s/ .*//' <<<"$output" | xargs)" "$1"
    assert_equal "$(sed -n 's/^"SCAN" "\([0-9]*\)" .*/\1/p' "$TALKER_LOG" | xargs)" "$2"
}

@test "SCAN starts again if the connection was closed, because the next one may lead to another server" {
    talker_start 'when CLUSTER reply -ERR This instance has cluster support disabled' "when EVALSHA $(answer 1)" \
        "when EVAL $(answer 1)" "$(step 7 a b)" "$(step 9 c)" close "$(step 0)" "$(step 5 b)" "$(step 0 d)"
    walked 'a b c d' '0 7 9 9 0 5'
}

# endless_start NEW: a server whose SCAN never ends. If NEW is 1, each step returns new names, which are no locks;
# otherwise, the names belong to free locks. Sets ENDLESS_URL.
endless_start() {
    command -v python3 >/dev/null || skip_or_fail 'python3 is not installed'
    cat >"$ROOM/endless.py" <<'PY'
import socket, sys, time
server = socket.socket(socket.AF_UNIX)
server.bind(sys.argv[1])
server.listen()
connection = server.accept()[0]
steps, rest = 0, b""
while received := connection.recv(65536):
    received = rest + received
    rest = received[-5:]  # a word may be cut
    if b"\nCLUST" in received:
        connection.sendall(b"-ERR This instance has cluster support disabled\r\n")
    elif b"\nSCAN\r" in received:
        time.sleep(0 if sys.argv[2] == "1" else 0.02)
        steps += 1
        keys = b"".join(b"$21\r\nlock:%016d\r\n" % (int(sys.argv[2]) * steps * 1000 + i) for i in range(1000))
        connection.sendall(b"*2\r\n$1\r\n7\r\n*1000\r\n" + keys)
    else:
        free = b"*6\r\n:9000\r\n*0\r\n*0\r\n:0\r\n:0\r\n*2\r\n$4\r\nruns\r\n$1\r\n1\r\n"
        reply = b"-NOTALOCK the key holds a list\r\n" if sys.argv[2] == "1" else free
        connection.sendall(reply * received.count(b"\r\nEVAL"))
PY
    spawn endless python3 "$ROOM/endless.py" "$ROOM/endless" "$1"
    wait_until 10000 test -S "$ROOM/endless"
    ENDLESS_URL=unix://$ROOM/endless
}

@test "--list limits the memory and the time that an endless SCAN can take" {
    not_sanitized 'a sanitizer reserves terabytes of memory'
    local kilobytes=400000
    endless_start 1
    run --separate-stderr bash -c 'ulimit -v "$1"; "$REDISLOCK_BIN" --list -u "$0"' "$ENDLESS_URL" "$kilobytes"
    assert_status 69
    assert_one_line 'the list is not complete: there are too many locks; give a GLOB that matches fewer of them$'
    rm "$ROOM/endless"
    endless_start 0
    URL=$ENDLESS_URL run --separate-stderr lock --connect-timeout 500ms --list
    assert_status 69
    assert_one_line 'the list is not complete: the server has not finished SCAN in time'
    rm "$ROOM/endless"
    endless_start 0
    URL=$ENDLESS_URL run --separate-stderr lock --connect-timeout 500ms --list --metrics
    assert_status 69
    assert_line_output '^redislock_.*name="0+"'
    assert_one_line 'the list is not complete: the server has not finished SCAN in time'
}

@test "--list --watch searches for names for at most a twentieth of the time" {
    local before delay=100 # a search takes at least this long
    create_states 1 1
    proxy_start
    proxy_do delay "$delay" s2c
    rcli config resetstat >/dev/null
    before=$(boottime_ms)
    URL=$PROXY_URL spawn watch lock --list --json --watch=10ms
    wait_until 20000 lists_are 1
    create_states 2 2
    wait_until 60000 grep -q job-0002 "$ROOM/watch.out"
    assert_between "$(($(boottime_ms) - before))" $((20 * delay)) 600000
    # The lists go on between two searches, each of which is one SCAN.
    wait_until 20000 eval 'lists_are $(($(calls scan) + 3))'
    process_end "$watch"
}

@test "--list exits 69 if the server closes each connection" {
    talker_start --per-connection 'when CLUSTER reply -ERR no' "$(step 7 a)"
    URL=$TALKER_URL run --separate-stderr lock --connect-timeout 500ms --list
    assert_status 69
    assert_one_line 'closes the connection again and again'
}

# answer RUNS: prints the reply to the status script for a free lock.
answer() {
    printf 'raw *6\\r\\n$13\\r\\n1795917600000\\r\\n*0\\r\\n*0\\r\\n:0\\r\\n:0\\r\\n*2\\r\\n$4\\r\\nruns\\r\\n$1\\r\\n%d\\r\\n' "$1"
}

# three_locks ITEM...: starts a server with the locks a, b and c, which replies to the requests for them with these
# items. Sets TALKER_URL.
three_locks() {
    talker_start 'when CLUSTER reply -ERR This instance has cluster support disabled' \
        'when SCAN raw *2\r\n$1\r\n0\r\n*3\r\n$6\r\nlock:b\r\n$6\r\nlock:c\r\n$6\r\nlock:a\r\n' "$@"
}

# requests: prints the command and the lock of each request, in order.
requests() {
    sed -n 's/^"\(EVAL\|EVALSHA\)" .* "lock:\([abc]\)" .*/\1 \2/p' "$TALKER_LOG" | xargs
}

@test "an error for one of several locks does not affect the others" {
    local reply wanted
    while IFS='|' read -r reply wanted; do
        three_locks "$(answer 1)" "$reply" "$(answer 3)" "$reply" "$(answer 2)" "$(answer 3)"
        URL=$TALKER_URL list_json
        assert_status 0
        assert_no_stderr
        assert_equal "$(shown)" $'a 1\nb 2\nc 3'
        assert_equal "$(requests)" "EVAL a EVALSHA b EVALSHA c EVALSHA b $wanted b EVALSHA c"
    done <<'END'
reply -NOSCRIPT No matching script|EVAL
reply -LOADING Redis is loading|EVALSHA
reply -ERR Error running script: -READONLY You can't write|EVALSHA
END
    three_locks "$(answer 1)" close "$(answer 1)" "$(answer 2)" "$(answer 3)"
    URL=$TALKER_URL list_json
    assert_status 0
    assert_equal "$(shown)" $'a 1\nb 2\nc 3'
    three_locks "$(answer 1)" 'reply -WRONGTYPE Operation against a key' "$(answer 3)"
    URL=$TALKER_URL list_json
    assert_status 0
    assert_equal "$(shown)" $'a 1\nc 3'
    assert_equal "$(requests)" 'EVAL a EVALSHA b EVALSHA c'
}

@test "--list exits 76 after an invalid reply and 77 after a refusal, and shows the locks before it" {
    local reply status reason
    while IFS='|' read -r reply status reason; do
        three_locks "$(answer 1)" "$reply" "$(answer 3)" "$reply"
        URL=$TALKER_URL run --separate-stderr lock --list
        assert_status "$status"
        assert_one_line "$reason"
        assert_equal "$(awk '{ print $1 }' <<<"$output" | xargs)" 'NAME a'
    done <<'END'
reply +OK|76|sent an unexpected reply to a script
raw *6\r\n$1\r\nx\r\n*0\r\n*0\r\n:0\r\n:0\r\n*0\r\n|76|sent an unexpected reply to a script
reply -ERR what|76|ERR what
reply -NOPERM this user may not|77|NOPERM this user may not
END
    three_locks 'raw ?what\r\n' close "$(answer 1)" 'raw ?what\r\n'
    URL=$TALKER_URL run --separate-stderr lock --list
    assert_status 76
    assert_one_line 'does not speak the Redis protocol'
}
