#!/usr/bin/env bats
# Runs the units of redislock-recipes(7) with systemd, in a separate manager with its own namespaces and control
# groups. Only the paths, the user and the group are replaced. The configuration file is that of a host in docs/setup.md.

load ../lib/common
load ../lib/locks
load ../lib/page

setup_file() {
    common_setup_file
    redis_start main --tcp
    rcli acl setuser cron on '>secret' '~lock:*' '&lock:*' +@all
    mkdir "$ROOM/units" "$ROOM/bin"
    export UNITS=$ROOM/units GROUP_NAME=redislock-test.$$.$RANDOM
    cp "$REDISLOCK_BIN" "$ROOM/bin/redislock"
    echo secret >"$ROOM/password"
    chmod 640 "$ROOM/password"
    printf '%s\n' "REDISLOCK_URL=redis://127.0.0.1:$(redis_port)" REDISLOCK_USER=cron >"$ROOM/server.conf"
    echo "REDISLOCK_PASSWORD_FILE=$ROOM/password" | cat "$ROOM/server.conf" - >"$ROOM/redislock.conf"
    manager_start
}

teardown_file() {
    ROOM=$FILE_ROOM
    processes_end
    local folder
    for folder in /sys/fs/cgroup/{systemd,unified,}/"$GROUP_NAME"; do
        [[ ! -d $folder ]] || wait_until 5000 find "$folder" -depth -type d -exec rmdir {} +
    done
    common_teardown_file
}

# Starts a manager like that of a user, so that no machine must be booted. It has its own /run, and a file as
# /dev/console. MANAGER is a process in its namespaces, or empty if it cannot be started.
manager_start() {
    export MANAGER=
    [[ $(id -u) == 0 && -x /lib/systemd/systemd ]] || return 0
    : >"$ROOM/console"
    # The jobs run as the user daemon.
    chgrp daemon "$ROOM/password"
    chmod o+x "$BATS_RUN_TMPDIR" "$ROOM"
    spawn inside unshare --mount --pid --fork --kill-child --mount-proc bash -c '
        set -e
        for folder in /sys/fs/cgroup/systemd /sys/fs/cgroup/unified /sys/fs/cgroup; do
            [[ -e $folder/cgroup.procs ]] || continue
            mkdir "$folder/$GROUP_NAME"
            echo $$ >"$folder/$GROUP_NAME/cgroup.procs"
        done
        [[ ! -e /dev/console ]] || mount --bind "$ROOM/console" /dev/console
        mount -t tmpfs tmpfs /run
        mount --make-shared /run # as on a booted host, because credentials are mounted there
        mkdir -p /run/systemd/system /run/user/0
        env -i PATH=/usr/bin:/bin HOME="$ROOM" XDG_RUNTIME_DIR=/run/user/0 SYSTEMD_LOG_LEVEL=info \
            SYSTEMD_UNIT_PATH="$UNITS" REDISLOCKTEST_ROOM="$ROOM" REDISLOCK_CONFIG="$ROOM/redislock.conf" \
            /lib/systemd/systemd --user --unit=basic.target &
        wait'
    printf '[Unit]\nDescription=Nothing\n' >"$UNITS/basic.target"
    wait_until 5000 pgrep -P "$inside" bash || return 0
    MANAGER=$(pgrep -P "$inside" bash)
    # Before any unit was started, the manager reports "running" or "starting".
    wait_until 20000 sd list-units || MANAGER=
}

# sd ARG...: runs systemctl for this manager.
sd() {
    nsenter -t "$MANAGER" -m -p -- env -i PATH=/usr/bin:/bin XDG_RUNTIME_DIR=/run/user/0 \
        timeout -k 1 20 systemctl --user --no-pager "$@"
}

# is PROPERTY VALUE [UNIT]: for wait_until.
is() {
    [[ $(sd show -P "$1" "${3:-nightly-report.service}") == "$2" ]]
}

setup() {
    common_setup
    redis_use main
    HOME_DIR=$ROOM/home
    mkdir "$HOME_DIR"
    [[ -n $MANAGER ]] || skip_or_fail "no systemd can be started here: $(cat "$FILE_ROOM/inside.err")"
    chmod o+x "$ROOM"
    chown daemon "$HOME_DIR"
    unit nightly-report.service
    unit nightly-report.timer
    # There is no journal for this manager.
    mkdir "$UNITS/nightly-report.service.d"
    printf '[Service]\nStandardError=append:%s\n' "$ROOM/journal" >"$UNITS/nightly-report.service.d/output.conf"
    # The report records its start and each SIGTERM, and runs until the file `end` exists.
    printf '%s\n' '#!/bin/bash' "cd '$HOME_DIR'" 'trap "echo TERM >>terms" TERM' 'pwd >>ran' \
        'until [[ -e end ]]; do sleep 0.05; done' >"$HOME_DIR/report.sh"
    chmod +x "$HOME_DIR/report.sh"
    sd daemon-reload
    sd reset-failed
    sd start nightly-report.timer # as on a host; without it, systemd unloads the service
    rcli flushall >/dev/null
}

