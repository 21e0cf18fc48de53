"""Which cases exist, and their names, such as "wait/1of3/acquire2:drop,+1:reset"."""

import random
import re
from collections.abc import Iterator
from typing import NamedTuple

from faults import EVENTS, FAILOVERS, FAULTS, ONLY_FOR_SCRIPTS
from proxy import SUBSCRIBE
from scenarios import SCENARIOS
from sites import ClusterSite, SentinelSite, Site

MOMENTS = {"job", "queue"}


class Layout(NamedTuple):
    kind: type[Site]
    count: int = 1
    targets: tuple[list[int], list[int]] = ([0], [0])  # the sites that get the first and the second fault
    down: int = 0  # this many of the last sites are down all the time


LAYOUTS = {
    "one": Layout(Site),
    "1of3": Layout(Site, 3, ([0], [1])),
    "2of3": Layout(Site, 3, ([0, 1], [0, 1])),
    "1of2": Layout(Site, 3, down=1),
    "sentinel": Layout(SentinelSite),
    "cluster": Layout(ClusterSite),
}


class Step(NamedTuple):
    point: str  # "acquire2": the second call of this script; a moment; "+1": the first request after the first fault
    fault: str


class Case(NamedTuple):
    scenario: str
    layout: str
    steps: tuple[Step, ...] = ()

    def __str__(self) -> str:
        return f"{self.scenario}/{self.layout}/{','.join(map(':'.join, self.steps)) or 'none'}"

    @property
    def base(self) -> "Case":
        return self._replace(steps=())


def parse(name: str) -> Case:
    match = re.fullmatch(r"([\w-]+)/(\w+)/(?:none|([\w-]+):([\w-]+)(?:,(\+\d):([\w-]+))?)", name)
    if not match or match[1] not in SCENARIOS or match[2] not in LAYOUTS or {match[4], match[6]} - {*FAULTS, None}:
        raise ValueError(f"'{name}' is not the name of a case")
    return Case(match[1], match[2], tuple(Step(match[at], match[at + 1]) for at in (3, 5) if match[at]))


def is_possible(base: Case, step: Step) -> bool:
    conditions = {
        "address": LAYOUTS[base.layout].kind is Site,  # Sentinel and Cluster announce addresses instead of names
        "down": base.layout == "1of3",  # a majority must remain
        "term": base.layout != "2of3",  # it would be the same as 1of3
        "long-restart": step.point == "release1",  # a job does not survive it
        "frozen-failover": step.point == "job" and LAYOUTS[base.layout].count == 1,
    }
    if step.point.startswith(SUBSCRIBE) and step.fault in ONLY_FOR_SCRIPTS:
        return False
    return (step.fault in SCENARIOS[base.scenario].faults and conditions.get(step.fault, True)
            and (step.fault in EVENTS or step.point not in MOMENTS))


def singles(base: Case, points: list[str]) -> list[Case]:
    """Returns each fault at each point of the run without a fault."""
    wanted = SCENARIOS[base.scenario].points or points
    steps = [Step(point, fault) for point in points if point in wanted for fault in FAULTS]
    return [base._replace(steps=(step,)) for step in steps if is_possible(base, step)]


def pairs(firsts: list[Case], points: dict[Case, list[str]], seed: int) -> Iterator[Case]:
    """Returns all pairs in a random order. The second fault can hit a request that only the first one causes."""
    lasting = {"down", "expired-login", "long-restart"}  # with a second fault, no server would be left
    seconds = [Step(f"+{distance}", fault) for distance in (1, 2, 3) for fault in FAULTS if fault not in lasting]
    numbers = list(range(len(firsts) * len(seconds)))
    random.Random(seed).shuffle(numbers)
    for number in numbers:
        case, second = firsts[number // len(seconds)], seconds[number % len(seconds)]
        first, trace = case.steps[0], points[case.base]
        remaining = len(set(trace[trace.index(first.point):]) - MOMENTS)
        has_replica = not {first.fault, second.fault} <= FAILOVERS
        if first.fault not in lasting and has_replica and int(second.point) <= remaining and is_possible(case, second):
            yield case._replace(steps=(first, second))
