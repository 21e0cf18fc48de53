#!/usr/bin/env bats
# Logins that expire, are long, or contain a mistake.
#
# no-tsan, no-static: it tests the meaning of replies, which does not depend on threads or on linking.
# bats file_tags=no-tsan,no-static

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/trouble

setup_file() {
    common_setup_file
    redis_start node --tcp --cluster-enabled yes
    rcli_at node cluster addslots {0..16383} >/dev/null
    redis_start closed --tcp --requirepass open-sesame
    redis_start --tcp
}

setup() {
    common_setup
    redis_use main
}

@test "a refused password with quotes or a blank at its end gets a message with this cause" {
    local password cause
    redis_use closed
    while IFS='|' read -r password cause; do
        printf '%b\n' "$password" >"$ROOM/password"
        run --separate-stderr lock --password-file "$ROOM/password" job -- true
        assert_status 77
        assert_one_line "WRONGPASS .*$cause"
        refute_line_stderr sesame
    done <<'END'
"open-sesame"|has quotes
'open-sesame'|has quotes
\xe2\x80\x9copen-sesame\xe2\x80\x9d|has quotes
open-sesame |ends with a blank
open-sesame\t|ends with a blank
shut-sesame|; check
END
    refute_line_stderr 'quotes|blank'
}

@test "a refused user with a quote, a blank or a line end gets a message with this cause" {
    local user cause='the user contains a quote, a blank or a line end'
    redis_use closed
    for user in '"default"' "'default'" $'\xe2\x80\x9cdefault\xe2\x80\x9d' 'default ' $'default\n' $'default\r'; do
        REDISLOCK_USER=$user REDISCLI_AUTH=open-sesame run -77 --separate-stderr lock job -- true
        assert_one_line "WRONGPASS .*$cause"
    done
    URL=redis://default%20@127.0.0.1:$(redis_port closed) run -77 --separate-stderr lock job -- true
    assert_one_line "a colon may be missing.*$cause"
    REDISLOCK_USER=other REDISCLI_AUTH=open-sesame run -77 --separate-stderr lock job -- true
    refute_line_stderr "$cause"
}

@test "a correct password may have quotes and a blank at its end" {
    PASSWORD='"quoted" '
    acl_user
    run --separate-stderr as_user lock job -- true
    assert_status 0
    assert_no_stderr
}

@test "in redis://WORD@host, WORD is a user, and a refusal names the colon but not WORD" {
    local address
    talker_start --tcp --repeat-last 'reply -ERR no user open-sesame'
    for address in "127.0.0.1:$(redis_port closed)" "${TALKER_URL#redis://}"; do
        URL=redis://open-sesame@$address run --separate-stderr lock job -- true
        assert_status 77
        assert_one_line 'a colon may be missing'
        refute_line_stderr sesame
        URL=redis://open-sesame@$address run lock --doctor
        assert_line_output '^failure .*a colon may be missing'
        [[ $output != *sesame* ]] || fail "$output"
    done
    acl_user nopass
    URL=redis://job@127.0.0.1:$(redis_port) run --separate-stderr lock job -- true
    assert_status 0
}

@test "a password of 64 KiB is sent whole, and a message says if it is too long for the server" {
    PASSWORD=$(printf %065536d 7)
    acl_user
    run --separate-stderr as_user lock job -- true
    assert_status 0
    URL=redis://127.0.0.1:$(redis_port closed) run --separate-stderr as_user lock job -- true
    assert_status 77
    assert_one_line 'the password is too long for this server'
}

cluster_works() {
    rcli cluster info | grep -q '^cluster_state:ok'
}

# Sets URL to a cluster of one node, with a user whose password `expire` removes.
use_cluster() {
    redis_use node
    wait_until 10000 cluster_works
    rcli flushall >/dev/null
    acl_user "$@"
    URL=redis+cluster://job@127.0.0.1:$(redis_port node)
    printf '%s\n' "$PASSWORD" >"$ROOM/password"
    export REDISLOCK_PASSWORD_FILE=$ROOM/password
}

expire() {
    rcli acl setuser job resetpass '>newer' >/dev/null
}

@test "in a cluster, holders and waiters keep their connections after the password has expired" {
    local rule
    for rule in +subscribe -subscribe; do
        use_cluster "$rule"
        hold holder job
        spawn waiter lock -w 60 job -- true
        wait_until 10000 queue_length_is job 1 node
        expire
        pause 1.1 # after a second, redislock verifies the node
        let_go_quiet holder
        reap_quiet waiter
        assert_no_key lock:job
    done
}

# timing: another run must start while the waiter verifies the node, before its timeout.
# bats test_tags=timing
@test "a waiter in a cluster keeps its turn while it verifies the node" {
    use_cluster
    proxy_start --tcp
    rcli set lock:job other >/dev/null # the waiter asks every second
    rcli config resetstat >/dev/null
    URL=redis+cluster://job@${PROXY_URL#redis://} spawn waiter lock -w inf job -- true
    wait_until 10000 queue_length_is job 1 node
    pause 0.2
    proxy_do hold s2c
    wait_until 10000 calls_reach unsubscribe 1
    rcli del lock:job >/dev/null
    run --separate-stderr lock job -- true
    assert_status 75
    proxy_do pass
    reap waiter
    assert_status 0
}

@test "a holder with an expired password keeps its connection while the cluster is down" {
    use_cluster
    hold holder job
    expire
    rcli acl log reset >/dev/null
    rcli cluster delslots "$(rcli cluster keyslot lock:job)" >/dev/null
    kill -TERM "$holder"
    wait_until 10000 login_was_refused
    rcli cluster addslots "$(rcli cluster keyslot lock:job)" >/dev/null
    reap holder 30000
    refute_line_stderr 'cannot release.*expire'
    wait_until 10000 cluster_works
    assert_no_key lock:job
}

login_was_refused() {
    rcli acl log | grep -qx auth
}
