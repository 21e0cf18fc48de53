#!/usr/bin/env bats
# --doctor: each warning and each failure says what to do. The exit status is that of the worst failure. redislock
# works without the commands that a server may refuse, or --doctor names what is missing.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/namespace
load ../lib/page
load ../lib/queue
load ../lib/servers
load ../lib/trouble

setup() {
    one_server_setup
    hide_test_variables
    export REDISLOCK_CONNECT_TIMEOUT=5
}

# doctor [OPTION]...: runs --doctor, and asserts that each warning and each failure says what to do.
doctor() {
    run --separate-stderr lock "$@" --doctor
    every_finding_has_a_remedy
}

REMEDY='(allow|check|compare|did|free|give|increase|install|list|read|remove|repair|run|see|set|specify|start|synchronise|use|wait) '
every_finding_has_a_remedy() {
    if grep -E '^(warning|failure) ' <<<"$output" | grep -vE "(: |; |, but )(.*: )?$REMEDY" >&2; then
        fail "these lines do not say what to do"
    fi
}

# verdict WORD REGEX: asserts that a line has this verdict and matches.
verdict() {
    assert_line_output "^$1 {$((10 - ${#1}))}.*($2)"
}

no_verdict() {
    if grep -E "^$1 " <<<"$output" >&2; then
        fail "there is a line with $1"
    fi
}

# Asserts that --doctor has left no key, not even a state hash. The exception is a tombstone, which expires: the test of
# the queue may end while a request is on its way.
nothing_left() {
    wait_until 2000 empty || fail "left: $(rcli keys '*')"
}

empty() {
    ! rcli keys '*' | grep -v ':cancelled:' | grep -q .
}

# works: asserts that jobs of that user work: one runs, a second one is refused, and a waiter gets its turn.
works() {
    local answer=0
    as_user hold one -t 20 works || return
    as_user lock -q works -- touch "$ROOM/ran" || answer=$?
    assert_equal "$answer" 75 || return
    as_user spawn two lock -w 5 works -- true
    wait_until 5000 queue_length_is works 1 || return
    let_go one
    assert_status 0 || return
    reap two
    assert_status 0 || return
    [[ ! -e $ROOM/ran ]]
    rcli flushall >/dev/null
}

@test "a Unix socket that other users can create while Redis is down is a warning" {
    redis_start exposed
    redis_use exposed
    chmod 1777 "${SOCK%/*}"
    doctor
    chmod 755 "${SOCK%/*}"
    assert_status 0
    verdict warning "other users can replace the socket.*'${SOCK%/*}'"
    doctor
    verdict ok 'the connection does not leave this host'
}

@test "--doctor finds no fault in a good server, except that it does not store locks on disk" {
    doctor
    assert_status 0
    assert_no_stderr
    no_verdict failure
    verdict ok "unix://$SOCK answers in [0-9.]+ ms"
    verdict ok 'the server is a primary'
    verdict ok "(Redis|Valkey) $(rcli info server | sed -n 's/^\(redis\|valkey\)_version:\([0-9.]*\).*/\2/p' | tail -n 1)"
    verdict ok 'logged in as default'
    verdict ok 'the clocks of this host and the server differ by [0-9.]+m?s'
    verdict ok 'memory is not limited'
    verdict ok 'no replicas'
    verdict ok 'the connection does not leave this host'
    verdict ok 'an exclusive lock can be acquired, renewed and released'
    verdict ok 'a shared lock can be'
    verdict ok 'a job with --once is repeated after a failure, and skipped after a success'
    verdict ok 'waiting in the queue works'
    assert_equal "$(grep -c '^warning' <<<"$output")" 1
    verdict warning 'a restart of the server can delete locks'
    grep -vqE '^(ok      |setting |warning |failure )  [^ ]' <<<"$output" && fail "a line of another form: $output"
    nothing_left
}

