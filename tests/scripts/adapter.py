"""Names the arguments and replies of the scripts. No other file of these tests depends on their order."""

import dataclasses
from typing import Any

from stored import ALIVE_TIME, CLIENT_NOW, KEYS, LEFT, NOW, PAUSE, TTL, Run

Reply = dict[str, Any]

# The names of the items after the first word. Those after OK depend on the script.
ITEMS = {
    "HELD": "value left time holders ahead number failed_status mark pause pause_left pause_ids host_interval",
    "DONE": "host ago duration interval host_interval other_once other_program",
    "EXHAUSTED": "attempts",
    "SLOTS": "slots",
    "MISSING": "number",
    "TAKEN": "value left",
    "GONE": "last_unlock is_current",
}
# What redislock assumes if a reply ends before these items.
OPTIONAL = {
    "HELD": dict(failed_status=-1, mark="", pause="", pause_left=0),
    "DONE": dict(other_once="", other_program=""),
}


@dataclasses.dataclass
class Request:
    script: str
    arguments: list[Any]
    ok_items: str = ""
    keys: tuple[str, ...] = tuple(KEYS)

    def read(self, items: list[Any]) -> Reply:
        if self.script == "status":
            return read_status(items)
        word = str(items[0])
        names = ITEMS.get(word, self.ok_items).split()
        return dict(word=word) | OPTIONAL.get(word, {}) | dict(zip(names, items[1:]))


def read_status(items: list[Any]) -> Reply:
    reply = dict(zip("time holders waiters waiter_count holder_count record".split(), items))
    for name in reply.keys() & {"holders", "record"}:
        reply[name] = dict(zip(reply[name][::2], reply[name][1::2]))
    return reply


# --- Requests -----------------------------------------------------------------------------------------
# `once` is the DUR of --once, `age` the time since the run was requested, and `first_age` that of its first attempt.

def acquire(run: Run, purpose: str = "try", *, once: int = 0, age: int = 0, attempts: int = 0, head_start: int = 0,
            seen: Run | None = None, mark: int | str = "", number: int = 0, yields_to: str = "",
            pause_ids: str = "") -> Request:
    """`seen` is the last holder that the run has seen. Without its `mark`, its lease is over."""
    return Request("acquire", [CLIENT_NOW, run.entry, run.ttl, purpose, once, age, attempts, head_start,
                               seen.fence if seen else 0, mark, number, ALIVE_TIME, yields_to, pause_ids],
                   "value attempt first_age")


def cancel(run: Run, *, tombstone: int = 0, skip: bool = False) -> Request:
    return Request("cancel", [CLIENT_NOW, run.entry, tombstone, "skip" if skip else ""])


def check(value: Run | str = "", *, fence: int | str = "") -> Request:
    return Request("check", [CLIENT_NOW, value, fence], "value left")


def confirm(vote: Run, value: Run, *, once: int = 0, age: int = 0, attempt: int = 1, first_age: int = 0) -> Request:
    return Request("confirm", [CLIENT_NOW, vote, value, TTL, once, age, attempt, first_age], "fence last_unlock")


def forget(seen_fence: int | str) -> Request:
    """With "", the script only checks."""
    return Request("forget", [CLIENT_NOW, seen_fence], "obstacle")


def pause(duration: int) -> Request:
    return Request("pause", [CLIENT_NOW, PAUSE.token, duration, PAUSE.tail], "replaced_left")


def release(run: Run, outcome: str = "ended", *, duration: int | None = None, status: int = 0, again: bool = False,
            hold: int = 0, once: int = 0, age: int = 0, attempt: int = 1, first_age: int = 0) -> Request:
    """Without a `duration`, the job has just ended."""
    duration = NOW - run.start if duration is None else duration
    return Request("release", [CLIENT_NOW, run, run.host, outcome, duration, status, "again" if again else "", hold,
                               run.residue if hold else "", once, age, attempt, first_age])


def renew(run: Run, ttl: int = TTL) -> Request:
    if run.mode == "x":
        return Request("renew", [run, ttl], keys=("lock",))
    return Request("renew-shared", [run, ttl], keys=("holders",))


def reset(success: int | str, attempts: str) -> Request:
    return Request("reset", [CLIENT_NOW, success, attempts], "are_empty")


def restore(run: Run, *, fence: int = 0, once: int = 0, attempt: int = 1, first_age: int = 0,
            late: bool = False) -> Request:
    slots = run.mode if run.slot else 1
    return Request("restore", [CLIENT_NOW, run, TTL, fence or run.fence, once, attempt, first_age, slots,
                               "late" if late else ""])


LOAD_RESTORE = Request("restore", [])


def resume(seen: Run | str) -> Request:
    return Request("resume", [CLIENT_NOW, seen], "still_paused")


def status(most: int = 10) -> Request:
    return Request("status", [CLIENT_NOW, most])


def unlock(*values: Run | str, done_by: str = "") -> Request:
    return Request("unlock", [CLIENT_NOW, done_by, *values], "removed")


WAKE_HOLDERS = Request("wake", [], "listens")


# --- Replies ------------------------------------------------------------------------------------------
# A row compares the items that these functions return.

OK, GONE, CANCELLED = dict(word="OK"), dict(word="GONE"), dict(word="CANCELLED")
PAUSE_LOST = dict(word="PAUSE_LOST")
REJECTED = dict(word="REJECTED")
OBSTACLES = dict(none=0, pause=1, holder=2, waiter=3, listener=4, new_run=5)


def ok(value: Run | None = None, **items: Any) -> Reply:
    return OK | items | (dict(value=value) if value else {})


def held(value: Run | str, **items: Any) -> Reply:
    return dict(word="HELD", value=value, left=LEFT, time=NOW, holders=1, ahead=0, number=0, failed_status=-1,
                pause="", pause_left=0) | items


def held_by_seen(**items: Any) -> Reply:
    """The key is missing, but the holder that the run has seen may still be running."""
    return held("", left=0, **items)


def paused(left: int, **items: Any) -> Reply:
    return held(PAUSE, left=left, holders=0, pause=PAUSE, pause_left=left) | items


def done(host: str, ago: int, duration: int, **items: Any) -> Reply:
    return dict(word="DONE", host=host, ago=ago, duration=duration) | OPTIONAL["DONE"] | items


def obstacle(name: str) -> Reply:
    return ok(obstacle=OBSTACLES[name])


def exhausted(attempts: int) -> Reply:
    return dict(word="EXHAUSTED", attempts=attempts)


def other_slots(slots: int) -> Reply:
    return dict(word="SLOTS", slots=slots)


def missing(number: int = 0) -> Reply:
    return dict(word="MISSING", number=number)


def gone(**items: Any) -> Reply:
    return GONE | items


def taken(value: Run | str, **items: Any) -> Reply:
    return dict(word="TAKEN", value=value) | items


def shows(**items: Any) -> Reply:
    return dict(time=NOW, holders={}, waiters=[], waiter_count=0, holder_count=0, record={}) | items


def error(pattern: str) -> Reply:
    return dict(error=pattern)


# The words differ between servers and their versions.
DENIED = error("NOPERM|can't run this command|no permissions")
READ_ONLY, NO_MEMORY = error("READONLY"), error("OOM")
