#!/usr/bin/env bats
# --status-fd writes each event as a JSON object in its own line, with the members that the manual page describes.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/scripts
load ../lib/listeners

setup() {
    one_server_setup
    scripts_setup
    need jq
    : >"$ROOM/events"
}

# with_events ARG...: like lock, with the events added to $ROOM/events.
with_events() {
    lock --status-fd 7 "$@" 7>>"$ROOM/events"
}

# Prints the names of all events.
event_names() {
    jq -r .event "$ROOM/events" | xargs
}

# Like event_names, but without the renewal that a short job gets if a busy machine delays it by a second.
short_job_events() {
    event_names | sed 's/ extended//'
}

# event NAME FILTER: prints what the jq FILTER selects from the last event with this name.
event() {
    jq -rs "map(select(.event == \"$1\")) | last | $2" "$ROOM/events"
}

# Asserts that each line is an object with the documented members and types, and that the times are in order.
assert_schema() {
    jq -es --argjson lines "$(wc -l <"$ROOM/events")" '
        def int: type == "number" and . == floor;
        def string: type == "string";
        length == $lines and ([.[].time] | . == sort) and all(
            (.time | test("^20[0-9]{2}-[0-9]{2}-[0-9]{2}T[0-9:]{8}\\.[0-9]{3}Z$")) and (.name | string) and
            if .event == "acquired" then (.key | string) and (.fence | int)
            elif .event == "held" then .left_ms == null or (.left_ms | int)
            elif .event == "waiting" then .ahead | int
            elif .event == "started" then .pid | int
            elif .event | IN("extended", "restored", "released") then .fence | int
            elif .event == "lost" then .reason | IN("lost", "expired")
            elif .event == "stopping" then .reason | IN("lost", "expired", "max-runtime")
            elif .event == "exited" then .duration_ms | int
            elif .event == "ended" then .status | int
            else .event == "unavailable" end)' "$ROOM/events" >/dev/null ||
        fail "not as documented: $(<"$ROOM/events")"
}

@test "a run reports all events from acquired to ended" {
    with_events -t 3 --max-runtime 20 job -c 'until grep -q extended "$ROOM/events"; do sleep 0.05; done; exit 3' || true
    [[ $(event_names) =~ ^acquired\ started\ (extended\ )+exited\ released\ ended$ ]] || fail "$(event_names)"
    assert_schema
    assert_equal "$(event acquired .key) $(event exited .status) $(event ended .status)" 'lock:job 3 3'
    assert_equal "$(event acquired .fence)" "$(event released .fence)"
    assert_equal "$(jq -r .name "$ROOM/events" | sort -u)" job
}

@test "the event started shows that the command exited 75, and not redislock" {
    with_events job -c 'exit 75' || true
    assert_equal "$(short_job_events)" 'acquired started exited released ended'
    assert_equal "$(event ended .status)" 75
    : >"$ROOM/events"
    hold one job
    with_events -q job -- true || true
    assert_equal "$(event_names)" 'held ended'
    assert_equal "$(event ended .status) $(event held .pid) $(event held .command)" "75 $one witness"
    assert_equal "$(event held .host)" "$(hostname)"
    assert_between "$(event held .age_ms)" 0 60000
    assert_equal "$(event held .fence)" "$(holder_field fence lock:job)"
    assert_schema
    let_go one
}

@test "the events also show whether the command exited 69, 75, 79, 124, 127 or 128+N" {
    local status
    for status in 69 75 79 124 127 130 137; do
        : >"$ROOM/events"
        with_events job -c "exit $status" || true
        assert_equal "$(short_job_events) $(event exited .status) $(event ended .status)" \
            "acquired started exited released ended $status $status"
    done
    : >"$ROOM/events"
    with_events job -c 'kill -INT $$' || true
    assert_equal "$(event exited .signal) $(event exited .status) $(event ended .status)" '2 null 130'
    : >"$ROOM/events"
    with_events job -c 'kill -KILL $$' || true
    assert_equal "$(event exited .signal) $(event exited .status) $(event ended .status)" '9 null 137'
    : >"$ROOM/events"
    with_events job -- no-such-command 2>/dev/null || true
    assert_equal "$(event_names) $(event ended .status)" 'acquired released ended 127'
    : >"$ROOM/events"
    with_events --max-runtime 200ms job -- sleep 30 2>/dev/null || true
    assert_equal "$(short_job_events)" 'acquired started stopping exited released ended'
    assert_equal "$(event stopping .reason) $(event stopping .signal) $(event exited .signal) $(event ended .status)" \
        'max-runtime 15 15 124'
    : >"$ROOM/events"
    URL=unix://$ROOM/no-server with_events --connect-timeout 50ms job -- true 2>/dev/null || true
    assert_equal "$(event_names) $(event ended .status)" 'unavailable ended 69'
    assert_schema
}

