#!/usr/bin/env bats
# tests/tools/blocks, with which docs.bats finds the blocks of commands that no test runs.

load ../lib/common
load ../lib/page

# Creates a small source tree in which nothing is missing.
setup() {
    common_setup
    cd "$ROOM" || return
    mkdir -p docs/examples man tests/cli
    printf '%s\n' '1. Step' '' '   <!-- example: first -->' '   ```sh' '   redislock --list' '   ```' >README.md
    printf '%s\n' '.\" example: second' '.Dl redislock job -\&- true' '.\" shows: output' '.Bd -literal' 'job: free' .Ed \
        >man/page.1
    echo 'page.1 second It needs a cluster.' >tests/blocks-not-run
    suite 'PAGE=README.md example first'
}

suite() {
    printf '%s\n' "$@" >tests/cli/suite.bats
}

accepts() {
    run -0 "$ROOT/tests/tools/blocks" .
    assert_no_output
}

reports() {
    run -1 "$ROOT/tests/tools/blocks" .
    assert_line_output "$1"
}

@test "a block is extracted from Markdown and from a manual page as a reader sees it" {
    assert_equal "$(ROOT=$ROOM PAGE=README.md example first)" 'redislock --list'
    assert_equal "$(ROOT=$ROOM PAGE=page.1 example second)" 'redislock job -- true'
}

@test "a block without a name is reported in each of its forms" {
    accepts
    printf '%s\n' '```' ls '```' '' '    ls' '' '~~~' ls '~~~' >docs/new.md
    printf '%s\n' '.Dl ls' '.Bd -literal' ls .Ed >man/new.1
    local place
    for place in docs/new.md:{1,5,7} man/new.1:{1,2}; do
        reports "^$place: the block needs a comment"
    done
}

@test "a command cannot pass for output, or use the name of another block" {
    sed -i 's/^job: free/redislock --status job/' man/page.1
    reports '^man/page.1:4: the block contains a command'
    sed -i 's/shows: output/example: second/' man/page.1
    reports "^man/page.1:4: the page has another example 'second'"
}

@test "a suite can extract an example in a function or a loop" {
    suite PAGE=README.md 'unit() {' '    example_to file "$1"' '}' 'start() {' '    unit "$1"' '}' 'start first'
    accepts
    suite PAGE=README.md 'for name in other first; do' '    example "$name"' 'done'
    accepts
}

@test "a comment, another page, a longer name and another function do not count as a test" {
    local line
    for line in '# PAGE=README.md example first' 'PAGE=page.1 example first' 'PAGE=README.md example first-one' \
        'PAGE=README.md hold first'; do
        suite "$line"
        reports "^README.md:4: no test runs the example 'first'"
    done
}

@test "a file in docs/examples must be a copy of an example that is run" {
    echo 'redislock --list' >docs/examples/list
    accepts
    echo 'redislock --doctor' >docs/examples/list
    reports '^docs/examples/list: '
    echo 'docs/examples list It needs a cluster.' >>tests/blocks-not-run
    accepts
}

@test "an entry of the list needs a reason, and an example that no test runs" {
    printf '%s\n' 'page.1 second' 'page.1 third A reason.' 'README.md first A reason.' >tests/blocks-not-run
    reports "'page.1 second' needs a page, a name and a reason"
    reports "page.1 has no example 'third'"
    reports "a test runs the example 'first' of README.md"
}