@test "if no server was configured, --doctor and a job that cannot connect report this" {
    namespace_start # nothing listens on the default port there
    hide_test_variables
    export REDISLOCK_CONNECT_TIMEOUT=0.2
    local unnamed='^redislock: job: redis://127.0.0.1:6379: Connection refused; no working Redis'
    run --separate-stderr "$REDISLOCK_BIN" job -- true
    assert_status 69
    assert_one_line "$unnamed \\(the default server; --url, REDISLOCK_URL and the configuration file do not specify one\\)\$"
    run --separate-stderr "$REDISLOCK_BIN" --doctor
    assert_status 69
    verdict warning 'no server is configured, so each host uses its own: '
    verdict failure 'Connection refused'

    REDISLOCK_URL=redis://127.0.0.1 run --separate-stderr "$REDISLOCK_BIN" job -- true
    assert_status 69
    assert_one_line "$unnamed\$"
    REDIS_URL=redis://127.0.0.1 run --separate-stderr "$REDISLOCK_BIN" --doctor
    assert_status 69
    no_verdict warning
}

@test "--doctor does not accept an operand, and exits 71 if stdout is full" {
    run --separate-stderr lock --doctor job
    assert_status 64
    assert_one_line 'does not accept a NAME'
    run bash -c '"$1" -u "unix://$SOCK" --doctor >/dev/full' bash "$REDISLOCK_BIN"
    assert_status 71
    nothing_left
}

@test "--doctor accepts an append-only file, and warns about a failed background save" {
    redis_start own --appendonly yes
    redis_use own
    doctor
    assert_status 0
    no_verdict warning
    verdict ok 'locks survive a restart'
    redis_start second
    redis_use second
    break_saving
    doctor --connect-timeout 1s
    verdict warning 'the last background save failed'
    verdict failure 'cannot acquire an exclusive lock: .*MISCONF'
    assert_status 69
}

@test "--doctor warns about eviction policies and full memory" {
    redis_start own --maxmemory 100mb
    redis_use own
    doctor
    assert_status 0
    verdict ok 'maxmemory-policy is noeviction'
    local policy
    for policy in allkeys-lru volatile-lru volatile-ttl; do
        rcli config set maxmemory-policy "$policy" >/dev/null
        doctor
        assert_status 0
        verdict warning "maxmemory-policy $policy can delete locks.*: give redislock a dedicated server"
    done
    rcli config set maxmemory-policy noeviction >/dev/null
    rcli config set maxmemory 500kb >/dev/null
    doctor --connect-timeout 1s
    assert_status 69
    verdict warning 'more than 90 % of the memory'
    verdict failure 'cannot acquire an exclusive lock: .*OOM'
}

@test "--doctor fails on a replica, and warns about a primary with replicas" {
    redis_start own --tcp --repl-diskless-sync no
    replica_start replica own
    redis_use replica
    doctor --connect-timeout 1s
    assert_status 69
    verdict failure 'the server is a replica, not a primary: use the primary in --url'
    [[ $output != *'no replicas'* ]] # its primary has one
    verdict failure 'cannot acquire an exclusive lock: .*READONLY'
    redis_use own
    doctor
    assert_status 0
    verdict warning '1 replica\(s\): a failover can lose a lock'
    redis_use replica
    rcli config set replica-serve-stale-data no >/dev/null
    rcli replicaof 127.0.0.1 1 >/dev/null
    doctor --connect-timeout 1s
    assert_status 69
    verdict failure '.*MASTERDOWN .*; use the primary in --url'
}

@test "--doctor reports an unreachable server, a wrong password and a wrong database, each with its exit status" {
    URL=unix://$ROOM/no-server doctor --connect-timeout 200ms
    assert_status 69
    verdict failure 'no-server: No such file or directory|no-server: .*'
    assert_equal "$(grep -vc '^setting ' <<<"$output")" 1

    redis_start own --requirepass 'hunter2 secret'
    redis_use own
    doctor
    assert_status 77
    verdict failure NOAUTH
    REDISCLI_AUTH=hunter3 doctor
    assert_status 77
    verdict failure WRONGPASS
    [[ $output != *hunter* ]]
    REDISCLI_AUTH='hunter2 secret' doctor
    assert_status 0
    verdict ok 'logged in as default'
    [[ $output != *hunter* ]]
    rcli -a 'hunter2 secret' --no-auth-warning config set requirepass '' >/dev/null
    URL="unix://$SOCK?db=99" doctor
    assert_status 64
    verdict failure 'DB index'
    REDISLOCK_URL="unix://$SOCK?db=99" run --separate-stderr "$REDISLOCK_BIN" --doctor
    assert_status 78
    verdict failure 'DB index'

    redis_freeze own
    doctor --connect-timeout 300ms
    redis_thaw own
    assert_status 69
    verdict failure 'no answer|timed out|Timeout|answer'
}

