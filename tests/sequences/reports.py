"""What --status, --list, --within and the metrics must show, by redislock-admin(8).

Each method of `Reports` runs one command, and returns the expected and the actual result. With a quorum, one server
must show the expected state, because each of them may have missed a request.
"""

import json
import re
import time
from typing import Any

from compare import ANY, AnyOrder, Between, OneOf
from model import HELD, Holder, Model
from moments import LONG
from record import Entry, Once, Success
from runs import Run
from stopwatch import Stopwatch
from world import World

Pair = tuple[Any, Any]
MARGIN_MS = 300
UNITS_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}
KINDS = {"exclusive": "held", "shared": "shared", "slots": "slot"}


class Reports:
    def __init__(self, model: Model, world: World, stopwatch: Stopwatch) -> None:
        self.model, self.world, self.stopwatch = model, world, stopwatch

    async def status_json(self) -> Pair:
        status, lines = await self.world.ask("--status", "--json", self.world.name)
        try:
            locks = json.loads("".join(lines))
        except ValueError:
            return "JSON", lines
        if self.model.is_quorum:
            locks = [server["locks"][0] for server in locks]
        dead = [self._process(run)["pid"] for run in self.model.runs if run.is_dead_in_queue]
        for lock in locks:
            lock["waiters"] = [waiter for waiter in lock["waiters"] if waiter["pid"] not in dead]
        slots = [holder["slot"] for holder in locks[0]["holders"] if holder.get("slot")]
        return ({"exit status": HELD * self._is_held, "locks": OneOf(self._lock()),
                 "slots": sorted(set(slots))},
                {"exit status": status, "locks": locks, "slots": sorted(slots)})

    async def status_text(self) -> Pair:
        """With a quorum, this is the only report of the combined record."""
        _, lines = await self.world.ask("--status", self.world.name)
        record = self.model.record
        shown = dict(match.groups() for line in lines if (match := re.fullmatch(r"  (\w+(?: \w+)*)  +(.*)", line)))
        counts = {label: [int(number) for number in re.findall(r"\d+", shown.get(label, ""))] + [0, 0, 0]
                  for label in ("runs", "failures", "no report")}
        since = re.search(r"(\d+) since the last success", shown.get("failures", ""))
        return ({"runs": [record.runs, self._skips, record.losses], "failures": record.failures,
                 "failures since": self._failures_since(), "no report": record.unreported,
                 "done until": self._done_until()},
                {"runs": counts["runs"][:3], "failures": counts["failures"][0],
                 "failures since": since and int(since[1]), "no report": counts["no report"][0],
                 "done until": _parse_done_until(shown.get("done until"))})

    async def listing(self) -> Pair:
        """The pattern makes --list search the servers."""
        status, lines = await self.world.ask("--list", self.world.name + "*")
        tables = "\n".join(lines).split("\n\n")
        rows = [self._row(table) for table in tables]
        row = {"HOLDER": self._holder_cell(), "WAIT": self._waiting, "LAST RUN": self._last_run_cell()}
        is_listed = self._is_held or self.model.record.history or self.model.record.once
        return ({"exit status": 0, "rows": OneOf(row if is_listed else ANY)},
                {"exit status": status, "rows": rows})

    async def within(self) -> Pair:
        """Asks for a duration that is a little longer or shorter than the age of the last success."""
        success, duration_ms, expected = self.model.record.success, LONG, 2
        if success:
            age = self.stopwatch.age(self._end_of(success))
            is_too_old = age.low > 1 and self.model.clock.steps % 3 == 0
            duration_ms, expected = (int(age.low), 2) if is_too_old else (int(age.high) + MARGIN_MS, 0)
        began = time.monotonic()
        status, lines = await self.world.ask("--status", "--within", f"{duration_ms}ms", self.world.name)
        is_late = success and time.monotonic() - began > MARGIN_MS / 1000
        # The servers are asked one after the other, so the earlier success on one of them can seem newer.
        is_marked = ANY if self.model.one_has_missed else bool(success and success.run is None)
        return ({"exit status": Between(expected, 2) if is_late else expected, "marked": is_marked},
                {"exit status": status, "marked": "marked as done by hand" in "".join(lines)})

    async def refused_reset(self) -> Pair:
        """While a job runs, --reset changes nothing. So it can be used like a report."""
        if not any(holder.run and holder.until is None for holder in self.model.holders):
            return ANY, None
        status, _ = await self.world.ask("--reset", self.world.name)
        return {"exit status": HELD}, {"exit status": status}

    async def metrics(self) -> Pair:
        status, lines = await self.world.ask("--list", "--metrics", self.world.name + "*")
        sample = re.compile(rf'redislock_(\w+){{name="{re.escape(self.world.name)}"}} (.*)')
        samples = {match[1]: float(match[2]) for match in map(sample.fullmatch, lines) if match}
        record = self.model.record
        last, success = record.last_run, record.success
        expected = {
            "held": self._is_held, "paused": self.model.paused is not None, "waiters": self._waiting,
            "last_success_timestamp_seconds": success and _in_seconds(self._end_of(success)),
            "last_run_status": last and last.status, "failing": record.is_failing,
            "last_run_duration_seconds": last and _in_seconds(self._duration(last)),
            "runs_total": record.runs, "skipped_total": record.skips, "lost_total": record.losses,
            "failed_total": record.failures, "unreported_total": record.unreported,
        }
        return ({"exit status": 0, **(expected if self._is_held or record.history or record.once else {})},
                {"exit status": status, **samples})

    @property
    def _is_held(self) -> bool:
        return bool(self.model.holders or self.model.paused)

    @property
    def _queue(self) -> list[Run]:
        return [] if self.model.is_quorum else self.model.waiters

    @property
    def _waiting(self) -> Between:
        return Between(len(self._queue), len(self._queue) + sum(run.is_dead_in_queue for run in self.model.runs))

    @property
    def _skips(self) -> Between:
        return Between(self.model.record.skips - self.model.record.doubtful_skips, self.model.record.skips)

    # --- --status ---

    def _failures_since(self) -> Any:
        """Returns the second number in the line "failures", or None if it is left out."""
        record, once = self.model.record, self.model.record.once
        if not record.failures or not once or not once.success:
            return None
        end = once.success.end
        if not once.failures:
            # The times of different servers are compared, which is not exact.
            if self.model.is_quorum and any(entry.run.started and entry.run.started.ms == end.ms
                                            for entry in record.failed_runs):
                return ANY
            if any(entry.has_started_since(end) for entry in record.failed_runs):
                return ANY if once.doubtful_failures else None
        return Between(once.failures, once.failures + once.doubtful_failures)

    def _done_until(self) -> Any:
        once = self.model.record.once
        if not once or not once.done or not once.success or not once.success.run:
            return None
        once_ms = once.success.run.options.once_ms
        until = self.stopwatch.time_of(once.done.plus(once_ms))
        return {"time": Between(until.low - 1000, until.high), "--once": once_ms}

    # --- --list ---

    def _row(self, table: str) -> dict[str, str] | None:
        for line in table.splitlines():
            if match := re.fullmatch(re.escape(self.world.name) + r" +(?!b )(.*?) +\S+ +\S+ +(\d+) +"
                                     r"(?:\d{4}-\S+ \S+ ([^;]*)|(-))(;.*)?", line):
                return {"HOLDER": match[1], "WAIT": int(match[2]), "LAST RUN": match[3] or match[4]}
        return None

    def _holder_cell(self) -> Any:
        holders = self.model.holders
        if not self._is_held:
            return "-"
        if len(holders) > 1 or not holders or not holders[0].run or holders[0].is_residue or self.model.paused:
            return ANY
        return "{host} {pid} {command}".format(**self._process(holders[0].run))

    def _last_run_cell(self) -> str:
        last = self.model.record.outcome
        if last and last.end is None:
            return "status no report"
        return f"status {last.status}" + " (not counted)" * (last.mark == "uncounted") if last else "-"

    # --- JSON ---

    def _lock(self) -> dict[str, Any]:
        model, record, pause = self.model, self.model.record, self.model.paused
        return {
            "name": self.world.name, "held": self._is_held,
            "pause": pause and {"host": pause.host, "start": self.stopwatch.time_of(pause.start),
                                "end": self.stopwatch.time_of(pause.until)},
            "holding": len(model.holders), "holders": AnyOrder([self._holder(holder) for holder in model.holders]),
            "waiting": self._waiting,
            "waiters": [{"mode": run.options.mode, **self._process(run)} for run in self._queue],
            "runs": record.runs, "skips": self._skips, "losses": record.losses, "failures": record.failures,
            "unreported": record.unreported, "history": [self._entry(entry) for entry in record.history],
            "last_run": record.last_run and self._entry(record.last_run),
            "last_failure": record.last_failure and self._entry(record.last_failure),
            "once": record.once and self._once(record.once),
            "hosts": AnyOrder([{"host": host} for host in (record.once.hosts if record.once else [])]),
        }

    def _process(self, run: Run) -> dict[str, Any]:
        return {"host": run.options.host, "pid": self.world.runs[run.number].process.pid,
                "command": run.options.command}

    def _holder(self, holder: Holder) -> dict[str, Any]:
        left = self.stopwatch.duration(self.model.now, holder.until) if holder.until else ANY
        if holder.run is None:
            return {"kind": "foreign", "left_ms": left}
        assert holder.run.started
        return {"kind": "residue" if holder.is_residue else KINDS[holder.mode], "left_ms": left,
                "age_ms": self.stopwatch.duration(holder.run.started, self.model.now),
                "slot": Between(1, holder.run.options.slots) if holder.run.options.slots else None,
                "fence": self.world.runs[holder.run.number].fence, **self._process(holder.run)}

    def _duration(self, entry: Entry) -> Between:
        assert entry.run.started and entry.end
        return self.stopwatch.duration(entry.run.started, entry.end)

    def _end_of(self, success: Success) -> Between:
        """The end of a run is its start plus the duration of its job."""
        start = success.run and success.run.started or success.end
        return self.stopwatch.time_of(start.plus(success.end.ms - start.ms))

    def _entry(self, entry: Entry) -> dict[str, Any]:
        assert entry.run.started
        return {"host": entry.run.options.host, "command": entry.run.options.command, "status": entry.status,
                "mark": entry.mark, "start": self.stopwatch.time_of(entry.run.started),
                "duration_ms": entry.end and self._duration(entry)}

    def _once(self, once: Once) -> dict[str, Any]:
        success, request = once.success, once.request
        return {
            "success": success and {"host": success.run.options.host if success.run else ANY,
                                    "end": self._end_of(success)},
            "failures": Between(once.failures, once.failures + once.doubtful_failures),
            "unreported": once.unreported, "attempts": self.model.record.attempts,
            "request": {"host": request[0].options.host, "result": request[1], "refusal": request[2]}
            if request else ANY,
        }


def _parse_done_until(text: str | None) -> Any:
    match = re.fullmatch(r"(.{19}) \(--once (\d+)(ms|s|m|h|d)\)", text or "")
    return {"time": match[1] + "Z", "--once": int(match[2]) * UNITS_MS[match[3]]} if match else text


def _in_seconds(ms: Between) -> Between:
    return Between(ms.low / 1000, ms.high / 1000)
