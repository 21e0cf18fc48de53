"""ACQUIRE with --once and --attempts."""

from adapter import acquire, done, exhausted, held, ok
from stored import (ANN, DAY, EMPTY, HOUR, LATER, MINUTE, NOW, NO_LOCK, NO_WAITERS, OTHER, PAST, PROBE, SECOND, SKIPPED,
                    TICKET, TTL, US, acquired, begun, data, go, granted_to, held_by, lines, lock, no_report, noted,
                    queued, refused, requested, running_once, started, success, waiting, written)
from table import row

STARTED = acquired(US.now) | noted("started") | data(running=US.now, attempts=f"1:{NOW}")
JOB_DONE = success(OTHER, OTHER.start)
DONE_BY_OTHER = done("other", ago=19 * SECOND, duration=SECOND)
FIRST = NOW - MINUTE  # the request of the first attempt

# --- Is the job done? ---------------------------------------------------------------------------------

row("the first run starts",
    given=EMPTY,
    send=acquire(US, once=HOUR), reply=ok(US.now, attempt=1, first_age=0),
    then=STARTED)

for distance in -HOUR - 500, HOUR + 500:
    row(f"a success that is DUR before our request, or far in the future, does not count ({distance})",
        given=PAST | success(OTHER, NOW + distance),
        send=acquire(US, once=HOUR, age=500), reply=ok(US.now, attempt=1, first_age=500),
        then=STARTED | noted("started", NOW - 500) | data(attempts=f"1:{NOW - 500}"))

for distance in -HOUR - 499, 0, HOUR + 499:
    row(f"a nearer success has done the job ({distance})",
        given=PAST | success(OTHER, NOW + distance),
        send=acquire(US, once=HOUR, age=500), reply=DONE_BY_OTHER,
        then=noted("done", NOW - 500))

row("a run without --once ignores a success, even one after its request",
    given=begun(OTHER) | JOB_DONE,
    send=acquire(US, age=MINUTE), reply=ok(US.now),
    then=acquired(US.now) | no_report(OTHER))

row("a job is done even while the lock is held",
    given=held_by(LATER) | JOB_DONE,
    send=acquire(US, "skip", once=HOUR), reply=DONE_BY_OTHER,
    then=noted("done"))

row("a success with another DUR is pointed out",
    given=PAST | JOB_DONE,
    send=acquire(US, once=MINUTE), reply=DONE_BY_OTHER | data(other_once=HOUR, other_program="backup"),
    then=noted("done"))

row("a success of another program is pointed out",
    given=PAST | success(OTHER.but(program="report"), OTHER.start),
    send=acquire(US, once=HOUR), reply=DONE_BY_OTHER | data(other_once=HOUR, other_program="report"),
    then=noted("done"))

row("the reply has the times from the success and from our host's previous request to ours",
    given=PAST | success(OTHER, FIRST) | data(hosts=lines(f"{NOW - HOUR}:us")),
    send=acquire(US, once=HOUR, age=500), reply=DONE_BY_OTHER | data(interval=MINUTE - 500, host_interval=HOUR - 500),
    then=noted("done", NOW - 500))

row("a job can be marked as done by hand",
    given=PAST | JOB_DONE | data(once_ms=-1, once_job=f"{OTHER.start}:"),
    send=acquire(US, once=HOUR), reply=DONE_BY_OTHER | data(duration=-1),
    then=noted("done"))

row("a waiter leaves the queue if the job is done, and wakes the next one",
    given=PAST | JOB_DONE | waiting(ANN, US),
    send=acquire(US, "wait", once=HOUR, number=TICKET), reply=DONE_BY_OTHER,
    then=noted("done") | waiting(ANN), messages=[go(ANN)])

row("a waiter passes its grant on if the job is done",
    given=PAST | JOB_DONE | lock(US.granted) | waiting(ANN),
    send=acquire(US, "wait", once=HOUR, number=5), reply=DONE_BY_OTHER,
    then=noted("done") | granted_to(ANN) | NO_WAITERS, messages=[go(ANN)])

row("a run that a delayed request has begun is taken back if the job is done",
    given=running_once(US) | JOB_DONE,
    send=acquire(US, once=HOUR), reply=DONE_BY_OTHER,
    then=NO_LOCK | written(current=US.undone, running="", attempts="", request_result="done"))

# --- The record of requests ---------------------------------------------------------------------------