@test "a lost lock is reported as lost, stopping, exited and ended, but not as released" {
    spawn one bash -c \
        'exec "$REDISLOCK_BIN" --status-fd 7 -t 3 job -- sleep 30 7>>"$ROOM/events"'
    wait_until 5000 event_seen "$ROOM/events" started
    rcli set lock:job other px 60000 >/dev/null
    reap one
    assert_status 79
    [[ $(event_names) =~ ^acquired\ started\ (extended\ )*lost\ stopping\ exited\ ended$ ]] || fail "$(event_names)"
    assert_equal "$(event lost .reason) $(event ended .status)" 'lost 79'
    assert_schema
}

# lost_reasons: prints the reason of each event `lost`.
lost_reasons() {
    jq -r 'select(.event == "lost").reason' "$ROOM/events" | xargs
}

@test "a loss that only the release notices is reported once, also with --attach" {
    local change
    for change in 'set lock:job other' 'del lock:job'; do
        rcli flushall && : >"$ROOM/events"
        hold one --status-fd 7 job 7>>"$ROOM/events"
        await_first_renewal job
        # shellcheck disable=SC2086 # words on purpose
        rcli $change
        let_go one
        assert_equal "$(short_job_events) $(lost_reasons)" 'acquired started exited lost ended lost'
    done
    : >"$ROOM/events"
    script_of script <<<'"$REDISLOCK_BIN" --status-fd 7 --attach job 7>>"$ROOM/events" && stay'
    run_script one dash
    await_first_renewal job
    rcli del lock:job
    go "$one"
    wait_until 5000 background_processes_are 0
    assert_equal "$(short_job_events) $(lost_reasons)" 'acquired exited lost lost'
}

@test "a lease that has expired while redislock was frozen and its job ended is reported once" {
    redis_start own
    URL=unix://$(redis_sock own) hold one -t 2 --on-lost warn --status-fd 7 job 7>>"$ROOM/events"
    freeze "$one"
    process_end "$(held_pid one)"
    redis_kill9 own
    pause 2 # the TTL
    thaw "$one"
    reap one 20000
    assert_equal "$(lost_reasons)" expired
}

@test "the release does not report a loss again that --attach has reported" {
    script_of script <<<'"$REDISLOCK_BIN" -t 2 --on-lost warn --status-fd 7 --attach job 7>>"$ROOM/events" && stay'
    redis_start own
    REDISLOCK_URL=unix://$(redis_sock own) run_script one dash
    redis_kill9 own
    wait_until 5000 event_seen "$ROOM/events" lost
    pause 1 # the end of the lease
    go "$one"
    wait_until 20000 background_processes_are 0
    assert_equal "$(lost_reasons)" expired
}

@test "a deleted key that was restored is reported as restored" {
    spawn one bash -c \
        'exec "$REDISLOCK_BIN" --status-fd 7 -t 3 job -- sleep 30 7>>"$ROOM/events"'
    wait_until 5000 event_seen "$ROOM/events" started
    rcli del lock:job >/dev/null
    wait_until 5000 event_seen "$ROOM/events" restored
    wait_until 5000 event_seen "$ROOM/events" extended
    kill "$one"
    reap one
    assert_equal "$(event restored .fence)" "$(event acquired .fence)"
    assert_schema
}

@test "a wait is reported with the number of waiters ahead, and then as acquired or held" {
    hold one job
    queue_up two job
    spawn three bash -c \
        'exec "$REDISLOCK_BIN" --status-fd 7 -w inf job -- true 7>>"$ROOM/events"'
    wait_until 5000 event_seen "$ROOM/events" waiting
    assert_equal "$(jq 'select(.event == "waiting").ahead' "$ROOM/events")" 1 # only one event
    let_go one
    reap two
    reap three
    assert_status 0
    [[ $(short_job_events) =~ ^(waiting\ )+acquired\ started\ exited\ released\ ended$ ]] || fail "$(event_names)"
    assert_schema
    : >"$ROOM/events"
    hold one job
    with_events -q -w 500ms job -- true || true
    assert_equal "$(event_names) $(event ended .status)" 'waiting held ended 75'
    let_go one
}

@test "the event acquired contains the slot" {
    with_events -S 2 job -- true
    assert_equal "$(event acquired .slot)" 1
    assert_schema
}

@test "the background process of --attach continues to write events" {
    script_of script <<<'"$REDISLOCK_BIN" -t 2 --status-fd 7 --attach job 7>>"$ROOM/events" || exit
stay'
    run_script one dash
    wait_until 5000 event_seen "$ROOM/events" extended 2
    go "$one"
    wait_until 5000 event_seen "$ROOM/events" released
    [[ $(event_names) =~ ^acquired\ (extended\ )+exited\ released$ ]] || fail "$(event_names)"
    assert_schema
    : >"$ROOM/events"
    run_script one dash
    rcli set lock:job other px 60000 >/dev/null
    reap one
    wait_until 5000 event_seen "$ROOM/events" exited
    [[ $(event_names) =~ ^acquired\ (extended\ )+lost\ stopping\ exited$ ]] || fail "$(event_names)"
    assert_schema
}

