#!/usr/bin/env bats
# docs/performance.md shows the table and the plots of the current benchmark results.

setup() {
    ROOT=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    PLOTS=$ROOT/docs/plots
    FIGURES=$PLOTS/bench.txt
    DRAWN=$BATS_TEST_TMPDIR/drawn
    mkdir "$DRAWN"
}

@test "the plots match the results in docs/plots/bench.txt" {
    run "$ROOT/tools/pictures/plot" "$FIGURES" "$DRAWN"
    echo "$output"
    [ "$status" -eq 0 ]
    [ -z "$output" ]
    diff -r --exclude=bench.txt "$PLOTS" "$DRAWN"
}

@test "docs/performance.md shows every plot, and no others" {
    diff <(grep -oE 'plots/[a-z]+\.svg' "$ROOT/docs/performance.md" | sort) \
        <(cd "$ROOT/docs" && printf '%s\n' plots/*.svg | sort)
}

@test "a changed result changes only its own plot" {
    sed -E '/^quorum:/,/^$/s/^(  5 servers +)[0-9]+/\199999/' "$FIGURES" >"$BATS_TEST_TMPDIR/other"
    run cmp -s "$FIGURES" "$BATS_TEST_TMPDIR/other"
    [ "$status" -eq 1 ]
    "$ROOT/tools/pictures/plot" "$BATS_TEST_TMPDIR/other" "$DRAWN"
    run diff -rq --exclude=bench.txt "$PLOTS" "$DRAWN"
    echo "$output"
    [ "$(grep -c differ <<<"$output")" -eq 1 ]
    [[ $output == *quorum.svg* ]]
}

@test "if a table is missing in the results, its plot is not written and its name is reported" {
    sed '/^held:/,/^$/d' "$FIGURES" >"$BATS_TEST_TMPDIR/part"
    run "$ROOT/tools/pictures/plot" "$BATS_TEST_TMPDIR/part" "$DRAWN"
    echo "$output"
    [ "$status" -eq 0 ]
    [[ $output == "plot: no table for held in "* ]]
    [ ! -e "$DRAWN/held.svg" ] && [ -e "$DRAWN/wrap.svg" ]
    run "$ROOT/tools/pictures/plot" /dev/null "$DRAWN"
    echo "$output"
    [ "$status" -eq 1 ]
}

@test "the stored results contain no goals" {
    printf '%s\n' 'goals: A / B' '  goal reached: run / version 0.1.0: 1.0, at most 2' '' 'hold: 30 s' '  redislock 1' \
        '  goal missed:  scripts: 32, at most 31' '' 'total: 1 goals reached' >"$DRAWN/new"
    cp "$FIGURES" "$ROOT/docs/performance.md" "$DRAWN"
    "$ROOT/tools/pictures/figures" "$DRAWN"/{new,bench.txt,performance.md}
    grep -qx '  redislock 1' "$DRAWN/bench.txt"
    [ "$(cat "$DRAWN/bench.txt" "$FIGURES" | grep -c goal)" -eq 0 ]
}

@test "the table in docs/performance.md is that of the results" {
    grep -q '^|' "$FIGURES"
    diff <(grep '^|' "$FIGURES") <(grep '^|' "$ROOT/docs/performance.md")
}
