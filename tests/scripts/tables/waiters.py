"""The queue: joining it, grants, and dead waiters."""

from adapter import OK, acquire, held, ok, release
from stored import (ANN, BOB, CLAIM_TIME, EVE, MINUTE, NOW, NO_LOCK, NO_WAITERS, OTHER, PAST, PAUSED, PROBE, SECOND,
                    SKIPPED, TICKET, TTL, US, acquired, begun, data, go, granted_to, held_by, lock, queued, reported,
                    waiting, watch, written)
from table import row

RELEASED = NO_LOCK | reported(US, 10 * SECOND)

# --- Joining ------------------------------------------------------------------------------------------

row("a waiter gets a number from the clock",
    given=held_by(OTHER) | waiting(ANN),
    send=acquire(US, "wait"), reply=held(OTHER, ahead=1, number=TICKET),
    then=queued(ANN, US) | written(ticket=TICKET), messages=[PROBE])

row("the number is larger than the last one",
    given=held_by(OTHER) | data(ticket=TICKET),
    send=acquire(US, "wait"), reply=held(OTHER, number=TICKET + 1),
    then=queued(US.but(number=TICKET + 1)) | written(ticket=TICKET + 1), messages=[PROBE])

row("a waiter whose reply was lost keeps its position",
    given=held_by(OTHER) | waiting(US.but(number=5), ANN),
    send=acquire(US, "wait"), reply=held(OTHER, number=5),
    then=queued(US.but(number=5), ANN), messages=[PROBE])

row("a waiter whose entry was removed returns to its position",
    given=held_by(OTHER) | waiting(ANN, BOB),
    send=acquire(US, "wait", number=15), reply=held(OTHER, ahead=1, number=15),
    then=queued(ANN, US.but(number=15), BOB), messages=[PROBE])

row("a waiter that begins to poll replaces its entry and renews its lease",
    given=held_by(OTHER) | waiting(US) | data(leases={US.token: NOW + 1}),
    send=acquire(US.polling, "wait", number=TICKET), reply=held(OTHER, number=TICKET),
    then=queued(US.polling))

row("a skipped run is behind all waiters",
    given=held_by(OTHER) | waiting(ANN, BOB),
    send=acquire(US, "skip"), reply=held(OTHER, ahead=2),
    then=SKIPPED)

# --- Taking turns -------------------------------------------------------------------------------------

row("a new run does not overtake a waiter",
    given=PAST | waiting(ANN),
    send=acquire(US), reply=held(ANN.granted, left=CLAIM_TIME, mark=-1),
    then=granted_to(ANN) | NO_WAITERS, messages=[go(ANN)])

row("the second waiter grants a free lock to the first",
    given=PAST | waiting(ANN, US),
    send=acquire(US, "wait", number=TICKET), reply=held(ANN.granted, left=CLAIM_TIME, number=TICKET),
    then=granted_to(ANN) | queued(US), messages=[PROBE, go(ANN)])

row("the first waiter acquires a free lock and leaves the queue",
    given=PAST | waiting(US.but(number=5), ANN),
    send=acquire(US, "wait", number=5), reply=ok(US.now),
    then=acquired(US.now) | queued(ANN), messages=[PROBE])

row("the run begins when the waiter claims its grant",
    given=PAST | lock(US.granted, CLAIM_TIME),
    send=acquire(US, "wait", number=5), reply=ok(US),
    then=lock(US, TTL) | written(current=US))

row("a release grants the lock to the first waiter, and the second one watches it",
    given=held_by(US) | waiting(ANN, BOB, EVE),
    send=release(US), reply=OK,
    then=RELEASED | granted_to(ANN) | waiting(BOB, EVE), messages=[watch(BOB, CLAIM_TIME), go(ANN)])

row("the second waiter asks sooner if the first has a short TTL",
    given=held_by(US) | waiting(ANN.but(ttl=500), BOB),
    send=release(US), reply=OK,
    then=RELEASED | granted_to(ANN.but(ttl=500)) | waiting(BOB), messages=[watch(BOB, 500), go(ANN)])

row("the first waiter watches the rest of a minimum hold time",
    given=held_by(US) | waiting(ANN, BOB),
    send=release(US, hold=MINUTE), reply=OK,
    then=RELEASED | lock(US.residue, 50 * SECOND), messages=[watch(ANN, 50 * SECOND)])

row("a release grants the lock even if its key is missing",
    given=begun(US) | waiting(ANN),
    send=release(US, again=True), reply=OK,
    then=RELEASED | granted_to(ANN) | NO_WAITERS, messages=[go(ANN)])

row("nothing is left to watch if the minimum hold time has just ended",
    given=held_by(US) | PAUSED | waiting(ANN),
    send=release(US, hold=10 * SECOND), reply=OK,
    then=RELEASED)

# --- Dead waiters -------------------------------------------------------------------------------------

row("a waiter without a subscription is passed over",
    given=held_by(US) | waiting(ANN, BOB), subscribers=[BOB.channel],
    send=release(US), reply=OK,
    then=RELEASED | granted_to(BOB) | NO_WAITERS, messages=[go(ANN), go(BOB)])

row("a waiter is dead from the moment at which its lease ends",
    given=held_by(US) | waiting(ANN, BOB) | data(leases={ANN.token: NOW, BOB.token: NOW + 1}),
    send=release(US), reply=OK,
    then=RELEASED | granted_to(BOB) | NO_WAITERS, messages=[go(ANN), go(BOB)])

row("a waiter that polls needs a lease, and gets no message",
    given=held_by(US) | waiting(ANN.polling, BOB.polling) | data(leases={BOB.token: NOW + 1}),
    send=release(US), reply=OK,
    then=RELEASED | granted_to(BOB) | NO_WAITERS)

for entry in "nonsense", "x:l:short:1", f"x:l:{ANN.token}:text":
    row(f"an entry that redislock did not write is removed ({entry})",
        given=PAST | data(queue={entry: 1}),
        send=acquire(US), reply=ok(US.now),
        then=acquired(US.now) | NO_WAITERS)

row("an entry with a short token gets no grant, even if it has a subscriber",
    given=PAST | data(queue={f"x:l:abc:{ANN.tail}": 1}),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now) | NO_WAITERS)
