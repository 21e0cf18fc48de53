# The record of a lock, as an administrator sees it. Loaded after locks.bash:  load ../lib/record

# assert_json FILTER EXPECTED: asserts what the jq FILTER selects from --status --json of `job`.
assert_json() {
    assert_equal "$(lock --status --json job | jq -cr ".[0] | $1")" "$2"
}

# assert_metric NAME EXPECTED: asserts the value of redislock_NAME for `job`.
assert_metric() {
    assert_equal "$(lock --list --metrics | sed -n "s/^redislock_$1{name=\"job\"} //p")" "$2"
}

# assert_table STATUSES: asserts the column STATUS in $output, from --status, separated by commas.
assert_table() {
    assert_equal "$(awk -F '  +' '/^  20/ { print $5 }' <<<"$output" | paste -sd,)" "$1"
}

# runs_with STATUS...: runs `job` once for each of these exit statuses.
runs_with() {
    local wanted
    for wanted; do
        lock job -c "exit $wanted" || assert_equal $? "$wanted"
    done
}

# list_in COLUMNS: prints what --list shows on a terminal of this width.
list_in() {
    echo 'wait 0' | "$REDISLOCK_TOOLS/pty" sh -c 'stty cols "$0" && exec "$@" 2>/dev/null' "$1" \
        "$REDISLOCK_BIN" -u "unix://$SOCK" --list | tr -d '\r'
}

# from HOST [OPTION]...: runs `job` on a host with this name. Its command is $PROGRAM (true).
from() {
    unshare "${AS_ROOT[@]}" --uts sh -c 'hostname "$0" && exec "$@"' "$1" \
        "$REDISLOCK_BIN" -u "${URL:-unix://$SOCK}" "${@:2}" job -- "${PROGRAM:-true}"
}

# hours_pass NUMBER: makes all times in the record older.
hours_pass() {
    rcli eval 'local fields = redis.call("HGETALL", KEYS[1])
        for i = 1, #fields, 2 do
            redis.call("HSET", KEYS[1], fields[i], (string.gsub(fields[i + 1], "%w+", function(word)
                return #word == 13 and tonumber(word) and string.format("%.0f", word - ARGV[1] * 3600000)
            end)))
        end' 1 "$(state_key job)" "$1"
}
