"""RELEASE with --once: which reports mark the job as done."""

from adapter import GONE, OK, REJECTED, release
from stored import (ANN, BOB, CLAIM_TIME, DAY, EVE, HOUR, LATER, MINUTE, NOW, NO_LOCK, OTHER, PAST, SECOND, TTL, US,
                    YESTERDAY, data, go, granted_to, history, lock, reported, running_once, started, success, waiting,
                    watch, written)
from table import row

DURATION = NOW - US.start
FAILED = NO_LOCK | reported(US, DURATION, 3) | data(running="", last_failed=1, failures=1)


def ended_well(duration=DURATION):
    return NO_LOCK | reported(US, duration) | data(running="", last_plain=0)


def succeeded(duration=DURATION):
    return ended_well(duration) | success(US, US.start, duration)


row("a success is stored with the time of its request",
    given=running_once(US) | success(YESTERDAY, YESTERDAY.start) | data(failures=2),
    send=release(US, "succeeded", once=HOUR, age=MINUTE), reply=OK,
    then=ended_well() | success(US, NOW - MINUTE, DURATION))

row("a delayed report does not move the request behind the start",
    given=running_once(US),
    send=release(US, "succeeded", once=HOUR, duration=SECOND, age=SECOND), reply=OK,
    then=succeeded(SECOND))

for time in US.start + 1, NOW:
    row(f"a newer success is kept ({time - NOW})",
        given=running_once(US) | success(OTHER, time),
        send=release(US, "succeeded", once=HOUR), reply=OK,
        then=ended_well())

for time in US.start, NOW + 1:
    row(f"a success of the same time or in the future is replaced ({time - NOW})",
        given=running_once(US) | success(OTHER, time),
        send=release(US, "succeeded", once=HOUR), reply=OK,
        then=succeeded())

row("the success of a rare job is kept for 8 times DUR",
    given=running_once(US),
    send=release(US, "succeeded", once=30 * DAY), reply=OK,
    then=ended_well() | success(US, US.start, DURATION, once=30 * DAY) | data(record_ttl=240 * DAY))

row("a success wakes all waiters",
    given=running_once(US) | waiting(ANN, BOB, EVE),
    send=release(US, "succeeded", once=HOUR), reply=OK,
    then=succeeded() | granted_to(ANN) | waiting(BOB, EVE),
    messages=[watch(BOB, CLAIM_TIME), go(ANN), go(BOB), go(EVE)])

row("a failure delays the next attempt, and wakes all waiters",
    given=running_once(US) | waiting(ANN, BOB),
    send=release(US, "failed", status=3, once=HOUR, hold=MINUTE), reply=OK,
    then=FAILED | lock(US.residue, MINUTE - DURATION), messages=[go(ANN), go(BOB)])

row("a run with an unknown status can fail",
    given=running_once(US),
    send=release(US, "failed", status=-1, once=HOUR), reply=OK,
    then=FAILED | reported(US, DURATION, -1) | data(last_failure=US.line(DURATION, -1)))

for before, after in (f"1:{NOW}", ""), (f"1:{NOW} 3:{NOW - DAY}", f"3:{NOW - DAY}"), (f"2:{NOW}", f"1:{NOW}"):
    row(f"a command that was not started gives its attempt back ({before})",
        given=running_once(US) | data(attempts=before),
        send=release(US, "not started", once=HOUR), reply=OK,
        then=NO_LOCK | written(current=US.ended, running="", attempts=after, request_result="not started"))

row("the failure of the holder counts even after a success in the future",
    given=running_once(US) | data(once_end=NOW + DAY),
    send=release(US, "failed", status=3, once=HOUR), reply=OK,
    then=FAILED)

# --- The key is missing -------------------------------------------------------------------------------

row("a success counts if nobody else has had the lock",
    given=running_once(US) | NO_LOCK,
    send=release(US, "succeeded", once=HOUR, duration=DURATION - TTL // 10), reply=GONE,
    then=succeeded(DURATION - TTL // 10) | data(losses=1))

row("a success that was delayed by more than a tenth of the TTL is no loss",
    given=running_once(US) | NO_LOCK,
    send=release(US, "succeeded", once=HOUR, duration=DURATION - TTL // 10 - 1), reply=OK,
    then=succeeded(DURATION - TTL // 10 - 1))

row("a success counts if a failover has brought back an earlier holder",
    given=running_once(OTHER),
    send=release(US, "succeeded", once=HOUR, again=True), reply=OK,
    then=succeeded() | lock(OTHER) | data(running=OTHER))

row("a success does not count after a later holder",
    given=running_once(LATER) | NO_LOCK,
    send=release(US, "succeeded", once=HOUR, again=True, attempt=2), reply=REJECTED,
    then=ended_well() | data(current=LATER, running=LATER, failures=1, losses=1)
    | data(history=history(US.line(DURATION, 0) + ":uncounted")))

row("a report restores the number of attempts",
    given=PAST,
    send=release(US, "failed", status=3, once=HOUR, attempt=2, first_age=MINUTE), reply=GONE,
    then=FAILED | data(running=None, attempts=f"2:{NOW - MINUTE}", losses=1))

row("a command that was not started restores no attempt",
    given=PAST,
    send=release(US, "not started", once=HOUR), reply=GONE,
    then=written(current=US.ended))

for end, failures in (NOW, 1), (NOW + 1, 0):
    row(f"a late failure counts unless a success has ended after it ({end - NOW})",
        given=running_once(US) | NO_LOCK | data(fence=LATER.fence, once_end=end, failures=0),
        send=release(US, "failed", status=3, once=HOUR), reply=GONE,
        then=FAILED | data(failures=failures, losses=1))

row("a report that is delayed for longer than DUR does not use an attempt of the next scheduled time",
    given=running_once(US) | NO_LOCK,
    send=release(US, "failed", status=3, once=2 * SECOND), reply=GONE,
    then=FAILED | data(losses=1))

# --- Any run ------------------------------------------------------------------------------------------

for step in range(1, 21):
    run = started(f"web{step}", DURATION + step)

    row(f"a success is stored whatever its token, fencing token and times are ({step})",
        given=running_once(run),
        send=release(run, "succeeded", duration=step, once=HOUR), reply=OK,
        then=NO_LOCK | reported(run, step) | success(run, run.start, step) | data(running="", last_plain=0))
