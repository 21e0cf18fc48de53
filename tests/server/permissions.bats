#!/usr/bin/env bats
# Logins and permissions. If the server refuses a login or a command, redislock exits 77 with one message, leaves no
# lock behind, and never prints a secret.
#
# no-tsan, no-static: it tests the meaning of replies, which does not depend on threads or on linking.
# bats file_tags=no-tsan,no-static

load ../lib/common
load ../lib/locks
load ../lib/trouble

# refused_without RULE...: asserts that a user with these rules is refused and leaves no lock.
refused_without() {
    rcli flushall >/dev/null
    acl_user "$@"
    run --separate-stderr as_user lock --connect-timeout 30 job -- touch "$ROOM/ran"
    assert_status 77
    assert_no_output
    assert_one_line "^redislock: job: unix://$SOCK: [^;]+; check --user, --password-file and the"
    [[ ! -e $ROOM/ran ]]
    assert_free job
}

# redisson#5439, conductor#665, redis#12418
@test "a user who may not run scripts is refused with the status 77" {
    redis_start
    refused_without -evalsha
    assert_one_line "NOPERM.*'evalsha'"
    refused_without -eval # needed, because the server has not cached the script
    assert_one_line "NOPERM.*'eval'"
    refused_without -eval -evalsha
    assert_one_line "NOPERM.*'evalsha'"
    assert_no_keys_left
    refused_without -@scripting
}

# aspnetcore-redis-rate-limiting#154, otovo/redis-rate-limiters#11, redisson#2734, node-redlock#287
@test "EVAL is not needed for scripts that the server has cached" {
    redis_start
    run --separate-stderr lock job -- true
    acl_user -eval
    run --separate-stderr as_user lock job -- echo ran
    assert_status 0
    assert_output ran
    assert_no_stderr
    assert_free job
}

# redisson#5439, conductor#665, redis#12418
@test "a user without one of the commands that the scripts need is refused and leaves no lock" {
    redis_start
    local command
    for command in get set hset hget exists pexpire del; do
        refused_without "-$command"
    done
    refused_without -@write
}

# redisson#5439, conductor#665, redis#12418
@test "a user without access to both keys of the lock is refused" {
    redis_start
    refused_without resetkeys '~other:*'
    refused_without resetkeys '~lock:job' # but not the state hash
    refused_without resetkeys '%R~lock:*'
}

# Redis 7.0 does not name the user in its errors, but Valkey does.
@test "the name of a user is not taken for the code of an error" {
    redis_start
    rcli set lock:job other px 60000
    local row user command expected
    for row in 'READONLY evalsha 77' 'READONLY get 77' 'READONLY hincrby 75' 'WRONGTYPE get 77'; do
        read -r user command expected <<<"$row"
        rcli acl setuser "$user" reset on '>sesame' '~*' +@all "-$command"
        REDISCLI_AUTH=sesame run lock --user "$user" --connect-timeout 5 --on-error run job -- true
        assert_status "$expected"
    done
}

# aspnetcore-redis-rate-limiting#154, otovo/redis-rate-limiters#11, redisson#2734, node-redlock#287
@test "TIME, TYPE, PTTL, HINCRBY, CONFIG, INFO, CLIENT and channels may be refused" {
    redis_start
    acl_user -time -type -pttl -hincrby -config -info -client -role -hello resetchannels
    run --separate-stderr as_user lock -t 2 job -- "$WITNESS" --sleep 1200
    assert_status 0
    assert_no_stderr
    assert_free job
    rcli set lock:job other px 60000
    run --separate-stderr as_user lock job -- touch "$ROOM/ran"
    assert_status 75
    assert_one_line 'held by another program'
    [[ ! -e $ROOM/ran ]]
}

# aspnetcore-redis-rate-limiting#154, otovo/redis-rate-limiters#11, redisson#2734, node-redlock#287
@test "without TIME, fencing tokens increase with the clock of this host, but a shared lock is refused" {
    redis_start
    acl_user -time
    run as_user lock job -- sh -c 'echo $REDISLOCK_FENCE'
    local first=$output
    assert_between "$first" $((($(date +%s) - 3600) * 1000)) 9999999999999
    run as_user lock job -- sh -c 'echo $REDISLOCK_FENCE'
    assert_between "$output" $((first + 1)) 9999999999999
    run --separate-stderr as_user lock -s job -- touch "$ROOM/ran"
    assert_status 77
    assert_one_line TIME
    [[ ! -e $ROOM/ran ]]
}

@test "if a permission is removed for a while, redislock repeats the renewal until it succeeds" {
    redis_start
    acl_user
    as_user hold job -v -t 6 job
    rcli acl setuser job -pexpire
    fails_to_extend job "unix://$SOCK: "
    local before
    before=$(calls pexpire)
    rcli acl setuser job +pexpire
    wait_until 5000 calls_reach pexpire $((before + 1))
    let_go job
    assert_status 0
    assert_no_key lock:job
}

