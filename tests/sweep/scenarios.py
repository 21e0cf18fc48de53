"""The scenarios. Each one states the main facts of its result without a fault; see result.py."""

import asyncio
import signal
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, field

from faults import EARLIER_TTL_S, FAULTS, LOSE_LOCK, LOSE_RECORD
from stage import ADMIN, NAME, TESTED, TTL_S, Stage

WAIT = "-w 40s"
ONCE = "--once 1h"
BRIEFLY_ONCE = "--once 40s"  # a failed run keeps the lock for a tenth of this
RAN, FAILED, HELD, NO_JOB = "ran, exit 0", "ran, exit 1", "exit 75", "exit 0"


@dataclass
class Scenario:
    play: Callable[[Stage, str], Awaitable[None]]
    options: str
    expected: dict[str, object]
    next_options: str = ""  # for the run that follows when all faults are over
    seconds: float = 0  # the time that the scenario spends waiting
    needs: str = ""  # an option that older versions do not have
    faults: Collection[str] = field(default_factory=lambda: set(FAULTS) - {"long-restart"})
    points: Collection[str] = ()  # if given, only these get faults
    layouts: Collection[str] = ()
    has_past: bool = True  # see past.py

    @property
    def past_options(self) -> str:
        return ONCE if "--once" in self.next_options else "-s" if "-s" in self.options.split() else ""


async def alone(stage: Stage, options: str) -> None:
    tested = await stage.start(TESTED, options)
    await stage.moment("job")
    await tested.finish()


async def between_renewals(stage: Stage, options: str) -> None:
    """No renewal is due between the fault and the release."""
    tested = await stage.start(TESTED, options)
    await stage.until_holders_listen()
    await stage.moment("job")
    await tested.finish()


async def renewal(stage: Stage, options: str) -> None:
    tested = await stage.start(TESTED, options)
    await stage.moment("job")
    await tested.until("extended", times=2)  # before and after it has subscribed
    await stage.run("other")
    await stage.recover()
    await tested.finish()


async def while_held(stage: Stage, options: str) -> None:
    other = await stage.start("other")
    await stage.run(TESTED, options)
    await other.finish()


async def after_other(stage: Stage, options: str) -> None:
    await stage.run("other", options)
    await stage.run(TESTED, options)


async def behind_other(stage: Stage, options: str) -> None:
    other = await stage.start("other", options)
    tested = await stage.start(TESTED, options)
    await stage.moment("queue")
    await asyncio.gather(other.finish(), tested.finish())


async def before_other(stage: Stage, options: str, job_status: int = 0) -> None:
    tested = await stage.start(TESTED, options)
    await tested.until("job")
    other = await stage.start("other", options)
    await stage.moment("job")
    await asyncio.gather(tested.finish(job_status), other.finish())


async def failing_before_other(stage: Stage, options: str) -> None:
    await before_other(stage, options, job_status=1)


async def behind_silent_holder(stage: Stage, options: str) -> None:
    """The holder cannot restore its lock for a while, so only the waiter can prevent an overlap."""
    other = await stage.start("other", options)
    other.process.send(signal.SIGSTOP)
    tested = await stage.start(TESTED, options)
    await stage.moment("queue")
    await asyncio.sleep(EARLIER_TTL_S)
    other.process.send(signal.SIGCONT)
    await other.until("extended")
    await asyncio.gather(other.finish(), tested.finish())


async def newcomer(stage: Stage, options: str) -> None:
    """Another run starts while the server is down."""
    tested = await stage.start(TESTED, options)
    moment = asyncio.create_task(stage.moment("job"))
    moment.add_done_callback(lambda task: stage.server_is_down.set())  # without a fault
    await stage.server_is_down.wait()
    await stage.run("other")
    await moment
    await tested.finish()


