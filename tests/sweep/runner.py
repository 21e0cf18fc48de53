"""Plays many cases at the same time, judges their results, and prints the failures."""

import asyncio
import shlex
import sys
import time
from collections import Counter
from collections.abc import Iterable

from cases import Case
from exceptions import explain
from program import Program
from result import HOSTS, SOUND, Facts, Result, play
from scenarios import NO_JOB, RAN, SCENARIOS
from sites import Pool

START_INTERVAL_S = 0.01
REPEAT_INTERVAL_S = 0.1
LAG_MAX_S = 0.02


async def wait_for_processor(seconds: float) -> None:
    """Sleeps until one sleep has ended on time. A busy machine thus gets fewer cases at once."""
    while True:
        began = time.monotonic()
        await asyncio.sleep(seconds)
        if time.monotonic() - began < seconds + LAG_MAX_S:
            return


def count_jobs(facts: Facts) -> int:
    return sum(str(facts.get(host)).count("ran, ") for host in HOSTS)


def breaks_promise(wrong: Facts, expected: Facts) -> bool:
    """Returns true for results that the timeouts of a busy machine do not excuse."""
    facts = expected | wrong
    has_second_job = count_jobs(facts) > count_jobs(expected)
    is_done_without_success = NO_JOB in wrong.values() and RAN not in facts.values()
    return "overlap" in wrong or "fences" in wrong or has_second_job or is_done_without_success


class Runner:
    def __init__(self, program: Program, pool: Pool, jobs: int, repeats: int, verbose: bool) -> None:
        self.program = program
        self.bases: dict[Case, Result] = {}  # the correct results without a fault
        self.counts: Counter[str] = Counter()
        self.reasons: Counter[str] = Counter()
        self._pool = pool
        self._room = asyncio.Semaphore(jobs)
        self._repeats = repeats
        self._verbose = verbose

    def _expected(self, case: Case) -> Facts:
        return self.bases[case.base].facts if case.steps else SOUND | SCENARIOS[case.scenario].expected

    def _wrong(self, result: Result) -> Facts:
        return explain(result, self._expected(result.case))[0]

    def _may_be_noise(self, result: Result) -> bool:
        wrong = self._wrong(result)
        return bool(wrong) and not breaks_promise(wrong, self._expected(result.case))

    async def _play_all(self, cases: Iterable[Case], interval_s: float) -> dict[Case, Result]:
        tasks = {}
        async with asyncio.TaskGroup() as group:
            for case in cases:
                await self._room.acquire()
                await wait_for_processor(interval_s)
                tasks[case] = group.create_task(play(case, self.program, self._pool))
                tasks[case].add_done_callback(lambda task: self._room.release())
        return {case: task.result() for case, task in tasks.items()}

    async def check(self, cases: Iterable[Case]) -> list[Result]:
        """The base of each case with faults must have passed before."""
        first = await self._play_all(cases, START_INTERVAL_S)
        results = dict(first)
        for _ in range(self._repeats):
            doubtful = [case for case, result in results.items() if self._may_be_noise(result)]
            results |= await self._play_all(doubtful, REPEAT_INTERVAL_S)
        for case in sorted(results):
            self._conclude(first[case], results[case])
        return list(results.values())

    def _conclude(self, first: Result, last: Result) -> None:
        wrong, reasons = explain(last, self._expected(last.case))
        verdict = "FAIL" if wrong else "ok" if first is last else "unsteady"
        self.counts[verdict] += 1
        self.reasons.update(reasons)
        if not wrong and not last.case.steps:
            self.bases[last.case] = last
        if verdict != "ok" or self._verbose:
            self._print(verdict, last if wrong else first)

    def _print(self, verdict: str, result: Result) -> None:
        expected = self._expected(result.case)
        wrong = [f"{name} is '{value}', not '{expected[name]}'" for name, value in self._wrong(result).items()]
        print(f"{verdict} {result.case}: {'; '.join(wrong) or result.facts}")
        for site in sorted({point.site for point in result.trace}):
            points = [f"{point.name}{point.fault and ':'}{point.fault} ({point.seconds:.1f})"
                      for point in result.trace if point.site == site]
            print(f"    server {site + 1}:", *(points if len(points) <= 16 else [*points[:10], "...", *points[-5:]]))
        for message in result.messages:
            print("   ", message)
        command = [sys.argv[0], "--program", self.program.path, "--tools", self.program.library.parent, result.case]
        print("    repeat:", shlex.join(map(str, command)), flush=True)
