# The delay that another client of the server sees while 1,000 hosts start the README's crontab line at once. Part of
# the section goals.
#
# One machine cannot start that many processes at the same moment. So the server is stopped until all have connected.

crowd_size=1000

# longest_ping FD: sends PING every 10 ms until $room/crowd.end exists, and prints the longest delay in microseconds
longest_ping() {
    local sent delay longest=0
    until [[ -e $room/crowd.end ]]; do
        sent=${EPOCHREALTIME/./}
        printf 'PING\r\n' >&"$1"
        read -r -u "$1" _
        delay=$((${EPOCHREALTIME/./} - sent))
        ((delay <= longest)) || longest=$delay
        read -r -t 0.01 -u "$1" _ || :
    done
    echo "$longest"
}

# crowd_has_connected PORT
crowd_has_connected() {
    (($(grep -c " 0100007F:$(printf %04X "$1") 01 " /proc/net/tcp) > crowd_size))
}

# crowd_delay NAME: sets $took to the longest delay in microseconds
crowd_delay() {
    local gate=$room/crowd.gate.1 hosts=() pid opened client pinger
    rm -f "$gate" "$room/crowd.end"
    mkfifo "$gate"
    for _ in $(seq "$crowd_size"); do
        { : <"$gate" && exec "$bin" -u "redis://127.0.0.1:$far_port" --once 6h -w 4h "$1" -- sleep 2; } </dev/null &
        hosts+=("$!")
        chrt --idle --pid 0 "$!" # the hosts must not take the processor from the server and the other client
    done
    exec {client}<>"/dev/tcp/127.0.0.1/$far_port"
    kill -STOP "$own_pid"
    exec {opened}<>"$gate"
    wait_until 10 crowd_has_connected "$far_port" || :
    kill -CONT "$own_pid"
    longest_ping "$client" >"$room/crowd.longest" &
    pinger=$!
    for pid in "${hosts[@]}"; do
        wait "$pid"
    done
    : >"$room/crowd.end"
    wait "$pinger"
    exec {client}>&- {opened}>&-
    took=$(<"$room/crowd.longest")
}

goals_crowd() {
    local far_port own_pid turn took delays=()
    own_server
    "$bin" -u "redis://127.0.0.1:$far_port" job true </dev/null # so that the server has the scripts
    for turn in 1 2 3; do
        crowd_delay "crowd-$turn"
        delays+=("$took")
    done
    figure "longest delay of another client while 1,000 hosts start, ms" "$(ratio "$(median_of "${delays[@]}")" 1000 0)"
    own_server_end
}
