"""Plays the steps of one sequence in the real world and in the model, and compares the two after each step."""

import asyncio
import time
from collections.abc import Awaitable, Callable

from compare import difference
from model import Model
from moments import LONG
from program import Run as RealRun
from reports import Pair, Reports
from runs import Run
from steps import Step
from stopwatch import Stopwatch
from world import World

PATIENCE_S = 5  # an expected event may be that late
LISTENER_S = 2  # a run waits this long for a job that continues without its lock


class Difference(Exception):
    """The program does not do what the model expects."""


class TooSlow(Difference):
    """The steps have taken so long that a timer or a lease may have ended. So the model has no expectation."""


class Driver:
    def __init__(self, model: Model, world: World) -> None:
        self.model, self.world = model, world
        self.stopwatch = Stopwatch(model.clock)
        self.reports = Reports(model, world, self.stopwatch)
        self.played: list[str] = []
        self._deadline = 0.0

    async def play(self, steps: list[Step]) -> None:
        for step in steps:
            self.played.append(str(step).replace("a run", f"run {len(self.model.runs)}", 1))
            try:
                await self._play(step)
            except Difference as error:
                self._check_time(str(error))
                raise

    async def _play(self, step: Step) -> None:
        self.stopwatch.begin_step()
        try:
            seconds = (step.arguments[0] if step.operation == "pass_time" else self.model.clock.unit_ms) / 1000
            await asyncio.wait_for(getattr(self.world, step.operation)(*step.arguments), seconds + 2 * PATIENCE_S)
        except TimeoutError:
            raise Difference("the operation does not end, or a holder does not listen") from None
        waiters = self.model.waiters
        was_deleted = any(holder.is_missing and holder.mode == "exclusive" for holder in self.model.holders)
        step.apply(self.model)
        # Waiters that leave the queue together do this one after the other. PATIENCE_S covers the first one.
        followers = sum(not run.is_waiting for run in waiters[1:]) * any(run.has_lost for run in self.model.jobs)
        self._deadline = time.monotonic() + PATIENCE_S + followers * LISTENER_S
        await self._until(self._compare_runs)
        if self.model.is_steady and not self.model.has_missing_key:
            if was_deleted:
                await self._until(self._compare_restored_key)
            for report in self._choose_reports():
                await self._until(lambda: self._compare_report(report))
            await self._until(self._compare_runs)
        self._check_time()

    def _choose_reports(self) -> list[Callable[[], Awaitable[Pair]]]:
        """The other reports take turns, because each needs a process."""
        reports = self.reports
        others = [reports.listing, reports.status_text, reports.within]
        others.append(reports.status_text if self.model.is_quorum else reports.metrics)
        chosen = [reports.status_json, others[self.model.clock.steps % len(others)]]
        if self.model.one_has_missed:  # these must combine servers that disagree
            chosen += [reports.within, reports.refused_reset]
        return list(dict.fromkeys(chosen))

    async def _until(self, compare: Callable[[], Awaitable[str | None]]) -> None:
        """Repeats a comparison until the expected events have happened."""
        delay, earlier = 0.005, None
        while text := await compare():
            self._check_time(earlier or text)
            if time.monotonic() > self._deadline:
                raise Difference(text)
            await asyncio.sleep(delay)
            delay, earlier = min(delay * 1.5, 0.1), text

    def _check_time(self, text: str = "the step was not over before the next timer") -> None:
        if any(self.stopwatch.may_have_come(moment, by) for by, moment in self.model.races()):
            raise TooSlow(text)

    async def _compare_report(self, report: Callable[[], Awaitable[Pair]]) -> str | None:
        return difference(*await report(), report.__name__)

    async def _compare_restored_key(self) -> str | None:
        """One server of a quorum can get the key back later. If the job ends before that, this server counts a loss."""
        return None if await self.world.has_key_everywhere() else "the key is not restored on every server"

    async def _compare_runs(self) -> str | None:
        """Raises a difference that is final, and returns one that may still disappear."""
        if self.world.admin_status != self.model.admin_status:
            raise Difference(f"the exit status is {self.world.admin_status} instead of {self.model.admin_status}")
        missing = [self._compare_run(run, real) for run, real in zip(self.model.runs, self.world.runs)]
        for number, other in self.world.overlaps if self.model.is_steady else []:
            if other not in self.model.runs[number].beside:
                raise Difference(f"the job of run {number} has started while that of run {other} was running")
        started = sorted((run for run in self.model.runs if run.turn and run.has_job), key=lambda run: run.turn)
        fences = [fence for run in started if (fence := self.world.runs[run.number].fence)]
        if fences != sorted(set(fences)):
            raise Difference(f"the fencing tokens do not rise: {fences}")
        return next(filter(None, missing), None)

    def _compare_run(self, run: Run, real: RealRun) -> str | None:
        who, has_ended = f"run {run.number}", "closed" in real.events and real.process.ended.is_set()
        if "lost" in real.events and not run.has_lost and run.options.ttl_ms < LONG:
            raise TooSlow(f"{who} has lost its lock")
        if "unavailable" in real.events and run.options.timeout_ms and not run.is_dead_in_queue:
            raise TooSlow(f"{who} has not reached the servers in time")
        if run.status is None and not self.model.is_steady:  # the next timer may already have changed its state
            return None if {"job", "waiting", "closed"} & set(real.events) else f"{who} has not begun"
        if "job" in real.events and not run.has_job:
            raise Difference(f"{who} has started its job")
        if has_ended and real.process.exit_status != run.status:
            expected = "must continue" if run.status is None else f"must end with {run.status}"
            raise Difference(f"{who} {expected}, but has ended with status {real.process.exit_status}")
        if real.lines and not run.messages and not run.may_warn:
            raise Difference(f"{who} must be silent, but has printed {real.lines}")
        if run.status is not None and not has_ended:
            return f"{who} has not ended"
        if run.has_job and "job" not in real.events:
            return f"{who} has not started its job"
        if run.is_waiting and "waiting" not in real.events:
            return f"{who} does not wait"
        if run.messages and not real.lines:
            return f"{who} is silent, but must report: {run.messages[0]}"
        return None
