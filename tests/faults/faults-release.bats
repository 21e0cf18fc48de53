#!/usr/bin/env bats
# Failures after the command has ended. redislock tries to release the lock for a limited time, never deletes the
# lock of another holder, and reports what happened. The exit status is always that of the command.

load ../lib/common
load ../lib/locks
load ../lib/trouble
load ../lib/listeners

setup() {
    common_setup
    redis_start
}

# start VAR [OPTION]... NAME: starts a job that holds NAME until `finish VAR` ends it with status 7.
start() {
    local variable=$1
    shift
    rm -f "$ROOM/$variable.out" # from an earlier job with this name
    spawn "$variable" lock "$@" -- sh -c \
        'echo started; until [ -e "$0" ]; do sleep 0.02; done; exit 7' "$ROOM/$variable.go"
    wait_for_line "$ROOM/$variable.out" started
}

finish() {
    touch "$ROOM/$1.go"
    reap "$1"
    assert_status 7
    assert_output started
}

# ShedLock#2583, laravel#26213, #20709, #53342, reinhardt-web#740
@test "a release never deletes the lock of the next holder" {
    start job job
    await_first_renewal job
    rcli del lock:job
    without_waking hold other job
    local value
    value=$(rcli get lock:job)
    finish job
    assert_one_line "the lock was lost while the command was running: it is now held by .* \(pid $other, "
    assert_equal "$(rcli get lock:job)" "$value"
    assert_between "$(rcli pttl lock:job)" 50000 60000
    let_go_quiet other
    assert_free job
}

# ShedLock#2583, laravel#26213, #20709, #53342, reinhardt-web#740
@test "a release never deletes the lock of another program, whatever its value is" {
    local theirs holder='another program'
    for theirs in other '' 1 'a b' almost-ours; do
        start job job
        await_first_renewal job
        [[ $theirs != almost-ours ]] || theirs=$(rcli get lock:job)x holder='.* \(pid '
        rcli set lock:job "$theirs" px 60000
        finish job
        assert_one_line "the lock was lost while the command was running: it is now held by $holder"
        assert_equal "$(rcli get lock:job)" "$theirs"
        assert_between "$(rcli pttl lock:job)" 30000 60000
        rm "$ROOM/job.go"
        rcli del lock:job
    done
}

# ShedLock#2583, laravel#26213, #20709, #53342, reinhardt-web#740
@test "a release never deletes a key that has another type" {
    start job job
    await_first_renewal job
    rcli del lock:job
    rcli rpush lock:job a b
    finish job
    assert_one_line "cannot release the lock: unix://$SOCK: (ERR Error running script .*)?WRONGTYPE "
    assert_equal "$(rcli lrange lock:job 0 -1)" $'a\nb'
}

# ShedLock#2583, laravel#26213, #20709, #53342, reinhardt-web#740
@test "with --min-hold, a release does not overwrite the lock of the next holder" {
    start job --min-hold 30 job
    await_first_renewal job
    rcli set lock:job theirs px 60000
    finish job
    assert_line_stderr 'the lock was lost'
    assert_equal "$(rcli get lock:job)" theirs
    start job2 --min-hold 30 job2
    await_first_renewal job2
    rcli del lock:job2
    finish job2
    assert_line_stderr 'the lock was lost'
    assert_no_key lock:job2
}

# redsync#107, #125, #143
@test "a deleted key, a lost lock and an unreachable server are reported with different messages" {
    start deleted deleted
    await_first_renewal deleted
    rcli del lock:deleted
    finish deleted
    assert_one_line ': deleted: the lock was lost while the command was running: its key was missing when the command ended$'

    start taken taken
    await_first_renewal taken
    rcli set lock:taken theirs px 60000
    finish taken
    assert_one_line ': taken: the lock was lost while the command was running: it is now held by another'

    start unknown -t 3 unknown
    redis_stop
    finish unknown
    assert_line_stderr ": unknown: cannot release the lock: unix://$SOCK: [^;]+; it will expire$"
}

