#!/usr/bin/env bats
# Runs the examples in the README and in redislock-recipes(7) exactly as they are printed: crontab lines as cron does,
# scripts with two shells, and commands. Only the address of the server and the path of redislock are replaced.
# recipes-hosts.bats runs the lines for scheduled jobs on three hosts.
# In heavy/, cron.bats runs the crontab with cron daemons, systemd.bats the units with systemd, fencing.bats the jobs
# with a fencing token, and moving-over.bats the commands of other programs.
#
# no-asan: it tests the examples; other suites test the options that they use.
# bats file_tags=no-asan

load ../lib/common
load ../lib/locks
load ../lib/page

setup() {
    common_setup
    redis_start
    README=$ROOT/README.md
    home_make
    # Each program in the examples writes its arguments to ran.NAME.
    local program
    for program in report send-mail import collect publish build deploy backup maintenance; do
        printf '%s\n' '#!/bin/sh' 'echo "$*" >>"ran.${0##*/}"' \
            'redislock --json --list 2>/dev/null >>"locks.${0##*/}"' \
            'until [ ! -e "wait.${0##*/}" ]; do sleep 0.05; done' >"$HOME_DIR/$program.sh"
    done
    chmod +x "$HOME_DIR"/*.sh
}

# blocks LANGUAGE [FILE]: writes the code blocks of the README, or of FILE, in this language to $ROOM/LANGUAGE.1 and
# so on.
blocks() {
    rm -f "$ROOM/$1".?*
    awk -v language="$1" -v out="$ROOM/$1" '
        /^ *```/ { is_open = !is_open; inside = is_open && $1 == "```" language; indent = index($0, "`"); number += inside; next }
        inside { print substr($0, indent) >(out "." number) }' "${2:-$README}"
    [[ -s $ROOM/$1.1 ]] || fail "${2:-the README} has no example in $1"
}

# ran PROGRAM NUMBER: succeeds if PROGRAM has run at least NUMBER times; for wait_until.
ran() {
    (($(cat "ran.$1" 2>/dev/null | wc -l) >= $2))
}

# --- redislock-recipes(7) ---

@test "every example in redislock-recipes(7) is run by a suite" {
    local name names=0
    while IFS= read -r name; do
        names=$((names + 1))
        grep -qE "(example|example_to [^ ]+|unit|pairs|script|line_of) $name( |\"|\)|\$)" "$ROOT"/tests/{cli/{recipes,recipes-hosts},heavy/{moving-over,cron,systemd,fencing}}.bats ||
            fail "no suite runs the example $name"
    done < <(examples)
    ((names >= 20)) || fail "only $names examples were found"
    # Every display that looks like an example has a name.
    assert_equal "$(grep -c '^#!/bin/sh' "$ROOT/man/redislock-recipes.7")" \
        "$(while IFS= read -r name; do example "$name" | head -n 1; done < <(examples) | grep -c '^#!')"
}

@test "a running job logs in with the token that the service has written, and a failed refresh keeps it" {
    example redislock-token.service | sed -n "s#cd /run#cd $PWD#; s/^ExecStart=//p" >refresh
    here refresh
    script_for print-token.sh cat issued
    umask "$(example redislock-token.service | sed -n 's/^UMask=//p')"
    echo first-token >issued
    sh refresh
    rcli acl setuser cron on '>first-token' '~lock:*' '&lock:*' +@all
    hold one --user cron --password-file redislock.token job

    echo second-token >issued
    sh refresh
    : >issued
    run -1 sh refresh
    rm issued
    run -1 sh refresh
    rcli acl setuser cron resetpass '>second-token'
    rcli client kill user cron
    let_go_quiet one
    assert_no_key lock:job
}

# --- cron ---

# cron_line CRONTAB NUMBER: writes the script ./line, which runs this line as cron does. The environment contains the
# assignments in the crontab and little else. /bin/sh runs the text after the five fields.
cron_line() {
    local line assignments=()
    mapfile -t assignments < <(grep -E '^[A-Z_]+=' "$1")
    line=$(grep -E '^[0-9*]' "$1" | sed -n "$2p" | sed -E 's/^([^ ]+ +){5}//')
    [[ -n $line && $line != *%* ]] || fail "no line for cron: $line" # cron converts % to a newline
    script_for line env -i HOME="$HOME_DIR" LOGNAME=root SHELL=/bin/sh \
        PATH=/usr/bin:/bin "${assignments[@]}" /bin/sh -c "$line"
}

# script_for NAME COMMAND...: writes the script ./NAME, which runs COMMAND.
script_for() {
    printf '#!/bin/bash\nexec' >"$1"
    printf ' %q' "${@:2}" >>"$1"
    chmod +x "$1"
}

# Writes the crontab line of the README to the script ./line, and its configuration file to $ROOM/conf.1.
cron_of_readme() {
    blocks conf
    blocks crontab
    here "$ROOM/conf.1"
    { echo "REDISLOCK_CONFIG=$ROOM/conf.1" && cat "$ROOM/crontab.1"; } >readme.crontab
    here readme.crontab
    cron_line readme.crontab 1
}

@test "with the crontab line of the README, one host runs the job, and the other exits after its success" {
    cron_of_readme
    : >wait.report.sh
    spawn one ./line
    wait_until 5000 test -s ran.report.sh
    spawn two ./line
    wait_until 5000 queue_length_is nightly-report 1
    rm wait.report.sh
    local host
    for host in one two; do
        reap "$host"
        assert_status 0
        assert_no_output
        assert_no_stderr
    done
    assert_equal "$(grep -c '' ran.report.sh)" 1
}

# cron_lines CRONTAB NUMBER...: asserts that each of these lines runs its job, and that a second host does not.
cron_lines() {
    local line program name crontab=$1
    shift
    for line; do
        program=$(grep -E '^[0-9*]' "$crontab" | sed -n "${line}p" | grep -oE '[a-z-]+\.sh')
        name=$(grep -E '^[0-9*]' "$crontab" | sed -n "${line}p" | grep -oE '[^ ]+ -- ')
        name=${name% -- }
        : >"wait.$program"
        cron_line "$crontab" "$line"
        spawn one ./line
        wait_until 5000 test -s "ran.$program"
        wait_for_line "locks.$program" "\"name\":\"$name\",\"held\":true"
        spawn two ./line
        wait_until 10000 queue_length_is "$name" 1
        rm "wait.$program"
        reap_quiet one
        reap_quiet two
        assert_equal "$(grep -c '' "ran.$program")" 1
    done
}

# late_host CRONTAB NUMBER: asserts that a host that starts a moment later does not send the mail again.
late_host() {
    cron_line "$1" "$2"
    run --separate-stderr timeout 10 ./line
    assert_status 0
    assert_no_stderr
    assert_equal "$(grep -c '' ran.send-mail.sh)" 1
}

@test "each line of the crontab in redislock-recipes(7) works without other settings" {
    example_to crontab crontab
    here crontab
    assert_equal "$(grep -cE '^[0-9*]' crontab)" 3
    cron_lines crontab 1 2 3
    late_host crontab 2
}

@test "an administrator can undo a success, and remove a name from --list, as redislock-admin(8) shows" {
    export PAGE=redislock-admin.8
    redis-cli() { rcli "$@"; }
    at_home
    redislock --once 6h nightly-report -- true
    redislock --once 6h old-report -- true
    eval "$(example undo)"
    run redislock --once 6h nightly-report -- ./report.sh
    [[ -s ran.report.sh ]]
    eval "$(example forget)"
    run redislock --list
    assert_equal "$(sed 1d <<<"$output" | cut -d ' ' -f 1)" nightly-report
}

@test "the container of the CronJob in redislock-recipes(7) runs the job" {
    example_to cronjob cronjob.yaml
    at_home
    local command
    command=$(sed -nE 's/^ +command: \[(.*)\]$/\1/p' cronjob | tr -d ,)
    run sh -c "$command"
    assert_status 0
    assert_equal "$(grep -c '' ran.report.sh)" 1
}

@test "without PATH in the crontab, cron does not find redislock in /usr/local/bin" {
    example_to crontab crontab
    here crontab
    sed -i '/^PATH=/d' crontab
    if PATH=/usr/bin:/bin command -v redislock >/dev/null; then
        skip 'redislock is installed in /usr/bin here'
    fi
    cron_line crontab 1
    run -127 ./line
}

# --- redislock(1) ---

@test "every example in redislock(1) works" {
    export PAGE=redislock.1
    assert_equal "$(examples | wc -l)" 4

    { echo "REDISLOCK_URL=unix://$SOCK" && example once; } >./crontab
    here crontab
    cron_line crontab 1
    local host
    for host in first second; do
        run ./line
        assert_status 0
        assert_no_output
    done
    assert_equal "$(grep -c '' ran.report.sh)" 1

    run_example case
    assert_output deployed
    run_example line
    assert_equal "$(<ran.publish.sh)" today.csv

    { example rest && echo 'redislock --status nightly-report'; } >script
    run sh script
    assert_status 75
    assert_line_output 'held by'
}

# run_example NAME: runs an example that consists of commands.
run_example() {
    at_home
    example "$1" >script
    run sh script
    assert_status 0
}

# --- Scripts ---

# script NAME: writes the example NAME of the manual page to ./script.
script() {
    at_home
    example_to script "$1"
}

# in_shells FUNCTION: calls FUNCTION ./script for each shell, with the path of the shell in the script's first line.
in_shells() {
    local shell
    for shell in dash bash; do
        command -v "$shell" >/dev/null || skip_or_fail "$shell is not installed"
        sed -i "1s|.*|#!$(command -v "$shell")|" script
        rm -f ran.* locks.*
        echo "# under $shell" # shown after a failure
        "$1" ./script         # not in a condition, because bash ignores failures there
    done
}

released() {
    wait_until 2000 key_absent "lock:$1"
}

attached() {
    : >wait.publish.sh
    spawn one "$1"
    wait_until 5000 test -s locks.publish.sh
    grep -q '"name":"nightly-report","held":true' locks.collect.sh
    grep -q '"name":"nightly-report","held":true' locks.publish.sh
    [[ ! -e fenced ]] || grep -q -- "^--fence $(holder_field fence lock:nightly-report) " ran.publish.sh
    run --separate-stderr timeout "${2:-10}" "$1"
    assert_equal "$(grep -c '' ran.collect.sh)" 1
    [[ -n ${2-} ]] || assert_status 75
    rm wait.publish.sh
    reap_quiet one
    assert_equal "$(grep -c '' ran.publish.sh)" 1
    released nightly-report
    # The lock is also released if the script is killed.
    : >wait.collect.sh
    rm ran.collect.sh
    spawn one "$1"
    wait_until 5000 test -s ran.collect.sh
    kill -KILL "${one:?}"
    rm wait.collect.sh
    reap one || true
    released nightly-report
}

@test "of the scripts with --attach one runs at a time, and the lock is released however it ends" {
    script attach
    in_shells attached
}

fenced() {
    attached "$1" 1 # second, because this script waits for ten minutes
}

@test "the script with a fencing token passes it to its last program" {
    script attach-fence
    : >fenced
    in_shells fenced
}

restarted() {
    : >wait.publish.sh
    spawn one "$1" word 'two words'
    wait_until 5000 test -s locks.publish.sh
    grep -q '"name":"nightly-report","held":true' locks.publish.sh
    run --separate-stderr timeout 10 "$1"
    assert_status 75
    rm wait.publish.sh
    reap one
    assert_status 0
    assert_equal "$(grep -c '' ran.collect.sh)" 1

    # A script that has lost the lock does not reach the dangerous step.
    : >wait.collect.sh
    rm ran.collect.sh ran.publish.sh
    spawn one "$1"
    wait_until 5000 test -s ran.collect.sh
    redislock --unlock --force nightly-report
    rm wait.collect.sh
    reap one
    assert_status 79
    [[ ! -e ran.publish.sh ]]
}

@test "the script that runs itself with redislock starts once, and stops if the lock is lost" {
    script restart
    in_shells restarted
}

deployed() {
    : >wait.deploy.sh
    spawn one "$1"
    wait_until 5000 test -s locks.deploy.sh
    assert_between "$(rcli pttl lock:deploy)" 890000 900000
    grep -q '"command":"redislock --acquire"' locks.build.sh
    rm wait.deploy.sh
    reap one
    assert_status 0
    assert_no_key lock:deploy

    # Without the lock, the last step does not run.
    : >wait.build.sh
    rm ran.build.sh ran.deploy.sh
    spawn one "$1"
    wait_until 5000 test -s ran.build.sh
    rcli del lock:deploy
    rm wait.build.sh
    reap one
    assert_status 79
    [[ ! -e ran.deploy.sh ]]
}

@test "the deployment in steps holds the lock, and stops if the lock is lost" {
    script deploy
    in_shells deployed
}

@test "no script publishes or deploys after a failed step" {
    local name
    echo 'exit 3' | tee -a collect.sh >>build.sh
    for name in attach attach-fence restart deploy; do
        script "$name"
        run ./script
        assert_status 3
        released nightly-report
    done
    [[ ! -e ran.publish.sh && ! -e ran.deploy.sh ]]
}

# --- The README and docs/ ---

# Removes hosts, times and the widths of columns from the output of --status.
without_details() {
    sed -E 's/ +/ /g; s/^( hosts| last success| attempts [0-9]+) .*/\1/; s/^ [0-9-]+ [0-9:]+ [^ ]+ [^ ]+//'
}

