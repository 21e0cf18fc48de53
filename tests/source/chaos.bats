#!/usr/bin/env bats
# The checker and the schedule of the chaos run. `make chaos` does the run itself.

chaos=$BATS_TEST_DIRNAME/../chaos

@test "the checker reports every kind of violation and accepts what is permitted" {
    run python3 -B "$chaos/checker.py" --self-test
    printf '%s\n' "$output" | grep -v '^ok'
    [[ $status -eq 0 ]]
    [[ $(grep -c '^ok' <<<"$output") -ge 123 ]]
}

@test "the checker rejects an empty log" {
    run python3 -B "$chaos/checker.py" /dev/null
    [[ $status -eq 1 && $output == *'the run is not complete'* ]]
}

# plan SEED: prints the planned faults.
plan() {
    PYTHONPATH=$chaos python3 -B -c '
import sys
from schedule import schedule
from world import World
names = {group: [f"{group}-once", f"{group}-script"] for group in World.GROUPS}
for fault in schedule(int(sys.argv[1]), 47, names, World.GROUPS, ["h1", "h2"]):
    print(fault.at, fault.kind, fault.group, fault.target, fault.seconds, fault.amount)' "$1"
}

@test "the same seed plans the same faults, and another seed plans others" {
    [[ $(plan 1) == "$(plan 1)" && $(plan 1) != "$(plan 2)" ]]
    [[ $(plan 1 | wc -l) -gt 50 ]]
}

@test "a chaos run of 5 seconds is refused, because it is too short" {
    run python3 -B "$chaos/run" --seconds 5
    [[ $status -eq 2 ]]
}

@test "each mistake in tests/chaos/breaks fits the source" {
    cd "$BATS_TEST_DIRNAME/../.."
    run python3 -B - <<'PY'
import importlib.machinery, importlib.util
loader = importlib.machinery.SourceFileLoader("breaks", "tests/chaos/breaks")
breaks = importlib.util.module_from_spec(importlib.util.spec_from_loader("breaks", loader))
loader.exec_module(breaks)
for mistake, edits in breaks.MISTAKES.items():
    for path, text, _ in edits:
        with open(path, encoding="utf-8") as file:
            if file.read().count(text) != 1:
                print(f"{mistake}: {path} does not contain this text once: {text}")
PY
    printf '%s\n' "$output"
    [[ $status -eq 0 && -z $output ]]
}
