# Servers with TLS, replicas, Sentinels, clusters, and several independent servers. Loaded after common.bash:
# load ../lib/servers

# free_port VAR: sets VAR to a free port on 127.0.0.1, below the ephemeral ports.
free_port() {
    local -n _port=$1
    local try
    for ((try = 0; try < 50; try++)); do
        _port=$((20000 + (RANDOM * 32768 + RANDOM) % 12000))
        (: >"/dev/tcp/127.0.0.1/$_port") 2>/dev/null || return 0
    done
    fail "no free port"
}

# --- TLS -----------------------------------------------------------------------------------------

# _ssl ARG...: runs openssl and prints its messages only if it fails.
_ssl() {
    local said
    said=$(openssl "$@" 2>&1) || fail "openssl $1: $said"
}

# authority NAME: creates a CA, $CERTS/NAME.crt and .key.
authority() {
    _ssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 \
        -subj "/CN=$1" -keyout "$CERTS/$1.key" -out "$CERTS/$1.crt"
}

# certificate NAME CA SAN [START END]: creates $CERTS/NAME.crt and .key for the subject alternative names SAN,
# signed by CA. START and END have the form YYYYMMDDHHMMSSZ.
certificate() {
    local when=(-days 20)
    [[ $# -lt 5 ]] || when=(-startdate "$4" -enddate "$5")
    _ssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj "/CN=$1" \
        -keyout "$CERTS/$1.key" -out "$CERTS/$1.csr" || return
    mkdir -p "$CERTS/$2.db"
    : >"$CERTS/$2.db/index"
    printf '[ca]\ndefault_ca=d\n[d]\ndatabase=%s\nnew_certs_dir=%s\nrand_serial=yes\ndefault_md=sha256\npolicy=p\nx509_extensions=x\nunique_subject=no\n[p]\ncommonName=supplied\n[x]\nsubjectAltName=%s\n' \
        "$CERTS/$2.db/index" "$CERTS/$2.db" "$3" >"$CERTS/$1.cnf"
    _ssl ca -batch -notext -config "$CERTS/$1.cnf" -cert "$CERTS/$2.crt" -keyfile "$CERTS/$2.key" \
        "${when[@]}" -in "$CERTS/$1.csr" -out "$CERTS/$1.crt"
}

# self_signed NAME SAN
self_signed() {
    _ssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 -subj "/CN=$1" \
        -addext "subjectAltName=$2" -keyout "$CERTS/$1.key" -out "$CERTS/$1.crt"
}

# tls_start NAME CERTIFICATE [CONFIG ARGUMENT]...: starts a server with a TLS port, which tls_port prints. Its Unix
# socket works without TLS.
tls_start() {
    local name=$1 certificate=$2 port try
    shift 2
    for ((try = 0; try < 10; try++)); do
        free_port port
        redis_start "$name" --tls-port "$port" --tls-cert-file "$CERTS/$certificate.crt" \
            --tls-key-file "$CERTS/$certificate.key" --tls-ca-cert-file "$CERTS/ca.crt" \
            --tls-auth-clients no "$@" 2>"$ROOM/tls.err" || continue
        printf '%s' "$port" >"$REDIS_FOLDER/tls-port"
        return 0
    done
    fail "no TLS server: $(<"$ROOM/tls.err")"
}

tls_port() {
    _redis_folder "${1:-main}"
    cat "$REDIS_FOLDER/tls-port"
}

# --- Replicas and sentinels ----------------------------------------------------------------------

# replica_start NAME PRIMARY [CONFIG ARGUMENT]...: starts a replica and waits until it is synchronised.
replica_start() {
    local name=$1 of=$2
    shift 2
    redis_start "$name" --tcp --replicaof 127.0.0.1 "$(redis_port "$of")" --repl-diskless-sync no \
        "$@" || return
    wait_until 20000 link_is_up "$name" && wait_until 20000 counts_replica "$of" "$(redis_port "$name")"
}

# counts_replica NAME PORT: succeeds if the primary NAME expects acknowledgements from its replica on PORT. This is
# true in the state "online" only with repl-diskless-sync no. Otherwise the first acknowledgement comes up to a
# second later.
counts_replica() {
    rcli_at "$1" info replication | grep -q "port=$2,state=online"
}

link_is_up() {
    rcli_at "$1" info replication | grep -q '^master_link_status:up'
}

# role_is NAME ROLE: succeeds if the server is a master or slave; for wait_until.
role_is() {
    [[ $(rcli_at "$1" role 2>/dev/null | head -n 1) == "$2" ]]
}

# sentinel_start NAME PORT QUORUM [LINE]...: starts a Sentinel that monitors the primary on PORT as `mymaster`.
# LINEs are added to its configuration.
sentinel_start() {
    local name=$1 master=$2 quorum=$3 folder=$ROOM/redis-$1 port try line
    shift 3
    mkdir -p "$folder"
    for ((try = 0; try < 10; try++)); do
        free_port port
        {
            printf 'port %s\nbind 127.0.0.1\ndir %s\n' "$port" "$folder"
            printf 'sentinel monitor mymaster 127.0.0.1 %s %s\n' "$master" "$quorum"
            printf 'sentinel down-after-milliseconds mymaster %s\n' "${DOWN_AFTER:-1500}"
            printf 'sentinel failover-timeout mymaster 4000\n'
            for line in "$@"; do
                printf '%s\n' "$line"
            done
        } >"$folder/conf"
        "$REDISLOCK_TOOLS/launch" --group -- "${REDIS_SERVER:-redis-server}" "$folder/conf" --sentinel \
            </dev/null >"$folder/log" 2>&1 3>&- 4>&- &
        printf '%s' "$!" >"$folder/pid"
        printf '%s' "$port" >"$folder/port"
        _process_keep "$!"
        disown "$!"
        if wait_until 10000 _sentinel_answers "$port" "$!" 2>/dev/null; then
            process_gone "$(<"$folder/pid")" || return 0
        fi
        process_end "$(<"$folder/pid")"
    done
    fail "the sentinel does not start: $(tail -n 5 "$folder/log")"
}

_sentinel_answers() {
    process_gone "$2" || [[ $(redis-cli -p "$1" ping 2>&1) == @(PONG|*NOAUTH*) ]]
}

# scli NAME ARG...: redis-cli on a Sentinel.
scli() {
    local name=$1
    shift
    redis-cli -p "$(redis_port "$name")" "$@"
}

# names_master SENTINEL PORT: succeeds if the Sentinel reports that port; for wait_until.
names_master() {
    [[ $(scli "$1" sentinel get-master-addr-by-name mymaster | tail -n 1) == "$2" ]]
}

# knows_replicas SENTINEL NUMBER: succeeds if the Sentinel knows that many replicas and can promote one; for
# wait_until.
knows_replicas() {
    (($(scli "$1" sentinel replicas mymaster | grep -c '^master-link-status$') >= $2)) &&
        scli "$1" sentinel replicas mymaster | grep -A1 '^master-link-status$' | grep -q '^ok$'
}

# --- A cluster -----------------------------------------------------------------------------------

# cluster_start REPLICAS: starts a cluster with the primaries n1 n2 n3 and, if REPLICAS is 1, the replicas r1 r2 r3.
# Each also has a Unix socket.
cluster_start() {
    local name nodes=() names=(n1 n2 n3) port
    [[ ${1:-0} == 0 ]] || names+=(r1 r2 r3)
    for name in "${names[@]}"; do
        _cluster_node "$name" || return
        nodes+=("127.0.0.1:$(redis_port "$name")")
    done
    if ! redis-cli --cluster create "${nodes[@]}" --cluster-replicas "${1:-0}" --cluster-yes \
        >"$ROOM/cluster.log" 2>&1; then
        fail "no cluster: $(tail -n 5 "$ROOM/cluster.log")"
        return 1
    fi
    for name in "${names[@]}"; do
        wait_until 30000 _cluster_serves "$name" || return
    done
}

_cluster_node() {
    local try bus bus_option
    for ((try = 0; try < 10; try++)); do
        free_port bus
        bus_option=(--cluster-port "$bus")
        # Redis 6 lacks this option, and adds 10000 to its port.
        [[ $("${REDIS_SERVER:-redis-server}" --version) != *' v=6.'* ]] || bus_option=()
        if redis_start "$1" --tcp --cluster-enabled yes "${bus_option[@]}" \
            --cluster-config-file nodes.conf --cluster-node-timeout "${NODE_TIMEOUT:-2000}" \
            --cluster-replica-validity-factor 0 --repl-diskless-sync-delay 0 2>"$ROOM/node.err"; then
            return 0
        fi
        rm -f "$ROOM/redis-$1/nodes.conf"
    done
    fail "no node: $(<"$ROOM/node.err")"
}

_cluster_serves() {
    rcli_at "$1" cluster info | grep -q '^cluster_state:ok' &&
        [[ $(rcli_at "$1" cluster nodes | grep -c .) -ge 3 ]]
}

# owner_of KEY: prints the name of the primary that serves KEY. slot_of KEY: prints its slot.
owner_of() {
    local slot name
    slot=$(slot_of "$1")
    for name in n1 n2 n3 r1 r2 r3; do
        [[ -d $ROOM/redis-$name ]] || [[ -n ${FILE_ROOM-} && -d $FILE_ROOM/redis-$name ]] || continue
        if rcli_at "$name" cluster nodes 2>/dev/null | awk -v slot="$slot" '
            $3 ~ /myself/ && $3 ~ /master/ { for (i = 9; i <= NF; i++) { split($i, r, "-")
                if ($i !~ /\[/ && slot >= r[1] && slot <= (r[2] == "" ? r[1] : r[2])) found = 1 } }
            END { exit !found }'; then
            printf '%s\n' "$name"
            return 0
        fi
    done
    return 1
}

slot_of() {
    rcli_at n1 cluster keyslot "$1"
}

node_id() {
    rcli_at "$1" cluster myid
}

# another_master NAME: prints the name of a primary other than NAME.
another_master() {
    local name
    for name in n1 n2 n3; do
        [[ $name == "$1" ]] || { printf '%s\n' "$name" && return; }
    done
}

# --- Several servers -----------------------------------------------------------------------------

# servers_start NUMBER [CONFIG ARGUMENT]...: starts the independent servers s1, s2 … and sets URLS to the list of
# their addresses for --url.
servers_start() {
    local number=$1 i
    shift
    for ((i = 1; i <= number; i++)); do
        redis_start "s$i" "$@" || return
    done
    urls_of "$number"
}

# urls_of NUMBER: sets URLS to the addresses of s1 … sNUMBER.
urls_of() {
    local i
    URLS=
    for ((i = 1; i <= $1; i++)); do
        URLS+=${URLS:+,}unix://$(redis_sock "s$i")
    done
    export URLS
}

# holds_on NAME KEY, free_on NAME KEY: succeed if KEY exists (does not exist) on that server; for wait_until.
holds_on() {
    [[ $(rcli_at "$1" exists "$2") == 1 ]]
}

free_on() {
    [[ $(rcli_at "$1" exists "$2") == 0 ]]
}

# quorum [OPTION]... NAME -- COMMAND: runs redislock with all servers in URLS.
quorum() {
    "$REDISLOCK_BIN" -u "$URLS" "$@"
}

# hold_all VAR [OPTION]... NAME: like hold_with_events, with all servers in URLS.
hold_all() {
    URL=$URLS hold_with_events "$@"
}

# plain_take SERVER NAME [TOKEN]: gives the lock to another program, even if it is held.
plain_take() {
    assert_equal "$(rcli_at "$1" set "lock:$2" "${3:-other}" PX 60000)" OK
}

all_free() {
    local i
    for ((i = 1; i <= $1; i++)); do
        free_on "s$i" "lock:$2" || fail "s$i: $(rcli_at "s$i" get "lock:$2")" || return
    done
}