teardown() {
    if [[ -n $MANAGER ]]; then
        sd kill -s KILL nightly-report.service 2>/dev/null || true
        sd stop nightly-report.timer
        [[ ! -e $UNITS/leader.service ]] || sd stop leader.service
    fi
    rm -rf "${UNITS:?}"/{nightly-report,leader}.service*
    common_teardown
}

# unit NAME: installs the example NAME of the page as a unit. Its first line contains its path.
unit() {
    local file
    file=$(example "$1" | sed -nE '1s|^# /etc/systemd/system/||p')
    [[ -n $file ]] || fail "$1 does not contain its path"
    mkdir -p "$(dirname "$UNITS/$file")"
    example_to "$UNITS/$file" "$1"
    ROOM=$FILE_ROOM here "$UNITS/$file"
    sed -i "s#cd /run#cd $HOME_DIR#; s/^User=deploy/User=daemon/; s/^Group=redislock/Group=daemon/" "$UNITS/$file"
}

# change REGEX REPLACEMENT: changes a line of the service.
change() {
    grep -qE "$1" "$UNITS/nightly-report.service" || fail "the service has no $1"
    sed -i -E "s#$1#$2#" "$UNITS/nightly-report.service"
    sd daemon-reload
}

started() {
    sd start --no-block nightly-report.service
    wait_until 20000 test -s "$HOME_DIR/ran" || fail "it does not start: $(tail -n 5 "$ROOM/journal" "$FILE_ROOM/console")"
}

ended() {
    wait_until 20000 is ActiveState "${1:-inactive}"
}

@test "systemd accepts all units of redislock-recipes(7) without a message" {
    unit leader.service
    run systemd-analyze verify "$UNITS/nightly-report.service" "$UNITS/nightly-report.timer" "$UNITS/leader.service"
    assert_status 0
    # systemd-analyze also checks other units, whose messages do not matter here.
    if grep -E 'nightly-report|leader' <<<"$output"; then
        fail 'systemd-analyze has found a mistake'
    fi
    # It must find these mistakes.
    change '^KillMode=.*' KillMode=sometimes
    change '^ExecStart=[^ ]*' ExecStart=/nowhere
    run systemd-analyze verify "$UNITS/nightly-report.service"
    assert_line_output 'nightly-report.*kill mode'
    assert_line_output 'nightly-report.*/nowhere'
    rm "$UNITS/leader.service"
}

@test "the service logs in with the configuration file, runs its job with the lock as its user, and releases the lock" {
    started
    assert_equal "$(cat "$HOME_DIR/ran")" "$HOME_DIR"
    assert_equal "$(holder_field command lock:nightly-report)" report.sh
    rcli client list | grep -q ' user=cron ' || fail "$(rcli client list)"
    assert_equal "$(stat -c %U "$HOME_DIR/ran")" daemon
    run strings -a "/proc/$(holder_pid)/environ"
    [[ $output != *secret* ]]
    : >"$HOME_DIR/end"
    ended
    is Result success
    assert_no_key lock:nightly-report
}

@test "a service without a password file logs in with its credential" {
    change '^KillMode=.*' "&\nEnvironment=REDISLOCK_CONFIG=$FILE_ROOM/server.conf"
    change '^KillMode=.*' "&\nLoadCredential=redislock-password:$FILE_ROOM/password"
    started
    rcli client list | grep -q ' user=cron ' || fail "$(rcli client list)"
}

# Prints the PID of the job outside of the namespace.
holder_pid() {
    pgrep -f "$HOME_DIR/report.sh" | tail -n 1
}

@test "the service succeeds without running the job if another host has done it" {
    lock --once 6h nightly-report -- true
    sd start nightly-report.service
    is Result success
    ended
    [[ ! -e $HOME_DIR/ran ]]
}

