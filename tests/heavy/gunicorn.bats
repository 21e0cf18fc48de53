#!/usr/bin/env bats
# gunicorn below redislock: with --forward command, a reload or a stop lets the running request finish.

load ../lib/common
load ../lib/one_server

# A request runs a program until the file `end` exists, and returns the exit status of this program.
setup() {
    one_server_setup
    need gunicorn socat
    cd "$ROOM" || return
    cat >app.py <<'END'
import subprocess

def application(environ, start_response):
    status = subprocess.call(": >begun; until [ -e end ]; do sleep 0.05; done", shell=True)
    start_response("200 OK", [])
    return [b"status %d\n" % status]
END
}

request() {
    spawn client sh -c 'printf "GET / HTTP/1.0\r\n\r\n" | socat -t 60 - UNIX-CONNECT:web'
}

# signal_during_request FORWARD SIGNAL: sets $output to the response.
signal_during_request() {
    spawn job lock --forward "$1" -w inf leader -- gunicorn --bind unix:web app
    wait_for_line job.err 'Booting worker' 30000
    request
    wait_until 30000 test -e begun
    kill "-$2" "$job"
    wait_for_line job.err "Handling signal: ${2,,}"
    [[ $1 == group ]] || assert_key lock:leader
    : >end
    reap client
}

@test "a reload finishes the running request, and gunicorn goes on serving" {
    signal_during_request command HUP
    assert_line_output '^status 0$'
    request
    reap client 30000
    assert_line_output '^status 0$'
    assert_key lock:leader
}

@test "a stop finishes the running request, and then releases the lock" {
    signal_during_request command TERM
    assert_line_output '^status 0$'
    reap job
    assert_status 0
    assert_no_key lock:leader
}

@test "with --forward group, a reload drops the running request" {
    signal_during_request group HUP
    assert_equal "$output" ''
}

@test "with --forward group, a stop kills the program of the running request" {
    signal_during_request group TERM
    assert_line_output '^status -15$'
}
