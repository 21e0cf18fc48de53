# Section goals, which measures the table of docs/performance.md and prints it in Markdown.

# rounded WHAT VALUE: prints two digits. A time or ratio varies more, so it gets one digit, or two if it begins with 1.
rounded() {
    local digits=2
    [[ ! $1 =~ ,\ (µs|ms|s)$|\ /\  || $2 =~ ^[0.]*1 ]] || digits=1
    awk -v value="$2" -v format="%.${digits}g" 'BEGIN { print sprintf(format, value) + 0 }'
}

# figure WHAT VALUE [LIMIT]: adds a row to the table, and checks its goal
figure() {
    figures+=("| $1 | $(rounded "$1" "$2") |")
    [[ -z ${3-} ]] || goal "$@"
}

# ratio_figure WHAT LABEL COLUMN [LIMIT]: the same for a ratio from the output of pairs
ratio_figure() {
    figure "$1" "$(value "$2" "$3")" "${4-}"
}

# median_peak RUNS COMMAND...: prints the peak memory in kB
median_peak() {
    local peaks
    mapfile -t peaks < <(for _ in $(seq "$1"); do "$tools/peak" "${@:2}" </dev/null | tail -n 1 | cut -f1; done)
    median_of "${peaks[@]}"
}

# compare_with_flock OPTION FLOCK_STATUS STATUS NAME: runs pairs for flock, redislock and the static program
compare_with_flock() {
    local static=()
    [[ -z ${REDISLOCK_STATIC-} ]] || static=(--- "static=$3" "$REDISLOCK_STATIC" "${wrapped[@]:2}" "$4" true)
    "$tools/pairs" -n "$goal_rounds" --- "flock=$2" "$flock" "$1" "$room/$4" true \
        --- "redislock=$3" "${wrapped[@]:1}" "$4" true "${static[@]}" >"$room/pairs"
}

goals_run() {
    compare_with_flock -x 0 0 job
    figure "run of true, ms" "$(ratio "$(value redislock 2)" 1000 1)"
    ratio_figure "run / flock" redislock 6
    [[ -z ${REDISLOCK_STATIC-} ]] || ratio_figure "run of the static program / flock" static 6
    figure "memory of a run, kB" "$(median_peak 51 "${wrapped[@]:1}" job true)"
}

goals_requests() {
    local answers received sent server
    wire 20 "${wrapped[@]:1}" job true
    figure "requests of a run" "$answers" 2
    "${wrapped[@]:1}" job sleep 2 </dev/null # so that the server has the script of a renewal
    wire 3 "${wrapped[@]:1}" job sleep 2
    figure "requests of a run with a job of 2 s" "$answers"
}

goals_held() {
    local gate=$room/goals.gate.1 holder
    mkfifo "$gate"
    "$flock" "$room/busy" "${wrapped[@]:1}" busy "$tools/stamp" "$room/goals.log" 0 "$gate" </dev/null &
    holder=$!
    wait_until 10 test -s "$room/goals.log"
    compare_with_flock -n 1 75 busy
    ratio_figure "exit because the lock is held / flock -n" redislock 6
    figure "server's time for a run, µs" "$(server_cost 0 job)"
    figure "server's time if the lock is held, µs" "$(server_cost 75 busy)"
    : >"$gate"
    wait "$holder"
}

# server_cost STATUS NAME: prints the processor time of the first server for one run, in microseconds
server_cost() {
    local before
    before=$(cpu_us "${servers[0]}")
    "$tools/pairs" -n "$goal_rounds" -w 0 --- "run=$1" "${wrapped[@]:1}" "$2" true >/dev/null
    ratio $(($(cpu_us "${servers[0]}") - before)) "$goal_rounds" 0
}

# A record is full after more runs on more hosts than it keeps, with failures, attempts and a success.
goals_record() {
    on_host worker true 2>/dev/null || { skip "size of a record: no user namespaces" && return; }
    local job=$room/nightly-report.sh host bytes
    printf '#!/bin/sh\n[ "$1" = 40 ]\n' >"$job"
    chmod +x "$job"
    for host in {11..40}; do
        on_host "worker-$host.eu-central-1.internal.example.com" \
            "${wrapped[@]:1}" --once 6h --attempts 30 full -- "$job" "$host" </dev/null || (($? == 1))
        rcli del lock:full >/dev/null # a failed run delays the next one
    done
    bytes=$(rcli memory usage 'lock:{lock:full}:state' samples 0)
    figure "full record of a name in Redis, kB" "$(ratio "$bytes" 1000 1)" 6
}

