"""RELEASE without --once, and the record of runs."""

from adapter import GONE, OK, release, taken
from stored import (ANN, HOUR, LATER, MINUTE, NOW, NO_LOCK, OTHER, PAST, SECOND, TTL, US, begun, data, held_by, history,
                    last_run, lines, lock, marked_unlocked, no_report, reported, started, waiting, written)
from table import row

DURATION = NOW - US.start
REPORTED = reported(US, DURATION)
TWENTY_LATER = [LATER.but(fence=LATER.fence + number).line(1, 0) for number in range(20)]
AFTER_LATER = PAST | reported(LATER, SECOND) | data(fence=LATER.fence)

# --- The lock is still held ---------------------------------------------------------------------------

for code in 0, 1, 255, -1:
    row(f"a release deletes the key and records the status {code}",
        given=held_by(US),
        send=release(US, status=code), reply=OK,
        then=NO_LOCK | reported(US, DURATION, code))

row("the first release creates the history",
    given=lock(US) | data(fence=US.fence, current=US),
    send=release(US, status=3), reply=OK,
    then=NO_LOCK | reported(US, DURATION, 3) | data(runs=1, last_failed=0, history=lines(US.line(DURATION, 3))))

row("the 21st run replaces the oldest one",
    given=held_by(US) | data(history=lines(*TWENTY_LATER)),
    send=release(US), reply=OK,
    then=NO_LOCK | REPORTED | data(history=lines(*TWENTY_LATER[1:], US.line(DURATION, 0))))

row("a second failure keeps the time of the last success",
    given=held_by(US) | last_run(OTHER, 5, 1) | data(failed=1, last_failure=LATER.line(5, 1)),
    send=release(US, status=3), reply=OK,
    then=NO_LOCK | reported(US, DURATION, 3) | data(failed=2))

row("a delayed report keeps the end of the job",
    given=held_by(US),
    send=release(US, duration=SECOND), reply=OK,
    then=NO_LOCK | reported(US, SECOND))

row("a run does not end in the future",
    given=held_by(US),
    send=release(US, duration=MINUTE), reply=OK,
    then=NO_LOCK | reported(US.but(start=NOW - MINUTE), MINUTE))

row("the server measures the duration for --release",
    given=held_by(US),
    send=release(US, "if held", duration=-1, status=-1), reply=OK,
    then=NO_LOCK | reported(US, DURATION, -1))

row("the duration is not negative after the clock was set back",
    given=held_by(US.but(start=NOW + HOUR)),
    send=release(US.but(start=NOW + HOUR), duration=-1), reply=OK,
    then=NO_LOCK | reported(US.but(start=NOW), 0))

row("a command that was not started is not a run",
    given=held_by(US),
    send=release(US, "not started"), reply=OK,
    then=NO_LOCK | written(current=US.ended))

for length, rest in (64, ""), (64, "y"), (63, "%20"), (62, "%20"):
    run = US.but(program="x" * length + rest)

    row(f"a program is cut after 64 bytes, but not within an encoded byte ({length}{rest})",
        given=held_by(run),
        send=release(run), reply=OK,
        then=NO_LOCK | reported(US.but(program="x" * length), DURATION))

row("the holder becomes the last run even if the one before has a later start",
    given=held_by(US) | data(last_start=NOW + HOUR),
    send=release(US), reply=OK,
    then=NO_LOCK | REPORTED)

row("a damaged history is replaced",
    given=held_by(US) | data(history="nonsense"),
    send=release(US), reply=OK,
    then=NO_LOCK | REPORTED | data(history=US.line(DURATION, 0) + "\n"))

# --- The minimum hold time ----------------------------------------------------------------------------

row("the rest of the minimum hold time remains",
    given=held_by(US),
    send=release(US, hold=DURATION + 1), reply=OK,
    then=lock(US.residue, 1) | REPORTED)

row("nothing remains if it has just ended",
    given=held_by(US),
    send=release(US, hold=DURATION), reply=OK,
    then=NO_LOCK | REPORTED)

row("it does not grow if the request is delayed",
    given=held_by(US),
    send=release(US, duration=SECOND, hold=DURATION), reply=OK,
    then=NO_LOCK | reported(US, SECOND))

