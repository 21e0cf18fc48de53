#!/usr/bin/env bats
# A lock on several servers: a majority of the configured servers decides.

load ../lib/common
load ../lib/locks
load ../lib/servers
load ../lib/listeners

@test "a run acquires and releases the lock on all servers, with a different token on each" {
    local i values=()
    servers_start 3
    hold_all job -t 30 job
    for i in 1 2 3; do
        values+=("$(rcli_at s$i get lock:job | cut -d: -f2)")
    done
    assert_equal "$(printf '%s\n' "${values[@]}" | sort -u | grep -c .)" 3
    let_go_quiet job
    all_free 3 job
}

@test "the fencing token is the same on every server and in the command" {
    local i
    servers_start 3
    rcli_at s2 hset "$(state_key job)" fence 8000000000000 >/dev/null
    run quorum job -c 'echo $REDISLOCK_FENCE; redis-cli -s '"$(redis_sock s1)"' get lock:job | cut -d: -f3'
    assert_equal "$output" $'8000000000001\n8000000000001'
    for i in 1 2 3; do
        assert_equal "$(rcli_at s$i hget "$(state_key job)" fence)" 8000000000001
    done
    run quorum --status job # this fencing token is not the time of the run
    refute_line_in "$output" 'last used'
}

@test "a run does not need a minority of the servers" {
    servers_start 5
    redis_kill9 s2
    redis_kill9 s5
    run --separate-stderr quorum job -- echo ran
    assert_status 0
    assert_output ran
    assert_no_stderr
    free_on s1 lock:job
}

@test "a frozen minority delays a run only by a short timeout" {
    local began took
    servers_start 3
    quorum job -- true
    redis_freeze s3
    began=$(boottime_ms)
    run --separate-stderr quorum job -- echo ran
    took=$(($(boottime_ms) - began))
    redis_thaw s3
    assert_status 0
    assert_no_stderr
    assert_between "$took" 400 3500
    echo "# with one of three frozen: $took ms" >&3
    wait_until 10000 free_on s3 lock:job
}

@test "a name that cannot be resolved and a closed port delay a run only by a short timeout" {
    local began port
    servers_start 3
    free_port port
    URLS+=,redis://nowhere.invalid,redis://127.0.0.1:$port
    began=$(boottime_ms)
    run --separate-stderr quorum job -- echo ran
    assert_between "$(($(boottime_ms) - began))" 0 4000
    assert_status 0
    assert_no_stderr
}

@test "without a majority, redislock exits 69 in time and reports how many servers have answered" {
    local began
    servers_start 3
    redis_kill9 s1
    redis_kill9 s3
    began=$(boottime_ms)
    run --separate-stderr quorum --connect-timeout 1 job -- touch "$ROOM/ran"
    assert_between "$(($(boottime_ms) - began))" 900 4000
    assert_status 69
    assert_one_line '1 of 3 servers answered, 2 are needed'
    [[ ! -e $ROOM/ran ]]
    all_free_where_alive s2
}

all_free_where_alive() {
    local name
    for name in "$@"; do
        free_on "$name" lock:job || fail "$name: $(rcli_at "$name" get lock:job)"
    done
}

@test "without a majority, a wait exits 69 at its end, and -v reports the reason at once" {
    local began
    servers_start 3
    redis_kill9 s1
    redis_kill9 s3
    began=$(boottime_ms)
    run --separate-stderr quorum -v -w 3 job -- touch "$ROOM/ran"
    assert_between "$(($(boottime_ms) - began))" 2900 8000
    assert_status 69
    assert_line_stderr '1 of 3 servers answered, 2 are needed; .*; trying again$'
    [[ ! -e $ROOM/ran ]]
}

@test "if a majority stops after it has reported a held lock, the wait exits 69 and the job does not run" {
    servers_start 3
    spawn holder "$REDISLOCK_BIN" -u "$URLS" -t 60 job -- "$WITNESS" --out "$ROOM/ready" --signals inf --exit-on TERM
    wait_for_line "$ROOM/ready" '^ready '
    spawn one "$REDISLOCK_BIN" -u "$URLS" -v -w 5 job -- touch "$ROOM/ran"
    spawn two "$REDISLOCK_BIN" -u "$URLS" -v -w 60 --on-error run --connect-timeout 1 job -- touch "$ROOM/ran"
    wait_for_line "$ROOM/one.err" 'waiting by polling: several servers do not have a common queue'
    wait_for_line "$ROOM/two.err" 'waiting, '
    redis_kill9 s1
    redis_kill9 s3
    reap one
    assert_status 69
    reap two
    assert_status 69
    assert_line_stderr 'not running the command, because another run held the lock'
    [[ ! -e $ROOM/ran ]]
    process_end "$holder" KILL
}

