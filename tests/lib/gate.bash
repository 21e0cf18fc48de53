# Jobs that run until the test ends them with an exit status. Loaded after common.bash:  load ../lib/gate

# gated VAR [OPTION]... NAME: starts a run like `spawn`. Its job adds VAR to $ROOM/started, and waits for `finish VAR`.
# The events are in $ROOM/VAR.events.
gated() {
    mkfifo "$ROOM/$1.gate"
    spawn "$1" lock --status-fd 5 "${@:2}" -c "echo $1 >>'$ROOM/started'; read -r status <'$ROOM/$1.gate'; exit \$status" \
        5>"$ROOM/$1.events"
}

# await VAR EVENT: waits for this event of a run.
await() {
    wait_for_line "$ROOM/$1.events" "\"event\":\"$2\"" 30000
}

# runs VAR [OPTION]... NAME, waits VAR [OPTION]... NAME: like `gated`, and wait until the run does this.
runs() {
    gated "$@" && wait_for_line "$ROOM/started" "^$1\$" 30000
}

waits() {
    gated "$1" -w 1h "${@:2}" && await "$1" waiting
}

# finish VAR [STATUS]: ends the job, when it has started.
finish() {
    await "$1" started && echo "${2-0}" >"$ROOM/$1.gate"
}

# assert_started VAR...: asserts that exactly these jobs have started, in this order.
assert_started() {
    assert_equal "$(xargs <"$ROOM/started")" "$*"
}
