#!/usr/bin/env bats
# redislock with Kvrocks, which refuses SUBSCRIBE in transactions and PUBSUB in scripts, and has no ACL users. Debian has
# no package, so this suite installs the one of conda-forge in build/servers, if the host has micromamba.

load ../lib/common
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/trouble
load ../lib/listeners

setup_file() {
    common_setup_file
    local folder=$ROOT/build/servers/kvrocks
    export KVROCKS=$folder/bin/kvrocks
    [[ -x $KVROCKS ]] || micromamba create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge \
        kvrocks >"$ROOM/install.log" 2>&1 || true
}

setup() {
    common_setup
    [[ -x $KVROCKS ]] || skip 'optional: needs Kvrocks, which micromamba installs'
    kvrocks --unixsocket "$ROOM/sock"
    export SOCK=$ROOM/sock
}

# kvrocks OPTION...: starts a server.
kvrocks() {
    local folder
    folder=$(mktemp -d "$ROOM/kvrocks.XXXX")
    spawn server "$KVROCKS" --dir "$folder" --log-level error "$@"
    wait_until 10000 test -S "$ROOM/sock"
}

@test "exclusive and shared locks, slots and tokens work with Kvrocks" {
    local holder
    every_mode_works
    hold holder -t "$(lease 3000)" --status-fd 5 job 5>"$ROOM/holder.events"
    run --separate-stderr lock job -- touch "$ROOM/ran"
    assert_status 75
    assert_one_line "held by $(hostname)"
    one_more_renewal holder
    let_go_quiet holder
    run --separate-stderr lock --acquire job
    assert_status 0
    lock --release job "$output"
    assert_free job
    [[ ! -e $ROOM/ran ]]
}

@test "waiters poll Kvrocks, and get the lock in the order of their arrival" {
    local holder one two
    hold holder job
    queue_up one -v job
    queue_up two job
    let_go_quiet holder
    reap one
    assert_line_stderr 'waiting by polling: .*SUBSCRIBE inside MULTI is not allowed'
    reap_quiet two
    assert_served one two
}

@test "with --once, waiters and later runs do not repeat a successful job" {
    local holder one
    spawn holder lock --once 1h job -c 'until [ -e "$ROOM/go" ]; do sleep 0.02; done'
    wait_until 5000 key_exists lock:job
    queue_up one --once 1h job
    touch "$ROOM/go"
    reap_quiet holder
    reap_quiet one
    run --separate-stderr lock --once 1h job -- touch "$ROOM/order"
    assert_status 0
    [[ ! -e $ROOM/order ]]
}

@test "after a flush, a new run wakes the holder, and --unlock stops it at once" {
    hold holder -t 10m job
    await_channel
    rcli flushall
    assert_refused
    await_channel
    lock --unlock --force job
    reap holder
    assert_status 79
}

await_channel() {
    wait_until 10000 eval '[[ $(rcli pubsub channels) == "$HOLDERS_CHANNEL" ]]'
}

@test "--doctor names Kvrocks and reports that waiters poll" {
    run --separate-stderr lock --doctor
    assert_status 0
    assert_line_output '^ok +Kvrocks [0-9.]+, compatible with Redis'
    assert_line_output '^warning +waiters poll, because the server refuses'
    assert_line_output '^ok +a new run can wake a holder'
    assert_line_output '^ok +a shared lock can be acquired'
}

@test "if Kvrocks refuses the password or the user, redislock exits 77" {
    local port url
    free_port port
    kvrocks --bind 127.0.0.1 --port "$port" --requirepass secret
    url=redis://127.0.0.1:$port
    URL=$url REDISCLI_AUTH=secret wait_until 10000 lock job true
    URL=$url REDISCLI_AUTH=wrong run --separate-stderr lock job -- true
    assert_status 77
    assert_one_line 'ERR Invalid password; check --user, --password-file'
    URL=$url REDISCLI_AUTH=secret run --separate-stderr lock --user cron job -- true
    assert_status 77
    URL=$url REDISCLI_AUTH=secret run --separate-stderr lock --user cron --doctor
    assert_status 77
    assert_line_output '^failure .*; remove --user, because this server only has a password'
}
