# Injects failures of system calls. strace first records which calls a run makes. Then redislock runs once for each
# call, and that call fails. Loaded after common.bash:  load ../lib/inject
#
# A scenario is a function that runs redislock once in the directory $CASE with the lock $NAME. It puts
# "${STRACE[@]}" before the command, or calls `strace_to` for a running process. It sets status and writes stderr to
# $CASE/err and the log of the witness to $CASE/log.

# The error of each call, and the reason why redislock need not report it; `-` if it must. These errors can happen
# on a busy machine. A line for one scenario (SCENARIO:CALL) takes precedence.
_FAILURES='
socket           EMFILE       -
signalfd4        EMFILE       -
timerfd_create   EMFILE       -
eventfd2         EMFILE       -
pipe2            EMFILE       -
vfork            EAGAIN       -
clone            EAGAIN       -
clone3           EAGAIN       -
mmap             ENOMEM       the allocator uses another call
mprotect         ENOMEM       the allocator uses another call
brk              ENOMEM       malloc uses mmap instead
access           EACCES       the result of opening the file counts
openat           EMFILE       information for messages (boot ID, name of the script) may be missing
newfstatat       EIO          only checks whether stdin is a terminal or stdout a file
fstat            EIO          the same, with glibc 2.41
ioctl            EIO          only checks whether stdin is a terminal
fcntl            EINVAL       exec closes the descriptor
dup              EMFILE       -
connect          ECONNREFUSED it is repeated
sendto           ECONNRESET   it is repeated
recvfrom         ECONNRESET   it is repeated
poll             ENOMEM       it is repeated
read             EIO          the data can be read again
pread64          EIO          the data can be read again
readlink         EIO          the run waits, as if the holder were another job
getdents64       EIO          descriptors of the caller stay open
setsockopt       ENOBUFS      keep-alive is only one of two ways to notice a dead server
getrandom        EINTR        it is repeated
close_range      ENOSYS       they are closed one at a time
chdir            EACCES       it only leaves a directory
pidfd_open       EMFILE       -
pidfd_send_signal EPERM       -
munmap           ENOMEM       the end of the process frees the memory
madvise          ENOMEM       the end of the process frees the memory
write            EIO          there is no other way to report it
short_run:signalfd4 EMFILE    the last call changes an open descriptor, which cannot fail
waiting_run:signalfd4 EMFILE  the same
long_run:signalfd4 EMFILE     the same
attached:signalfd4 EMFILE     the same
long_run:write   sure         the eventfd that stops the thread always has room
short_run:write  sure         the same
waiting_run:write sure        the same
attached:write   sure         the same
attaching:write  sure         the same
'

# Calls that cannot fail here, because they only concern the process itself, or because their arguments are valid.
# Linux closes a descriptor even if close reports an error; with an injected error it would stay open.
_SURE=' close getpid getppid gettid getpgrp getpgid getsid geteuid getuid getegid getgid uname sysinfo
rt_sigprocmask rt_sigaction rt_sigpending rt_sigtimedwait rt_sigreturn sched_getaffinity
set_robust_list set_tid_address rseq arch_prctl prctl prlimit64 getrlimit futex exit exit_group
timerfd_settime wait4 restart_syscall setpgid setsid dup2 kill tgkill execve lseek clock_nanosleep
clock_gettime membarrier '

# strace_to PID: attaches strace to a process and waits until it records calls.
strace_to() {
    "${STRACE[@]}" -p "$1" 2>"$CASE/strace" 3>&- &
    TRACER=$!
    wait_until 5000 grep -q attached "$CASE/strace"
}

# end_of PID: sets status to the exit status of the process, or to `hangs`.
end_of() {
    status=hangs
    if wait_until 30000 process_gone "$1" 2>/dev/null; then
        status=0
        wait "$1" || status=$?
    else
        kill -KILL "$1"
    fi
    kill "$TRACER" 2>/dev/null || true
    wait "$TRACER" || true
}

