#!/usr/bin/env bats
# A command line that worked with a release has the same status today, and prints at least the same JSON members, events,
# metrics and variables.
#
# A row contains the releases that it applies to (all, VERSION, VERSION+ or !VERSION), the exit status, and a line for bash.
# Each line of its output is a fact: the program may add facts, but must not lose any. lib/facts.bash has the functions.

load ../lib/common
load ../lib/servers
load ../lib/releases

setup_file() { releases_setup_file; }

setup() {
    releases_setup
    # The permissions in the manual of 0.1.0
    rcli acl setuser cron on '>secret' resetkeys '~lock:*' resetchannels '&lock:*' -@all \
        +{eval,evalsha,get,set,del,exists,type,pexpire,pttl,hget,hmget,hset,hincrby,time,select,zadd,zrem,zrange,zcard,zrank} \
        +{zscore,zrangebyscore,zremrangebyscore,hgetall,scan,'cluster|slots',multi,exec,subscribe,unsubscribe,publish,pubsub} \
        +{asking,wait} >/dev/null
    (umask 077; echo secret >redislock-password)
    printf '%s\r\n' '# comment' '' ' REDISLOCK_PREFIX = "shop:"' REDISLOCK_{SHARED=no,EXCLUSIVE=yes,MIN_HOLD=0,MAX_RUNTIME=6h} \
        REDISLOCK_{SIGNAL=TERM,KILL_AFTER=10s,FOREGROUND=0,WAIT_DESCENDANTS=1,WAIT=10m,NONBLOCK=no,JITTER=1ms,QUIET=no,TTL=2m} \
        REDISLOCK_{CONFLICT_EXIT_CODE=75,QUIET_FOR=1h,ON_LOST=kill,NO_RESTORE=no,ON_ERROR=fail,CONNECT_TIMEOUT=30s,VERBOSE=no} \
        REDISLOCK_{WAIT_REPLICAS=0,LOG_FORMAT=text,STATUS_FD=2,USER=cron,SENTINEL_USER=a,SNI=a,INSECURE=no,PREFIX=lock:shop:} \
        REDISLOCK_{,SENTINEL_}PASSWORD_FILE=redislock-password >full.conf
}

