#!/usr/bin/env bats
# `make demo` shows a failure, a takeover and a host with nothing to do, with and without namespaces.

load ../lib/common

run_demo() { # [VARIABLE=VALUE]...
    run --separate-stderr env "$@" "$ROOT/tools/demo"
    assert_status 0
    assert_no_stderr
    assert_line_output '^    web-1 [|] report.sh: the disk is full'
    assert_line_output '^    web-2 [|] report.sh: done'
    assert_line_output '^web-3 .*nothing to do'
    assert_line_output '^The demo is complete'
}

@test "the status in the demo names its three hosts" {
    unshare --map-root-user --uts hostname web-1 || skip 'optional: no user namespaces'
    run_demo
    assert_line_output ' web-1 +[^ ]+ +3 +report.sh'
    assert_line_output ' web-2 +[^ ]+ +0 +report.sh'
    assert_line_output '^ +hosts .*web-3'
}

@test "the demo works with valkey-server, and without namespaces, for which it explains the host names" {
    local name
    mkdir "$ROOM/bin"
    for name in cat env grep ln mktemp readlink rm sed sleep tail; do
        ln -s "$(command -v "$name")" "$ROOM/bin"
    done
    printf '#!/bin/sh\nexec "%s" "$@"\n' "$(command -v redis-server)" >"$ROOM/bin/valkey-server"
    printf '#!/bin/sh\nexit 1\n' >"$ROOM/bin/unshare"
    chmod +x "$ROOM"/bin/{valkey-server,unshare}
    run_demo PATH="$ROOM/bin"
    assert_line_output 'cannot set host names here'
}
