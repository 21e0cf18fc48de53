"""Waking the holders of a missing lock, and restoring shared and slot holders."""

from adapter import (GONE, LOAD_RESTORE, OK, READ_ONLY, WAKE_HOLDERS, acquire, held, held_by_seen, missing, ok, paused,
                     release, restore, taken)
from stored import (ANN, EMPTY, HOUR, LATER, LEFT, NOW, NO_HOLDERS, NO_WAITERS, OTHER, PAST, PAUSE, PAUSED, PREFIX,
                    SECOND, TOMBSTONE, TTL, US, YESTERDAY, acquired, begun, data, go, held_by, history, holders, lock,
                    no_report, reported, waiting, written)
from table import row

CHANNEL = PREFIX + "holders"
WAKE = CHANNEL, "renew"
NEW_RUN = acquire(US, yields_to="listening")

# --- Waking -------------------------------------------------------------------------------------------

for event, remains in {
    "DEL": begun(OTHER),
    "a flush": EMPTY,
    "--unlock": begun(OTHER) | data(fence=LATER.fence),
    "--unlock of shared holders": PAST | data(fence=LATER.fence),
    "a flush and the end of one shared holder": data(current=OTHER.ended),
}.items():
    row(f"a new run wakes the holder after {event}",
        given=remains, subscribers=[CHANNEL],
        send=NEW_RUN, reply=missing(), messages=[WAKE])

row("in a pause, a new run does not give up on a last attempt whose key is missing",
    given=begun(OTHER) | data(attempts=f"1:{OTHER.start}") | PAUSED, subscribers=[CHANNEL],
    send=acquire(US, yields_to="listening", once=HOUR, attempts=1), reply=missing(), messages=[WAKE])

row("a new run wakes the holder if the user may not run PUBSUB",
    given=begun(OTHER), subscribers=[CHANNEL], without="pubsub",
    send=NEW_RUN, reply=missing(), messages=[WAKE])

row("--doctor wakes a holder",
    given=held_by(US), subscribers=[CHANNEL],
    send=WAKE_HOLDERS, reply=ok(listens=1), messages=[WAKE])

row("--doctor does not find a holder if the user may not run PUBLISH",
    given=held_by(US), subscribers=[CHANNEL], without="publish",
    send=WAKE_HOLDERS, reply=ok(listens=0))

row("a subscriber does not matter after a reported end",
    given=PAST, subscribers=[CHANNEL],
    send=NEW_RUN, reply=ok(US.now),
    then=acquired(US.now))

for reason, columns in {
    "nobody listens": dict(send=NEW_RUN),
    "the run has waited long enough": dict(send=acquire(US, yields_to="restoring"), subscribers=[CHANNEL]),
    "the user may not run PUBLISH": dict(send=NEW_RUN, subscribers=[CHANNEL], without="publish"),
    "the run has waited out the lease":
        dict(send=acquire(US, seen=OTHER, yields_to="listening"), subscribers=[CHANNEL], messages=[WAKE]),
}.items():
    row(f"a missing lock is acquired if {reason}",
        given=begun(OTHER), reply=ok(US.now),
        then=acquired(US.now) | no_report(OTHER), **columns)

row("a waiter wakes the holder that it has seen, and waits out its lease",
    given=EMPTY, subscribers=[CHANNEL],
    send=acquire(US, seen=OTHER, mark=YESTERDAY.start, yields_to="listening"), reply=held_by_seen(), messages=[WAKE])

row("after --unlock, a waiter gives the holder that it has seen time to stop",
    given=begun(OTHER) | data(fence=LATER.fence), subscribers=[CHANNEL],
    send=acquire(US, seen=OTHER, mark=YESTERDAY.start, yields_to="listening"), reply=missing(), messages=[WAKE])

for holder, stored in {OTHER: held_by(OTHER), OTHER.shared: holders({OTHER.shared: LEFT})}.items():
    row(f"a holder that has its value is not woken ({holder.kind})",
        given=stored, subscribers=[CHANNEL],
        send=NEW_RUN, reply=held(holder))

row("a paused lock is refused without a delay",
    given=begun(OTHER) | PAUSED, subscribers=[CHANNEL],
    send=NEW_RUN, reply=paused(HOUR), messages=[WAKE])

row("a pause does not make a crashed holder look alive",
    given=begun(OTHER) | PAUSED | waiting(ANN),
    send=NEW_RUN, reply=paused(HOUR, ahead=1))

row("a holder that ends without its value wakes the others instead of granting the lock",
    given=PAST | waiting(ANN), subscribers=[CHANNEL, ANN.channel],
    send=release(US.shared, again=True), reply=OK,
    then=reported(US, 10 * SECOND), messages=[WAKE, go(ANN)])