# hiredis#840, #432
@test "if the server is killed before the command ends, redislock exits in time with the command's status" {
    start job -t 3 job
    redis_kill9
    local before
    before=$(boottime_ms)
    finish job
    assert_between $(($(boottime_ms) - before)) 0 5000
    assert_line_stderr 'cannot release the lock'
}

# hiredis#840, #432
@test "if the server is frozen before the command ends, redislock exits in time with the command's status" {
    start job -t 3 job
    redis_freeze
    local before
    before=$(boottime_ms)
    finish job
    assert_between $(($(boottime_ms) - before)) 0 5000
    assert_line_stderr 'cannot release the lock: .*no answer in time'
    redis_thaw
    wait_until 5000 key_absent lock:job
}

@test "redislock does not release the lock after its lease has ended" {
    proxy_start
    URL=$PROXY_URL start job -t 3 job
    proxy_do hold
    touch "$ROOM/job.go"
    reap job
    assert_status 7
    wait_until 5000 key_absent lock:job
    hold other job
    proxy_do pass # the release arrives late and finds another value
    assert_process "$(held_pid other)"
    let_go_quiet other
}

@test "the lock is released even if the server was unavailable for more than 5 s" {
    start job -v job
    redis_freeze
    touch "$ROOM/job.go"
    wait_until 5000 child_has_ended
    wait_for_line "$ROOM/job.err" 'cannot release the lock: .*no answer in time; trying again'
    wait_until 10000 is_past $(($(boottime_ms) + 6000))
    redis_thaw
    reap job 20000
    assert_status 7
    assert_line_stderr 'released the lock'
    assert_free job
}

@test "SIGTERM ends the attempts to release the lock, and the exit status is still that of the command" {
    start job -v job
    redis_kill9
    touch "$ROOM/job.go"
    wait_for_line "$ROOM/job.err" 'cannot release the lock: .*; trying again'
    kill -USR1 "$job" # does not end the attempts
    kill -TERM "$job"
    reap job 5000
    assert_status 7
    assert_line_stderr 'cannot release the lock: unix://[^;]+; it will expire$'
}

# Succeeds if the command of `job` has ended, so that redislock is releasing the lock.
child_has_ended() {
    ! child_of "$job"
}

@test "if another job gets the lock after a lost reply to the release, its lock is kept and no loss is reported" {
    proxy_start
    lock job -- true # the server has cached the scripts
    URL=$PROXY_URL start job job
    await_first_renewal job
    proxy_do drop s2c
    touch "$ROOM/job.go"
    wait_until 5000 key_absent lock:job
    hold other job
    proxy_do pass
    reap job 15000
    assert_status 7
    assert_no_stderr
    assert_key lock:job
    let_go_quiet other
}

# Budibase#18613
@test "a command that ends during a renewal releases the lock" {
    proxy_start
    URL=$PROXY_URL start job -t 3 job
    proxy_do delay 100 c2s
    local before
    before=$(proxy_stat c2s)
    wait_until 5000 proxy_saw c2s $((before + 1)) # the renewal was sent
    finish job
    assert_no_stderr
    assert_no_key lock:job
    proxy_do pass
    assert_free job
}

# Budibase#18613
@test "a command that ends during a renewal without a reply releases the lock" {
    proxy_start
    URL=$PROXY_URL start job -t "$(lease 3000)" job
    proxy_do drop s2c
    local before
    before=$(calls evalsha)
    wait_until 5000 calls_reach evalsha $((before + 1)) # the server has received the renewal
    touch "$ROOM/job.go"
    wait_until 5000 child_has_ended
    proxy_do pass
    reap job
    assert_status 7
    refute_line_stderr 'release|lost'
    assert_free job
}

# ncps#913, blnk#355
@test "after SIGTERM, the lock is released even if the server is slow" {
    proxy_start
    URL=$PROXY_URL hold job job
    proxy_do delay 300
    kill -TERM "$job"
    reap_quiet job
    assert_free job
}
