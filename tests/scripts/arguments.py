"""The arguments that the program sends to the scripts for a command line, according to the manual pages."""

from functools import partial

from calls import (AGE, CLOCK, DURATION, FENCE, HOST, JOB_STARTS, NEW_TOKEN, RECORD, SCRIPT_ENDS, TICKET, UNUSED,
                   about, between, call, entry, job_ends, matching, of_other_host, outage, redis, row, sleep, tail,
                   value)
from stored import HOUR, MINUTE, SECOND

# The calls of a run without options. A row names the arguments that differ.
acquire = partial(call, "acquire", time=CLOCK, entry=entry(), ttl=MINUTE, purpose="skip", window=0, age=AGE,
                  attempts_max=0, head_start=0, known_fence=0, known_mark="", queue_number=0, queue_lease=30 * SECOND,
                  yields_to="listening", seen_pause_ids="")
cancel = partial(call, "cancel", time=CLOCK, entry=entry(), tombstone_ttl=0, is_skip="")
confirm = partial(call, "confirm", time=CLOCK, vote=value(), value=value(fence=FENCE + 11), ttl=MINUTE, window=0,
                  age=AGE, attempt=UNUSED, first_age=UNUSED)
release = partial(call, "release", time=CLOCK, value=value(), host=HOST, outcome="ended", duration=DURATION, status=0,
                  is_repeated="", min_hold=0, residue="", window=0, age=AGE, attempt=UNUSED, first_age=UNUSED)
restore = partial(call, "restore", time=CLOCK, value=value(), ttl=MINUTE, fence=FENCE + 1, window=0, attempt=UNUSED,
                  first_age=UNUSED, slots=1, is_late="")
CONSTANTS = {"status, list_max"}  # no command line changes them

HOLDERS = "table:{table:job}:holders"
OTHER, PAUSE = of_other_host("held", 5 * MINUTE), of_other_host("residue", HOUR, fence=0)
HELD = [f"SET table:job {OTHER} PX {5 * MINUTE}", f"HSET {RECORD} current {OTHER} last_start 1234"]
PAUSED = [f"ZADD {HOLDERS} {FENCE} {PAUSE}", f"HSET {RECORD} pauses 0123456789abcdef"]
TRIED_TWICE = [f"HSET {RECORD} attempts 2:AN_HOUR_AGO"]
ONCE = dict(window=6 * HOUR)
FIRST_ATTEMPT, THIRD_ATTEMPT = dict(ONCE, attempt=1, first_age=about(0)), dict(ONCE, attempt=3, first_age=about(HOUR))
RECONNECT = outage(0)  # a holder then renews the lock at once

# --- One server ---------------------------------------------------------------------------------------

row("a run reports its duration and status", "job COMMAND",
    acquire(), JOB_STARTS, sleep(0.2), job_ends(3), release(status=3))

row("a missing command is not started, and has no minimum hold", "--min-hold 10s job -- /dev/no-report",
    acquire(entry=entry(program="no-report")),
    release(value=value(program="no-report"), outcome="not started", duration=about(0), status=127))

row("the minimum hold counts from the acquisition", "-t 90s --min-hold 10m job COMMAND",
    acquire(entry=entry(ttl=90 * SECOND), ttl=10 * MINUTE),
    call("renew", our_value=value(ttl=90 * SECOND),
         ttl=between("the rest of 10m", lambda seen: (10 * MINUTE - seen.run_ms[1], 10 * MINUTE - 500))),
    job_ends(), release(value=value(ttl=90 * SECOND), min_hold=10 * MINUTE, residue=value("residue", 90 * SECOND)))

row("a shared holder restores its value", "-s -t 45s job COMMAND",
    acquire(entry=entry("s:l", 45 * SECOND), ttl=45 * SECOND), JOB_STARTS, redis(f"DEL {HOLDERS}"), RECONNECT,
    call("renew-shared", our_value=value("shared", 45 * SECOND), ttl=45 * SECOND),
    restore(value=value("shared", 45 * SECOND), ttl=45 * SECOND))

