"""PAUSE, RESUME, and runs during a pause."""

from adapter import OK, acquire, error, held, ok, pause, paused, release, resume
from stored import (ANN, BOB, DAY, EMPTY, HOUR, LEFT, MINUTE, NOT_A_LOCK, NOW, NO_HOLDERS, NO_LOCK, OTHER, PAST, PAUSE,
                    PAUSED, PROBE, SECOND, SKIPPED, TICKET, TTL, US, acquired, data, go, held_by, holders, lock, queued,
                    reported, waiting, written)
from table import row

NEW_PAUSE = PAUSE.but(start=NOW)
OUR_ID, OTHER_ID = PAUSE.token[:16] + " ", OTHER.token[:16] + " "

# --- PAUSE and RESUME ---------------------------------------------------------------------------------

row("a pause does not affect the holder, and wakes the waiters",
    given=held_by(OTHER) | waiting(ANN, BOB),
    send=pause(HOUR), reply=ok(replaced_left=0),
    then=holders({NEW_PAUSE: HOUR}) | written(pauses=OUR_ID), messages=[go(ANN), go(BOB)])

row("the record lasts as long as the pause",
    given=EMPTY,
    send=pause(200 * DAY), reply=ok(replaced_left=0),
    then=holders({NEW_PAUSE: 200 * DAY}) | data(pauses=OUR_ID, record_ttl=200 * DAY))

row("a pause replaces an earlier one",
    given=PAUSED | waiting(ANN),
    send=pause(MINUTE), reply=ok(replaced_left=HOUR),
    then=data(holders={NEW_PAUSE: NOW + MINUTE}) | written(pauses=OUR_ID), messages=[go(ANN)])

row("a pause with the same value gets the new duration",
    given=holders({NEW_PAUSE: MINUTE}),
    send=pause(HOUR), reply=ok(replaced_left=MINUTE),
    then=holders({NEW_PAUSE: HOUR}) | written(pauses=OUR_ID))

row("the last eight requests are stored",
    given=data(pauses=OTHER_ID * 8),
    send=pause(HOUR), reply=ok(replaced_left=0),
    then=holders({NEW_PAUSE: HOUR}) | written(pauses=OUR_ID + OTHER_ID * 7))

row("a late copy does not undo --resume",
    given=data(pauses=OTHER_ID + OUR_ID),
    send=pause(HOUR), reply=ok(replaced_left=0))

row("a key of another type cannot be paused",
    given=NOT_A_LOCK,
    send=pause(HOUR), reply=error("NOTALOCK"))

row("the end of a pause wakes the first waiter",
    given=PAUSED | waiting(ANN, BOB),
    send=resume(PAUSE), reply=ok(still_paused=0),
    then=NO_HOLDERS, messages=[go(ANN)])

row("a newer pause is not ended",
    given=holders({NEW_PAUSE: HOUR}) | waiting(ANN),
    send=resume(PAUSE), reply=ok(still_paused=1))

row("an expired pause is not reported",
    given=holders({PAUSE: 0}),
    send=resume(""), reply=ok(still_paused=0))

# --- Runs ---------------------------------------------------------------------------------------------

for run in US, US.shared, US.in_slot(1, of=2):
    row(f"no run starts until the end of a pause ({run.kind})",
        given=PAST | holders({PAUSE: 1}) | data(last_failed=1),
        send=acquire(run), reply=paused(1))

row("a run starts when the pause has ended",
    given=PAST | holders({PAUSE: 0}),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now) | NO_HOLDERS)

row("an exclusive holder is reported together with the pause",
    given=held_by(OTHER) | PAUSED,
    send=acquire(US, "skip"), reply=held(OTHER, pause=PAUSE, pause_left=HOUR),
    then=SKIPPED)

for left in SECOND, HOUR:
    row(f"a shared holder is reported together with the pause ({left})",
        given=PAST | holders({PAUSE: left, OTHER.shared: LEFT}),
        send=acquire(US), reply=held(OTHER.shared, pause=PAUSE, pause_left=left))

row("a waiter gives its grant back and returns to the queue",
    given=PAST | PAUSED | lock(US.granted),
    send=acquire(US, "wait", number=TICKET), reply=paused(HOUR, number=TICKET),
    then=NO_LOCK | queued(US), messages=[PROBE])

row("a run that has begun before the pause keeps the lock",
    given=held_by(US) | PAUSED,
    send=acquire(US), reply=ok(US),
    then=lock(US, TTL))

row("a release grants nothing",
    given=held_by(US) | PAUSED | waiting(ANN),
    send=release(US), reply=OK,
    then=NO_LOCK | reported(US, 10 * SECOND))
