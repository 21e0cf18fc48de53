#!/usr/bin/env bats
# redis+cluster://: redislock finds the node that serves the lock's slot, also while the slot moves and after a
# failover.

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/listeners

# The cluster of all tests in this file. Tests that damage it start their own.
setup_file() {
    common_setup_file
    cluster_start 0
}

setup() {
    common_setup
    URL=$(any_url n1)
}

# any_url [NODE]: prints the cluster's URL with one node.
any_url() {
    printf 'redis+cluster://127.0.0.1:%s\n' "$(redis_port "${1:-n1}")"
}

# cluster_url NODE...: prints the cluster's URL with these nodes.
cluster_url() {
    local url=redis+cluster:// name
    for name in "$@"; do
        url+=127.0.0.1:$(redis_port "$name"),
    done
    printf '%s\n' "${url%,}"
}

# name_on NODE: prints the name of a lock whose slot NODE serves.
name_on() {
    local number=0
    until [[ $(owner_of "lock:job-$number") == "$1" ]]; do
        number=$((number + 1))
    done
    printf 'job-%s\n' "$number"
}

# Deletes all keys in the cluster.
empty_nodes() {
    local node
    for node in n1 n2 n3; do
        rcli_at "$node" flushall >/dev/null
    done
}

# moving NAME: starts to move the slot of the lock NAME. Sets FROM, TO and SLOT.
moving() {
    FROM=$(owner_of "lock:$1")
    TO=$(another_master "$FROM")
    SLOT=$(slot_of "lock:$1")
    rcli_at "$TO" cluster setslot "$SLOT" importing "$(node_id "$FROM")" >/dev/null
    rcli_at "$FROM" cluster setslot "$SLOT" migrating "$(node_id "$TO")" >/dev/null
}

# move_key KEY: moves only this key.
move_key() {
    assert_equal "$(rcli_at "$FROM" migrate 127.0.0.1 "$(redis_port "$TO")" "$1" 0 5000)" OK
}

# moved: moves the rest of the slot, and announces its new node.
moved() {
    local key node
    while IFS= read -r key; do
        [[ -z $key ]] || move_key "$key"
    done < <(rcli_at "$FROM" cluster getkeysinslot "$SLOT" 100)
    for node in "$TO" "$FROM" n1 n2 n3; do
        rcli_at "$node" cluster setslot "$SLOT" node "$(node_id "$TO")" >/dev/null
    done
}

@test "redis+cluster:// with any node finds the node that serves the lock" {
    local node name
    for name in n1 n2 n3; do
        node=$(name_on "$name")
        URL=$(any_url n1) run --separate-stderr lock "$node" -c "redis-cli -s $(redis_sock "$name") exists lock:$node"
        assert_status 0
        assert_output 1
        assert_no_stderr
        free_on "$name" "lock:$node"
    done
}

@test "redis:// without a login finds the other nodes of a cluster" {
    URL=redis://127.0.0.1:$(redis_port n1)
    empty_nodes
    on_each_node
    hold holder "$THREE"
    spawn waiter lock -w 60 "$THREE" -- true
    wait_until 10000 queue_length_is "$THREE" 1 n3
    run --separate-stderr lock --status "$THREE"
    assert_status 75
    let_go_quiet holder
    reap_quiet waiter
    run --separate-stderr lock --list
    assert_status 0
    rows "$ONE" "$TWO" "$THREE"
}

@test "the nodes of a cluster are not a quorum" {
    URL=$(printf 'redis://127.0.0.1:%s ' "$(redis_port n1)" "$(redis_port n2)" "$(redis_port n3)")
    run --separate-stderr lock --connect-timeout 2 voted -- echo ran
    assert_no_output
    assert_line_stderr 'this is a node of a cluster'
}

@test "with a login or a socket, a lock on another node exits 64, and the message says what to do" {
    local url
    for url in "redis://default@127.0.0.1:$(redis_port n1)" "unix://$(redis_sock n1)"; do
        URL=$url run --separate-stderr lock "$(name_on n1)" -- echo ran
        assert_output ran
        URL=$url run --separate-stderr lock "$(name_on n3)" -- echo ran
        assert_status 64
        assert_no_output
        assert_one_line 'MOVED .*: this is a node of a cluster; use redis\+cluster:// in the URL'
        URL=$url run --separate-stderr lock --list
        assert_status 64
        assert_one_line 'this is a node of a cluster; use redis\+cluster:// in the URL'
    done
}

