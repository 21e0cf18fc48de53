"""RESET."""

from adapter import READ_ONLY, ok, reset
from stored import EMPTY, NOW, OTHER, PAST, data, success, written
from table import row

ATTEMPTS = f"2:{OTHER.start}"
DONE = PAST | success(OTHER, OTHER.start) | data(attempts=ATTEMPTS)
EMPTIED = written(once_request="", attempts="")

row("only the request of the success and the attempts are emptied",
    given=DONE,
    send=reset(OTHER.start, ATTEMPTS), reply=ok(are_empty=1),
    then=EMPTIED)

row("attempts without a success are emptied, also if the memory is full",
    given=PAST | data(attempts=ATTEMPTS), server="full",
    send=reset("", ATTEMPTS), reply=ok(are_empty=1),
    then=EMPTIED)

for newer in data(once_request=NOW), data(attempts=f"3:{OTHER.start}"):
    row(f"nothing is emptied after a change ({newer})",
        given=DONE | newer,
        send=reset(OTHER.start, ATTEMPTS), reply=ok(are_empty=0))

row("an unknown name gets no record",
    given=EMPTY,
    send=reset("", ""), reply=ok(are_empty=1))

row("a replica refuses even a request that changes nothing",
    given=PAST, server="replica",
    send=reset("", ""), reply=READ_ONLY)
