#!/usr/bin/env bats
# Errors and invalid replies of a server. redislock must not crash or report an error as a held lock. It prints one
# line with the server and its error.
#
# no-tsan, no-static: it tests the meaning of replies, which does not depend on threads or on linking.
# bats file_tags=no-tsan,no-static

load ../lib/common
load ../lib/locks
load ../lib/listeners
load ../lib/servers
load ../lib/trouble

long_timeout=(--connect-timeout 60) # longer than a test, so redislock must exit earlier

@test "temporary errors exit 69 after --connect-timeout, and the message contains the server's error" {
    refuse 69 'LOADING Redis is' 'reply -LOADING Redis is loading the dataset in memory'
    refuse 69 'BUSY Redis' 'reply -BUSY Redis is busy running a script. You can only call SCRIPT KILL.'
    refuse 69 TRYAGAIN 'reply -TRYAGAIN Multiple keys request during rehashing of slot'
    refuse 69 CLUSTERDOWN 'reply -CLUSTERDOWN Hash slot not served'
    refuse 69 MASTERDOWN 'reply -MASTERDOWN Link with MASTER is down'
    refuse 69 'max number of clients' 'last -ERR max number of clients reached\r\n'
    refuse 69 READONLY "reply -READONLY You can't write against a read only replica."
    refuse 69 'non local key' 'reply -ERR Script attempted to access a non local key in a cluster node'
    refuse 69 'OOM command' "reply -OOM command not allowed when used memory > 'maxmemory'."
    refuse 69 MISCONF 'reply -MISCONF Redis is configured to save RDB snapshots'
    refuse 69 NOREPLICAS 'reply -NOREPLICAS Not enough good replicas to write.'
    refuse 69 NOSCRIPT 'reply -NOSCRIPT No matching script. Please use EVAL.'
    refused
}

@test "a node of Dragonfly without its configuration is an outage: a run uses the next node, or --on-error" {
    redis_start --tcp
    talker_start --tcp --repeat-last 'reply -ERR Cluster is not yet configured'
    URL=redis+cluster://${TALKER_URL#redis://}
    run -69 --separate-stderr lock --connect-timeout 400ms job -- echo ran
    assert_no_output
    run -0 --separate-stderr lock --connect-timeout 400ms --on-error run job -- echo ran
    assert_output ran
    URL=$URL,127.0.0.1:$(redis_port) run -0 lock job -- printenv REDISLOCK_LOCK_KEY
    assert_output lock:job
}

# silent_after ITEM: starts a server that replies with ITEM to the first request, and then does not reply any more.
# Sets TALKER_URL.
silent_after() {
    # shellcheck disable=SC2086 # no word, or one
    talker_start ${LISTENER-} --repeat-last 'when EVAL reply :0' "$1" stall
}

# gives_reason REASON COMMAND...: asserts the status 69, and that the message contains the last error of the server
# instead of the timeout of the last attempt.
gives_reason() {
    local reason=$1
    shift
    run --separate-stderr "$@"
    assert_status 69
    assert_one_line "$reason" || return
    refute_line_stderr 'no answer in time'
}

# timing: each server must reply within a short --connect-timeout, which the test waits out.
# bats test_tags=timing
@test "if --connect-timeout ends the last attempt, the message contains the error of the attempt before" {
    local item reason token
    token=redislock1:$(printf '%040d' 1):1:held:1:9000:h:1:1:u:c
    while IFS='|' read -r item reason; do
        silent_after "$item"
        URL=$TALKER_URL gives_reason "$reason" lock --connect-timeout 400ms job -- touch "$ROOM/ran"
        silent_after "$item"
        URL=$TALKER_URL gives_reason "$reason" lock --connect-timeout 400ms --status job
    done <<'END'
reply -LOADING Redis is loading the dataset in memory|LOADING Redis is loading
reply -MASTERDOWN Link with MASTER is down|MASTERDOWN Link
close|the server closed the connection
END
    for item in '-w 20s job -- true' '--acquire job' '--unlock --force job' "--extend job $token"; do
        silent_after 'reply -LOADING Redis is loading'
        # shellcheck disable=SC2086 # words on purpose
        URL=$TALKER_URL gives_reason LOADING lock --connect-timeout 400ms $item
    done
    [[ ! -e $ROOM/ran ]]
}