@test "if the login or a permission is refused, --doctor says what to do" {
    redis_start own --requirepass other
    redis_use own
    export REDISCLI_AUTH=other
    rcli acl setuser cron on '>sesame' '~lock:*' resetchannels '&lock:*' +@all >/dev/null
    rcli acl setuser off off '>sesame' '~*' resetchannels '&*' +@all >/dev/null
    rcli acl setuser narrow on '>sesame' '~x:*' resetchannels '&x:*' +@all >/dev/null
    unset REDISCLI_AUTH
    local user password says
    while IFS='|' read -r user password says; do
        unset REDISLOCK_USER REDISCLI_AUTH
        [[ $user == - ]] || export REDISLOCK_USER=$user
        [[ $password == - ]] || export REDISCLI_AUTH=$password
        doctor
        assert_status 77
        verdict failure "$says"
    done <<'END'
-|-|NOAUTH .*; use --password-file, and --user for an ACL user$
-|wrong|WRONGPASS .*; check --user and --password-file, and that ACL LIST shows
nobody|sesame|WRONGPASS .*; check --user
off|sesame|WRONGPASS .*; check --user
cron|wrong|WRONGPASS .*; check --user
narrow|sesame|cannot acquire an exclusive lock: .*NOPERM.*; give redislock a user of its own with the permissions listed in redislock-admin\(8\)
END
    unset REDISLOCK_USER
    redis_use main
    REDISCLI_AUTH=sesame doctor
    assert_status 77
    verdict failure 'AUTH <password> called without any password .*; remove the password, or specify its ACL user'
}

# timing: each server must reply within a --connect-timeout of 300 ms, which the test waits out.
# bats test_tags=timing
@test "if the server is not suitable, --doctor says what to do" {
    redis_start own --tcp --maxclients 10 --cluster-enabled yes
    local tcp
    tcp=127.0.0.1:$(redis_port own)

    URL=redis://$tcp doctor --connect-timeout 300ms
    assert_status 69
    verdict failure 'CLUSTERDOWN .*; check the cluster'
    URL=redis://$tcp/1 doctor --connect-timeout 300ms
    # Valkey 9 can have several databases in a cluster.
    verdict failure 'SELECT is not allowed .*; remove the database from --url|out of range; use an existing database'
    URL=redis+sentinel://$tcp/mymaster doctor --connect-timeout 300ms
    verdict failure "unknown command .SENTINEL.*; use the addresses of the sentinels"
    URL=rediss://$tcp doctor --connect-timeout 300ms --insecure
    verdict failure '; check .* \(rediss:// only if this port uses TLS\)$|; use redis://'
    URL=redis://no-such-host.invalid doctor --connect-timeout 300ms
    verdict failure 'no-such-host.invalid.*: .*; check .*DNS'
    URL=redis://127.0.0.1:1 doctor --connect-timeout 300ms
    verdict failure 'Connection refused; check that the server is running'
    URL=unix://$ROOM/no-server doctor --connect-timeout 300ms
    verdict failure 'No such file or directory; compare the path in --url'

    redis_start few --min-replicas-to-write 1
    redis_use few
    if ! rcli info server | grep -q '^redis_version:6'; then # which ignores this setting for scripts
        doctor --connect-timeout 300ms
        verdict failure 'NOREPLICAS .*; start the missing replicas, or give redislock a dedicated server'
    fi
    rcli config set min-replicas-to-write 0 >/dev/null
    doctor --connect-timeout 300ms --wait-replicas 1
    verdict failure '0 of 1 replicas acknowledged .*; start the missing replicas, or reduce --wait-replicas'
    nothing_left
}

# Prints the example output in the manual page. Lines that are wrapped there are joined.
lines_of_page() {
    PAGE=redislock-admin.8 example doctor-output |
        awk '{ begins = /^[a-z]/; sub(/^ +/, ""); printf "%s%s", begins ? sep : " ", $0; sep = "\n" } END { print "" }'
}

@test "the manual page shows the real output of --doctor" {
    lines_of_page >"$ROOM/page"
    assert_equal "$(wc -l <"$ROOM/page")" 3
    doctor
    assert_equal "$(grep -xFf "$ROOM/page" <<<"$output")" "$(sed 1d "$ROOM/page")"
}

