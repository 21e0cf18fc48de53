"""The words in which the tables describe stored data. The formats are those of redislock-protocol(7).

Data is a dict, and `|` combines several. Its names are those in KEYS, the same names with "_ttl" for the expiry, and
the fields of the record. None means that a key or field is missing. All times are in ms.
"""

import dataclasses
import hashlib
from typing import Any

Data = dict[str, Any]
Message = tuple[str, str]

SECOND, MINUTE, HOUR, DAY = 1000, 60_000, 3_600_000, 86_400_000
NOW = 1_800_000_000_123
CLIENT_NOW = NOW + 7 * MINUTE  # the clock of our host is wrong
TTL = MINUTE
LEFT = 40 * SECOND  # of a lease that has begun earlier
CLAIM_TIME = 3 * SECOND
ALIVE_TIME = 30 * SECOND
KEEP_TIME = 90 * DAY
NO_EXPIRY = -1
TICKET = NOW * 1000  # the number of a waiter that joins the queue now
PREFIX = "lock:{lock:job}:"


@dataclasses.dataclass(frozen=True)
class Run:
    """A process of redislock. As a string, it is its value as a holder."""

    host: str
    start: int = NOW
    fence: int = NOW
    mode: str = "x"
    kind: str = "held"
    slot: str = ""
    method: str = "l"
    ttl: int = TTL
    program: str = "backup"
    number: int = TICKET  # in the queue

    def __str__(self) -> str:
        token = "" if self.kind == "residue" else self.token
        return f"redislock1:{token}:{self.fence}:{self.kind}{self.slot}:{self.start}:{self.tail}"

    def but(self, **changes: Any) -> "Run":
        return dataclasses.replace(self, **changes)

    def in_slot(self, slot: int, of: int) -> "Run":
        return self.but(mode=str(of), kind="slot", slot=str(slot))

    def requested(self, time: int) -> "Run":
        return self.but(fence=0, start=time)

    def line(self, duration: int | str = "", status: int | str = "") -> str:
        """Returns its line in the history; by default that of a run without a report."""
        return f"{self.fence}:{self.start}:{duration}:{status}:{self.host}:{self.program}"

    token = property(lambda self: hashlib.sha1(self.host.encode()).hexdigest())
    tail = property(lambda self: f"{self.ttl}:{self.host}:1700000000:4711:cron:{self.program}")
    entry = property(lambda self: f"{self.mode}:{self.method}:{self.token}:{self.tail}")
    channel = property(lambda self: f"{PREFIX}queue:{self.token}")
    ended = property(lambda self: f"ended:{self.fence}:{self.token}")
    undone = property(lambda self: f"ended:{self.fence}:")

    now = property(lambda self: self.but(start=NOW, fence=NOW))
    shared = property(lambda self: self.but(mode="s", kind="shared"))
    granted = property(lambda self: self.but(kind="granted"))
    residue = property(lambda self: self.but(kind="residue"))
    polling = property(lambda self: self.but(method="p"))
    by_token = property(lambda self: self.but(program="redislock%20--acquire"))


def started(host: str, ago: int) -> Run:
    """The fencing token differs from the start, so that a script cannot confuse them unnoticed."""
    return Run(host, start=NOW - ago, fence=NOW - ago + 7)


YESTERDAY = started("yesterday", DAY)
OTHER = started("other", 20 * SECOND)
US = started("us", 10 * SECOND)  # US.now is our value if we acquire the lock now
LATER = started("later", 5 * SECOND)
ANN, BOB, EVE = Run("ann", number=10), Run("bob", number=20), Run("eve", number=30)  # waiters
PAUSE = Run("admin", start=NOW - MINUTE, fence=0, kind="residue")

KEYS = {
    "lock": "lock:job",
    "record": PREFIX + "state",
    "queue": PREFIX + "queue",
    "holders": PREFIX + "holders",
    "leases": PREFIX + "leases",
    "tombstone": PREFIX + "cancelled:" + US.token,
}

# --- The record ---------------------------------------------------------------------------------------

data = dict


def written(**fields: Any) -> Data:
    """Fields that a script has written, which also renews the expiry of the record."""
    return data(record_ttl=KEEP_TIME) | fields


def lines(*newest: str) -> str:
    return "".join(line + "\n" for line in ([""] * 20 + list(newest))[-20:])


