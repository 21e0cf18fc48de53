#!/usr/bin/env bats
# Five cron daemons start the same job every night, while redislock and whole hosts fail at random moments. No night may
# be missed. A second success is allowed only if the first run was killed between the end of the job and the release.
#
#   TICKS=200 tests/run ticks      simulates 200 nights instead of 8
#   SEED=… tests/run ticks         repeats the random choices of a run

load ../lib/common
load ../lib/locks
load ../lib/page
load ../lib/hosts

setup() {
    common_setup
    hosts_setup
    redis_start --tcp
    URL=redis://127.0.0.1:$(redis_port)
}

# job_make: creates the job and the crontab. A run that finds the file `moment` takes it, and fails at this moment:
#   during     while the job runs
#   between    after the end of the job, before the release of the lock. The job stops redislock, and then ends
#   releasing  about when redislock sends the release. Redis is frozen and receives it later, or never
#   after      when redislock has exited
# Another moment is `before` the job, when redislock waits for the first reply of Redis.
job_make() {
    cat >job <<'END'
#!/bin/sh
log() {
    echo "$1 $(hostname) $PPID $$" >>log
}
log start
moment=
! mv moment taken 2>/dev/null || read -r moment <taken
[ "$moment" != during ] || exec sleep 100
sleep 0.1
while [ "$moment" = releasing ] && [ ! -e go ]; do
    sleep 0.01
done
log end
[ "$moment" != between ] || kill -STOP "$PPID"
END
    chmod +x job
    {
        printf '%s\n' "PATH=$ROOM/bin:/usr/bin:/bin" "REDISLOCK_URL=$URL"
        printf '%s ' '0 2 * * * echo "begin $(hostname)" >>runs;' \
            'redislock --once 100s -w 5m -t 3s nightly-report -- ./job 2>>errors;'
        printf '%s\n' 'echo "end $(hostname) $?" >>runs'
    } >"$ROOM/crontab"
}