# timing: each server must reply within a short --connect-timeout, which the test waits out.
# bats test_tags=timing
@test "NOSCRIPT in the last attempt does not erase the error of the attempt before, also in a waiter's transaction" {
    local loading='reply -LOADING Redis is loading' held='reply *7\r\n+HELD\r\n$5\r\nother\r\n:60000\r\n:1\r\n:1\r\n:0\r\n:0'
    talker_start --repeat-last "$loading" 'reply -NOSCRIPT' stall
    URL=$TALKER_URL gives_reason LOADING lock --connect-timeout 400ms job -- true
    talker_start --repeat-last 'when EVAL reply :0' 'when MULTI reply +OK' 'when SUBSCRIBE reply +QUEUED' "$held" \
        "$loading" 'reply -EXECABORT' 'reply +QUEUED' 'reply *2\r\n-NOSCRIPT\r\n*3\r\n+subscribe\r\n+channel\r\n:1' stall
    URL=$TALKER_URL gives_reason LOADING lock -q --connect-timeout 400ms -w 20s job -- true
}

# timing: each server must reply within a short --connect-timeout, which the test waits out.
# bats test_tags=timing
@test "if --connect-timeout ends the last attempt in a cluster, the message contains the error of another node" {
    local LISTENER=--tcp
    talker_start --tcp --repeat-last stall
    URL=redis+cluster://127.0.0.1:1,${TALKER_URL#redis://} gives_reason \
        '127.0.0.1:1: Connection refused' lock --connect-timeout 400ms job -- true
    silent_after 'reply -CLUSTERDOWN The cluster is down'
    URL=redis+cluster://${TALKER_URL#redis://} gives_reason CLUSTERDOWN \
        lock --connect-timeout 400ms job -- true
}

# timing: each server must reply within a short --connect-timeout, which the test waits out.
# bats test_tags=timing
@test "a whole attempt without a reply is reported as a timeout, and a redirect is not reported as an error" {
    local LISTENER=--tcp
    silent_after 'reply -LOADING Redis is loading the dataset in memory'
    # the second attempt may take 4 s
    URL=$TALKER_URL run --separate-stderr lock --connect-timeout 4600ms job -- true
    assert_status 69
    assert_one_line 'no answer in time'
    talker_start --tcp --repeat-last stall
    talker_start --tcp --repeat-last "reply -MOVED 1 ${TALKER_URL#redis://}"
    URL=redis+cluster://${TALKER_URL#redis://} run --separate-stderr lock --connect-timeout 400ms job -- true
    assert_status 69
    assert_one_line 'no answer in time'
}

# StackExchange.Redis#2264, #2074, aspnet-redis-providers#130, redis#8623
@test "an error that a script's error message contains, as in Redis 6.2, has the same exit status" {
    local wrapped='reply -ERR Error running script (call to f_ecd4f76cf20c7c40dd6a7c68fc7924010e1a7f91):'
    wrapped+=' @user_script:34: @user_script: 34: '
    refuse 69 READONLY "$wrapped-READONLY You can't write against a read only replica."
    refuse 69 OOM "$wrapped-OOM command not allowed when used memory > 'maxmemory'."
    refuse 69 MISCONF "$wrapped-MISCONF Redis is configured to save RDB snapshots"
    refuse 69 NOREPLICAS "$wrapped-NOREPLICAS Not enough good replicas to write."
    refuse 69 MASTERDOWN "$wrapped-MASTERDOWN Link with MASTER is down"
    refuse 77 NOPERM "$wrapped-NOPERM this user has no permissions to run the 'hset' command"
    refuse 76 WRONGTYPE "$wrapped-WRONGTYPE Operation against a key holding the wrong kind of value"
    refused
}

