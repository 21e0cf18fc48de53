#!/usr/bin/env bats
# Follows docs/setup.md on two booted Debian systems: `server` and `web`. An application's cache runs on the first, and its
# replica on the second. Each test continues where the last one ended. The suite needs root, a mirror and some minutes.

load ../lib/common
load ../lib/container
load ../lib/debian
load ../lib/page

export PAGE=docs/setup.md

setup_file() {
    common_setup_file
    ((EUID == 0)) || return 0
    install_systems >"$ROOM/log" 2>&1 || fail "$(tail -n 30 "$ROOM/log")"
    printf '%s\n' 'bind 0.0.0.0' 'protected-mode no' 'maxmemory 50mb' 'maxmemory-policy allkeys-lru' |
        tee -a "$ROOM"/{server,web}/etc/redis/redis.conf >/dev/null
    echo 'replicaof cache.internal 6379' >>"$ROOM/web/etc/redis/redis.conf"
    container_start server
    container_start web
    containers_connect server web
    container_ip server address add 10.9.0.1/24 dev eth0
    container_ip web address add 10.9.0.2/24 dev eth0
    start_application
}

teardown_file() {
    containers_end server web
    common_teardown_file
}

setup() {
    common_setup
    need_root 'to boot a system'
}

install_systems() {
    local root=$ROOM/server
    find_mirror
    debian_install "$CODENAME" "$root" &&
        enter "$root" apt-get -qq -y --no-install-recommends install systemd-sysv dbus cron &&
        enter "$root" sh -c "yes | $(example packages | grep '^apt ')" &&
        container_prepare "$root" || return
    cp -a "$root" "$ROOM/web"
    echo '127.0.1.1 cache.internal server' >>"$root/etc/hosts" # as Debian's installer writes it
    echo '10.9.0.1 cache.internal' >>"$ROOM/web/etc/hosts"
    echo server >"$root/etc/hostname"
    echo web >"$ROOM/web/etc/hostname"
}

# The application has 1000 keys, and counts orders, each with a new connection. It records all replies.
start_application() {
    on server 'seq 1000 | sed "s/.*/set session:& data/" | redis-cli >/dev/null'
    wait_until 30000 replica_has session:1000 data
    application_state >"$FILE_ROOM/application"
    on server 'systemd-run --quiet --unit application sh -c \
        "until test -e /root/stop; do redis-cli incr orders; sleep 0.05; done >/root/replies 2>&1"'
}

replica_has() { # KEY VALUE
    [[ $(on web "redis-cli get $1") == "$2" ]]
}

# Prints what a restart, a new setting, a new user or an interrupted replication would change.
application_state() {
    local name
    for name in server web; do
        on "$name" 'stat -c "%a %U %G" /etc/redis /etc/redis/redis.conf; cksum /etc/redis/redis.conf
            redis-cli config get "*" | paste - - | sort; redis-cli acl list
            redis-cli info | grep -E "^(run_id|sync_|master_link_status)"; redis-cli keys "*" | grep -vx orders | sort'
    done
}

# follow NAME SYSTEM [USER]: enters a block of the page.
follow() {
    local commands
    commands=$(example "$1") || return
    on "$2" "$commands" "${3-}"
}

copy_files_to() {
    cp "$FILE_ROOM"/server/etc/redis/redislock.{password,crt} "$FILE_ROOM/$1/root"
}

# Prints the files that the page creates on a system.
files_of() {
    on "$1" 'find /etc -path "*redislock*" -type f -printf "%p %m %u %g " -exec cksum {} \; | sort'
}

server_answers() {
    on web 'redislock --connect-timeout 1 --list' deploy >/dev/null 2>&1
}

@test "step 1 creates nothing if another program uses the port" {
    on server 'systemd-run --quiet --unit other --property Type=notify redis-server --port 6380 --save "" --supervised systemd'
    run -1 follow server server
    on server 'systemctl stop other'
    assert_output 'port 6380 is in use'
    assert_equal "$(files_of server)" ''
}

@test "step 1 starts a server, also after a first attempt has failed" {
    on server 'touch /var/lib/redis/redislock'
    run -1 follow server server
    on server 'rm /var/lib/redis/redislock'
    follow packages server
    follow server server
    follow start server
    on server 'systemctl is-active redis-server@redislock'
}

@test "step 2 does not configure a host if a file was not copied" {
    cp "$FILE_ROOM/server/etc/redis/redislock.crt" "$FILE_ROOM/web/root"
    run -1 follow host web
    on web 'test ! -e /etc/redislock.conf && test ! -e /etc/redislock.password'
}

@test "after step 2, the first job runs on one host, and the second host exits 75" {
    local name first
    for name in server web; do
        copy_files_to "$name"
        follow host "$name"
        on "$name" 'test ! -e redislock.password'
    done
    follow first-job server deploy >"$ROOM/first" 2>&1 3>&- &
    first=$!
    wait_until 20000 on web 'redislock --list | grep -q hello' deploy
    run -75 follow first-job web deploy
    assert_line_output '^ok .*logged in as cron'
    assert_line_output '^ok .*is encrypted'
    refute_line_in "$output" '^(warning|failure)'
    assert_line_output 'hello: held by .*server'
    wait "$first" || fail "$(<"$ROOM/first")"
}

