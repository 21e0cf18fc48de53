#!/usr/bin/env bats
# A hard reset of the server's machine, which does not close any connection. The machine is a network namespace.

load ../lib/common
load ../lib/locks
load ../lib/namespace
load ../lib/listeners

setup() {
    common_setup
    SERVER_PROGRAM=${REDIS_SERVER:-$(command -v redis-server)}
    namespace_start
    nsenter -t "$NAMESPACE" -n ip address add 192.0.2.1/32 dev lo
    export URL=redis://192.0.2.2 SOCK=$ROOM/sock
}

# machine_boot [OPTION]...: starts a namespace with a server, and connects it to that of redislock.
machine_boot() {
    spawn machine unshare -n "$SERVER_PROGRAM" --protected-mode no --unixsocket "$SOCK" --save '' --dir "$ROOM" "$@"
    wait_until 10000 rcli ping
    nsenter -t "$NAMESPACE" -n ip link add near type veth peer name far netns "$machine"
    nsenter -t "$machine" -n sh -ec 'ip address add 192.0.2.2/24 dev far; ip link set far up'
    nsenter -t "$NAMESPACE" -n sh -ec 'ip link set near up; ip route add 192.0.2.2 dev near src 192.0.2.1'
}

machine_reset() {
    nsenter -t "$NAMESPACE" -n ip link delete near # first, so that the server's last packets reach nobody
    kill -KILL "$machine"
    reap machine
    machine_boot
}

# probes_are_on: succeeds if the connection to the server has a timer for TCP keepalive of at most 5 s.
probes_are_on() {
    nsenter -t "$NAMESPACE" -n ss -Htno state established | grep -qE 'keepalive,([0-5]([.][0-9]+)?sec|[0-9.]+ms)'
}

@test "a holder restores its lock within seconds after a reset, long before its next renewal" {
    machine_boot
    hold holder -t 10m job
    wait_until 10000 eval '[[ $(rcli pubsub channels) == "$HOLDERS_CHANNEL" ]]'
    machine_reset
    wait_until 15000 key_exists lock:job
    assert_refused
    wait_until 10000 probes_are_on # for the new connection too
    let_go holder
    assert_status 0
}

@test "a holder that cannot subscribe notices a reset too" {
    machine_boot --rename-command SUBSCRIBE ''
    hold_with_events holder -t 10m job
    wait_until 10000 renewed holder 1
    pause 0.5 # for its attempt to subscribe
    machine_reset
    wait_until 15000 key_exists lock:job
    let_go holder
    assert_status 0
}
