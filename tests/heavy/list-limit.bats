#!/usr/bin/env bats
# The limit of --list in redislock(1) counts names, however many keys each of them has.

load ../lib/common
load ../lib/one_server

LIMIT=131072

# create_names PART...: creates the shared lock 1, and copies these keys of it to the names 2 to $LIMIT.
create_names() {
    local part
    lock -s --acquire -t 1h 1 >/dev/null
    for part; do
        rcli eval 'local value = redis.call("DUMP", "lock:{lock:1}:" .. ARGV[1])
            for i = 2, ARGV[2] do
                redis.call("RESTORE", "lock:{lock:" .. i .. "}:" .. ARGV[1], 3600000, value)
            end' 0 "$part" "$LIMIT"
    done
}

list_to_file() {
    lock --list >"$ROOM/list"
}

@test "--list shows 131,072 names that have two keys, and exits 69 with one more name" {
    create_names state holders
    run --separate-stderr list_to_file
    assert_status 0
    cmp <(awk 'NR > 1 { print $1 }' "$ROOM/list") <(seq "$LIMIT" | LC_ALL=C sort)
    lock one-more -- true
    run --separate-stderr list_to_file
    assert_status 69
    assert_one_line 'the list is not complete: there are too many locks; give a GLOB that matches fewer of them$'
    assert_equal "$(sed 1d "$ROOM/list" | wc -l)" "$LIMIT"
}
