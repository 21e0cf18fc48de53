#!/usr/bin/env bats
# redislock with the oldest supported server, Redis 6.0 of Debian 11, and the ACL that the manual gives for it.

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/trouble
load ../lib/page
load ../lib/servers

setup_file() {
    common_setup_file
    REDIS_SERVER=$(LC_ALL=C "$ROOT/tests/tools/debian-server" bullseye redis-server 2>"$ROOM/install.log") || true
    export REDIS_SERVER
}

setup() {
    local rules
    common_setup
    ! grep -q 'does not have a Release file' "$FILE_ROOM/install.log" || skip 'optional: the mirror lacks Debian 11'
    [[ -n $REDIS_SERVER ]] || skip_or_fail "cannot install Redis 6.0: $(tail -n 1 "$FILE_ROOM/install.log")"
    redis_start
    read -ra rules <<<"$(sed -n '/^ACL SETUSER/,/^\.Ed/p' "$ROOT/man/redislock-admin.8" |
        sed '$d; s/resetchannels &lock:\*//' | xargs)"
    assert_equal "$(rcli "${rules[@]}")" OK
    echo PASSWORD >"$ROOM/password"
    export REDISLOCK_USER=cron REDISLOCK_PASSWORD_FILE=$ROOM/password
}

@test "exclusive and shared locks, slots and tokens work with Redis 6.0" {
    local token
    every_mode_works
    token=$(lock --acquire job)
    lock --extend job "$token"
    lock --release job "$token"
    assert_free job
}

@test "waiters listen, and get the lock in the order of their arrival" {
    local holder one two
    hold holder job
    queue_up one job
    queue_up two job
    all_listen 2
    let_go_quiet holder
    reap_all one two
    assert_served one two
}

@test "a holder restores its deleted key" {
    hold holder -t "$(lease 3000)" job
    rcli del lock:job >/dev/null
    wait_until 10000 key_exists lock:job
    let_go holder
    assert_status 0
}

@test "--once does not repeat a success, and the history has all runs" {
    run lock job -c 'exit 3'
    assert_status 3
    lock --once 1h job -c 'exit 0'
    lock --once 1h job -c 'exit 4'
    assert_equal "$(lock --list --json | jq -c 'map(.name)')" '["job"]'
    assert_equal "$(lock --status --json job | jq -c '[.. | .history? // empty | .[].status]')" '[0,3]'
}

@test "--pause, --resume and --unlock work" {
    lock --acquire job
    lock --pause 1h job
    lock --unlock --force job
    run lock job -- true
    assert_status 75
    lock --resume job
    lock job -- true
}

@test "errors inside a script have their usual status" {
    rcli acl setuser cron -set >/dev/null
    run lock job -- true
    assert_status 77
    rcli acl setuser cron +set >/dev/null
    rcli config set maxmemory 1 >/dev/null
    run --separate-stderr lock --connect-timeout 1 job -- true
    assert_status 69
    assert_one_line OOM
}

@test "--doctor accepts Redis 6.0" {
    rcli acl setuser cron +ping +info '+acl|whoami' >/dev/null
    run --separate-stderr lock --doctor
    assert_status 0
    assert_line_output '^ok +Redis 6\.0\.'
}

@test "Redis 6.0 starts with the configuration of docs/setup.md, without the channels" {
    local port server
    free_port port
    PAGE=docs/setup.md example server | sed -E "s/resetchannels &lock:\*//; s/ 10\.9\.0\.1//; s/6380/$port/
        s/cache\.internal/localhost/; s#/(etc|var/lib)/redis#$ROOM#; s/ -[og] redis//g; /^chown/d" | sh
    spawn server "$REDIS_SERVER" "$ROOM/redis-redislock.conf"
    URL=rediss://localhost:$port lock --cacert "$ROOM/redislock.crt" --password-file "$ROOM/redislock.password" \
        -w 10 job -- true
}
