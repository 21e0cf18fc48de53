#!/usr/bin/env bats
# --doctor with the servers that people rent: shared with an application, replicated, or with an incomplete INFO.

load ../lib/common
load ../lib/one_server
load ../lib/servers

@test "--doctor warns about flushes only if the database also has keys of other programs" {
    rcli set cache:page 1
    run -0 lock --doctor
    refute_line_in "$output" flush
    rcli flushdb
    rcli flushall
    rcli eval "for i = 1, 5000 do redis.call('SET', 'lock:' .. i, 1) end" 0
    lock --prefix staging: job true
    run -0 lock --doctor
    refute_line_in "$output" flush
    rcli set cache:page 1
    run -0 lock --doctor
    assert_line_output '^warning .*flushed 2 time.*a dedicated server'
    rcli acl setuser blind on '>secret' allkeys +@all -scan
    REDISCLI_AUTH=secret run -0 lock --user blind --doctor
    assert_line_output '^warning .*flushed 2 time.*cannot check.*allow \+scan'
}

@test "--doctor says what it cannot check if a field of INFO is missing" {
    local info expected
    while IFS='|' read -r info expected; do
        talker_start --repeat-last "when INFO raw \$$(printf %b "$info" | wc -c)\\r\\n$info\\r\\n" 'reply +OK'
        URL=$TALKER_URL run lock --doctor
        assert_line_output "$expected"
        assert_line_output 'cannot check whether locks survive a restart'
        assert_line_output 'cannot check the replicas'
        assert_line_output 'cannot check for flushes'
        refute_line_in "$output" '90 %|not limited|no replicas|appendonly|INFO is refused'
    done <<'END'
used_memory:1000\r\nmaxmemory_policy:noeviction\r\n|cannot check the free memory.* maxmemory:
maxmemory:1000\r\nmaxmemory_policy:noeviction\r\n|cannot check the free memory.* used_memory:
maxmemory:n/a\r\nmaxmemory_policy:volatile-lru\r\n|volatile-lru can delete locks
aof_enabled:\r\nconnected_slaves:\r\n|cannot check whether locks can be evicted
redis_version:cloud\r\n|cannot check the version
redis_version:6.0.16\r\n|^ok +Redis 6.0.16$
redis_version:5.0.14\r\n|too old, because redislock needs version 6.0 or later: give redislock a dedicated server
END
}

@test "--doctor recommends --wait-replicas only if a replica remains after a failover" {
    redis_start own --tcp --repl-diskless-sync no
    replica_start first own
    redis_use own
    run -0 lock --doctor
    refute_line_in "$output" wait-replicas
    run -0 lock --doctor --wait-replicas 1
    assert_line_output '^warning +1 replica.*too few remain'
    replica_start second own
    redis_use own
    run -0 lock --doctor
    assert_line_output '^warning +2 replica.*use --wait-replicas 1'
    run -0 lock --doctor --wait-replicas 1
    assert_line_output '^ok +2 replicas'
}

@test "the advice of --doctor does not depend on words in the address" {
    URL=unix://$ROOM/a:%20NOAUTH run -69 lock --doctor
    assert_line_output '^failure .*; compare the path in --url'
}