row("it does not grow when the clock is set back",
    given=held_by(US.but(start=NOW + HOUR)),
    send=release(US.but(start=NOW + HOUR), duration=DURATION, hold=MINUTE), reply=OK,
    then=lock(US.but(start=NOW + HOUR).residue, MINUTE) | REPORTED)

# --- The lock was lost --------------------------------------------------------------------------------

for hold in 0, MINUTE:
    row(f"a missing key counts as a loss (minimum hold time {hold})",
        given=begun(US),
        send=release(US, duration=SECOND, hold=hold), reply=GONE,
        then=reported(US, SECOND) | data(losses=1))

row("it does not if the report had to be repeated",
    given=begun(US),
    send=release(US, again=True), reply=OK,
    then=REPORTED)

row("the key of another program remains",
    given=begun(US) | lock("4711"),
    send=release(US, again=True), reply=taken("4711"),
    then=REPORTED | data(losses=1))

row("a late report replaces the line without a report",
    given=held_by(LATER) | no_report(US),
    send=release(US), reply=taken(LATER),
    then=REPORTED | data(current=LATER, last_no_report="", losses=1))

row("a later run remains the last one, and its waiters are left alone",
    given=AFTER_LATER | waiting(ANN),
    send=release(US), reply=GONE,
    then=written(history=history(LATER.line(SECOND, 0), US.line(DURATION, 0)), runs=3, losses=1))

row("a late failure replaces an earlier one",
    given=begun(US) | data(last_failure=OTHER.line(5, 1)),
    send=release(US, status=3), reply=GONE,
    then=reported(US, DURATION, 3) | data(losses=1))

row("a late failure does not replace a later one",
    given=begun(US) | data(last_failure=LATER.line(5, 1)),
    send=release(US, status=3), reply=GONE,
    then=reported(US, DURATION, 3) | data(losses=1, last_failure=LATER.line(5, 1)))

row("--release records nothing if the lock was lost",
    given=begun(US),
    send=release(US, "if held", again=True), reply=GONE)

row("a run with the same start is not a later one",
    given=AFTER_LATER | data(last_start=US.start),
    send=release(US), reply=GONE,
    then=last_run(US, DURATION, 0) | data(last_success=NOW)
    | written(history=history(LATER.line(SECOND, 0), US.line(DURATION, 0)), runs=3, losses=1))

LONG = started("us", ago=2 * TTL)

row("a long run that --unlock has removed does not count as a crash",
    given=begun(LONG) | marked_unlocked(LONG) | data(fence=NOW),
    send=release(LONG), reply=GONE,
    then=reported(LONG, 2 * TTL) | data(losses=1))

# --- Repeated and late requests -----------------------------------------------------------------------

row("a copy of a release leaves the next holder alone",
    given=held_by(LATER) | data(history=history(US.line(DURATION, -1))),
    send=release(US), reply=OK)

row("a copy is recognized if the command was not started",
    given=begun(US) | data(current=US.ended),
    send=release(US, "not started"), reply=OK)

for again, answer in (False, GONE), (True, OK):
    row(f"a second --release succeeds only as a repetition ({again})",
        given=begun(US) | REPORTED,
        send=release(US, "if held", again=again), reply=answer)

    row(f"a report after 20 later runs is not stored (repetition: {again})",
        given=AFTER_LATER | data(history=lines(*TWENTY_LATER)),
        send=release(US, again=again), reply=answer)

row("it is stored if the record shows that it is missing",
    given=AFTER_LATER | data(history=lines(*TWENTY_LATER), last_no_report=US.line()),
    send=release(US), reply=GONE,
    then=written(history=lines(*TWENTY_LATER[1:], US.line(DURATION, 0)), last_no_report="", runs=3, losses=1))

row("it is also stored if the history still has its line without a report",
    given=AFTER_LATER | data(history=lines(*TWENTY_LATER[:19], US.line())),
    send=release(US), reply=GONE,
    then=written(history=lines(*TWENTY_LATER[:19], US.line(DURATION, 0)), runs=3, losses=1))