@test "the quick start in the README works, and shows the real output of --status" {
    cron_of_readme
    blocks sh
    blocks console
    export PATH=$ROOM/bin:$PATH REDISLOCK_CONFIG=$ROOM/conf.1
    local file
    file=$(grep -l -- --doctor "$ROOM"/sh.?*)
    here "$file"
    run sh -e "$file"
    assert_status 0
    assert_equal "$(grep -c '' ran.report.sh)" 1
    rcli flushall
    echo '[ -e failed ] || { touch failed; exit 3; }' >>report.sh
    run -3 ./line
    rcli del lock:nightly-report # instead of waiting for a minute
    run -0 ./line
    run sh -c "$(sed -n 's/^\$ //p' "$ROOM/console.1")"
    assert_status 0
    diff -u <(sed 1d "$ROOM/console.1" | without_details) <(without_details <<<"$output")
    blocks sh "$ROOT/docs/troubleshooting.md"
    run sh -e "$ROOM/sh.1"
    assert_status 0
}

# --- Slots and shared locks ---

# line_of NAME [NUMBER]: writes a command of the example NAME to the script ./NAME.NUMBER.
line_of() {
    at_home
    script_for "$1.${2:-1}" /bin/sh -c "$(example "$1" | sed -n "${2:-1,\$}p")"
}