async def woken(stage: Stage, options: str) -> None:
    """The holder must listen again after the faults, so that a new run can wake it after a flush. A later fault would
    disconnect it, and then the faster of the two runs gets the lock."""
    tested = await stage.start(TESTED, options)
    await stage.until_holders_listen()
    await stage.moment("job")
    await tested.until("extended", times=tested.events.count("extended") + 1)  # meets the second fault of a pair
    await stage.end_faults()
    await stage.until_holders_listen()
    await stage.ask_all("FLUSHALL")
    await stage.run("other")
    await tested.until("extended", times=tested.events.count("extended") + 1)
    await tested.finish()
    tested.lines = [line for line in tested.lines if "has been restored" not in line]  # a quorum does not print this


async def woken_with_partner(stage: Stage, options: str) -> None:
    partner = await stage.start("partner", options)
    await woken(stage, options)
    await partner.finish()


async def waking(stage: Stage, options: str) -> None:
    """The tested run arrives when the key of a listening holder is missing."""
    other = await stage.start("other")
    await stage.until_holders_listen()
    await stage.ask_all(f"DEL lock:{NAME}")
    await stage.run(TESTED, options)
    await other.until("extended", times=other.events.count("extended") + 1)
    await other.finish()


async def after_unlock(stage: Stage, options: str) -> None:
    other = await stage.start("other")
    await stage.until_holders_listen()
    await stage.administer(ADMIN, "--unlock --force")
    await stage.run(TESTED, options)
    await other.finish()


async def resetting(stage: Stage, options: str) -> None:
    """The administrator repeats the command only if it has reported a failure."""
    await stage.run("other", ONCE)
    tested = await stage.administer(TESTED, options)
    if await tested.process.status() != 0:
        await stage.settle()
        await asyncio.sleep(EARLIER_TTL_S)
        await stage.administer(ADMIN, options)


async def rolling_restart(stage: Stage, options: str) -> None:
    """All servers lose their data in turn, between two regular renewals."""
    tested = await stage.start(TESTED, options)
    for site in stage.sites:
        await site.primary.kill()
        await site.restart(b"")
        await stage.run("other")
        await asyncio.sleep(2)
    await tested.finish()


async def pausing(stage: Stage, options: str) -> None:
    other = await stage.start("other")
    await stage.administer(TESTED, options)
    await other.finish()


async def resuming(stage: Stage, options: str) -> None:
    await stage.administer(ADMIN, "--pause 1h")
    await stage.administer(TESTED, options)


async def behind_pause(stage: Stage, options: str) -> None:
    await stage.administer(ADMIN, "--pause 1h")
    tested = await stage.start(TESTED, options)
    await stage.moment("queue")
    stage.has_overlap |= tested.job_is_running
    await stage.settle()
    await stage.administer(ADMIN, "--resume")
    await tested.finish()


async def paused_while_running(stage: Stage, options: str) -> None:
    tested = await stage.start(TESTED, options)
    await stage.administer(ADMIN, "--pause 1h")
    await stage.moment("job")
    await tested.until("extended")
    await tested.finish()


