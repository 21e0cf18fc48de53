# Sections rate, burst, held and names, which measure many processes, many holders and many names.

now_us() {
    printf '%s\n' "$(($(date +%s%N) / 1000))"
}

# median_of NUMBER...
median_of() {
    printf '%s\n' "$@" | sort -n | sed -n "$((($# + 1) / 2))p"
}

# --- rate ---

# runs_per_second COMMAND...: prints the runs per second. {} is replaced by one of $rate_count names.
runs_per_second() {
    local began
    began=$(now_us)
    seq "$rate_count" | xargs -P "$parallel" -I'{}' "$@" >/dev/null 2>&1 || {
        echo "bench: a run of '$1' failed" >&2
        return 1
    }
    printf '%s\n' $((rate_count * 1000000 / ($(now_us) - began)))
}

# All names are different, so that no run finds its lock held. The first round creates the keys and is not counted.
section_rate() {
    local turn peer
    local -A rates=()
    local labels=("true" "flock FILE true" "redislock, TCP" "redislock, Unix socket")
    mkdir "$room/rate"
    [[ -z ${REDISLOCK_STATIC-} ]] || labels+=("redislock static, TCP")
    for turn in 0 1 2 3 4 5; do
        for peer in "${labels[@]}"; do
            rate_words "$peer"
            ((turn == 0)) && { runs_per_second "${words[@]}" >/dev/null || return; }
            ((turn == 0)) || rates[$peer]+=" $(runs_per_second "${words[@]}")"
        done
    done
    rm -r "$room/rate"
    head_row "rate: $rate_count runs of true by xargs -P $parallel, median of 5 turns" \
        "" "runs/s" "to flock"
    for peer in "${labels[@]}"; do
        # shellcheck disable=SC2086 # words are what is wanted
        rates[$peer]=$(median_of ${rates[$peer]})
    done
    for peer in "${labels[@]}"; do
        row "$peer" "${rates[$peer]}" "$(ratio "${rates[$peer]}" "${rates[flock FILE true]}" 3)"
    done
}

# Sets `words` to the command line of a program for the lock {}.
rate_words() {
    case $1 in
    true) words=(true '{}') ;;
    flock*) words=("$flock" "$room/rate/{}" true) ;;
    *Unix*) words=("${local_wrapped[@]}" 'rate-{}' true) ;;
    *static*) words=("$REDISLOCK_STATIC" "${wrapped[@]:2}" 'rate-{}' true) ;;
    *) words=("${wrapped[@]:1}" 'rate-{}' true) ;;
    esac
}

# --- burst ---

available_kb() {
    awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo
}

# burst LABEL COUNT COMMAND...: starts COMMAND this many times at once, with {} replaced by the number. Prints the time
# until the last one has ended, the processor time of Redis, and the memory that is in use meanwhile.
burst() {
    local label=$1 count=$2 began took before least now starter
    shift 2
    redis-cli -p "$port" info cpu >"$room/burst.1"
    before=$(available_kb) least=$before
    began=$(now_us)
    seq "$count" | xargs -P "$count" -I'{}' "$@" >/dev/null 2>&1 &
    starter=$!
    while kill -0 "$starter" 2>/dev/null; do
        now=$(available_kb)
        ((now >= least)) || least=$now
        sleep 0.02
    done
    wait "$starter" || : # xargs reports that the lock was held
    took=$(($(now_us) - began))
    redis-cli -p "$port" info cpu >"$room/burst.2"
    row "$label" "$((took / 1000))" "$((($(server_us "$room/burst.2") - $(server_us "$room/burst.1")) / 1000))" \
        "$(((before - least) / 1024))"
}

section_burst() {
    local holder
    mkdir "$room/burst"
    "${wrapped[@]:1}" held-burst sleep 600 </dev/null &
    holder=$!
    "$flock" --no-fork "$room/burst/held" sleep 600 </dev/null &
    wait_until 10 eval '(($(redis-cli -p "$port" exists lock:held-burst) == 1))'
    head_row "burst: 1000 hosts start the same job, which is running; until the last one has its answer" \
        "" "ms" "Redis ms" "MB"
    burst "flock -n" 1000 "$flock" -n "$room/burst/held" true
    burst "redislock" 1000 "${wrapped[@]:1}" -q held-burst true
    burst "sh and redis-cli" 1000 "$here/recipe" "$port" held-burst true
    kill "$holder" %%
    wait "$holder" || :
    head_row "burst: one host starts 200 different jobs at once" "" "ms" "Redis ms" "MB"
    burst "flock" 200 "$flock" "$room/burst/{}" true
    burst "redislock" 200 "${wrapped[@]:1}" 'burst-{}' true
    burst "sh and redis-cli" 200 "$here/recipe" "$port" 'plain-{}' true
    ! etcd_start || ETCDCTL_API=3 burst "etcdctl lock" 200 "$etcdctl" --endpoints "$etcd_url" lock 'burst-{}' true
    rm -r "$room/burst"
}

# --- held ---

