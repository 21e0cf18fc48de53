#!/usr/bin/env bats
# A time limit that ends during a round of a quorum. The servers reply in the first rounds, and are silent in the last one.
# A round may take 0.5 s, or 1 s after one without a majority. After split votes, the next one begins within 0.25 to 0.75 s.

load ../lib/common
load ../lib/servers

OK='reply *1\r\n+OK'
LOADING='reply -LOADING Redis is loading'

# held_by VALUE: prints the reply of a server on which the lock has this value.
held_by() {
    printf '%s\n' "reply *7\r\n+HELD\r\n\$${#1}\r\n$1\r\n:60000\r\n:1\r\n:1\r\n:0\r\n:0"
}

# add_server ITEM...: adds a server to URLS that replies with one ITEM in each round, and is silent after the last one.
add_server() {
    talker_start --repeat-last "$@" "when EVAL $OK" stall
    URLS+=" $TALKER_URL"
}

# timing: the first round must end before a short time limit.
# bats test_tags=timing
@test "after a cut round, the message still names a server that is down" {
    local down="unix://$ROOM/down1 unix://$ROOM/down2"
    add_server "$(held_by other)"
    URLS+=" $down" run -69 --separate-stderr quorum --connect-timeout 1s job -- true
    assert_one_line '1 of 3 servers answered, 2 are needed; unix://.*/down1: '
    URLS=
    add_server "$OK"
    URLS+=" $down" REDISLOCK_NAME=job REDISLOCK_LOCK_KEY=lock:job REDISLOCK_FENCE=1 \
        run -69 --separate-stderr quorum --connect-timeout 1s --check
    assert_one_line 'unix://.*/down1: '
}

# timing: the first round must end before a short time limit.
# bats test_tags=timing
@test "after a cut round, a held lock still exits 75" {
    servers_start 1
    urls_of 2
    add_server "$(held_by other)"
    run -75 --separate-stderr quorum --connect-timeout 750ms cut -- true
    assert_one_line 'held by another program'
}

# timing: the first round must end before a short time limit.
# bats test_tags=timing
@test "a wait whose last round is cut after more than half a second exits 75" {
    URLS=unix://$ROOM/down
    add_server "$LOADING" "$(held_by other)"
    add_server "$LOADING" "$(held_by other)"
    run -75 --separate-stderr quorum -w 1s job -- true
    assert_one_line 'held by another program'
}

# timing: the first round must end before a short time limit.
# bats test_tags=timing
@test "an outage in a whole round exits 69, even if the time limit ends while its votes are cancelled" {
    servers_start 1
    urls_of 2
    add_server "$(held_by other)" close 'about 120000 stall' # the lifetime of a tombstone
    run -69 --separate-stderr quorum --connect-timeout 1200ms job -- true
    assert_one_line '1 of 3 servers answered'
}

# timing: the first round must end before a short time limit.
# bats test_tags=timing
@test "a login that is refused in a cut round exits 77" {
    add_server "$(held_by other)" 'reply -NOAUTH Authentication required.'
    add_server "$(held_by "redislock1:$(printf %040d 1):1:held:1:9000:h:1:1:u:c")" 'reply -NOAUTH Authentication required.'
    add_server "$LOADING"
    run -77 --separate-stderr quorum --connect-timeout 900ms job -- true
    assert_one_line NOAUTH
}
