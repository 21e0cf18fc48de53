#!/usr/bin/env bats
# Options and their values: what redislock reports if they are invalid or exclude each other, and the effect of those
# that have no suite of their own. unit/test_config*.c tests the sources and the values of each option.

load ../lib/common
load ../lib/one_server
load ../lib/locks

setup() {
    one_server_setup
    hide_test_variables
}

@test "every option of --help is used in a test" {
    local option
    run "$REDISLOCK_BIN" --help
    while read -r option; do
        grep -qE "^[^#]*--$option([^a-z-]|$)" "$ROOT"/tests/*/*.bats || fail "no suite uses --$option"
    done < <(sed -nE 's/^ .*--([a-z-]+)( [A-Za-z|]+)?(  .*)?$/\1/p' <<<"$output")
}

@test "after a short --jitter the command runs" {
    quickly lock --jitter 1ms job -- true
    assert_status 0
    assert_no_stderr
}

@test "--kill-after sets the time between the first signal and SIGKILL" {
    spawn job lock --kill-after 100ms --max-runtime 100ms job -- "$WITNESS" --ignore TERM --sleep inf
    reap job 8000 # the default is 10 s
    assert_status 124
}

@test "--verbose reports when the lock is acquired and released" {
    quickly lock --verbose job -- true
    assert_status 0
    assert_equal "${#stderr_lines[@]}" 2
    [[ ${stderr_lines[0]} =~ ^redislock:\ job:\ acquired\ the\ lock,\ fencing\ token\ [0-9]+$ ]]
    assert_equal "${stderr_lines[1]}" 'redislock: job: released the lock'
}

@test "REDIS_URL is used only if -u, REDISLOCK_URL and the file do not name a server" {
    redis_start other
    printf 'REDISLOCK_URL=unix://%s\n' "$(redis_sock main)" >"$ROOM/file"
    export REDIS_URL
    REDIS_URL=unix://$(redis_sock other)
    local name
    "$REDISLOCK_BIN" by-redis-url true
    "$REDISLOCK_BIN" -u "unix://$(redis_sock main)" by-word true
    REDISLOCK_URL=unix://$(redis_sock main) "$REDISLOCK_BIN" by-variable true
    "$REDISLOCK_BIN" --config "$ROOM/file" by-file true
    assert_equal "$(rcli_at other keys '*')" "$(state_key by-redis-url)"
    for name in by-word by-variable by-file; do
        assert_key "$(state_key "$name")"
    done
}

# redisson#7089, redis#6800, jedis#584, redis-py#370, django-redis#267
@test "durations are exact to the millisecond, up to ten years" {
    local duration ms began
    while read -r duration ms; do
        began=$(boottime_ms)
        quickly lock -t "$duration" job -- redis-cli -s "$SOCK" eval \
            'return {redis.call("get", "lock:job"), redis.call("pttl", "lock:job")}' 0
        assert_status 0
        assert_equal "$(cut -d: -f6 <<<"${lines[0]}")" "$ms"
        assert_between "${lines[1]}" $((ms - ($(boottime_ms) - began) - 2)) "$ms"
        assert_no_key lock:job
    done <<'END'
3.5 3500
2500ms 2500
90 90000
1.5h 5400000
2m 120000
0.0015h 5400
4.001 4001
00010 10000
3650d 315360000000
END
}

@test "a TTL that is too short to stop the command is refused, and the message gives the minimum" {
    local least
    quickly lock -t 0.3 job -- touch "$ROOM/ran"
    assert_status 64
    assert_one_line '--ttl is too short for its grace period; use at least [0-9]+ms'
    quickly lock -t 10 -k 20 job -- touch "$ROOM/ran"
    assert_status 64
    assert_one_line '--ttl is too short for this --kill-after; use at least [0-9]+ms'
    least=$(grep -oE 'at least [0-9]+' <<<"$stderr" | grep -oE '[0-9]+')
    quickly lock -t "$((least - 1))ms" -k 20 job -- touch "$ROOM/ran"
    assert_status 64
    [[ ! -e $ROOM/ran ]]
    quickly lock -t "${least}ms" -k 20 job -- true
    assert_status 0
}

@test "for a blank or a comma in an address, the message shows how to encode it" {
    run --separate-stderr "$REDISLOCK_BIN" -u "unix:///run/my dir/redis.sock" job true
    assert_status 64
    assert_one_line '--url: the text after a blank or a comma is not a server; in a URL, write %20 or %2C instead$'
    run --separate-stderr "$REDISLOCK_BIN" -u "redis://u:my secret" job true
    [[ $stderr != *my* && $stderr != *secret* ]]
    run --separate-stderr "$REDISLOCK_BIN" -u "unix:///run/redis.sock,http://x" job true
    assert_one_line "'http://x' does not begin with redis://"
}

@test "if two options exclude each other, the message says where the other one is set" {
    printf 'REDISLOCK_SLOTS=2\n' >"$ROOM/conf"
    run --separate-stderr "$REDISLOCK_BIN" --config "$ROOM/conf" --once 1h job true
    assert_status 64
    assert_one_line '^redislock: job: --once cannot be used with --slots; REDISLOCK_SLOTS is set in '"$ROOM/conf:1$"
    REDISLOCK_WAIT_REPLICAS=1 run --separate-stderr "$REDISLOCK_BIN" -u redis://a,redis://b job true
    assert_status 64
    assert_one_line '; REDISLOCK_WAIT_REPLICAS is set in the environment$'
    REDISLOCK_URL='redis://a redis://a' run --separate-stderr "$REDISLOCK_BIN" job true
    assert_status 78
    assert_one_line '--url contains a server twice; [^;]*; REDISLOCK_URL is set in the environment$'
    REDIS_URL='redis://a redis://a' run --separate-stderr "$REDISLOCK_BIN" job true
    assert_status 78
    assert_one_line '--url contains a server twice; [^;]*; REDIS_URL is set in the environment$'
    printf '\nREDISLOCK_URL=redis://a redis://b\n' >"$ROOM/conf"
    run --separate-stderr "$REDISLOCK_BIN" --config "$ROOM/conf" --acquire job
    assert_status 64
    assert_one_line "^redislock: job: --acquire can only be used with one server; REDISLOCK_URL is set in $ROOM/conf:2$"
    run --separate-stderr "$REDISLOCK_BIN" --config "$ROOM/conf" --list --watch
    assert_status 64
    assert_one_line "^redislock: --watch can only be used with one server; REDISLOCK_URL is set in $ROOM/conf:2$"
}

@test "an empty name of a configuration file is refused, and the message names its source" {
    run --separate-stderr "$REDISLOCK_BIN" --config '' job true
    assert_status 64
    assert_one_line "^redislock: job: --config: '' is not the path of a file\$"
    REDISLOCK_CONFIG='' run --separate-stderr "$REDISLOCK_BIN" job true
    assert_status 78
    assert_one_line "^redislock: job: REDISLOCK_CONFIG: '' is not the path of a file\$"
}

@test "a TTL that is too short exits 78 if it is from the environment or a file, and the message says where" {
    refused() {
        assert_status 78
        assert_one_line "--ttl is too short for .* the command must be stopped$1$"
    }
    local in_ttl='; REDISLOCK_TTL is set in' in_grace='; REDISLOCK_KILL_AFTER is set in'
    REDISLOCK_TTL=0.3 quickly lock job -- true
    refused "$in_ttl the environment"
    printf '\nREDISLOCK_TTL=300ms\n' >"$ROOM/conf"
    quickly lock --config "$ROOM/conf" job -- true
    refused "$in_ttl $ROOM/conf:2"
    REDISLOCK_TTL=10 quickly lock -k 20 job -- true
    refused "$in_ttl the environment"
    REDISLOCK_KILL_AFTER=20 quickly lock -t 10 job -- true
    refused "$in_grace the environment"
    printf 'REDISLOCK_KILL_AFTER=20\n' >"$ROOM/conf"
    REDISLOCK_TTL=10 quickly lock --config "$ROOM/conf" job -- true
    refused "$in_ttl the environment$in_grace $ROOM/conf:1"
    REDISLOCK_KILL_AFTER=20 quickly lock -t 10 -k 1 job -- true
    assert_status 0
    REDISLOCK_TTL=300ms quickly lock -t 0.3 job -- true
    assert_status 64
    assert_one_line 'the command must be stopped$'
}

@test "-v reports variables without an effect, but not those that redislock sets for a command" {
    REDISLOCK_TLL=5 REDISLOCK_ONCE=6h REDISLOCK_TOKEN=x quickly lock -v job -- \
        "$REDISLOCK_BIN" -v -u "unix://$SOCK" other -- true
    assert_status 0
    assert_equal "$(grep -c "'REDISLOCK_TLL' is not a setting; did you mean 'REDISLOCK_TTL'" <<<"$stderr")" 2
    assert_line_stderr "job: environment: 'REDISLOCK_ONCE' cannot be set here; use --once instead$"
    refute_line_stderr 'REDISLOCK_(NAME|LOCK_KEY|FENCE|TOKEN)'
    REDISLOCK_TLL=5 quickly lock job -- true
    assert_no_stderr
}

@test "if the value of --once is not a duration, the message gives the rule; for other options it does not" {
    local value rule='use a quarter of the period, such as 6h for a daily job and 7d for a monthly one'
    for value in 1month monthly daily; do
        run -64 --separate-stderr lock --once "$value" job -- true
        assert_one_line "--once: '$value' is not a duration such as 90s, 5min or 1h30m; $rule\$"
    done
    run -64 --separate-stderr lock --once 1M job -- true
    assert_one_line "--once: '1M' may mean minutes or months; write m for minutes, or d for days; $rule\$"
    run -64 --separate-stderr lock --min-hold 1M job -- true
    assert_one_line "--min-hold: '1M' may mean minutes or months; write m for minutes, or d for days\$"
    run -64 --separate-stderr lock --status --within 1M job
    assert_one_line "--within: '1M' may mean minutes or months; write m for minutes, or d for days\$"
}

@test "an invalid command line exits 64 with one message, and redislock neither connects nor runs the command" {
    local touch=(touch "$ROOM/ran")
    bad() {
        quickly lock "$@"
        assert_status 64
        assert_no_output
        assert_one_line "$PATTERN\$"
        [[ ! -e $ROOM/ran ]]
    }
    PATTERN="unknown option '--frobnicate'; try 'redislock --help'" bad --frobnicate=secret job "${touch[@]}"
    refute_line_stderr secret
    PATTERN="unknown option '-Z'; try 'redislock --help'" bad -qZ job "${touch[@]}"
    PATTERN="unknown option '--timeout'; did you mean '--wait'\?" bad --timeout 5 job "${touch[@]}"
    PATTERN="option '--no' is ambiguous: --nonblock, --no-restore" bad --no job "${touch[@]}"
    PATTERN="--ttl: '5 x' is not a duration such as .*" bad --ttl '5 x' job "${touch[@]}"
    PATTERN="--password-file: '$ROOM/missing' cannot be used: No such file or directory" \
        bad --password-file "$ROOM/missing" job "${touch[@]}"
    PATTERN='--json can only be used with --status or --list' bad --json job "${touch[@]}"
    PATTERN='--json can only be used with --status or --list' bad --doctor --json
    PATTERN='--watch can only be used with --list' bad --watch job "${touch[@]}"
    PATTERN='--watch can only be used with --list' bad --status --watch=1s job
    PATTERN='--force can only be used with --unlock' bad --force --release job token
    PATTERN='--print can only be used with --attach' bad --print fence --acquire job
    PATTERN="--ttl needs a value \(DUR\); try 'redislock --help'" bad --ttl
    PATTERN="NAME and COMMAND are missing; try 'redislock -h'" bad
    PATTERN="COMMAND is missing after the lock's name 'job'; try 'redislock -h'" bad job
    PATTERN="COMMAND is missing after the lock's name 'job'; try 'redislock -h'" bad job --
    PATTERN="COMMAND is missing after the lock's name 'job'; try 'redislock -h'" bad -- job
    PATTERN="NAME is missing; try 'redislock -h'" bad -c 'touch "$ROOM/ran"'
    PATTERN='--command and a COMMAND cannot be used together' bad -c 'touch "$ROOM/ran"' job "${touch[@]}"
    PATTERN='--command accepts only one LINE; put it in quotes' bad job -c 'touch "$ROOM/ran"' false
    assert_equal "$(rcli dbsize)" 0
    # The server has counted the connection for DBSIZE and this one since the start of the test.
    assert_equal "$(rcli info stats | grep -o '^total_connections_received:[0-9]*')" total_connections_received:2
}