row("a skipped request is stored",
    given=held_by(OTHER) | data(hosts=lines(f"{FIRST}:us")),
    send=acquire(US, "skip", once=HOUR), reply=held(OTHER, host_interval=MINUTE),
    then=noted("held") | SKIPPED)

row("a waiter stores only its first request",
    given=running_once(OTHER) | waiting(US),
    send=acquire(US, "wait", once=HOUR, number=TICKET), reply=held(OTHER, number=TICKET),
    then=queued(US), messages=[PROBE])

row("a waiter that claims the lock keeps the time of its request",
    given=PAST | lock(US.granted) | requested(US, FIRST - 3, "held"),
    send=acquire(US, "wait", once=HOUR, age=MINUTE, number=5), reply=ok(US, attempt=1, first_age=MINUTE),
    then=lock(US, TTL) | written(current=US, running=US, request_result="started", attempts=f"1:{FIRST}"))

for time in NOW - 501, NOW + 1:
    row(f"a host replaces its line if that is older, or in the future ({time - NOW})",
        given=held_by(OTHER) | data(hosts=lines(f"{FIRST}:us2", f"{time}:us", f"{FIRST}:bus")),
        send=acquire(US, once=HOUR, age=500), reply=held(OTHER),
        then=noted("held", NOW - 500) | data(hosts=lines(f"{FIRST}:us2", f"{FIRST}:bus", f"{NOW - 500}:us")))

for time in NOW - 500, NOW:
    row(f"a host keeps the line of a newer request ({time - NOW})",
        given=held_by(OTHER) | data(hosts=lines(f"{time}:us", f"{FIRST}:bus")),
        send=acquire(US, once=HOUR, age=500), reply=held(OTHER),
        then=written(request=US.requested(NOW - 500), request_result="held"))

WEB = US.but(host="web-1.example.org")

row("a host with a hyphen and dots replaces its own line, and not that of a similar name",
    given=held_by(OTHER) | data(hosts=lines(f"{FIRST}:web-1-example-org", f"{FIRST}:{WEB.host}")),
    send=acquire(WEB, once=HOUR), reply=held(OTHER),
    then=written(request=WEB.requested(NOW), request_result="held")
    | data(hosts=lines(f"{FIRST}:web-1-example-org", f"{NOW}:{WEB.host}")))

HOSTS = [f"{FIRST}:web{number}" for number in range(20)]

row("the 21st host replaces the oldest one",
    given=held_by(OTHER) | data(hosts=lines(*HOSTS)),
    send=acquire(US, once=HOUR), reply=held(OTHER),
    then=noted("held") | data(hosts=lines(*HOSTS[1:], f"{NOW}:us")))

row("the record of a rare job is kept for 8 times DUR",
    given=PAST,
    send=acquire(US, once=30 * DAY), reply=ok(US.now),
    then=STARTED | data(record_ttl=240 * DAY))

row("a crashed run is counted once",
    given=begun(OTHER) | data(running=OTHER),
    send=acquire(US, once=HOUR), reply=ok(US.now),
    then=STARTED | no_report(OTHER) | data(unreported=1, unreported_run=OTHER))

row("the delay after a failed run is reported with its status",
    given=PAST | lock(OTHER.residue) | data(last_failed=1, last_status=3),
    send=acquire(US, "skip"), reply=held(OTHER.residue, failed_status=3),
    then=SKIPPED)

row("that status is not reported while the next run holds the lock",
    given=held_by(OTHER) | data(last_failed=1, last_status=3),
    send=acquire(US), reply=held(OTHER))

row("the host of the oldest line also keeps a newer request",
    given=held_by(OTHER) | data(hosts=lines(f"{NOW}:us", *HOSTS[1:])),
    send=acquire(US, once=HOUR, age=500), reply=held(OTHER),
    then=written(request=US.requested(NOW - 500), request_result="held"))

row("an old crash is not counted again",
    given=PAST | data(running="", unreported=1, unreported_run=OTHER),
    send=acquire(US, once=HOUR), reply=ok(US.now),
    then=STARTED)

# --- Attempts -----------------------------------------------------------------------------------------

for limit in 0, 3:
    row(f"a further attempt is counted (limit {limit})",
        given=PAST | data(attempts=f"2:{FIRST}"),
        send=acquire(US, once=HOUR, attempts=limit), reply=ok(US.now, attempt=3, first_age=MINUTE),
        then=STARTED | data(attempts=f"3:{FIRST}"))

