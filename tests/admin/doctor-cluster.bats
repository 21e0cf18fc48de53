#!/usr/bin/env bats
# --doctor examines the nodes of a cluster that jobs use, even if the first node of the URL is not one of them.

load ../lib/common
load ../lib/servers

setup() {
    common_setup
    NODE_TIMEOUT=600000 _cluster_node n1
    rcli_at n1 cluster addslots {0..16383}
    wait_until 30000 is_up n1
}

is_up() {
    rcli_at "$1" cluster info | grep -q cluster_state:ok
}

address_of() {
    echo "127.0.0.1:$(redis_port "$1")"
}

# join NAME: adds a node without slots to the cluster.
join() {
    NODE_TIMEOUT=600000 _cluster_node "$1"
    rcli_at "$1" cluster meet 127.0.0.1 "$(redis_port n1)" "$(rcli_at n1 cluster nodes | sed -nE 's/.*@([0-9]+).*myself.*/\1/p')"
    wait_until 30000 knows_primary "$1"
}

knows_primary() {
    is_up "$1" && rcli_at "$1" cluster slots | grep -qx "$(redis_port n1)"
}

# Prints the lines of $output that are neither settings nor about an address.
findings() {
    grep -vE '^setting|127\.0\.0\.1|clocks of this host' <<<"$output"
}

# silent_node: sets SILENT to an address that accepts connections, but does not answer.
silent_node() {
    redis_use n1
    proxy_start --tcp
    proxy_do blackhole
    SILENT=${PROXY_URL#redis://}
}

@test "--doctor warns of the first nodes that are down, asks each only once, and has the same other findings" {
    local dead healthy
    URL=redis+cluster://$(address_of n1) run -0 lock --doctor
    healthy=$(findings)
    silent_node
    free_port dead
    URL=redis+cluster://$SILENT,127.0.0.1:$dead,$(address_of n1) run -0 lock --connect-timeout 2 --doctor
    assert_line_output "^warning .*: $SILENT: no answer in time; trying the next node"
    assert_line_output "^warning .*:$dead: Connection refused; trying the next node"
    assert_equal "$(findings)" "$healthy"
    assert_equal "$(proxy_stat connections)" 1
}

@test "the check of a quorum skips that node too" {
    servers_start 2
    silent_node
    URL="redis+cluster://$SILENT,$(address_of n1) $URLS" run -0 lock --connect-timeout 2 --doctor
    assert_line_output '^ok +an exclusive lock on a majority'
    refute_line_in "$output" '^failure'
    assert_equal "$(proxy_stat connections)" 1
}

@test "--doctor fails if all nodes are down, or if the first one refuses the login" {
    local dead
    free_port dead
    URL=redis+cluster://127.0.0.1:$dead,127.0.0.2:$dead run -69 lock --doctor
    assert_line_output "^failure .*: 127.0.0.2:$dead: Connection refused"
    URL=redis+cluster://$(address_of n1),127.0.0.1:$dead REDISCLI_AUTH=wrong run -77 lock --doctor
    refute_line_in "$output" 'next node'
}

@test "--doctor fails without a second attempt if the node that is down is still a primary" {
    join n2
    redis_freeze n1
    URL=redis+cluster://$(address_of n1),$(address_of n2) run -69 lock --connect-timeout 2 --doctor
    assert_equal "$(grep -c 'no answer in time' <<<"$output")" 1
    assert_line_output '^failure +this primary is down'
}

assert_examines_primary() { # URL
    URL=$1 run -0 lock --doctor
    assert_line_output "^server +redis://$(address_of n1)\$"
    assert_line_output '^warning .*allkeys-lru'
}

@test "--doctor examines the only primary if the URL leads to a node without slots, or to a replica" {
    rcli_at n1 config set maxmemory 100mb
    rcli_at n1 config set maxmemory-policy allkeys-lru
    join n2
    assert_examines_primary "redis+cluster://$(address_of n2)"
    assert_equal "$(rcli_at n2 cluster replicate "$(node_id n1)")" OK
    wait_until 30000 link_is_up n2
    assert_examines_primary "redis+cluster://$(address_of n2),$(address_of n1)"
    assert_examines_primary "redis://$(address_of n2)"
}
