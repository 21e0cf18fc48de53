"""ACQUIRE when the key is missing, and its holder may still be running."""

from adapter import acquire, held, held_by_seen, missing, ok, other_slots
from stored import (ANN, BOB, CLAIM_TIME, DAY, EMPTY, LATER, LEFT, NO_EXPIRY, NO_WAITERS, OTHER, PAST, PROBE, TICKET,
                    TTL, US, YESTERDAY, acquired, begun, data, go, granted_to, held_by, holders, no_report, queued,
                    waiting, written)
from table import row

MARK = YESTERDAY.start
AFTER_OTHER = acquire(US, seen=OTHER, mark=MARK)

# --- A holder that we have seen -----------------------------------------------------------------------

for loss, remains in {
    "its key": begun(OTHER),
    "all data": EMPTY,
    "the writes since the last run": PAST,
    "the writes of several runs": PAST | data(last_start=MARK - DAY),
}.items():
    row(f"we wait for a holder after the loss of {loss}",
        given=remains,
        send=AFTER_OTHER, reply=held_by_seen())

for sign, fields in {
    "a larger fencing token": data(fence=OTHER.fence + 1),
    "its report": data(fence=OTHER.fence, current=OTHER.ended),
    "its report to a server with old data": data(current=OTHER.ended),
    "the report of a later run": data(current=LATER.ended),
    "the report of an older version": data(fence=OTHER.fence, last_start=OTHER.start),
    "the report of version 0.1.0 with a slow clock": data(fence=OTHER.fence, last_start=MARK - 1),
    "the report of an older version to a server with old data": data(last_start=MARK + 1),
}.items():
    row(f"{sign} shows that the holder has ended",
        given=PAST | fields,
        send=AFTER_OTHER, reply=ok(US.now),
        then=acquired(US.now))

row("the late report of an earlier run does not show that the holder has ended",
    given=begun(OTHER) | data(last_start=MARK + 1),
    send=AFTER_OTHER, reply=held_by_seen())

row("we wait for a holder of an older version, which is not in the record, until it reports",
    given=PAST | data(fence=OTHER.fence),
    send=AFTER_OTHER, reply=held_by_seen())

row("the first run of a lock has the mark 0, and its report is recognized",
    given=data(last_start=OTHER.start),
    send=acquire(US, seen=OTHER, mark=0), reply=ok(US.now),
    then=acquired(US.now))

row("any program may delete the lock of --acquire",
    given=PAST | data(fence=OTHER.fence),
    send=acquire(US, seen=OTHER, mark=-1), reply=ok(US.now),
    then=acquired(US.now))

row("we wait for the holder of --acquire if the data is old",
    given=PAST,
    send=acquire(US, seen=OTHER, mark=-1), reply=held_by_seen())

row("we do not wait after the end of the lease",
    given=begun(OTHER),
    send=acquire(US, seen=OTHER), reply=ok(US.now),
    then=acquired(US.now) | no_report(OTHER))

row("a holder that has restored its key is reported as usual",
    given=held_by(OTHER),
    send=AFTER_OTHER, reply=held(OTHER, mark=MARK))

row("after the end of the lease, old data does not make us wait",
    given=PAST,
    send=acquire(US, seen=OTHER), reply=ok(US.now),
    then=acquired(US.now))

row("after the end of the lease, old data does not delay a waiter in the queue",
    given=PAST | waiting(US),
    send=acquire(US, seen=OTHER, number=TICKET), reply=ok(US.now),
    then=acquired(US.now) | NO_WAITERS)

# --- A holder that only a waiter has seen -------------------------------------------------------------

row("a new run lets the first waiter decide",
    given=begun(OTHER) | waiting(ANN, BOB),
    send=acquire(US), reply=held(OTHER, left=TTL, ahead=2, mark=MARK),
    messages=[go(ANN)])

row("a run with another number of slots does not grant the lock to the first waiter",
    given=begun(OTHER) | waiting(ANN),
    send=acquire(US.in_slot(1, of=2)), reply=other_slots(1))

row("the last attempt may still succeed, although its key is missing",
    given=begun(OTHER) | data(attempts=f"1:{OTHER.start}"),
    send=acquire(US, seen=OTHER, mark=MARK, once=DAY, attempts=1, number=TICKET),
    reply=held_by_seen(number=TICKET))

row("a dead waiter does not decide",
    given=begun(OTHER) | waiting(ANN), subscribers=[],
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now) | no_report(OTHER) | NO_WAITERS, messages=[go(ANN)])

row("a waiter behind us does not decide",
    given=begun(OTHER) | waiting(US.but(number=5), ANN),
    send=acquire(US, number=5), reply=ok(US.now),
    then=acquired(US.now) | no_report(OTHER) | waiting(ANN))

row("a run that has waited out the lease grants the lock to the first waiter",
    given=begun(OTHER) | waiting(ANN),
    send=acquire(US, seen=OTHER), reply=held(ANN.granted, left=CLAIM_TIME),
    then=granted_to(ANN) | NO_WAITERS, messages=[go(ANN)])

row("after --unlock, a new run grants the lock to the first waiter",
    given=begun(OTHER) | data(fence=LATER.fence) | waiting(ANN),
    send=acquire(US), reply=held(ANN.granted, left=CLAIM_TIME),
    then=granted_to(ANN) | NO_WAITERS, messages=[go(ANN)])

# --- The head start of holders after an outage --------------------------------------------------------

row("a missing lock is not acquired during the head start",
    given=PAST,
    send=acquire(US, head_start=400), reply=missing())

row("a waiter joins the queue during the head start",
    given=EMPTY,
    send=acquire(US, "wait", head_start=400), reply=missing(TICKET),
    then=queued(US) | written(ticket=TICKET, slots=1), messages=[PROBE])

for left in 1, 399:
    row(f"a lock that expires within the head start counts as missing ({left})",
        given=held_by(OTHER, left),
        send=acquire(US, head_start=400), reply=missing())

for left in 400, NO_EXPIRY:
    row(f"a lock that outlasts the head start is held ({left})",
        given=held_by(OTHER, left),
        send=acquire(US, head_start=400), reply=held(OTHER, left=left))

row("a lock with shared holders is not missing",
    given=PAST | holders({OTHER.shared: LEFT}),
    send=acquire(US, head_start=400), reply=held(OTHER.shared))