@test "--doctor names the product and its version" {
    local info expected
    while IFS='|' read -r info expected; do
        talker_start --repeat-last "when INFO raw \$$(printf %b "$info" | wc -c)\\r\\n$info\\r\\n" 'reply +OK'
        URL=$TALKER_URL run lock --doctor
        verdict ok "$expected\$"
    done <<'END'
redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:8.1.1\r\n|Valkey 8.1.1, compatible with Redis 7.2.4
redis_version:7.4.0\r\ndragonfly_version:df-v1.30.3\r\n|Dragonfly 1.30.3, compatible with Redis 7.4.0
redis_version:7.0.0\r\nkvrocks_version:2.15.0\r\n|Kvrocks 2.15.0, compatible with Redis 7.0.0
redis_version:6.3.4\r\n# KeyDB\r\nmvcc_depth:0\r\n|KeyDB 6.3.4
redis_version:8.0.2\r\nredis_mode:standalone\r\n|Redis 8.0.2
END
}

@test "--doctor warns about a user without a password" {
    redis_start own --tcp
    rcli_at own acl setuser cron on nopass '~lock:*' resetchannels '&lock:*' +@all
    URL=redis://127.0.0.1:$(redis_port own) doctor --user cron
    assert_status 0
    verdict warning 'user cron has no password'
    verdict ok 'the connection does not leave this host'
}

@test "--doctor warns about a password file that all users can read" {
    acl_user
    (umask 077 && echo "$PASSWORD" >"$ROOM/password")
    as_user doctor --password-file "$ROOM/password"
    refute_line_in "$output" 'all users can read'
    chmod 644 "$ROOM/password"
    as_user doctor --password-file "$ROOM/password"
    assert_status 0
    verdict warning "all users can read the password in '$ROOM/password': give the file to a group .*chgrp.*chmod 640"
}

# aspnetcore-redis-rate-limiting#154, otovo/redis-rate-limiters#11, redisson#2734, node-redlock#287
@test "--doctor warns about each optional command that is refused, and jobs still work" {
    local -A says=(
        [-time]='--shared and --slots do not work, .* because TIME is refused: allow \+time'
        [-info]='cannot check version, memory, persistence, replicas and flushes, because INFO is refused'
        [-role]='because ROLE is refused: allow \+role'
        [-subscribe]='waiters poll, because the user may not use pub/sub: allow .*\+subscribe'
        [-multi]='waiters poll, because the user may not use pub/sub: allow \+multi'
        [resetchannels]='waiters poll, because the user may not use pub/sub: allow .* and the channels lock:\*'
        [-publish]='waiters poll, because the user may not use pub/sub: allow .*\+publish'
        [-pubsub]='waiters poll, because the user may not use pub/sub: allow .*\+pubsub'
    )
    local rule
    for rule in "${!says[@]}"; do
        acl_user "$rule"
        as_user doctor
        assert_status 0
        verdict warning "${says[$rule]}"
        no_verdict failure
        nothing_left
        works || fail "with $rule jobs do not work"
    done
}

# aspnetcore-redis-rate-limiting#154, otovo/redis-rate-limiters#11, redisson#2734, node-redlock#287
@test "PING, ACL WHOAMI, CONFIG, CLIENT, HELLO, TYPE, INFO, ROLE and EVAL of a cached script may be refused" {
    as_user true
    acl_user
    as_user doctor # now the server has cached the scripts
    acl_user -ping -acl -config -client -hello -type -info -role -eval -script -exists +exists
    as_user doctor
    assert_status 0
    no_verdict failure
    verdict ok 'logged in \(the user is unknown, because ACL WHOAMI is refused'
    verdict ok 'exclusive lock can be acquired, renewed and released'
    nothing_left
    works
}

# redisson#5439, conductor#665, redis#12418, aspnetcore-redis-rate-limiting#154
@test "--doctor exits 77 if a necessary command is refused, and leaves no key without an expiry" {
    local rule
    for rule in -get -set -del -hset -hget -pexpire -exists '-eval -evalsha' -@write '-@all +ping'; do
        acl_user
        # shellcheck disable=SC2086 # words on purpose
        acl_user $rule
        as_user doctor
        assert_status 77
        verdict failure 'cannot (acquire|extend|refuse|release) an exclusive lock: .*(NOPERM|can.t run|permissions|ACL)'
        [[ $rule != *-evalsha ]] || verdict failure evalsha
        immortal=$(immortal_keys)
        [[ -z $immortal ]] || fail "with $rule left without expiry: $immortal"
        rcli flushall >/dev/null
    done
    acl_user resetkeys '~other:*'
    as_user doctor
    assert_status 77
    verdict failure 'cannot acquire an exclusive lock: .*(NOPERM|keys)'
}

