# A network namespace in which packets can be dropped without RST or ICMP. Loaded after common.bash:
# load ../lib/namespace

# namespace_start: from now on, redis-server, redis-cli and redislock run in a new namespace. NAMESPACE is the PID
# of a process in it. Skips the test if this is not allowed.
namespace_start() {
    local program real
    [[ $(id -u) == 0 ]] || skip_or_fail 'only root may make a network' || return
    need unshare nsenter ip || return
    "$REDISLOCK_TOOLS/launch" --group -- unshare -n sh -c 'ip link set lo up && echo ready && exec sleep infinity' </dev/null >"$ROOM/namespace" 2>&1 3>&- 4>&- &
    NAMESPACE=$!
    _process_keep "$NAMESPACE"
    disown "$NAMESPACE"
    if ! wait_for_line "$ROOM/namespace" '^ready' 5000 2>/dev/null; then
        skip_or_fail "no network of its own here: $(<"$ROOM/namespace")"
        return
    fi
    mkdir "$ROOM/inside"
    for program in redis-server redis-cli redislock; do
        real=$REDISLOCK_BIN
        [[ $program == redislock ]] || real=$(command -v "$program")
        printf '#!/bin/sh\nexec nsenter -t %s -n -- %s "$@"\n' "$NAMESPACE" "$real" >"$ROOM/inside/$program"
        chmod +x "$ROOM/inside/$program"
    done
    PATH=$ROOM/inside:$PATH
    REDISLOCK_BIN=$ROOM/inside/redislock
    export PATH REDISLOCK_BIN
}

# Creates the table in which nft drops packets.
_hole_make() {
    need nft || return
    nsenter -t "$NAMESPACE" -n -- nft add table inet hole
    nsenter -t "$NAMESPACE" -n -- nft add chain inet hole in '{ type filter hook input priority 0; }'
}

# swallow PORT: drops all packets to and from PORT until `heal`.
swallow() {
    _hole_make
    nsenter -t "$NAMESPACE" -n -- nft add rule inet hole in tcp dport "$1" drop
    nsenter -t "$NAMESPACE" -n -- nft add rule inet hole in tcp sport "$1" drop
}

# reject_once PORT: like swallow, but answers the first packet with ICMP, as a firewall with a rate limit does.
reject_once() {
    _hole_make
    nsenter -t "$NAMESPACE" -n -- nft add rule inet hole in tcp dport "$1" limit rate 1/hour burst 1 packets reject
    swallow "$1"
}

# swallow_requests PORT: drops requests to PORT until `heal`. Clients can still connect.
swallow_requests() {
    _hole_make
    nsenter -t "$NAMESPACE" -n -- nft add rule inet hole in tcp dport "$1" meta length gt 100 drop
}

# sending PORT: succeeds if a connection to PORT has unacknowledged data; for wait_until.
sending() {
    nsenter -t "$NAMESPACE" -n -- ss -Htn state established dport = ":$1" | awk '$2 > 0 { n++ } END { exit !n }'
}

# undelivered PORT: prints the closed connections to PORT whose data the kernel still tries to send.
undelivered() {
    nsenter -t "$NAMESPACE" -n -- ss -Htn state fin-wait-1 dport = ":$1"
}

nothing_undelivered() {
    [[ -z $(undelivered "$1") ]]
}

heal() {
    nsenter -t "$NAMESPACE" -n -- nft flush chain inet hole in
}
