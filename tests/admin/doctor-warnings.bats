#!/usr/bin/env bats
# --doctor warns about a server or a setting that passes its test locks, but can still lose locks or stop jobs. Its advice
# never changes a server that other programs may use.

load ../lib/common
load ../lib/servers
load ../lib/trouble

OWN_SERVER='give redislock a dedicated server \(docs/setup\.md\)$'
OPEN="^warning +everybody who can reach this server can access the locks.*$OWN_SERVER"
REFUSED="^warning +the server has refused commands.*$OWN_SERVER"

setup() {
    common_setup
    hide_test_variables
}

# tcp_start [CONFIG ARGUMENT]...: starts a server at $URL with the user of acl_user.
tcp_start() {
    redis_start --tcp "$@"
    acl_user
    URL=redis://127.0.0.1:$(redis_port)
}

# info_is TEXT: starts a server at $URL that replies to INFO with TEXT.
info_is() {
    talker_start --repeat-last "when INFO raw \$$(printf %b "$1" | wc -c)\\r\\n$1\\r\\n" 'reply +OK'
    URL=$TALKER_URL
}

# rewrite_ends_with STATUS: for wait_until. After a few failures, Redis would only try again in a minute.
rewrite_ends_with() {
    rcli info persistence | grep -q "^aof_last_bgrewrite_status:$1" && return
    rcli bgrewriteaof
    return 1
}

@test "--doctor warns while the append-only file cannot be created, and in other words after a failed rewrite" {
    need prlimit
    trap '' XFSZ
    redis_start --logfile /dev/null --rdbcompression no
    rcli setrange data 100000 x
    prlimit --pid "$(redis_pid)" --fsize=50000: # like a full disk
    rcli config set appendonly yes
    wait_until 10000 rewrite_ends_with err
    run -0 lock --doctor
    assert_line_output '^warning +the append-only file could not be written.*: free space'
    refute_line_in "$output" 'survive a restart'

    rcli del data
    wait_until 10000 rewrite_ends_with ok
    run -0 lock --doctor
    refute_line_in "$output" '^warning'
    assert_line_output '^ok +locks survive a restart'

    rcli setrange data 100000 x # short in the file that is in use, but too long for a new one
    wait_until 10000 rewrite_ends_with err
    run -0 lock --doctor
    assert_line_output "^warning +the last rewrite of the append-only file has failed: read the server's log"
    refute_line_in "$output" 'could not be written|survive a restart'
}

@test "--doctor warns about a failed write to the append-only file only if the file is in use" {
    info_is 'aof_enabled:1\r\naof_last_write_status:err\r\n'
    run lock --doctor
    assert_line_output '^warning +the append-only file could not be written'
    info_is 'aof_enabled:0\r\naof_last_bgrewrite_status:err\r\n'
    run lock --doctor
    refute_line_in "$output" 'could not be written'
}

@test "--doctor warns after a restart exactly if a default user without permissions has cost the data" {
    redis_start --appendonly yes --user default off --user job on ">$PASSWORD" '~*' +@all
    run -0 as_user lock --doctor
    assert_line_output '^ok +locks survive a restart .* if the default user has all permissions$'
    as_user lock --once 1h job -- true
    redis_restart
    as_user lock --once 1h job -- touch "$ROOM/repeated"
    run -0 as_user lock --doctor
    if [[ -e $ROOM/repeated ]]; then # depends on the server's version
        assert_line_output "$REFUSED"
        refute_line_in "$output" 'survive a restart'
    else
        refute_line_in "$output" "$REFUSED"
    fi
}

@test "--doctor warns of refused commands also without an append-only file, but not if INFO does not count them" {
    info_is 'aof_enabled:0\r\nunexpected_error_replies:1\r\n'
    run lock --doctor
    assert_line_output "$REFUSED"
    info_is 'aof_enabled:1\r\n'
    run lock --doctor
    refute_line_in "$output" "$REFUSED|unexpected_error_replies"
    assert_line_output '^ok +locks survive a restart'
}

