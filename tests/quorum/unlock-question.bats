#!/usr/bin/env bats
# On a quorum, --unlock changes no server before its question has been answered.

load ../lib/common
load ../lib/locks
load ../lib/servers

setup() {
    common_setup
    servers_start 3
}

# unlock_on_terminal [OPTION]... <<STEPS: runs --unlock --done on a terminal.
unlock_on_terminal() {
    run -0 on_pty "$REDISLOCK_BIN" -u "$URLS" "$@" --unlock --done job < <(echo 'timeout 30000' && cat)
}

# assert_changed SERVERS: asserts which servers --unlock has changed.
assert_changed() {
    local server changed=()
    for server in s1 s2 s3; do
        [[ $(rcli_at "$server" hexists "$(state_key job)" unlocked) != 1 ]] || changed+=("$server")
    done
    assert_equal "${changed[*]}" "$1"
}

# assert_headings SERVERS: asserts the order of the servers in $output.
assert_headings() {
    assert_equal "$(sed -nE 's,^server .*/redis-(s.)/sock.*,\1,p' <<<"$output" | xargs)" "$1"
}

@test "after n to the first question, nothing is changed or asked, whichever servers have the holder" {
    local server
    for server in s3 s2 s1; do
        plain_take "$server" job
        unlock_on_terminal <<<$'expect [y/N]\nline n\nwait 75'
        assert_headings "$server"
        assert_changed ''
    done
}

# Prints the steps for the terminal.
decline_after_failure() {
    echo 'expect [y/N]'
    wait_for_line "$ROOM/screen" 'Remove the lock'
    kill -TERM "$holder"
    wait_until 10000 all_free 3 job
    printf '%s\n' 'line n' 'wait 75'
}

@test "if the job fails while the question is open, n does not mark it as done" {
    EXIT=1 hold_all holder --once 10s job
    on_pty "$REDISLOCK_BIN" -u "$URLS" --unlock --done job < <(decline_after_failure) >"$ROOM/screen"
    assert_changed ''
    run -0 quorum --once 1h -w 10s job -- echo 'took over'
    assert_output 'took over'
}

@test "after y, the servers without the holder are changed too" {
    plain_take s2 job
    unlock_on_terminal <<<$'expect [y/N]\nline y\nwait 0'
    assert_changed 's1 s2 s3'
    all_free 3 job
}

@test "n to a later question applies only to its server" {
    plain_take s1 job
    plain_take s2 job
    unlock_on_terminal <<<$'expect [y/N]\nline y\nexpect [y/N]\nline n\nwait 0'
    assert_changed 's1 s3'
    holds_on s2 lock:job
}

@test "without a terminal, nothing is changed if a majority has a holder" {
    plain_take s2 job
    plain_take s3 job
    run -64 --separate-stderr quorum --unlock --done job
    assert_one_line 'stdin is not a terminal'
    assert_headings s2
    assert_changed ''
}

@test "without a terminal, a leftover does not block the other servers" {
    plain_take s2 job
    run -0 --separate-stderr quorum --unlock --done job
    assert_one_line 'stdin is not a terminal'
    assert_headings 's1 s2 s3'
    assert_changed 's1 s3'
}

@test "without a terminal, a leftover and a failed server together block the third one" {
    plain_take s2 job
    redis_kill9 s3
    run -64 quorum --connect-timeout 1 --unlock --done job
    assert_line_output 's3/sock: Connection refused'
    redis_restart s3
    assert_changed ''
}

@test "--force keeps the order of the servers" {
    plain_take s2 job
    run -0 quorum --unlock --force job
    assert_headings 's1 s2 s3'
}

@test "a value that is too long to remove does not take the place of the question" {
    plain_take s1 job "$(printf '%05000d' 0)"
    plain_take s3 job
    unlock_on_terminal <<<$'expect [y/N]\nline n\nwait 75'
    run -64 quorum --unlock --done job
    plain_take s3 job "$(printf '%05000d' 0)"
    unlock_on_terminal <<<'wait 76'
    assert_changed ''
}

# timing: the other servers must answer within the timeout, which is short enough for a single attempt.
# bats test_tags=timing
@test "a silent server is asked only once, and is reported after the question" {
    redis_use s1
    proxy_start
    proxy_do blackhole
    URLS=$PROXY_URL,${URLS#*,}
    plain_take s3 job
    unlock_on_terminal --connect-timeout 850ms <<<$'expect [y/N]\nline y\nexpect no answer in time\nwait 0'
    assert_changed 's2 s3'
    assert_equal "$(proxy_stat connections)" 1
}