# redlock-py#6
# timing: the age of a value distinguishes an attempt from a lock.
# bats test_tags=timing
@test "with --on-error run, the attempt of another host does not prevent the job, but its lock does" {
    local age value statuses
    servers_start 3
    redis_kill9 s2
    redis_kill9 s3
    for age in 0 10; do
        value=redislock1:$(printf '%040d' 1):5:held:$(($(wall_ms) - age * 1000)):60000:web-9:1:1:root:job
        rcli_at s1 set lock:job "$value" >/dev/null
        run --separate-stderr quorum --on-error run --connect-timeout 0.5 job -- echo ran
        statuses+=" $status$output"
    done
    assert_equal "$statuses" ' 0ran 69'
}

@test "the majority is counted from the configured servers, not from the reachable ones" {
    servers_start 5
    redis_kill9 s1
    redis_kill9 s2
    redis_kill9 s3
    run --separate-stderr quorum --connect-timeout 0.5 job -- touch "$ROOM/ran"
    assert_status 69
    [[ ! -e $ROOM/ran ]]
    all_free_where_alive s4 s5
}

@test "with a frozen majority, redislock exits 69, and no lock is left when the servers continue" {
    servers_start 3
    redis_freeze s1
    redis_freeze s2
    run --separate-stderr quorum --connect-timeout 1 job -- touch "$ROOM/ran"
    redis_thaw s1
    redis_thaw s2
    assert_status 69
    [[ ! -e $ROOM/ran ]]
    wait_until 5000 all_free 3 job
}

@test "a server that returns within --connect-timeout is used" {
    servers_start 3
    redis_kill9 s1
    redis_kill9 s2
    spawn late "$REDISLOCK_BIN" -u "$URLS" --connect-timeout 20 job -- echo ran
    wait_until 5000 has_tried s3
    redis_restart s1
    reap late 20000
    assert_status 0
    assert_output ran
}

has_tried() {
    rcli_at "$1" info commandstats | grep -q '^cmdstat_evalsha\|^cmdstat_eval'
}

# timing: it measures how long the refusal takes.
# bats test_tags=timing
@test "if a majority holds the lock, redislock exits 75 at once and names the holder" {
    local began
    servers_start 3
    hold_all job -t 60 job
    began=$(boottime_ms)
    run --separate-stderr quorum job -- true
    assert_between "$(($(boottime_ms) - began))" 0 1500
    assert_status 75
    assert_one_line 'held by .*pid'
    redis_kill9 s1
    run --separate-stderr quorum job -- true
    assert_status 75
    let_go job
    assert_status 0
}

@test "a lock of another program on a minority of the servers does not exclude a run" {
    servers_start 3
    plain_take s1 job
    run --separate-stderr quorum job -- echo ran
    assert_status 0
    assert_output ran
    assert_equal "$(rcli_at s1 get lock:job)" other
    plain_take s2 job
    run --separate-stderr quorum job -- echo ran
    assert_status 75
    assert_equal "$(rcli_at s1 get lock:job)" other
    assert_equal "$(rcli_at s2 get lock:job)" other
    free_on s3 lock:job
}

@test "each run that does not get the lock, also after a wait, counts as one skipped run on each server" {
    local i
    servers_start 3
    hold_all job -t 60 job
    run quorum job -- true
    assert_status 75
    run quorum -w 1 job -- true
    assert_status 75
    for i in 1 2 3; do
        assert_equal "$(rcli_at s$i hget "$(state_key job)" skips)" 2
    done
    let_go_quiet job
}

@test "a run that gets the lock does not count as a skipped run, even if a minority refused it" {
    servers_start 3
    plain_take s1 job
    run quorum job -- true
    assert_status 0
    assert_equal "$(rcli_at s1 hget "$(state_key job)" skips)" ''
}

