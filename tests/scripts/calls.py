"""The words of arguments.py: the calls that a row expects, and what happens between them."""

import dataclasses
import re
import socket
from collections.abc import Callable, Sequence
from typing import Any

from stored import DAY, MINUTE

HOST = socket.gethostname()
RECORD = "table:{table:job}:state"
# Each row begins with these numbers in the record. They are ahead of the clock, so the next ones are known.
FENCE, TICKET = 4_000_000_000_000, 5_000_000_000_000_000


@dataclasses.dataclass
class Seen:
    """A call that the program has sent. The limits of durations are measured, so they also hold on a busy machine."""

    script: str
    arguments: dict[str, str]
    pid: int  # of the process that holds the lock
    wall_ms: tuple[float, float]
    run_ms: tuple[float, float]  # since the start of redislock
    job_ms: tuple[float, float]


@dataclasses.dataclass(frozen=True)
class Like:
    """An expected argument that is not a constant."""

    name: str
    accepts: Callable[[str, Seen], bool] = dataclasses.field(compare=False)

    def __repr__(self) -> str:
        return f"<{self.name}>"


@dataclasses.dataclass
class Call:
    script: str
    arguments: dict[str, Any]

    def differences(self, seen: Seen) -> list[str]:
        return [f"{self.script}, {name}: expected {self.arguments.get(name)!r}, got {seen.arguments.get(name)!r}"
                for name in self.arguments | seen.arguments if not self._accepts(name, seen)]

    def _accepts(self, name: str, seen: Seen) -> bool:
        if name not in self.arguments or name not in seen.arguments:
            return False
        expected, actual = self.arguments[name], seen.arguments[name]
        return expected.accepts(actual, seen) if isinstance(expected, Like) else actual == str(expected)


@dataclasses.dataclass
class Action:
    method: str  # of Stage in run-arguments
    argument: Any


@dataclasses.dataclass
class Row:
    """README.md describes the columns."""

    name: str
    line: str
    steps: Sequence[Call | Action]
    given: Sequence[str] = ()
    others: Sequence[bool] = ()
    lost: str = ""


ROWS: list[Row] = []


def row(name: str, line: str, *steps: Call | Action, **columns: Any) -> None:
    ROWS.append(Row(name, line, steps, **columns))


# --- Values -------------------------------------------------------------------------------------------

def between(name: str, limits: Callable[[Seen], tuple[float, float]]) -> Like:
    def accepts(text: str, seen: Seen) -> bool:
        least, most = limits(seen)
        return text.isdigit() and least - 2 <= int(text) <= most + 2  # the program rounds its times to ms
    return Like(name, accepts)


def about(ms: int) -> Like:
    return between(f"about {ms}", lambda seen: (ms - seen.run_ms[1], ms + seen.run_ms[1]))


def matching(pattern: str) -> Like:
    """The word PID in the pattern stands for that of the holder."""
    return Like(pattern, lambda text, seen: bool(re.fullmatch(pattern.replace("PID", str(seen.pid)), text)))


CLOCK = between("the time", lambda seen: seen.wall_ms)
AGE = between("the time since the start of redislock", lambda seen: seen.run_ms)
DURATION = between("the duration of the job", lambda seen: seen.job_ms)
TOKEN = "[0-9a-f]{40}"
NEW_TOKEN = matching(TOKEN)
UNUSED = Like("unused without --once", lambda text, seen: True)


def tail(ttl: int, program: str) -> str:
    return rf"{ttl}:{re.escape(HOST)}:\d+:PID:deploy:{program}"


def entry(mode: str = "x:l", ttl: int = MINUTE, program: str = "sh") -> Like:
    return matching(f"{mode}:{TOKEN}:{tail(ttl, program)}")


def value(kind: str = "held", ttl: int = MINUTE, program: str = "sh", fence: int = FENCE + 1) -> Like:
    return matching(rf"redislock1:{'' if kind == 'residue' else TOKEN}:{fence}:{kind}:\d+:{tail(ttl, program)}")


def of_other_host(kind: str, ttl: int, fence: int = FENCE) -> str:
    return f"redislock1:{'' if kind == 'residue' else 'a' * 40}:{fence}:{kind}:{DAY}:{ttl}:web-2:1:4711:ann:report"


# --- Steps --------------------------------------------------------------------------------------------

def call(script: str, **arguments: Any) -> Call:
    return Call(script, arguments)


def redis(command: str) -> Action:
    return Action("ask", command)


def sleep(seconds: float) -> Action:
    return Action("sleep", seconds)


def outage(seconds: float) -> Action:
    return Action("begin_outage", seconds)


def job_ends(status: int = 0) -> Action:
    return Action("end_job", status)


JOB_STARTS, SCRIPT_ENDS = Action("await_job", None), Action("end_script", None)