for used in 1, 12:
    row(f"no run starts after the last attempt ({used} used)",
        given=PAST | data(attempts=f"{used}:{FIRST}"),
        send=acquire(US, once=HOUR, attempts=1), reply=exhausted(used),
        then=refused("exhausted") | noted("not started"))

row("the next scheduled time has new attempts, and keeps the last count",
    given=PAST | data(attempts=f"1:{NOW - HOUR} 2:{NOW - DAY}"),
    send=acquire(US, once=HOUR, attempts=1), reply=ok(US.now, attempt=1, first_age=0),
    then=STARTED | data(attempts=f"1:{NOW} 1:{NOW - HOUR}"))

row("the lock is held while the last attempt runs",
    given=held_by(OTHER) | data(running=OTHER, attempts=f"1:{FIRST}"),
    send=acquire(US, once=HOUR, attempts=1), reply=held(OTHER),
    then=noted("held"))

row("a waiter leaves when the last attempt has failed",
    given=PAST | lock(OTHER.residue) | data(attempts=f"1:{FIRST}") | queued(US),
    send=acquire(US, "wait", once=HOUR, attempts=1, number=TICKET), reply=exhausted(1),
    then=refused("exhausted") | noted("not started") | NO_WAITERS, messages=[PROBE])

row("a grant is given back if no attempt is left",
    given=PAST | lock(US.granted) | data(attempts=f"1:{FIRST}") | waiting(ANN),
    send=acquire(US, once=HOUR, attempts=1), reply=exhausted(1),
    then=refused("exhausted") | noted("not started") | NO_LOCK, messages=[go(ANN)])

row("a repeated request does not use a second attempt",
    given=running_once(US),
    send=acquire(US, once=HOUR, attempts=1, age=10 * SECOND + HOUR // 10),
    reply=ok(US, attempt=1, first_age=10 * SECOND),
    then=lock(US, TTL))

row("a request that was delayed by more than a tenth of DUR does not get around the limit",
    given=running_once(US) | data(attempts=f"1:{US.start} 1:{US.start - HOUR}"),
    send=acquire(US, once=HOUR, attempts=1, age=10 * SECOND + HOUR // 10 + 1), reply=exhausted(1),
    then=refused("exhausted") | NO_LOCK | written(current=US.undone, running="", request_result="not started")
    | data(attempts=f"1:{US.start - HOUR}"))

row("without a limit, a delayed request keeps its lock",
    given=running_once(US),
    send=acquire(US, once=HOUR, age=HOUR), reply=ok(US, attempt=1),
    then=lock(US, TTL))

row("a delayed second attempt keeps its lock",
    given=running_once(US) | data(attempts=f"2:{FIRST}"),
    send=acquire(US, once=HOUR, attempts=2, age=HOUR), reply=ok(US, attempt=2),
    then=lock(US, TTL))

row("an attempt whose key expired before the reply arrived is used again",
    given=running_once(US) | NO_LOCK,
    send=acquire(US, once=HOUR, attempts=1, age=10 * SECOND), reply=ok(US.now, attempt=1),
    then=acquired(US.now) | data(running=US.now))

row("a waiter that was requested long before the first attempt claims the second one",
    given=PAST | lock(US.granted) | data(attempts=f"1:{FIRST}") | waiting(ANN),
    send=acquire(US, "wait", once=HOUR, attempts=2, age=HOUR, number=5), reply=ok(US, attempt=2),
    then=lock(US, TTL) | noted("started", NOW - HOUR) | data(current=US, running=US, attempts=f"2:{FIRST}"))

row("a new run does not wait after the last attempt has crashed",
    given=begun(OTHER) | data(running=OTHER, attempts=f"1:{FIRST}") | waiting(ANN),
    send=acquire(US, once=HOUR, attempts=1), reply=exhausted(1),
    then=refused("exhausted") | noted("not started"), messages=[go(ANN)])

SLOW = started("us", ago=2 * TTL)

row("a run that is taken back after its first lease does not count as a crash",
    given=running_once(SLOW) | data(attempts=f"1:{SLOW.start} 1:{SLOW.start - HOUR}"),
    send=acquire(US, once=HOUR, attempts=1, age=HOUR), reply=exhausted(1),
    then=NO_LOCK | written(current=SLOW.undone, running="", request_result="not started")
    | data(attempts=f"1:{SLOW.start - HOUR}") | refused("exhausted"))
