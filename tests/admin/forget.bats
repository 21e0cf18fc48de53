#!/usr/bin/env bats
# --forget. admin-servers.bats runs it with Sentinel, Cluster and an ACL.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/servers
load ../lib/listeners

# assert_in_use REASON: --forget exits with 75, and the record remains.
assert_in_use() {
    run -75 --separate-stderr lock --forget job
    assert_one_line "nothing was deleted, because $1"
    assert_equal "$(rcli exists "$(state_key job)")" 1
}

@test "--forget deletes one name, and says if a job of --once can run again" {
    lock --once 6h job -- true
    lock jobs -- true
    run -0 lock --forget job
    assert_output 'job: deleted the record; the job of --once can run again'
    run -0 lock --forget job
    assert_line_output '^job: free; there is no record of this name$'
    assert_field 'similar names' jobs
    run -0 lock --forget jobs
    assert_output 'jobs: deleted the record'
    assert_equal "$(rcli dbsize)" 0
    run -64 lock --forget
    run -64 lock --forget one two
}

@test "--forget changes nothing while the name is in use, and says why" {
    lock --pause 1h job
    assert_in_use 'the lock is paused'
    assert_line_output '^job: paused by'
    lock --resume job
    hold one job
    assert_in_use 'the lock is held'
    assert_line_output "^job: held by .*pid $one"
    await_first_renewal job
    queue_up two job
    kill -STOP "$one" "$two"
    rcli del lock:job
    assert_in_use 'a run waits'
    assert_field waiting "1: $HOSTNAME \(pid $two, deploy\)"
    crash "$two"
    assert_in_use 'a job may still be running without the lock'
    crash "$one"
    await_listeners 0 # its connection can outlast its main thread
    lock --forget job
    assert_equal "$(rcli dbsize)" 0
}

@test "--forget changes no server of a quorum if the last one has a job, is a replica, or is down" {
    servers_start 3
    URL=$URLS
    lock job -- true
    rcli_at s3 set lock:job 4711
    run -75 lock --forget job
    rcli_at s3 del lock:job
    redis_start primary --tcp
    rcli_at s3 replicaof 127.0.0.1 "$(redis_port primary)"
    run -69 lock --forget --connect-timeout 200ms job
    redis_stop s3
    run -69 lock --forget --connect-timeout 200ms job
    assert_line_output 'nothing was deleted, because --forget needs all servers'
    assert_equal "$(rcli_at s1 exists "$(state_key job)") $(rcli_at s2 exists "$(state_key job)")" '1 1'
}

@test "--forget sends the fencing token of its check, and reports a refusal or an error after the check" {
    local free='raw *2\r\n+OK\r\n:0\r\n' state='raw *6\r\n:1\r\n*0\r\n*0\r\n:0\r\n:0\r\n*2\r\n$5\r\nfence\r\n$4\r\n4711\r\n'
    talker_start "$free" "$state" 'raw *2\r\n+OK\r\n:5\r\n' "$free" "$state" 'reply -NOPERM no'
    URL=$TALKER_URL run -75 --separate-stderr lock --forget job
    assert_one_line 'the record remains, because the name has just been used'
    grep -q '"4711"$' "$TALKER_LOG"
    URL=$TALKER_URL run -77 lock --forget job
    assert_line_output 'the record may remain'
}