@test "at most three backups run at the same time, each with its own slot number" {
    line_of slots
    grep -q REDISLOCK_SLOT slots.1
    : >wait.backup.sh
    local host
    for host in one two three; do
        spawn "$host" ./slots.1
    done
    wait_until 5000 ran backup.sh 3
    assert_equal "$(sort ran.backup.sh | tr '\n' ' ')" '/scratch/1 /scratch/2 /scratch/3 '
    spawn four ./slots.1
    wait_until 5000 queue_length_is backups 1
    assert_equal "$(wc -l <ran.backup.sh)" 3
    rm wait.backup.sh
    for host in one two three four; do
        reap "$host"
        assert_status 0
    done
    assert_equal "$(wc -l <ran.backup.sh)" 4
}

@test "backups run together, the maintenance runs alone, and later backups wait for it" {
    line_of shared 1
    line_of shared 2
    backups_and_maintenance shared.1 shared.2
}

@test "with a slot and a shared lock, three backups run together, and none during the maintenance" {
    line_of both
    line_of shared 2
    backups_and_maintenance both.1 shared.2
    : >wait.backup.sh
    local host
    rm ran.*
    for host in one two three four; do
        spawn "$host" ./both.1
    done
    wait_until 5000 ran backup.sh 3
    wait_until 5000 queue_length_is backups 1
    # A backup that waits for a slot does not hold the shared lock yet.
    assert_equal "$(rcli zcard 'lock:{lock:storage}:holders')" 3
    rm wait.backup.sh
    for host in one two three four; do
        reap "$host"
        assert_status 0
    done
}

