"""FORGET."""

from adapter import READ_ONLY, error, forget, obstacle
from stored import (ANN, BOB, EMPTY, NOT_A_LOCK, NOW, NO_HOLDERS, NO_WAITERS, OTHER, PAST, PAUSE, PAUSED, PREFIX,
                    TOMBSTONE, YESTERDAY, data, holders, lock, waiting)
from table import row

CHANNEL = PREFIX + "holders"
NO_RECORD = dict.fromkeys(PAST)
FORGET, CHECK = forget(YESTERDAY.fence), forget("")

for server in "primary", "full":
    row(f"the record is deleted, but not a tombstone ({server})",
        given=PAST | TOMBSTONE, server=server,
        send=FORGET, reply=obstacle("none"),
        then=NO_RECORD)

row("a check deletes nothing",
    given=PAST,
    send=CHECK, reply=obstacle("none"))

row("an unknown name gets no record",
    given=EMPTY,
    send=forget(0), reply=obstacle("none"))

row("dead waiters, an expired holder and an expired pause are deleted too",
    given=PAST | holders({OTHER.shared: 0, PAUSE: 0}) | waiting(ANN, BOB.polling)
    | data(leases={ANN.token: NOW + 1, BOB.token: NOW}), subscribers=[],
    send=FORGET, reply=obstacle("none"),
    then=NO_RECORD | NO_HOLDERS | NO_WAITERS)

for name, use, reply in [
    ("a holder", lock(OTHER), obstacle("holder")),
    ("the rest of a minimum hold", lock(OTHER.residue), obstacle("holder")),
    ("another program", lock("4711"), obstacle("holder")),
    ("a shared holder", holders({OTHER.shared: 1}), obstacle("holder")),
    ("a pause", PAUSED, obstacle("pause")),
    ("a waiter that listens", waiting(ANN), obstacle("waiter")),
    ("a waiter that polls", waiting(ANN.polling), obstacle("waiter")),
    ("a key of another type", NOT_A_LOCK, error("NOTALOCK")),
]:
    for request in FORGET, CHECK:
        row(f"{name} keeps everything ({request.arguments[1] or 'check'})",
            given=PAST | use,
            send=request, reply=reply)

for request in FORGET, CHECK:
    row(f"a holder that still listens keeps everything, and is not woken ({request.arguments[1] or 'check'})",
        given=PAST, subscribers=[CHANNEL],
        send=request, reply=obstacle("listener"))

row("without PUBSUB, a message finds the holder that listens",
    given=PAST, subscribers=[CHANNEL], without="pubsub",
    send=FORGET, reply=obstacle("listener"),
    messages=[(CHANNEL, "renew")])

row("without pub/sub, no holder listens",
    given=PAST, without="publish pubsub",
    send=FORGET, reply=obstacle("none"),
    then=NO_RECORD)

row("the record of a run after the check remains",
    given=PAST | data(fence=YESTERDAY.fence + 1),
    send=FORGET, reply=obstacle("new_run"))

row("a replica refuses even a check",
    given=PAST, server="replica",
    send=CHECK, reply=READ_ONLY)
