#!/usr/bin/env bats
# --doctor with a cluster, a slow server, and servers that run scripts differently.

load ../lib/common
load ../lib/servers

# rewriting_start EXPRESSION: starts a server at $URL whose requests sed(1) changes. Their length must stay the same.
rewriting_start() {
    need socat
    redis_start
    echo "$1" >"$ROOM/rewrite.sed"
    echo "sed -u -f $ROOM/rewrite.sed | socat - unix:$SOCK" >"$ROOM/rewrite"
    spawn front socat "unix-listen:$ROOM/front,fork" "exec:sh $ROOM/rewrite"
    wait_until 10000 redis-cli -s "$ROOM/front" ping # the socket exists before socat listens, and --doctor tries only once
    URL=unix://$ROOM/front
}

@test "--doctor fails if the server does not record the success of --once" {
    rewriting_start 's/^succeeded/forgotten/'
    run -69 lock --doctor
    assert_line_output '^ok .*an exclusive lock can be'
    assert_line_output '^failure +cannot skip a job with --once'
    assert_equal "$(rcli keys '*:state')" ''
}

@test "--doctor only warns if scripts cannot use TIME" {
    rewriting_start "s/'TIME'/'ROLE'/g"
    run -0 lock --doctor
    assert_line_output '^warning +--shared and --slots do not work'
    assert_line_output '^ok +a job with --once'
}

@test "--doctor waits for a slow server before it judges the queue" {
    redis_start
    rcli acl setuser default -subscribe
    proxy_start
    proxy_do delay 220 s2c
    URL=$PROXY_URL run -0 lock --doctor
    assert_line_output '^warning +waiters poll, because the user may not'
}

@test "--doctor examines each primary of a cluster, so its result does not depend on chance" {
    local node address
    cluster_start 0
    address=127.0.0.1:$(redis_port n1)
    URL=redis://$address run -0 lock --doctor
    assert_equal "$(grep -c '^ok .*--once' <<<"$output")" 3
    for node in n1 n2 n3; do
        rcli_at "$node" config set min-replicas-to-write 1
        URL=redis+cluster://$address run -69 lock --doctor --connect-timeout 1
        assert_equal "$(grep -c '^failure .*NOREPLICAS' <<<"$output")" 1
        assert_equal "$(grep -c '^ok .*--once' <<<"$output")" 2
        rcli_at "$node" config set min-replicas-to-write 0
        assert_equal "$(rcli_at "$node" keys '*:state')" ''
    done

    for node in n1 n2 n3; do
        address=127.0.0.1:$(redis_port "$node")
        rcli_at "$node" acl setuser cron on '>secret' allkeys +@all
        URL=redis://$address REDISCLI_AUTH=secret run -64 lock --doctor --user cron
        assert_line_output '^failure .*; use redis\+cluster://'
        rcli_at "$node" acl setuser cron -info -cluster
        URL=redis://$address REDISCLI_AUTH=secret run -64 lock --doctor --user cron
        assert_line_output '^failure .*; use redis\+cluster://'
    done
}

assert_not_local() { # URL [STATUS]
    URL=$1 run "-${2:-0}" lock --doctor
    assert_line_output '^warning +the connection is not encrypted'
    refute_line_in "$output" 'does not leave this host'
}

@test "--doctor warns about a plain connection to a Sentinel or a cluster on this host, because they can name another one" {
    cluster_start 0
    assert_not_local "redis+cluster://127.0.0.1:$(redis_port n1)"
    assert_not_local "redis://127.0.0.1:$(redis_port n1)"

    _cluster_node alone
    rcli_at alone cluster addslots {0..16383}
    wait_until 30000 eval 'rcli_at alone cluster info | grep -q cluster_state:ok'
    assert_not_local "redis://127.0.0.1:$(redis_port alone)"
    rcli_at alone acl setuser default -info
    assert_not_local "redis://127.0.0.1:$(redis_port alone)"
    rcli_at alone acl setuser default +info -cluster
    assert_not_local "redis://127.0.0.1:$(redis_port alone)"

    redis_start main --tcp
    sentinel_start watch "$(redis_port main)" 1
    assert_not_local "redis+sentinel://127.0.0.1:$(redis_port watch)/mymaster"
    assert_not_local "redis://127.0.0.1:$(redis_port watch)" 69

    # the next server of a quorum is judged on its own
    redis_start other --tcp
    URL=$(for name in alone main other; do echo "redis://127.0.0.1:$(redis_port "$name")"; done | xargs) run -0 lock --doctor
    assert_equal "$(grep -c 'does not leave this host' <<<"$output")" 2
}

@test "--doctor finds the one primary of a cluster that needs no login" {
    local node
    cluster_start 0
    for node in n1 n2 n3; do
        rcli_at "$node" acl setuser cron on '>secret' allkeys allchannels +@all
    done
    rcli_at n1 acl setuser default resetkeys
    rcli_at n3 acl setuser default resetkeys
    URL=redis+cluster://127.0.0.1:$(redis_port n1) REDISCLI_AUTH=secret run -0 lock --doctor --user cron
    assert_equal "$(awk '$1 == "server" { node = $2 } /^warning +everybody/ { print node }' <<<"$output")" \
        "redis://127.0.0.1:$(redis_port n2)"
}
