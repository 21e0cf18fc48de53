#!/usr/bin/env bats
# redislock behind the proxy twemproxy, whose Debian package is nutcracker. The proxy closes the connection when it
# receives a command that it does not support, such as MULTI, SUBSCRIBE and INFO.

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/trouble

setup() {
    common_setup
    need nutcracker || return
    redis_start
    cat >"$ROOM/proxy.yml" <<END
main:
  listen: $ROOM/proxy
  hash_tag: "{}"
  distribution: ketama
  redis: true
  servers:
   - $SOCK:1
END
    # The port is for statistics. It cannot be disabled.
    spawn proxy nutcracker --conf-file "$ROOM/proxy.yml" --stats-addr 127.0.0.1 --stats-port $((20000 + RANDOM % 12000))
    wait_until 5000 test -S "$ROOM/proxy"
    export URL=unix://$ROOM/proxy
}

@test "runs, shared locks, slots, tokens and --status work behind twemproxy" {
    every_mode_works
    run --separate-stderr lock --acquire job
    assert_status 0
    run --separate-stderr lock --status job
    assert_status 75
    run --separate-stderr lock --unlock --force job
    assert_status 0
    assert_free job
}

@test "waiters poll behind twemproxy, and get the lock in the order of their arrival" {
    local holder one two
    hold holder -t "$(lease 3000)" job
    queue_up one -v job
    queue_up two job
    let_go_quiet holder
    reap one
    assert_line_stderr 'waiting by polling: .*the server closed the connection'
    reap_quiet two
    assert_served one two
}

@test "a holder renews its lock behind twemproxy, although it cannot subscribe" {
    hold_with_events holder -t "$(lease 3000)" job
    wait_until 30000 renewed holder 5
    let_go_quiet holder
}

@test "--doctor finds no fault in a server behind twemproxy" {
    run --separate-stderr lock --doctor
    assert_status 0
    assert_line_output '^warning .*this is a proxy such as twemproxy'
    assert_line_output '^warning +waiters poll, because the server refuses'
    assert_line_output '^warning .*holders cannot be woken'
    assert_line_output '^ok .*an exclusive lock can be acquired'
    assert_line_output '^ok .*a shared lock can be acquired'
}

@test "a run waits while the server behind twemproxy is down" {
    redis_kill9
    spawn job lock -v -w 60 job -- echo ran
    wait_for_line "$ROOM/job.err" 'ERR Connection refused'
    redis_start
    reap job 30000
    assert_status 0
    assert_output ran
}
