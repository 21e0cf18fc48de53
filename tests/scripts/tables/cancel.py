"""CANCEL."""

from adapter import OK, cancel
from stored import (ANN, BOB, EVE, LATER, LEFT, MINUTE, NOT_A_LOCK, NOW, NO_LOCK, NO_WAITERS, OTHER, PAST, SKIPPED,
                    TOMBSTONE, US, begun, data, go, granted_to, held_by, holders, lock, requested, running_once,
                    waiting, written)
from table import row

row("a tombstone is left for a request that may still arrive",
    given=held_by(OTHER),
    send=cancel(US, tombstone=2 * MINUTE), reply=OK,
    then=TOMBSTONE)

row("a waiter leaves the queue and counts as skipped",
    given=running_once(OTHER) | waiting(ANN, US),
    send=cancel(US, skip=True), reply=OK,
    then=waiting(ANN) | SKIPPED)

row("if the key is missing, the first live waiter is woken and gets no grant",
    given=begun(OTHER) | waiting(ANN, BOB, EVE, US), subscribers=[BOB.channel, EVE.channel],
    send=cancel(US), reply=OK,
    then=waiting(ANN, BOB, EVE), messages=[go(BOB)])

row("a grant is passed on",
    given=PAST | lock(US.granted) | waiting(ANN),
    send=cancel(US), reply=OK,
    then=granted_to(ANN) | NO_WAITERS, messages=[go(ANN)])

row("a run whose reply was lost is taken back",
    given=held_by(US),
    send=cancel(US), reply=OK,
    then=NO_LOCK | written(current=US.undone))

row("its attempt is given back",
    given=running_once(US),
    send=cancel(US), reply=OK,
    then=NO_LOCK | written(current=US.undone, running="", attempts="", request_result="not started"))

row("the request of another host keeps its result",
    given=held_by(US) | data(running=US) | requested(LATER, NOW, "held"),
    send=cancel(US), reply=OK,
    then=NO_LOCK | written(current=US.undone, running=""))

row("only our own shared entry is removed",
    given=PAST | holders({OTHER.shared: LEFT, US.shared: LEFT}),
    send=cancel(US.shared), reply=OK,
    then=holders({OTHER.shared: LEFT}))

row("a key of another type is left alone",
    given=NOT_A_LOCK | waiting(US),
    send=cancel(US), reply=OK,
    then=NO_WAITERS)
