#!/usr/bin/env bats
# The first steps of a new user, with the last commit, on a Debian that has only make and git. `make check-setup` runs this
# suite, which needs root, a mirror and some minutes. There, `make check` runs one suite, or all of them with SUITES=all.

load ../lib/common
load ../lib/debian
load ../lib/page

setup_file() {
    common_setup_file
    export BASE=$FILE_ROOM/base
    ((EUID == 0)) || return 0
    find_mirror
    debian_install "${RELEASE:-$CODENAME}" "$BASE" >"$ROOM/log" 2>&1 || fail "$(tail -n 30 "$ROOM/log")"
    SYSTEM=$BASE
    install_packages make git
    git init -q --bare --initial-branch=main "$BASE/srv/redislock.git"
    git -C "$BASE/srv/redislock.git" fetch -q "$ROOT" HEAD:main
    as_root 'useradd --create-home user && chown -R user /srv/redislock.git'
    as_user 'git clone -q file:///srv/redislock.git "my source"'
}

setup() {
    common_setup
    need_root 'to install a system in a directory'
    SYSTEM=$ROOM/system
    cp -a "$BASE" "$SYSTEM"
    services >"$ROOM/services"
}

teardown() {
    common_teardown
    rm -rf "$ROOM/system"
}

as_root() { # LINE
    enter "$SYSTEM" sh -c "$1"
}

# as_user LINE: runs LINE in the home directory, without a terminal and without a locale.
as_user() {
    enter "$SYSTEM" setsid --wait setpriv --reuid user --regid user --init-groups \
        env -i --chdir=/home/user HOME=/home/user PATH=/usr/local/bin:/usr/bin:/bin sh -c "$1"
}

install_packages() {
    as_root "apt-get -qq -y --no-install-recommends install $*" >"$ROOM/log" 2>&1 || fail "$(tail "$ROOM/log")"
}

allow_sudo() { # PASSWD|NOPASSWD
    install_packages sudo
    echo "127.0.1.1 $(hostname)" >>"$SYSTEM/etc/hosts"
    echo "user ALL=(ALL) $1: ALL" >"$SYSTEM/etc/sudoers.d/user"
    services >"$ROOM/services"
}

# Prints what systemd or sysvinit would start at the next boot.
services() {
    (cd "$SYSTEM/etc" && find systemd/system rc?.d -type l ! -name 'K*' | sort)
}

assert_system_clean() {
    services | diff "$ROOM/services" -
    [[ ! -s $SYSTEM/var/log/redis/redis-server.log ]] || fail 'the service of Redis was started'
    [[ ! -e $SYSTEM/usr/sbin/policy-rc.d ]]
    assert_equal "$(find "$SYSTEM/home/user" -user root)" ''
}

# --- make demo and make check ---

@test "for root, make demo and make check install what they need" {
    run -0 as_root 'cp -r "/home/user/my source" /root/source && cd /root/source &&
        make demo && make check TESTS=tests/cli/exit-status.bats'
    assert_line_output '^deps: installing.* redis-server'
    assert_line_output '^The demo is complete'
    assert_line_output '^Result: PASS'
    assert_system_clean
}

@test "for a user with sudo, make check installs what it needs, but make and make install do not" {
    local tests=TESTS=tests/cli/exit-status.bats
    [[ ${SUITES-} != all ]] || tests=''
    allow_sudo NOPASSWD
    run -2 as_user 'cd "my source" && { make || make install PREFIX=~/.local; }'
    assert_line_output 'run: tools/deps build'
    [[ ! -L $SYSTEM/usr/bin/cc ]]
    run -0 as_user "mv 'my source' source && cd source && nice make check $tests"
    assert_line_output '^deps: installing with sudo.* bats'
    assert_line_output '^Result: PASS'
    assert_system_clean
}

@test "without sudo, make demo prints one command, after which it works" {
    run -2 as_user 'make -C "my source" demo'
    assert_equal "$(grep -c '^    ' <<<"$output")" 1
    for _ in 1 2; do # the second time, Debian's own unit must not count as that of another Redis
        as_root "$(grep '^    ' <<<"$output")"
    done
    run -0 as_user 'make -C "my source" demo'
    assert_system_clean
}

