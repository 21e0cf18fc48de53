#!/usr/bin/env bats
# --pause and --resume on one server.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/page
load ../lib/record

PAUSED="paused by deploy on $HOSTNAME until [0-9: -]+"

@test "a paused lock counts as held for every kind of run, until --resume" {
    local option
    lock job -- true
    run -0 --separate-stderr lock --pause 1h job
    assert_no_stderr
    assert_line_output "^job: $PAUSED"
    for option in -x -s -S3 --once=1h -w50ms; do
        run -75 --separate-stderr lock "$option" job -- echo ran
        assert_no_output
        assert_one_line "$PAUSED"
    done
    run -75 lock --acquire job
    run -9 lock -q -E 9 job -- echo ran
    assert_no_output
    assert_all_expire
    run -0 lock --resume job
    assert_line_output "^job: resumed; it was $PAUSED"
    lock job -- true
    run -0 lock --resume job
    assert_output 'job: not paused'
}

@test "--status, --list and the metrics show a pause, which is neither a run nor a success" {
    runs_with 1
    assert_metric paused 0
    assert_json .pause null
    lock --pause 1h job
    run -75 lock --status job
    assert_line_output "^job: $PAUSED"
    refute_line_in "$output" free
    run -0 lock --list
    assert_line_output "^job +\(paused\) .*; $PAUSED"
    assert_json '[.held, .holding, .holders, .runs, (.history | length), .pause.user]' '[true,0,[],1,1,"deploy"]'
    assert_json '.pause | [.end, .start] | map(.[:19] + "Z" | fromdate) | .[0] - .[1]' 3600
    assert_metric paused 1
    run -2 lock --status --within 1h job
    assert_line_output "has not succeeded .*; $PAUSED"
}

@test "the running job finishes, and the waiters start in order after --resume" {
    hold one job
    queue_up_all job two three
    run -0 lock --pause 1h job
    assert_line_output '^the running job continues'
    let_go_quiet one
    assert_json '[.holding, .waiting, .runs]' '[0,2,1]'
    rcli config resetstat
    lock --resume job
    calls_reach publish 1
    reap_all two three
    assert_served two three
}

@test "a pause replaces an earlier one, and ends by itself" {
    lock --pause 1h job
    queue_up two job
    run -0 lock --pause 300ms job
    assert_line_output '^job: replaced a pause that had (59m..s|1h00m) left$'
    reap_all two
    assert_served two
    assert_json .pause null
}

@test "a holder restores its key and reports its end during a pause" {
    hold one -t "$(lease 3000)" job
    lock --pause 1h job
    rcli del lock:job
    wait_until 10000 key_exists lock:job
    let_go one
    assert_status 0
    assert_json '[.runs, .losses, .held]' '[1,0,true]'
}

@test "a job that is already done exits 0 during a pause" {
    lock --once 1h job -- echo ran
    lock --pause 1h job
    run -0 lock --once 1h job -- echo ran
    assert_no_output
}

@test "an unknown name is paused with a warning, and is not listed after --resume" {
    lock nightly-report -- true
    run -0 --separate-stderr lock --pause 200d nightly-rpeort
    assert_one_line 'paused, but there is no record of this name; similar names: nightly-report$'
    assert_between "$(rcli ttl "$(state_key nightly-rpeort)")" $((199 * 86400)) $((200 * 86400))
    run lock --list
    assert_line_output '^nightly-rpeort +\(paused\)'
    lock --resume nightly-rpeort
    refute_line_in "$(lock --list)" rpeort
    run -0 lock --resume nightly-repot
    assert_field 'similar names' nightly-report
    assert_no_key "$(state_key nightly-repot)"
}

@test "a repeated request of --pause does not undo a --resume in between" {
    lock --pause 1h other # the server caches the script
    proxy_start
    proxy_do hold s2c
    URL=$PROXY_URL spawn pauser lock --connect-timeout 30s --pause 1h job
    wait_until 10000 holders_are job 1
    lock --resume job
    proxy_do cut
    proxy_do pass s2c
    reap pauser
    assert_output 'the pause is already over'
    lock job -- true
}

@test "--pause exits 0 if the pause was stored and the server fails afterwards" {
    talker_start 'raw *2\r\n$2\r\nOK\r\n:0\r\n' 'reply -ERR what'
    URL=$TALKER_URL run -0 --separate-stderr lock --pause 1h job
    assert_output 'the lock is paused, but it is unknown whether a job is still running'
    assert_one_line 'ERR what'
}

@test "a job can be paused and resumed if the memory of the server is full" {
    redis_start own
    redis_use own
    lock job -- true
    rcli config set maxmemory 1
    lock --pause 1h job
    assert_metric paused 1
    lock --resume job
    assert_metric paused 0
}

@test "the name of the administrator stays text" {
    LOGNAME=$'\e[31m:|' lock --pause 1h job
    refute_raw "$(lock --list; lock --status job; lock --status --within 1h job; lock --resume job)"
}

@test "bad values exit 64, a key that is not a lock exits 76, and nothing is changed" {
    local value
    for value in 0 -1 inf soon ''; do
        run -64 lock --pause "$value" job
    done
    run -64 lock --pause 1h
    run -64 lock --resume one two
    rcli rpush lock:job x
    run -76 lock --pause 1h job
    assert_equal "$(rcli dbsize)" 1
}

@test "--pause warns about -w on the command line, and about a pattern that is not a known name" {
    lock 'job[1]' -- true
    run -0 --separate-stderr lock --pause 1h -w 10m 'job[1]'
    assert_one_line '--pause ignores --wait'
    REDISLOCK_WAIT=10m run -0 --separate-stderr lock --pause 1h 'job[1]'
    assert_no_stderr
    run -0 --separate-stderr lock --pause 1h 'job*'
    assert_one_line 'does not accept a pattern'
}

@test "--pause and --unlock name the waiters that will start afterwards" {
    lock --acquire job
    queue_up two job
    run -0 lock --pause 1h job
    assert_field waiting "1: $HOSTNAME \(pid $two, deploy\); will start after the pause"
    lock --resume job
    run -0 lock --unlock --force job
    assert_field waiting "1: $HOSTNAME \(pid $two, deploy\); will start afterwards"
    reap_quiet two
}

# timing: the job must end during the pause.
# bats test_tags=timing
@test "if the holder ends during a pause, a waiter starts at the end of the pause" {
    hold holder -t 10m job
    lock --pause 3s job
    spawn waiter lock -w 1h job -- true
    wait_until 10000 queue_length_is job 1
    let_go_quiet holder
    reap_quiet waiter 10000 # without a reason, it asks again only after about 20 s
}
