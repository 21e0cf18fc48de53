"""Counts the requests of the tested run, and applies the faults of a case when their turn has come."""

import asyncio
import time
from collections import Counter
from typing import NamedTuple

from cases import LAYOUTS, Case
from faults import EVENTS, FAILOVERS, REQUEST_FAULTS, Target
from proxy import Request
from stage import Stage


class Point(NamedTuple):
    seconds: float
    site: int
    name: str
    phase: str
    fault: str  # or ""


class Injector:
    def __init__(self, case: Case, stage: Stage) -> None:
        self.trace: list[Point] = []
        self.reached: set[str] = set()  # the points of the case's steps
        self._stage = stage
        self._began = time.monotonic()
        self._plan = {(site, step.point): step.fault
                      for step, sites in zip(case.steps, LAYOUTS[case.layout].targets) for site in sites}
        self._counts: Counter[tuple[int, str]] = Counter()
        self._turns = [asyncio.Lock() for _ in stage.sites]

    def _number(self, site: int, name: str) -> str:
        self._counts[site, name] += 1
        return f"{name}{self._counts[site, name]}"

    def _point_now(self, site: int, name: str, fault: str) -> Point:
        return Point(time.monotonic() - self._began, site, name, self._stage.phase(), fault)

    def inject(self, site: int, name: str, request: Request | None) -> bool:
        point = name = self._number(site, name) if request else name
        if request and self.reached and (site, point) not in self._plan:
            point = self._number(site, "+")
        fault = self._plan.get((site, point), "") if self._stage.allows_faults else ""
        self.trace.append(self._point_now(site, name, fault))
        if fault in EVENTS:
            self._stage.spawn(self._apply_event(len(self.trace) - 1, request))
        elif fault and request:
            REQUEST_FAULTS[fault](self._stage.proxies[site], request)
        else:
            return False
        self.reached.add(point)
        return True

    async def _apply_event(self, at: int, request: Request | None) -> None:
        """The runs continue while the event waits for its server, so the trace gets the time and phase of its start."""
        _, site, name, _, fault = self.trace[at]
        async with self._turns[site]:  # a server must have restarted before it can fail again
            if fault in FAILOVERS:
                await self._stage.sites[site].add_replica()  # after a restart, it first has to synchronize again
            self.trace[at] = self._point_now(site, name, fault)
            await EVENTS[fault](Target(self._stage, self._stage.sites[site], self._stage.proxies[site]))
        if request:
            request.forward()
