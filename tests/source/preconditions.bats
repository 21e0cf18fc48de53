#!/usr/bin/env bats
# tests/tools/preconditions stops `make check` on a system where many tests would fail without a clear message.

load ../lib/common

@test "a bats that is too old gets one line that names the systems with a newer one" {
    printf '%s\n' '#!/bin/sh' 'echo "Bats $VERSION"' | install /dev/stdin "$ROOM/bats"
    VERSION=1.2.1 PATH=$ROOM:$PATH run -1 "$ROOT/tests/tools/preconditions"
    assert_output 'the tests need Debian 12, Ubuntu 24.04 or later: Bats 1.2.1 is older than 1.8'
    VERSION=1.10.0 PATH=$ROOM:$PATH run -0 "$ROOT/tests/tools/preconditions"
}

@test "a TMPDIR with noexec gets one line that names it, and the demo works there" {
    need_namespaces 'to mount TMPDIR'
    local noexec=(unshare --mount sh -c 'mount -t tmpfs -o noexec tmpfs "$0" && TMPDIR=$0 exec "$@"' "$ROOM")
    run -1 "${noexec[@]}" "$ROOT/tests/tools/preconditions"
    assert_equal "${#lines[@]}" 1
    assert_line_output 'set TMPDIR'
    run -0 "${noexec[@]}" "$ROOT/tools/demo"
}
