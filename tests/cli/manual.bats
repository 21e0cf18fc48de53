#!/usr/bin/env bats
# The examples of redislock(1) when a step fails, and the side effects that its options mention. recipes.bats runs the same
# examples when all goes well.
#
# no-asan: it tests the examples; other suites test the options that they use.
# bats file_tags=no-asan

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/page

setup() {
    one_server_setup
    home_make
    at_home
    export PAGE=redislock.1
}

# program NAME LINE: writes the script ./NAME.
program() {
    printf '#!/bin/sh\n%s\n' "$2" >"$1"
    chmod +x "$1"
}

@test "the script that deploys fails if the deployment has failed or has not started" {
    example case | sed 's/-w 10m/-w 10ms/' >script
    program deploy.sh 'exit 3'
    run -1 sh script
    assert_output failed
    redislock --pause 1h deploy
    run -75 sh script
    assert_line_output '^held or paused$'
}

@test "the line with several commands keeps the last good file if the first command fails" {
    example_to script line
    program collect.sh 'echo half; exit 3'
    program publish.sh 'touch published'
    echo good >today.csv
    run -3 sh script
    assert_equal "$(<today.csv)" good
    [[ ! -e published ]]
}

@test "a long -k needs a longer --ttl" {
    run -64 redislock -k 1m job -- true
    run -0 redislock -k 1m --ttl 2m job -- true
}

@test "-q hides a pause, a job that blocks itself, and that no attempt is left" {
    run -75 redislock job -- redislock -q -w 1m job -- true
    assert_no_output
    run -1 redislock --once 6h --attempts 1 failed -- false
    redislock --unlock --force failed
    run -75 redislock -q --once 6h --attempts 1 failed -- true
    assert_no_output
    redislock --pause 1h job
    run -75 redislock -q job -- true
    assert_no_output
}

@test "the examples of -h run a job once, list it and monitor it" {
    program report.sh 'echo ran'
    redislock -h | sed -n 's/^[^:]*:  \+\(redislock \)/\1/p' >commands
    run -0 sh -e commands
    assert_line_output '^ran$'
    assert_line_output '^nightly-report .* status 0'
    assert_line_output '^nightly-report: succeeded'
}
