"""Shared locks and slots."""

from adapter import OK, acquire, held, ok, other_slots, release
from stored import (ANN, BOB, CLAIM_TIME, EVE, HOUR, LATER, LEFT, MINUTE, NOW, NO_HOLDERS, NO_LOCK, NO_WAITERS, OTHER,
                    PAST, PROBE, SECOND, TICKET, TTL, US, acquired, data, go, held_by, holders, lock, queued, reported,
                    waiting, watch, written)
from table import row

BEGUN = written(fence=NOW, current="ended:0:")

# --- Shared locks -------------------------------------------------------------------------------------

row("a shared run acquires a free lock",
    given=PAST,
    send=acquire(US.shared), reply=ok(US.now.shared),
    then=holders({US.now.shared: TTL}) | written(fence=NOW))

for left in TTL - 1, HOUR:
    row(f"a shared run joins another, and the set outlasts both ({left})",
        given=PAST | holders({OTHER.shared: left}),
        send=acquire(US.shared), reply=ok(US.now.shared),
        then=holders({OTHER.shared: left, US.now.shared: TTL}) | BEGUN)

row("a repeated request renews a shared holder",
    given=PAST | holders({OTHER.shared: 1, US.shared: LEFT}),
    send=acquire(US.shared), reply=ok(US.shared),
    then=holders({OTHER.shared: 1, US.shared: TTL}))

row("an exclusive holder keeps a shared run out",
    given=held_by(OTHER),
    send=acquire(US.shared), reply=held(OTHER))

row("shared holders keep an exclusive run out, and the next to expire is reported",
    given=PAST | holders({OTHER.shared: LEFT, LATER.shared: 1}),
    send=acquire(US), reply=held(LATER.shared, left=1, holders=2, mark=-1))

row("an expired holder is removed",
    given=PAST | holders({OTHER.shared: 0}),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now) | NO_HOLDERS)

row("a shared run does not overtake an exclusive waiter",
    given=PAST | holders({OTHER.shared: LEFT}) | waiting(ANN),
    send=acquire(US.shared), reply=held(OTHER.shared, ahead=1))

row("a release grants the lock to all shared waiters at the front",
    given=held_by(US) | waiting(ANN.shared, BOB.shared, EVE),
    send=release(US), reply=OK,
    then=NO_LOCK | reported(US, 10 * SECOND) | waiting(EVE) | data(fence=NOW + 1)
    | holders({ANN.granted: CLAIM_TIME, BOB.granted.but(fence=NOW + 1): CLAIM_TIME}),
    messages=[watch(EVE, CLAIM_TIME), go(ANN), go(BOB)])

row("a shared waiter that acquires the lock lets the next one in",
    given=PAST | waiting(US.shared.but(number=5), ANN.shared),
    send=acquire(US.shared, "wait", number=5), reply=ok(US.now.shared),
    then=BEGUN | NO_WAITERS | data(fence=NOW + 1)
    | holders({US.now.shared: TTL, ANN.granted.but(fence=NOW + 1): CLAIM_TIME}),
    messages=[PROBE, go(ANN)])

row("a shared holder releases only its own entry",
    given=PAST | holders({US.shared: LEFT, LATER.shared: LEFT}) | data(fence=LATER.fence) | waiting(ANN),
    send=release(US.shared), reply=OK,
    then=holders({LATER.shared: LEFT}) | reported(US, 10 * SECOND))

row("a shared waiter whose grant has expired is still ahead of an exclusive one",
    given=PAST | holders({US.granted: 0, OTHER.shared: TTL}) | waiting(ANN),
    send=acquire(US.shared, "wait", number=5), reply=ok(US.shared),
    then=holders({US.shared: TTL, OTHER.shared: TTL}) | written(current="ended:0:"))

row("it is also ahead after its grant was removed",
    given=PAST | holders({OTHER.shared: TTL}) | waiting(ANN),
    send=acquire(US.shared, "wait", number=5), reply=ok(US.now.shared),
    then=holders({US.now.shared: TTL, OTHER.shared: TTL}) | BEGUN | queued(ANN), messages=[PROBE])

# redisson#4462, #2045
row("an exclusive waiter gets the lock when the leases of crashed shared holders end",
    given=PAST | holders({OTHER.shared: -1, LATER.shared: 0}) | waiting(US),
    send=acquire(US, "wait", number=TICKET), reply=ok(US.now),
    then=acquired(US.now) | NO_HOLDERS | NO_WAITERS, messages=[PROBE])

# --- Slots --------------------------------------------------------------------------------------------

TWO_SLOTS = PAST | data(slots=2)
OUR_SLOT, OTHER_SLOT = US.in_slot(1, of=2), OTHER.in_slot(2, of=2)