@test "a second ExecStart= with the same lock name is skipped silently, and one without redislock runs again" {
    printf '%s\n' '#!/bin/sh' 'echo "$1" >>ran' >"$HOME_DIR/report.sh"
    change '^ExecStart=.*' "& first\n& second\nExecStart=$HOME_DIR/report.sh unlocked"
    sd start nightly-report.service
    assert_equal "$(xargs <"$HOME_DIR/ran")" 'first unlocked'
    sd start nightly-report.service # as on the next host
    assert_equal "$(xargs <"$HOME_DIR/ran")" 'first unlocked unlocked'
    assert_equal "$(<"$ROOM/journal")" ''
    run -0 lock --status --within 1h nightly-report
}

@test "a server that does not answer is a failure of the service" {
    change '^KillMode=.*' '&\nEnvironment=REDISLOCK_URL=unix:///nowhere REDISLOCK_CONNECT_TIMEOUT=50ms'
    run sd start nightly-report.service
    assert_status 1
    is ExecMainStatus 69
    is Result exit-code
}

@test "a stop sends SIGTERM to the job once, waits for its end, and releases the lock after a minute" {
    started
    sd stop --no-block nightly-report.service
    wait_until 20000 test -s "$HOME_DIR/terms"
    assert_key lock:nightly-report
    : >"$HOME_DIR/end"
    ended
    assert_equal "$(cat "$HOME_DIR/terms")" TERM
    assert_equal "$(holder_field kind lock:nightly-report)" residue
}

@test "a service that is not of the type oneshot has not failed if SIGTERM ends its job" {
    change '^Type=.*' Type=simple
    printf '%s\n' '#!/bin/sh' "echo >'$HOME_DIR/ran'" 'exec sleep 99' >"$HOME_DIR/report.sh"
    started
    sd stop nightly-report.service
    is ActiveState inactive
}

@test "a stop that takes too long kills all processes, and the lock is kept until it expires" {
    change '^TimeoutStopSec=.*' TimeoutStopSec=1s
    started
    sd stop nightly-report.service
    ended failed
    is Result timeout
    assert_equal "$(cat "$HOME_DIR/terms")" TERM
    assert_between "$(rcli pttl lock:nightly-report)" 1 60000
    rcli del lock:nightly-report
}

# run_script NAME: lets the service run this script of the page instead of redislock.
run_script() {
    example_to "$HOME_DIR/script" "$1"
    printf '#!/bin/sh\n' >"$HOME_DIR/collect.sh"
    chmod +x "$HOME_DIR/collect.sh"
    ln "$HOME_DIR/report.sh" "$HOME_DIR/publish.sh"
    change '^ExecStart=.*' "Environment=PATH=$FILE_ROOM/bin:/usr/bin:/bin\nExecStart=$HOME_DIR/script"
}

@test "with KillMode=mixed, systemd kills a slow background process of --attach, and the lock stays held" {
    run_script attach
    started
    pgrep --ns "$MANAGER" --nslist pid -u daemon redislock | xargs kill -STOP
    : >"$HOME_DIR/end"
    ended
    assert_between "$(rcli pttl lock:export)" 1 60000
}

@test "with the default KillMode, a script with --attach keeps its lock while it cleans up after a stop" {
    run_script attach
    sed -i '2a trap : TERM' "$HOME_DIR/script"
    change '^KillMode=.*' ''
    started
    sd stop --no-block nightly-report.service
    wait_until 20000 test -s "$HOME_DIR/terms"
    run -75 lock -w 0.5 export -- true
    : >"$HOME_DIR/end"
    ended
    assert_no_key lock:export
}

@test "with the default KillMode, the lock of a script with --attach is released" {
    run_script attach
    change '^KillMode=.*' ''
    started
    assert_key lock:export
    : >"$HOME_DIR/end"
    ended
    is Result success
    assert_no_key lock:export
}

@test "with KillMode=mixed, the lock of a script that lets redislock run it is released" {
    run_script restart
    started
    assert_key lock:export
    : >"$HOME_DIR/end"
    ended
    is Result success
    assert_no_key lock:export
}

# leader LINE...: installs leader.service, with these lines as leader.sh.
leader() {
    unit leader.service
    printf '%s\n' '#!/bin/sh' "cd '$HOME_DIR'" "$@" >"$HOME_DIR/leader.sh"
    chmod +x "$HOME_DIR/leader.sh"
    sd daemon-reload
}

@test "systemd stops the leader before the network" {
    leader
    [[ $(sd show -P After leader.service) == *network-online.target* ]]
    [[ $(sd show -P Wants leader.service) == *network-online.target* ]]
}

