#!/usr/bin/env bats
# tools/deps for a user who is not root. PATH has no Redis server, and a sudo that only records its arguments.
# package/setup.bats installs real packages with the real sudo.

load ../lib/common

setup() {
    common_setup
    local name
    mkdir "$ROOM/bin" "$ROOM/it's here"
    DEPS="$ROOM/it's here/deps"
    cp "$ROOT/tools/deps" "$DEPS"
    # Some systems have all programs in /usr/sbin too, which the script adds to PATH.
    [[ ! /usr/sbin -ef /usr/bin ]] || skip 'optional: no program can be hidden here'
    for name in cat cp cut dirname grep nproc sed sort tr; do
        ln -s "$(command -v "$name")" "$ROOM/bin"
    done
    for name in cc make pkg-config redis-cli; do
        program "$name" 'exit 0'
    done
    program apt-get 'exit 100'
    program id 'echo 1000'
}

program() { # NAME LINE...
    printf '%s\n' '#!/bin/sh' "${@:2}" >"$ROOM/bin/$1"
    chmod +x "$ROOM/bin/$1"
}

deps() {
    PATH=$ROOM/bin "$DEPS" "$@"
}

# assert_command WORD...: asserts that deps has stopped with one command, which a shell splits into these words.
assert_command() {
    assert_status 1
    assert_equal "$(sh -c "printf '<%s>' $(grep '^    ' <<<"$stderr")")" "$(printf '<%s>' "$@")"
}

@test "deps names the missing packages, and uses sudo only to install them" {
    program sudo 'echo "$*" >>"$ROOM/calls"' '[ "$1" = -n ] || cp "$ROOM/bin/redis-cli" "$ROOM/bin/redis-server"'
    run -0 deps demo
    assert_line_output '^deps: installing with sudo.*: redis-server$'
    run -0 deps demo
    assert_no_output
    assert_equal "$(<"$ROOM/calls")" "-n true"$'\n'"$DEPS --install redis-server"
}

@test "with dnf, the demo gets Valkey if there is no server, and the tests get only Redis" {
    mv "$ROOM/bin/apt-get" "$ROOM/bin/dnf"
    run --separate-stderr deps demo
    assert_command "$DEPS" --install valkey
    run -1 deps check
    assert_line_output ' --install .* redis '
    refute_line_in "$output" valkey
    program valkey-server 'exit 0'
    run -0 deps demo
    run -1 deps check
    assert_line_output ' --install .* redis '
}

@test "without sudo, deps prints one command for root" {
    run --separate-stderr deps demo
    assert_command "$DEPS" --install redis-server
}

@test "if sudo needs a password and there is no terminal, deps prints one command" {
    program sudo 'echo "$*" >>"$ROOM/calls"' 'exit 1'
    run --separate-stderr deps demo
    assert_command sudo "$DEPS" --install redis-server
    assert_equal "$(<"$ROOM/calls")" '-n true'
}

@test "if sudo refuses the installation, deps prints one command for root" {
    program sudo '[ "$1" = -n ]'
    run --separate-stderr deps demo
    assert_command "$DEPS" --install redis-server
}

@test "if deps itself refuses below sudo, it prints no command for root" {
    program sudo '[ "$1" = -n ] || exit 3'
    run -3 --separate-stderr deps demo
    assert_no_stderr
}

@test "deps installs libjitterentropy only if OpenSSL names it, also if OpenSSL is not installed yet" {
    program cc 'case $1 in *jitter*) [ -e "$ROOM/libjitterentropy3-dev" ] || exit ;; esac' 'echo /found'
    program pkg-config 'case $* in *openssl) [ -e "$ROOM/libssl-dev" ] || exit ;; esac' '[ "$1" = --exists ] || echo "$MORE"'
    program sudo '[ "$1" = -n ] || : >"$ROOM/$3"'
    MORE=-lz run -0 deps static
    refute_line_in "$output" jitter
    rm "$ROOM/libssl-dev"
    MORE=-l:libjitterentropy.a run -0 deps static
    assert_line_output '^deps: installing.*: libjitterentropy3-dev$'
}

@test "without root, the targets that need it stop with one line, and install nothing" {
    local target targets
    program sudo ': >"$ROOM/called"'
    targets=$(env -u MAKEFLAGS make -s -C "$ROOT" help | awk '/needs root/ { print $2 }')
    assert_equal "$(wc -l <<<"$targets")" 8
    for target in $targets; do
        run -2 env -u MAKEFLAGS PATH="$ROOM/bin" "$(command -v make)" -s -C "$ROOT" "$target"
        assert_equal "${#lines[@]}" 1
        assert_line_output "make $target needs root"
    done
    [[ ! -e $ROOM/called ]]
}

@test "make and make install do not install packages" {
    run -0 env -u MAKEFLAGS make --dry-run -C "$ROOT" BUILD="$ROOM/build" all install
    assert_line_output 'src/main\.c'
    # a message advises this command
    refute_line_in "${output//'; run: tools/deps build'/}" 'tools/deps|sudo|apt-get'
}