# redisson#5439, conductor#665, redis#12418
@test "a server that refuses the user exits 77 at once, whatever the Redis version calls the error" {
    refuse 77 NOAUTH 'reply -NOAUTH Authentication required.'
    refuse 77 NOPERM "reply -NOPERM this user has no permissions to run the 'evalsha' command"
    # The message contains only the first sentence of the reply.
    refuse 77 'default user; give redislock a dedicated server' 'last -DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user. In this mode connections are only accepted from the loopback interface.\r\n'
    refuse 77 NOAUTH 'last -ERR Protocol error: unauthenticated multibulk length\r\n'
    refuse 77 NOAUTH 'last -ERR Protocol error: unauthenticated bulk length\r\n'
    refuse 77 "can't run this command" \
        "reply -ERR The user executing the script can't run this command or subcommand script: ab, on @user_script:3."
    refuse 77 "can't access at least one" \
        "reply -ERR The user executing the script can't access at least one of the keys mentioned in the command"
    refuse 77 'ACL failure' \
        "reply -ERR ACL failure in script: User u has no permissions to run the 'hset' command script: ab, on @user_script:3."
    refused "${long_timeout[@]}"
}

# redis#12231, librdb#87, bitnami/charts#25163
@test "a server that refuses the login exits 77 at once" {
    refuse 77 WRONGPASS 'reply -WRONGPASS invalid username-password pair or user is disabled.'
    refuse 77 'invalid password' 'reply -ERR invalid password'
    refuse 77 'without any password' \
        'reply -ERR AUTH <password> called without any password configured for the default user.'
    refuse 77 'no password is set' 'reply -ERR Client sent AUTH, but no password is set'
    refuse 77 "unknown command 'AUTH'" "reply -ERR unknown command 'AUTH', with args beginning with: "
    # Kvrocks
    refuse 77 'Invalid password' 'reply -ERR Invalid password'
    refuse 77 'wrong number of arguments' 'reply -ERR wrong number of arguments'
    LOGIN=1 refused "${long_timeout[@]}"
}

@test "other errors during the login exit 69 or 76" {
    refuse 69 LOADING 'reply -LOADING Redis is loading the dataset in memory'
    refuse 69 'no answer' stall
    refuse 69 'closed the connection' close
    refuse 76 login 'reply +SURE'
    refuse 76 protocol 'garbage 100'
    LOGIN=1 refused
}

@test "a key that is not a lock exits 76 at once" {
    refuse 76 lock:job 'reply -WRONGTYPE Operation against a key holding the wrong kind of value'
    refuse 76 'a list' 'reply -NOTALOCK the key holds a list'
    refused "${long_timeout[@]}"
}

@test "invalid replies exit 76 at once, with a reason" {
    local value=redislock1:0123456789abcdef0123456789abcdef01234567:1:held:1:60000:h:b:1:u:c
    refuse 76 'something unheard of' 'reply -ERR something unheard of'
    refuse 76 'unknown command' 'reply -ERR unknown command `EVALSHA`, with args beginning with: `ab`, '
    refuse 76 '' 'reply +OK'
    refuse 76 '' 'reply :1'
    refuse 76 '' 'raw $2\r\nOK\r\n'
    refuse 76 '' 'raw $-1\r\n'
    refuse 76 '' 'raw *-1\r\n'
    refuse 76 '' 'raw *0\r\n'
    refuse 76 '' 'raw *1\r\n$-1\r\n'
    refuse 76 '' 'raw *1\r\n:1\r\n'
    refuse 76 '' 'raw *1\r\n$5\r\nMAYBE\r\n'
    refuse 76 '' 'raw *1\r\n$9\r\nCANCELLED\r\n'
    # OK must be followed by redislock's own value.
    refuse 76 '' 'raw *1\r\n$2\r\nOK\r\n'
    refuse 76 '' 'raw *2\r\n$2\r\nOK\r\n:5\r\n'
    refuse 76 '' 'raw *2\r\n$2\r\nOK\r\n$5\r\nhello\r\n'
    refuse 76 '' "raw *2\\r\\n\$2\\r\\nOK\\r\\n\$${#value}\\r\\n$value\\r\\n"
    refused "${long_timeout[@]}"
}

