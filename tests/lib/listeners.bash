# Holders of the lock `job` that listen to their channel. Loaded after common.bash:  load ../lib/listeners

HOLDERS_CHANNEL='lock:{lock:job}:holders'

listeners_are() { # NUMBER SERVER
    [[ $(rcli_at "$2" pubsub numsub "$HOLDERS_CHANNEL" | tail -n 1) == "$1" ]]
}

# await_listeners NUMBER [SERVER]...: waits until the channel has NUMBER subscribers on each server ("main").
await_listeners() {
    local servers=("${@:2}") server
    for server in "${servers[@]:-main}"; do
        wait_until 15000 listeners_are "$1" "$server" || return
    done
}

wake_holders() {
    rcli publish "$HOLDERS_CHANNEL" renew >/dev/null
}

# assert_refused [OPTION]...: asserts that a new run finds the lock held.
assert_refused() {
    run --separate-stderr lock "$@" job -- echo ran
    assert_no_output
    assert_status 75
}