row("a slot holder restores the number of slots", "-S 4 job COMMAND",
    acquire(entry=entry("4:l")), JOB_STARTS, redis(f"DEL {HOLDERS}"), RECONNECT,
    call("renew-shared", our_value=value("slot1"), ttl=MINUTE), restore(value=value("slot1"), slots=4))

row("a failed attempt keeps the lock for at most a minute", "--once 6h --attempts 5 -t 2m job COMMAND",
    acquire(entry=entry(ttl=2 * MINUTE), ttl=2 * MINUTE, **ONCE, attempts_max=5),
    JOB_STARTS, redis("DEL table:job"), RECONNECT,
    restore(value=value(ttl=2 * MINUTE), ttl=2 * MINUTE, **THIRD_ATTEMPT), job_ends(7),
    release(value=value(ttl=2 * MINUTE), outcome="failed", status=7, min_hold=MINUTE,
            residue=value("residue", 2 * MINUTE), **THIRD_ATTEMPT),
    given=TRIED_TWICE)

row("a request without a reply gets a tombstone", "job COMMAND",
    acquire(), job_ends(), release(), cancel(tombstone_ttl=2 * MINUTE),
    lost="acquire")

row("a release without a reply is repeated", "job COMMAND",
    job_ends(), release(), release(is_repeated="again"),
    lost="release")

# --- Waiters ------------------------------------------------------------------------------------------

IN_PAUSE = dict(purpose="wait", seen_pause_ids="0123456789abcdef")
BEHIND_OTHER = dict(purpose="wait", known_fence=FENCE, known_mark=1234)

row("a run belongs to the time of its start, however long it waits", "--once 6h -w 4h job COMMAND",
    acquire(purpose="try", **ONCE), acquire(**IN_PAUSE, **ONCE), redis(f"DEL {HOLDERS}"), RECONNECT,
    acquire(**IN_PAUSE, **ONCE, queue_number=TICKET + 1,
            head_start=between("0.4 s and a tenth of the TTL, up to 3 s", lambda _: (2000, 3000))),
    job_ends(), release(outcome="succeeded", **FIRST_ATTEMPT),
    given=PAUSED)

row("after an outage, a waiter names its position and the holder", "-w 1h job COMMAND",
    acquire(purpose="try"), acquire(**BEHIND_OTHER), RECONNECT,
    acquire(**BEHIND_OTHER, queue_number=TICKET + 1, head_start=between("about 0.4 s", lambda _: (300, 500))),
    given=HELD)

row("a waiter that polls counts as alive for 5 seconds", "-w 1h -S 4 job COMMAND",
    acquire(entry=entry("4:l"), purpose="try"), acquire(entry=entry("4:l"), **IN_PAUSE),
    acquire(entry=entry("4:p"), **IN_PAUSE, queue_lease=5 * SECOND),
    given=[*PAUSED, "ACL SETUSER default -subscribe"])

row("a wait that times out is a skipped run", "-w 2s -s job COMMAND",
    cancel(entry=entry("s:l"), is_skip="skip"),
    given=HELD)

# --- A quorum, whose other servers have a larger fencing token ----------------------------------------

UP, DOWN = True, False
REJOIN = dict(purpose="rejoin", yields_to="")
SHORT = dict(entry=entry(ttl=4 * SECOND), ttl=4 * SECOND)
SHORT_VOTE, SHORT_VALUE = value(ttl=4 * SECOND), value(ttl=4 * SECOND, fence=FENCE + 11)

row("a run confirms the largest fencing token", "job COMMAND",
    acquire(purpose="vote"), confirm(), job_ends(), release(value=value(fence=FENCE + 11)),
    others=[UP, DOWN])