@test "if half of the servers are locked by another program, redislock exits 75 in time" {
    local began
    servers_start 4
    plain_take s1 job
    plain_take s2 job
    began=$(boottime_ms)
    run --separate-stderr quorum job -- touch "$ROOM/ran"
    assert_between "$(($(boottime_ms) - began))" 200 6000
    assert_status 75
    assert_line_stderr 'held by another program'
    urls_of 2
    rcli_at s2 del lock:job >/dev/null
    run --separate-stderr quorum job -- touch "$ROOM/ran"
    assert_status 75
    [[ ! -e $ROOM/ran ]]
    free_on s2 lock:job
    free_on s3 lock:job
    free_on s4 lock:job
}

@test "an even number of servers causes a warning" {
    servers_start 4
    run --separate-stderr quorum job -- true
    assert_status 0
    assert_one_line '4 servers do not tolerate more failures than 3'
}

@test "six waiting jobs on three servers run one at a time, and each of them runs" {
    local i wins=0
    servers_start 3
    for i in 1 2 3 4 5 6; do
        spawn "c$i" "$REDISLOCK_BIN" -u "$URLS" -w 60 job -- "$WITNESS" --log "$ROOM/log" --sleep 20
    done
    for i in 1 2 3 4 5 6; do
        reap_quiet "c$i" 60000
    done
    assert_no_overlap "$ROOM/log"
    assert_equal "$(grep -c '^start' "$ROOM/log")" 6
    all_free 3 job
}

@test "jobs that start at the same time without -w run one at a time, and the others exit 75" {
    local i round runs=0
    servers_start 3
    for round in 1 2 3 4 5; do
        for i in 1 2 3; do
            spawn "c$i" "$REDISLOCK_BIN" -u "$URLS" "job-$round" -- "$WITNESS" --log "$ROOM/log-$round" --sleep 400
        done
        for i in 1 2 3; do
            reap "c$i" 30000
            [[ $status == 0 || $status == 75 ]] || fail "status $status: $stderr"
            [[ $status == 75 ]] || runs=$((runs + 1))
        done
        [[ ! -e $ROOM/log-$round ]] || assert_no_overlap "$ROOM/log-$round"
    done
    ((runs >= 3)) || fail "only $runs runs in five rounds"
}

# timing: all three requests must be under way within the timeout for a server.
# bats test_tags=timing
@test "if each of three hosts reaches another server first, one of them still runs the job" {
    local i j urls proxies=() controls=() statuses=()
    servers_start 3
    for i in 1 2 3; do
        redis_use s$i
        proxy_start
        proxy_do hold
        proxies+=("$PROXY_URL") controls+=("$PROXY_CONTROL")
    done
    for i in 1 2 3; do
        urls=("${proxies[@]}")
        urls[i - 1]=unix://$(redis_sock s$i)
        spawn "c$i" "$REDISLOCK_BIN" -u "${urls[*]}" job -- sleep 2
    done
    for i in 1 2 3; do
        wait_until 5000 holds_on s$i lock:job
    done
    for j in c2s s2c; do # all requests arrive before the first reply
        for i in 1 2 3; do
            PROXY_CONTROL=${controls[i - 1]} proxy_do pass $j
        done
    done
    for i in 1 2 3; do
        reap "c$i"
        statuses+=("$status")
    done
    assert_equal "$(printf '%s\n' "${statuses[@]}" | sort | xargs)" '0 75 75'
}

@test "two addresses of the same server are detected, and no lock is left" {
    servers_start 2
    redis_start third --tcp
    URLS=unix://$(redis_sock s1),unix://$(redis_sock third),redis://127.0.0.1:$(redis_port third)
    run --separate-stderr quorum job -- touch "$ROOM/ran"
    assert_status 64
    assert_one_line 'the same server'
    [[ ! -e $ROOM/ran ]]
    REDISLOCK_URL=$URLS run --separate-stderr "$REDISLOCK_BIN" job -- true
    assert_status 78
    assert_one_line 'the same server.*; REDISLOCK_URL is set in the environment$'
    free_on s1 lock:job
    free_on third lock:job
}

