#!/usr/bin/env bats
# Texts that do not fit into the record, a message or a terminal.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/record

# letters COUNT: prints this number of characters, each of which has three bytes.
letters() {
    printf '€%.0s' $(seq "$1")
}

# list_in COLUMNS: prints what --list shows on a terminal of this width.
list_in() {
    echo 'wait 0' | "$REDISLOCK_TOOLS/pty" sh -c 'stty cols "$0" && exec "$@" 2>/dev/null' "$1" \
        "$REDISLOCK_BIN" -u "unix://$SOCK" --list | tr -d '\r'
}

@test "a long program and a long user are cut between characters" {
    local name
    for name in {,a,ab,abc,abcde}"$(letters 30)"; do
        ln -s /bin/sh "$ROOM/$name"
        LOGNAME=$name run -75 lock job -- "$ROOM/$name" -c '"$@"' - "$REDISLOCK_BIN" -u "unix://$SOCK" --status job
        assert_field command '[a-e]*(€)+'
        refute_line_in "$output" '\\x'
    done
    assert_json '.history[0].command' "abcde$(letters 6)"
}

@test "messages cut names and values between characters" {
    local text
    for text in {,a,ab}"$(letters 100)"; do
        run -64 lock "$text"
        refute_line_in "$output" '\\x'
        run -64 lock "$text" "--$text"
        refute_line_in "$output" '\\x'
        run -64 lock --ttl "$text" job -- true
        refute_line_in "$output" '\\x'
    done
}

@test "--list fits a terminal, prefers the names, and cuts nothing in a pipe" {
    local width name=nightly-report-of-the-shop-in-the-north
    lock --once 1h "$name" -- true
    for width in 20 80 100 120; do
        run list_in "$width"
        assert_equal "$(wc -L <<<"$output")" "$width"
        assert_line_output '^nightly-.*>$'
    done
    assert_line_output "^$name .* status 0"
    run list_in 250
    assert_line_output "^$name .*it started the job$"
    run lock --list
    assert_line_output "^$name .*it started the job$"
}
