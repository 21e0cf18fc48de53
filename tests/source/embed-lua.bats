#!/usr/bin/env bats
# src/lua/embed, which converts the Lua scripts to C.

setup() {
    EMBED=$BATS_TEST_DIRNAME/../../src/lua/embed
    IN=$BATS_TEST_TMPDIR/in
    OUT=$BATS_TEST_TMPDIR/out/lua
    mkdir -p "$IN/lib"
}

script() { # NAME LINES...
    local name=$1
    shift
    printf '%s\n' "$@" >"$IN/$name.lua"
}

embedded_is() { # NAME LINES...: without a newline at the end
    local name=$1
    shift
    cmp <(printf '%s\n' "$@" | head -c -1) "$OUT/$name.lua"
}

refuses() { # MESSAGE
    run "$EMBED" "$IN" "$OUT"
    [ "$status" -eq 1 ] && [[ $output == "embed: "*"$1"* ]] && [ ! -e "$OUT/scripts.c" ]
}

@test "comments, indentation and blank lines are removed" {
    script one '-- What it does' '--------' '' 'if a then --- why' $'\t  return 1' '    -- inner' 'end'
    "$EMBED" "$IN" "$OUT"
    embedded_is one 'if a then' 'return 1' 'end'
}

@test "two hyphens in a string do not start a comment" {
    script one "return '--' .. \"a -- 'b\" .. '\\'--' -- gone"
    "$EMBED" "$IN" "$OUT"
    embedded_is one "return '--' .. \"a -- 'b\" .. '\\'--'"
}

@test "an include line is replaced by the file in lib, which does not become a script of its own" {
    printf '%s\n' '-- shared' 'local function two()' '  return 2' 'end' >"$IN/lib/two.lua"
    script one '-- include two' 'return two()'
    "$EMBED" "$IN" "$OUT"
    embedded_is one 'local function two()' 'return 2' 'end' 'return two()'
    run grep -c '^extern' "$OUT/scripts.h"
    [ "$output" = 1 ]
}

@test "a function is left out unless the script calls it, directly or through another one" {
    script one 'local function inner()' 'end' 'local function idle()' '  if a then' '  end' 'end' \
        'local function unused(a, b)' '  idle()' 'end' 'local function outer()' '  inner()' 'end' 'outer() -- unused'
    "$EMBED" "$IN" "$OUT"
    embedded_is one 'local function inner()' 'end' 'local function outer()' 'inner()' 'end' 'outer()'
}

@test "each function in src/lua is used by a script" {
    "$EMBED" "${EMBED%/*}" "$OUT"
    diff <(grep -rho '^local function [a-z_]*' "${EMBED%/*}" | sort -u) \
        <(grep -ho '^local function [a-z_]*' "$OUT"/*.lua | sort -u)
}

@test "the C code contains the same bytes, with the correct length and SHA1" {
    script re-lease 'local t = {"a\\b??=", '"'\"'"', "	"}' 'return t[1] % 2'
    "$EMBED" "$IN" "$OUT"
    cat >"$BATS_TEST_TMPDIR/show.c" <<'C'
#include "lua/scripts.h"
#include <stdio.h>
int main(void)
{
    const struct script *s = &SCRIPT_RE_LEASE;
    printf("%s %zu\n", s->sha1, s->length);
    return fwrite(s->text, 1, s->length, stdout) == s->length && s->text[s->length] == 0 ? 0 : 1;
}
C
    "${CC:-cc}" -std=c11 -Wall -Wextra -Wpedantic -Werror -I"$BATS_TEST_TMPDIR/out" \
        -o "$BATS_TEST_TMPDIR/show" "$BATS_TEST_TMPDIR/show.c" "$OUT/scripts.c"
    "$BATS_TEST_TMPDIR/show" >"$BATS_TEST_TMPDIR/shown"
    cmp <(tail -n +2 "$BATS_TEST_TMPDIR/shown") "$OUT/re-lease.lua"
    [ "$(head -n 1 "$BATS_TEST_TMPDIR/shown")" = \
        "$(sha1sum <"$OUT/re-lease.lua" | cut -c1-40) $(wc -c <"$OUT/re-lease.lua")" ]
}

@test "long strings, long comments and unterminated strings are refused, and nothing is written" {
    script one 'return [[long]]'
    refuses "long strings are not supported"
    script one 'return [==[long]==]'
    refuses "long strings are not supported"
    script one '--[[ long' ']] return 1'
    refuses "long comments are not supported"
    script one "return 'open"
    refuses "must end on the same line"
}

@test "includes that cannot be resolved are refused" {
    script one '-- include nowhere' 'return 1'
    refuses "cannot read"
    script one '-- include ../one' 'return 1'
    refuses "invalid name"
    printf '%s\n' '-- include two' 'return 1' >"$IN/lib/two.lua"
    script one '-- include two' 'return 1'
    refuses "must not include other files"
}

@test "an empty script, an invalid name and an empty directory are refused" {
    refuses "no scripts"
    script one '-- nothing but words'
    refuses "does not contain any code"
    script 'One' 'return 1'
    refuses "may contain only a-z"
}

@test "the output for a deleted script is removed in the next run" {
    script one 'return 1'
    script two 'return 2'
    "$EMBED" "$IN" "$OUT"
    rm "$IN/two.lua"
    "$EMBED" "$IN" "$OUT"
    [ "$(cd "$OUT" && echo *)" = "one.lua scripts.c scripts.h" ]
}
