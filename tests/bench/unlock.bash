# The time from the start of --unlock to the job's TERM, with the default TTL. Part of the section goals.
#
# A holder that does not listen notices the loss at its next renewal, after 20 s. So nine holders of each program start
# together, and one of them is removed every two seconds. The result is the median.

# unlock_hold NAME WRAPPER...: starts a job that records its PID, and the time of its TERM in microseconds
unlock_hold() {
    # shellcheck disable=SC2016 # for that shell
    "${@:2}" "$1" -- bash -c 'on_term() { echo "${EPOCHREALTIME/./}" >"$0.term"; kill $!; exit; }
        trap on_term TERM; sleep 120 & echo $$ >"$0.pid"; wait' "$room/$1" </dev/null &>/dev/null &
    wait_until 10 test -s "$room/$1.pid"
}

# unlock_remove NAME COMMAND...
unlock_remove() {
    echo "${EPOCHREALTIME/./}" >"$room/$1.removed"
    "${@:2}" "$1" </dev/null >/dev/null
}

unlock_median_ms() {
    local job times=()
    for job in "$room"/unlock-new-{1..9}; do
        times+=($(($(<"$job.term") - $(<"$job.removed"))))
    done
    ratio "$(median_of "${times[@]}")" 1000 1
}

unlock_end_jobs() {
    local file
    for file in "$room"/unlock-*.pid; do
        [[ -s ${file%.pid}.term ]] || kill "$(<"$file")"
    done
}

goals_unlock() {
    local url=redis://127.0.0.1:$port etcd_client=() i
    ! etcd_start || etcd_client=(env ETCDCTL_API=3 "$etcdctl" --endpoints "$etcd_url")
    for i in {1..9}; do
        unlock_hold "unlock-new-$i" "$bin" -u "$url"
        ((${#etcd_client[@]} == 0)) || unlock_hold "unlock-etcd-$i" "${etcd_client[@]}" lock
    done
    for i in {1..9}; do
        sleep 2
        unlock_remove "unlock-new-$i" "$bin" -u "$url" --unlock --force
        ((${#etcd_client[@]} == 0)) || unlock_remove "unlock-etcd-$i" "${etcd_client[@]}" del --prefix
    done
    for i in new-{1..9}; do
        wait_until 30 test -s "$room/unlock-$i.term" || { echo "bench: the job $i did not get TERM" >&2 && return 1; }
    done
    figure "from --unlock to the job's TERM, ms" "$(unlock_median_ms)"
    ((${#etcd_client[@]} == 0)) || figure "jobs of etcdctl lock that get TERM after etcdctl del, of 9" \
        "$(find "$room" -name 'unlock-etcd-*.term' | wc -l)"
    unlock_end_jobs
}