@test "if redislock may not release the lock, it reports this and exits with the status of the command" {
    redis_start
    acl_user
    as_user spawn job lock -t 3 job -- sh -c \
        'echo started; until [ -e "$0" ]; do sleep 0.02; done; exit 5' "$ROOM/go"
    wait_for_line "$ROOM/job.out" started
    rcli acl setuser job -del
    touch "$ROOM/go"
    reap job
    assert_status 5
    assert_one_line "cannot release the lock: unix://$SOCK: .*it will expire"
    wait_until 5000 key_absent lock:job
}

@test "a missing password ends a wait immediately with 77, and never runs the command without a lock" {
    redis_start --requirepass "$PASSWORD"
    run --separate-stderr lock -w 20s job -- touch "$ROOM/ran"
    assert_status 77
    assert_one_line "^redislock: job: unix://$SOCK: NOAUTH "
    run --separate-stderr lock -w 20s --on-error run job -- touch "$ROOM/ran"
    assert_status 77
    [[ ! -e $ROOM/ran ]]
}

@test "a waiter keeps its turn if the password is changed on the server before it is changed in the file" {
    redis_start
    local user=('~*' '&*' +@all on)
    rcli acl setuser cron "${user[@]}" '>old' >/dev/null
    (umask 077 && echo old >"$ROOM/password")
    hold holder job
    spawn waiter lock -w inf --user cron --password-file "$ROOM/password" job -- echo turn
    wait_until 5000 queue_length_is job 1
    rcli acl deluser cron >/dev/null # also closes its connections
    rcli acl setuser cron "${user[@]}" '>new' >/dev/null
    wait_until 10000 eval '[[ $(rcli acl log) == *auth* ]]'
    pause 0.5
    echo new >"$ROOM/password"
    let_go_quiet holder
    reap waiter 20000
    assert_status 0
    assert_output turn
    assert_no_stderr
}

@test "a waiter whose login is refused for longer than --connect-timeout exits 77, also with --on-error skip" {
    redis_start
    rcli acl setuser cron '~*' '&*' +@all on '>secret' >/dev/null
    hold holder job
    REDISCLI_AUTH=secret spawn waiter lock -w inf --connect-timeout 2 --on-error skip --user cron job -- true
    wait_until 5000 queue_length_is job 1
    rcli acl deluser cron >/dev/null # also closes its connections
    reap waiter 20000
    assert_status 77
    assert_one_line 'WRONGPASS .*; check --user'
    let_go_quiet holder
}

@test "a refused login does not lead to --on-error, even if the server then goes away" {
    redis_start
    rcli acl setuser cron '~*' '&*' +@all on '>secret' >/dev/null
    rcli set lock:job other px 60000 >/dev/null
    REDISCLI_AUTH=secret spawn waiter lock -v -w inf --connect-timeout 2 --on-error skip --user cron job -- true
    wait_until 5000 queue_length_is job 1
    rcli acl deluser cron >/dev/null
    wait_for_line "$ROOM/waiter.err" 'WRONGPASS'
    redis_stop
    reap waiter 20000
    assert_status 77
}

@test "a password file that cannot be read to its end does not delay a run beyond its lease" {
    redis_start --requirepass old
    printf 'old\n' >"$ROOM/password"
    hold job -t "$(lease 3000)" --password-file "$ROOM/password" job
    rm "$ROOM/password"
    mkfifo "$ROOM/password"
    exec 8<>"$ROOM/password"
    rcli -a old --no-auth-warning config set requirepass new
    rcli -a new --no-auth-warning client kill user default skipme yes
    kill -TERM "$job"
    reap job 30000
    assert_status 0
    assert_line_stderr 'cannot release the lock: .*WRONGPASS'
}

# redis#12231, librdb#87, bitnami/charts#25163
@test "messages never contain a password or a token, whatever the server replies" {
    redis_start --tcp
    redis_start strange --rename-command AUTH ''
    redis_start stranger --rename-command EVALSHA ''
    talker_start --repeat-last 'garbage 100'
    proxy_start
    proxy_do cut-after 0
    local url
    printf 'sesame-4711\n' >"$ROOM/password"
    for url in "unix://$SOCK" "unix://$(redis_sock strange)" "unix://$(redis_sock stranger)" \
        "$TALKER_URL" "$PROXY_URL" "unix://$ROOM/nothing" "redis://:sesame-4711@127.0.0.1:1" \
        "redis://job:sesame-4711@127.0.0.1:$(redis_port)" "redis://:sesame-4711@[::1:1/x" \
        "rodis://job:sesame-4711@127.0.0.1"; do
        REDISLOCK_URL=$url REDISLOCK_USER=job run --separate-stderr "$REDISLOCK_BIN" -v \
            --connect-timeout 0.1 --password-file "$ROOM/password" --status-fd 1 job -- \
            touch "$ROOM/ran"
        assert_between "$status" 64 78
        refute_line_stderr '4711'
        [[ -n $stderr && $output != *4711* ]]
        refute_line_stderr '[0-9a-f]{33}' # a token, or most of it
    done
    [[ ! -e $ROOM/ran ]]
}