@test "redis+cluster:// skips a node that is down" {
    local port
    free_port port
    URL=redis+cluster://127.0.0.1:$port,127.0.0.1:$(redis_port n2) run --separate-stderr lock \
        "$(name_on n3)" -- echo found
    assert_status 0
    assert_output found
    assert_no_stderr
}

@test "a database that the cluster does not have is refused" {
    URL=$(any_url n1)/1 run --separate-stderr lock job -- touch "$ROOM/ran"
    assert_status 64
    assert_one_line 'SELECT is not allowed|DB index'
    REDISLOCK_URL=$(any_url n1)/1 run --separate-stderr "$REDISLOCK_BIN" job -- true
    assert_status 78
    [[ ! -e $ROOM/ran ]]
}

# python-redis-lock#75, go-redislock#44, node-redlock#64
@test "all keys of a lock with an unusual name are in one slot" {
    local name
    URL=$(any_url n2)
    export URL
    for name in a '{a}b' '}{' 'a}b' '{}' '{' '}' '{}{a}' 'a{b}{c}' '%7B' ' ' $'\n' '{a' 'ä'; do
        run --separate-stderr lock "$name" -c 'printf "%s" "$REDISLOCK_NAME"'
        assert_status 0
        assert_equal "$output" "$(printf '%s' "$name")"
        [[ $name == [[:space:]] ]] || assert_no_stderr # such a name gets a warning
        run --separate-stderr lock -w 1 "$name" -- "$REDISLOCK_BIN" -u "$URL" -w 0.3 "$name" -- true
        assert_status 75
    done
    run --separate-stderr lock '' -- true
    assert_status 64
}

@test "shared locks, slots, tokens, --status, --unlock and --doctor work in a cluster" {
    local token name
    name=$(name_on n3)
    REDISLOCK_URL=$(cluster_url n1 n2)
    export REDISLOCK_URL
    run --separate-stderr "$REDISLOCK_BIN" -s "$name" -- "$REDISLOCK_BIN" -s "$name" -- echo shared
    assert_output shared
    run --separate-stderr "$REDISLOCK_BIN" -S 2 "$name" -- "$REDISLOCK_BIN" -S 2 "$name" -- echo slots
    assert_output slots
    token=$("$REDISLOCK_BIN" --acquire "$name")
    "$REDISLOCK_BIN" --check "$name" "$token"
    "$REDISLOCK_BIN" --extend "$name" "$token"
    run --separate-stderr "$REDISLOCK_BIN" --status "$name"
    assert_status 75
    run --separate-stderr "$REDISLOCK_BIN" --unlock --force "$name"
    assert_status 0
    run --separate-stderr "$REDISLOCK_BIN" --status "$name"
    assert_status 0
    run --separate-stderr "$REDISLOCK_BIN" --doctor
    assert_status 0
}

# on_each_node: sets ONE, TWO and THREE to the names of locks on the three nodes, and runs a job with each.
on_each_node() {
    ONE=$(name_on n1) TWO=$(name_on n2) THREE=$(name_on n3)
    lock "$ONE" -- true
    lock "$TWO" -- true
    lock "$THREE" -- true
}

# rows NAME...: asserts that the list in $output contains exactly these names.
rows() {
    assert_equal "$(sed '1d; s/ .*//' <<<"$output")" "$(printf '%s\n' "$@" | LC_ALL=C sort)"
}

# json_names: prints the names in the JSON array in $output, in their order.
json_names() {
    jq -r 'map(.name) | join(" ")' <<<"$output"
}

all_rows_seen() {
    grep -q "^$ONE " "$1" && grep -q "^$TWO " "$1" && grep -q "^$THREE " "$1"
}

