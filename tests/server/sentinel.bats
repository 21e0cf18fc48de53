#!/usr/bin/env bats
# redis+sentinel://: redislock finds the primary and follows it after a failover, without losing the lock.
#
# no-tsan, no-static: it mostly waits for failovers; connect.bats also moves a holder to another server.
# bats file_tags=no-tsan,no-static

load ../lib/common
load ../lib/locks
load ../lib/servers

# sentinel_and_servers [REPLICAS]: starts a primary, REPLICAS (1) replicas that are in sync, and a sentinel that knows
# all of them. Sets URL.
sentinel_and_servers() {
    local i
    redis_start master --tcp --repl-diskless-sync no
    for ((i = 1; i <= ${1:-1}; i++)); do
        replica_start "replica$i" master
    done
    sentinel_start watch "$(redis_port master)" 1
    [[ ${1:-1} == 0 ]] || wait_until 20000 knows_replicas watch "${1:-1}"
    URL=redis+sentinel://127.0.0.1:$(redis_port watch)/mymaster
    redis_use master
    export URL
}

# moved_to NAME: succeeds if the sentinel names this server and it is a primary; for wait_until.
moved_to() {
    names_master watch "$(redis_port "$1")" && role_is "$1" master
}

@test "a run uses the primary that the sentinel names, and the database in the URL" {
    sentinel_and_servers 0
    run --separate-stderr lock job -c 'redis-cli -s '"$(redis_sock master)"' exists lock:job'
    assert_output 1
    assert_no_stderr
    URL+=/3
    run --separate-stderr lock job -c 'redis-cli -s '"$(redis_sock master)"' -n 3 exists lock:job'
    assert_output 1
    assert_no_keys_left
}

