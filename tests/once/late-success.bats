#!/usr/bin/env bats
# With --once and -w, a job that succeeds during an outage reports this for as long as the other hosts wait.

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/gate

# cut_off SERVER...: closes their connections, and lets only $ROOM/SERVER.sock lead to them until `reconnect SERVER...`.
cut_off() {
    local server
    for server; do
        mv "$(redis_sock "$server")" "$ROOM/$server.sock"
        _rcli "$ROOM/$server.sock" client kill user default >/dev/null
    done
}

reconnect() {
    local server
    for server; do
        mv "$ROOM/$server.sock" "$(redis_sock "$server")"
    done
}

has_expired() {
    [[ $(_rcli "$ROOM/$1.sock" exists lock:job) == 0 ]]
}

# succeeds_without SERVER...: ends the job of `holder` during an outage that lasts longer than its lease.
succeeds_without() {
    cut_off "$@"
    finish holder
    wait_for_line "$ROOM/holder.err" 'cannot report' 30000
    wait_until 30000 has_expired "$1"
}

setup() {
    common_setup
    LINE=(--once 1h -w 1h -t "$(lease 4000)" -k 100ms)
}

@test "a success is reported after the lease, with one line, and the waiter does not repeat the job" {
    redis_start
    runs holder "${LINE[@]}" job
    waits waiter --once 1h job
    succeeds_without main
    reconnect main
    reap holder
    assert_status 0
    assert_one_line 'cannot report that the job has succeeded: .*; trying again until 20'
    reap waiter
    assert_status 0
    assert_started holder
    assert_equal "$(state_field runs job) $(state_field losses job)" '1 '
}

@test "a success is reported after DUR if -w is longer, and the waiter does not repeat the job" {
    redis_start
    runs holder "${LINE[@]}" --once 3 job
    waits waiter --once 1h job # a busy machine may start it more than 3 s later
    succeeds_without main
    reconnect main
    reap holder
    assert_one_line 'cannot report that the job has succeeded: .*; trying again until 20'
    reap waiter
    assert_status 0
    assert_started holder
}

@test "several servers store a late success, even if one of them stays away" {
    servers_start 3
    URL=$URLS runs holder "${LINE[@]}" job
    URL=$URLS waits waiter --once 1h job
    succeeds_without s1 s2 s3
    reconnect s1 s2
    reap holder
    assert_one_line 'cannot report'
    reap waiter 20000
    assert_status 0
    assert_started holder
}

@test "a late success does not count after --unlock" {
    redis_start
    runs holder "${LINE[@]}" job
    succeeds_without main
    URL=unix://$ROOM/main.sock lock --unlock --force job
    reconnect main
    reap holder
    assert_status 0
    assert_line_stderr 'reported too late to count'
    assert_equal "$(state_field once_request job)" ''
}

@test "a server that has missed a later holder does not store a late success" {
    servers_start 3
    URL=$URLS runs holder "${LINE[@]}" job
    succeeds_without s1 s2 s3
    URL="unix://$ROOM/s1.sock unix://$ROOM/s2.sock unix://$ROOM/none" lock -w 20 job -- true
    reconnect s3
    wait_until 10000 holds_on s3 lock:job
    reconnect s1 s2
    reap holder
    assert_line_stderr 'reported too late to count'
    assert_equal "$(rcli_at s3 hget "$(state_key job)" once_request)" ''
}

# timing: five jobs must end between the start of the outage and the end of their leases.
# bats test_tags=timing
@test "the report ends with -w, with DUR for -w inf, or after a signal; --connect-timeout and --on-error run limit it to the lease" {
    local name
    redis_start
    runs holder "${LINE[@]}" job
    runs by_wait "${LINE[@]}" -w 6 a
    runs by_once "${LINE[@]}" --once 6 -w inf b
    runs by_timeout "${LINE[@]}" --connect-timeout 1h c
    runs by_error "${LINE[@]}" --on-error run d
    cut_off main
    for name in holder by_wait by_once by_timeout by_error; do
        finish "$name"
    done
    for name in by_wait by_once by_timeout by_error; do
        reap "$name" 30000
        assert_status 0
        assert_line_stderr 'another host may then run the job again'
    done
    assert_process "$holder"
    let_go holder
    assert_status 0
    reconnect main
}

@test "a release is repeated until a changed password has reached its file" {
    redis_start
    rcli acl setuser cron '~*' +@all on '>old-secret' >/dev/null
    (umask 077 && echo old-secret >"$ROOM/password")
    runs holder -v --once 1h --user cron --password-file "$ROOM/password" job
    rcli acl setuser cron resetpass '>new-secret' >/dev/null
    rcli client kill user cron >/dev/null
    finish holder
    wait_for_line "$ROOM/holder.err" 'cannot release the lock: .*WRONGPASS.*trying again'
    echo new-secret >"$ROOM/password"
    reap holder
    assert_line_stderr 'released the lock'
    assert_equal "$(state_field once_host job)" "$(hostname)"
}

# succeeds_before_s3_returns: like succeeds_without, for a job that has had its lock only on s1 and s2.
succeeds_before_s3_returns() {
    servers_start 3
    cut_off s3
    URL=$URLS runs holder "${LINE[@]}" job
    succeeds_without s1 s2
    wait_until 30000 has_expired s2
}

@test "a server that never had the lock completes the majority for a late success" {
    succeeds_before_s3_returns
    reconnect s1 s3
    reap holder
    assert_one_line 'cannot report'
    run -0 --separate-stderr quorum --once 1h job -- echo again
    assert_no_output
}

@test "a late success does not count if a server that never had the lock shows a later holder" {
    succeeds_before_s3_returns
    URL="unix://$ROOM/none unix://$ROOM/s2.sock unix://$ROOM/s3.sock" lock job -- true
    reconnect s1 s3
    reap holder
    assert_line_stderr 'reported too late to count'
    assert_equal "$(rcli_at s1 hget "$(state_key job)" once_request)" ''
    assert_equal "$(rcli_at s3 hget "$(state_key job)" once_request)" ''
}

@test "with --on-lost warn, a job that ends after its lease is not done" {
    redis_start
    runs holder "${LINE[@]}" --on-lost warn job
    cut_off main
    wait_until 30000 has_expired main
    finish holder
    await holder exited
    reconnect main
    reap holder
    assert_status 0
    run -0 lock --once 1h job -- echo again
    assert_output again
}
