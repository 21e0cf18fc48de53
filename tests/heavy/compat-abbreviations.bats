#!/usr/bin/env bats
# A new option must not make an abbreviation ambiguous that a release has accepted.

load ../lib/common
load ../lib/servers
load ../lib/releases

setup_file() { releases_setup_file; }
setup() { releases_setup; }

# misuses PROGRAM: prints each option, and a suffix that makes it a usage error. An option that needs a value gets none,
# and the others get an invalid one. The message then contains the full name of the option.
misuses() {
    "$1" --help | sed -nE 's/^  (-., |    )(--[a-z-]+) [^ ].*/\2/p; t; s/^  (-., |    )(--[a-z-]+).*/\2 =?/p'
}

# abbreviations PROGRAM OPTION SUFFIX: prints each start of OPTION that causes the same message as OPTION itself.
abbreviations() {
    local expected length
    expected=$("$1" "$2$3" ${3:+name} 2>&1) || true
    [[ $expected == *"$2"* && $expected != *unknown* ]] || fail "$1 does not recognize $2: $expected" || return
    for ((length = 3; length <= ${#2}; length++)); do
        [[ $("$1" "${2:0:length}$3" ${3:+name} 2>&1 || true) != "$expected" ]] || echo "${2:0:length} means $2"
    done
}

@test "every abbreviation that a release accepted keeps its meaning" {
    local release old option suffix
    for release in $(releases_matching all); do
        old=$(release_program "$release")
        while read -r option suffix; do
            abbreviations "$old" "$option" "$suffix" >>released
            abbreviations "$REDISLOCK_BIN" "$option" "$suffix" >>present
        done < <(misuses "$old")
    done
    # The search finds all three kinds of option, and rejects ambiguous words.
    grep -qx -- '--do means --doctor' released
    grep -qx -- '--att means --attach' released
    grep -qx -- '--onc means --once' released
    grep -qx -- '--atte means --attempts' released
    run ! grep -- '^--c ' released
    assert_equal "$(comm -23 <(sort -u released) <(sort -u present))" ''
}
