#!/usr/bin/env bats
# --attach shares the offset of descriptor 2 with the script and its mailer, so a seek can make them skip their input.
# attach-output.bats tests the seek that is needed, and heavy/hanging-mount.bats one that would hang.

load ../lib/common
load ../lib/listeners
load ../lib/locks
load ../lib/scripts

setup() {
    common_setup
    redis_start
    scripts_setup
    cd "$ROOM" || return
    seq 100000 >input
}

# lose_lock: waits until the script has created the file `busy`, and removes its lock.
lose_lock() {
    wait_until 10000 test -e busy
    await_first_renewal k
    lock --unlock --force k
}

finish_script() {
    : >proceed
    reap job
    assert_status 0
}

finish_after_warning() {
    wait_until 10000 event_seen events lost
    pause 1 # the reason follows this event, and leaves no trace that the test could wait for
    finish_script
}

# start_bash FIRST-LINE [OPTION]...: starts a script without a standard error, so bash opens the script as descriptor 2.
start_bash() {
    cat >script <<END
$1
"\$REDISLOCK_BIN" --attach --status-fd 5 ${*:2} k 5>events || exit
until [ -e proceed ]; do touch busy; sleep 0.05; done
echo last step >>steps
END
    : >steps
    spawn job sh -c 'exec bash script >/dev/null 2>&-'
}

@test "after 2>&-, a bash script with --on-lost warn runs its remaining lines" {
    start_bash : --on-lost warn
    lose_lock
    finish_after_warning
    assert_equal "$(<steps)" 'last step'
}

@test "after 2>&-, a bash script with a trap for TERM runs its remaining lines" {
    start_bash 'trap "echo trap >>steps" TERM'
    lose_lock
    wait_for_line steps '^trap$'
    finish_script
    assert_equal "$(xargs <steps)" 'trap last step'
}

@test "after 2>&-, a Python script reads its whole input from descriptor 2" {
    need python3
    cat >script <<'END'
import os, subprocess, time
subprocess.run([os.environ["REDISLOCK_BIN"], "--attach", "--on-lost", "warn", "--status-fd", "5", "k"],
               check=True, pass_fds=[5])
rows = open("input")
rows.readline()
open("busy", "w").close()
while not os.path.exists("proceed"):
    time.sleep(0.05)
print("descriptor", rows.fileno(), "rows", 1 + len(rows.readlines()))
END
    # python3 can be a wrapper in bash, which would take descriptor 2.
    spawn job sh -c 'exec "$0" script 5>events 2>&-' "$(python3 -c 'import sys; print(sys.executable)')"
    lose_lock
    finish_after_warning
    assert_output 'descriptor 2 rows 100000'
}

@test "a Perl script that closes descriptor 2 after the call reads its whole input from it" {
    need perl
    cat >script <<'END'
system($ENV{REDISLOCK_BIN}, qw(--attach --on-lost warn --status-fd 5 k)) == 0 or die;
close STDERR;
open my $input, '<', 'input' or die;
my @rows = scalar <$input>;
open my $busy, '>', 'busy' or die;
select undef, undef, undef, 0.05 until -e 'proceed';
push @rows, <$input>;
printf "descriptor %d rows %d\n", fileno $input, scalar @rows;
END
    spawn job sh -c 'exec perl script 5>events'
    lose_lock
    finish_after_warning
    assert_output 'descriptor 2 rows 100000'
}

# Like atd, the test rewinds the output when the script has ended, and reads it through the same descriptor.
@test "the warning about processes that cannot be killed does not move a mailer to the end of the output" {
    need_root 'to start a process as another user'
    need setpriv perl
    local mail
    script_of script <<<'"$REDISLOCK_BIN" --attach -k 1s k || exit; cat input >&2
        setpriv --reuid 1 --regid 1 --clear-groups sh -c "echo ready; exec sleep 60" & touch busy; stay'
    exec {mail}<>mail
    spawn job sh -c 'exec "$@" 2>&5' sh setpriv --bounding-set -kill sh script 5>&"$mail"
    wait_for_line job.out '^ready$'
    lose_lock
    reap job
    perl -e 'sysseek STDIN, 0, 0 or die' <&"$mail"
    wait_for_line mail 'cannot kill these processes'
    assert_equal "$(grep -cx 100000 <&"$mail")" 1
}
