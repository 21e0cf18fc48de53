#!/usr/bin/env bats
# The arguments that the program sends to the Lua scripts. README.md describes the table.

load ../lib/common

# timing: a quorum repeats a round that takes half a second, and two rows have a lease of 4 s.
# bats test_tags=timing
@test "the scripts receive the arguments in the table" {
    "$BATS_TEST_DIRNAME/run-arguments" --program "${REDISLOCK_TOOLS%/*}/redislock" # it needs the scripts of the build
}