def history(*newest: str) -> str:
    """The history of PAST, followed by further lines."""
    return lines(YESTERDAY.line(SECOND, 0), *newest)


def last_run(run: Run, duration: int, status: int) -> Data:
    return data(last_host=run.host, last_start=run.start, last_ms=duration, last_status=status)


def success(run: Run, request: int, duration: int = SECOND, once: int = HOUR) -> Data:
    return data(once_request=request, once_host=run.host, once_end=run.start + duration, once_ms=duration, failures=0,
                once_job=f"{request}:{once}:{run.program}")


def requested(run: Run, time: int, result: str) -> Data:
    return data(request=run.requested(time), request_result=result, hosts=lines(f"{time}:{run.host}"))


def noted(result: str, time: int = NOW) -> Data:
    """Our request with --once was stored."""
    return written(**requested(US, time, result))


def refused(reason: str) -> Data:
    return written(request_refusal=f"{US.token}:{reason}")


def crash_counted(run: Run, once: bool = False) -> Data:
    return data(no_reports=1,
                no_report_runs=lines(run.line())) | (data(unreported=1, unreported_run=run) if once else {})


def marked_unlocked(run: Run) -> Data:
    return data(history=history(run.line() + ":unlocked"))


def no_report(run: Run) -> Data:
    return data(history=history(run.line()), last_no_report=run.line()) | crash_counted(run)


def reported(run: Run, duration: int, status: int = 0) -> Data:
    """The end of the first run after PAST was stored."""
    line = run.line(duration, status)
    result = data(last_failure=line, failed=1) if status > 0 else {}
    if status == 0:
        result = data(last_success=run.start + duration)
    return last_run(run, duration, status) | result | written(current=run.ended, history=history(line), runs=2)


# What each release has stored after one successful run.
PAST_0_1 = data(fence=YESTERDAY.fence, slots=1, runs=1) | last_run(YESTERDAY, SECOND, 0)
PAST_0_2 = PAST_0_1 | data(last_failed=0, last_success=YESTERDAY.start + SECOND)
PAST = PAST_0_2 | data(current=YESTERDAY.ended, history=history(), last_plain=1)

EMPTY = data()
SKIPPED = written(skips=1, skipped=US.token[:6])

# --- Holders ------------------------------------------------------------------------------------------

NO_LOCK = data(lock=None)
NO_HOLDERS = data(holders=None)
NOT_A_LOCK = data(lock={"member": 1})
TOMBSTONE = data(tombstone=1, tombstone_ttl=2 * MINUTE)


def lock(value: Run | str, ttl: int = LEFT) -> Data:
    return data(lock=value, lock_ttl=ttl)


def begun(run: Run) -> Data:
    """The record of an exclusive run, without its key."""
    return PAST | data(fence=run.fence, current=run)


def held_by(run: Run, ttl: int = LEFT) -> Data:
    return begun(run) | lock(run, ttl)


def running_once(run: Run) -> Data:
    """The first attempt of a run with --once, which got the lock at once."""
    return held_by(run) | requested(run, run.start, "started") | data(running=run, attempts=f"1:{run.start}")


def acquired(run: Run) -> Data:
    return lock(run, TTL) | written(fence=run.fence, slots=1, current=run)


def granted_to(run: Run) -> Data:
    return lock(run.granted, CLAIM_TIME) | written(fence=run.fence)


def holders(left: dict[Run, int]) -> Data:
    """Shared holders, slot holders and pauses, with the rest of their leases."""
    return data(holders={run: NOW + ms for run, ms in left.items()}, holders_ttl=max(left.values()) + SECOND)


PAUSED = holders({PAUSE: HOUR})

# --- Waiters ------------------------------------------------------------------------------------------

NO_WAITERS = data(queue=None, leases=None)


def waiting(*runs: Run) -> Data:
    return data(queue={run.entry: run.number for run in runs}, leases={run.token: NOW + ALIVE_TIME for run in runs})


def queued(*runs: Run) -> Data:
    """The queue after the request of a waiter, which renews its expiry."""
    return waiting(*runs) | data(queue_ttl=KEEP_TIME, leases_ttl=KEEP_TIME)


def go(run: Run) -> Message:
    return run.channel, "go"


def watch(run: Run, ms: int) -> Message:
    return run.channel, f"watch {ms}"


PROBE = US.channel, ""  # finds out whether scripts may publish
