#!/usr/bin/env bats
# Fencing tokens with several servers: a later holder has a larger one, even if the two had different majorities.
#
# no-tsan: it uses the same threads as quorum.bats.
# bats file_tags=no-tsan

load ../lib/common
load ../lib/locks
load ../lib/servers

@test "fencing tokens increase if the only server with a large one fails" {
    local server
    servers_start 3 --appendonly yes --appendfsync always
    for server in s1 s2 s3; do
        rcli_at "$server" hset "$(state_key job)" fence "${server#s}0000000000000" >/dev/null
        quorum --connect-timeout 20 job -c 'echo $REDISLOCK_FENCE' >>"$ROOM/fences"
        redis_kill9 "$server"
        quorum --connect-timeout 20 job -c 'echo $REDISLOCK_FENCE' >>"$ROOM/fences"
        redis_restart "$server"
    done
    rises "$ROOM/fences"
}

@test "if the reply to the common fencing token is lost, the run counts at most once, and the lock is released" {
    local mode before bytes
    redis_start s2
    redis_start s3
    redis_start
    proxy_start
    URLS=$PROXY_URL,unix://$(redis_sock s2),unix://$(redis_sock s3)
    for mode in -s -x; do
        quorum "$mode" "job$mode" -- true # the servers have cached the scripts
        before=$(proxy_stat s2c)
        quorum "$mode" "job$mode" -- true
        bytes=$(($(proxy_stat s2c) - before))
        # The last two replies have 12 bytes each: those to RAISE FENCE and RELEASE.
        proxy_do next cut-after $((bytes - 23)) s2c
        rcli_at s2 hset "$(state_key "job$mode")" fence 8000000000000 >/dev/null
        run --separate-stderr quorum "$mode" "job$mode" -- true
        assert_status 0
        assert_no_stderr
        assert_equal "$(rcli exists "lock:job$mode" "lock:{lock:job$mode}:holders")" 0
        assert_between "$(state_field runs "job$mode")" 2 3
        assert_equal "$(state_field losses "job$mode")" ''
    done
}
