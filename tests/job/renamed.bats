#!/usr/bin/env bats
# Nested runs recognize each other, whatever the file of the program is called.

load ../lib/common
load ../lib/one_server
load ../lib/job
load ../lib/locks
load ../lib/workers

setup() {
    one_server_setup
    workers_setup
    ln -s "$REDISLOCK_BIN" renamed
    export REDISLOCK_URL=unix://$SOCK
}

@test "a detached run waits for a holder with another file name" {
    mkfifo go
    spawn job ./renamed k -c 'setsid -f "$REDISLOCK_BIN" -w 20 k touch ran; read _ <go'
    wait_until 10000 queue_length_is k 1
    run lock -w 700ms k -- true # longer than the inner run takes to detect a deadlock
    echo >go
    reap_quiet job
    wait_until 10000 test -e ran
}

@test "the program of an inner run with another file name gets TERM once" {
    mkfifo go
    spawn job lock k -c 'trap "read _ <go" TERM; ./renamed inner -c "./worker slow; true" 2>/dev/null & wait'
    started slow
    kill -TERM "$job"
    assert_terms slow 1
    echo >go
    wait_for_line job.err 'holding the lock until'
    assert_terms slow 1
}

@test "a script that is called redislock is not treated as one" {
    printf '%s\n' '#!/bin/sh' 'trap : HUP TERM' './worker slow; true' >redislock
    chmod +x redislock
    spawn job lock k -c './redislock; true'
    started slow
    kill -HUP "$job"
    assert_terms slow 1
}
