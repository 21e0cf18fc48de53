# Locks in Redis, and jobs that hold one. Loaded after common.bash:  load ../lib/locks

# lock_key NAME [PREFIX], state_key NAME [PREFIX]: print the keys of a lock whose name needs no encoding.
lock_key() {
    printf '%s%s\n' "${2-lock:}" "$1"
}

state_key() {
    printf '%s{%s}:state\n' "${2-lock:}" "$(lock_key "$@")"
}

# value_field FIELD VALUE: prints a field (fence, kind, pid …) of the value of a lock.
value_field() {
    local names=(magic token fence kind start ttl host boot pid user command) fields=() i
    IFS=: read -r -a fields <<<"$2"
    for i in "${!names[@]}"; do
        [[ ${names[i]} != "$1" ]] || printf '%s\n' "${fields[i]-}"
    done
}

# holder_field FIELD KEY: prints a field of the value in KEY.
holder_field() {
    value_field "$1" "$(rcli get "$2")"
}

# state_field FIELD NAME
state_field() {
    rcli hget "$(state_key "$2")" "$1"
}

# hold VAR [OPTION]... NAME: starts a job that holds the lock NAME until `let_go VAR`, and waits until its command
# runs. Sets VAR like `spawn`.
hold() {
    local variable=$1 ready=$ROOM/$1.ready
    shift
    rm -f "$ready"
    spawn "$variable" lock "$@" -- "$WITNESS" --out "$ready" --signals inf --exit-on TERM "${HELD_OPTIONS[@]}"
    if ! wait_for_line "$ready" '^ready ' 2>/dev/null; then
        fail "the job of $variable does not start: $(<"$ROOM/$variable.err")"
        return 1
    fi
}

# hold_with_events VAR [OPTION]... NAME: like `hold`. The events are in $ROOM/VAR.events, and the start and end of the
# command in $LOG. The command ends with the status $EXIT (0).
hold_with_events() {
    local HELD_OPTIONS=(--log "$LOG" --exit "${EXIT:-0}")
    hold "$1" --status-fd 5 "${@:2}" 5>"$ROOM/$1.events"
}

# let_go VAR: ends the command (with status 0) and reaps redislock like `reap`.
let_go() {
    kill -TERM "${!1}"
    reap "$1"
}

# let_go_quiet VAR: like let_go, but also asserts status 0 and no messages.
let_go_quiet() {
    let_go "$1" && assert_status 0 && assert_no_stderr
}

# renewals VAR: prints how often redislock VAR has renewed the lock, according to its events or to the messages of -v.
renewals() {
    local file=$ROOM/$1.events
    [[ -e $file ]] || file=$ROOM/$1.err
    grep -cE '"event":"extended"|renewed the lock' "$file" || true
}

# renewed VAR NUMBER: succeeds if there were at least NUMBER renewals; for wait_until.
renewed() {
    (($(renewals "$1") >= $2))
}

# one_more_renewal VAR: waits for the next renewal.
one_more_renewal() {
    wait_until 30000 renewed "$1" $(($(renewals "$1") + 1))
}

# held_pid VAR: prints the PID of the command that `hold VAR` started.
held_pid() {
    sed -n 's/^ready //p' "$ROOM/$1.ready"
}

# queue_length_is NAME NUMBER [SERVER]: succeeds if the queue of the lock has NUMBER waiters; for wait_until.
queue_length_is() {
    local sock=$SOCK
    [[ $# -lt 3 ]] || sock=$(redis_sock "$3")
    [[ $(_rcli "$sock" zcard "lock:{lock:$1}:queue") == "$2" ]]
}

# compare_and_delete KEY TOKEN: releases a lock as other programs do; prints 1 or 0.
compare_and_delete() {
    rcli eval 'if redis.call("get", KEYS[1]) == ARGV[1] then
                   return redis.call("del", KEYS[1])
               end
               return 0' 1 "$1" "$2"
}

# rises FILE: succeeds if each number in FILE is larger than the one in the line before.
rises() {
    awk 'NR > 1 && $1 <= last { print "line " NR ": " $1 " after " last; bad = 1 }
         { last = $1 } END { exit bad || NR == 0 }' "$1" >&2
}

# quickly COMMAND...: like `run --separate-stderr`, but faster, for tests with many runs.
quickly() {
    status=0
    "$@" >"$ROOM/stdout" 2>"$ROOM/stderr" || status=$?
    mapfile -t lines <"$ROOM/stdout"
    mapfile -t stderr_lines <"$ROOM/stderr"
    IFS= read -r -d '' output <"$ROOM/stdout" || output=${output%$'\n'}
    IFS= read -r -d '' stderr <"$ROOM/stderr" || stderr=${stderr%$'\n'}
}

# --- Lists -------------------------------------------------------------------------------------

# other_keys COUNT: adds keys that are not locks, so that a SCAN needs many steps.
other_keys() {
    rcli eval 'for i = 1, ARGV[1] do redis.call("SET", "session:" .. i, i) end' 0 "$1" >/dev/null
}

# lists_are NUMBER: succeeds if the output of `spawn watch` contains at least NUMBER lists; for wait_until.
lists_are() {
    (($(grep -c '^\[' "$ROOM/watch.out") >= $1))
}

# assert_field LABEL REGEX: asserts that $output, from --status, has this field and that REGEX matches its whole value.
assert_field() {
    assert_line_output "^  $1 {2,}$2\$"
}