@test "two databases of the same server are detected, whatever its addresses are" {
    redis_start s1 --tcp
    redis_start s2
    URLS="unix://$(redis_sock s1)?db=1,unix://$(redis_sock s2),redis://127.0.0.1:$(redis_port s1)/2"
    run --separate-stderr quorum job -- touch "$ROOM/ran"
    assert_status 64
    assert_one_line "unix://.*s1.*db=1 and redis://127.0.0.1:$(redis_port s1)/2 are the same server"
    run --separate-stderr quorum -w 1 job -- touch "$ROOM/ran"
    assert_status 64
    run --separate-stderr quorum --doctor
    assert_status 64
    assert_line_output '^failure .*the same server'
    REDISLOCK_URL=$URLS run --separate-stderr "$REDISLOCK_BIN" job -- touch "$ROOM/ran"
    assert_status 78
    [[ ! -e $ROOM/ran ]]
    assert_equal "$(rcli_at s1 -n 1 exists lock:job) $(rcli_at s1 -n 2 exists lock:job)" '0 0'
    # Different databases on different servers are allowed.
    redis_start s3
    URLS="unix://$(redis_sock s1)?db=1,unix://$(redis_sock s2),unix://$(redis_sock s3)?db=2"
    run --separate-stderr quorum job -- echo ran
    assert_output ran
    assert_no_stderr
}

@test "INFO is not sent if all servers use the same database" {
    servers_start 3
    quorum job -- true
    assert_equal "$(rcli_at s1 info commandstats | grep -c '^cmdstat_info:')" 0
}

@test "a replica does not count for the majority, and a message names it" {
    redis_start s1 --tcp --repl-diskless-sync no
    redis_start s3
    replica_start s2 s1
    urls_of 3
    run --separate-stderr quorum job -- echo ran # the two primaries are a majority
    assert_status 0
    assert_output ran
    assert_one_line "cannot use unix://$(redis_sock s2), because replicas are read-only; use their primary"
    redis_kill9 s3
    run --separate-stderr quorum --connect-timeout 0.5 job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line "1 of 3 servers answered, 2 are needed; cannot use unix://$(redis_sock s2), because replicas are read-only"
    [[ ! -e $ROOM/ran ]]
    free_on s1 lock:job
}

@test "a primary and its replicas are not a majority, until the replicas are promoted" {
    redis_start s1 --tcp --repl-diskless-sync no
    replica_start s2 s1
    replica_start s3 s1
    urls_of 3
    run --separate-stderr quorum --connect-timeout 0.5 job -- touch "$ROOM/ran"
    assert_status 69
    assert_one_line "cannot use unix://$(redis_sock s2), unix://$(redis_sock s3), because replicas are read-only"
    [[ ! -e $ROOM/ran ]]
    spawn late "$REDISLOCK_BIN" -u "$URLS" --connect-timeout 20 job -- echo ran
    wait_until 10000 stops_between_attempts "$late" # otherwise s2 keeps a copy of the key on s1
    rcli_at s2 replicaof no one >/dev/null
    kill -CONT "$late"
    reap late 20000
    assert_status 0
    assert_output ran
    assert_one_line "cannot use unix://$(redis_sock s3), because replicas are read-only"
}

# Stops redislock PID; succeeds if the servers do not contain the key of an attempt. Otherwise redislock continues.
stops_between_attempts() {
    kill -STOP "$1"
    wait_until 5000 process_stopped "$1"
    pause 0.05
    free_on s1 lock:job && free_on s2 lock:job && return
    kill -CONT "$1"
    pause 0.1
    return 1
}

@test "a replica that is promoted while a job starts is not taken for its former primary" {
    redis_start s1 --tcp --repl-diskless-sync no
    replica_start s2 s1
    redis_start s3
    redis_use s2
    proxy_start
    proxy_do hold c2s
    URLS=unix://$(redis_sock s1),$PROXY_URL,unix://$(redis_sock s3)
    spawn job "$REDISLOCK_BIN" -u "$URLS" job -- echo ran
    wait_until 5000 holds_on s2 lock:job # the copy of the key on s1
    rcli_at s2 replicaof no one >/dev/null
    proxy_do pass # now s2 refuses the request, because of this key
    reap job
    assert_status 0
    assert_output ran
}