@test "the reply HELD without the value of a holder exits 76, not 75" {
    refuse 76 '' 'raw *1\r\n$4\r\nHELD\r\n'
    refuse 76 '' 'raw *4\r\n$4\r\nHELD\r\n$-1\r\n:1\r\n:1\r\n'
    refuse 76 '' 'raw *4\r\n$4\r\nHELD\r\n*0\r\n:1\r\n:1\r\n'
    refused "${long_timeout[@]}"
}

@test "a server that does not speak the Redis protocol exits 76 at once" {
    refuse 76 protocol 'garbage 100000'
    refuse 76 protocol 'raw HTTP/1.1 400 Bad Request\r\n\r\n'
    refuse 76 protocol 'raw SSH-2.0-OpenSSH_9.2\r\n'
    refuse 76 'expects TLS' 'raw \x15\x03\x01\x00\x02\x02\x46'
    refuse 76 protocol 'raw $-5\r\n'
    refuse 76 protocol 'raw *-7\r\n'
    refuse 76 protocol 'raw :99999999999999999999999\r\n'
    refuse 76 protocol 'raw *99999999999999999999\r\n'
    refused "${long_timeout[@]}"
}

@test "a huge or deeply nested reply exits 76 at once" {
    refuse 76 '' 'raw *2147483647\r\n'
    refuse 76 '' 'raw *1000000000\r\n'
    refuse 76 '' "raw $(printf '*1\\r\\n%.0s' {1..2000})"
    refused "${long_timeout[@]}"
}

@test "a reply that does not arrive or does not end exits 69 soon after --connect-timeout" {
    refuse 69 'no answer' stall
    refuse 69 'no answer' 'raw *2\r\n$2\r\nOK\r\n$5\r\nhel'
    refuse 69 'no answer' 'raw -LOADING Redis is'
    refuse 69 'no answer' 'raw $2147483648\r\n'
    refuse 69 'no answer' 'raw $536870912\r\nab'
    refused
    refuse 69 'no answer' 'slow 100 *1\r\n$4\r\nHELD\r\n'
    refused
}

@test "a connection that is closed before or during the reply exits 69" {
    refuse 69 closed close
    refuse 69 closed 'last *2\r\n$2\r\nOK\r\n$5\r\nhel'
    refuse 69 closed 'last -LOADING Redis'
    refused
    refuse 69 reset reset
    LISTENER=--tcp refused
}

@test "control characters in a server's error are escaped" {
    refuse 76 'ERR .x1b\[2Jred' 'reply -ERR \x1b[2Jred\x09'
    refused
}

@test "an unreachable server exits 69 with one line, and not before --connect-timeout" {
    local before after url
    : >"$ROOM/file"
    for url in "unix://$ROOM/nothing" "unix://$ROOM/file" redis://127.0.0.1:1 'redis://[::1]:1' redis://localhost:1 \
        redis://no-such.invalid:6379; do
        before=$(boottime_ms)
        URL=$url run --separate-stderr lock --connect-timeout 0.2 job -- touch "$ROOM/ran"
        after=$(boottime_ms)
        assert_status 69
        assert_one_line "^redislock: job: ${url/[/\\[}: [A-Za-z' ]+; no working Redis$"
        assert_between $((after - before)) 190 5000
        [[ ! -e $ROOM/ran ]]
    done
}

@test "a server that starts within --connect-timeout is used" {
    redis_start
    talker_start --repeat-last close
    ln -s "${TALKER_URL#unix://}" "$ROOM/server" # first a server that closes every connection
    URL=unix://$ROOM/server spawn job lock --connect-timeout 20 job -- echo ran
    wait_until 10000 tried_twice
    rm "$ROOM/server" # then no server
    ln -s "$SOCK" "$ROOM/server"
    reap job 20000
    assert_status 0
    assert_output ran
    assert_no_stderr
    assert_free job
}

tried_twice() {
    (($(grep -c EVALSHA "$TALKER_LOG") >= 2))
}

