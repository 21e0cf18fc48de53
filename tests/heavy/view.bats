#!/usr/bin/env bats
# --list --watch on a terminal: the interactive view, tested with tmux.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/queue
load ../lib/job
load ../lib/listeners

setup() {
    one_server_setup
    export REDISLOCK_URL=unix://$SOCK LC_ALL=C.UTF-8
    need tmux
}

teardown() {
    mux kill-server 2>/dev/null || true
    common_teardown
}

# mux ARG...: runs a tmux that only this test uses, without a configuration file.
mux() {
    TMUX='' tmux -u -S "$ROOM/tmux" -f /dev/null "$@"
}

# terminal COLUMNS ROWS: starts a shell with the prompt "ready$" on a terminal of this size.
terminal() {
    mux new-session -d -x "$1" -y "$2" "env PS1='ready\$ ' ENV= dash -i" 3>&-
    wait_until 5000 shows '^ready\$'
}

# type_line TEXT: types TEXT and Return.
type_line() {
    mux send-keys -l "$1"
    mux send-keys Enter
}

screen() {
    mux capture-pane -p
}

# shows REGEX, shows_not REGEX: succeed if a line (no line) of the screen matches; for wait_until.
shows() {
    screen | grep -qE -- "$1"
}

shows_not() {
    ! shows "$1"
}

sees() {
    wait_until "${2:-8000}" shows "$1" 2>/dev/null || fail "no line $1 on: $(screen)"
}

# view [OPTION]...: starts the view on a terminal with 130 columns and 20 rows.
view() {
    terminal "${COLUMNS_WANTED:-130}" 20
    type_line "stty -a >$ROOM/before; $REDISLOCK_BIN --list --watch=100ms $*"
    sees 'q quits'
}

# back_as_before STATUS: asserts that redislock has ended with STATUS and has restored the terminal.
back_as_before() {
    sees '^ready\$$' # otherwise the text appears before the prompt
    type_line "echo status=\$?; stty -a >$ROOM/after; echo done-\$((6*7))"
    sees '^done-42$'
    assert_equal "$(screen | grep '^status=')" "status=$1"
    diff "$ROOM/before" "$ROOM/after"
    assert_equal "$(mux display -p '#{alternate_on} #{cursor_flag}')" '0 1'
    if shows 'q quits|NAME +HOLDER'; then
        fail "a part of the view is left: $(screen)"
    fi
}

@test "the view shows the holder, the age, a bar for the time left, the waiters and the last result" {
    lock backup -c 'exit 4' || true
    hold one -t 30 report
    queue_up two report
    view
    sees "^redislock: 2 locks under 'lock:'; q quits$"
    sees '^ +NAME +HOLDER +AGE +LEFT +WAIT +LAST RUN$'
    sees "^\[#{7,10}-{0,3}\] report +[^ ]+ $one witness +[0-9.]+m?s +(30s|2[0-9](\.[0-9]+)?s) +1 +-$"
    sees '^ +backup +- +- +- +0 +failed 4, [0-9.]+m?s ago$'
    assert_equal "$(mux display -p '#{alternate_on} #{cursor_flag}')" '1 0'
    mux send-keys q
    back_as_before 0
    let_go one
    reap two
}

@test "the view shows all columns in a width of 80, and gives a long name the room of the bar" {
    hold one -t 30 report
    COLUMNS_WANTED=80 view
    sees "^\[#{7,10}-{0,3}\] report +[^ ]+( ($one)?[ a-z]*>)? +[0-9.]+m?s +(30s|2[0-9](\.[0-9]+)?s) +0 +-$"
    run -4 lock db-backup-europe-west-1 -c 'exit 4'
    sees '^db-backup-europe-west-1 +- +- +- +0 +failed 4, [0-9.]+m?s ago$'
    sees '^report +[^ ].* (30s|2[0-9](\.[0-9]+)?s) +0 +-$'
    mux send-keys q
    back_as_before 0
    let_go one
}

@test "the view shows new locks, holders, waiters and results, and the bar gets shorter" {
    view
    sees "^redislock: 0 locks under"
    hold one -t 30 report
    await_first_renewal report
    sees "report +[^ ]+ $one witness"
    rcli pexpire lock:report 12000 >/dev/null
    sees '^\[#{3,4}-{6,7}\] report'
    queue_up two report
    sees "report .* 1 +-$"
    let_go one
    reap two
    sees "report +- +- +- +0 +status 0, [0-9.]+m?s ago$"
    rcli flushall >/dev/null
    sees "^redislock: 0 locks under"
    wait_until 5000 shows_not report
    mux send-keys q
    back_as_before 0
}

@test "keys of other programs do not count, and do not use the place of a lock" {
    rcli eval 'for i = 1, 50 do redis.call("HSET", "lock:a" .. i, "field", 1) end' 0
    lock job -- true
    view
    sees "^redislock: 1 locks under 'lock:'; q quits$"
    sees '^ +job +- '
    shows_not '^…$'
    mux send-keys q
    back_as_before 0
}