# Uses the settings of docs/setup.md: a self-signed certificate, a user with a password file, and a host name.
goals_setup() {
    local secure certificate
    tls_server || return 0
    (umask 077 && echo secret >"$room/password")
    redis-cli --tls --cacert "$certificate.crt" -p "$secure" acl setuser cron on '>secret' '~lock:*' '&lock:*' +@all >/dev/null
    "$tools/pairs" -n "$rounds" --- flock "$flock" "$room/job" true --- redislock "$bin" -u "rediss://localhost:$secure" \
        --cacert "$certificate.crt" --user cron --password-file "$room/password" job true >"$room/pairs"
    figure "run with TLS, --cacert and a login, ms" "$(ratio "$(value redislock 2)" 1000 1)"
    ratio_figure "run with TLS, --cacert and a login / flock" redislock 6
}

# The server's certificate is added to a copy of the system's store, which only a mount namespace sees.
goals_tls() {
    local secure certificate store=$room/certs
    if ! [[ -s /etc/ssl/certs/ca-certificates.crt ]] || ! unshare -rm true 2>/dev/null; then
        skip "TLS: no /etc/ssl/certs/ca-certificates.crt, or no user namespaces"
        return
    fi
    tls_server || return 0
    cp -rL /etc/ssl/certs "$store" 2>/dev/null || : # some links may be broken
    cat "$certificate.crt" >>"$store/ca-certificates.crt"
    cp "$certificate.crt" "$store/$(openssl x509 -hash -noout -in "$certificate.crt").0"
    local run=("$bin" -u "rediss://127.0.0.1:$secure")
    env -u SSL_CERT_FILE -u SSL_CERT_DIR unshare -rm sh -c 'mount --bind "$0" /etc/ssl/certs && exec "$@"' "$store" \
        "$tools/pairs" -n $((2 * slow_rounds)) --- cacert "${run[@]}" --cacert "$certificate.crt" job true \
        --- system "${run[@]}" job true >"$room/pairs"
    ratio_figure "TLS run with the system's certificates / with --cacert" system 6 1.15
}

# Counts round trips by the time that the distance adds, because the replies to one batch may arrive in several parts.
goals_distance() {
    local far link_ms=10
    far_away "redis://127.0.0.1:$far_port"
    "$tools/pairs" -n 3 -w 0 --- near "${own[@]}" --list --metrics --- far "$bin" -u "$far" --list --metrics >"$room/pairs"
    figure "--list --metrics of 1,000 names 20 ms away, round trips" \
        "$(ratio $(($(value far 2) - $(value near 2))) $((2000 * link_ms)) 0)" 25
}

goals_names() {
    local far_port own_pid took few_ms few_kb many_kb
    own_server
    local own=("$bin" -u "redis://127.0.0.1:$far_port")
    "${own[@]}" job-1 true </dev/null
    copy_record 2 1000
    goals_distance
    redis-cli -p "$far_port" config resetstat >/dev/null
    "${own[@]}" --list job-1 >/dev/null
    goal "--list NAME, SCAN commands" \
        "$(redis-cli -p "$far_port" info commandstats | awk -F'[=,]' '/^cmdstat_scan:/ { n = $2 } END { print n + 0 }')" 0
    copy_record 1001 10000
    ms_of "${own[@]}" --list --metrics
    few_ms=$took few_kb=$(median_peak 1 "${own[@]}" --list --metrics)
    copy_record 10001 100000
    ms_of "${own[@]}" --list --metrics
    many_kb=$(median_peak 1 "${own[@]}" --list --metrics)
    figure "--list --metrics of 100,000 names, s" "$(ratio "$took" 1000 1)"
    figure "--list --metrics of 100,000 names, MB" "$(ratio $((many_kb * 1024)) 1000000 1)" 45
    goal "memory for each of 100,000 names / each of 10,000" "$(ratio "$many_kb" $((10 * few_kb)))" 1.0
    goal "time for each of 100,000 names / each of 10,000" "$(ratio "$(ratio "$took" 10)" "$few_ms")" 1.25
    own_server_end
}

goals_dead_servers() {
    local urls took
    five_servers
    "$bin" -u "${urls[*]}" job true </dev/null
    kill -KILL "${servers[@]: -5:2}"
    ms_of "$bin" -u "${urls[*]}" --connect-timeout 2s --status job 2>/dev/null
    figure "--status with two of five servers dead / --connect-timeout" "$(ratio "$took" 2000 1)" 1.0
}

section_goals() {
    local figures=() goal_rounds=$((4 * rounds))
    printf '\n%s\n' "goals: A / B is the ratio of A to B"
    goals_run
    goals_setup
    goals_requests
    goals_held
    if [[ -n $baseline ]]; then
        goals_baseline
        goals_once
    else
        skip "comparisons with $baseline_version: this is not a full clone"
    fi
    goals_crowd
    goals_unlock
    goals_record
    goals_tls
    goals_names
    goals_dead_servers
    printf '%s\n' '' '| measurement | result |' '|---|---|' "${figures[@]}"
}