@test "--doctor tests with the prefix and the TTL of the jobs" {
    acl_user resetkeys '~cron:*'
    as_user doctor --prefix cron:
    assert_status 0
    no_verdict failure
    as_user doctor
    assert_status 77
    doctor -t 100ms
    assert_status 64
    assert_equal "$(grep -c -- '--ttl is too short' <<<"$output")" 1
    verdict failure '--ttl is too short'
    verdict ok 'the server is a primary'
    REDISLOCK_TTL=100ms doctor
    assert_status 78
    verdict failure '--ttl is too short .*; REDISLOCK_TTL is set in the environment$'
    redis_start second
    redis_start third
    URL="unix://$SOCK,unix://$(redis_sock second),unix://$(redis_sock third)" doctor -t 100ms
    assert_status 64
    assert_equal "$(grep -c -- '--ttl is too short' <<<"$output")" 1
    [[ $output != *'a majority works'* ]]
    nothing_left
}

@test "--doctor shows where each setting comes from, but no password" {
    redis_start own --tcp --requirepass hunter2
    local port
    port=$(redis_port own)
    printf '\nREDISLOCK_URL=127.0.0.1:%s\nREDISLOCK_TTL=2m\nREDISLOCK_QUIET=yes\n' "$port" >"$ROOM/conf"
    REDISLOCK_WAIT=5 REDISCLI_AUTH=hunter2 run "$REDISLOCK_BIN" --config "$ROOM/conf" --doctor --ttl 1m -n
    assert_status 0
    verdict setting "--url redis://127.0.0.1:$port \\($ROOM/conf:2\\)\$"
    verdict setting "--quiet yes \\($ROOM/conf:4\\)\$"
    verdict setting '--ttl 1m \(command line\)$'
    verdict setting '--wait 0 \(command line\)$' # -n
    verdict setting '--connect-timeout 5 \(REDISLOCK_CONNECT_TIMEOUT\)$'
    verdict setting 'password \(REDISCLI_AUTH\)$'
    assert_equal "$(grep -c '^setting ' <<<"$output")" 6
    [[ $output != *hunter2* ]]

    printf 'hunter2\n' >"$ROOM/redislock-password"
    REDIS_URL=redis://:hunter2@127.0.0.1:$port CREDENTIALS_DIRECTORY=$ROOM run "$REDISLOCK_BIN" --doctor
    verdict setting "--url redis://127.0.0.1:$port \\(REDIS_URL\\)\$"
    no_verdict 'setting   --password-file' # the URL contains the password
    REDIS_URL=127.0.0.1:$port CREDENTIALS_DIRECTORY=$ROOM run "$REDISLOCK_BIN" --doctor
    assert_status 0
    verdict setting "--password-file $ROOM/redislock-password \\(CREDENTIALS_DIRECTORY\\)\$"
    [[ $output != *hunter2* ]]
}

@test "--doctor reports variables that have no effect" {
    REDISLOCK_TLL=5 REDISLOCK_ONCE=6h REDISLOCK_COLOUR=red REDISLOCK_NAME=job REDISLOCK_FENCE=1 doctor
    assert_status 0
    verdict warning "environment: 'REDISLOCK_TLL' is not a setting; did you mean 'REDISLOCK_TTL'"
    verdict warning "environment: 'REDISLOCK_COLOUR' is not a setting; see redislock.conf\\(5\\)"
    verdict warning "environment: 'REDISLOCK_ONCE' cannot be set here; use --once instead"
    assert_equal "$(grep -c 'environment: ' <<<"$output")" 3
}

@test "--doctor does not disturb a running job" {
    hold one job
    local before
    before=$(rcli get lock:job)
    doctor
    assert_status 0
    assert_equal "$(rcli get lock:job)" "$before"
    assert_equal "$(rcli keys '*' | sort | xargs)" "lock:job lock:{lock:job}:state"
    let_go one
}