row("a subscriber does not delay a waiter after a reported end",
    given=PAST | waiting(US), subscribers=[CHANNEL],
    send=NEW_RUN, reply=ok(US.now),
    then=acquired(US.now) | NO_WAITERS)

row("loading RESTORE changes nothing",
    given=PAST,
    send=LOAD_RESTORE, reply=OK)

# --- Restoring shared and slot holders ----------------------------------------------------------------

OURS, LATERS = US.in_slot(1, of=3), LATER.in_slot(2, of=3)


def restored(fence, granted=0, ago=0, slots=3):
    return written(fence=fence, restored=f"{fence}:{granted}:{NOW - ago}", slots=slots)


for run, slots in (OURS, 3), (US.shared, 1):
    row(f"the first holder that restores its value wakes the others ({run.kind})",
        given=EMPTY, subscribers=[CHANNEL],
        send=restore(run), reply=OK,
        then=holders({run: TTL}) | restored(US.fence, slots=slots), messages=[WAKE])

row("the fencing token of a restored holder does not count against the next one",
    given=holders({LATERS: LEFT}) | restored(LATER.fence, YESTERDAY.fence, ago=SECOND), subscribers=[CHANNEL],
    send=restore(OURS), reply=OK,
    then=holders({LATERS: LEFT, OURS: TTL}) | restored(LATER.fence, YESTERDAY.fence))

row("neither a pause nor an expired holder keeps a slot",
    given=holders({PAUSE: HOUR, OTHER.in_slot(1, of=3): -1}) | data(fence=US.fence),
    send=restore(OURS), reply=OK,
    then=holders({PAUSE: HOUR, OURS: TTL}) | restored(US.fence, US.fence))

for event, stored in {
    "a later grant or --unlock": data(fence=US.fence + 1),
    "a restore and then a grant or --unlock": restored(OTHER.fence) | data(fence=US.fence + 1),
    "a grant or --unlock and then a restore": restored(LATER.fence, granted=US.fence + 1),
    "another holder has restored its slot": holders({LATER.in_slot(1, of=3): LEFT}) | restored(LATER.fence),
    "its release": PAST | data(history=history(US.line(SECOND, 0))),
    "its cancellation": TOMBSTONE,
}.items():
    row(f"a slot holder is not restored after {event}",
        given=stored,
        send=restore(OURS), reply=GONE)

row("a shared holder is not restored beside another program",
    given=lock("4711"),
    send=restore(US.shared), reply=taken("4711"))

row("an exclusive holder is not restored after a later shared one",
    given=restored(LATER.fence),
    send=restore(US), reply=GONE)

row("a replica does not restore a shared holder",
    given=EMPTY, server="replica",
    send=restore(US.shared), reply=READ_ONLY)

row("a repeated request renews a restored shared holder",
    given=holders({US.shared: LEFT}),
    send=restore(US.shared), reply=OK,
    then=holders({US.shared: TTL}))

# --- The time for slower holders ----------------------------------------------------------------------

for ago in 0, 1999:
    row(f"a free slot is left to slower holders {ago} ms after a restore",
        given=holders({LATERS: LEFT}) | restored(LATER.fence, ago=ago),
        send=acquire(OURS, yields_to="restoring"), reply=missing())

for ago in 2000, -1:
    row(f"a free slot is granted {ago} ms after a restore",
        given=holders({LATERS: LEFT}) | restored(LATER.fence, ago=ago),
        send=acquire(OURS, yields_to="restoring"), reply=ok(OURS.now),
        then=holders({LATERS: LEFT, OURS.now: TTL}) | data(fence=NOW, current="ended:0:"))

row("a run that cannot wait any longer is refused",
    given=holders({LATERS: LEFT}) | restored(LATER.fence),
    send=acquire(OURS), reply=held(LATERS))

row("a writer is refused without a delay",
    given=holders({LATER.shared: LEFT}) | restored(LATER.fence, slots=1),
    send=NEW_RUN, reply=held(LATER.shared))

row("slower holders keep their time after the first one has ended",
    given=restored(LATER.fence, slots=1) | data(current=LATER.ended),
    send=NEW_RUN, reply=missing())

row("a release in that time wakes the first waiter instead of granting the lock",
    given=PAST | holders({US.shared: LEFT}) | restored(US.fence, slots=1) | waiting(ANN),
    send=release(US.shared), reply=OK,
    then=NO_HOLDERS | reported(US, 10 * SECOND), messages=[go(ANN)])
