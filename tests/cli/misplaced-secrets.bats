#!/usr/bin/env bats
# Secrets in the wrong place: a shell line as COMMAND, and the content of a key as its path.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/record

@test "if COMMAND is no program, Redis receives nothing from its first white space or = on" {
    local word once
    cd "$ROOM"
    touch dump=sesame # not in PATH
    for word in dump=sesame dump=a/sesame 'dump -psesame' $'dump\t-psesame' $'dump\nsesame' '/bin/dump >/tmp/sesame'; do
        for once in -n --once=1h; do
            rcli flushall
            run -127 --separate-stderr lock "$once" job -- "$word" true
            assert_one_line "cannot run '.*sesame'"
            assert_json '[.failures, .history[0].command]' '[1,"dump"]'
            refute_line_in "$(rcli hgetall "$(state_key job)")" sesame
        done
    done
    run -127 lock job -- ' sesame'
    assert_json '[.failures, .history[0].command]' '[2,null]'
}

@test "a program keeps a blank or = in its name, also if it is found in PATH" {
    mkdir "$ROOM/my bin"
    printf '#!/bin/sh\n' | tee "$ROOM/my bin/a b" >"$ROOM/my bin/a=b"
    chmod +x "$ROOM/my bin"/*
    lock job -- "$ROOM/my bin/a b"
    PATH="$PATH:$ROOM/my bin" lock job -- a=b
    assert_json '[.history[].command]' '["a=b","a b"]'
}

@test "the content of a PEM file instead of its path is not printed" {
    local pem=$'Bag Attributes\n-----BEGIN PRIVATE KEY-----\nsesame\n-----END PRIVATE KEY-----' option variable
    local why="expected a path, but found a file's content$"
    for option in key cert cacert capath password-file sentinel-password-file config; do
        variable=REDISLOCK_$(tr a-z- A-Z_ <<<"$option")
        run -78 --separate-stderr env "$variable=$pem" "$REDISLOCK_BIN" -u "unix://$SOCK" job -- true
        assert_one_line "^redislock: job: $variable: $why"
        run --separate-stderr lock "--$option" "$pem" job -- true
        assert_status "$([[ $option == config ]] && echo 78 || echo 64)"
        assert_one_line "^redislock: job: --$option: $why"
    done
}

@test "a file may have a name that looks like such content" {
    (umask 077 && : >"$ROOM/-----BEGIN x")
    lock --config "$ROOM/-----BEGIN x" --cacert "$ROOM/-----BEGIN x" job -- true
}