# calls_of TRACE [MARK]: prints `CALL N` for each call in TRACE. N counts the calls of each process from 1, like
# when= of strace. Calls before the line with MARK belong to the dynamic loader; they are counted but not printed.
calls_of() {
    awk -v mark="${2-}" '
        BEGIN { ours = mark == "" }
        !ours && index($0, mark) { ours = 1 }
        $2 !~ /^[a-z0-9_]+\(/ { next }
        {
            call = $2
            sub(/\(.*/, "", call)
            number = ++count[$1, call]
            if (!ours) before[call] = number
            else if (number > before[call] && !seen[call, number]++) print call, number
        }' "$1"
}

# failure_of SCENARIO CALL: sets ERROR and SILENCE; fails if the call cannot fail. ERROR is `unknown` for a new call.
failure_of() {
    local call=$2 line
    [[ $_SURE != *[[:space:]]"$call"[[:space:]]* ]] || return 1
    line=$(awk -v own="$1:$call" -v call="$call" '
        $1 == own { print; found = 1; exit }
        $1 == call { kept = $0 }
        END { if (!found && kept) print kept }' <<<"$_FAILURES")
    if [[ -z $line ]]; then
        ERROR=unknown
        return 0
    fi
    read -r _ ERROR SILENCE <<<"$line"
    [[ $ERROR != sure ]]
}

# Prints the PIDs of all processes of this case. They have a mark in their environment.
case_processes() {
    grep -lzxF "INJECT_CASE=$CASE" /proc/[0-9]*/environ 2>/dev/null | tr -dc '0-9\n'
}

no_case_processes() {
    # shellcheck disable=SC2046 # words on purpose
    all_gone $(case_processes)
}

# Checks the conditions that hold for every failure, and prints those that are not met.
_judge() {
    local own=$1 allowed=$2 silence=$3 starts ttl lines
    if ! wait_until 3000 no_case_processes 2>/dev/null; then
        echo "left running: $(for pid in $(case_processes); do tr '\0' ' ' <"/proc/$pid/cmdline"; done)"
    fi
    [[ " $own $allowed " == *" $status "* ]] || echo "status $status"
    ttl=$(rcli pttl "lock:$NAME")
    ((ttl == -2 || (ttl > 0 && ttl <= 3000))) || echo "the key has $ttl ms left"
    starts=$(grep -c '^start ' "$CASE/log" 2>/dev/null || true)
    ((${starts:-0} <= 1)) || echo "the command ran $starts times"
    [[ $status != "$own" || -z ${CASE_RUNS-} || $starts == 1 ]] || echo "the command did not run"
    if grep -qv '^redislock: [[:print:]]*$' "$CASE/err"; then
        echo "strange words"
    fi
    lines=$(wc -l <"$CASE/err")
    ((lines <= 2)) || echo "too many words"
    [[ $status == "$own" || $lines -gt 0 || $silence == 'there is no'* ]] || echo "no word about it"
    [[ $status != "$own" || $lines -gt 0 || $silence != - ]] || echo "success without a word"
}

# inject SCENARIO OWN ALLOWED [MARK]: runs the scenario without failures, which must give the status OWN, and then
# once for each of its calls with that call failing. The status must then be OWN or one of ALLOWED. Unless
# INJECT=all, it tests only the first call of each kind and every fifth of the others.
inject() {
    local scenario=$1 own=$2 allowed=$3 mark=${4-} call number cases=() tried=0 hits=0 wrong=0
    STRACE=(strace -f -b execve)
    [[ -z $mark ]] || STRACE=(timeout -s KILL 20 "${STRACE[@]}" -qq)
    _case "$scenario" plain 0 "$own" "" 'as it is' -o "$ROOM/$scenario.trace"
    if [[ -s $ROOM/$scenario.plain/wrong ]]; then
        fail "$scenario, without a failure: $(cat "$ROOM/$scenario.plain/"{wrong,err})"
        return 1
    fi
    while read -r call number; do
        failure_of "$scenario" "$call" || continue
        [[ $ERROR != unknown ]] || { fail "$scenario: a new call, $call: say in lib/inject how it fails"; return 1; }
        tried=$((tried + 1))
        if [[ ${INJECT-} != all ]] && ((number > ${first[$call]:=$number} && tried % 5 != 0)); then
            continue
        fi
        cases+=("$scenario.$call.$number")
        _case "$scenario" "$call" "$number" "$own" "$allowed" "$SILENCE" -o "$ROOM/$scenario.$call.$number.trace" \
            -e "inject=$call:error=$ERROR:when=$number" 3>&- &
        while (($(jobs -rp | wc -l) >= ${INJECT_JOBS:-8})); do
            wait -n || true
        done
    done < <(calls_of "$ROOM/$scenario.trace" "$mark")
    wait
    for call in "${cases[@]}"; do
        # a process may have made the call before strace was attached
        grep -q INJECTED "$ROOM/$call.trace" || continue
        hits=$((hits + 1))
        [[ -f $ROOM/$call/wrong && ! -s $ROOM/$call/wrong ]] && continue
        wrong=1
        printf '%s: %s\n%s\n' "$call" "$(cat "$ROOM/$call/wrong")" "$(cat "$ROOM/$call/err")" >&2
    done
    printf '# %s: %d of %d calls failed in a run of their own\n' "$scenario" "$hits" "$tried" >&3
    ((hits > 0 && hits >= ${#cases[@]} * 3 / 4)) ||
        { fail "$scenario: of ${#cases[@]} calls only $hits were seen to fail"; return 1; }
    return "$wrong"
}
declare -A first=()

_case() { # SCENARIO CALL NUMBER OWN ALLOWED SILENCE STRACE-OPTION...
    local scenario=$1 own=$4 allowed=$5 silence=$6
    CASE=$ROOM/$1.$2.$3 NAME=$1-$2-$3
    [[ $2 != plain ]] || CASE=$ROOM/$1.plain
    shift 6
    STRACE+=("$@")
    mkdir -p "$CASE"
    : >"$CASE/err"
    export INJECT_CASE=$CASE
    status=none
    "$scenario" || true
    _judge "$own" "$allowed" "$silence" >"$CASE/wrong"
    if [[ -s $CASE/wrong ]]; then
        for pid in $(case_processes); do
            kill -KILL "$pid" 2>/dev/null || true
        done
    fi
    unset INJECT_CASE
    STRACE=("${STRACE[@]:0:${#STRACE[@]}-$#}")
}