@test "--list shows the locks of all nodes, each of them once, whichever node is in the URL" {
    local url
    empty_nodes
    on_each_node
    redis_start removed --tcp --cluster-enabled yes # it does not know the others any more
    for url in "$(any_url n1)" "$(any_url n3)" "$(cluster_url n2)" \
        "redis+cluster://127.0.0.1:1,127.0.0.1:$(redis_port n1)" \
        "redis+cluster://127.0.0.1:$(redis_port removed),127.0.0.1:$(redis_port n1)"; do
        URL=$url run --separate-stderr lock --list
        assert_status 0
        assert_no_stderr
        rows "$ONE" "$TWO" "$THREE"
    done
    run --separate-stderr lock --list "$THREE"
    rows "$THREE"
    run --separate-stderr lock --list --json
    assert_status 0
    assert_equal "$(json_names)" "$(printf '%s\n' "$ONE" "$TWO" "$THREE" | LC_ALL=C sort | xargs)"
    spawn watch lock --list --watch=50ms
    wait_until 10000 all_rows_seen "$ROOM/watch.out"
    process_end "$watch"
    run on_pty "$REDISLOCK_BIN" -u "$URL" --list --watch=100ms <<STEPS
expect 3 locks under
expect $ONE
expect $TWO
expect $THREE
send q
wait 0
STEPS
    assert_status 0
}

# create_states FROM TO: creates the state hashes of the locks job-FROM to job-TO, each with as many runs as its number.
create_states() {
    local number
    for ((number = $1; number <= $2; number++)); do
        printf 'HSET lock:{lock:job-%d}:state runs %d\n' "$number" "$number"
    done | redis-cli -c -p "$(redis_port n1)" >/dev/null
}

# scripts_run: prints how many scripts all primaries have run.
scripts_run() {
    local node
    for node in n1 n2 n3; do
        rcli_at "$node" info commandstats
    done | awk -F '[=,]' '/^cmdstat_eval/ { sum += $2 } END { print sum + 0 }'
}

@test "--status suggests similar names from all nodes" {
    empty_nodes
    on_each_node # job-N
    run --separate-stderr lock --status job-x
    assert_status 0
    assert_no_stderr
    assert_equal "$(sed -n 's/^  similar names *//p' <<<"$output" | sed 's/, /\n/g' | sort | xargs)" \
        "$(printf '%s\n' "$ONE" "$TWO" "$THREE" | sort | xargs)"
}

@test "--list asks each node only for its own locks, and finds a lock that is moving" {
    local name node key wanted
    empty_nodes
    create_states 1 600
    wanted=$(seq 600 | sed 's/.*/job-& &/' | LC_ALL=C sort)
    lock --list >/dev/null # all nodes cache the script
    for node in n1 n2 n3; do
        rcli_at "$node" config resetstat >/dev/null
    done
    run --separate-stderr lock --list --json
    assert_status 0
    assert_equal "$(jq -r '.[] | "\(.name) \(.runs)"' <<<"$output")" "$wanted"
    assert_equal "$(scripts_run)" 600
    rcli_at n2 script flush >/dev/null
    run --separate-stderr lock --list --json
    assert_equal "$(jq -r '.[] | "\(.name) \(.runs)"' <<<"$output")" "$wanted"
    name=$(name_on n2)
    rcli_at n2 set "lock:$name" other >/dev/null
    rcli_at n2 zadd "lock:{lock:$name}:queue" 1 x >/dev/null
    rcli_at n2 zadd "lock:{lock:$name}:holders" 1 x >/dev/null
    rcli_at n2 zadd "lock:{lock:$name}:leases" 1 x >/dev/null
    moving "$name"
    for key in "lock:$name" "lock:{lock:$name}:"{state,queue,holders,leases}; do
        move_key "$key" # the new node replies MOVED, and the old one replies ASK
    done
    for node in n1 n2 n3; do
        rcli_at "$node" config resetstat >/dev/null
    done
    run --separate-stderr lock --list --json
    assert_status 0
    assert_no_stderr
    assert_equal "$(jq -r '.[] | "\(.name) \(.runs)"' <<<"$output")" "$wanted"
    assert_between "$(scripts_run)" 600 610
    moved
    run --separate-stderr lock --list --json
    assert_equal "$(jq -r '.[] | "\(.name) \(.runs)"' <<<"$output")" "$wanted"
    run --separate-stderr lock --status --json job-{1..20}
    assert_status 75 # for the lock of another program
    assert_equal "$(jq -c 'map(.runs) == [range(1; 21)]' <<<"$output")" true
    empty_nodes
}

