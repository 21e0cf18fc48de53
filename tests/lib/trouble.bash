# Servers that return errors or invalid replies, or stop replying. Loaded after common.bash:  load ../lib/trouble

# refuse STATUS REASON ITEM: adds a case for `refused`. If the talker replies with ITEM, redislock must exit with
# STATUS and print REASON (an extended regular expression).
refuse() {
    REFUSALS+=("$1" "$2" "$3")
}
REFUSALS=()

# refused [OPTION]...: checks all cases at the same time, or one after the other under a sanitizer. redislock runs
# with OPTIONs. It must exit in time, print one line with the server and the reason, and not run its command. With
# LOGIN=1, ITEM is the reply to the login.
refused() {
    local items=() expected=() reason=() number wrong=0 job
    set -- --connect-timeout 1s "$@"
    for ((number = 0; number < ${#REFUSALS[@]} / 3; number++)); do
        expected+=("${REFUSALS[number * 3]}") reason+=("${REFUSALS[number * 3 + 1]}")
        items+=("about $(_refusal_word "$number") ${REFUSALS[number * 3 + 2]}")
    done
    REFUSALS=()
    # shellcheck disable=SC2086 # no word, or one
    talker_start ${LISTENER-} --repeat-last "${items[@]}" 'reply +OK' || return
    for number in "${!items[@]}"; do
        [[ ${LOGIN:-0} == 0 ]] || export REDISCLI_AUTH=secret-$number
        job=refusal_$number
        URL=$TALKER_URL spawn "$job" lock "$@" "job-$number" -- touch "$ROOM/ran-$number"
        ! sanitized || wait_until 10000 process_gone "${!job}"
    done
    unset REDISCLI_AUTH
    for number in "${!items[@]}"; do
        if ! _refused "$number"; then
            printf 'the answer was: %.200s\n\n' "${items[number]#about * }" >&2
            wrong=1
        fi
    done
    return "$wrong"
}

# The talker recognises each case by this word in its commands.
_refusal_word() {
    if [[ ${LOGIN:-0} == 0 ]]; then
        printf 'lock:job-%d\n' "$1"
    else
        printf 'secret-%d\n' "$1"
    fi
}

_refused() {
    reap "refusal_$1" 10000 || return
    assert_status "${expected[$1]}" || return
    assert_no_output || return
    assert_one_line "^redislock: job-$1: $TALKER_URL: [^ ;]" || return
    assert_line_stderr "${reason[$1]}" || return
    refute_line_stderr 'secret' || return
    [[ ! -e $ROOM/ran-$1 ]] || fail "the command ran"
}

# hold_through VAR [OPTION]... NAME: like hold_with_events, through the proxy. The command ends with status 6.
hold_through() {
    URL=$PROXY_URL EXIT=6 hold_with_events "$@"
}

# acl_user RULE...: creates the user "job" with $PASSWORD, who may do everything except what the rules change.
acl_user() {
    rcli acl setuser job reset on ">$PASSWORD" '~*' '&*' +@all "$@" >/dev/null
}
PASSWORD=open-sesame

# as_user COMMAND...: runs COMMAND. redislock then logs in as that user.
as_user() {
    REDISLOCK_USER=job REDISCLI_AUTH="$PASSWORD" "$@"
}

# Makes BGSAVE fail, so that Redis refuses writes: a directory has the name of the dump file.
break_saving() {
    mkdir "${SOCK%/*}/dump.rdb"
    rcli config set save '3600 1' >/dev/null
    rcli bgsave >/dev/null
    wait_until 5000 _saving_fails
}

_saving_fails() {
    rcli info persistence | grep -q '^rdb_last_bgsave_status:err'
}

# fails_to_extend VAR [REASON]: waits until redislock VAR, started with -v, reports that a renewal has failed.
fails_to_extend() {
    wait_for_line "$ROOM/$1.err" "cannot renew the lock: .*${2-}.*; trying again" 30000
}

# assert_free NAME: asserts that nobody holds the lock NAME, and that every key has an expiry. Tombstones of
# attempts with an unknown result may remain for two minutes.
assert_free() {
    assert_no_key "lock:$1" && assert_all_expire
}

# Asserts that exclusive and shared locks and slots can be used.
every_mode_works() {
    local mode
    for mode in -x -s '-S 2'; do
        # shellcheck disable=SC2086 # words on purpose
        run --separate-stderr lock $mode job -- echo ran
        assert_status 0
        assert_output ran
        assert_no_stderr
        assert_free job
    done
}
