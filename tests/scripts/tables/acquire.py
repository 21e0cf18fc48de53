"""ACQUIRE of an exclusive lock, without --once and without waiters."""

from adapter import CANCELLED, acquire, error, held, ok
from stored import (DAY, EMPTY, NOT_A_LOCK, NOW, NO_EXPIRY, OTHER, PAST, SECOND, SKIPPED, TOMBSTONE, TTL, US, YESTERDAY,
                    acquired, begun, data, held_by, history, lock, no_report, written)
from table import row

# --- A free lock --------------------------------------------------------------------------------------

row("the first run creates the record",
    given=EMPTY,
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now))

for purpose in "try", "skip", "wait":
    row(f"a free lock is acquired ({purpose})",
        given=PAST,
        send=acquire(US, purpose), reply=ok(US.now),
        then=acquired(US.now))

for last, fence in (NOW - 1, NOW), (NOW, NOW + 1), (NOW + DAY, NOW + DAY + 1), (2**53 - 2, 2**53 - 1):
    row(f"the fencing token is larger than the last one, and not behind the clock ({last})",
        given=PAST | data(fence=last),
        send=acquire(US), reply=ok(US.now.but(fence=fence)),
        then=acquired(US.now.but(fence=fence)))

for last in 2**53, "text":
    row(f"a fencing token that cannot be counted up is ignored ({last})",
        given=PAST | data(fence=last),
        send=acquire(US), reply=ok(US.now),
        then=acquired(US.now))

row("the expiry of the record never becomes shorter",
    given=PAST | data(record_ttl=200 * DAY),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now) | data(record_ttl=200 * DAY))

row("no report is expected from --acquire",
    given=PAST,
    send=acquire(US.by_token), reply=ok(US.now.by_token),
    then=lock(US.now.by_token, TTL) | written(fence=NOW))

row("the run after a crash records that a report is missing",
    given=begun(OTHER),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now) | no_report(OTHER))

row("--acquire also records a missing report",
    given=begun(OTHER) | data(no_reports=4),
    send=acquire(US.by_token), reply=ok(US.now.by_token),
    then=acquired(US.now.by_token) | no_report(OTHER) | data(no_reports=5, current="ended:0:"))

row("a run that is in the history does not count as a crash",
    given=begun(OTHER) | data(history=history(OTHER.line(SECOND, 0))),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now))

# --- A held lock --------------------------------------------------------------------------------------

row("a held lock is reported with the mark of its holder",
    given=held_by(OTHER),
    send=acquire(US), reply=held(OTHER, mark=YESTERDAY.start))

row("the holder of --acquire has no mark",
    given=PAST | lock(OTHER.by_token),
    send=acquire(US), reply=held(OTHER.by_token, mark=-1))

row("another program holds the lock without an expiry",
    given=lock("4711", NO_EXPIRY),
    send=acquire(US), reply=held("4711", left=NO_EXPIRY, mark=-1))

IMITATION = str(US).replace("redislock1", "redislock2")

row("a value of another program is not ours, even with our token",
    given=lock(IMITATION),
    send=acquire(US), reply=held(IMITATION, mark=-1))

row("a key of another type is left alone",
    given=PAST | NOT_A_LOCK,
    send=acquire(US), reply=error("NOTALOCK the key holds a zset"))

row("the rest of a minimum hold time keeps a run out",
    given=PAST | lock(OTHER.residue),
    send=acquire(US), reply=held(OTHER.residue, mark=-1))

# --- Skipped runs -------------------------------------------------------------------------------------

row("a skipped run is counted",
    given=held_by(OTHER),
    send=acquire(US, "skip"), reply=held(OTHER),
    then=SKIPPED)

row("a run that is skipped for another program is counted",
    given=lock("4711"),
    send=acquire(US, "skip"), reply=held("4711"),
    then=SKIPPED)

row("the last ten skipped runs are stored",
    given=held_by(OTHER) | data(skips=10, skipped="111111" * 9 + "000000"),
    send=acquire(US, "skip"), reply=held(OTHER),
    then=written(skips=11, skipped=US.token[:6] + "111111" * 9))

row("a late copy of a skipped request is not counted again",
    given=held_by(OTHER) | data(skips=10, skipped="111111" * 9 + US.token[:6]),
    send=acquire(US, "skip"), reply=held(OTHER))

# --- Repeated and late requests -----------------------------------------------------------------------

for purpose in "try", "skip", "wait":
    row(f"a repeated request renews our lock ({purpose})",
        given=held_by(US),
        send=acquire(US, purpose), reply=ok(US),
        then=lock(US, TTL))

row("a repeated request after our key has expired does not count as a crash",
    given=begun(US),
    send=acquire(US), reply=ok(US.now),
    then=acquired(US.now))

row("a repeated request takes back our run if another program has the lock",
    given=begun(US) | lock("4711"),
    send=acquire(US), reply=held("4711"),
    then=written(current=US.undone))

row("a request that arrives after our release is refused",
    given=PAST | data(current=US.ended),
    send=acquire(US), reply=CANCELLED)

row("a request that arrives after CANCEL is refused",
    given=PAST | TOMBSTONE,
    send=acquire(US), reply=CANCELLED)

row("a cancelled request is not counted as skipped",
    given=held_by(OTHER) | TOMBSTONE,
    send=acquire(US, "skip"), reply=CANCELLED)
