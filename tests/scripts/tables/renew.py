"""RENEW and RESTORE."""

from adapter import GONE, OK, renew, restore, taken
from stored import (ANN, BOB, DAY, EMPTY, HOUR, LATER, LEFT, MINUTE, NOW, OTHER, PAST, TOMBSTONE, TTL, US, begun, data,
                    go, held_by, holders, lock, waiting, written)
from table import row

RESTORED = lock(US, TTL) | written(fence=US.fence, current=US)

# --- RENEW --------------------------------------------------------------------------------------------

row("an exclusive holder gets a new lease",
    given=held_by(US),
    send=renew(US), reply=OK,
    then=lock(US, TTL))

row("a missing key is not renewed",
    given=begun(US),
    send=renew(US), reply=GONE)

row("the key of another holder is not renewed",
    given=held_by(LATER),
    send=renew(US), reply=taken(LATER))

for left in 1, HOUR:
    row(f"a shared holder is renewed until it is removed, and the set outlasts all holders ({left})",
        given=holders({US.shared: -1, OTHER.shared: left}),
        send=renew(US.shared), reply=OK,
        then=holders({US.shared: TTL, OTHER.shared: left}))

row("a removed shared holder is not renewed",
    given=holders({OTHER.shared: LEFT}),
    send=renew(US.shared), reply=GONE)

# --- RESTORE ------------------------------------------------------------------------------------------

for loss, remains in ("the key", begun(US)), ("all data", EMPTY), ("the last writes", PAST):
    row(f"the key is restored after the loss of {loss}",
        given=remains,
        send=restore(US), reply=OK,
        then=RESTORED)

row("an earlier holder that a failover has brought back is replaced",
    given=held_by(OTHER),
    send=restore(US), reply=OK,
    then=RESTORED)

row("a restored key wakes all waiters",
    given=begun(US) | waiting(ANN, BOB),
    send=restore(US), reply=OK,
    then=RESTORED, messages=[go(ANN), go(BOB)])

row("a run with --once restores its attempts",
    given=EMPTY,
    send=restore(US, once=30 * DAY, attempt=2, first_age=MINUTE), reply=OK,
    then=RESTORED | data(running=US, attempts=f"2:{NOW - MINUTE}", record_ttl=240 * DAY))

row("a delayed request does not move the first attempt behind the start",
    given=EMPTY,
    send=restore(US, once=HOUR), reply=OK,
    then=RESTORED | data(running=US, attempts=f"1:{US.start}"))

for used in 1, 2:
    row(f"stored attempts are kept ({used})",
        given=PAST | data(attempts=f"{used}:{OTHER.start}"),
        send=restore(US, once=HOUR), reply=OK,
        then=RESTORED | data(running=US))

row("the key is not restored after a later holder",
    given=PAST | data(fence=US.fence + 1),
    send=restore(US), reply=GONE)

row("a later holder keeps the lock",
    given=held_by(LATER),
    send=restore(US), reply=taken(LATER))

row("a holder with the same fencing token keeps the lock",
    given=lock(LATER.but(fence=US.fence)),
    send=restore(US), reply=taken(LATER.but(fence=US.fence)))

row("another program keeps the lock",
    given=begun(US) | lock("4711"),
    send=restore(US), reply=taken("4711"))

row("a repeated request renews the key",
    given=held_by(US),
    send=restore(US), reply=OK,
    then=lock(US, TTL))

row("a request that arrives after our release changes nothing",
    given=begun(US) | data(current=US.ended),
    send=restore(US), reply=OK)

row("a request that arrives after CANCEL changes nothing",
    given=PAST | TOMBSTONE,
    send=restore(US), reply=GONE)
