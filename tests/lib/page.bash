# Runs the examples of redislock-recipes(7), or of the page $PAGE: redislock.1, README.md or docs/servers.md, for example.
# Loaded after common.bash:  load ../lib/page

# home_make: creates $HOME_DIR, the current directory of the examples, and $ROOM/bin with redislock.
home_make() {
    HOME_DIR=$ROOM/home
    mkdir "$ROOM/bin" "$HOME_DIR"
    ln -s "$REDISLOCK_BIN" "$ROOM/bin/redislock"
    cd "$HOME_DIR" || return
}

# Sets PATH and the server, so that the examples work.
at_home() {
    export PATH=$ROOM/bin:$PATH REDISLOCK_URL=unix://$SOCK
}

# Prints the path of $PAGE.
page_file() {
    case ${PAGE-} in
    *.md) echo "$ROOT/$PAGE" ;;
    *) echo "$ROOT/man/${PAGE:-redislock-recipes.7}" ;;
    esac
}

# example NAME: prints an example as a reader sees it. The line before it is `.\" example: NAME` in a manual page, and
# `<!-- example: NAME -->` in Markdown.
example() {
    awk -v wanted="$1" '
        function print_roff(text) { gsub(/\\&/, "", text); gsub(/\\e/, "\\", text); print text; lines++ }
        $0 == ".\\\" example: " wanted || ($1 $2 $4 == "<!--example:-->" && $3 == wanted) { found = 1; next }
        !found { next }
        indent && /^ *```$/ || display && /^\.Ed/ { exit }
        indent { print substr($0, indent); lines++; next }
        display { print_roff($0); next }
        /^ *```/ { indent = index($0, "`"); next }
        /^\.Bd -literal/ { display = 1; next }
        /^\.Dl / { print_roff(substr($0, 5)) }
        { exit }
        END { exit !lines }' "$(page_file)" || fail "$(page_file) has no example $1"
}

# inline_example WORDS: prints the command that stands between backticks in a Markdown page, and begins with WORDS.
inline_example() {
    grep -m 1 -oP "\`\K$1[^\`]*" "$(page_file)" || fail "$(page_file) has no command $1"
}

# examples: prints the names of all examples.
examples() {
    sed -n 's/^\.\\" example: //p; s/^ *<!-- example: \(.*\) -->$/\1/p' "$(page_file)"
}

# example_to FILE NAME: writes an example to FILE, and makes FILE executable if it is a script.
example_to() {
    example "$2" >"$1" || return
    [[ $(head -c 2 "$1") != '#!' ]] || chmod +x "$1"
}

# here FILE: replaces the addresses and directories in an example by those of the test.
here() {
    sed -i -e "s#redis://\(cron@\)\?cache\.internal\(:6379\)\?#${HERE_URL:-unix://$SOCK}#g" \
        -e "s#/usr/local/bin#$ROOM/bin#g" -e "s#/srv/report#$HOME_DIR#g" "$1"
    if grep 'cache\.internal' "$1"; then
        fail "$1 still contains the address of the example"
    fi
}

# links_exist PAGE [ROOT]: fails if a link in a Markdown file leads to a file that does not exist. ROOT is the directory in
# which absolute links start.
links_exist() {
    local target
    while read -r target; do
        case $target in
        /*) target=${2-}$target ;;
        *) target=$(dirname "$1")/$target ;;
        esac
        [[ -e $target ]] || {
            echo "$1: no such file: $target"
            return 1
        }
    done < <(grep -oE '\]\([^):#]+(#[^)]*)?\)' "$1" | sed 's/^](//; s/[#)].*//')
}
