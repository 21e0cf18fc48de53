"""Users with fewer permissions than the ACL in redislock-admin(8), which all other tables use."""

from adapter import DENIED, OK, acquire, error, held, ok, release
from stored import (ANN, CLIENT_NOW, EMPTY, NOW, NO_LOCK, NO_WAITERS, OTHER, PAST, SECOND, SKIPPED, TICKET, US,
                    acquired, data, granted_to, held_by, queued, reported, waiting, written)
from table import row

SETS = "zadd zrem zrange zcard zrank zscore zrangebyscore zremrangebyscore"
RELEASED = NO_LOCK | reported(US, 10 * SECOND)
BY_CLIENT = US.but(start=CLIENT_NOW, fence=CLIENT_NOW)

for command in "get", "set", "del", "pexpire", "hget", "hset", "exists":
    row(f"the first run leaves nothing if the user may not run {command}",
        given=EMPTY, without=command,
        send=acquire(US), reply=DENIED)

row("without TIME, the clock of the client is used",
    given=PAST, without="time",
    send=acquire(US), reply=ok(BY_CLIENT),
    then=acquired(BY_CLIENT))

row("a shared lock needs TIME",
    given=PAST, without="time",
    send=acquire(US.shared), reply=error("NOPERM shared locks and slots need the TIME command"))

for name, past in ("first", EMPTY), ("later", PAST):
    row(f"a {name} run needs neither sorted sets nor PTTL",
        given=past, without=SETS + " pttl",
        send=acquire(US), reply=ok(US.now),
        then=acquired(US.now))

row("a release needs neither sorted sets nor PTTL",
    given=held_by(US), without=SETS + " pttl",
    send=release(US), reply=OK,
    then=RELEASED)

row("a skipped run needs neither sorted sets nor PTTL",
    given=held_by(OTHER), without=SETS + " pttl",
    send=acquire(US, "skip"), reply=held(OTHER, left=-2),
    then=SKIPPED)

row("without PTTL, no shared holder remains",
    given=PAST, without="pttl",
    send=acquire(US.shared), reply=DENIED,
    then=written(fence=NOW), then_again=data(fence=NOW + 1))

row("without HINCRBY, a skipped run is not counted",
    given=held_by(OTHER), without="hincrby",
    send=acquire(US, "skip"), reply=held(OTHER))

row("without HINCRBY, a run is recorded but not counted",
    given=held_by(US), without="hincrby",
    send=release(US), reply=OK,
    then=RELEASED | data(runs=1))

row("without HSET, the lock is still released",
    given=held_by(US) | waiting(ANN), without="hset hincrby",
    send=release(US, status=3), reply=OK,
    then=NO_LOCK | written())

for command in "publish", "pubsub":
    row(f"without {command}, a waiter cannot listen",
        given=held_by(OTHER), without=command,
        send=acquire(US, "wait"), reply=error("NOPERM scripts may not use PUBLISH or PUBSUB"))

row("without pub/sub, a waiter can poll",
    given=held_by(OTHER), without="publish pubsub",
    send=acquire(US.polling, "wait"), reply=held(OTHER, number=TICKET),
    then=queued(US.polling) | written(ticket=TICKET))

row("without pub/sub, a waiter with a lease counts as alive",
    given=held_by(US) | waiting(ANN), without="publish pubsub", subscribers=[],
    send=release(US), reply=OK,
    then=RELEASED | granted_to(ANN) | NO_WAITERS)
