# Holders that listen to their channel, usually of the lock `job`. Loaded after common.bash:  load ../lib/listeners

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

# await_first_renewal NAME [SERVER]...: waits until the only holder of NAME has renewed the lock and listens, a second after
# its start. Unless it is woken, it then sends nothing for a third of its TTL.
await_first_renewal() {
    HOLDERS_CHANNEL="lock:{lock:$1}:holders" await_listeners 1 "${@:2}"
}

# without_waking COMMAND...: runs COMMAND. redislock then logs in as a user who cannot wake holders.
without_waking() {
    rcli acl setuser silent on '>secret' '~*' +@all -publish >/dev/null
    REDISLOCK_USER=silent REDISCLI_AUTH=secret "$@"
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

# assert_slow_unlock_stops PROGRAM [OPTION]...: starts a job on the servers s1 to s3, and lets PROGRAM remove it from s1,
# and several renewals later from s2. Asserts that the job does not return to s1, and is stopped.
assert_slow_unlock_stops() {
    hold_all holder -t 10m "${@:2}" job
    await_listeners 1 s1 s2 s3
    "$1" -u "unix://$(redis_sock s1)" --unlock --force job
    rcli_at s1 publish "$HOLDERS_CHANNEL" renew # older versions do not
    wait_until 10000 renewed holder $(($(renewals holder) + 4)) # it renews often while a server lacks the lock
    "$1" -u "unix://$(redis_sock s2)" --unlock --force job
    reap holder
    assert_status 79
    quorum --unlock --force job
}