@test "if sudo needs a password, make demo asks on a terminal, and otherwise prints one command" {
    allow_sudo PASSWD
    as_root 'echo user:secret | chpasswd'
    run -2 as_user 'make -C "my source" demo'
    assert_equal "$(grep -c '^    sudo ' <<<"$output")" 1
    run -0 as_user 'cd "my source" && {
        until grep -qsE "password for|^Script done" ../screen; do sleep 0.1; done
        echo secret
        until grep -qE "demo is complete|^Script done" ../screen; do sleep 0.1; done
    } | script --flush --return --command "make demo" ../screen'
    assert_line_output '^The demo is complete'
    assert_system_clean
}

@test "beside the directory of another Redis, make demo installs nothing, but works with a server in PATH" {
    allow_sudo NOPASSWD
    install -d -o 7999 -g 7999 -m 700 "$SYSTEM/srv/volume"
    ln -s /srv/volume "$SYSTEM/var/lib/redis"
    run -2 as_user 'make -C "my source" demo'
    assert_line_output '^deps: .*/var/lib/redis.*PATH'
    refute_line_in "$output" 'as root'
    [[ ! -L $SYSTEM/usr/bin/cc ]]
    as_root 'cd /tmp && apt-get -qq download redis-tools && dpkg -x redis-tools_*.deb /opt/redis &&
        apt-get -qq -y satisfy "$(dpkg -f redis-tools_*.deb Depends)" &&
        ln -s redis-check-rdb /opt/redis/usr/bin/redis-server'
    run -0 as_user 'PATH=/opt/redis/usr/bin:$PATH make -C "my source" demo'
    assert_line_output '^The demo is complete'
    assert_equal "$(stat -c '%u %g %a' "$SYSTEM/srv/volume")" '7999 7999 700'
}

# --- The crontab line of the README ---

# assert_cron_runs PROGRAM: deletes the source, and lets cron start the line twice, as two hosts would.
assert_cron_runs() {
    local line ahead
    line=$(PAGE=README.md example crontab | sed "s,/usr/local/bin/redislock,$1,")
    rm -r "$SYSTEM/home/user/my source" "$SYSTEM/srv/redislock.git"
    install_packages cron
    redis_start --tcp
    echo "REDISLOCK_URL=redis://127.0.0.1:$(redis_port)" >"$SYSTEM/etc/redislock.conf"
    printf '%s\n' '#!/bin/sh' 'id -un >>/tmp/runs' 'sleep 3' | install -D /dev/stdin "$SYSTEM/srv/report/report.sh"
    printf '%s\n' '#!/bin/sh' 'cat >>/tmp/mail' | install /dev/stdin "$SYSTEM/usr/sbin/sendmail"
    printf '%s\n' "$line" "$line" >"$SYSTEM/tmp/crontab"
    as_user 'crontab /tmp/crontab'
    # In this time zone, it is 2:00 in 10 to 70 seconds.
    ahead=$(((1440 + 120 - ($(date +%s) + 70) / 60 % 1440) % 1440))
    as_root "TZ=TEST-$((ahead / 60)):$((ahead % 60)) timeout 85 cron -f || [ \$? = 124 ]"
    assert_equal "$(<"$SYSTEM/tmp/runs")" user
    [[ ! -e $SYSTEM/tmp/mail ]] || fail "$(<"$SYSTEM/tmp/mail")"
    as_user "$1 --status --within 1h nightly-report"
    run -0 as_user "$1 --status nightly-report"
    assert_line_output 'already done'
}

@test "cron runs the job of the README once, with the package from make deb" {
    allow_sudo NOPASSWD
    as_user 'cd "my source" && make deb' >"$ROOM/make.err" 2>&1
    as_user 'sudo apt-get -qq -y install ./"my source"/build/deb/redislock_*.deb'
    assert_system_clean
    assert_cron_runs /usr/bin/redislock
}

@test "cron runs the job of the README once, with the program from make install" {
    allow_sudo NOPASSWD
    run -0 as_user 'cd "my source" && make deps && make && sudo make install'
    assert_system_clean
    assert_cron_runs /usr/local/bin/redislock
}