@test "a frozen server that continues within --connect-timeout is used" {
    redis_start
    proxy_start
    redis_freeze
    URL=$PROXY_URL spawn job lock --connect-timeout 20 job -- echo ran
    wait_until 5000 proxy_saw c2s 1 # the request was sent
    redis_thaw
    reap job 20000
    assert_status 0
    assert_output ran
    assert_no_stderr
    assert_free job
}

@test "--on-error fail exits 69, skip exits 0 without a run, and run warns and exits with the command's status" {
    local URL=unix://$ROOM/nothing command=(sh -c 'echo ran; exit 3')
    run --separate-stderr lock --connect-timeout 0.1 --on-error fail job -- "${command[@]}"
    assert_status 69
    assert_no_output
    assert_one_line "$URL: .*no working Redis"
    run --separate-stderr lock --connect-timeout 0.1 --on-error skip job -- "${command[@]}"
    assert_status 0
    assert_no_output
    assert_one_line "$URL: No such file or directory; skipping this run"
    run --separate-stderr lock --connect-timeout 0.1 --on-error run job -- "${command[@]}"
    assert_status 3
    assert_output ran
    assert_one_line "$URL: No such file or directory; running WITHOUT A LOCK"
}

@test "--on-error applies only to an unreachable server, not to a held lock, a refusal or an invalid reply" {
    redis_start --requirepass secret
    redis_start second
    talker_start --repeat-last 'garbage 100'
    redis_use second
    rcli set lock:job other px 60000
    local mode
    for mode in skip run; do
        run --separate-stderr lock --on-error "$mode" job -- touch "$ROOM/ran"
        assert_status 75
        URL="unix://$(redis_sock main)" \
            run --separate-stderr lock --on-error "$mode" job -- touch "$ROOM/ran"
        assert_status 77
        URL=$TALKER_URL run --separate-stderr lock --on-error "$mode" job -- touch "$ROOM/ran"
        assert_status 76
    done
    [[ ! -e $ROOM/ran ]]
}

@test "a run without a lock leaves no lock, even if the server returns before its end" {
    redis_start
    redis_stop
    spawn job lock -t 1 --connect-timeout 0.1 --on-error run job -- sh -c \
        'echo started; until [ -e "$0" ]; do sleep 0.02; done; exit 4' "$ROOM/go"
    wait_for_line "$ROOM/job.out" started
    redis_restart
    wait_until 5000 test -S "$SOCK"
    touch "$ROOM/go"
    reap job
    assert_status 4
    assert_equal "$(rcli dbsize)" 0
}

@test "if the server has too many clients, redislock exits 69, or gets the lock as soon as there is room" {
    redis_start --maxclients 1
    spawn guest redis-cli -s "$SOCK" subscribe room
    wait_for_line "$ROOM/guest.out" subscribe
    run --separate-stderr lock --connect-timeout 1s job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line "^redislock: job: unix://$SOCK: ERR max number of clients reached; no working Redis"
    [[ ! -e $ROOM/ran ]]
    spawn job lock --connect-timeout 20 job -- echo ran
    process_end "$guest"
    reap job 20000
    assert_status 0
    assert_output ran
}

@test "if the server is busy with a script, redislock exits 69, or gets the lock as soon as the script ends" {
    redis_start --lua-time-limit 10
    spawn script redis-cli -s "$SOCK" eval 'while true do end' 0
    wait_until 5000 server_is_busy
    run --separate-stderr lock --connect-timeout 1s job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line "^redislock: job: unix://$SOCK: BUSY "
    [[ ! -e $ROOM/ran ]]
    spawn job lock --connect-timeout 20 job -- echo ran
    rcli script kill
    reap job 20000
    assert_status 0
    assert_output ran
    assert_free job
}

server_is_busy() {
    [[ $(rcli ping 2>&1) == BUSY* ]]
}

@test "a database that the server does not have exits 64, or 78 if it is from the environment" {
    redis_start
    URL="unix://$SOCK?db=99" run --separate-stderr lock job -- touch "$ROOM/ran"
    assert_status 64
    assert_one_line "unix://$SOCK\?db=99: .*index.*; check the database in the URL"
    REDISLOCK_URL="unix://$SOCK?db=99" \
        run --separate-stderr "$REDISLOCK_BIN" job -- touch "$ROOM/ran"
    assert_status 78
    assert_one_line "unix://$SOCK\?db=99: .*index.*; check the database .*; REDISLOCK_URL is set in the environment$"
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(rcli dbsize)" 0
}

