#!/usr/bin/env bats
# Follows docs/setup.md on a booted Debian 13, where an application uses Valkey. The server has no name in DNS, and runs
# jobs itself. Each test continues where the last one ended. The suite needs root, a mirror and some minutes.

load ../lib/common
load ../lib/container
load ../lib/debian
load ../lib/page

export PAGE=docs/setup.md

setup_file() {
    common_setup_file
    ((EUID == 0)) || return 0
    install_system >"$ROOM/log" 2>&1 || fail "$(tail -n 30 "$ROOM/log")"
    container_start server
    container_ip server address add 10.9.0.1/32 dev lo
    on server 'valkey-cli set session data && valkey-cli save'
}

teardown_file() {
    containers_end server
    common_teardown_file
}

setup() {
    common_setup
    need_root 'to boot a system'
}

# The booted system cannot reach the mirror, so apt keeps the packages that it will need there.
install_system() {
    local root=$ROOM/server
    debian_install trixie "$root" &&
        enter "$root" apt-get -qq -y --no-install-recommends install systemd-sysv dbus valkey-server &&
        container_prepare "$root" || return
    printf '%s\n' 'APT::Get::Assume-Yes "true";' 'Binary::apt::APT::Keep-Downloaded-Packages "true";' \
        >"$root/etc/apt/apt.conf.d/90offline"
    enter "$root" sh -c "$(example packages | grep '^apt ') --download-only"
}

# follow NAME [USER]: enters a block of the page, with the server's address as its name.
follow() {
    local commands
    commands=$(example "$1") || return
    on server "${commands//cache.internal/10.9.0.1}" "${2-}"
}

server_pid() {
    on server 'systemctl show -P MainPID redis-server@redislock'
}

# Either server can get the port at boot, so the application's key alone would not prove anything.
assert_application_has_its_port() {
    assert_equal "$(on server 'valkey-cli get session')" data
    assert_equal "$(on server 'systemctl show -P ActiveState -P NRestarts redis-server' | sort | xargs)" '0 inactive'
}

@test "step 1 starts the dedicated server, and no other" {
    follow packages
    follow server
    follow start
    on server 'systemctl is-active redis-server@redislock'
    assert_application_has_its_port
}

@test "step 2 keeps the server's password file if it is entered in /etc/redis" {
    on server 'cp /etc/redis/redislock.password /etc/redis/redislock.crt .'
    on server "cd /etc/redis && $(example host | sed s/cache.internal/10.9.0.1/)"
    on server 'cmp /etc/redis/redislock.password /etc/redislock.password && test ! -e redislock.password'
}

@test "the server runs a job, and accepts the certificate for its address" {
    run -0 on server "$(example first-job | sed 's/sleep 30/echo ran/')" deploy
    assert_line_output '^ok .*is encrypted'
    refute_line_in "$output" '^(warning|failure)'
    assert_line_output '^ran$'
    on server 'redislock --once 1h done -- true' deploy
}

@test "a second user can use redislock after one command" {
    local command
    on server 'useradd --create-home monitor'
    run -78 on server 'redislock --list' monitor
    command=$(inline_example usermod)
    on server "${command/USER/monitor}"
    on server 'redislock --status --within 1h done && redislock second -- true' monitor
}

@test "an upgrade of the package neither restarts the dedicated server nor starts another" {
    local before
    before=$(server_pid)
    on server 'apt install --reinstall redis-server redis-tools'
    assert_equal "$(server_pid)" "$before"
    assert_application_has_its_port
}

@test "after each reboot, the application has its key, and the job its success" {
    for _ in 1 2; do
        container_reboot server
        assert_application_has_its_port
        on server 'redislock --once 1h done -- false' deploy
    done
}

@test "the server also starts from a unit without --supervised, like that of redis.io's package" {
    local unit=systemd/system/redis-server@.service
    on server "grep -q -e '--supervised systemd' /lib/$unit &&
        sed 's/ --supervised systemd//; /^Type=notify/a TimeoutStartSec=20' /lib/$unit >/etc/$unit"
    on server 'systemctl daemon-reload && systemctl restart redis-server@redislock'
    on server 'redislock --once 1h done -- false' deploy
}

@test "Debian's server can be enabled later" {
    local command
    command=$(inline_example 'systemctl unmask')
    on server 'systemctl stop valkey-server'
    on server "$command"
    assert_equal "$(on server 'systemctl is-enabled redis-server && redis-cli dbsize' | xargs)" 'enabled 0'
}

@test "after apt remove, step 1 stops, and its lines without the check bring back only the dedicated server" {
    on server 'systemctl stop redis-server@redislock && apt remove redis-server redis-tools && systemctl start valkey-server'
    # the removal on Debian 11 also does this
    on server 'DPKG_MAINTSCRIPT_PACKAGE=redis-server deb-systemd-helper mask redis-server.service && systemctl daemon-reload'
    run -1 follow packages
    assert_line_output '^stop: '
    on server "$(example packages | grep -E '^(rm|systemctl|apt) ')"
    container_reboot server
    assert_application_has_its_port
    on server 'redislock --once 1h done -- false' deploy
}
