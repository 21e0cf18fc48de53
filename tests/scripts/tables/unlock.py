"""UNLOCK."""

from adapter import ok, unlock
from stored import (ANN, BOB, CLAIM_TIME, CLIENT_NOW, DAY, HOUR, LATER, LEFT, NOW, NO_LOCK, OTHER, PAST, PAUSE, PAUSED,
                    data, go, granted_to, held_by, holders, lock, marked_unlocked, running_once, waiting, watch,
                    written)
from table import row


def unlocked(seen, removed, done_by=""):
    """The field by which a repetition is recognized."""
    return written(unlocked=f"{CLIENT_NOW}:{seen + 2}:{len(done_by)}:{removed}")


row("the holder is removed, and a larger fencing token keeps it from restoring its key",
    given=running_once(OTHER),
    send=unlock(OTHER), reply=ok(removed=1),
    then=marked_unlocked(OTHER) | NO_LOCK | unlocked(seen=1, removed=1) | data(fence=NOW, running=""))

row("the key of another program is removed",
    given=lock("4711") | data(fence=NOW + DAY),
    send=unlock("4711"), reply=ok(removed=1),
    then=NO_LOCK | unlocked(seen=1, removed=1) | data(fence=NOW + DAY + 1))

row("a newer holder keeps its key and its fencing token",
    given=running_once(LATER),
    send=unlock(OTHER), reply=ok(removed=0),
    then=unlocked(seen=1, removed=0))

row("shared holders are removed, but not a pause",
    given=holders({OTHER.shared: LEFT, LATER.shared: LEFT, PAUSE: HOUR}),
    send=unlock(OTHER.shared, PAUSE, LATER.shared), reply=ok(removed=2),
    then=PAUSED | unlocked(seen=3, removed=2) | data(fence=NOW))

row("the first waiter gets the lock",
    given=held_by(OTHER) | waiting(ANN, BOB),
    send=unlock(OTHER), reply=ok(removed=1),
    then=marked_unlocked(OTHER) | unlocked(seen=1, removed=1) | granted_to(ANN.but(fence=NOW + 1)) | waiting(BOB),
    messages=[watch(BOB, CLAIM_TIME), go(ANN)])

row("marking the job as done wakes all waiters",
    given=held_by(OTHER) | waiting(ANN, BOB),
    send=unlock(done_by="admin"), reply=ok(removed=0),
    then=unlocked(seen=0, removed=0, done_by="admin")
    | data(once_request=NOW, once_host="admin", once_end=NOW, once_ms=-1, once_job=f"{NOW}:", failures=0),
    messages=[go(ANN), go(BOB)])

row("a repeated request gets the first reply",
    given=PAST | unlocked(seen=1, removed=1),
    send=unlock(OTHER), reply=ok(removed=1))

row("a repeated request removes a holder that has returned",
    given=held_by(OTHER) | unlocked(seen=1, removed=0),
    send=unlock(OTHER), reply=ok(removed=1),
    then=marked_unlocked(OTHER) | NO_LOCK | unlocked(seen=1, removed=1) | data(fence=NOW))
