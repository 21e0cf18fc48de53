# The queue of a lock, its waiters and their jobs. Loaded after common.bash and locks.bash:  load ../lib/queue

GRANT_MS=3000 # how long a waiter may take to claim the lock when it is its turn
export GRANT_MS

# key_of PART NAME: prints the key PART (queue, holders, leases, state) of the lock NAME.
key_of() {
    printf 'lock:{lock:%s}:%s\n' "$2" "$1"
}

# queue_of NAME: prints the queue, one waiter per line: MODE:METHOD:TOKEN:TTL:HOST:BOOT:PID:USER:COMMAND.
queue_of() {
    rcli zrange "$(key_of queue "$1")" 0 -1
}

# holders_of NAME: prints the values of the shared and slot holders.
holders_of() {
    rcli zrange "$(key_of holders "$1")" 0 -1
}

# is_queued PID NAME, is_not_queued PID NAME: succeed if redislock PID is (not) in the queue; for wait_until.
is_queued() {
    queue_of "$2" | cut -d: -f7 | grep -qx "$1"
}

is_not_queued() {
    ! is_queued "$1" "$2"
}

# holders_are NAME NUMBER: succeeds if the lock has NUMBER shared or slot holders; for wait_until.
holders_are() {
    [[ $(rcli zcard "$(key_of holders "$1")") == "$2" ]]
}

# job_of VAR [MS]: prints the shell command that waiters run. It adds VAR to $ROOM/order, logs its start and end in
# $ROOM/log, and takes MS.
job_of() {
    printf 'echo %s %s >>%s/order; exec "%s" --log %s/log --sleep %s\n' "$1" '$PPID' "$ROOM" \
        "$WITNESS" "$ROOM" "${2:-0}"
}

# queue_up VAR [OPTION]... NAME: starts a waiter like `spawn` and waits until it is in the queue. It waits without limit
# unless there is a -w among the options. Its job is `job_of VAR $STAY`. The array PRELOAD is put before the command.
queue_up() {
    local variable=$1 name=${*: -1}
    shift
    spawn "$variable" "${PRELOAD[@]}" "$REDISLOCK_BIN" -u "${URL:-unix://$SOCK}" -w inf "$@" -c "$(job_of "$variable" "${STAY:-0}")"
    if ! wait_until 10000 is_queued "${!variable}" "$name" 2>/dev/null; then
        fail "$variable is not in the queue: $(<"$ROOM/$variable.err")"
        return 1
    fi
}
PRELOAD=()

# queue_up_all NAME VAR...: starts these waiters, one after the other.
queue_up_all() {
    local name=$1 variable
    shift
    for variable in "$@"; do
        queue_up "$variable" "$name" || return
    done
}

# all_listen NUMBER: succeeds if NUMBER waiters have subscribed to their channels; for wait_until.
all_listen() {
    (($(rcli pubsub channels 'lock:*:queue:*' | grep -c .) == $1))
}

# reap_all VAR...: asserts that all of them end with status 0 and without messages.
reap_all() {
    local variable
    for variable in "$@"; do
        reap_quiet "$variable" 20000 || return
    done
}

# assert_served WAITER...: asserts that exactly these waiters have run their jobs, in this order.
assert_served() {
    assert_equal "$(served)" "$*"
}

served() {
    [[ ! -e $ROOM/order ]] || cut -d' ' -f1 "$ROOM/order" | xargs
}

# has_run VAR: succeeds if the job of waiter VAR has started; for wait_until.
has_run() {
    grep -q "^$1 " "$ROOM/order"
}

# began VAR: prints when the job of waiter VAR started (CLOCK_BOOTTIME in ms).
began() {
    local line
    line=$(grep -n "^$1 " "$ROOM/order" | cut -d: -f1)
    grep ^start "$ROOM/log" | sed -n "${line}p" | cut -d' ' -f2
}

# crash PID...: kills the processes with SIGKILL and waits until they have ended.
crash() {
    local pid
    kill -KILL "$@"
    for pid in "$@"; do
        wait_until 5000 process_gone "$pid"
    done
}

# scripts: prints how many scripts the server has run.
scripts() {
    printf '%s\n' "$(($(calls evalsha) + $(calls eval)))"
}

# scripts_reach NUMBER: succeeds if the server has run at least NUMBER scripts; for wait_until.
scripts_reach() {
    (($(scripts) >= $1))
}