@test "--list exits 69 if a node does not answer, and shows the locks of the others" {
    local dead before
    FILE_ROOM=
    NODE_TIMEOUT=60000 cluster_start 0 # longer than this test, so that the others do not replace it
    URL=$(any_url n1)
    on_each_node
    export REDISLOCK_CONNECT_TIMEOUT=700ms
    dead="the list is not complete: redis://127.0.0.1:$(redis_port n3): "
    redis_freeze n3
    run --separate-stderr lock --list
    redis_thaw n3
    assert_status 69
    rows "$ONE" "$TWO"
    assert_one_line "${dead}no answer in time"
    redis_kill9 n3
    run --separate-stderr lock --list
    assert_status 69
    rows "$ONE" "$TWO"
    assert_one_line "${dead}Connection refused"
    run --separate-stderr lock --list --json
    assert_status 69
    assert_equal "$(json_names)" "$(printf '%s\n' "$ONE" "$TWO" | LC_ALL=C sort | xargs)"
    assert_one_line "$dead"
    run on_pty "$REDISLOCK_BIN" -u "$URL" --list --watch=100ms <<STEPS
expect 2 locks under
expect $TWO
expect Connection refused
send q
wait 0
STEPS
    assert_status 0
    redis_kill9 n2
    before=$(boottime_ms)
    run --separate-stderr lock --connect-timeout 3s --list
    assert_between $(($(boottime_ms) - before)) 2990 5900 # one timeout for both
    assert_status 69
    rows "$ONE"
    assert_one_line "127.0.0.1:$(redis_port n2): .*127.0.0.1:$(redis_port n3): "
}

# two_in_a_slot NODE: sets ONE and TWO to names in the same slot, which NODE serves.
two_in_a_slot() {
    local number name other
    local -A slots=()
    while read -r number name; do
        other=${slots[$number]-}
        if [[ -n $other && $(owner_of "lock:$name") == "$1" ]]; then
            ONE=$other TWO=$name
            return
        fi
        slots[$number]=$name
    done < <(paste <(printf 'cluster keyslot lock:half-%d\n' {1..2000} | redis-cli -p "$(redis_port n1)") \
        <(printf 'half-%d\n' {1..2000}))
    return 1
}

# refused_by NODE CODE: succeeds if NODE has returned this error since `config resetstat`; for wait_until.
refused_by() {
    rcli_at "$1" info errorstats | grep -q "^errorstat_$2:"
}

@test "--list exits 69 if the keys of a lock are on two nodes for too long, and shows the other locks" {
    local ONE TWO others node name before
    empty_nodes
    create_states 1 60
    others=$(printf 'job-%d\n' {1..60})
    two_in_a_slot n2
    for name in "$ONE" "$TWO"; do
        rcli_at n2 hset "lock:{lock:$name}:state" runs 1 >/dev/null
        rcli_at n2 set "lock:$name" other >/dev/null
    done
    moving "$ONE"
    move_key "lock:$ONE"
    move_key "lock:$TWO"
    before=$(boottime_ms)
    run --separate-stderr lock --connect-timeout 3s --list
    assert_between $(($(boottime_ms) - before)) 2990 5900 # one timeout for both
    assert_status 69
    # shellcheck disable=SC2086 # words on purpose
    rows $others
    assert_one_line "the list is not complete: $ONE: redis\\+cluster://.*TRYAGAIN.*; and 1 more lock"
    run --separate-stderr lock --connect-timeout 1s --list --json
    assert_status 69
    assert_equal "$(json_names)" "$(LC_ALL=C sort <<<"$others" | xargs)"
    run on_pty "$REDISLOCK_BIN" -u "$URL" --list --watch=100ms <<'STEPS'
expect job-1
expect TRYAGAIN
expect job-1
send q
wait 0
STEPS
    assert_status 0
    rcli_at "$FROM" config resetstat >/dev/null
    spawn list lock --connect-timeout 60s --list
    wait_until 10000 refused_by "$FROM" TRYAGAIN
    moved
    reap_quiet list
    # shellcheck disable=SC2086 # words on purpose
    rows $others "$ONE" "$TWO"
    empty_nodes
}

# primaries PORT...: prints a reply for the talker that names these ports as the primaries of a cluster. FIRST_SLOTS
# contains a slot of each.
FIRST_SLOTS=(0 1 2)
primaries() {
    local port number=0 slot
    printf 'raw *%d\\r\\n' $#
    for port; do
        slot=${FIRST_SLOTS[number++]}
        printf '*3\\r\\n:%d\\r\\n:%d\\r\\n*2\\r\\n$9\\r\\n127.0.0.1\\r\\n:%d\\r\\n' "$slot" "$slot" "$port"
    done
}

