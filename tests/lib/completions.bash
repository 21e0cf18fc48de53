# The options that --help lists, and what the completions of a shell offer for them. Loaded after
# common.bash:  load ../lib/completions

# Part of setup_file: a command, a configuration file and a password file that the shells can complete.
completion_setup_file() {
    PROBE=redislock-docs-probe # no machine has a command with this name
    mkdir "$BATS_FILE_TMPDIR/bin"
    printf '#!/bin/sh\n' >"$BATS_FILE_TMPDIR/bin/$PROBE"
    chmod +x "$BATS_FILE_TMPDIR/bin/$PROBE"
    ln -s "$REDISLOCK_BIN" "$BATS_FILE_TMPDIR/bin/redislock"
    PATH=$BATS_FILE_TMPDIR/bin:$PATH
    : >"$BATS_FILE_TMPDIR/probe.conf"
    printf 'secret\n' >"$BATS_FILE_TMPDIR/probe.password"
    export PROBE PATH
}

# Prints the options of --help as sorted lines SHORT|LONG|VALUE. [=VALUE] is optional.
options_of_help() {
    "$REDISLOCK_BIN" --help |
        sed -nE 's/^ +(-(.), )?--([a-z-]+)( ([^ ]+)|(\[=[A-Z]+\]))?( {2,}.*)?$/\2|\3|\5\6/p' | sort
}

# The options that choose another way of use than to run a command: the usage lines have them.
modes_of_help() {
    "$REDISLOCK_BIN" --help | sed -n '1,/^$/p' | grep -oE -- '--[a-z]+' | cut -c3- | sort
}

# Those that stand on the command line only.
unset_of_help() {
    modes_of_help
    printf '%s\n' attempts command 'done' force help json metrics once print version watch within
}

# What a completion is to offer: each option by itself, and whether an argument follows it.
words_of_help() {
    local modes
    modes=" $(modes_of_help | tr '\n' ' ')"
    options_of_help | while IFS='|' read -r short long value; do
        case $long,$value in
        help,* | version,*) value=ends ;;
        *,\[*) value='' ;;
        *) value=${value:+argument} ;;
        esac
        [[ $modes != *" $long "* ]] || value=mode
        [[ -z $short ]] || echo "-$short ${value:-flag}"
        echo "--$long ${value:-flag}"
    done | sort
}

# Options with fixed values, as lines LONG|VALUE|VALUE...
choices_of_help() {
    options_of_help | sed -nE 's/^.?\|([a-z-]+)\|([a-z]+(\|[a-z]+)+)$/\1|\2/p'
}

# --- completions, really loaded: `offers_SHELL` reads command lines and prints, for each, the line
# --- `= LINE` and then what its shell offers at its end, one a line

