#!/usr/bin/env bats
# Command lines and files as people write them, with a server. unit/test_spellings.c and unit/test_warnings.c test
# the forms that do not need one.

load ../lib/common
load ../lib/one_server

@test "--acquire and --attach accept -E 0, but report a held lock and exit with 75" {
    local mode
    lock -E 0 --acquire job >/dev/null
    for mode in --acquire "--attach=$$"; do
        run --separate-stderr lock -E 0 "$mode" job
        assert_status 75
        assert_no_output
        assert_one_line 'held by'
        REDISLOCK_CONFLICT_EXIT_CODE=0 run lock "$mode" job
        assert_status 75
    done
}

@test "--extend warns only if it ignores a longer REDISLOCK_TTL" {
    local token
    token=$(lock --acquire -t 5m job)
    REDISLOCK_TTL=1h run --separate-stderr lock --extend job "$token"
    assert_status 0
    assert_one_line 'ignores REDISLOCK_TTL=1h .* 5m'
    assert_between "$(rcli ttl lock:job)" 200 300
    REDISLOCK_TTL=5m run -0 lock --extend job "$token"
    assert_no_output
    REDISLOCK_TTL=1h run -0 lock --extend -t 6m job "$token"
    assert_no_output
    REDISLOCK_TTL=1h run -0 lock --release job "$token"
    assert_no_output
}

@test "the advice for --acquire --min-hold keeps the lock after --release" {
    run --separate-stderr lock --acquire --min-hold 5m job
    assert_one_line 'use --release --min-hold'
    lock --release --min-hold 5m job "$output"
    run -75 lock job true
}

@test "a command that needs a shell exits with 127 and suggests -c" {
    local word
    for word in source A=1 PATH=/bin; do
        run -127 --separate-stderr lock job -- "$word" true
        assert_one_line 'use -c'
    done
    run -127 --separate-stderr env PATH=/nowhere "$REDISLOCK_BIN" -u "unix://$SOCK" job -- cd /
    assert_one_line 'use -c'
    run -127 --separate-stderr lock job $'\xe2\x80\x94' true
    assert_one_line 'typographic dash'
}

@test "a password of 64 KiB is read from a file whose name seems to contain a comment" {
    umask 077
    printf '%065536d\r\n' 7 >"$ROOM/token #2"
    echo wrong >"$ROOM/token"
    rcli acl setuser cloud on ">$(printf %065536d 7)" allkeys +@all
    echo "REDISLOCK_PASSWORD_FILE=$ROOM/token #2" >"$ROOM/conf"
    run -0 lock --config "$ROOM/conf" --user cloud job echo ran
    assert_output ran
}

@test "a bad value of --attempts or --pause exits with 64 and changes nothing" {
    run -64 lock --attempts 1 job true
    run -64 lock --once 1h --attempts 0 job true
    run -64 lock --pause 0 job
    run -64 lock --pause inf job
    run -64 lock --pause 1M job
    run -64 lock --pause 1h job other
    run -64 lock --pause 1h --resume job
    assert_equal "$(rcli dbsize)" 0
}