@test "systemd starts a failed leader so slowly that it never gives up" {
    leader 'echo failed >>ran' 'exit 1'
    sd start leader.service
    wait_until 20000 is NRestarts 1 leader.service
    local delay interval
    delay=$(sd show -P RestartUSec leader.service)
    interval=$(sd show -P StartLimitIntervalUSec leader.service)
    ((${delay%s} * $(sd show -P StartLimitBurst leader.service) > ${interval%s}))
}

@test "a stop lets a leader clean up that would report its MAINPID, and releases the lock" {
    leader '[ -z "$NOTIFY_SOCKET" ] || systemd-notify --ready --pid=$$' 'trap "sleep 0.3; : >cleaned; exit" TERM' \
        ': >begun' 'while :; do sleep 0.05; done'
    sd start leader.service
    wait_until 20000 test -e "$HOME_DIR/begun"
    sd stop leader.service
    [[ -e $HOME_DIR/cleaned ]]
    assert_no_key lock:leader
}

# Starts leader.service with gunicorn, while the job `first` holds its lock.
start_standby() {
    need gunicorn
    leader 'exec gunicorn --bind unix:web wsgiref.simple_server:demo_app 2>>log'
    hold first leader
    sd start --no-block leader.service
    wait_until 20000 queue_length_is leader 1
}

@test "a reload does not end a standby, and reaches the leader" {
    start_standby
    sd reload leader.service
    let_go first
    wait_for_line "$HOME_DIR/log" 'Booting worker' 30000
    sd reload leader.service
    wait_for_line "$HOME_DIR/log" 'Handling signal: hup'
    is NRestarts 0 leader.service
}

@test "the timer starts the service at four o'clock" {
    is ActiveState active nightly-report.timer
    is Triggers nightly-report.service nightly-report.timer
    sd show -P NextElapseUSecRealtime nightly-report.timer | grep -q ' 04:00:00 '
}

@test "the timer also starts the service in the night of the clock change" {
    local calendar zone day
    calendar=$(example nightly-report.timer | sed -n 's/^OnCalendar=//p')
    while read -r zone day; do
        run -0 env TZ="$zone" systemd-analyze calendar --base-time "$day 00:00" "$calendar"
        assert_line_output "Next elapse: Sun $day "
        assert_line_output 'Next elapse: .* (CEST|EEST|EDT)$' # without tzdata, every zone is UTC
    done <<END
Europe/Berlin 2027-03-28
Europe/Helsinki 2027-03-28
America/New_York 2027-03-14
END
}

@test "the timer for short-lived passwords writes a token at once, which only a group can read" {
    unit redislock-token.service
    unit redislock-token.timer
    printf '%s\n' '#!/bin/sh' 'echo secret' >"$HOME_DIR/print-token.sh"
    chmod +x "$HOME_DIR/print-token.sh"
    sd daemon-reload
    sd start redislock-token.timer
    wait_until 20000 test -s "$HOME_DIR/redislock.token"
    sd show -P TimersCalendar redislock-token.timer | grep -qF '*:02/5:00'
    sd stop redislock-token.timer
    assert_equal "$(stat -c '%a %G' "$HOME_DIR/redislock.token")" '640 daemon'
    lock --user cron --password-file "$HOME_DIR/redislock.token" job -- true
}

@test "a tool that hangs does not keep the next token from being written" {
    unit redislock-token.service
    sed -i 's/^TimeoutStartSec=.*/TimeoutStartSec=1s/' "$UNITS/redislock-token.service"
    printf '%s\n' '#!/bin/sh' '[ -e hung ] || { : >hung; sleep 99; }' 'echo secret' >"$HOME_DIR/print-token.sh"
    chmod +x "$HOME_DIR/print-token.sh"
    sd daemon-reload
    run -1 sd start redislock-token.service
    sd start redislock-token.service
    assert_equal "$(<"$HOME_DIR/redislock.token")" secret
}

@test "--attach stops its script and releases the lock under SystemCallFilter=@system-service" {
    printf '%s\n' '#!/bin/sh' "'$FILE_ROOM/bin/redislock' --attach -k 2s --max-runtime 1s attached || exit" \
        "pwd >>'$HOME_DIR/ran'" 'sleep 20' >"$HOME_DIR/attached.sh"
    chmod +x "$HOME_DIR/attached.sh"
    # The unit must outlive the script, or systemd ends the background process.
    change '^ExecStart=.*' "ExecStart=/bin/sh -c '$HOME_DIR/attached.sh; sleep 20'\nSystemCallFilter=@system-service"
    started
    wait_until 10000 key_absent lock:attached
}
