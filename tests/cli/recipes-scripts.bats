#!/usr/bin/env bats
# Runs the scripts of redislock-recipes(7) as they are printed, with two shells, and its commands for slots and shared
# locks.
#
# no-asan: it tests the examples; other suites test the options that they use.
# bats file_tags=no-asan

load ../lib/common
load ../lib/locks
load ../lib/page
load ../lib/recipes

setup() {
    common_setup
    redis_start
    home_make
    programs_make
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
    grep -q '"name":"export","held":true' locks.collect.sh
    grep -q '"name":"export","held":true' locks.publish.sh
    [[ ! -e fenced ]] || grep -q -- "^--fence $(holder_field fence lock:export) " ran.publish.sh
    run --separate-stderr timeout "${2:-10}" "$1"
    assert_equal "$(grep -c '' ran.collect.sh)" 1
    [[ -n ${2-} ]] || assert_status 75
    rm wait.publish.sh
    reap_quiet one
    assert_equal "$(grep -c '' ran.publish.sh)" 1
    released export
    # The lock is also released if the script is killed.
    : >wait.collect.sh
    rm ran.collect.sh
    spawn one "$1"
    wait_until 5000 test -s ran.collect.sh
    kill -KILL "${one:?}"
    rm wait.collect.sh
    reap one || true
    released export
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
    grep -q '"name":"export","held":true' locks.publish.sh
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
    redislock --unlock --force export
    rm wait.collect.sh
    reap one
    assert_status 79
    [[ ! -e ran.publish.sh ]]
}

@test "the script that runs itself with redislock starts once, and stops if the lock is lost" {
    script restart
    in_shells restarted
}

@test "when the script that runs itself has returned, its lock is free, even if the release is slow" {
    script restart
    proxy_start
    # The last step starts the delay, so that the earlier requests stay fast.
    echo '"$REDISLOCK_TOOLS/proxy" --do "$PROXY_CONTROL" delay 300 c2s' >>publish.sh
    REDISLOCK_URL=$PROXY_URL ./script # not with `run`, which could also wait for a background process
    assert_no_key lock:export
    grep -q '"name":"export","held":true' locks.publish.sh
}

