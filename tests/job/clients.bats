#!/usr/bin/env bats
# Commands such as docker and ssh start their job elsewhere, where no signal of redislock reaches it. The stand-ins here
# are the witness under another name.

load ../lib/common
load ../lib/one_server
load ../lib/locks

WARNING='may continue without the lock; .*start redislock where the job runs$'

setup() {
    one_server_setup
    cd "$ROOM" || return
    local name
    for name in docker docker-compose podman kubectl ssh systemctl systemd-run dockerd my-ssh; do
        ln -s "$WITNESS" "$name"
    done
}

@test "at --max-runtime, one more warning names a client, also with -q" {
    local client
    for client in docker docker-compose podman kubectl ssh systemctl systemd-run; do
        PATH=$ROOM:$PATH run -124 --separate-stderr lock -q --max-runtime 100ms job -- "$client" --signals inf --exit-on TERM
        assert_equal "${#stderr_lines[@]}" 2
        assert_line_stderr "^redislock: job: the job behind '$client' $WARNING"
    done
}

@test "after --unlock, the warning names a client that was started with its path" {
    WITNESS=$ROOM/docker hold one job
    lock --unlock --force job
    reap one
    assert_status 79
    assert_equal "${#stderr_lines[@]}" 2
    assert_line_stderr "the job behind 'docker' $WARNING"
}

@test "other names, arguments and -c do not cause the warning" {
    local command
    for command in ./dockerd ./my-ssh 'env ./docker'; do
        # shellcheck disable=SC2086 # words on purpose
        run -124 --separate-stderr lock --max-runtime 100ms job -- $command --signals inf --exit-on TERM
        assert_one_line 'stopping the command'
    done
    run -124 --separate-stderr lock --max-runtime 100ms job -c 'exec ./docker --signals inf --exit-on TERM'
    assert_one_line 'stopping the command'
}

@test "a healthy run, a forwarded signal and a loss with --on-lost warn do not cause the warning" {
    WITNESS=$ROOM/docker hold one job
    let_go_quiet one
    run -0 --separate-stderr lock job -- ./docker
    assert_no_stderr
    WITNESS=$ROOM/docker hold one --on-lost warn job
    lock --unlock --force job
    wait_for_line "$ROOM/one.err" 'the command continues'
    let_go one
    assert_one_line 'the command continues'
}
