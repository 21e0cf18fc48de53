"""Gives a lock the record of a run that has succeeded a day ago, as nearly every lock of a cron job has."""

import re

from stage import NAME, Stage

YESTERDAY = "yesterday"  # the host of this run
RECORD = f"lock:{{lock:{NAME}}}:state"
DAY_MS = 24 * 60 * 60 * 1000
TIME = re.compile(r"\b\d{13}\b")  # in ms; fencing tokens are times too

# The fields and values of a record, by the options of its run. A run for each case would take too much time.
_records: dict[str, list[bytes]] = {}


async def _make_record(stage: Stage, options: str) -> list[bytes]:
    if await stage.run(YESTERDAY, options) != 0:
        raise ValueError("yesterday's run has failed")
    # A run does not wait for a minority, so the fullest record counts.
    words = max([await server.ask(f"HGETALL {RECORD}") for server in stage.primaries], key=len)
    return [TIME.sub(lambda time: str(int(time[0]) - DAY_MS), word).encode() for word in words]


async def store(stage: Stage, options: str) -> None:
    """Stores the record of a real run with these options on all servers that work."""
    if options not in _records:
        _records[options] = await _make_record(stage, options)
    for server in stage.primaries:
        await server.ask(f"HSET {RECORD}", *_records[options])
        await server.ask(f"PEXPIRE {RECORD} {DAY_MS}")
