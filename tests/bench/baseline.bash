# The goals that compare a run with one of the release in $baseline_version. Part of the section goals.
#
# Each version has its own server, so that their runs can alternate. They swap the servers after each turn.

mean_of() {
    printf '%s\n' "$@" | awk '{ sum += $1 } END { printf "%.3f\n", sum / NR }'
}

# compare_versions STATUS NAME: sets $wall and $cost to the ratios of the wall time and of the server's time
compare_versions() {
    local turn new old new_us old_us walls=() costs=()
    for turn in {1..10}; do
        new=$((turn % 2)) old=$((1 - turn % 2))
        new_us=$(cpu_us "${pids[new]}") old_us=$(cpu_us "${pids[old]}")
        "$tools/pairs" -n "$rounds" --- "old=$1" "$baseline" -u "${urls[old]}" "old-$2" true \
            --- "new=$1" "$bin" -u "${urls[new]}" "new-$2" true >"$room/pairs"
        walls+=("$(value new 6)")
        costs+=("$(ratio $(($(cpu_us "${pids[new]}") - new_us)) $(($(cpu_us "${pids[old]}") - old_us)) 3)")
    done
    wall=$(mean_of "${walls[@]}") cost=$(mean_of "${costs[@]}")
}

goals_baseline() {
    local far_port own_pid urls=() pids=() wall cost
    for _ in old new; do
        own_server
        urls+=("redis://127.0.0.1:$far_port") pids+=("$own_pid")
        "$baseline" -u "${urls[-1]}" --acquire -t 1h old-busy >/dev/null
        "$bin" -u "${urls[-1]}" --acquire -t 1h new-busy >/dev/null
    done
    compare_versions 0 job
    goal "run / version $baseline_version" "$wall" 1.02
    goal "server's time for a run / version $baseline_version" "$cost" 1.02
    compare_versions 75 busy
    goal "exit because the lock is held / version $baseline_version" "$wall" 1.05
    goal "memory of a run / version $baseline_version" "$(ratio "$(median_peak 101 "$bin" -u "${urls[0]}" new-job true)" \
        "$(median_peak 101 "$baseline" -u "${urls[0]}" old-job true)" 3)" 1.02
    kill "${pids[@]}"
}
