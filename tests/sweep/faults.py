"""The faults. A fault of a request decides what happens to this request. An event takes place before a request arrives,
or at a moment between two requests."""

import asyncio
import math
import signal
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from proxy import SECOND_NETWORK, Period, Proxy, Request
from sites import Site
from stage import NAME, TESTED, TTL_S, Stage

SHORT_S = 1.0
EARLIER = "earlier"  # the host that holds the lock in a snapshot
EARLIER_TTL_S = 3

# --- Faults of a request ---


def drop(proxy: Proxy, request: Request) -> None:
    """The request is lost, and its connection stays silent."""
    request.link.on_reply = lambda data: None


def drop_reply(proxy: Proxy, request: Request) -> None:
    """The server runs the request, but the reply is lost."""
    drop(proxy, request)
    request.forward()


def late(proxy: Proxy, request: Request) -> None:
    """The request arrives after the next one."""
    drop(proxy, request)
    proxy.late.append(request)


def last(proxy: Proxy, request: Request) -> None:
    """The request arrives when the runs have ended."""
    drop(proxy, request)
    proxy.last.append(request)


def reset_reply(proxy: Proxy, request: Request) -> None:
    """The server runs the request, and the connection is reset instead of the reply."""
    request.link.on_reply = lambda data: request.link.reset()
    request.forward()


def noscript(proxy: Proxy, request: Request) -> None:
    """The script is not in the server's cache."""
    if request.call[0] == b"EVALSHA":
        request.call[1] = b"0" * 40
    request.forward()


def refuse(error: bytes) -> Callable[[Proxy, Request], None]:
    def fault(proxy: Proxy, request: Request) -> None:
        """For a second, the server answers all scripts with this error."""
        proxy.error, proxy.refuses_scripts = error, Period(SHORT_S)
        request.forward()

    return fault


REQUEST_FAULTS = {
    "drop": drop,
    "drop-reply": drop_reply,
    "late": late,
    "last": last,
    "reset-reply": reset_reply,
    "noscript": noscript,
    "loading": refuse(b"LOADING Redis is loading the dataset in memory"),
    "readonly": refuse(b"READONLY You can't write against a read only replica."),
    "noauth": refuse(b"NOAUTH Authentication required."),
}

# --- Events ---


@dataclass
class Target:
    stage: Stage
    site: Site
    proxy: Proxy


async def reset(target: Target) -> None:
    """The connections of the run are reset."""
    target.proxy.reset_links()


async def outage(target: Target) -> None:
    """For a second, the run cannot reach the site."""
    target.proxy.outage = Period(SHORT_S)
    target.proxy.reset_links()


async def password(target: Target) -> None:
    """The connections are reset, and for a second the server refuses the password."""
    target.proxy.refuses_logins = Period(SHORT_S)
    target.proxy.reset_links()


async def expired_login(target: Target) -> None:
    """The server refuses all further logins, but existing connections stay valid."""
    target.proxy.refuses_logins = Period(math.inf)


async def address(target: Target) -> None:
    """The host name gets a new address, and the old one stops working."""
    target.proxy.close()
    target.proxy.network = SECOND_NETWORK
    target.stage.publish_addresses()


async def term(target: Target) -> None:
    """The run receives TERM."""
    target.stage.runs[TESTED].process.send(signal.SIGTERM)


async def evict(target: Target) -> None:
    """The server deletes the key of an exclusive lock, but keeps the record."""
    await target.site.primary.ask(f"DEL lock:{NAME}")


async def down(target: Target) -> None:
    """The server is killed, and does not return."""
    await target.site.primary.kill()
    target.stage.server_is_down.set()


async def restart_from(target: Target, data: bytes, seconds: float = SHORT_S) -> None:
    await down(target)
    await asyncio.sleep(seconds)
    await target.site.restart(data)


async def restart(target: Target) -> None:
    """The server restarts with all its data."""
    await restart_from(target, await target.site.primary.shut_down())


async def long_restart(target: Target) -> None:
    """The server restarts with all its data, which takes longer than the TTL."""
    await restart_from(target, await target.site.primary.shut_down(), TTL_S + 1)


async def wipe(target: Target) -> None:
    """The server is killed, and restarts without data."""
    await restart_from(target, b"")


async def snapshot(target: Target) -> None:
    """The server is killed, and restarts from an old snapshot in which an earlier run holds the lock."""
    await restart_from(target, target.stage.snapshots[target.site])


async def promote_replica(target: Target) -> None:
    await asyncio.sleep(SHORT_S / 2)
    await target.site.fail_over()
    target.stage.publish_addresses()


async def failover(target: Target) -> None:
    """The primary is killed, and a replica with all data replaces it."""
    await down(target)
    await promote_replica(target)


async def empty_failover(target: Target) -> None:
    """The primary is killed, and a replica that has not received the lock replaces it."""
    replica = target.site.replica
    assert replica is not None
    await down(target)
    await replica.wait_for("master_link_status:down", "INFO replication")
    await replica.ask("CONFIG SET replica-read-only no")
    await replica.ask("FLUSHALL")
    await replica.ask("CONFIG SET replica-read-only yes")
    await promote_replica(target)


async def frozen_failover(target: Target) -> None:
    """The primary freezes and is replaced. It continues, still as a primary, when the run next sends something."""
    old = target.site.primary
    await target.site.freeze()
    await promote_replica(target)
    target.proxy.on_forward = lambda: old.send(signal.SIGCONT)


EVENTS: dict[str, Callable[[Target], Awaitable[None]]] = {
    event.__name__.replace("_", "-"): event
    for event in (reset, outage, password, expired_login, address, term, evict, down, restart, long_restart, wipe,
                  snapshot, failover, empty_failover, frozen_failover)
}
FAULTS = [*REQUEST_FAULTS, *EVENTS]
ONLY_FOR_SCRIPTS = set(REQUEST_FAULTS) - {"drop", "drop-reply", "reset-reply"}
FAILOVERS = {"failover", "empty-failover", "frozen-failover"}
LOSE_RECORD = {"wipe", "snapshot", "empty-failover"}
LOSE_LOCK = {"evict", *LOSE_RECORD}


async def prepare(fault: str, stage: Stage, sites: list[Site]) -> None:
    """Creates what a fault needs, before the scenario starts."""
    if fault in FAILOVERS:
        for site in sites:
            site.is_reusable = False
            await site.add_replica()
    if fault == "snapshot":
        earlier = await stage.start(EARLIER, f"-t {EARLIER_TTL_S}")
        for site in sites:
            stage.snapshots[site] = await site.primary.save()
        await earlier.finish()
