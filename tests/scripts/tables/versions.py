"""Data of versions 0.1.0 and 0.2.0. The other tables start from the data of 0.3.0."""

from adapter import OK, acquire, done, held, ok, release, shows, status
from stored import (ANN, CLAIM_TIME, HOUR, NOW, NO_LOCK, NO_WAITERS, OTHER, PAST, PAST_0_1, PAST_0_2, SECOND, TTL, US,
                    YESTERDAY, acquired, begun, data, go, granted_to, held_by, lines, lock, no_report, noted, reported,
                    success, written)
from table import row

STARTED = acquired(US.now) | noted("started") | data(running=US.now, attempts=f"1:{NOW}")

for version, past in ("0.1.0", PAST_0_1), ("0.2.0", PAST_0_2):
    row(f"a run follows one of {version}",
        given=past,
        send=acquire(US), reply=ok(US.now),
        then=acquired(US.now))

    row(f"a run with --once follows one of {version}",
        given=past,
        send=acquire(US, once=HOUR), reply=ok(US.now, attempt=1),
        then=STARTED)

    row(f"a holder of {version} keeps a run out",
        given=past | lock(OTHER.now) | data(fence=NOW),
        send=acquire(US), reply=held(OTHER.now, mark=YESTERDAY.start))

    row(f"a failure keeps the last success of {version}",
        given=past | lock(US),
        send=release(US, duration=SECOND, status=3), reply=OK,
        then=NO_LOCK | reported(US, SECOND, 3)
        | data(history=lines(US.line(SECOND, 3)), last_failed=0, last_success=YESTERDAY.start + SECOND))

    row(f"the record of {version} is shown whole",
        given=past,
        send=status(), reply=shows(record=past))

row("a success of 0.1.0 with a slow clock does not replace a newer one",
    given=held_by(US) | data(last_success=NOW - HOUR),
    send=release(US, duration=SECOND, status=3), reply=OK,
    then=NO_LOCK | reported(US, SECOND, 3))

row("a waiter of 0.1.0 that listens has no lease",
    given=PAST_0_1 | data(queue={ANN.entry: 1}),
    send=acquire(US), reply=held(ANN.granted, left=CLAIM_TIME),
    then=granted_to(ANN) | NO_WAITERS, messages=[go(ANN)])

row("a grant of 0.1.0 leaves our lease, which the claim removes",
    given=PAST_0_1 | lock(US.granted) | data(leases={US.token: NOW + SECOND}),
    send=acquire(US, "wait", number=5), reply=ok(US),
    then=lock(US, TTL) | written(current=US) | NO_WAITERS)

for job in None, f"{YESTERDAY.start}:5000:report":
    row(f"a success of 0.2.0 counts, and does not describe its job ({job})",
        given=PAST_0_2 | success(OTHER, OTHER.start) | data(once_job=job),
        send=acquire(US, once=HOUR), reply=done("other", ago=19 * SECOND, duration=SECOND),
        then=noted("done"))

row("a crash of 0.2.0 is added to those that it has counted",
    given=PAST | data(running=OTHER, unreported=4),
    send=acquire(US, once=HOUR), reply=ok(US.now),
    then=STARTED | no_report(OTHER) | data(no_reports=5, unreported=5, unreported_run=OTHER))

row("a crash that 0.2.0 has counted is not counted again",
    given=begun(OTHER) | data(unreported=4, unreported_run=OTHER),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now) | no_report(OTHER) | data(no_reports=4))
