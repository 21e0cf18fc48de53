#!/usr/bin/env bats
# `make release`: its files are always the same for a commit, and CONTRIBUTING.md shows how to verify them. `make
# check-release` runs this suite, which needs root, a mirror and some minutes.

load ../lib/common
load ../lib/page

setup_file() {
    common_setup_file
    git clone -q "$ROOT" "$FILE_ROOM/source"
    mkdir -p "$ROOT/build/platforms" "$FILE_ROOM/source/build"
    ln -s "$ROOT/build/platforms" "$FILE_ROOM/source/build/platforms"
    ssh-keygen -q -t ed25519 -N '' -C '' -f "$FILE_ROOM/key"
}

release() { # NAME [KEY]
    "$FILE_ROOM/source/tools/release/release" "$FILE_ROOM/$1" "${@:2}"
}

@test "two releases of the same commit are identical, with an absolute and a relative key" {
    release first "$FILE_ROOM/key" >"$FILE_ROOM/log" 2>&1 || fail "$(tail -n 30 "$FILE_ROOM/log")"
    cd "$FILE_ROOM"
    release second key >"$FILE_ROOM/log" 2>&1 || fail "$(tail -n 30 "$FILE_ROOM/log")"
    diff -r "$FILE_ROOM/first" "$FILE_ROOM/second"
}

@test "a release contains the files that CONTRIBUTING.md lists" {
    local version
    version=$(<"$ROOT/VERSION")
    run -0 ls "$FILE_ROOM/first"
    assert_output "SHA256SUMS
SHA256SUMS.sig
redislock-$version-linux-amd64
redislock-$version-linux-arm64
redislock-$version.spdx.json
redislock-$version.tar.gz
redislock_$version+deb12_amd64.deb
redislock_$version+deb12_arm64.deb
redislock_$version+deb13_amd64.deb
redislock_$version+deb13_arm64.deb
release-notes.md"
}

@test "the release notes list the changes, without links that would be dead there" {
    run -0 cat "$FILE_ROOM/first/release-notes.md"
    assert_line_output '^- '
    refute_line_in "$output" '^## |\]\('
}

@test "the commands of CONTRIBUTING.md accept the release, and reject changed files" {
    cp -r "$FILE_ROOM/first" "$ROOM/download"
    cd "$ROOM/download"
    PAGE=CONTRIBUTING.md example_to "$ROOM/verify" verify
    echo "redislock $(<"$FILE_ROOM/key.pub")" >allowed_signers
    run -0 sh -e "$ROOM/verify"
    assert_line_output '^Good "file" signature for redislock '
    assert_line_output '^redislock-.*-linux-amd64: OK$'
    echo >>release-notes.md
    run -1 sh -e "$ROOM/verify"
    assert_line_output '^release-notes.md: FAILED$'
    echo >>SHA256SUMS
    run -255 sh "$ROOM/verify"
}

@test "the static programs run, and the bill of materials names their libraries" {
    local version library
    version=$(<"$ROOT/VERSION")
    cd "$FILE_ROOM/first"
    assert_equal "$("./redislock-$version-linux-amd64" --version)" "redislock $version"
    readelf -h "redislock-$version-linux-arm64" | grep -q AArch64
    for library in libhiredis-dev libsodium-dev libssl-dev libc6-dev; do
        assert_equal "$(jq "[.packages[] | select(.name == \"$library\")] | length" "redislock-$version.spdx.json")" 2
    done
}

@test "a missing key is reported before anything is built" {
    cd "$ROOM"
    run -1 release third missing
    assert_output "release: cannot read the key '$(pwd -P)/missing'"
}

@test "changes that are not committed prevent a release" {
    touch "$FILE_ROOM/source/new"
    run -1 release third
    assert_line_output 'commit or remove your changes first'
}
