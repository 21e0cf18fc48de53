"""The marks in the history, the reasons of refusals, and which runs count as crashes."""

from adapter import GONE, OK, REJECTED, acquire, cancel, ok, paused, release, restore, taken, unlock
from stored import (CLIENT_NOW, HOUR, LATER, NOW, NO_LOCK, OTHER, PAST, PAUSED, TTL, US, acquired, begun, crash_counted,
                    data, held_by, history, lines, lock, marked_unlocked, no_report, noted, refused, reported,
                    requested, running_once, started, written)
from table import row

DURATION = NOW - US.start
UNSTARTED = US.line(0, 127) + ":unstarted"
UNCOUNTED = US.line(DURATION, 0) + ":uncounted"
CANNOT_START = NO_LOCK | written(current=US.ended, history=history(UNSTARTED), last_failure=UNSTARTED, failed=1)
NOT_DONE = reported(US, DURATION) | data(history=history(UNCOUNTED), last_plain=0, failures=1)
LATE = started("us", TTL)
EXPIRED = running_once(LATE) | NO_LOCK

# --- Marks --------------------------------------------------------------------------------------------

row("a command that cannot be started is only a failure",
    given=held_by(US),
    send=release(US, "not started", duration=0, status=127), reply=OK,
    then=CANNOT_START)

row("it gives its attempt back",
    given=running_once(US),
    send=release(US, "not started", duration=0, status=127, once=HOUR), reply=OK,
    then=CANNOT_START | data(running="", attempts="", request_result="not started"))

row("status 0 of a failed run is marked",
    given=running_once(US),
    send=release(US, "failed", once=HOUR), reply=OK,
    then=NO_LOCK | NOT_DONE | data(running="", last_failed=1, last_failure=UNCOUNTED, failed=1))

row("a success after --unlock is rejected and marked, and is not a crash",
    given=begun(US) | marked_unlocked(US) | data(fence=NOW),
    send=release(US, "succeeded", once=HOUR), reply=REJECTED,
    then=NOT_DONE | data(losses=1))

row("the reply to a rejected success names the later holder",
    given=held_by(LATER),
    send=release(US, "succeeded", once=HOUR), reply=taken(LATER),
    then=NOT_DONE | data(current=LATER, losses=1))

# --- Refusals -----------------------------------------------------------------------------------------

row("a pause is stored as the reason of a refusal",
    given=PAST | PAUSED,
    send=acquire(US, once=HOUR), reply=paused(HOUR),
    then=noted("held") | refused("paused"))

row("a run without --once leaves the reason of another request",
    given=PAST | PAUSED | requested(OTHER, OTHER.start, "held"),
    send=acquire(US), reply=paused(HOUR))

# --- Crashes ------------------------------------------------------------------------------------------

row("the next run does not count a holder that --unlock has removed",
    given=begun(OTHER) | marked_unlocked(OTHER),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now))

row("a late report is added to the earlier crashes",
    given=begun(LATE) | crash_counted(OTHER),
    send=release(LATE), reply=GONE,
    then=reported(LATE, TTL) | data(losses=1, no_reports=2, no_report_runs=lines(OTHER.line(), LATE.line())))

row("a run that is cancelled after its lease remains counted",
    given=EXPIRED,
    send=cancel(LATE), reply=OK,
    then=crash_counted(LATE, once=True)
    | written(current=LATE.undone, running="", attempts="", request_result="not started"))

for late in False, True:
    row(f"a restored holder remains counted only after its lease ({late})",
        given=EXPIRED,
        send=restore(LATE, once=HOUR, late=late), reply=OK,
        then=lock(LATE, TTL) | written() | (crash_counted(LATE, once=True) if late else {}))

row("a holder that is restored again is not counted twice",
    given=EXPIRED | crash_counted(LATE, once=True),
    send=restore(LATE, once=HOUR, late=True), reply=OK,
    then=lock(LATE, TTL) | written())

row("a key that is missing during the first lease has not expired",
    given=begun(LATE.but(ttl=TTL + 1)),
    send=release(LATE.but(ttl=TTL + 1)), reply=GONE,
    then=reported(LATE, TTL) | data(losses=1))

row("a report is not late if the server has lost the beginning of the run",
    given=PAST,
    send=release(LATE), reply=GONE,
    then=reported(LATE, TTL) | data(losses=1))

row("a cancelled run that still has its key is not counted",
    given=held_by(LATE),
    send=cancel(LATE), reply=OK,
    then=NO_LOCK | written(current=LATE.undone))

row("if it crashes then, only its line is added",
    given=begun(OTHER) | crash_counted(OTHER),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now) | no_report(OTHER))

row("a long run that reports after --unlock is not counted",
    given=begun(LATE) | marked_unlocked(LATE) | data(fence=NOW),
    send=release(LATE), reply=GONE,
    then=reported(LATE, TTL) | data(losses=1))

row("the removal of an empty value adds no line",
    given=lock(""),
    send=unlock(""), reply=ok(removed=1),
    then=NO_LOCK | written(unlocked=f"{CLIENT_NOW}:3:0:1", fence=NOW))

row("a run with --once leaves an earlier crash as it is",
    given=PAST | crash_counted(OTHER, once=True),
    send=acquire(US, once=HOUR), reply=ok(US.now),
    then=acquired(US.now) | noted("started") | data(running=US.now, attempts=f"1:{NOW}"))
