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

library() { # NAME LINES...
    echo "$1" >>"$IN/lib/order"
    script "lib/$1" "${@:2}"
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

@test "the library comes before the script, in its order, and does not become a script of its own" {
    library two '-- shared' 'local TWO = 2'
    library four 'local function four()' '  return 2 * TWO' 'end'
    script one 'return four()'
    "$EMBED" "$IN" "$OUT"
    embedded_is one 'local TWO = 2' 'local function four()' 'return 2 * TWO' 'end' 'return four()'
    [ "$(grep -c '^extern' "$OUT/scripts.h")" = 1 ]
}

@test "a function or variable of the library is left out unless the script uses it, directly or through another one" {
    library numbers 'local ONE = 1'
    library all 'local TABLE = {' '  1,' '}' 'local function inner()' 'end' 'local function idle()' '  if TABLE then' \
        '  end' 'end' 'local function unused(a, b)' '  idle()' 'end' 'local function outer()' '  inner()' 'end'
    script one "outer('idle', a.idle, a..ONE) -- unused"
    script two 'local outer = 1' 'return outer'
    "$EMBED" "$IN" "$OUT"
    embedded_is one 'local ONE = 1' 'local function inner()' 'end' 'local function outer()' 'inner()' 'end' \
        "outer('idle', a.idle, a..ONE)"
    embedded_is two 'local outer = 1' 'return outer'
}

@test "each function and variable in src/lua is used by a script" {
    "$EMBED" "${EMBED%/*}" "$OUT"
    run grep -rhoE '^local (function )?\w+' --include='*.lua' "${EMBED%/*}"
    diff /dev/null <(comm -23 <(sort -u <<<"$output") <(grep -hoE '^local (function )?\w+' "$OUT"/*.lua | sort -u))
}

@test "C gets the names of the arguments, and the constants of the library" {
    library sizes 'local ONE = 17 -- bytes' 'local ALL = 8 * ONE' \
        'local FIELD = {' '  -- the lock' "  last_fence = 'fence', -- a number" '}'
    script re-new 'local run = {' '  ttl = tonumber(ARGV[3]), -- not ARGV[4]' '}' "local is_late = ARGV[2] == 'late'"
    script none 'return 1'
    "$EMBED" "$IN" "$OUT"
    "${CC:-cc}" -std=c11 -fsyntax-only -include "$OUT/scripts.h" -x c - <<'C'
_Static_assert(RE_NEW_ARG_IS_LATE == 1 && RE_NEW_ARG_TTL == 2 && RE_NEW_ARG_COUNT == 3, "arguments");
_Static_assert(NONE_ARG_COUNT == 0, "no arguments");
_Static_assert(LUA_ONE == 17 && 136 / LUA_ALL == 1, "constants");
_Static_assert(sizeof(LUA_FIELD_LAST_FENCE) == sizeof("fence"), "fields");
C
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

@test "lib/order must list exactly the files of the library" {
    script one 'return 1'
    script lib/two 'local TWO = 2'
    refuses "two.lua is not listed in lib/order"
    printf '%s\n' two three >"$IN/lib/order"
    refuses "lib/three.lua does not exist"
}

@test "an argument without a name, or with two names, is refused" {
    script one 'local a = ARGV[2]' 'local c = ARGV[4]'
    refuses "ARGV[3] needs a line"
    script one 'local a = ARGV[2]' 'return ARGV[3]'
    refuses "ARGV[3] needs a line"
    script one 'local a = ARGV[2]' 'local b = ARGV[2]'
    refuses "ARGV[2] has more than one name"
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