backups_and_maintenance() {
    : >wait.backup.sh
    : >wait.maintenance.sh
    spawn one "./$1"
    spawn two "./$1"
    wait_until 5000 ran backup.sh 2
    spawn alone "./$2"
    wait_until 5000 queue_length_is storage 1
    spawn late "./$1"
    wait_until 5000 queue_length_is storage 2
    [[ ! -e ran.maintenance.sh ]]
    assert_equal "$(wc -l <ran.backup.sh)" 2
    rm wait.backup.sh
    wait_until 5000 ran maintenance.sh 1
    assert_equal "$(wc -l <ran.backup.sh)" 2
    rm wait.maintenance.sh
    local host
    for host in one two alone late; do
        reap "$host"
        assert_status 0
    done
    assert_equal "$(wc -l <ran.backup.sh)" 3
}

# --- Containers ---

# container VAR: starts the entry point as process 1 of a container.
container() {
    spawn "$1" unshare --pid --fork --kill-child --mount-proc ./script ./serve.sh "$1"
}

containers() {
    [[ $(id -u) == 0 ]] || skip_or_fail 'needs root for namespaces'
    unshare --pid --fork --mount-proc true 2>/dev/null || skip_or_fail 'no namespaces here'
    script entrypoint
    printf '%s\n' '#!/bin/sh' 'echo start >>migrations' \
        'if [ ! -e migrated ]; then' 'until [ -e go ]; do sleep 0.02; done' 'echo migrate >>migrations' \
        ': >migrated' 'fi' 'echo end >>migrations' >migrate.sh
    printf '%s\n' '#!/bin/sh' '[ -e migrated ] || echo too early >>served' 'echo "$1 as $$" >>served' >serve.sh
    chmod +x migrate.sh serve.sh
}