row("the first holder gets slot 1 and sets the number of slots",
    given=PAST,
    send=acquire(OUR_SLOT), reply=ok(OUR_SLOT.now),
    then=holders({OUR_SLOT.now: TTL}) | written(fence=NOW, slots=2))

for first, second, free in (1, 2, 3), (1, 3, 2), (2, 3, 1):
    others = {OTHER.in_slot(first, of=3).residue: LEFT, LATER.in_slot(second, of=3).granted: LEFT}
    ours = US.now.in_slot(free, of=3)

    row(f"a run gets the lowest free slot ({free})",
        given=PAST | data(slots=3) | holders(others),
        send=acquire(ours), reply=ok(ours),
        then=holders(others | {ours: TTL}) | BEGUN)

row("a run is refused if all slots are in use",
    given=TWO_SLOTS | holders({OTHER_SLOT: LEFT, LATER.in_slot(1, of=2): TTL}),
    send=acquire(OUR_SLOT), reply=held(OTHER_SLOT, holders=2))

row("a released slot is granted to the first waiter",
    given=TWO_SLOTS | holders({OUR_SLOT: LEFT, OTHER_SLOT: LEFT}) | waiting(ANN.in_slot(1, of=2)),
    send=release(OUR_SLOT), reply=OK,
    then=reported(US, 10 * SECOND) | data(fence=NOW) | NO_WAITERS
    | holders({ANN.in_slot(1, of=2).granted: CLAIM_TIME, OTHER_SLOT: LEFT}),
    messages=[go(ANN)])

row("a waiter claims the slot that it was granted",
    given=TWO_SLOTS | holders({OUR_SLOT.granted: CLAIM_TIME}),
    send=acquire(OUR_SLOT, "wait", number=5), reply=ok(OUR_SLOT),
    then=holders({OUR_SLOT: TTL}) | written(current="ended:0:"))

row("a slot stays in use for the minimum hold time",
    given=TWO_SLOTS | holders({OUR_SLOT: LEFT}),
    send=release(OUR_SLOT, hold=MINUTE), reply=OK,
    then=holders({OUR_SLOT.residue: 50 * SECOND}) | reported(US, 10 * SECOND))

# python-redis-lock#14, #71, dv/redis-semaphore#64, #49
row("a slot that was granted to a crashed waiter is free again after the grant",
    given=TWO_SLOTS | holders({ANN.in_slot(1, of=2).granted: 0, OTHER_SLOT: LEFT}),
    send=acquire(OUR_SLOT), reply=ok(OUR_SLOT.now),
    then=holders({OUR_SLOT.now: TTL, OTHER_SLOT: LEFT}) | BEGUN)

row("a holder without a slot does not occupy a number",
    given=TWO_SLOTS | holders({OTHER.shared: LEFT}),
    send=acquire(OUR_SLOT), reply=ok(OUR_SLOT.now),
    then=holders({OUR_SLOT.now: TTL, OTHER.shared: LEFT}) | BEGUN)

# --- Different numbers of slots -----------------------------------------------------------------------

row("a slot holder fixes the number",
    given=TWO_SLOTS | holders({OTHER_SLOT: LEFT}),
    send=acquire(US), reply=other_slots(2))

row("an exclusive holder fixes the number",
    given=held_by(OTHER),
    send=acquire(OUR_SLOT, "skip"), reply=other_slots(1))

row("a waiter fixes the number",
    given=PAST | lock("4711") | waiting(ANN),
    send=acquire(OUR_SLOT), reply=other_slots(1))

row("a waiter behind a dead one fixes the number",
    given=PAST | lock("4711") | waiting(ANN, BOB), subscribers=[BOB.channel],
    send=acquire(OUR_SLOT), reply=other_slots(1))

row("another program and our own entry do not fix the number",
    given=TWO_SLOTS | lock("4711") | waiting(US),
    send=acquire(US), reply=held("4711"))

row("dead holders and waiters do not fix the number",
    given=TWO_SLOTS | holders({OTHER_SLOT: 0}) | data(queue={ANN.in_slot(1, of=2).polling.entry: 1}),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now) | NO_HOLDERS | NO_WAITERS)

row("without a record, the number is unknown",
    given=lock(OTHER),
    send=acquire(OUR_SLOT), reply=held(OTHER))

row("a grant stores the number of its waiter",
    given=held_by(US) | waiting(ANN.in_slot(1, of=2)),
    send=release(US), reply=OK,
    then=NO_LOCK | reported(US, 10 * SECOND) | data(fence=NOW, slots=2) | NO_WAITERS
    | holders({ANN.in_slot(1, of=2).granted: CLAIM_TIME}),
    messages=[go(ANN)])

row("a waiter with a new number leaves no entry if it gets the lock at once",
    given=TWO_SLOTS | holders({OTHER_SLOT: 0}),
    send=acquire(US.polling, "wait", number=5), reply=ok(US.now),
    then=acquired(US.now) | NO_HOLDERS)
