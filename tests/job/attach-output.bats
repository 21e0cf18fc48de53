#!/usr/bin/env bats
# The standard error that --attach keeps for its reason if it cannot use pidfd_getfd(2). A filter replaces Ubuntu's Yama.
# heavy/cron.bats has a real cron.

load ../lib/common
load ../lib/listeners
load ../lib/locks
load ../lib/scripts

setup() {
    common_setup
    redis_start
    scripts_setup
    "$REDISLOCK_TOOLS/sandbox" harmless true || skip 'optional: this system has no seccomp filters'
    cd "$ROOM" || return
    SCRIPT=("$REDISLOCK_TOOLS/sandbox" system-service sh script)
    REASON='redislock: k: lost the lock: .*; stopping the script with SIGTERM$'
    script_of script <<<'"$REDISLOCK_BIN" --attach -k 2s k || exit; stay'
}

# start_with KIND: starts the script ($job) with this kind of standard error. The journal is copied to job.out, followed by
# the line "closed".
start_with() {
    need python3
    spawn job python3 -c 'import os, socket, sys
reader, journal = socket.socketpair()
if os.fork() == 0:
    journal.close()
    print(reader.makefile().read() + "closed")
    sys.exit()
os.environ["JOURNAL_STREAM"] = "{0.st_dev}:{0.st_ino}".format(os.fstat(journal.fileno()))
os.mkfifo("fifo")
kinds = {"journal": journal.fileno(), "socket": socket.socketpair()[0].detach(), "pipe": os.pipe()[1],
         "terminal": os.openpty()[1], "file": 2, "deleted-fifo": os.open("fifo", os.O_RDWR)}
os.unlink("fifo")
os.dup2(kinds[sys.argv[1]], 2)
os.execv(sys.argv[2], sys.argv[2:])' "$1" "${SCRIPT[@]}"
    wait_until 10000 inside "$job"
}

# start_with_mail RULE: starts the script ($job) in dash, below this filter. $reader reads its deleted standard error.
start_with_mail() {
    : >mail
    exec {reader}<mail
    spawn job sh -c 'exec 2>mail && rm mail && exec "$@"' sh "$REDISLOCK_TOOLS/sandbox" "$1" dash script
    wait_until 10000 inside "$job"
}

lose_lock() {
    await_first_renewal k
    lock --unlock --force k
    reap job
    assert_status 143
    wait_until 5000 background_processes_are 0
}

@test "--attach prints its reason to a deleted file that it cannot open again" {
    local ordinary=() reader
    ((EUID != 0)) || ordinary=(setpriv --bounding-set -dac_override --inh-caps -dac_override)
    : >mail
    exec {reader}<mail
    spawn job "${ordinary[@]}" sh -c 'exec 2>mail && chmod 400 mail && rm -f mail && exec "$@"' sh "${SCRIPT[@]}"
    wait_until 10000 inside "$job"
    lose_lock
    assert_equal "$(grep -c "^$REASON" <&"$reader")" 1
}

@test "the reason arrives while dash redirects its own standard error for a quiet step" {
    need dash
    local reader rule
    script_of script <<<'"$REDISLOCK_BIN" --attach -k 2s k || exit; stay >/dev/null 2>&1'
    for rule in harmless system-service; do # with and without pidfd_getfd(2)
        start_with_mail "$rule"
        lose_lock
        assert_equal "$rule $(grep -c "^$REASON" <&"$reader")" "$rule 1"
    done
}

@test "later output does not overwrite the reason in a deleted file that --attach can open again" {
    local reader
    script_of script <<<'trap "printf \"%200s\n\" cleanup >&2; exit 143" TERM; "$REDISLOCK_BIN" --attach k || exit; stay'
    : >mail
    exec {reader}<mail
    spawn job sh -c 'exec 2>mail && rm mail && exec "$@"' sh "${SCRIPT[@]}"
    wait_until 10000 inside "$job"
    lose_lock
    assert_equal "$(grep -cE "^$REASON|^ +cleanup$" <&"$reader")" 2
}

@test "the reason follows the output of a step that has opened the deleted file again" {
    need dash
    local reader rule
    script_of script <<<'"$REDISLOCK_BIN" --attach -k 2s k || exit; { echo step; stay; } >>/dev/stderr 2>&1'
    for rule in harmless system-service; do # with and without pidfd_getfd(2)
        start_with_mail "$rule"
        lose_lock
        assert_equal "$rule $(sed "s/^$REASON/reason/" <&"$reader" | xargs)" "$rule step reason"
    done
}

@test "the reason follows what another program has appended to the script's log" {
    spawn job sh -c 'exec sh script 2>log'
    wait_until 10000 inside "$job"
    echo step >>log
    lose_lock
    assert_equal "$(sed "s/^$REASON/reason/" log | xargs)" 'step reason'
}

@test "--attach prints its reason to the journal, with a priority" {
    start_with journal
    lose_lock
    wait_for_line job.out '^closed$'
    assert_equal "$(grep -c "^<[34]>$REASON" job.out)" 1
}

@test "if the script has redirected its standard error after --attach, the reason goes only there" {
    script_of script <<<'"$REDISLOCK_BIN" --attach k || exit; exec 2>>job.err; stay'
    start_with journal
    lose_lock
    assert_one_line "^$REASON"
    wait_for_line job.out '^closed$'
    assert_equal "$(<job.out)" closed
}

@test "--attach closes the journal when the script has ended, even if the release hangs" {
    start_with journal
    redis_freeze
    go "$job"
    wait_for_line job.out '^closed$'
    background_processes_are 1
    redis_thaw
    wait_until 10000 background_processes_are 0
}

@test "--attach keeps the journal, but no other socket, pipe, terminal or file with a name" {
    need_root_to_look
    local kind fd kept=()
    for kind in journal socket pipe deleted-fifo terminal file; do
        start_with "$kind"
        for fd in "/proc/$(background_processes)"/fd/*; do
            [[ ! $fd -ef /proc/$job/fd/2 ]] || kept+=("$kind")
        done
        go "$job"
        reap job
        wait_until 5000 background_processes_are 0
    done
    assert_equal "${kept[*]}" journal
}

@test "a command substitution with the standard error of --attach returns while the lock is held" {
    script_of script <<<'x=$("$REDISLOCK_BIN" --attach k 2>&1) || exit; stay'
    start_with journal
    assert_key lock:k
    go "$job"
    freed lock:k
}