@test "names and users with special characters are valid JSON strings" {
    LOGNAME=$'a"b\\c\e\xff' hold one $'na"me\n'
    with_events -q $'na"me\n' -- true || true
    assert_equal "$(jq -rs '.[0].name' "$ROOM/events")" $'na"me'
    [[ $(event held .user) == $'a"b\\c\e'* ]]
    assert_schema
    let_go one
}

@test "each event is one line of at most 4096 bytes, whatever the name is" {
    local name
    for name in $'\001' $'\u202e' '"' '%' $'\xff'; do
        name=$(yes "$name" | head -n 512 | tr -d '\n')
        with_events "$(head -c 160 <<<"$name")" -- true
        with_events "$(head -c 512 <<<"$name")" -- true
    done
    jq -es 'all(.event and .time and .name)' "$ROOM/events" >/dev/null || fail 'not JSON'
    assert_equal "$(jq -r .event "$ROOM/events" | sort | uniq -c | xargs)" \
        '10 acquired 10 ended 10 exited 10 released 10 started'
    assert_between "$(wc -L <"$ROOM/events")" 1 4095
}

# Sets FULL to the descriptor of a full pipe that has no reader.
full_pipe() {
    mkfifo "$ROOM/full"
    exec {FULL}<>"$ROOM/full"
    dd if=/dev/zero of="$ROOM/full" bs=1 oflag=nonblock status=none 2>/dev/null || true
}

@test "if nobody reads events and messages, the job runs, the lock is renewed and signals are forwarded" {
    full_pipe
    local before
    before=$(calls evalsha)
    spawn job bash -c 'exec "$REDISLOCK_BIN" -t 2 -v --status-fd "$0" job -- sh -c "echo in; exec sleep 60" 2>&"$0"' "$FULL"
    wait_until 5000 grep -qx in "$ROOM/job.out"
    wait_until 10000 calls_reach evalsha $((before + 4))
    assert_key lock:job
    run --separate-stderr lock job -- true
    assert_status 75
    kill "$job"
    reap job
    assert_status 143
    freed lock:job
    # A waiter does not hang either.
    rcli set lock:job other px 60000 >/dev/null
    quickly bash -c '"$REDISLOCK_BIN" -w 500ms -v --status-fd "$0" job -- true 2>&"$0"' "$FULL"
    assert_status 75
    exec {FULL}>&-
}

# read_until REGEX: moves the data from the full pipe to $ROOM/events, and succeeds if a line matches; for wait_until.
# Without bs, the dd(1) of the Rust coreutils loses an incomplete block.
read_until() {
    dd if="$ROOM/full" bs=64K iflag=nonblock status=none 2>/dev/null | tr -d '\0' >>"$ROOM/events" || true
    grep -qE "$1" "$ROOM/events"
}

@test "messages and events that nobody reads in time are dropped, and the next one reports their number" {
    local option
    for option in -v '--status-fd=2'; do
        full_pipe
        spawn job bash -c 'exec "$REDISLOCK_BIN" -t 2 "$0" job -- sleep 60 2>&"$1"' "$option" "$FULL"
        wait_until 10000 key_exists lock:job
        wait_until 10000 calls_reach evalsha $(($(calls evalsha) + 2)) # at least one renewal is complete
        wait_until 10000 read_until missing
        kill "$job"
        reap job
        rm "$ROOM/full"
        exec {FULL}>&-
        mv "$ROOM/events" "$ROOM/read$option"
    done
    grep -qE '^redislock: job: [0-9]+ messages are missing here, because writing to stderr failed or took too long$' "$ROOM/read-v"
    grep -qE '^\{"event":"extended",.*,"missing":[1-9][0-9]*\}$' "$ROOM/read--status-fd=2"
}

@test "messages that a full file has lost are reported when it has room again" {
    head -c 1024 /dev/zero >"$ROOM/log"
    bash -c 'ulimit -f 1; exec "$REDISLOCK_BIN" -v job -- truncate -s 0 "$0" 2>>"$0"' "$ROOM/log"
    grep -qE '^redislock: job: [0-9]+ messages? (is|are) missing here, because writing to stderr failed or took too long$' "$ROOM/log"
}

@test "the last event waits for a slow reader" {
    full_pipe
    spawn job bash -c 'exec "$REDISLOCK_BIN" --status-fd "$0" job -- touch "$ROOM/done"' "$FULL"
    wait_until 10000 test -e "$ROOM/done"
    wait_until 10000 read_until ended
    reap job
    assert_status 0
    exec {FULL}>&-
    assert_equal "$(jq -s 'map(1 + (.missing // 0)) | add' "$ROOM/events")" 5
}

@test "--acquire also writes events" {
    with_events --acquire job >"$ROOM/token"
    assert_equal "$(event_names) $(event acquired .fence)" "acquired $(holder_field fence lock:job)"
}
