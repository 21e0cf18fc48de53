"""One server of a quorum: votes, CONFIRM, and holders that rejoin."""

from adapter import GONE, OK, acquire, confirm, error, exhausted, gone, held, ok, restore
from stored import (ANN, HOUR, LATER, LEFT, MINUTE, NOW, NO_LOCK, OTHER, PAST, PAST_0_2, PAUSED, TTL, US, YESTERDAY,
                    acquired, begun, data, held_by, holders, lock, no_report, noted, refused, requested, running_once,
                    waiting, written)
from table import row

VOTED = lock(US.now, TTL) | written(slots=1)
AGREED = US.but(fence=US.fence + 50)  # with the largest fencing token of the majority

# --- Votes --------------------------------------------------------------------------------------------

for purpose in "vote", "rejoin":
    row(f"a vote stores neither the run nor its fencing token ({purpose})",
        given=PAST | data(slots=2),
        send=acquire(US, purpose), reply=ok(US.now),
        then=VOTED)

    row(f"a held lock gives no vote ({purpose})",
        given=held_by(OTHER.now),
        send=acquire(US, purpose), reply=held(OTHER.now, mark=YESTERDAY.start))

    row(f"a late vote leaves our confirmed run alone ({purpose})",
        given=held_by(US),
        send=acquire(US, purpose), reply=ok(US),
        then=lock(US, TTL))

row("a shared vote stores its fencing token",
    given=PAST,
    send=acquire(US.shared, "vote"), reply=ok(US.now.shared),
    then=holders({US.now.shared: TTL}) | written(fence=NOW))

row("a vote does not use an attempt",
    given=PAST | data(attempts=f"1:{NOW - MINUTE}"),
    send=acquire(US, "vote", once=HOUR, attempts=2), reply=ok(US.now, attempt=2, first_age=MINUTE),
    then=VOTED | noted("not started"))

row("a repeated vote reports the same attempt",
    given=PAST | lock(US),
    send=acquire(US, "vote", once=HOUR), reply=ok(US, attempt=1),
    then=lock(US, TTL) | noted("not started"))

row("a repeated vote is taken back if no attempt is left",
    given=PAST | lock(US) | data(attempts=f"1:{NOW - MINUTE}"),
    send=acquire(US, "vote", once=HOUR, attempts=1), reply=exhausted(1),
    then=refused("exhausted") | NO_LOCK | noted("not started"))

row("the vote of another run has no mark",
    given=PAST | lock(OTHER),
    send=acquire(US, "vote"), reply=held(OTHER, mark=""))

row("the value of another program is not a vote",
    given=lock("4711"),
    send=acquire(US, "vote"), reply=held("4711", mark=-1))

for age, mark in (999, ""), (1000, YESTERDAY.start):
    row(f"the value of an older version counts as a vote for one second ({age})",
        given=PAST_0_2 | lock(OTHER.but(start=NOW - age)) | data(fence=OTHER.fence),
        send=acquire(US, "vote"), reply=held(OTHER.but(start=NOW - age), mark=mark))

row("a running job rejoins in spite of a pause and waiters",
    given=PAST | PAUSED | waiting(ANN),
    send=acquire(US, "rejoin"), reply=ok(US.now),
    then=VOTED)

row("a repeated request to rejoin keeps its value",
    given=PAST | holders({US.shared: LEFT}),
    send=acquire(US.shared, "rejoin"), reply=ok(US.shared),
    then=holders({US.shared: TTL}))

row("a late vote does not take the lock from our last attempt",
    given=running_once(US),
    send=acquire(US, "vote", once=HOUR, attempts=1, age=HOUR), reply=ok(US),
    then=lock(US, TTL) | written(request_result="not started"))

row("a running job that cannot rejoin stays in the record",
    given=running_once(US) | lock(LATER),
    send=acquire(US, "rejoin"), reply=held(LATER))

# --- CONFIRM ------------------------------------------------------------------------------------------

row("the run begins with the fencing token of the majority",
    given=PAST | lock(US),
    send=confirm(US, AGREED), reply=ok(fence=AGREED.fence, last_unlock=0),
    then=acquired(AGREED))

row("a crash of the run before is recorded",
    given=begun(OTHER) | lock(US),
    send=confirm(US, AGREED), reply=ok(fence=AGREED.fence),
    then=acquired(AGREED) | no_report(OTHER))

row("a larger fencing token of this server is kept and reported",
    given=PAST | holders({US.shared: LEFT}) | data(fence=NOW),
    send=confirm(US.shared, AGREED.shared), reply=ok(fence=NOW),
    then=holders({AGREED.shared: TTL}) | written(current="ended:0:"))

row("the attempts of the majority are stored",
    given=PAST | lock(US),
    send=confirm(US, AGREED, once=HOUR, age=500, attempt=2, first_age=MINUTE), reply=ok(fence=AGREED.fence),
    then=acquired(AGREED) | noted("started", NOW - 500) | data(running=AGREED, attempts=f"2:{NOW - MINUTE}"))

row("a repeated confirmation does not begin the run again",
    given=running_once(AGREED) | requested(LATER, NOW, "held"),
    send=confirm(US, AGREED, once=HOUR), reply=ok(fence=AGREED.fence),
    then=acquired(AGREED))

row("the last --unlock is reported",
    given=PAST | lock(US) | data(unlocked="4711:3:0:1"),
    send=confirm(US, AGREED), reply=ok(last_unlock=4711),
    then=acquired(AGREED))

row("a lost vote is not confirmed",
    given=held_by(LATER),
    send=confirm(US, AGREED), reply=GONE)

row("a run that has rejoined does not count as its own crash",
    given=running_once(US) | lock(US.now),
    send=confirm(US.now, US.but(start=NOW), once=HOUR), reply=ok(fence=US.fence),
    then=acquired(US.but(start=NOW)) | data(running=US.but(start=NOW)))

# --- RESTORE ------------------------------------------------------------------------------------------

row("the fencing token of the majority is restored",
    given=PAST | data(fence=AGREED.fence),
    send=restore(US, fence=AGREED.fence), reply=OK,
    then=lock(US, TTL) | written(current=US))

row("the unconfirmed vote of another run is no loss",
    given=begun(US) | lock(LATER),
    send=restore(US), reply=error("TRYAGAIN"))

for event, stored, reply in (
    ("--unlock", begun(US) | data(fence=NOW, unlocked="4711:3:0:1"), gone(last_unlock=4711, is_current=1)),
    ("--unlock of a version before 0.3.0", begun(US) | data(fence=NOW), gone(last_unlock=0, is_current=1)),
    ("a later run", begun(LATER), gone(last_unlock=0, is_current=0)),
):
    row(f"a refusal shows {event}",
        given=stored,
        send=restore(US), reply=reply)
