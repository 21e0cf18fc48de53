#!/usr/bin/env bats
# The planned failover of docs/servers.md, with three Sentinels, while hosts start jobs.
#
# no-asan, no-tsan, no-static: it tests a procedure for the servers; sentinel.bats tests the client.
# bats file_tags=no-asan,no-tsan,no-static

load ../lib/common
load ../lib/servers
load ../lib/gate
load ../lib/page

start_servers() {
    local name
    redis_start primary --tcp --repl-diskless-sync no --requirepass secret
    REDISCLI_AUTH=secret replica_start replica primary --requirepass secret --masterauth secret
    for name in s1 s2 s3; do
        DOWN_AFTER=5000 sentinel_start "$name" "$(redis_port primary)" 2 'sentinel auth-pass mymaster secret'
    done
    for name in s1 s2 s3; do
        wait_until 20000 knows_replicas "$name" 1
    done
    # The hosts do not ask s1, which makes the failover, so they receive the new address late.
    export URL REDISCLI_AUTH=secret
    URL=redis+sentinel://127.0.0.1:$(redis_port s2),127.0.0.1:$(redis_port s3)/mymaster
}

# Prints the commands with the ports of the test.
documented_commands() {
    PAGE=docs/servers.md example failover |
        sed "s/-h primary -p 6379/-p $(redis_port primary)/; s/-h s1 -p 26379/-p $(redis_port s1)/"
}

# start_jobs: starts 20 different jobs within two seconds, and fails if one of the runs does.
start_jobs() {
    local n pids=()
    for n in {1..20}; do
        lock --once 1h -w 1m "job$n" -c "echo $n >>'$ROOM/runs'" 3>&- &
        pids+=($!)
        pause 0.1
    done
    for n in "${pids[@]}"; do
        wait "$n" || return
    done
}

# timing: the Sentinels must name the new primary within the 4 s of CLIENT PAUSE.
# bats test_tags=timing
@test "the documented failover does not repeat or stop a job" {
    start_servers
    runs holder long
    run -0 sh -c "$(documented_commands)"
    assert_line_output '^AUTH failed' # these Sentinels have no password
    start_jobs
    wait_until 20000 names_master s2 "$(redis_port replica)"
    start_jobs
    assert_equal "$(sort -n "$ROOM/runs" | xargs)" "$(seq 20 | xargs)"
    run -75 lock long -- true
    finish holder
    reap holder
    assert_status 0
    assert_no_stderr
}

@test "the documented commands do not start a failover if the primary refuses the pause or hangs" {
    redis_start primary --tcp --requirepass secret
    redis_start s1 --tcp
    run -1 sh -c "$(documented_commands)"
    assert_line_output NOAUTH
    redis_freeze primary
    REDISCLI_AUTH=secret run -124 sh -c "$(documented_commands)"
    # s1 is an ordinary server, which would count the command SENTINEL as an error.
    refute_line_in "$(rcli_at s1 info errorstats)" '^errorstat'
}
