# Scripts that use --attach, and the background processes that hold their locks. Loaded after common.bash and
# locks.bash:  load ../lib/scripts

# The installed shells. Each is one string, which `spawn` gets unquoted:  spawn one $shell "$ROOM/script"
# With REDISLOCK_STRICT=1, all of them must be installed.
SHELLS=()
for _shell in dash bash zsh 'busybox sh'; do
    if [[ ${REDISLOCK_STRICT:-0} == 1 ]] || command -v "${_shell% sh}" >/dev/null; then
        SHELLS+=("$_shell")
    fi
done

# Sets the server for the scripts.
scripts_setup() {
    export REDISLOCK_URL=unix://$SOCK
    ln -sf "$(readlink -f "$REDISLOCK_BIN")" "$ROOM/redislock"
    REDISLOCK_BIN=$ROOM/redislock # so that an ordinary user can find the background processes by their arguments
}

# script_of NAME: writes a script from stdin to $ROOM/NAME. In the script, `stay` creates $ROOM/inside.PID and waits
# for `go PID`, without starting a process.
script_of() {
    {
        printf '%s\n' 'stay() { echo "$1" >"$ROOM/inside.$$"; read -r _ <"$ROOM/go.$$"; }' \
            'mkfifo "$ROOM/go.$$"'
        cat
    } >"$ROOM/$1"
}

# inside PID: succeeds if the script has reached `stay`; for wait_until.
inside() {
    [[ -s $ROOM/inside.$1 ]]
}

# run_script VAR SHELL [FILE]: starts $ROOM/FILE ("script") and waits until it reaches `stay`.
run_script() {
    local shell=$2
    # shellcheck disable=SC2086 # words on purpose
    spawn "$1" $shell "$ROOM/${3:-script}"
    if ! wait_until 10000 inside "${!1}" 2>/dev/null; then
        fail "the script of $1 ($shell) does not get there: $(cat "$ROOM/$1.err")"
        return 1
    fi
}

# go PID: lets the script continue after `stay`.
go() {
    echo go >"$ROOM/go.$1"
}

# background_processes: prints the PIDs of the background processes of this test.
background_processes() {
    local file pid
    while IFS= read -r file; do
        pid=${file//[!0-9]/}
        if grep -qsx redislock "/proc/$pid/comm" && ! process_gone "$pid" && [[ $(process_session "$pid") == "$pid" ]]; then
            printf '%s\n' "$pid"
        fi
    done < <(grep -lzxF "$ROOM/redislock" /proc/[0-9]*/cmdline 2>/dev/null)
}

# background_processes_are NUMBER: for wait_until.
background_processes_are() {
    [[ $(background_processes | grep -c .) == "$1" ]]
}

# freed KEY: asserts that KEY is deleted within 2 s. The manual promises one second, but the machine may be busy.
freed() {
    wait_until 2000 key_absent "$1" || fail "$1 is not free: $(rcli get "$1")"
}

# event_seen FILE EVENT [NUMBER]: succeeds if FILE contains EVENT at least NUMBER times (1); for wait_until.
event_seen() {
    (($(grep -c "\"event\":\"$2\"" "$1") >= ${3:-1}))
}

# Starts a script with the lock k, and sets script_pid and BACKGROUND, the PID of its background process.
script_with_lock() {
    scripts_setup
    script_of script <<<'"$REDISLOCK_BIN" -t 2 --attach k || exit
stay
echo end'
    run_script script_pid dash
    BACKGROUND=$(background_processes)
    [[ $BACKGROUND =~ ^[0-9]+$ ]] || fail "background processes: $BACKGROUND"
}
