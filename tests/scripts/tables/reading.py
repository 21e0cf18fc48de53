"""CHECK and STATUS, which change nothing."""

from adapter import GONE, check, error, ok, shows, status, taken
from stored import (ANN, BOB, EMPTY, EVE, HOUR, LATER, LEFT, NOT_A_LOCK, NOW, OTHER, PAUSE, SECOND, US, begun, data,
                    held_by, holders, lock, waiting)
from table import row

# --- CHECK --------------------------------------------------------------------------------------------

for way, request in ("value", check(US)), ("fencing token", check(fence=US.fence)):
    row(f"the holder is found by its {way}",
        given=held_by(US),
        send=request, reply=ok(US, left=LEFT))

    row(f"another holder does not have our {way}",
        given=held_by(LATER),
        send=request, reply=taken(LATER, left=LEFT))

    row(f"the rest of a minimum hold time does not have our {way}",
        given=lock(US.residue),
        send=request, reply=taken(US.residue, left=LEFT))

    row(f"other shared holders do not have our {way}",
        given=holders({OTHER.shared: LEFT}),
        send=request, reply=GONE)

row("a shared holder is found, also beside the key of another program",
    given=lock("4711") | holders({OTHER.shared: 1, US.shared: SECOND}),
    send=check(US.shared), reply=ok(US.shared, left=SECOND))

row("an expired shared holder is not found",
    given=holders({US.shared: -1}),
    send=check(US.shared), reply=GONE)

# --- STATUS -------------------------------------------------------------------------------------------

row("an unknown lock has no data",
    given=EMPTY,
    send=status(), reply=shows())

row("the holder and the whole record are shown",
    given=held_by(OTHER),
    send=status(), reply=shows(holders={OTHER: LEFT}, holder_count=1, record=begun(OTHER)))

row("expired holders are left out",
    given=holders({OTHER.shared: 0, US.shared: 1}),
    send=status(), reply=shows(holders={US.shared: 1}, holder_count=1))

row("the list of holders is limited, but always has the pause",
    given=holders({OTHER.shared: 1, US.shared: 2, LATER.shared: 3, PAUSE: HOUR}),
    send=status(most=2), reply=shows(holders={OTHER.shared: 1, US.shared: 2, PAUSE: HOUR}, holder_count=3))

row("the list of waiters is limited",
    given=waiting(ANN, BOB, EVE),
    send=status(most=2), reply=shows(waiters=[ANN.entry, BOB.entry], waiter_count=3))

row("waiters whose lease has ended are left out",
    given=waiting(ANN, BOB, EVE) | data(leases={ANN.token: NOW, BOB.token: NOW + 1}),
    send=status(), reply=shows(waiters=[BOB.entry, EVE.entry], waiter_count=2))

row("a key of another type is an error",
    given=NOT_A_LOCK,
    send=status(), reply=error("NOTALOCK the key holds a zset"))