# node-redlock#107, #38, #195, redisson#5565
@test "a key of another type exits 76, is not changed, and the message names its type" {
    redis_start
    rcli rpush lock:list a b c
    rcli hset lock:hash field value
    rcli sadd lock:set a b
    rcli zadd lock:zset 1 a
    rcli xadd lock:stream '*' field value
    local kind before
    for kind in list hash set zset stream; do
        before=$(rcli dump "lock:$kind" | cksum)
        run --separate-stderr lock "$kind" -- touch "$ROOM/ran"
        assert_status 76
        assert_one_line "^redislock: $kind: unix://$SOCK: .* $kind; another program uses the key 'lock:$kind'"
        run --separate-stderr lock -w 1 "$kind" -- touch "$ROOM/ran"
        assert_status 76
        assert_equal "$(rcli dump "lock:$kind" | cksum)" "$before"
        assert_equal "$(rcli pttl "lock:$kind")" -1
    done
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(rcli dbsize)" 5
}

# node-redlock#107, #38, #195, redisson#5565
@test "if the key gets another type while the lock is held, the command is stopped and the key is not changed" {
    redis_start
    hold job -t 3 job
    rcli eval 'redis.call("del", KEYS[1]); redis.call("rpush", KEYS[1], "a")' 1 lock:job
    reap job
    assert_status 79
    assert_line_stderr 'lost the lock: its key now contains something else; stopping'
    assert_equal "$(rcli lrange lock:job 0 -1)" a
}

# redis#8623
@test "if the server's memory is full, redislock exits 69 and leaves no key" {
    redis_start --maxmemory-policy noeviction
    run --separate-stderr lock other -- true # the server has cached the script
    rcli flushall
    rcli config set maxmemory 1
    run --separate-stderr lock --connect-timeout 1s job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line "^redislock: job: unix://$SOCK: .*OOM .*; no working Redis"
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(rcli dbsize)" 0
    spawn job lock --connect-timeout 20 job -- echo ran
    rcli config set maxmemory 0
    reap job 20000
    assert_status 0
    assert_output ran
}

# redis#8623
@test "a lock can be renewed and released while the server's memory is full" {
    redis_start --maxmemory-policy noeviction
    hold job -t 2 job
    rcli config set maxmemory 1
    local before
    before=$(calls pexpire)
    wait_until 5000 calls_reach pexpire $((before + 2))
    let_go_quiet job
    assert_no_key lock:job
}

# A primary may do this, for example if its disk is full.
@test "if a primary refuses the probe, the reply of the script before it counts" {
    talker_start --repeat-last 'when EVAL reply -NOREPLICAS Not enough good replicas to write.' \
        'raw *4\r\n$4\r\nDONE\r\n$5\r\nweb-1\r\n:1\r\n:1\r\n'
    URL=$TALKER_URL run --separate-stderr lock "${long_timeout[@]}" --once 1h -w 60s -v job -- touch "$ROOM/ran"
    assert_status 0
    assert_line_stderr 'already done by web-1'
    [[ ! -e $ROOM/ran ]]
}

@test "while the server cannot save its data, a waiter still learns that the lock is held, and does not run without it" {
    redis_start
    hold job job
    break_saving
    run --separate-stderr lock -w 20 --connect-timeout 500ms --on-error run job -- touch "$ROOM/ran"
    assert_status 69
    [[ ! -e $ROOM/ran ]]
}

@test "while the server cannot save its data, a run still learns that it has lost the lock" {
    redis_start
    hold job -t 9 job
    await_first_renewal job
    rcli set lock:job other px 60000 >/dev/null
    break_saving
    reap job 20000
    assert_status 79
    assert_line_stderr 'lost the lock: it is now held by another program'
}