@test "with sh -e in its call, the script that runs itself stops at a failed step, and returns its status" {
    script restart
    echo 'exit 3' >>build.sh
    # The steps of the example have `|| exit`, so add one that depends on -e.
    sed -i -e '1s/$/ -e/' -e '/collect\.sh/i ./build.sh' script
    run -0 ./script # the call ignores the -e of the #! line
    rm ran.collect.sh

    sed -i 's/-- sh /-- sh -e /' script
    run -3 ./script
    [[ ! -e ran.collect.sh ]]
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

@test "after a failed step, no script publishes, deploys or destroys the last good file" {
    local name
    echo 'echo half; exit 3' | tee -a collect.sh >>build.sh
    echo yesterday >today.csv
    for name in attach attach-fence restart deploy; do
        script "$name"
        run -3 ./script
        assert_equal "$(<today.csv)" yesterday
        released export
    done
    [[ ! -e ran.publish.sh && ! -e ran.deploy.sh ]]
}

ends_helper() {
    rcli flushall
    redislock --once 1h job -- "$1"
    redislock --status --within 1h job
    wait_until 5000 process_gone "$(<helper.pid)"
}

@test "a script that ends its helper in a trap is a success for --once" {
    at_home
    printf '%s\n' '#!/bin/sh' 'exec sleep 60 3>&-' >helper.sh
    printf '%s\n' '#!/bin/sh' "$(example helper)" 'echo $! >helper.pid' >script
    chmod +x helper.sh script
    in_shells ends_helper
}

@test "each script also works as the job of the line for the nightly report" {
    local name
    for name in attach attach-fence restart deploy; do
        script "$name"
        run -0 redislock nightly-report -- ./script
        released export
    done
    ran publish.sh 3
}

@test "the subshell releases its lock before the script ends, and only the subshell exits if the lock is held" {
    script attach-subshell
    ln collect.sh critical.sh
    echo './publish.sh' >>script
    : >wait.publish.sh
    spawn one sh script
    wait_until 5000 ran publish.sh 1
    grep -q '"name":"export","held":true' locks.critical.sh
    released export
    rm wait.publish.sh
    reap_quiet one

    hold holder export
    run -0 sh script
    assert_equal "$(wc -l <ran.critical.sh) $(wc -l <ran.publish.sh)" '1 2'
    let_go holder
}

@test "the status after the subshell shows both a refusal and a failed step" {
    script attach-subshell
    echo 'echo $?' >>script
    echo 'exit 3' >>collect.sh
    ln collect.sh critical.sh
    hold holder export
    run -0 --separate-stderr sh script
    assert_equal "$output" 75
    let_go_quiet holder

    run -0 --separate-stderr sh script
    assert_equal "$output" 3
    released export
}

@test "with --attach=PID, the script keeps its lock after timeout has ended" {
    script attach-pid
    echo './publish.sh; exit' >>script
    : >wait.publish.sh
    spawn one sh script
    wait_until 5000 ran publish.sh 1
    run -75 redislock export -- true
    rm wait.publish.sh
    reap_quiet one
    released export

    hold holder export
    sed -i 's/^timeout 60/timeout 0.2/' script
    run -124 sh script
    assert_equal "$(wc -l <ran.publish.sh)" 1
    let_go holder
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
    : >wait.backup.sh
    : >wait.maintenance.sh
    spawn one ./shared.1
    spawn two ./shared.1
    wait_until 5000 ran backup.sh 2
    spawn alone ./shared.2
    wait_until 5000 queue_length_is storage 1
    spawn late ./shared.1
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

@test "two jobs with a common inner lock run one after the other, and each only once on two hosts" {
    line_of inner-lock 1
    line_of inner-lock 2
    touch wait.daily.sh
    spawn one ./inner-lock.1
    wait_until 10000 ran daily.sh 1
    spawn two ./inner-lock.1
    spawn three ./inner-lock.2
    spawn four ./inner-lock.2
    local name host
    for name in daily weekly storage; do
        wait_until 10000 queue_length_is "$name" 1
    done
    [[ ! -e ran.weekly.sh ]]
    rm wait.daily.sh
    for host in one two three four; do
        reap_quiet "$host"
    done
    assert_equal "$(wc -l <ran.daily.sh) $(wc -l <ran.weekly.sh)" '1 1'
}

@test "the wait for the inner lock counts for --max-runtime" {
    at_home
    hold other storage
    run -124 sh -c "$(example inner-lock | sed 's/--once/--max-runtime 1s &/; q')"
    [[ ! -e ran.daily.sh ]]
    let_go_quiet other
}

@test "--max-runtime on the inner run leaves out the wait, and still stops a script that hangs" {
    at_home
    example inner-lock | sed 's/-w inf/--max-runtime 2s &/; q' >line
    hold other storage
    spawn one sh line
    wait_until 10000 queue_length_is storage 1
    run -75 lock -w 3s daily -- true # outlasts the limit
    let_go_quiet other
    reap_quiet one
    assert_equal "$(wc -l <ran.daily.sh)" 1
    lock --reset daily
    touch wait.daily.sh
    spawn two sh line
    reap two
    assert_status 124
    assert_equal "$(wc -l <ran.daily.sh)" 2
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

@test "TERM or QUIT ends the wait or the migration of a container, which then does not serve" {
    containers
    local signal host
    for signal in TERM QUIT; do
        rm -f migrations
        container one
        wait_until 10000 test -s migrations
        container two
        wait_until 10000 queue_length_is migrate 1
        for host in two one; do
            kill "-$signal" "$(pgrep -P "${!host}")"
            reap "$host"
            assert_status 143
        done
        assert_no_key lock:migrate
        assert_equal "$(cat migrations)" start
        [[ ! -e served ]]
    done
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

@test "a container does not serve if its migration takes too long, or if Redis is down" {
    containers
    sed -i 's/--max-runtime 5m/--max-runtime 200ms/; s/-w 10m/-w 1s/' script
    container one
    reap one
    assert_status 124
    redis_stop
    container two
    reap two
    assert_status 69
    [[ ! -e served ]]
}