@test "other users cannot read a secret, and the server refuses a client without a password" {
    on web 'useradd --create-home other'
    run -78 on web 'redislock hello -- true' other
    run -1 on server 'cat /etc/redis/redislock.password || cat /etc/redis/redis-redislock.conf' deploy
    run on web 'redis-cli -h cache.internal -p 6380 --tls --cacert /etc/redislock.crt get lock:hello'
    assert_line_output NOAUTH
}

@test "a second pass changes nothing" {
    local before
    state() { files_of server && files_of web && on server 'systemctl show -P MainPID redis-server@redislock'; }
    before=$(state)
    follow packages server
    run -1 follow server server
    assert_output 'the server is already set up'
    follow start server
    copy_files_to web
    echo 'of another server' | tee "$FILE_ROOM"/web/root/redislock.{password,crt}
    run -1 follow host web
    assert_output '/etc/redislock.conf already exists'
    assert_equal "$(state)" "$before"
}

@test "a running job and a success survive the new password of docs/servers.md" {
    local old job name folder
    old=$(<"$FILE_ROOM/server/etc/redis/redislock.password")
    on web 'redislock --once 1h done -- true' deploy
    on web "redislock long -c 'touch started; until test -e end; do sleep 0.1; done'" deploy >"$ROOM/job" 2>&1 3>&- &
    job=$!
    wait_until 20000 test -e "$FILE_ROOM/web/home/deploy/started"
    on server 'cd /etc/redis && echo NEW >redislock.password && sed -i "/^user cron/s/$/ >NEW/" redis-redislock.conf &&
        systemctl restart redis-server@redislock'
    server_answers
    for name in server web; do
        copy_files_to "$name"
        on "$name" "$(PAGE=docs/servers.md example new-password)"
        # The copy has been removed, so the same commands fail without harm, even next to another file of that name.
        for folder in /root /etc /etc/redis; do
            run -1 on "$name" "cd $folder; $(PAGE=docs/servers.md example new-password)"
        done
    done
    assert_equal "$(on server 'cat /etc/redis/redislock.password /etc/redislock.password' | xargs)" 'NEW NEW'
    on server "sed -i 's/>$old//' /etc/redis/redis-redislock.conf && systemctl restart redis-server@redislock"
    on web 'redislock --once 1h done -- false' deploy
    wait_until 20000 on web 'redislock --list | grep -q long' deploy
    touch "$FILE_ROOM/web/home/deploy/end"
    wait "$job" || fail "$(<"$ROOM/job")"
}

@test "the application's cache and its replica are unchanged, and have lost no write" {
    local orders
    on server 'touch /root/stop; while systemctl -q is-active application; do sleep 0.1; done'
    orders=$(wc -l <"$FILE_ROOM/server/root/replies")
    ((orders > 100))
    diff <(seq "$orders") "$FILE_ROOM/server/root/replies"
    assert_equal "$(on server 'redis-cli get orders')" "$orders"
    wait_until 10000 replica_has orders "$orders"
    application_state | diff "$FILE_ROOM/application" -
}

@test "after a reboot, the server waits for its address, and still has the success" {
    container_ip server address flush dev eth0
    container_reboot server
    container_reboot web
    # By default, systemd gives up after five starts.
    wait_until 60000 on server '(($(systemctl show -P NRestarts redis-server@redislock) > 5))'
    container_ip server address add 10.9.0.1/24 dev eth0
    wait_until 30000 server_answers
    on web 'redislock --once 1h done -- false' deploy
    assert_equal "$(on server 'redis-cli dbsize')" 1001
}

both_hosts_asked() {
    on web 'redislock --status nightly-report' deploy | grep -E '^  hosts' | grep server | grep -q web
}

@test "then cron runs the job of the README as an ordinary user, on one of the hosts" {
    local name line
    line=$(PAGE=README.md example crontab | sed 's/^0 2 /* * /')
    for name in server web; do
        printf '%s\n' '#!/bin/sh' 'id -un >>runs' | install -D /dev/stdin "$FILE_ROOM/$name/srv/report/report.sh"
        printf '%s\n' '#!/bin/sh' 'cat >>mail' | install /dev/stdin "$FILE_ROOM/$name/usr/sbin/sendmail"
        on "$name" 'crontab -' deploy <<<"$line"
    done
    wait_until 150000 both_hosts_asked
    wait_until 20000 on web 'redislock --status --within 1h nightly-report' deploy
    assert_equal "$(find "$FILE_ROOM"/{server,web}/home/deploy -name runs -exec cat {} +)" deploy
    assert_equal "$(find "$FILE_ROOM"/{server,web} -xdev -type f -name mail -exec cat {} +)" ''
}

@test "a host moves to an existing server without TLS, as in docs/servers.md" {
    local commands
    commands=$(example host | sed '/redislock\.crt/d; s#rediss://cache.internal:6380#redis://cache.internal:6390#')
    on server 'mkdir existing && systemd-run --quiet --unit existing --property Type=notify redis-server --port 6390 \
        --dir ~/existing --appendonly yes --requirepass other --supervised systemd'
    on server "REDISCLI_AUTH=other redis-cli -p 6390 acl setuser cron on '>ours' '~lock:*' '&lock:*' +@all"
    on web 'crontab -r' deploy
    on web 'mv /etc/redislock.conf /etc/redislock.conf.old && mv /etc/redislock.password /etc/redislock.password.old &&
        echo ours >redislock.password'
    on web "$commands"
    # The success has stayed on the old server.
    run -0 on web 'redislock --once 1h done -- echo again' deploy
    assert_output again
}