@test "of containers that start at the same time one migrates the database, and then all of them serve" {
    containers
    local host
    for host in one two three; do
        container "$host"
    done
    wait_until 10000 queue_length_is migrate 2
    wait_until 10000 test -s migrations
    [[ ! -e served ]]
    assert_equal "$(cat migrations)" start
    : >go
    for host in one two three; do
        reap "$host"
        assert_status 0
    done
    assert_equal "$(tr '\n' ' ' <migrations)" 'start migrate end start end start end '
    assert_equal "$(sort served | tr '\n' ' ')" 'one as 1 three as 1 two as 1 '
}

@test "TERM ends the wait or the migration of a container, which then does not serve" {
    containers
    container one
    wait_until 10000 test -s migrations
    container two
    wait_until 10000 queue_length_is migrate 1
    local host
    for host in two one; do
        kill -TERM "$(pgrep -P "${!host}")"
        reap "$host"
        assert_status 143
    done
    assert_no_key lock:migrate
    assert_equal "$(cat migrations)" start
    [[ ! -e served ]]
}

@test "a container whose migration fails or is killed does not serve, and the lock becomes free" {
    containers
    container one
    wait_until 10000 test -e migrations
    kill -KILL "$one"
    reap one || true
    assert_key lock:migrate # until it expires
    rcli del lock:migrate
    printf '#!/bin/sh\nexit 3\n' >migrate.sh
    container two
    reap two
    assert_status 3
    assert_no_key lock:migrate
    [[ ! -e served ]]
}