# Starts another server that contains only locks. Sets $far_port.
own_server() {
    far_port=$((30000 + RANDOM % 2000))
    server_at "$far_port" --port "$far_port" --maxclients 10000 --tcp-backlog 2000
    own_pid=$last_server
    wait_until 10 answers_at "$far_port"
}

own_server_end() {
    kill "$own_pid" 2>/dev/null || :
}

# held_is COUNT: succeeds if there are COUNT locks, each with two keys
held_is() {
    (($(redis-cli -p "$far_port" dbsize) == 2 * $1))
}

held_more() {
    while ((${#holding[@]} < $1)); do
        "$bin" -u "redis://127.0.0.1:$far_port" -t "$held_ttl" "held-${#holding[@]}" sleep 900 \
            </dev/null >/dev/null 2>&1 &
        holding+=("$!")
    done
    wait_until 120 held_is "$1" || { echo "bench: $1 locks are not held after 120 s" >&2 && return 1; }
}

held_alive() {
    local pid alive=0
    for pid in "${holding[@]}"; do
        ! kill -0 "$pid" 2>/dev/null || alive=$((alive + 1))
    done
    echo "$alive"
}

# held_window: measures the server during two rounds of renewals. Sets $busy (us) and $calls.
held_window() {
    redis-cli -p "$far_port" info all >"$room/held.1"
    sleep $((2 * held_ttl / 3))
    redis-cli -p "$far_port" info all >"$room/held.2"
    busy=$(($(server_us "$room/held.2") - $(server_us "$room/held.1")))
    calls=$(($(scripts "$room/held.2") - $(scripts "$room/held.1")))
}

# Subtracts the time that the server needs without locks.
section_held() {
    local far_port own_pid last_server count busy calls idle empty used missing=0 each holding=()
    local window=$((2 * held_ttl / 3))
    own_server
    held_window
    idle=$busy empty=$(info_number "$room/held.2" used_memory)
    head_row "held: locks held at once, renewed every third of $held_ttl s, for $window s each (redis idle: $((idle / window)) us/s)" \
        "locks" "commands/s" "redis us/s" "us/lock/s" "us/renewal" "kB/lock" "missing"
    for count in $held_points; do
        held_more "$count" || break
        sleep $((held_ttl / 3)) # until all renewals have started
        held_window
        busy=$((busy > idle ? busy - idle : 0))
        used=$(($(info_number "$room/held.2" used_memory) - empty))
        missing=$((count - $(held_alive)))
        each=$(ratio "$busy" "$calls" 1)
        row "$count" "$(ratio "$calls" "$window" 1)" "$(ratio "$busy" "$window" 0)" \
            "$(ratio "$busy" $((count * window)))" "$each" "$(ratio "$used" $((count * 1024)) 1)" "$missing"
    done
    goal "locks missing of $count held at once" $((count - ${#holding[@]} + missing)) 0
    echo "  with the default TTL of 60 s: $(ratio "$each" 20) us of Redis for each held lock and second"
    ((${#holding[@]} == 0)) || kill -TERM "${holding[@]}" 2>/dev/null || :
    wait "${holding[@]}" || :
    own_server_end
}

# --- names ---

# copy_record FROM TO: copies the state hash of the lock job-1 to the locks job-FROM to job-TO
copy_record() {
    redis-cli -p "$far_port" eval 'local record = redis.call("DUMP", KEYS[1])
        for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do
            redis.call("RESTORE", "lock:{lock:job-" .. i .. "}:state", "7776000000", record)
        end' 1 'lock:{lock:job-1}:state' "$1" "$2" >/dev/null
}

# ms_of COMMAND...: sets $took to the median of three runs.
ms_of() {
    local began turn times=()
    for turn in 1 2 3; do
        began=$(now_us)
        "$@" >/dev/null || return
        times+=($((($(now_us) - began) / 100)))
        ((times[-1] < 20000)) || break # one run is enough if it takes two seconds
    done
    took=$(ratio "$(median_of "${times[@]}")" 10 1)
}

section_names() {
    local far_port own_pid last_server count known=1 took all
    own_server
    local own=("$bin" -u "redis://127.0.0.1:$far_port")
    "${own[@]}" job-1 true </dev/null
    head_row "names: a run and --list, by the number of names on the server" \
        "names" "run us" "p99 us" "to flock" "list ms" "one of it" "redis MB"
    for count in $names_points; do
        copy_record $((known + 1)) "$count"
        known=$count
        "$tools/pairs" -n "$slow_rounds" --- "flock" "$flock" "$room/file" true \
            --- "redislock" "${own[@]}" cycle true >"$room/pairs"
        ms_of "${own[@]}" --list 2>/dev/null || took=- # too many locks for one list
        all=$took
        ms_of "${own[@]}" --list job-1
        redis-cli -p "$far_port" info memory >"$room/names"
        row "$count" "$(value redislock 2)" "$(value redislock 3)" "$(value redislock 6)" "$all" "$took" \
            "$(ratio "$(info_number "$room/names" used_memory)" 1048576 1)"
    done
    own_server_end
}
