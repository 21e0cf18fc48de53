# The server's work for one scheduled time of the README's crontab line on ten hosts: one host runs the job while nine
# wait. Part of the section goals.
#
# As in baseline.bash, the versions swap their servers. Each uses its program's file name as the name of the lock.

# once_line PROGRAM PORT HOST: runs the line, and writes its events to descriptor 3. The job ends when $gate is opened.
once_line() {
    on_host "web-$3" "$1" -u "redis://127.0.0.1:$2" --status-fd 3 --once 6h -w 4h "${1##*/}" -- cat "$gate" </dev/null
}

# Reads the events, because a request would add to the server's time.
all_hosts_have_asked() {
    (($(grep -lE '"event":"(started|waiting)"' "$room"/once.events.* | wc -l) == 10))
}

# scheduled_time PROGRAM PORT SERVER_PID [JOB_SECONDS]: sets $took to the server's processor time in microseconds
scheduled_time() {
    local before host pid hosts=() day_ms=86400000
    redis-cli -p "$2" hset "lock:{lock:${1##*/}}:state" once_request $(($(now_ms) - day_ms)) \
        attempts "1:$(($(now_ms) - day_ms))" >/dev/null
    truncate -s 0 "$room"/once.events.{1..10}
    before=$(cpu_us "$3")
    for host in {1..10}; do
        once_line "$1" "$2" "$host" 3>"$room/once.events.$host" &
        hosts+=("$!")
    done
    wait_until 30 all_hosts_have_asked
    [[ -z ${4-} ]] || sleep "$4"
    : >"$gate"
    for pid in "${hosts[@]}"; do
        wait "$pid"
    done
    took=$(($(cpu_us "$3") - before))
}

# give_past PROGRAM PORT SERVER_PID: fills the history and the list of hosts
give_past() {
    "$tools/pairs" -n 20 --- run "$1" -u "redis://127.0.0.1:$2" "${1##*/}" true >/dev/null
    scheduled_time "$@"
}

# calls_if_done PROGRAM PORT: prints the number of commands that the scripts call for a host that finds the job done
calls_if_done() {
    redis-cli -p "$2" config resetstat >/dev/null
    once_line "$1" "$2" 1 3>/dev/null
    redis-cli -p "$2" info commandstats |
        awk -F'[=,]' '/^cmdstat_/ && !/^cmdstat_(config|eval)/ { sum += $2 } END { print sum }'
}

# After a second, the holder renews the lock and subscribes. Over this time, an idle server also uses the processor, so
# the time of the second server is subtracted.
goals_long_job() {
    local idle times=()
    for _ in {1..9}; do
        idle=$(cpu_us "${pids[1]}")
        scheduled_time "$bin" "${ports[0]}" "${pids[0]}" 2
        times+=($((took - ($(cpu_us "${pids[1]}") - idle))))
    done
    figure "the same with a job of 2 s, ms" "$(ratio "$(median_of "${times[@]}")" 1000 1)"
}

goals_once() {
    on_host web-1 true 2>/dev/null || { skip "--once on ten hosts: no user namespaces" && return; }
    local gate=$room/once.gate.1 far_port own_pid ports=() pids=() turn new old took times=() ratios=()
    mkfifo "$gate"
    for _ in old new; do
        own_server
        ports+=("$far_port") pids+=("$own_pid")
        give_past "$baseline" "$far_port" "$own_pid"
        give_past "$bin" "$far_port" "$own_pid"
    done
    for ((turn = 0; turn < 2 * slow_rounds; turn++)); do
        new=$((turn % 2)) old=$((1 - turn % 2))
        scheduled_time "$bin" "${ports[new]}" "${pids[new]}"
        times+=("$took")
        scheduled_time "$baseline" "${ports[old]}" "${pids[old]}"
        ratios+=("$(ratio "${times[-1]}" "$took" 3)")
    done
    figure "server's time for --once on ten hosts, ms" "$(ratio "$(median_of "${times[@]}")" 1000 1)"
    goal "server's time for --once on ten hosts / version $baseline_version" "$(median_of "${ratios[@]}")" 1.03
    goals_long_job
    figure "calls in Redis for a host that finds the job done" "$(calls_if_done "$bin" "$far_port")"
    kill "${pids[@]}"
}