# node-redlock#11
@test "a server that cannot save its data refuses the lock, and redislock exits 69" {
    redis_start
    break_saving
    run --separate-stderr lock --connect-timeout 1s job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line "^redislock: job: unix://$SOCK: .*MISCONF .*; no working Redis"
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(rcli dbsize)" 0
}

# node-redlock#11
@test "while the server cannot save its data, redislock repeats the renewal until it succeeds" {
    redis_start
    hold job -v -t "$(lease 4000)" job
    break_saving
    fails_to_extend job MISCONF
    local before
    before=$(calls pexpire)
    rcli config set stop-writes-on-bgsave-error no
    wait_until 10000 calls_reach pexpire $((before + 1))
    let_go job
    assert_status 0
    assert_no_key lock:job
}

# node-redlock#11
@test "if the server refuses the release, redislock reports it and exits with the command's status" {
    redis_start
    hold job -t 3 job
    break_saving
    process_end "$(held_pid job)" KILL
    reap job
    assert_status 137
    assert_line_stderr 'cannot release the lock: .*MISCONF.*it will expire'
}

# timing: each server must reply within a short --connect-timeout, which the test waits out.
# bats test_tags=timing
@test "a read-only replica exits 69, never 75, whether it has the key or not" {
    redis_start --tcp --repl-diskless-sync no
    replica_start replica main
    local wait
    for wait in -n '-w 0.3'; do
        # shellcheck disable=SC2086 # words on purpose
        run --separate-stderr on_replica --connect-timeout 0.3 $wait job -- touch "$ROOM/ran"
        assert_status 69
        assert_one_line "unix://$(redis_sock replica): .*READONLY.*; no working Redis"
    done
    rcli set lock:job other px 60000
    wait_until 10000 replica_has_other
    for wait in -n '-w 0.3'; do
        # shellcheck disable=SC2086 # words on purpose
        run --separate-stderr on_replica --connect-timeout 0.3 $wait job -- touch "$ROOM/ran"
        assert_status 69
        assert_one_line "unix://$(redis_sock replica): .*READONLY.*; no working Redis"
    done
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(rcli get lock:job)" other
}

replica_has_other() {
    [[ $(rcli_at replica get lock:job) == other ]]
}

on_replica() {
    URL=unix://$(redis_sock replica) lock "$@"
}

# StackExchange.Redis#2264, #2074, aspnet-redis-providers#130
# timing: the server must become a replica and a primary again within the lease.
# bats test_tags=timing
@test "if the server is a replica for a short time and loses its data, the lock is restored" {
    redis_start --repl-diskless-sync no
    redis_start empty --tcp --repl-diskless-sync no
    hold job -v -t 4 job
    rcli replicaof 127.0.0.1 "$(redis_port empty)"
    wait_until 10000 key_absent lock:job # it copies the data of an empty primary
    fails_to_extend job READONLY
    rcli replicaof no one
    wait_for_line "$ROOM/job.err" 'has been restored'
    assert_process "$(held_pid job)"
    assert_key lock:job
    let_go job
    assert_status 0
    assert_no_key lock:job
}

# StackExchange.Redis#2264, #2074, aspnet-redis-providers#130
# timing: the server must become a replica and a primary again within the lease.
# bats test_tags=timing
@test "a replica's report that the lock is lost is ignored" {
    redis_start --repl-diskless-sync no
    redis_start other --tcp --repl-diskless-sync no
    rcli_at other set lock:job theirs px 60000
    hold job -v --no-restore -t 4 job
    local value before
    value=$(rcli get lock:job)
    rcli replicaof 127.0.0.1 "$(redis_port other)"
    wait_until 10000 value_is theirs # the replica reports another holder
    fails_to_extend job READONLY
    rcli_at other set lock:job "$value" px 60000
    wait_until 10000 value_is "$value"
    before=$(calls pexpire)
    rcli replicaof no one
    wait_until 5000 calls_reach pexpire $((before + 1))
    let_go job
    assert_status 0
    refute_line_stderr 'lost|missing'
    assert_no_key lock:job
}

value_is() {
    [[ $(rcli get lock:job) == "$1" ]]
}