@test "a server that refuses the login does not count, and a majority of them exits 77" {
    servers_start 2
    redis_start s3 --requirepass secret
    urls_of 3
    run --separate-stderr quorum job -- echo ran
    assert_status 0
    assert_no_stderr
    redis_start s2b --requirepass secret
    URLS=unix://$(redis_sock s1),unix://$(redis_sock s2b),unix://$(redis_sock s3)
    run --separate-stderr quorum --connect-timeout 30 job -- true
    assert_status 77
    assert_line_stderr 'NOAUTH .*; use --password-file, and --user'
    free_on s1 lock:job
}

@test "slots, tokens and --wait-replicas are refused with several servers" {
    servers_start 3
    run --separate-stderr quorum -S 2 job -- true
    assert_status 64
    run --separate-stderr quorum --acquire job
    assert_status 64
    run --separate-stderr quorum --wait-replicas 1 job -- true
    assert_status 64
    assert_one_line '--wait-replicas'
    REDISLOCK_WAIT_REPLICAS=1 REDISLOCK_URL=$URLS run --separate-stderr "$REDISLOCK_BIN" job -- true
    assert_status 78
}

@test "--check needs a majority, and --status shows every server" {
    servers_start 3
    hold_all job -t 60 job
    run --separate-stderr quorum --status job
    assert_status 75
    assert_equal "$(grep -c '^server unix:' <<<"$output")" 3
    assert_line_output '^job: held \(held on 3 servers, free on 0, unknown on 0\)$'
    run --separate-stderr quorum --status --json job
    assert_status 75
    assert_equal "$(jq length <<<"$output")" 3
    let_go job
    run --separate-stderr quorum --status job
    assert_status 0
    URL=$URLS run --separate-stderr quorum --no-restore --on-lost warn job -c \
        "\"$REDISLOCK_BIN\" -u '$URLS' --check job && echo held
        redis-cli -s $(redis_sock s1) del lock:job >/dev/null
        \"$REDISLOCK_BIN\" -u '$URLS' --check job && echo held
        redis-cli -s $(redis_sock s2) del lock:job >/dev/null
        \"$REDISLOCK_BIN\" -u '$URLS' --check job; echo \$?"
    assert_output $'held\nheld\n79'
}

@test "--json prints valid JSON for several servers, even if one of them fails" {
    servers_start 3
    quorum job -- true
    rcli_at s2 rpush lock:other x >/dev/null
    run --separate-stderr quorum --status --json job other
    assert_status 0
    assert_line_stderr 'other|not a lock|holds a list'
    assert_equal "$(jq -r 'map(.locks | map(.name) | join("+")) | join(" ")' <<<"$output")" \
        'job+other job job+other'
    redis_kill9 s3
    run --separate-stderr quorum --status --json --connect-timeout 1s job
    assert_equal "$(jq -c 'map(.locks | map(.name)?)' <<<"$output")" '[["job"],["job"]]'
}

@test "an error of stdout is reported once, not for each server" {
    servers_start 3
    REDISLOCK_URL=$URLS run --separate-stderr bash -c '"$REDISLOCK_BIN" --status job >/dev/full'
    assert_status 71
    assert_one_line 'cannot write to stdout: No space left on device$'
}

@test "--status reports whether the lock is held if some servers do not answer" {
    servers_start 3
    hold_all job job
    redis_kill9 s1
    run --separate-stderr quorum --status --connect-timeout 1s job
    assert_status 75
    assert_one_line "$(redis_sock s1): .*refused$" # the lock works without this server
    assert_line_output '^job: held \(held on 2 servers, free on 0, unknown on 1\)$'
    redis_kill9 s2
    run --separate-stderr quorum --status --connect-timeout 1s job
    assert_status 69
    assert_line_output '^job: unknown \(held on 1 servers, free on 0, unknown on 2\)$'
    freeze "$job" # it would restore the lock
    redis_restart s2 # without its data
    run --separate-stderr quorum --status --connect-timeout 1s job
    assert_status 69
    assert_line_output '^job: unknown \(held on 1 servers, free on 1, unknown on 1\)$'
}

@test "--check exits 69 if a majority is away, and does not report a lost lock" {
    servers_start 3
    run --separate-stderr quorum -t 3 job -c "kill -9 $(redis_pid s1) $(redis_pid s2)
        \"$REDISLOCK_BIN\" -u '$URLS' --connect-timeout 0.5 --check job; echo \$?"
    assert_output 69
}

