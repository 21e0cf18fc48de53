#!/usr/bin/env bats
# With -w, a run tries again if too few replicas acknowledge its lock (--wait-replicas).
#
# no-tsan, no-static: it tests the meaning of replies, which does not depend on threads or on linking.
# bats file_tags=no-tsan,no-static

load ../lib/common
load ../lib/locks
load ../lib/servers

setup() {
    common_setup
    redis_start main --tcp --repl-diskless-sync no
    LINE=(-t "$(lease 4000)" --wait-replicas 1)
}

@test "one of two hosts runs the job when the replica is back, and the failed attempts do not count" {
    local name
    for name in first second; do
        spawn "$name" lock "${LINE[@]}" -w 1h --connect-timeout 1h --once 1h --attempts 1 job -c "echo ran >>'$ROOM/runs'"
    done
    wait_until 20000 calls_reach wait 3
    replica_start replica main
    redis_use main
    for name in first second; do
        reap "$name" 20000
        assert_status 0
        assert_no_stderr
    done
    assert_equal "$(<"$ROOM/runs")" ran
    assert_equal "$(state_field runs job) $(state_field no_reports job)" '1 '
}

@test "after --connect-timeout or -w, missing replicas exit 69, whatever --on-error says" {
    local name
    spawn by_timeout lock "${LINE[@]}" -w 1h --connect-timeout 3 --on-error run a -- echo ran
    spawn by_wait lock "${LINE[@]}" -w 3 --connect-timeout 1h --on-error skip b -- echo ran
    for name in by_timeout by_wait; do
        reap "$name" 20000
        assert_status 69
        assert_no_output
        assert_one_line '0 of 1 replicas'
    done
    calls_reach wait 3
    assert_no_keys_left
}

@test "without -w, there is one attempt" {
    run -69 lock "${LINE[@]}" job -- true
    assert_equal "$(calls wait)" 1
}

@test "a signal ends the attempts" {
    spawn job lock "${LINE[@]}" -w 1h --connect-timeout 1h job -- true
    wait_until 20000 calls_reach wait 2
    kill -TERM "$job"
    reap job
    assert_status 143
}