# have_ended HOST...: succeeds if these hosts have started redislock tonight, and no run is left on any host.
have_ended() {
    local event host
    local -A begun=() running=()
    while read -r event host _; do
        if [[ $event == begin ]]; then
            begun[$host]=1 running[$host]=1
        else
            unset "running[$host]"
        fi
    done <runs
    for host in "$@"; do
        [[ -n ${begun[$host]-} ]] || return
    done
    ((${#running[@]} == 0))
}

# one_of WORD...: sets ONE to a random WORD.
one_of() {
    local number=$((RANDOM % $# + 1))
    ONE=${!number}
}

# --- Failures ----------------------------------------------------------------------------------------

declare -gA COUNTS=() # the number of failures of each kind
MOMENT=               # when the next failure of this night happens; empty if there is none
MOMENTS=()            # the same for the later ones

# failures_plan: chooses up to three failures for this night.
failures_plan() {
    local number=$((RANDOM % 4))
    MOMENTS=()
    while ((${#MOMENTS[@]} < number)) && [[ ${MOMENTS[*]: -1} != after ]]; do
        one_of before during between releasing after
        MOMENTS+=("$ONE")
    done
    failure_next
}

failure_next() {
    MOMENT=${MOMENTS[0]-}
    MOMENTS=("${MOMENTS[@]:1}")
    rm -f taken moment
    if [[ -n $MOMENT && $MOMENT != before ]]; then
        echo "$MOMENT" >moment.new
        mv moment.new moment
    fi
}

# fail_run HOST PID WAY...: ends redislock PID with a signal (KILL or TERM), or lets its host `crash` or `freeze`. Redis
# does not notice that a host is frozen, as if it had lost its power.
fail_run() {
    local host=$1 pid=$2 way
    shift 2
    one_of "$@"
    way=$ONE
    COUNTS["$MOMENT $way"]=$((${COUNTS["$MOMENT $way"]-0} + 1))
    echo "$host: $MOMENT $way" >>errors
    failure_next
    case $way in
    crash) host_crash "$host" ;;
    freeze) on "$host" kill -STOP -- -1 && FROZEN+=("$host") ;;
    *) on "$host" sh -c 'kill -s "$1" "$2"; kill -s CONT "$2"' - "$way" "$pid" || true ;;
    esac
    [[ $way == KILL || $way == TERM ]] || echo "end $host" >>runs
}

# has_state HOST PID STATE: for wait_until.
has_state() {
    [[ $(on "$1" ps -o stat= -p "$2") == "$3"* ]]
}

has_no_process() {
    ! on "$1" test -e "/proc/$2"
}

# has_succeeded HOST: succeeds if tonight's last success in the record of Redis is the one of this host.
has_succeeded() {
    [[ $(state_field once_host nightly-report) == "$1" ]] &&
        (($(state_field once_end nightly-report) > (NIGHT - 60) * 1000))
}

# Ends the run that has taken the file `moment`.
fail_job() {
    local host redislock job ways=(KILL TERM crash freeze)
    read -r _ host redislock job < <(tail -n 1 log)
    case $MOMENT in
    during) pause "0.$((RANDOM % 5))" ;;
    between)
        # The proof: the job has ended, and redislock is still stopped, so it has not released the lock.
        wait_until 10000 has_state "$host" "$job" Z && has_state "$host" "$redislock" T &&
            PROVEN=$((PROVEN + 1))
        ;;
    releasing)
        redis_freeze
        touch go
        wait_until 10000 has_no_process "$host" "$job"
        pause "0.00$((RANDOM % 10))"
        ways=(KILL crash freeze)
        ;;
    after)
        wait_until 10000 grep -q "^end $host " runs
        ways=(crash freeze)
        ;;
    esac
    fail_run "$host" "$redislock" "${ways[@]}"
    if [[ -e go ]]; then
        rm go
        redis_thaw
        # The proof: Redis has not recorded the success of this host.
        has_succeeded "$host" || PROVEN=$((PROVEN + 1))
    fi
}

# has_redislock HOST: for wait_until.
has_redislock() {
    on "$1" pgrep -x redislock
}

# fail_before TIME HOST...: like `it_is TIME`, but one of these hosts fails before Redis has answered.
fail_before() {
    local time=$1 host
    shift
    one_of "$@"
    host=$ONE
    redis_freeze
    it_is "$time"
    wait_until 10000 has_redislock "$host"
    pause "0.0$((RANDOM % 10))"
    fail_run "$host" "$(on "$host" pgrep -ox redislock)" KILL TERM crash freeze
    redis_thaw
}

# --- Nights ------------------------------------------------------------------------------------------

FROZEN=() # hosts
NIGHT=    # the time of the tick
PROVEN=0  # how many runs of this night were killed between the end of the job and the release

# hosts_start: restarts the hosts that have failed. The clocks of all hosts get new differences of up to 90 s.
hosts_start() {
    local name
    for name in "${FROZEN[@]}"; do
        host_crash "$name"
    done
    FROZEN=()
    for name in web-{1..5}; do
        [[ -n ${AHEAD[$name]-} ]] || host "$name"
        AHEAD[$name]=$(((RANDOM % 7 - 3) * 15))
    done
}

# is_over HOST...: like have_ended, but lets runs fail until then; for wait_until.
is_over() {
    if [[ -e taken ]]; then
        fail_job
    fi
    have_ended "$@" && [[ ! -e taken ]]
}

# Steps the clocks to the moments at which it is $NIGHT on the hosts, one after the other.
night() {
    local name names ahead successes
    hosts_start
    it_is "@$((NIGHT - 60))"
    : >runs
    : >log
    : >errors
    PROVEN=0
    failures_plan
    for ahead in 45 30 15 0 -15 -30 -45; do
        names=()
        for name in "${!AHEAD[@]}"; do
            # The minute may already have begun, because a failed run delays the others for 10 s.
            if [[ ${AHEAD[$name]} == "$ahead" ]] && ! grep -qx "begin $name" runs; then
                names+=("$name")
            fi
        done
        if ((${#names[@]} == 0)); then
            continue
        elif [[ $MOMENT == before ]]; then
            fail_before "@$((NIGHT + 1 - ahead))" "${names[@]}"
        else
            it_is "@$((NIGHT + 1 - ahead))"
        fi
        wait_until 120000 is_over "${names[@]}"
    done
    successes=$(grep -c '^end ' log || true)
    [[ $successes == $((PROVEN + 1)) ]] ||
        fail "$successes successes, $PROVEN killed before the release: $(tail -n 50 runs log errors)"
}

@test "every night, one of five hosts does the job, although redislock and hosts are killed" {
    local i kind nights=${TICKS:-8} seed=${SEED:-$RANDOM} jobs=0 second=0
    echo "# SEED=$seed" >&3
    RANDOM=$seed
    it_is '2021-01-04 12:00'
    NIGHT=$(date -d '2021-01-05 02:00' +%s)
    job_make
    for ((i = 0; i < nights; i++)); do
        night
        NIGHT=$((NIGHT + 86400))
        jobs=$((jobs + $(grep -c '^start ' log)))
        second=$((second + PROVEN))
    done
    echo "# $nights nights, none missed; $((jobs - nights)) times another host took over; $second second successes" >&3
    for kind in "${!COUNTS[@]}"; do
        echo "# $kind: ${COUNTS[$kind]}"
    done | sort >&3
}