# facts_of PROGRAM LINE: runs LINE with empty servers, and prints its sorted output and its status.
facts_of() {
    local status=0
    empty_servers
    printf 'source %q\n%s\n' "$ROOT/tests/lib/facts.bash" "$2" >line.sh
    PATH=${1%/*}:$PATH timeout 60 bash -o pipefail line.sh </dev/null >line.out 2>line.stderr 3>&- || status=$?
    echo "status $status" | sort -u - line.out
}

# lost_facts RELEASE STATUS LINE: prints the facts of RELEASE that are not in the file `present`.
lost_facts() {
    facts_of "$(release_program "$1")" "$3" >released
    grep -qx "status $2" released || fail "$1 does not exit with $2: $3: $(cat released line.stderr)" || return
    comm -23 released present
}

# Asserts that the program has all facts of the rows on stdin.
assert_compatible() {
    local selector expected line releases release lost report=''
    while read -r selector expected line; do
        releases=$(releases_matching "$selector")
        facts_of "$REDISLOCK_BIN" "$line" >present
        for release in $releases; do
            lost=$(lost_facts "$release" "$expected" "$line")
            [[ -z $lost ]] || report+="$line"$'\n'"  only with $release: ${lost//$'\n'/; }"$'\n'
        done
    done
    [[ -z $report ]] || fail "$report"
}

# Asserts that the program differs from the release of each row, so that no exception is listed without a need.
assert_exceptions() {
    local release expected line lost
    while read -r release expected line; do
        facts_of "$REDISLOCK_BIN" "$line" >present
        lost=$(lost_facts "$release" "$expected" "$line")
        [[ -n $lost ]] || fail "this works as in $release: $line"
    done
}

@test "a run has the output, status and events of each release" {
    assert_compatible <<'END'
all    0   redislock --help | grep -oE '^ +(-., )?--[a-z-]+' | grep -oE -- '-[a-zA-Z-]+'
all    0   redislock --help | grep -oE -- '-., --[a-z-]+'
all    0   redislock -V | grep -cE '^redislock [0-9]+\.[0-9]+\.[0-9]+'
all    0   redislock j true 2>&1 | wc -c
all    0   echo input | redislock j -- cat
all    0   redislock j printf '<%s>' -w '' -- 'a b'
all    7   events j -c 'exit 7'
all    3   redislock -c 'exit 3' j
all    143 events j -c 'kill $$'
all    126 events j ./full.conf
all    127 events j ./missing
all    124 events --max-runtime 100ms --signal HUP -k 1 j sleep 9
END
}

@test "a lost lock has the status and events of each release" {
    assert_compatible <<'END'
all    79  events -t 3 j -c 'redis-cli -s $SOCK set lock:j other; sleep 9'
all    0   events -t 3 j -c 'redis-cli -s $SOCK del lock:j; until grep -q extended ev; do sleep 0.1; done' && shape <ev
all    79  events -t 3 --no-restore j -c 'redis-cli -s $SOCK del lock:j; sleep 9'
all    0   events -t 3 --on-lost warn j -c 'redis-cli -s $SOCK set lock:j x; until grep -q lost ev; do sleep 0.1; done'
END
}

@test "a held lock has the status, events and JSON of each release" {
    assert_compatible <<'END'
all    75  acquire; events -n j true
all    75  acquire; events -w 500ms j true
all    0   acquire; redislock -qE0 j echo ran 2>&1 | wc -c
all    9   acquire; REDISLOCK_CONFLICT_EXIT_CODE=9 redislock --quiet-for 1h j true 2>&1 | wc -c
all    75  acquire; redislock --log-format json j true 2>&1 | shape
all    75  cli set lock:j other px 60000; json --list; events j true
all    76  cli lpush lock:j a; redislock j true
all    75  redislock --min-hold 5m j true; minutes; json --list; redislock j true
all    0   acquire -s; json --list; redislock -s j true
all    75  acquire -s; redislock -x j true
all    0   acquire -S 2; json --list; variables -S 2 j; events -S 2 j true
all    78  acquire -S 2; redislock -S 3 j true
END
}

@test "names, settings and logins mean the same as in each release" {
    assert_compatible <<'END'
all    0   variables --foreground --wait-descendants --jitter 1ms j
all    0   variables --prefix p: $'a b{c}%\t\xc3\xa4'
all    0   variables -- "-$(printf %0511d 0)"
all    0   variables --config full.conf j
all    0   REDISLOCK_CONFIG=full.conf REDISLOCK_TTL=3m acquire --prefix lock:; minutes
all    0   for t in 120 1.5h 300000ms 1d; do acquire -t $t; minutes; redislock --release j "$token"; done
all    0   REDIS_URL=$REDISLOCK_URL/2 env -u REDISLOCK_URL redislock j redis-cli -s $SOCK -n 2 exists lock:j
all    0   REDISCLI_AUTH=secret redislock --user cron -s j true
all    75  acquire; CREDENTIALS_DIRECTORY=$PWD redislock --user cron -w 500ms j true
all    0   redislock -u redis://cron:%73ecret@127.0.0.1:$PORT --doctor >/dev/null
all    77  REDISCLI_AUTH=wrong redislock --user cron j true
END
}

@test "errors have the status of each release" {
    assert_compatible <<'END'
all    69  events -u "$DOWN" --connect-timeout 100ms j true
all    0   down --on-error skip j echo ran | wc -c
all    0   down --on-error run j -c 'echo $REDISLOCK_NAME ${REDISLOCK_FENCE-none}'
all    69  down --status j
all    64  redislock --no-such-option j true
all    64  redislock -t never j true
all    78  REDISLOCK_TTL=never redislock j true
all    78  redislock --config missing j true
END
}

@test "the modes for scripts work as in each release" {
    assert_compatible <<'END'
all    75  fence=$(redislock --attach --print fence j) && [ "$fence" -gt 0 ] && redislock --status j >/dev/null
all    75  acquire; redislock --attach=$$ j
all    0   acquire; [ "$token" = "$(cli get lock:j)" ] && redislock --extend -t 9m j "$token" && minutes && REDISLOCK_TOKEN=$token redislock --release j
all    0   acquire; redislock --release j "$token"; for m in check extend release; do redislock --$m j "$token"; echo $m $?; done; json --list
all    0   redislock j redislock --check
END
}

@test "the modes for administrators and several servers work as in each release" {
    assert_compatible <<'END'
all    75  redislock j false; acquire; json --status j unknown
all    0   acquire; redislock -w 9 j true & wait_for_queue; json --list 'j*'; redislock --unlock --force j >/dev/null; wait $!
all    0   redislock --list --json | jq -c .
all    64  acquire; redislock --unlock j >/dev/null
all    0   events -u "$URLS" j true; json -u "$URLS" --list
all    0   redislock -u "$URLS" j redislock -u "$URLS" --check
0.2.0+ 75  acquire; json --status j
0.2.0+ 75  acquire; redislock -E 9 --status j >/dev/null
0.2.0+ 0   redislock -u "$URLS" --status j --json | shape
0.2.0+ 0   acquire -t 5m; REDISLOCK_TTL=1h redislock --extend j "$token"; minutes
END
}

@test "--once, --within and the metrics work as in each release that has them" {
    assert_compatible <<'END'
0.2.0+ 0   redislock --once 1h30m j true; events --once 5min j false && json --list
0.2.0+ 75  redislock --once 1h j false; json --list; redislock --once 1h j true
0.2.0+ 0   redislock --unlock --done j >/dev/null; events --once 1h j false
0.2.0+ 0   redislock -u 127.0.0.1:$PORT j true; redislock -u valkey://127.0.0.1:$PORT --status --within 1h j >/dev/null
0.2.0+ 2   redislock j false; redislock --status --within 1h j >/dev/null
0.2.0+ 3   down --status --within 1h j >/dev/null
0.2.0+ 0   redislock j true; acquire; metrics
0.2.0+ 0   redislock --max-runtime 50ms j sleep 9; json --list
0.2.0+ 0   REDISLOCK_SLOTS=2 acquire -x; json --list
END
}

@test "--pause and --resume work as in each release that has them" {
    assert_compatible <<'END'
0.3.0+ 75  redislock j true; redislock --pause 1h j >/dev/null; metrics; labels; json --status j; events j true
0.3.0+ 75  redislock --pause 1h j >/dev/null; redislock --unlock --force j >/dev/null; redislock -s j true
0.3.0+ 0   redislock --pause '1w 2D' j >/dev/null && redislock --resume j >/dev/null && events j true
0.3.0+ 75  redislock -u "$URLS" --pause 1h j >/dev/null; json -u "$URLS" --status j; redislock -u "$URLS" j true
0.3.0+ 0   redislock --resume j >/dev/null
0.3.0+ 64  redislock --pause inf j
END
}

@test "--attempts, the history and the syntax of files work as in each release that has them" {
    assert_compatible <<'END'
0.3.0+ 75  redislock --once 1h --attempts 1 j false; cli del lock:j; events --once 1h --attempts 1 j true
0.3.0+ 0   redislock --once 1h --attempts 2 j false; cli del lock:j; redislock --once 1h --attempts 2 j true && labels && metrics
0.3.0+ 64  redislock --attempts 1 j true
0.3.0+ 0   redislock j -c 'kill -9 $PPID'; cli del lock:j; redislock j false; redislock --once 300d j true; labels; metrics; json --status j
0.3.0+ 3   redislock --config missing --status --within 400d j >/dev/null
0.3.0+ 0   printf 'export REDISLOCK_TTL=3m # lease\rREDISLOCK_QUIET=on\n' >conf; acquire --config conf && minutes
END
}

@test "--reset, --forward, marks and refusals work as in each release that has them" {
    assert_compatible <<'END'
0.4.0+ 0   redislock --once 1h j true; redislock --reset j >/dev/null; json --status j; redislock --once 1h j echo again
0.4.0+ 75  acquire; redislock --reset j >/dev/null
0.4.0+ 7   events --forward command j -c 'trap "exit 7" TERM; kill $PPID; while :; do sleep 0.1; done'
0.4.0+ 0   redislock j true; redislock j ./missing; labels; metrics; json --status j
0.4.0+ 75  redislock --once 1h j -c 'trap "exit 0" TERM; kill $PPID; while :; do sleep 0.1; done'; labels; json --status j
0.4.0+ 75  redislock --pause 1h j >/dev/null; redislock --once 1h j true; labels; json --status j
END
}

@test "the line 'done until' and the gauge of a failing job work as in each release that has them" {
    assert_compatible <<'END'
0.5.0+ 0   redislock --once 1h j true; redislock --status j | grep -o '^  done until'
0.5.0+ 0   redislock j false; redislock --list --metrics | grep ^redislock_failing
0.5.0+ 0   redislock j false; redislock --unlock --done j >/dev/null; redislock --list --metrics | grep ^redislock_failing
END
}

@test "--forget works as in each release that has it" {
    assert_compatible <<'END'
1.0.0+ 0   redislock j true; redislock --forget j >/dev/null; redislock --list --json
1.0.0+ 75  acquire; redislock --forget j >/dev/null
END
}

@test "lines of 0.1.0 that 0.2.0 refused work again" {
    assert_compatible <<'END'
!0.2.0 0   acquire -E 0
!0.2.0 0   redislock --do >/dev/null
!0.2.0 75  acquire; redislock -E 0 --acquire j 2>&1 | grep -c 'held by'
!0.2.0 75  acquire; redislock -E 0 --attach=$$ j 2>&1 | grep -c 'held by'
!0.2.0 0   redislock -E 0 --attach=$$ j && cli exists lock:j
all    75  acquire; REDISLOCK_CONFLICT_EXIT_CODE=0 acquire
!0.2.0 0   redislock --unlock --force typo >/dev/null; redislock --list --json | jq length
!0.2.0 0   redislock j -c 'setsid -f redislock -w 30 j echo follow-up; sleep 1' | grep follow-up
END
}

@test "an inner run that the holder waits for exits 75" {
    assert_compatible <<'END'
all    75  redislock j redislock -w 2 j true
all    75  redislock j setsid --wait redislock -w 2 j true
all    0   redislock --wait-descendants j setsid -f sh -c 'redislock -w 2 j true; echo $?' | grep 75
END
}

@test "the redis:// URL of any cluster node works as in 0.1.0" {
    cluster_start 0
    NODES="$(redis_port n1) $(redis_port n2) $(redis_port n3)"
    export NODES
    assert_compatible <<'END'
!0.2.0 0   for port in $NODES; do REDISLOCK_URL=redis://127.0.0.1:$port redislock j true || exit; done
END
}

@test "root reads its files from a read-only volume with mode 0777 as in 0.1.0" {
    need_root 'to mount a volume'
    mkdir -p volume/..1
    cp -p full.conf redislock-password volume/..1
    ln -s ..1 volume/..data
    ln -s ..data/{full.conf,redislock-password} volume
    chmod 777 volume
    assert_compatible <<'END'
!0.2.0 0   read_only volume redislock --config volume/full.conf j true
!0.2.0 0   read_only volume redislock --user cron --password-file volume/redislock-password j true
END
}

# The upgrade notes of 0.2.0 name each of these differences, with a remedy.
@test "if 0.1.0 and 0.2.0 contradict each other, 0.2.0 applies" {
    assert_exceptions <<'END'
0.1.0  0   redislock --status --json j | jq .held
0.1.0  0   redislock -u "$URLS" --status --json j | jq '.[0].locks.held'
0.1.0  9   acquire; redislock -E 9 --status j >/dev/null
0.1.0  0   acquire -t 5m; REDISLOCK_TTL=1h redislock --extend j "$token"; minutes
0.1.0  0   redislock j -c 'redislock -w 9 j echo follow-up & sleep 3' | cat
0.1.0  0   REDISLOCK_STATUS_FD=2 variables j
0.1.0  69  down --status --json a b | jq -c .
0.1.0  0   redislock --max-runtime 50ms j sleep 9; redislock --list --json | jq '.[0].last_run.status'
0.1.0  127 redislock j -w 10 true
END
    assert_compatible <<'END'
0.2.0+ 0   redislock --status --json j | jq '.[0].held'
0.2.0+ 0   redislock -u "$URLS" --status --json j | jq '.[0].locks[0].held'
0.2.0+ 75  redislock j -c 'redislock -w 9 j true & wait $!'
0.2.0+ 1   REDISLOCK_STATUS_FD=2 variables j | grep STATUS_FD
0.2.0+ 69  down --status --json a b | wc -c
0.2.0+ 64  redislock j -w 10 true
END
}

@test "--extend warns that it ignores the longer REDISLOCK_TTL that 0.1.0 used" {
    REDISLOCK_TTL=1h run --separate-stderr lock --extend job "$(lock --acquire -t 5m job)"
    assert_status 0
    assert_one_line REDISLOCK_TTL
}
