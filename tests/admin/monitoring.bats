#!/usr/bin/env bats
# --status --within follows the conventions of monitoring plugins.

load ../lib/common
load ../lib/one_server
load ../lib/locks

@test "a bad setting or file gives status 3 and a line on stdout" {
    local option
    for option in --config --password-file; do
        run -3 --separate-stderr lock "$option" "$ROOM/a|b" --status --within 1h job
        assert_line_output '^unknown: .*a\\x7cb.*No such file'
        assert_equal "${#lines[@]}" 1
    done
    REDISLOCK_CONNECT_TIMEOUT=soon run -3 --separate-stderr lock --status --within 1h job
    assert_line_output '^unknown: .*REDISLOCK_CONNECT_TIMEOUT'
    REDISLOCK_CONNECT_TIMEOUT=soon run -78 lock --status job
    run -64 lock --status --within soon job
}

@test "the worst result comes first, and no line contains a |" {
    lock good -- true
    rcli rpush lock:list x
    run -2 lock --status --within 1h good list 'import|eu' bad
    assert_equal "$(cut -d: -f1 <<<"$output" | paste -sd' ')" 'import\x7ceu bad list good'
    run -3 lock --status --within 1h good list
}

@test "a success that lacked --once is named, but a stopped run with --once is not" {
    hold one --once 1h job
    let_go one
    run -2 lock --status --within 1h job
    refute_line_in "$output" 'does not count'
    rcli del lock:job # the delay after a failure
    lock job -- true
    run -2 lock --status --within 1h job
    assert_line_output '1h00m; a success [0-9]+m?s ago does not count, because it ran without --once$'
}