offers_bash() {
    env -u BASH_ENV LC_ALL=C bash --norc --noprofile -c '
        source "$1"
        while IFS= read -r line; do
            split=${line//=/ = } # as Bash does
            read -ra COMP_WORDS <<<"${split//:/ : }"
            [[ $line != *" " ]] || COMP_WORDS+=("")
            COMP_CWORD=$((${#COMP_WORDS[@]} - 1)) COMP_LINE=$line COMP_POINT=${#line}
            _redislock
            printf "= %s\n" "$line"
            printf "%s\n" "${COMPREPLY[@]}" | sort -u
        done' bash "$ROOT/completions/redislock.bash"
}

# fish 4 has the feature qmark-noglob.
offers_fish() {
    fish --no-config --features qmark-noglob -c '
        source $argv[1]
        while read -l line
            echo "= $line"
            complete -C "$line" | string replace -r "\t.*" ""
        end
        true' "$ROOT/completions/redislock.fish"
}

# Completion runs in a line editor on a pseudo-terminal; every compadd is written down.
offers_zsh() {
    local dir=$BATS_TEST_TMPDIR
    cat >"$dir/lines"
    : >"$dir/offers"
    cat >"$dir/inner.zsh" <<'ZSH'
PS1= PS2=
fpath=($COMPLETIONS $fpath)
autoload -Uz compinit && compinit -D -u
compadd() {
    local -a hits
    if [[ -z ${@[(r)-(O|A|D)*]} ]]; then
        builtin compadd -O hits "$@"
        (( $#hits )) && print -lr -- $hits >>$DIR/offers
    fi
    builtin compadd "$@"
}
quietly() { _main_complete; compstate[insert]= compstate[list]=; }
every_line() {
    local line
    for line in "${(@f)$(<$DIR/lines)}"; do
        print -r -- "= $line" >>$DIR/offers
        BUFFER=$line CURSOR=$#line
        zle complete-quietly
    done
    BUFFER=exit
    zle accept-line
}
zle -C complete-quietly complete-word quietly
zle -N every-line every_line
bindkey '^G' every-line
ZSH
    DIR=$dir COMPLETIONS=$ROOT/completions timeout 60 zsh -f -c '
        zmodload zsh/zpty
        zpty shell zsh -f -i
        zpty -w shell "source $DIR/inner.zsh"
        zpty -w -n shell $'\''\a'\''
        while zpty -r shell chunk; do :; done' </dev/null >/dev/null 2>&1
    cat "$dir/offers"
}

# Has shell $1 complete the lines on stdin, all in one go: starting a shell is what takes time.
ask() {
    "offers_$1" >"$BATS_TEST_TMPDIR/answers"
}

# What was offered behind the line $1.
offers() {
    awk -v line="= $1" '/^= / { inside = $0 == line; found += inside; next }
        inside && NF { print } END { exit !found }' "$BATS_TEST_TMPDIR/answers" | sort -u
}

# The same lines as words_of_help, found out from a shell: the options it offers (a list in
# $BATS_TEST_TMPDIR/options), and for each whether a command may stand behind it and one more word
# (so it is a flag, and the word is NAME), behind two (it took one), or not at all.
words_of_completion() {
    local option what probed
    probed=$(awk -v probe="$PROBE" '/^= / { line = $0 } $0 == probe { print line }' "$BATS_TEST_TMPDIR/answers")
    while read -r option; do
        what=mode
        [[ $probed != *"= redislock $option x x ${PROBE%be}"* ]] || what=argument
        case $option in -c | --command) what=argument ;; esac # and no command besides
        [[ $probed != *"= redislock $option x ${PROBE%be}"* ]] || what=flag
        case $option in -h | --help | -V | --version) what=ends ;; esac
        echo "$option $what"
    done <"$BATS_TEST_TMPDIR/options" | sort
}

check_completion() {
    local option long values probe=${PROBE%be} files=$BATS_FILE_TMPDIR

    printf '%s\n' 'redislock -' 'redislock --' | ask "$1"
    { offers 'redislock -' && offers 'redislock --'; } | sed 's/=$//' | grep -E '^--?[A-Za-z]' |
        sort -u >"$BATS_TEST_TMPDIR/options"
    {
        while read -r option; do
            printf '%s\n' "redislock $option x $probe" "redislock $option x x $probe"
        done <"$BATS_TEST_TMPDIR/options"
        while IFS='|' read -r long values; do echo "redislock --$long "; done < <(choices_of_help)
        printf '%s\n' 'redislock --signal ' 'redislock --on-lost=k' 'redislock --url u' "redislock $probe" \
            "redislock --url=redis://host:1/2 -t 10s app:job $probe" \
            "redislock --prefix lock:shop: job $probe" \
            "redislock --config $files/probe.c" "redislock --password-file $files/probe.p" \
            "redislock -t 10s job $probe" "redislock -qt 10s job -- $probe" \
            "redislock -- job $probe" "redislock job $PROBE $files/probe.c" \
            "redislock --attach=1 job $probe" "redislock -q --status job $probe" \
            "redislock --watch=1 job $probe" 'redislock --status job --js' 'redislock job --js' \
            "redislock -c true job $probe" "redislock job -c $probe"
    } | ask "$1"

    diff -u <(words_of_help) <(words_of_completion)
    while IFS='|' read -r long values; do
        diff -u <(tr '|' '\n' <<<"$values" | sort) <(offers "redislock --$long ")
    done < <(choices_of_help)
    offers 'redislock --signal ' | grep -qx TERM
    offers 'redislock --on-lost=k' | grep -qxE '(--on-lost=)?kill'
    offers 'redislock --url u' | grep -qx unix://
    offers "redislock --config $files/probe.c" | grep -q 'probe\.conf$'
    offers "redislock --password-file $files/probe.p" | grep -q 'probe\.password$'

    offers "redislock -t 10s job $probe" | grep -qx "$PROBE"
    offers "redislock --url=redis://host:1/2 -t 10s app:job $probe" | grep -qx "$PROBE"
    offers "redislock --prefix lock:shop: job $probe" | grep -qx "$PROBE"
    offers "redislock -qt 10s job -- $probe" | grep -qx "$PROBE"
    offers "redislock -- job $probe" | grep -qx "$PROBE"
    offers "redislock job $PROBE $files/probe.c" | grep -q 'probe\.conf$'
    [[ -z $(offers "redislock $probe") ]]
    [[ -z $(offers "redislock -c true job $probe") ]]
    [[ -z $(offers "redislock --attach=1 job $probe") ]]
    [[ -z $(offers "redislock -q --status job $probe") ]]
    offers 'redislock --status job --js' | grep -qx -- --json
    [[ -z $(offers 'redislock job --js' | grep -x -- --json) ]]
    offers "redislock --watch=1 job $probe" | grep -qx "$PROBE"
    [[ -z $(offers "redislock job -c $probe") ]]
}