@test "--doctor warns once about a server that needs no login, wherever its own password comes from" {
    tcp_start --appendonly yes
    (umask 077 && echo "$PASSWORD" >"$ROOM/password")
    run -0 lock --doctor
    assert_line_output "$OPEN"
    assert_equal "$(grep -c '^warning' <<<"$output")" 1
    run -0 lock --doctor --user job --password-file "$ROOM/password"
    assert_line_output "$OPEN"

    rcli acl setuser default resetpass ">$PASSWORD"
    run -0 lock --doctor --password-file "$ROOM/password"
    refute_line_in "$output" '^warning'
    URL=$URL/2 run -0 lock --doctor --password-file "$ROOM/password" # the server refuses SELECT without a login
    refute_line_in "$output" '^warning'
    REDISLOCK_URL=${URL/\/\//\/\/job:$PASSWORD@}/3 run -0 "$REDISLOCK_BIN" --doctor
    refute_line_in "$output" '^warning'
    assert_equal "$(REDISCLI_AUTH=$PASSWORD rcli acl log)" ''
}

@test "--doctor accepts a default user without access to the prefix, and sends it only one command" {
    tcp_start
    rcli acl setuser default resetkeys '~cache:*'
    as_user run -0 lock --doctor
    refute_line_in "$output" everybody
    assert_equal "$(rcli acl log | grep -A1 -x count | xargs)" 'count 1'
    as_user run -0 lock --doctor --prefix cache:
    assert_line_output "$OPEN"
}

@test "--doctor warns unless the server requires a client certificate, and has no other port" {
    need openssl
    CERTS=$ROOM
    authority ca
    certificate server ca DNS:localhost
    certificate client ca DNS:client
    tls_start main server --appendonly yes --tls-auth-clients optional
    URL=rediss://localhost:$(tls_port main)
    set -- --cacert "$CERTS/ca.crt" --cert "$CERTS/client.crt" --key "$CERTS/client.key"
    run -0 lock --doctor "$@"
    assert_line_output "$OPEN"
    rcli config set tls-auth-clients yes
    run -0 lock --doctor "$@"
    refute_line_in "$output" '^warning'

    local port
    free_port port
    rcli config set port "$port"
    acl_user
    run -0 lock --doctor "$@"
    assert_line_output "^warning +only a client certificate protects the locks, and the server's port $port may need no login"
    as_user run -0 lock --doctor "$@"
    assert_line_output "^warning .* port $port may need no login"
    rcli acl setuser default resetkeys
    as_user run -0 lock --doctor "$@"
    refute_line_in "$output" '^warning'
}

@test "--doctor counts a redirection as access without a login" {
    talker_start --tcp --repeat-last 'when GET reply -MOVED 1 127.0.0.1:1' 'reply +OK'
    URL=$TALKER_URL run lock --doctor
    assert_line_output "$OPEN"
}

@test "--doctor does not blame permissions if the server lacks a command of pub/sub" {
    local command
    for command in SUBSCRIBE PUBLISH; do
        redis_start "$command" --rename-command "$command" ''
        redis_use "$command"
        run -0 lock --doctor
        assert_line_output '^warning +waiters poll, because the server refuses pub/sub'
    done
}

@test "--doctor finds a primary that needs no login behind a Sentinel" {
    tcp_start
    sentinel_start watcher "$(redis_port)" 1
    URL=redis+sentinel://127.0.0.1:$(redis_port watcher)/mymaster
    as_user run -0 lock --doctor
    assert_line_output "$OPEN"
    rcli acl setuser default resetkeys
    as_user run -0 lock --doctor
    refute_line_in "$output" everybody
}

@test "--doctor warns about FLUSHALL if another database has keys" {
    redis_start
    URL="unix://$SOCK?db=1"
    rcli flushdb
    rcli -n 12 set cache:page 1
    run -0 lock --doctor
    refute_line_in "$output" 'FLUSH|flush'
    rcli flushall
    lock job -- true
    run -0 lock --doctor
    refute_line_in "$output" 'FLUSH|flush'
    rcli -n 12 set cache:page 1
    run -0 lock --doctor
    assert_line_output "^warning +the server has run FLUSHALL 1 time.*another database has keys: $OWN_SERVER"
}

@test "--doctor warns about a setting that stops every job with --once, and only then" {
    redis_start
    local setting
    export REDISLOCK_CONFIG=$ROOM/conf
    for setting in SLOTS=1 SLOTS=3 SHARED=yes EXCLUSIVE=no SHARED=no; do
        echo "REDISLOCK_$setting" >"$ROOM/conf"
        run -0 lock --doctor
        if lock --once 1h job -- true; then
            refute_line_in "$output" 'every job'
        else
            assert_line_output "^warning +every job with --once exits with $?.*REDISLOCK_${setting%=*} is set in $ROOM/conf:1; remove"
        fi
    done
    REDISLOCK_SLOTS=2 run -0 lock --doctor
    assert_line_output '^warning +every job with --once .*REDISLOCK_SLOTS is set in the environment'
    run -0 lock --doctor --slots 2
    refute_line_in "$output" 'every job'
}

@test "for an application's cache, the advice of every warning is a dedicated server" {
    tcp_start --maxmemory 100mb --maxmemory-policy allkeys-lru
    rcli flushdb
    rcli set cache:page 1
    run -0 lock --doctor
    assert_equal "$(grep -c '^warning' <<<"$output") $(grep -cE "^warning .*: $OWN_SERVER" <<<"$output")" '4 4'
}

@test "if the server refuses a client, the advice is not to change it or to stop other programs" {
    local expected reply
    while read -r expected reply; do
        talker_start --repeat-last "reply -$reply"
        URL=$TALKER_URL run "-$expected" lock --doctor --connect-timeout 200ms
        assert_line_output "^failure .*$reply.*$OWN_SERVER"
    done <<'END'
77 DENIED Redis is running in protected mode
69 BUSY Redis is busy running a script
69 ERR max number of clients reached
69 OOM command not allowed
END
}

@test "a user who may not write to the socket is not advised to join the group of Redis" {
    local ordinary=()
    ((EUID != 0)) || ordinary=(setpriv --bounding-set -dac_override)
    redis_start
    chmod 0 "$SOCK"
    run -69 "${ordinary[@]}" "$REDISLOCK_BIN" -u "unix://$SOCK" --doctor --connect-timeout 200ms
    assert_line_output "^failure .*Permission denied; use the server's TCP port, or $OWN_SERVER"
}

# parameter_warnings_are NUMBER REDIS_URL [OPTION]...: asserts how often --doctor warns about ignored parameters.
parameter_warnings_are() {
    REDIS_URL=$2 run "$REDISLOCK_BIN" --doctor "${@:3}"
    assert_equal "$2: $(grep -c '^warning .*REDIS_URL .*REDISLOCK_URL on all hosts at the same time$' <<<"$output")" "$2: $1"
}

@test "only --doctor warns about ignored parameters of REDIS_URL, and it does not print them" {
    local parameters
    tcp_start
    for parameters in database=2 dbindex=2 scheme=tls ssl_ca_certs=hunter2 ssl=false hunter2 'timeout=5&db=1' 'db=1&a=1&b=2'; do
        parameter_warnings_are 1 "$URL?$parameters"
        assert_status 0
        [[ $output != *hunter2* ]]
        REDIS_URL="$URL?$parameters" run -0 "$REDISLOCK_BIN" job -- true
        assert_no_output
    done
}

@test "--doctor warns once about the parameters of any server in REDIS_URL" {
    servers_start 3
    parameter_warnings_are 1 "$URLS?database=2"
    parameter_warnings_are 1 "${URLS//,/?database=2 }"
}

@test "--doctor does not warn about the database, a request for TLS beside rediss://, or an unused REDIS_URL" {
    tcp_start
    parameter_warnings_are 0 "$URL?"
    parameter_warnings_are 0 "$URL?db=2&"
    parameter_warnings_are 0 "$URL?database=2" -u "$URL"
    REDISLOCK_URL=$URL parameter_warnings_are 0 "$URL?database=2"
    parameter_warnings_are 0 "${URL/redis/rediss}?ssl=true&TLS=1" --connect-timeout 200ms
    parameter_warnings_are 1 "${URL/redis/rediss}?ssl=true&timeout=5" --connect-timeout 200ms
}