@test "--unlock removes the lock from all servers, and the holder stops" {
    servers_start 3
    hold_all job -t 2 job
    run --separate-stderr quorum --unlock --force job
    assert_status 0
    reap job 15000
    assert_status 79
    all_free 3 job
}

@test "--unlock --force does not remove a run that acquires the lock while it is removed from the servers" {
    servers_start 3
    hold_all old -t 30 job
    process_end "$old" KILL # it would return to s3
    URL=$URLS spawn new lock -w inf -v -t 30 job -c "touch '$ROOM/ran'; until [ -e '$ROOM/end' ]; do sleep 0.1; done"
    wait_for_line "$ROOM/new.err" waiting
    URL=unix://$(redis_sock s3) lock --unlock --force job
    redis_use s2
    proxy_start
    proxy_do forbid lock:job # the first request to each server is for another name
    spawn remover "$REDISLOCK_BIN" -u "${URLS/unix:\/\/$SOCK/$PROXY_URL}" --connect-timeout 60 --unlock --force job
    wait_until 10000 test -e "$ROOM/ran" # it holds the lock on s1 and s3
    proxy_do pass
    reap remover
    assert_status 0
    holds_on s3 lock:job
    touch "$ROOM/end"
    reap new
    assert_status 0
}

@test "--unlock on a terminal asks once for all servers" {
    servers_start 3
    hold_all job job
    run on_pty "$REDISLOCK_BIN" -u "$URLS" --unlock job <<'STEPS'
expect [y/N]
line y
expect removed
expect removed
expect removed
wait 0
STEPS
    assert_status 0
    all_free 3 job
}

@test "--doctor examines every server and the majority" {
    servers_start 3
    run --separate-stderr quorum --doctor
    assert_status 0
    assert_line_output '^ok +3 servers: 1 can fail, and 2 must agree'
    assert_line_output 'majority.*acquired, renewed and released'
    redis_kill9 s2
    run --separate-stderr quorum --connect-timeout 0.5 --doctor
    assert_status 0
    assert_line_output '^failure'
    assert_line_output 'a majority works, but not all servers'
    URLS=unix://$(redis_sock s1),unix://$(redis_sock s3)
    run --separate-stderr quorum --doctor
    assert_line_output '^warning +2 servers do not tolerate more'
    assert_equal "$(rcli_at s1 --scan | grep -c .)" 0
}

@test "--attach holds the lock on a majority for a script" {
    servers_start 3
    export REDISLOCK_URL=$URLS
    run --separate-stderr bash -c '"$REDISLOCK_BIN" --attach job || exit
        "$REDISLOCK_BIN" job -- true; echo $?'
    assert_output 75
    wait_until 5000 all_free 3 job
}

@test "a release whose replies are late on all servers is not reported as a lost lock" {
    local number urls=()
    servers_start 3
    for number in 1 2 3; do
        redis_use "s$number"
        proxy_start
        urls+=("$PROXY_URL")
    done
    URLS=$(IFS=, && echo "${urls[*]}")
    quorum job -- true # now the servers know the scripts
    hold_all job job
    await_first_renewal job s1 s2 s3
    for number in 1 2 3; do
        PROXY_CONTROL=$ROOM/proxy-$number.control proxy_do hold s2c
    done
    kill -TERM "$(held_pid job)"
    wait_until 10000 all_free 3 job
    for number in 1 2 3; do # until redislock has given up the first two attempts
        PROXY_CONTROL=$ROOM/proxy-$number.control wait_until 30000 proxy_saw connections 4
        PROXY_CONTROL=$ROOM/proxy-$number.control proxy_do pass
    done
    reap job 60000
    assert_status 0
    assert_no_stderr
}

# timing: a reply that is delayed by 800 ms must still arrive within the timeout of an attempt.
# bats test_tags=timing
@test "servers that need more than half a second for each reply can be a majority" {
    local name
    servers_start 3
    URLS=
    for name in s1 s2 s3; do
        redis_use "$name"
        proxy_start
        proxy_do delay 800 s2c
        URLS+=${URLS:+,}$PROXY_URL
    done
    run --separate-stderr quorum job -- true
    assert_status 0
    assert_no_stderr
    all_free 3 job
}
