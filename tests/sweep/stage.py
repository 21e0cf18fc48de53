"""The sites, proxies and runs of one case. Only the tested run goes through the proxies."""

import asyncio
import functools
import shutil
import tempfile
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any

from program import Program, Run
from proxy import Proxy, Request
from server import PASSWORD, USER, Server
from sites import Site

NAME = "nightly"
CHANNEL = f"lock:{{lock:{NAME}}}:holders"
TTL_S = 15
TESTED = "tested"  # the host of the tested run
ADMIN = "admin"  # this host does not wait for servers that are down


class Stage:
    def __init__(self, program: Program, sites: list[Site], folder: Path) -> None:
        self.program = program
        self.sites = sites
        self.proxies = [Proxy(program, functools.partial(self._on_request, index)) for index in range(len(sites))]
        self.runs: dict[str, Run] = {}  # by host
        self.fences: list[int] = []  # in the order in which the jobs have started
        self.has_overlap = False
        self.allows_faults = True
        self.snapshots: dict[Site, bytes] = {}
        self.server_is_down = asyncio.Event()
        # Gets the index of a site, the name of a script or moment, and the request. Returns true if it has a fault.
        self.inject: Callable[[int, str, Request | None], bool] = lambda index, name, request: False
        self._names = Path(tempfile.mkdtemp(dir=folder))
        self._tasks: list[asyncio.Task[None]] = []

    @property
    def primaries(self) -> list[Server]:
        return [site.primary for site in self.sites if site.primary.is_running]

    def _route(self, index: int, is_tested: bool) -> Callable[[Server], str]:
        return self.proxies[index].route if is_tested else lambda server: server.address

    @staticmethod
    def _host_name(index: int, is_tested: bool) -> str:
        return f"{'proxy' if is_tested else 'redis'}-{index}.test"

    def publish_addresses(self) -> None:
        """Makes the host names lead to the present primaries; see names.c."""
        new = self._names / "new"
        for index, site in enumerate(self.sites):
            for server in site.servers:
                self.proxies[index].route(server)
            for is_tested in (False, True):
                new.symlink_to(self._route(index, is_tested)(site.primary))
                new.replace(self._names / self._host_name(index, is_tested))

    def _start(self, host: str, options: str, on_job: Callable[[Run], None] | None) -> Run:
        words = [str(self.program.path), "--user", USER]
        for index, site in enumerate(self.sites):
            if host != ADMIN or site.primary.is_running:
                words += ["-u", site.url(self._host_name(index, host == TESTED), self._route(index, host == TESTED))]
        environment = {
            "LD_PRELOAD": str(self.program.library),
            "SWEEP_NAMES": str(self._names),
            "SWEEP_HOST": host,
            "REDISCLI_AUTH": PASSWORD,
            "REDISLOCK_CONFIG": "/dev/null",
            "REDISLOCK_TTL": str(TTL_S),
            "REDISLOCK_KILL_AFTER": "500ms",
        }
        if host in self.runs:
            self.runs.pop(host).close()
        self.runs[host] = Run([*words, *options.split(), NAME], environment, on_job)
        return self.runs[host]

    async def start(self, host: str, options: str = "") -> Run:
        """Starts a run, and returns when its job runs, when it waits, or when it has ended."""
        run = self._start(host, options, self._on_job)
        await run.until("job", "waiting")
        return run

    async def run(self, host: str, options: str = "") -> int:
        """Makes a whole run with a job that succeeds at once, and returns its exit status."""
        return await self._start(host, options, self._on_job).finish()

    async def administer(self, host: str, options: str) -> Run:
        run = self._start(host, options, None)
        await run.finish()
        return run

    async def until_holders_listen(self) -> None:
        """Waits until every run with a job has subscribed on every server that works."""
        for server in self.primaries:
            while int((await server.ask(f"PUBSUB NUMSUB {CHANNEL}"))[1]) < self._count_jobs():
                await asyncio.sleep(0.2)

    def _count_jobs(self) -> int:
        return sum(run.job_is_running for run in self.runs.values())

    async def ask_all(self, words: str) -> None:
        await asyncio.gather(*(server.ask(words) for server in self.primaries))

    def phase(self) -> str:
        """Returns how far the tested run is."""
        tested, other = self.runs[TESTED], self.runs.get("other")
        if "job" in tested.events:
            return "job" if tested.job_is_running else "end"
        if other and other.job_is_running:
            return "queue" if "waiting" in tested.events else "arrival"
        return "turn" if "waiting" in tested.events else "start"

    def _on_job(self, run: Run) -> None:
        self.fences.append(run.fence)
        others = [other for other in self.runs.values() if other is not run and other.job_is_running]
        self.has_overlap |= any(not (run.is_shared and other.is_shared) for other in others)

    def _on_request(self, index: int, request: Request) -> None:
        proxy, link = self.proxies[index], request.link

        async def reply_after_late_requests(data: bytes) -> None:
            parts = [data]
            link.on_reply = parts.append
            await proxy.deliver(proxy.late)
            link.on_reply = link.reply
            link.reply(b"".join(parts))

        if not self.inject(index, request.script, request):
            if proxy.late:
                link.on_reply = lambda data: self.spawn(reply_after_late_requests(data))
            request.forward()

    async def moment(self, name: str) -> None:
        """Marks a time between two requests. If it gets a fault, the runs have some time to react."""
        if any([self.inject(index, name, None) for index in range(len(self.sites))]):
            await self.recover()

    async def recover(self) -> None:
        """If there were faults, waits until they are over and the runs have had some time to react."""
        if self._tasks:
            await self.settle()
            await asyncio.sleep(1.5)
            await self.settle()  # the second fault of a pair must happen in the phase in which it began

    async def end_faults(self) -> None:
        """Drops a fault whose turn has not come yet, and waits until the others are over."""
        self.allows_faults = False
        await self.recover()

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        self._tasks.append(asyncio.create_task(work))

    async def settle(self) -> None:
        """Waits until the faults so far are over."""
        for task in self._tasks:
            await task

    def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        for part in (*self.runs.values(), *self.proxies):
            part.close()
        shutil.rmtree(self._names)