row("a success after the lease is verified", "--once 6h --attempts 5 -w 4h -t 4s -k 100ms job COMMAND",
    acquire(**SHORT, purpose="vote", **ONCE, attempts_max=5),
    confirm(vote=SHORT_VOTE, value=SHORT_VALUE, ttl=4 * SECOND, **THIRD_ATTEMPT), JOB_STARTS, outage(4), job_ends(),
    restore(value=SHORT_VALUE, ttl=4 * SECOND, fence=FENCE + 11, **THIRD_ATTEMPT, is_late="late"),
    release(value=SHORT_VALUE, outcome="succeeded", is_repeated="again", **THIRD_ATTEMPT),
    given=TRIED_TWICE, others=[UP, DOWN])

row("--once and --attempts do not keep a running job from a server", "--once 6h --attempts 5 job COMMAND",
    acquire(purpose="vote", **ONCE, attempts_max=5), JOB_STARTS, redis("DEL table:job"),
    acquire(**REJOIN), confirm(**FIRST_ATTEMPT), redis("DEL table:job"), RECONNECT,
    restore(value=value(fence=FENCE + 11), fence=FENCE + 11, **FIRST_ATTEMPT),
    given=["SET table:job of-another-program"], others=[UP, UP])

row("a holder returns to a server on which its key has expired and another run has voted", "-t 4s -k 100ms job COMMAND",
    acquire(**SHORT, purpose="vote"), confirm(vote=SHORT_VOTE, value=SHORT_VALUE, ttl=4 * SECOND),
    JOB_STARTS, outage(4), redis("DEL table:job"), redis(f"HINCRBY {RECORD} fence 1"), acquire(**SHORT, **REJOIN),
    others=[UP, UP])

# --- Scripts ------------------------------------------------------------------------------------------

row("--attach names the script, whose status is unknown", "-t 20s --attach=SCRIPT job",
    acquire(entry=entry(ttl=20 * SECOND, program="cat"), ttl=20 * SECOND),
    call("renew", our_value=value(ttl=20 * SECOND, program="cat"), ttl=20 * SECOND),
    SCRIPT_ENDS, release(value=value(ttl=20 * SECOND, program="cat"), status=-1))

row("--extend uses the TTL of --acquire", f"--extend job {OTHER}", call("renew", our_value=OTHER, ttl=5 * MINUTE))

row("--release records a run only if the lock is held", f"--release job {OTHER}",
    release(value=OTHER, host="web-2", outcome="if held", duration=-1, status=-1, age=UNUSED))

row("--check asks for a token", f"--check job {OTHER}", call("check", time=CLOCK, wanted_value=OTHER, wanted_fence=0))

row("--check in a job asks for its fencing token",
    "REDISLOCK_NAME=job REDISLOCK_LOCK_KEY=table:job REDISLOCK_FENCE=77 --check",
    call("check", time=CLOCK, wanted_value="", wanted_fence=77))

# --- Administrators -----------------------------------------------------------------------------------

row("--status lists 100 holders and waiters", "--status job", call("status", time=CLOCK, list_max=100))

for text, ms in ("2h", 2 * HOUR), ("90s", 90 * SECOND):
    row(f"--pause {text} names the administrator", f"--pause {text} job",
        call("pause", time=CLOCK, request_token=NEW_TOKEN, duration=ms, administrator=matching(tail(ms, "--pause"))))

row("--resume names the pause", "--resume job", call("resume", time=CLOCK, seen_pause=PAUSE), given=PAUSED)

row("--resume without a pause names none", "--resume job", call("resume", time=CLOCK, seen_pause=""))

row("--unlock names the holder", "--unlock --force job",
    call("unlock", client_time=CLOCK, done_host="", rest=OTHER),
    given=HELD)

row("--unlock --done names this host", "--unlock --done job", call("unlock", client_time=CLOCK, done_host=HOST))

row("--reset tests the server, and then names the success and the attempts", "--reset job",
    call("reset", time=CLOCK, seen_request_time="", seen_attempts=""),
    call("reset", time=CLOCK, seen_request_time=5678, seen_attempts="2:4567"),
    given=[f"HSET {RECORD} once_request 5678 attempts 2:4567"])

row("--forget first only checks, and then names the last fencing token", "--forget job",
    call("forget", time=CLOCK, seen_fence=""), call("forget", time=CLOCK, seen_fence=FENCE))
