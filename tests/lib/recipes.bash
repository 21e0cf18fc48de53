# The programs that the examples call. Loaded after page.bash:  load ../lib/recipes

# Creates the programs in $HOME_DIR. Each one writes its arguments to ran.NAME and all locks to locks.NAME, and runs while
# the file wait.NAME exists.
programs_make() {
    local program
    for program in report send-mail import collect publish build deploy backup maintenance daily weekly; do
        printf '%s\n' '#!/bin/sh' 'echo "$*" >>"ran.${0##*/}"' \
            'redislock --json --list 2>/dev/null >>"locks.${0##*/}"' \
            'until [ ! -e "wait.${0##*/}" ]; do sleep 0.05; done' >"$HOME_DIR/$program.sh"
    done
    chmod +x "$HOME_DIR"/*.sh
}

# ran PROGRAM NUMBER: succeeds if PROGRAM has run at least NUMBER times; for wait_until.
ran() {
    (($(cat "ran.$1" 2>/dev/null | wc -l) >= $2))
}

# script_for NAME COMMAND...: writes the script ./NAME, which runs COMMAND.
script_for() {
    printf '#!/bin/bash\nexec' >"$1"
    printf ' %q' "${@:2}" >>"$1"
    chmod +x "$1"
}