@test "the view does not read all keys of other programs for each frame" {
    rcli eval 'for i = 1, 200 do redis.call("HSET", "lock:b" .. i, "field", 1) end' 0
    lock a -- true
    view
    sees '^ +a +- '
    sees '^…$'
    mux send-keys q
    back_as_before 0
}

@test "the view adapts to the size of the terminal" {
    local i
    for i in {1..30}; do
        rcli set "lock:ümläut-€-$i" x px 60000 >/dev/null
    done
    view
    sees '^…$'
    assert_between "$(screen | grep -c 'another program')" 10 18
    mux resize-window -x 50 -y 10
    sees "^NAME +HOLDER? *"
    wait_until 5000 no_line_over 50
    wait_until 5000 rows_are 6
    mux resize-window -x 120 -y 45
    wait_until 5000 rows_are 30
    wait_until 5000 shows_not '^…$'
    assert_equal "$(screen | grep -c 'q quits')" 1
    mux resize-window -x 1 -y 1
    mux resize-window -x 130 -y 4
    wait_until 5000 rows_are 1
    sees 'q quits'
    mux resize-window -x 130 -y 20
    wait_until 5000 rows_are 16
    sees 'q quits'
    mux send-keys x Enter Space # keys without a function
    sees 'q quits'
    mux send-keys q
    back_as_before 0
}

no_line_over() {
    [[ $(screen | wc -L) -le $1 ]]
}

rows_are() {
    [[ $(screen | grep -c '\[*.*ümläut') == "$1" ]]
}

@test "the terminal is restored, whether a key or a signal ends the view" {
    view
    mux send-keys C-c
    back_as_before 130
    local signal pid
    for signal in TERM HUP QUIT; do
        type_line "clear; $REDISLOCK_BIN --list --watch=100ms"
        sees 'q quits'
        pid=$(view_pid)
        kill -"$signal" "$pid"
        wait_until 5000 process_gone "$pid"
        back_as_before "$((128 + $(kill -l "$signal")))"
    done
    type_line "clear; $REDISLOCK_BIN --list --watch=100ms"
    sees 'q quits'
    mux send-keys C-z # has no effect, because the shell would use the screen of the view
    sees 'q quits'
    mux send-keys q
    back_as_before 0
}

# Prints the PID of the process that shows the view.
view_pid() {
    local shell
    shell=$(mux display -p '#{pane_pid}')
    tr -d ' ' <"/proc/$shell/task/$shell/children"
}

# timing: the view must show the outage, and the server return, within the lease.
# bats test_tags=timing
@test "the view continues while the server is away, and shows the error" {
    redis_start own
    redis_use own
    export REDISLOCK_URL=unix://$SOCK
    hold one -t 6 report
    view --connect-timeout 300ms
    sees "report +[^ ]+ $one"
    redis_kill9 own
    sees "^unix://$SOCK: .*Connection refused$"
    redis_restart own
    sees "report +[^ ]+ $one" 15000 # the holder has restored it
    wait_until 5000 shows_not 'refused'
    mux send-keys q
    back_as_before 0
}

@test "the view prints no control characters from names or from a server" {
    rcli set $'lock:esc\e[2Jgone' x px 60000 >/dev/null
    rcli set 'lock:%1B[2Jgone' x px 60000 >/dev/null
    LOGNAME=$'\e[2Jroot' hold one last
    view
    sees 'esc|x1b.2Jgone'
    sees 'last '
    mux send-keys q
    back_as_before 0
    let_go one
    talker_start --repeat-last "reply -ERR bad \\x1b[2J news"
    run on_pty "$REDISLOCK_BIN" -u "$TALKER_URL" --list --watch=50ms <<'STEPS'
expect ERR bad
wait
STEPS
    [[ $output != *$'\e[2J'* ]]
}

@test "an error before the view starts is printed without changing the screen" {
    terminal 100 20
    type_line "$REDISLOCK_BIN -u unix:///no-server --connect-timeout 100ms --list --watch; echo status=\$?"
    sees '^status=69$'
    sees 'no working Redis$'
    assert_equal "$(mux display -p '#{alternate_on}')" 0
}

# dumb-init#25, #174, tini#21, bubblewrap#735
@test "a full-screen program works, and the terminal is restored" {
    command -v vi >/dev/null || command -v less >/dev/null || skip_or_fail 'neither vi nor less'
    export LOG
    printf 'first line of the file\n' >"$LOG"
    if command -v less >/dev/null; then
        on_shell <<'END'
expect =>
line TERM=vt100 $L k -- less $LOG; echo "status $?"; stty -a | grep -o ' -*icanon'
expect first line of the file
send q
expect status 0
expect  icanon
line exit
wait 0
END
    fi
    if command -v vi >/dev/null; then
        on_shell <<'END'
expect =>
line TERM=vt100 $L k -- vi -u NONE $LOG; echo "status $?"; stty -a | grep -o ' -*icanon'
expect first line of the file
send Oadded\e
send :wq\r
expect status 0
expect  icanon
line exit
wait 0
END
        assert_equal "$(head -n 1 "$LOG")" added
    fi
}
