#!/usr/bin/env bats
# The report of a success is repeated if the server replies with an error.

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/gate

# restart_with SERVER [LINE]: restarts a server with its data, and with this line in its configuration.
restart_with() {
    echo "${2-}" >"$ROOM/extra.conf"
    rcli_at "$1" save >/dev/null
    redis_restart "$1"
}

# survives_unknown_error SERVER...
survives_unknown_error() {
    local server
    touch "$ROOM/extra.conf"
    for server; do
        redis_start "$server" --include "$ROOM/extra.conf"
    done
    urls_of $#
    export URL=$URLS
    runs holder -v --once 1h job
    for server; do
        restart_with "$server" 'rename-command EVALSHA ""'
    done
    finish holder
    wait_for_line "$ROOM/holder.err" 'cannot release the lock: .*unknown command.*trying again'
    for server; do
        restart_with "$server"
    done
    assert_success_is_stored
}

assert_success_is_stored() {
    reap holder 20000
    assert_status 0
    assert_line_stderr 'released the lock'
    run -0 lock --once 1h job -c 'echo again'
    assert_no_output
}

cluster_is() {
    rcli cluster info | grep -q "^cluster_state:$1"
}

@test "a success is stored after an unknown error" {
    survives_unknown_error s1
}

@test "several servers store a success after an unknown error" {
    survives_unknown_error s1 s2 s3
}

@test "a report and a new run wait for a cluster that is down but allows reads" {
    _cluster_node main
    rcli config set cluster-allow-reads-when-down yes >/dev/null
    rcli cluster addslots {0..16383} >/dev/null
    wait_until 20000 cluster_is ok
    URL=redis+cluster://127.0.0.1:$(redis_port main)
    runs holder -v --once 1h job
    rcli cluster delslots 0 >/dev/null
    wait_until 20000 cluster_is fail
    finish holder
    spawn other lock -v -w 1h other -- echo ran
    wait_for_line "$ROOM/holder.err" 'cannot release the lock: .*cluster is down.*trying again'
    wait_for_line "$ROOM/other.err" 'cluster is down.*trying again'
    rcli cluster addslots 0 >/dev/null
    assert_success_is_stored
    reap other 20000
    assert_output ran
}
