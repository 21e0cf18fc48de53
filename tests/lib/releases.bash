# The programs of the releases in tests/releases, and servers that they share with the program under test. Loaded after
# common.bash and servers.bash:  load ../lib/releases

# Builds the releases. Starts the server "main", and three more for $URLS.
releases_setup_file() {
    common_setup_file
    "$ROOT/tests/tools/previous" 2>"$FILE_ROOM/no-releases" || (($? == 2)) || fail "$(<"$FILE_ROOM/no-releases")"
    redis_start --tcp
    servers_start 3
}

releases_setup() {
    common_setup
    [[ ! -s $FILE_ROOM/no-releases ]] || skip_or_fail "$(<"$FILE_ROOM/no-releases")"
    redis_use main
    urls_of 3
    PORT=$(redis_port)
    export PORT URLS REDISLOCK_URL=redis://127.0.0.1:$PORT LC_ALL=C
    hide_test_variables
    empty_servers
    cd "$ROOM" || return
}

empty_servers() {
    local server
    for server in main s1 s2 s3; do
        rcli_at "$server" flushall >/dev/null
    done
}

release_program() { # VERSION
    printf '%s\n' "$ROOT/build/previous/$1/redislock"
}

# releases_matching all|VERSION|VERSION+|!VERSION: prints these versions, the oldest first. If $TEST_RELEASES has a list of
# versions, it leaves out the others. Fails if there are none.
releases_matching() {
    awk -v wanted="$1" -v only="${TEST_RELEASES-}" '$1 "+" == wanted { wanted = "all" }
        only != "" && !index(" " only " ", " " $1 " ") { next }
        wanted == "all" || wanted == $1 || (wanted ~ /^!/ && wanted != "!" $1) { print $1 }' \
        "$ROOT/tests/releases" | grep . || fail "no release matches $1"
}

# both_ways RELEASES COMMAND...: runs COMMAND twice for each of these releases, with empty servers. $OLD is the program of
# the release. It is first $A and then $B; the other one is the program under test.
both_ways() {
    local releases release OLD
    releases=$(releases_matching "$1")
    for release in $releases; do
        OLD=$(release_program "$release")
        echo "A is $release"
        empty_servers
        A=$OLD B=$REDISLOCK_BIN "${@:2}"
        echo "B is $release"
        empty_servers
        A=$REDISLOCK_BIN B=$OLD "${@:2}"
    done
}
