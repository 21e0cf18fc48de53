# Functions for the rows of heavy/compat-lines.bats. They print what a program can rely on, without the values that differ
# from run to run. `redislock` in PATH is a release or the program under test, and the lock is called j.

DOWN=unix://$ROOM/no-server

cli() {
    redis-cli -s "$SOCK" "$@"
}

# acquire [OPTION]...: acquires the lock and sets `token`.
acquire() {
    token=$(redislock "$@" --acquire j)
}

# down ARG...: runs redislock without a server.
down() {
    redislock -u "$DOWN" --connect-timeout 100ms "$@"
}

# Prints the path, type and value of each member of the JSON on stdin.
shape() {
    jq -r 'def varies: IN("time", "start", "end", "pid", "fence", "left_ms", "age_ms", "paused_ms", "duration_ms", "message");
        ((objects | .event) // "") as $event | path(..) as $path | getpath($path)
        | "\($event) \($path) \(type) \((scalars | select($path[-1] | varies | not) | tojson) // "")"'
}

json() {
    redislock --json "$@" | shape
}

# events ARG...: prints the members of the events, and the order of the main events. They remain in the file `ev`.
events() {
    local status=0
    redislock --status-fd 3 "$@" 3>ev >/dev/null || status=$?
    grep -v '"extended"' ev | shape
    jq -rs 'map(.event | select(IN("acquired", "started", "stopping", "exited", "released", "ended"))) | join(" ")' ev
    return "$status"
}

# variables [OPTION]... NAME: prints the variables that a command receives.
variables() {
    redislock "$@" env | grep ^REDISLOCK_ | sed -E 's/^(REDISLOCK_FENCE=)[0-9]+$/\1NUMBER/'
}

minutes() {
    echo "minutes left: $((($(cli ttl lock:j) + 30) / 60))"
}

# Prints the labels of the lines of --status.
labels() {
    redislock --status j | sed -nE '/^  [a-z]/s/^  (.{13}).*/\1/p'
}

metrics() {
    redislock --list --metrics | sed -E '/^# HELP/d; s/(seconds\{.*\}) [0-9.]+$/\1/'
}

wait_for_queue() {
    until [[ $(cli zcard 'lock:{lock:j}:queue') == 1 ]]; do
        sleep 0.05
    done
}

# read_only DIRECTORY COMMAND...: runs COMMAND while DIRECTORY is a read-only mount.
read_only() {
    unshare --mount sh -c 'mount --bind "$0" "$0" && mount -o remount,bind,ro "$0" && exec "$@"' "$PWD/$1" "${@:2}"
}