@test "--list repeats its request if a node is still loading its data" {
    on_each_node
    lock --list >/dev/null # all nodes cache the script
    talker_start --tcp 'reply -LOADING Redis is loading the dataset in memory' \
        "$(primaries "$(redis_port n1)" "$(redis_port n2)" "$(redis_port n3)")"
    URL=redis+cluster://${TALKER_URL#redis://} run --separate-stderr lock --list
    assert_status 0
    assert_no_stderr
    rows "$ONE" "$TWO" "$THREE"
}

# Creates 150 locks, and starts a proxy for one of the three nodes.
n3_behind_proxy() {
    empty_nodes
    create_states 1 150
    lock --list >/dev/null # all nodes cache the script
    redis_use n3
    proxy_start --tcp
}

# lose_during_list ADDRESS: lets the node behind the proxy disconnect during its first reply about a lock in the next
# list. The node in TALKER_URL names all three primaries, and redirects requests for locks to ADDRESS.
lose_during_list() {
    local names
    talker_start --tcp --repeat-last \
        "when CLUSTER $(primaries "$(redis_port n1)" "$(redis_port n2)" "${PROXY_URL##*:}")" \
        "reply -MOVED 1 $1"
    URL=redis+cluster://${TALKER_URL#redis://} lock --list 'none*' >/dev/null
    names=$(proxy_stat s2c)
    proxy_do cut-after 0 s2c
    proxy_do next cut-after $((names + 10)) s2c
}

@test "if a node disconnects during --list, it is not asked again, and the other locks are shown" {
    local node port before shown
    n3_behind_proxy
    port=${PROXY_URL##*:}
    lose_during_list "127.0.0.1:$port"
    before=$(boottime_ms)
    URL=redis+cluster://${TALKER_URL#redis://} run --separate-stderr lock --connect-timeout 3s --list
    assert_between $(($(boottime_ms) - before)) 2990 5900
    assert_status 69
    assert_one_line "the list is not complete: redis://127.0.0.1:$port: the server closed the connection"
    shown=$(sed '1d; s/ .*//' <<<"$output")
    assert_equal "$(while read -r node; do owner_of "lock:$node"; done <<<"$shown" | sort -u | xargs)" 'n1 n2'
    assert_equal "$(wc -l <<<"$shown")" \
        "$(($(rcli_at n1 dbsize) + $(rcli_at n2 dbsize)))"
    empty_nodes
}

@test "if a node is lost, --list still finds the other locks through any node in the URL" {
    on_each_node
    talker_start --tcp "when CLUSTER $(primaries "$(redis_port n1)" "$(redis_port n2)" 1)" # then it disconnects
    rcli_at n2 script flush >/dev/null # so that redislock must find its lock again
    URL=redis+cluster://${TALKER_URL#redis://},127.0.0.1:$(redis_port n1) run --separate-stderr lock \
        --connect-timeout 1s --list
    assert_status 69
    rows "$ONE" "$TWO"
    assert_one_line 'the list is not complete: redis://127.0.0.1:1: Connection refused'
}

@test "--list without the permission for CLUSTER exits 77 with a cluster URL, and shows one node with redis://" {
    local node
    on_each_node
    for node in n1 n2 n3; do
        rcli_at "$node" acl setuser cron on nopass '~*' '&*' +@all -cluster >/dev/null
    done
    URL=$(cluster_url n1) run --separate-stderr lock --user cron --list
    assert_status 77
    assert_no_output
    assert_one_line 'NOPERM.*cluster'
    URL=redis://127.0.0.1:$(redis_port n1) run --separate-stderr lock --user cron --list
    assert_status 0
    grep -q "^$ONE " <<<"$output"
    grep -q "^$TWO " <<<"$output" && fail 'the lock of another node is shown'
    for node in n1 n2 n3; do
        rcli_at "$node" acl setuser cron '+cluster|slots' >/dev/null
    done
    run --separate-stderr lock --user cron --list
    assert_line_output "^$TWO "
    assert_line_output "^$THREE "
}

@test "a lock is renewed while its slot moves" {
    local name
    name=$(name_on n1)
    hold_with_events job -t 3 "$name"
    moving "$name"
    one_more_renewal job
    one_more_renewal job
    moved
    one_more_renewal job
    let_go_quiet job
    free_on "$TO" "lock:$name"
}

@test "if only a part of a slot's keys has moved, the lock is renewed, and new runs wait" {
    local name
    name=$(name_on n2)
    hold_with_events job -t 3 "$name"
    moving "$name"
    move_key "lock:$name"
    one_more_renewal job
    one_more_renewal job
    run --separate-stderr lock --connect-timeout 0.5 "$name" -- touch "$ROOM/ran"
    assert_status 69
    assert_line_stderr 'TRYAGAIN|ASK'
    spawn second lock -w inf --connect-timeout 60 "$name" -- "$WITNESS" --log "$ROOM/log"
    moved
    wait_until 15000 queue_length_is "$name" 1 "$TO"
    let_go_quiet job
    reap_quiet second 20000
    [[ ! -e $ROOM/ran ]]
    assert_no_overlap "$ROOM/log"
}

@test "if another program holds the lock on the new node of a moving slot, the job is stopped" {
    local name
    name=$(name_on n3)
    hold_with_events job -t 3 "$name"
    moving "$name"
    rcli_at "$FROM" del "lock:$name" >/dev/null
    redis-cli -s "$(redis_sock "$TO")" >/dev/null <<EOF2
asking
set lock:$name other px 60000
EOF2
    reap job 20000
    assert_status 79
    assert_line_stderr 'held by another program'
    moved
    rcli_at "$TO" del "lock:$name" >/dev/null
}

@test "if another program holds the lock on the old node of a moving slot, the job is stopped" {
    local name
    name=$(name_on n1)
    hold_with_events job -t 3 "$name"
    moving "$name"
    rcli_at "$FROM" set "lock:$name" other px 60000 xx >/dev/null
    reap job 20000
    assert_status 79
    assert_line_stderr 'lost the lock'
    rcli_at "$FROM" del "lock:$name" >/dev/null
    moved
}

@test "a waiter whose slot moves gets its turn" {
    local name
    name=$(name_on n2)
    hold_with_events job -t 3 "$name"
    spawn second lock -w inf "$name" -- "$WITNESS" --log "$ROOM/log"
    wait_until 10000 queue_length_is "$name" 1 "$(owner_of "lock:$name")"
    moving "$name"
    moved
    let_go_quiet job
    reap_quiet second 40000
    assert_no_overlap "$ROOM/log"
}

@test "jobs still run one at a time while their slot moves" {
    local URL name round
    URL=$(cluster_url n1 n2 n3)
    name=$(name_on n1)
    hold_with_events job -t 3 "$name"
    for round in 1 2 3; do
        moving "$name"
        run --separate-stderr lock --connect-timeout 0.3 "$name" -- "$WITNESS" --log "$ROOM/log"
        [[ $status == 75 || $status == 69 ]] || fail "status $status"
        moved
        run --separate-stderr lock "$name" -- "$WITNESS" --log "$ROOM/log"
        assert_status 75
    done
    one_more_renewal job
    let_go_quiet job
    assert_no_overlap "$ROOM/log"
}

@test "circular and invalid redirects do not continue forever" {
    talker_start --tcp --repeat-last 'reply -MOVED 1 :1'
    URL=redis+cluster://${TALKER_URL#redis://} run --separate-stderr lock --connect-timeout 0.5 job -- true
    assert_status 69
    talker_start --tcp --repeat-last 'reply -MOVED 1'
    URL=redis+cluster://${TALKER_URL#redis://} run --separate-stderr lock --connect-timeout 30 job -- true
    assert_status 76
    assert_one_line 'MOVED 1'
    talker_start --tcp --repeat-last "reply -MOVED 1 ${TALKER_URL#redis://}"
    URL=redis+cluster://${TALKER_URL#redis://} run --separate-stderr lock --connect-timeout 0.5 job -- true
    [[ $status == 69 || $status == 76 ]] || fail "status $status"
}

@test "CLUSTERDOWN is a temporary error, and another node in the URL is used" {
    talker_start --tcp --repeat-last 'reply -CLUSTERDOWN The cluster is down'
    URL=redis+cluster://${TALKER_URL#redis://} run --separate-stderr lock --connect-timeout 0.5 job -- true
    assert_status 69
    assert_one_line CLUSTERDOWN
    # If another node works, the error of this one does not matter.
    URL=redis+cluster://${TALKER_URL#redis://},127.0.0.1:$(redis_port n1) run --separate-stderr lock \
        job -- echo elsewhere
    assert_output elsewhere
    assert_no_stderr
}

# redisson#6718
@test "the error 'non local key' is temporary" {
    talker_start --tcp 'reply -ERR Script attempted to access a non local key in a cluster node' \
        'reply -MOVED 1 127.0.0.1:1'
    spawn run env URL="$TALKER_URL" "$REDISLOCK_BIN" -u "redis+cluster://${TALKER_URL#redis://}" --connect-timeout 0.5 job -- true
    reap run
    assert_status 69
}

# Starts a cluster with replicas for one test.
own_cluster() {
    FILE_ROOM=
    NODE_TIMEOUT=1000 cluster_start 1
}

# replica_of NODE: prints the name of its replica.
replica_of() {
    local name id
    id=$(node_id "$1")
    for name in r1 r2 r3; do
        if rcli_at "$name" cluster nodes | grep myself | grep -q "slave $id"; then
            printf '%s\n' "$name"
            return
        fi
    done
    return 1
}

in_step_with() {
    [[ $(rcli_at "$1" role | head -n 1) == slave ]] && link_is_up "$1"
}

# replica_has NODE KEY: for wait_until.
replica_has() {
    [[ $(printf 'readonly\nexists %s\n' "$2" | redis-cli -s "$(redis_sock "$1")" | tail -n 1) == 1 ]]
}

# taken_over NODE: succeeds if the node has become a primary. Repeats a failover that timed out. For wait_until.
taken_over() {
    is_master_of_slots "$1" && return
    rcli_at "$1" cluster failover | grep -v '^OK' >&2
    wait_until 6000 is_master_of_slots "$1"
}

is_master_of_slots() {
    role_is "$1" master && rcli_at "$1" cluster info | grep -q '^cluster_state:ok'
}

# If a node wins a second election within four node timeouts, it counts the votes of the first one, and for a moment
# two nodes are primaries (redis/redis#8753). So each node takes over only once here.
# redisson#4822
# timing: the nodes start an election whenever one of them is silent for a second.
# bats test_tags=timing
@test "during failovers, each acquisition gets one larger fencing token and is released once" {
    local URL master replica name other last
    own_cluster
    URL=$(cluster_url n1 n2 n3)
    for master in n1 n2; do
        name=$(name_on "$master")
        replica=$(replica_of "$master")
        last=0
        for other in "$replica" "$master"; do
            wait_until 30000 in_step_with "$other"
            rcli_at "$other" cluster failover
            for _ in 1 2 3; do
                run --separate-stderr lock --connect-timeout 30 "$name" -c 'echo $REDISLOCK_FENCE'
                assert_status 0
                assert_no_stderr
                ((output > last)) || fail "fence $output after $last"
                last=$output
            done
            wait_until 40000 taken_over "$other"
            wait_until 10000 free_on "$other" "lock:$name"
            assert_equal "$(rcli_at "$other" hget "lock:{lock:$name}:state" fence)" "$last"
        done
    done
}

# Starts a cluster, and sets URL, name (a lock on n1) and replica (that of n1).
lock_with_replica() {
    own_cluster
    URL=$(cluster_url n1 n2 n3)
    name=$(name_on n1)
    replica=$(replica_of n1)
    wait_until 20000 in_step_with "$replica"
}

# infrahub#9450, redbeat#163, node-redlock#16
# timing: the nodes start an election whenever one of them is silent for a second.
# bats test_tags=timing
@test "if the primary is killed, the job continues with its replica, and the waiter gets its turn" {
    local URL name replica
    lock_with_replica
    hold_with_events job -t 40 "$name"
    spawn second lock -w inf --connect-timeout 60 "$name" -- "$WITNESS" --log "$ROOM/log"
    wait_until 10000 replica_has "$replica" "lock:{lock:$name}:queue"
    redis_kill9 n1
    wait_until 60000 is_master_of_slots "$replica"
    wait_until 30000 queue_length_is "$name" 1 "$replica"
    run --separate-stderr lock --connect-timeout 30 "$name" -- true
    assert_status 75
    let_go_quiet job
    reap_quiet second 60000
    assert_no_overlap "$ROOM/log"
}

# timing: the nodes start an election whenever one of them is silent for a second.
# bats test_tags=timing
@test "after a planned failover, a waiter gets its turn immediately, although it still listens to the old primary" {
    local URL name replica
    lock_with_replica
    hold_with_events job -t 40 "$name"
    spawn second lock -w 60 "$name" -- true
    wait_until 10000 replica_has "$replica" "lock:{lock:$name}:queue"
    wait_until 60000 taken_over "$replica"
    let_go_quiet job
    reap_quiet second 10000
}

# has_all_of REPLICA MASTER: for wait_until.
has_all_of() {
    in_step_with "$1" && [[ $(rcli_at "$1" dbsize) == "$(rcli_at "$2" dbsize)" ]]
}

# n3_knows NODE: succeeds if the node n3 has heard that NODE is a primary now.
n3_knows() {
    is_master_of_slots "$1" && rcli_at n3 cluster nodes | grep -q ":$(redis_port "$1")@.* master "
}

# timing: the nodes start an election whenever one of them is silent for a second.
# bats test_tags=timing
@test "after a failover, --list uses the new primary and shows each lock once" {
    local URL names first second
    own_cluster
    URL=$(cluster_url n3 n1)
    create_states 1 60
    names=$(printf 'job-%d\n' {1..60})
    first=$(replica_of n1) second=$(replica_of n2)
    wait_until 20000 has_all_of "$first" n1
    wait_until 20000 has_all_of "$second" n2
    redis_freeze n1
    wait_until 20000 n3_knows "$first"
    run --separate-stderr lock --connect-timeout 25s --list
    assert_status 0
    assert_no_stderr
    # shellcheck disable=SC2086 # words on purpose
    rows $names
    redis_thaw n1
    redis_kill9 n2
    wait_until 20000 n3_knows "$second"
    URL=$(any_url n3) run --separate-stderr lock --connect-timeout 25s --list --json
    assert_status 0
    assert_no_stderr
    assert_equal "$(json_names)" "$(LC_ALL=C sort <<<"$names" | xargs)"
}

# timing: the election must end within a lease or a timeout.
# bats test_tags=timing
@test "if the primary is killed before it has replicated the lock, the job restores the lock on the replica" {
    local URL name replica
    lock_with_replica
    hold_with_events job -t 12 "$name"
    wait_until 10000 replica_has "$replica" "lock:$name"
    redis_kill9 n1
    wait_until 60000 is_master_of_slots "$replica"
    rcli_at "$replica" del "lock:$name" "lock:{lock:$name}:state" >/dev/null
    wait_until 30000 holds_on "$replica" "lock:$name"
    let_go job
    assert_status 0
    assert_line_stderr 'has been restored'
}

# timing: the election must end within a lease or a timeout.
# bats test_tags=timing
@test "if a job ends while the old primary is frozen, its lock is released on the new one" {
    local URL name replica
    lock_with_replica
    lock "$name" -- true # the server caches the scripts
    hold_with_events job "$name"
    await_first_renewal "$name" n1
    wait_until 10000 replica_has "$replica" "lock:$name"
    redis_freeze n1
    wait_until 15000 is_master_of_slots "$replica"
    kill -TERM "$job"
    pause 0.3 # redislock sends the release to the old primary
    redis_thaw n1
    reap_quiet job
    free_on "$replica" "lock:$name"
}

# timing: the election must end within a lease or a timeout.
# bats test_tags=timing
@test "an old primary that was frozen does not grant the lock to a waiter" {
    local URL name replica token began
    lock_with_replica
    began=$(boottime_ms)
    token=$(lock -t 12 --acquire "$name")
    spawn waiter lock -w inf "$name" -- echo turn
    wait_until 10000 replica_has "$replica" "lock:{lock:$name}:queue"
    redis_freeze n1
    wait_until 10000 is_master_of_slots "$replica"
    lock -t 60 --extend "$name" "$token"
    until (($(boottime_ms) > began + 12500)); do # the waiter asks when the first lease has expired
        pause 0.05
    done
    redis_thaw n1
    pause 1
    ! process_gone "$waiter" || fail 'the old primary has granted the lock'
    lock --release "$name" "$token"
    reap_quiet waiter
}
