#!/usr/bin/env bats
# The scripts in docs/once.md that hide a failure, and their remedies.
#
# no-asan: it tests the page; other suites test the options that it uses.
# bats file_tags=no-asan

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/page

setup() {
    one_server_setup
    home_make
    export PAGE=docs/once.md
    printf '%s\n' '#!/bin/sh' 'echo failed >log' 'exit 3' >work
    chmod +x work
}

# remedy_for SCRIPT: prints the last column of this row of the table.
remedy_for() {
    awk -F '`' -v script="$1" '/^\|/ && $2 == script { print $(NF - 1) }' "$(page_file)" | sed 's/\\|/|/g'
}

# assert_hidden ARG...: although ./work fails, this run of the lock `job` is a silent success, and the next one is skipped.
assert_hidden() {
    rcli flushall
    rm -f log
    run -0 --separate-stderr lock --once 1h "$@"
    assert_no_stderr
    wait_for_line log failed
    run -0 lock --status --within 1h job
    run -0 --separate-stderr lock --once 1h job -- echo 'took over'
    assert_output ''
}

# assert_taken_over ARG...: this run of the lock `job` fails, and the next one runs the job. DUR is short, so that the failed
# run does not keep the lock for long.
assert_taken_over() {
    rcli flushall
    run -3 lock --once 1s "$@"
    run -2 lock --status --within 1h job
    run -0 lock --once 1h -w 1m job -- echo 'took over'
    assert_output 'took over'
}

@test "a later command hides a failure, but not with set -e" {
    assert_hidden job -c './work; echo done'
    assert_taken_over job -c "$(remedy_for './work; echo done')"
}

@test "set -e hides a failure before &&, but || exit does not" {
    local script='set -e; ./work >x.new && mv x.new x; echo done'
    assert_hidden job -c "$script"
    assert_taken_over job -c "$(remedy_for "$script")"
}

@test "wait hides a failure, but not with a process ID" {
    assert_hidden job -c './work & wait'
    assert_taken_over job -c "$(remedy_for './work & wait')"
}

@test "a failure in the background is hidden, even with --wait-descendants" {
    assert_hidden job -c './work &'
    assert_hidden --wait-descendants job -c './work &'
    assert_taken_over job -c "$(remedy_for './work &')"
}

@test "the failure of a program that detaches itself is hidden, even with --wait-descendants" { # backintime#624
    assert_hidden job -- setsid -f ./work
    assert_hidden --wait-descendants job -- setsid -f ./work
}

@test "a pipe hides a failure, but not with pipefail" {
    local pipe
    pipe=$(inline_example './work \|')
    assert_hidden job -c "$pipe"
    assert_taken_over job -- bash -c "$(inline_example 'set -eo'); $pipe; echo done"
}

@test "the script for several workers fails if one of them fails, and waits for the other, also with set -e" {
    local failing options
    example_to script workers
    printf '%s\n' '#!/bin/sh' '[ "$1" != "$FAILING" ] || exit 3' 'sleep 0.5' 'redis-cli -s "$SOCK" get lock:job >holder' >work
    for failing in north south; do
        for options in +e -e; do
            rm -f holder
            FAILING=$failing assert_taken_over job -- sh "$options" script
            grep -q ':held:' holder
        done
    done
    run -0 lock job -- sh script
}

@test "if the script for several workers ends before its wait, only --wait-descendants keeps the lock for them" {
    local end
    printf '%s\n' '#!/bin/sh' 'until [ -e go ]; do sleep 0.02; done' >work
    for end in false 'kill -KILL $$'; do
        example workers | sed "s/^result=0/echo \$\$ >pid; $end/" >script
        rm -f go
        run lock job -c 'exec sh -e script >/dev/null 2>&1 3>&-'
        run -0 lock job -- true
        rm pid
        spawn one lock --wait-descendants job -- sh -e script
        wait_for_line pid .
        wait_until 10000 process_gone "$(<pid)"
        run -75 lock -w 300ms job -- true
        touch go
        reap one
    done
}
