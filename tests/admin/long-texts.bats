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
        assert_line_output '^nightly.*>$'
    done
    assert_line_output "^$name .* status 0"
    run list_in 250
    assert_line_output "^$name .*it started the job$"
    run lock --list
    assert_line_output "^$name .*it started the job$"
}

@test "--list marks each cell that it cuts, and shows a PID whole or not at all" {
    local width name=import-of-the-orders-of-all-shops-2026-12-24 cells=()
    rcli set "lock:$name" "redislock1:$(printf '%040d' 0):7:held:1:60000:web:1:1305977:deploy:backup.sh" px 60000
    for width in 16 {97..104} 120; do
        run list_in "$width"
        assert_line_output "^($name|import[^ ]*>) "
        cells+=("$(grep -oE 'web( [0-9]*>| [0-9]+ [a-z.]*>?)' <<<"$output")")
    done
    assert_equal "$(printf '%s\n' "${cells[@]}" | uniq | paste -sd,)" \
        'web >,web 1305977>,web 1305977 >,web 1305977 backup.sh'
}