@test "if no sentinel monitors the name, redislock reports this and exits 69" {
    sentinel_and_servers 0
    URL=${URL%/*}/othermaster
    run --separate-stderr lock --connect-timeout 0.5 job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line 'does not monitor this master'
    [[ ! -e $ROOM/ran ]]
}

@test "a sentinel that is down or does not answer is skipped" {
    local port began
    sentinel_and_servers 0
    free_port port
    talker_start --tcp --repeat-last stall
    URL=redis+sentinel://127.0.0.1:$port,${TALKER_URL#redis://},127.0.0.1:$(redis_port watch)/mymaster
    began=$(boottime_ms)
    run --separate-stderr lock job -- echo ran
    assert_status 0
    assert_output ran
    assert_no_stderr
    assert_between "$(($(boottime_ms) - began))" 0 5000
}

@test "if no sentinel can be reached, redislock exits 69 in time" {
    local port other began
    free_port port
    free_port other
    began=$(boottime_ms)
    URL=redis+sentinel://127.0.0.1:$port,127.0.0.1:$other/mymaster run --separate-stderr lock \
        --connect-timeout 0.5 job -- true
    assert_status 69
    assert_one_line 'refused; no working Redis'
    assert_between "$(($(boottime_ms) - began))" 400 4000
}

@test "a sentinel that names a replica is skipped, and the next one is used" {
    sentinel_and_servers 1
    sentinel_start stale "$(redis_port replica1)" 1 'sentinel down-after-milliseconds mymaster 60000'
    # A real sentinel would correct itself after a while, so a talker repeats its first reply.
    talker_start --tcp --repeat-last \
        "raw *2\r\n\$9\r\n127.0.0.1\r\n\$5\r\n$(redis_port replica1)\r\n"
    URL=redis+sentinel://${TALKER_URL#redis://}/mymaster run --separate-stderr lock \
        --connect-timeout 0.7 job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line 'is not a primary'
    [[ ! -e $ROOM/ran ]]
    URL=redis+sentinel://${TALKER_URL#redis://},127.0.0.1:$(redis_port watch)/mymaster run \
        --separate-stderr lock job -- echo ran
    assert_status 0
    assert_output ran
}

@test "a sentinel that sends an invalid address is skipped" {
    sentinel_and_servers 0
    talker_start --tcp --repeat-last 'raw *2\r\n$3\r\nabc\r\n$5\r\n99999\r\n'
    URL=redis+sentinel://${TALKER_URL#redis://},127.0.0.1:$(redis_port watch)/mymaster run \
        --separate-stderr lock job -- echo ran
    assert_output ran
}

@test "the sentinels and the primary can have different users and passwords" {
    redis_start master --tcp --requirepass 'for the master'
    sentinel_start watch "$(redis_port master)" 1 'sentinel auth-pass mymaster "for the master"' \
        'user guard on >for-the-sentinel allcommands allchannels allkeys' 'user default off'
    printf 'for-the-sentinel\n' >"$ROOM/sentinel-password"
    printf 'for the master\n' >"$ROOM/password"
    URL=redis+sentinel://127.0.0.1:$(redis_port watch)/mymaster
    run --separate-stderr lock --sentinel-user guard --sentinel-password-file "$ROOM/sentinel-password" \
        --password-file "$ROOM/password" job -- echo both
    assert_output both
    assert_no_stderr
    REDISLOCK_SENTINEL_USER=guard REDISLOCK_SENTINEL_PASSWORD_FILE=$ROOM/sentinel-password \
        REDISLOCK_PASSWORD_FILE=$ROOM/password run --separate-stderr lock job -- echo variables
    assert_output variables
    run --separate-stderr lock --connect-timeout 30 --password-file "$ROOM/password" job -- true
    assert_status 77
    assert_one_line 'NOAUTH .*; check --sentinel-user and --sentinel-password-file$'
    run --separate-stderr lock --password-file "$ROOM/password" --doctor
    assert_line_output '^failure .*NOAUTH .*; check --sentinel-user and --sentinel-password-file$'
    run --separate-stderr lock --connect-timeout 30 --sentinel-user guard \
        --sentinel-password-file "$ROOM/sentinel-password" job -- true
    assert_status 77
    assert_one_line "/mymaster: 127.0.0.1:$(redis_port master): NOAUTH .*; use --password-file"
    run --separate-stderr lock --sentinel-password-file "$ROOM/nowhere" job -- true
    assert_status 64
    assert_one_line 'sentinel-password-file'
}

@test "a waiter uses the new password if the password of the sentinels changes" {
    redis_start master --tcp
    redis_use master
    sentinel_start watch "$(redis_port master)" 1 'user guard on >old allcommands allchannels allkeys'
    (umask 077 && echo old >"$ROOM/password")
    rcli set lock:job other PX 60000 >/dev/null
    URL=redis+sentinel://127.0.0.1:$(redis_port watch)/mymaster spawn waiter lock -w 60 -v \
        --sentinel-user guard --sentinel-password-file "$ROOM/password" job -- true
    wait_for_line "$ROOM/waiter.err" 'held by another program'
    scli watch acl setuser guard resetpass '>new' >/dev/null
    echo new >"$ROOM/password"
    rcli client kill type pubsub >/dev/null
    pause 2
    rcli del lock:job >/dev/null
    reap waiter 30000
    assert_status 0
}

@test "rediss+sentinel:// uses TLS for the sentinel and for the primary" {
    local port sentinel
    export CERTS=$ROOM/certs
    mkdir "$CERTS"
    authority ca
    certificate good ca IP:127.0.0.1
    tls_start master good
    port=$(tls_port master)
    free_port sentinel
    sentinel_start watch "$port" 1 "tls-port $sentinel" "tls-cert-file $CERTS/good.crt" \
        "tls-key-file $CERTS/good.key" "tls-ca-cert-file $CERTS/ca.crt" 'tls-auth-clients no' \
        'tls-replication yes'
    URL=rediss+sentinel://127.0.0.1:$sentinel/mymaster
    run --separate-stderr lock --cacert "$CERTS/ca.crt" job -- echo secret
    assert_output secret
    assert_no_stderr
    run --separate-stderr lock --connect-timeout 30 job -- true
    assert_status 77
    assert_line_stderr 'not trusted'
}

# StackExchange.Redis#2264, #2074, aspnet-redis-providers#130
# timing: the failover must end within the lease.
# bats test_tags=timing
@test "if the primary is demoted during a run, the job continues with the new primary" {
    sentinel_and_servers 1
    hold_with_events job -t 6 job
    scli watch sentinel failover mymaster >/dev/null
    wait_until 30000 moved_to replica1
    # A sentinel would do this a little later. The connections stay open, and the replies are READONLY.
    rcli_at master replicaof 127.0.0.1 "$(redis_port replica1)" >/dev/null
    one_more_renewal job
    one_more_renewal job
    redis_use replica1
    assert_key lock:job
    run --separate-stderr lock job -- true
    assert_status 75
    assert_one_line 'held by .*pid'
    # A failover may lose what was not replicated. The lock is then restored, with a message.
    let_go job
    assert_status 0
    [[ -z $stderr ]] || assert_one_line 'has been restored'
    assert_no_key lock:job
}

# After SENTINEL FAILOVER, the old primary still grants locks for about ten seconds, until it is demoted.
# StackExchange.Redis#2264, #2074, aspnet-redis-providers#130
# timing: the job must move within its lease, and before the sentinel demotes the old primary.
# bats test_tags=timing
@test "after SENTINEL FAILOVER, the job moves to the new primary before the old one is demoted" {
    sentinel_and_servers 1
    hold_with_events job -t 3 job
    spawn waiter lock -w inf job -- "$WITNESS" --log "$ROOM/log"
    wait_until 10000 queue_length_is job 1 replica1
    scli watch sentinel failover mymaster >/dev/null
    wait_until 30000 moved_to replica1
    one_more_renewal job
    one_more_renewal job
    role_is master master || fail 'the old primary was demoted too early for this test'
    redis_use replica1
    (($(rcli pttl lock:job) > 0)) || fail 'the new primary has no lock'
    run --separate-stderr lock job -- touch "$ROOM/ran"
    assert_status 75
    let_go_quiet job
    assert_no_output
    [[ ! -e $ROOM/ran ]]
    reap waiter 60000
    assert_status 0
    assert_no_overlap "$ROOM/log"
    wait_until 5000 key_absent lock:job
}

@test "a sentinel that needs more than half a second for a reply can move a running job to the new primary" {
    local name sentinels=()
    for name in first second; do
        redis_start "$name" --tcp
        talker_start --repeat-last "raw *2\\r\\n\$9\\r\\n127.0.0.1\\r\\n\$5\\r\\n$(redis_port "$name")\\r\\n"
        sentinels+=("${TALKER_URL#unix://}")
    done
    SOCK=${sentinels[0]} proxy_start --tcp
    proxy_do delay 600 s2c
    URL=redis+sentinel://${PROXY_URL#redis://}/mymaster
    hold_with_events job -t 10 job
    redis_use first
    assert_key "$(state_key job)"
    mv "${sentinels[1]}" "${sentinels[0]}" # only now, because a busy machine can make redislock ask twice at its start
    redis_use second
    wait_until 30000 key_exists lock:job
    let_go job
    assert_status 0
}

# timing: the timeout for a silent sentinel uses a part of a lease of 3 s.
# bats test_tags=timing
@test "unreachable, silent and outdated sentinels do not move a running job away from its primary" {
    local reply
    sentinel_and_servers 1
    for reply in stall "raw *2\r\n\$9\r\n127.0.0.1\r\n\$5\r\n$(redis_port replica1)\r\n"; do
        talker_start --tcp --repeat-last "$reply"
        URL=redis+sentinel://127.0.0.1:$(redis_port watch),${TALKER_URL#redis://}/mymaster
        hold_with_events job -t 3 job
        redis_kill9 watch
        one_more_renewal job
        one_more_renewal job
        grep -q '"SENTINEL"' "$TALKER_LOG" || fail 'the other sentinel was not asked'
        let_go_quiet job
        redis_use master
        assert_no_key lock:job
        sentinel_start watch "$(redis_port master)" 1
    done
}

@test "if no sentinel answers, a job whose connection is closed continues with the last primary" {
    sentinel_and_servers 0
    hold_with_events job -t 3 job
    redis_kill9 watch
    rcli client kill user default >/dev/null
    one_more_renewal job
    one_more_renewal job
    rcli client kill user default >/dev/null
    let_go job
    assert_status 0
    assert_no_key lock:job
}

# infrahub#9450, redbeat#163, node-redlock#16
@test "if the primary is killed, the job continues with the promoted replica, and the waiters get their turn" {
    sentinel_and_servers 1
    hold_with_events job -t 30 job
    spawn first lock -w inf job -- "$WITNESS" --log "$ROOM/log"
    wait_until 10000 queue_length_is job 1 master
    spawn second lock -w inf job -- "$WITNESS" --log "$ROOM/log"
    wait_until 10000 queue_length_is job 2 master
    wait_until 10000 queue_length_is job 2 replica1
    redis_kill9 master
    wait_until 60000 moved_to replica1
    redis_use replica1
    assert_key lock:job
    wait_until 30000 queue_length_is job 2 replica1
    run --separate-stderr lock job -- true
    assert_status 75
    let_go job
    assert_status 0
    refute_line_stderr 'lost|held'
    reap_quiet first 60000
    reap_quiet second 60000
    assert_no_overlap "$ROOM/log"
    assert_equal "$(grep -c '^start' "$ROOM/log")" 3
}

# Disconnects the replica from the primary, so that it does not receive later locks.
disconnect_replica() {
    rcli_at replica1 replicaof 127.0.0.1 1 >/dev/null
    wait_until 5000 link_is_down replica1
}

link_is_down() {
    ! link_is_up "$1"
}

# Promotes the replica and configures it in the sentinel.
promote_replica() {
    rcli_at replica1 replicaof no one >/dev/null
    scli watch sentinel remove mymaster >/dev/null
    scli watch sentinel monitor mymaster 127.0.0.1 "$(redis_port replica1)" 1 >/dev/null
    wait_until 5000 moved_to replica1
}

# infrahub#9450, redbeat#163, node-redlock#16
@test "if a failover has lost the lock and it is still free, the lock is restored and the job continues" {
    sentinel_and_servers 1
    disconnect_replica
    hold_with_events job -t 12 job
    redis_kill9 master
    promote_replica
    redis_use replica1
    wait_until 30000 key_exists lock:job
    one_more_renewal job
    let_go job
    assert_status 0
    assert_line_stderr 'has been restored'
    assert_no_key lock:job
}

@test "if a failover brings back the lock of an earlier run, the lock of the present one is restored" {
    sentinel_and_servers 1
    hold earlier -t 60 job
    wait_until 5000 holds_on replica1 lock:job
    disconnect_replica
    let_go_quiet earlier
    hold_with_events job -t 12 job
    redis_kill9 master
    promote_replica
    one_more_renewal job
    redis_use replica1
    assert_equal "$(holder_field pid lock:job)" "$job"
    let_go job
    assert_status 0
    assert_line_stderr 'has been restored'
    assert_no_key lock:job
}

@test "if a job with --once ends during such a failover, its success is recorded" {
    sentinel_and_servers 1
    hold earlier -t 60 job
    wait_until 5000 holds_on replica1 lock:job
    disconnect_replica
    let_go_quiet earlier
    hold job --once 1h job
    redis_kill9 master
    kill -TERM "$(held_pid job)"
    promote_replica
    reap job
    assert_status 0
    run --separate-stderr lock --once 1h job -- echo again
    assert_status 0
    assert_output ''
}

# infrahub#9450, redbeat#163, node-redlock#16
@test "if a failover has lost the lock and another job has acquired it, the first job is stopped" {
    local fence
    sentinel_and_servers 1
    disconnect_replica
    hold_with_events job -t 30 job
    fence=$(holder_field fence lock:job)
    kill -STOP "$job" # before it connects to the replica
    redis_kill9 master
    promote_replica
    redis_use replica1
    hold_with_events other -t 30 job
    (($(holder_field fence lock:job) > fence))
    kill -CONT "$job"
    reap job 20000
    assert_status 79
    assert_line_stderr 'lost the lock: it is now held by'
    let_go_quiet other
}

@test "a failover that is shorter than the lease does not cause a message" {
    sentinel_and_servers 1
    hold_with_events job -t 20 job
    wait_until 5000 holds_on replica1 lock:job
    redis_kill9 master
    wait_until 60000 moved_to replica1
    redis_use replica1
    let_go_quiet job
    assert_no_key lock:job
}

@test "an acquisition that starts during a failover waits for the new primary" {
    sentinel_and_servers 1
    redis_kill9 master
    spawn run lock --connect-timeout 60 job -- echo ran
    wait_until 60000 moved_to replica1
    reap run 60000
    assert_status 0
    assert_output ran
    assert_no_stderr
}

@test "a lock that a frozen primary grants after the failover is acquired again from the new one" {
    sentinel_and_servers 1
    lock other-job -- true # the server caches the scripts; the replica may miss the release
    redis_freeze master
    spawn job lock --connect-timeout 60 job -- "$WITNESS" --out "$ROOM/ready" --signals inf --exit-on TERM
    wait_until 60000 moved_to replica1
    redis_thaw master # it now answers the request that it received before the failover
    wait_for_line "$ROOM/ready" '^ready ' 30000
    redis_use replica1
    assert_key lock:job
    let_go_quiet job
    assert_no_key lock:job
}

@test "while the new primary does not answer, a waiter does not get the lock from the old one" {
    sentinel_and_servers 1
    rcli set lock:job other PX 60000 >/dev/null
    spawn waiter lock -w inf job -- echo turn
    wait_until 10000 queue_length_is job 1 replica1
    promote_replica
    redis_freeze replica1
    rcli del lock:job >/dev/null
    pause 3 # the waiter asks every second
    ! process_gone "$waiter" || fail 'the old primary has granted the lock'
    redis_thaw replica1
    rcli_at replica1 del lock:job >/dev/null
    reap waiter 20000
    assert_status 0
    assert_output turn
    assert_no_stderr
}

@test "while no sentinel answers, a waiter does not get the lock from the last primary" {
    sentinel_and_servers 0
    rcli set lock:job other PX 60000 >/dev/null
    spawn waiter lock -v -w inf job -- echo turn
    wait_until 10000 queue_length_is job 1 master
    redis_kill9 watch
    pause 0.2 # an answer is used for 100 ms
    rcli del lock:job >/dev/null
    wait_for_line "$ROOM/waiter.err" 'Connection refused'
    [[ ! -s $ROOM/waiter.out ]]
    spawn again "${REDIS_SERVER:-redis-server}" "$ROOM/redis-watch/conf" --sentinel
    reap waiter 30000
    assert_status 0
    assert_output turn
}

@test "--status and --doctor also use the primary" {
    sentinel_and_servers 1
    run --separate-stderr lock --status job
    assert_status 0
    run --separate-stderr lock --doctor
    assert_status 0
    assert_line_output '^ok .*the server is a primary'
    assert_line_output '^warning .*1 replica'
}

@test "during a failover, each list of --list --watch is complete and contains every lock once" {
    DOWN_AFTER=5000 sentinel_and_servers 1 # only this test starts a failover
    other_keys 20000
    rcli eval 'for i = 1, 100 do redis.call("HSET", "lock:{lock:job-" .. i .. "}:state", "runs", i) end' 0 >/dev/null
    wait_until 20000 has_all replica1
    spawn watch lock --connect-timeout 60s --list --json --watch=1ms
    wait_until 10000 lists_are 2
    scli watch sentinel failover mymaster >/dev/null
    wait_until 40000 moved_to replica1
    wait_until 20000 lists_are $(($(grep -c '^\[' "$ROOM/watch.out") + 3))
    process_end "$watch"
    assert_equal "$(<"$ROOM/watch.err")" ''
    # Each list is complete, except perhaps the last one.
    run sh -c "jq -c 'map(.runs) | sort == [range(1; 101)]' '$ROOM/watch.out' 2>/dev/null | sort | uniq -c"
    assert_line_output '^ *[0-9]+ true$'
    assert_equal "${#lines[@]}" 1
}

# has_all SERVER: succeeds if the server has received all keys; for wait_until.
has_all() {
    [[ $(rcli_at "$1" dbsize) == 20100 ]]
}
