#!/usr/bin/env bats
# A tag excuses a test or a suite from a check, so each one needs a reason.

load ../lib/common

TAGS=$ROOT/tests/tools/tags

# refuses PROBLEM LINE...: asserts that the check finds PROBLEM in a suite with these lines.
refuses() {
    printf '%s\n' "${@:2}" >"$ROOM/suite"
    run -1 "$TAGS" check "$ROOM/suite"
    assert_line_output "/suite:[0-9]+: .*$1"
}

@test "every tag in the suites is known and has a reason" {
    "$TAGS" check "$ROOT"/tests/*/*.bats
}

@test "a tag without a reason, an unknown tag and other ways to repeat a test are reported" {
    local tag='# bats test_tags=timing' reason='# timing: the lease is short.' test='@test "a" {'
    refuses 'timing: REASON' "$tag" "$test"
    refuses 'timing: REASON' '# timing:' "$tag" "$test"
    refuses 'timing: REASON' "$reason" "$tag" "$test" '}' "$tag" "$test"
    refuses 'no-tsan: REASON' '# no-asan: it needs ptrace.' '# bats file_tags=no-asan,no-tsan'
    refuses 'a test must follow' "$reason" "$tag" 'helper() {'
    refuses 'unknown tag' "$reason" '# bats file_tags=timing'
    refuses 'unknown tag' '  #bats test_tags=timing' "$test"
    refuses 'unknown tag' '# no-asna: it needs ptrace.' '# bats file_tags=no-asna'
    refuses 'use the tag timing' "$(printf '%s=1' BATS_TEST_RETRIES)"
}

@test "a step gets every suite of its folders, unless a tag says otherwise" {
    cd "$ROOM"
    mkdir -p tests/{in,out}
    touch tests/{in,out}/new.bats
    echo '# bats file_tags=no-asan,no-valkey' | tee tests/{in,out}/leaves.bats
    echo '# bats file_tags=asan' >tests/out/joins.bats
    assert_equal "$("$TAGS" select asan tests/in/ | xargs)" 'tests/in/new.bats tests/out/joins.bats'
    assert_equal "$("$TAGS" select valkey tests/{in,out}/ | xargs)" 'tests/in/new.bats tests/out/joins.bats tests/out/new.bats'
    assert_equal "$("$TAGS" select tsan tests/in/ | xargs)" 'tests/in/leaves.bats tests/in/new.bats'
}
