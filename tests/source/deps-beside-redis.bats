#!/usr/bin/env bats
# Neither tools/deps nor docs/setup.md installs Debian's Redis over the files of another one. Their paths and the database
# of dpkg are moved to $SYSTEM, and apt only records its call. package/setup.bats has real packages and owners.

load ../lib/common
load ../lib/page

DIRECTORIES=(var/lib/redis var/log/redis etc/redis)
UNIT=systemd/system/redis-server.service

setup() {
    common_setup
    command -v dpkg-query >/dev/null || skip 'optional: needs dpkg'
    SYSTEM=$ROOM/system
    export DPKG_ADMINDIR=$SYSTEM/dpkg PATH=$ROOM/bin:$PATH
    mkdir "$ROOM/bin"
    program id 'echo 0'
    program systemctl ':'
    program apt ': >"$ROOM/installed"'
    program apt-get ': >"$ROOM/installed"'
    new_system
}

program() { # NAME LINE
    printf '#!/bin/sh\n%s\n' "$2" >"$ROOM/bin/$1"
    chmod +x "$ROOM/bin/$1"
}

# new_system [FILE]...: creates a system that has only these files, and no packages.
new_system() {
    local file
    rm -rf "$SYSTEM" "$ROOM/installed"
    mkdir -p "$SYSTEM"/{dpkg/info,usr/sbin,etc/systemd/system}
    cd "$SYSTEM" || return
    : >dpkg/status
    for file; do
        mkdir -p "${file%/*}" && echo text >"$file"
    done
}

package() { # NAME STATUS [FILE]...
    printf '%s\n' "Package: $1" "Status: $2" 'Version: 1' 'Architecture: all' 'Maintainer: -' 'Description: -' '' >>dpkg/status
    printf '%s\n' "${@:3}" | sed "s#^#$SYSTEM/#" >"dpkg/info/$1.list"
}

# moved: prints a script for $SYSTEM, in which stat and find print $OWNER as the owner of each file.
moved() {
    sed -E "s#([ =])/(etc|var|run|lib|usr)/#\1$SYSTEM/\2/#g; s/%[uU]/${OWNER:-root}/"
}

deps() { # [PACKAGE]
    sh -c "$(moved <"$ROOT/tools/deps")" deps --install "${1:-redis-server}"
}

page() {
    sh -c "$(PAGE=docs/setup.md example packages | moved)"
}

installs() { # COMMAND...
    run -0 "$@"
    rm "$ROOM/installed"
}

refuses() { # PATH COMMAND...
    run ! "${@:2}"
    assert_line_output "$SYSTEM/$1"
    [[ ! -e $ROOM/installed ]]
}

@test "a directory of another user is refused, even if dpkg knows redis-tools" {
    local path OWNER=app
    for path in "${DIRECTORIES[@]}"; do
        new_system
        mkdir -p "$path"
        package redis-tools 'install ok installed'
        refuses "$path" page
        refuses "$path" deps
        refuses "$path" deps redis-tools
        assert_equal "${#lines[@]}" 1
        assert_line_output 'PATH, or use another machine$'
        installs deps python3-redis
    done
}

@test "content is refused if dpkg does not know redis-tools, also behind a link" {
    local path OWNER=redis
    for path in "${DIRECTORIES[@]}"; do
        new_system "$path/.data"
        refuses "$path" deps
        refuses "$path" page
        mv "$path" volume && ln -s "$SYSTEM/volume" "$path"
        package redis-tools 'install ok not-installed'
        refuses "$path" deps
        refuses "$path" page
    done
}

@test "a unit or init script without a package is refused" {
    local path
    for path in etc/init.d/redis-server {etc,lib,usr/lib,usr/local/lib,run}/"$UNIT"; do
        new_system "$path"
        package redis-tools 'install ok installed'
        refuses "$path" deps
        [[ $path != @(etc|lib|usr/local)/* ]] || refuses "$path" page
    done
}

@test "a redis.conf without a package is refused beside redis-tools, unless it is empty" {
    new_system etc/redis/redis.conf
    package redis-tools 'install ok installed'
    refuses etc/redis/redis.conf deps
    refuses etc/redis/redis.conf page
    : >etc/redis/redis.conf
    installs deps
}

@test "a new system, empty directories, lost+found and a mask are accepted" {
    local OWNER
    installs deps
    installs page
    mkdir -p "${DIRECTORIES[@]}" var/lib/redis/lost+found
    ln -s /dev/null "etc/$UNIT"
    for OWNER in root redis; do
        installs deps
        installs page
    done
    rm "etc/$UNIT" && : >"etc/$UNIT" # systemd also takes an empty file for a mask
    installs deps
}

@test "the files of Debian's Redis are accepted, by deps also after apt remove" {
    new_system var/lib/redis/dump.rdb etc/init.d/redis-server "lib/$UNIT"
    package redis-tools 'install ok installed'
    package redis-server 'hold ok installed' etc/init.d/redis-server "lib/$UNIT"
    installs deps
    installs page
    new_system var/lib/redis/dump.rdb etc/init.d/redis-server etc/redis/redis.conf
    package redis-tools 'deinstall ok config-files'
    package redis-server 'deinstall ok config-files' etc/init.d/redis-server etc/redis/redis.conf
    installs deps
}
