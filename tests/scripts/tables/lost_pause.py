"""ACQUIRE of a waiter that has seen a pause."""

from adapter import PAUSE_LOST, acquire, error, ok, paused
from stored import ANN, EMPTY, HOUR, OTHER, PAST, PAUSED, US, acquired, begun, data, waiting
from table import row


def ids(numbers: str) -> str:
    return "".join(number * 16 + " " for number in numbers)


row("a pause is reported with its IDs",
    given=PAST | PAUSED | data(pauses=ids("21")),
    send=acquire(US, pause_ids=ids("21")), reply=paused(HOUR, pause_ids=ids("21")))

row("an empty server has lost the pause",
    given=EMPTY,
    send=acquire(US, pause_ids=ids("1")), reply=PAUSE_LOST)

row("old data lacks the pause",
    given=PAST | data(pauses=ids("87654321")),
    send=acquire(US, pause_ids=ids("98765432")), reply=PAUSE_LOST)

row("an earlier pause does not replace the lost one",
    given=PAST | PAUSED | data(pauses=ids("1")),
    send=acquire(US, pause_ids=ids("21")), reply=PAUSE_LOST)

row("a replica does not report a lost pause",
    given=PAST, server="replica",
    send=acquire(US, pause_ids=ids("1")), reply=error("READONLY"))

for stored in "", "2":
    row(f"a lock that is paused after the loss of its record needs no warning ({stored})",
        given=PAST | PAUSED | data(pauses=ids(stored)),
        send=acquire(US, pause_ids=ids("1")), reply=paused(HOUR, pause_ids=ids(stored)))

for stored in "1", "21", "98765432":
    row(f"a pause that was ended or replaced is not lost ({stored})",
        given=PAST | data(pauses=ids(stored)),
        send=acquire(US, pause_ids=ids("1")), reply=ok(US.now),
        then=acquired(US.now))

row("a run behind a waiter finds the pause instead of a crashed holder",
    given=begun(OTHER) | PAUSED | waiting(ANN),
    send=acquire(US), reply=paused(HOUR, ahead=1))