ALL_SERVERS_UP = ["one", "1of3", "2of3", "sentinel", "cluster"]
RENEWAL_S = TTL_S / 3
RESTORED = {"tested": RAN, "other": HELD, "next": RAN, "past": False}
SCENARIOS = {
    "plain": Scenario(alone, "", {"tested": RAN, "next": RAN, "history": "tested 0"}),
    "renewal": Scenario(renewal, "", {"tested": RAN, "other": HELD, "next": RAN}, seconds=1 + RENEWAL_S),
    "held": Scenario(while_held, "", {"tested": HELD, "other": RAN, "next": RAN, "skips": 1}),
    "wait": Scenario(behind_other, WAIT, {"tested": RAN, "other": RAN, "next": RAN, "history": "tested 0, other 0"}),
    "wait-in-vain": Scenario(while_held, "-w 1s", {"tested": HELD, "other": RAN, "next": RAN, "skips": 1},
                             points=["cancel1"]),
    "shared": Scenario(alone, "-s", {"tested": RAN, "next": RAN}),
    "min-hold": Scenario(alone, "--min-hold 1h", {"tested": RAN, "next": HELD}),
    "once": Scenario(alone, ONCE, {"tested": RAN, "next": NO_JOB, "hosts": "tested"}, ONCE),
    "once-long": Scenario(between_renewals, f"{ONCE} -t 60", {"tested": RAN, "next": NO_JOB}, ONCE, seconds=1,
                          faults={"frozen-failover"}, points=["job"], layouts=["one", "sentinel", "cluster"]),
    "first-run": Scenario(alone, ONCE, {"tested": RAN, "next": NO_JOB, "hosts": "tested", "past": False}, ONCE,
                          faults=set(FAULTS) - {"long-restart", "snapshot"}, layouts=["one", "1of2"], has_past=False),
    "once-done": Scenario(after_other, ONCE, {"tested": NO_JOB, "other": RAN, "next": NO_JOB}, ONCE),
    "once-wait": Scenario(behind_other, f"{ONCE} {WAIT}",
                          {"tested": NO_JOB, "other": RAN, "next": NO_JOB, "hosts": "other, tested"}, ONCE),
    "once-report": Scenario(before_other, f"{BRIEFLY_ONCE} {WAIT}", {"tested": RAN, "other": NO_JOB, "next": NO_JOB},
                            ONCE, faults=FAULTS, points=["job", "release1"]),
    "silent-holder": Scenario(behind_silent_holder, WAIT, {"tested": RAN, "other": RAN, "next": RAN},
                              seconds=RENEWAL_S, faults=LOSE_LOCK, points=["acquire2", "queue"]),
    "newcomer": Scenario(newcomer, "", {"tested": RAN, "other": HELD, "next": RAN}, faults=LOSE_RECORD, points=["job"]),
    "woken": Scenario(woken, "", RESTORED, seconds=1 + 2 * RENEWAL_S, faults=set(FAULTS) - {"term"}, points=["job"]),
    "woken-shared": Scenario(woken_with_partner, "-s", {**RESTORED, "partner": RAN}, seconds=1 + 2 * RENEWAL_S,
                             faults=set(FAULTS) - {"term", "snapshot"}, points=["job"]),
    "waking": Scenario(waking, "", {"tested": HELD, "other": RAN, "next": RAN}, seconds=1 + RENEWAL_S,
                       points=["acquire1", "acquire2"]),
    "unlocked": Scenario(after_unlock, "", {"tested": RAN, "other": "ran, exit 79", "next": RAN, "losses": 1},
                         faults=(), layouts=ALL_SERVERS_UP),
    "rolling-restart": Scenario(rolling_restart, "-t 60", {"tested": RAN, "other": HELD, "next": RAN, "past": False},
                                seconds=6, faults=(), layouts=["1of3"]),
    "takeover": Scenario(failing_before_other, f"{BRIEFLY_ONCE} {WAIT} --attempts 2",
                         {"tested": FAILED, "other": RAN, "next": NO_JOB, "history": "other 0, tested 1"}, ONCE,
                         seconds=4, needs="--attempts"),
    "last-attempt": Scenario(failing_before_other, f"{ONCE} {WAIT} --attempts 1",
                             {"tested": FAILED, "other": HELD, "next": HELD, "history": "tested 1"},
                             f"{ONCE} {WAIT} --attempts 1", needs="--attempts"),
    "pause": Scenario(pausing, "--pause 1h", {"tested": NO_JOB, "other": RAN, "next": HELD}, needs="--pause",
                      layouts=ALL_SERVERS_UP),
    "resume": Scenario(resuming, "--resume", {"tested": NO_JOB, "next": RAN}, needs="--pause", layouts=ALL_SERVERS_UP),
    "reset": Scenario(resetting, "--reset", {"tested": NO_JOB, "other": RAN, "next": RAN}, ONCE, needs="--reset",
                      layouts=["one", "2of3", "sentinel", "cluster"]),
    "paused-waiter": Scenario(behind_pause, WAIT, {"tested": RAN, "next": RAN}, needs="--pause",
                              points=["acquire2", "queue"]),
    "paused-holder": Scenario(paused_while_running, "", {"tested": RAN, "next": HELD, "history": "tested 0"},
                              seconds=RENEWAL_S, needs="--pause", points=["job", "release1"]),
}
