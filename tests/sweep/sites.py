"""A site is all that one URL stands for: one server, or a primary and its replica with Sentinel or in a cluster."""

import signal
import subprocess
from collections.abc import Callable, Iterable
from pathlib import Path

from server import CLUSTER_PORT, PORT, SETTINGS, Server

TOOLS = Path(__file__).resolve().parents[1] / "tools"


class Site:
    """One server. For a failover it gets a replica, which takes over its host name, as in a managed service."""

    settings = [*SETTINGS, "hz 2"]

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.primary = Server(folder, self.settings)
        self.replica: Server | None = None
        self.servers = [self.primary]
        self.is_reusable = True

    def url(self, name: str, route: Callable[[Server], str]) -> str:
        """`name` leads to the primary, and `route` returns the address at which a run reaches a server."""
        return f"redis://{name}:{PORT}"

    async def reset(self, scripts: Iterable[bytes]) -> None:
        """Makes the site ready for a case: running, without data, and with the scripts in its cache."""
        if not self.primary.is_running:
            await self.start()
        await self.primary.ask("FLUSHALL")
        if not self.primary.has_scripts:
            for script in scripts:
                await self.primary.ask("SCRIPT LOAD", script)
            self.primary.has_scripts = True

    async def start(self) -> None:
        await self.primary.start()

    async def restart(self, snapshot: bytes) -> None:
        await self.primary.start(snapshot)

    async def add_replica(self) -> None:
        if self.replica is None:
            self.replica = Server(self.folder, self.settings)
            self.servers.append(self.replica)
            await self.replica.start()
            await self._follow(self.replica)
        await self.replica.wait_for("master_link_status:up", "INFO replication")
        await self.primary.ask("INCR replicated")
        await self.primary.wait_for("1", "WAIT 1 100")

    async def freeze(self) -> None:
        self.primary.send(signal.SIGSTOP)

    async def fail_over(self) -> None:
        replica, self.replica = self.replica, None
        assert replica is not None
        await self._promote(replica)
        self.primary = replica

    async def _follow(self, replica: Server) -> None:
        await replica.ask(f"REPLICAOF {self.primary.address} {PORT}")

    async def _promote(self, replica: Server) -> None:
        await replica.ask("REPLICAOF NO ONE")

    def close(self) -> None:
        for server in self.servers:
            server.close()


class SentinelSite(Site):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        monitor = [f"sentinel monitor main {self.primary.address} {PORT} 1", "sentinel announce-ip {address}"]
        self.sentinel = Server(folder, monitor, "--sentinel")
        self.servers.append(self.sentinel)

    def url(self, name: str, route: Callable[[Server], str]) -> str:
        return f"redis+sentinel://{route(self.sentinel)}:{PORT}/main"

    async def start(self) -> None:
        await self.primary.start()
        await self.add_replica()
        await self.sentinel.start()
        await self.sentinel.wait_for("'master-link-status', 'ok'", "SENTINEL REPLICAS main")

    async def _promote(self, replica: Server) -> None:
        await self.sentinel.wait_for("OK", "SENTINEL FAILOVER main")
        await self.sentinel.wait_for(f"'{replica.address}'", "SENTINEL GET-MASTER-ADDR-BY-NAME main")


class ClusterSite(Site):
    settings = [*SETTINGS, "cluster-enabled yes", f"cluster-port {CLUSTER_PORT}", "cluster-announce-ip {address}",
                "bind-source-addr {address}", "protected-mode no", "cluster-node-timeout 60000",
                *subprocess.check_output([TOOLS / "cluster-settings"], text=True).splitlines()]

    def url(self, name: str, route: Callable[[Server], str]) -> str:
        return "redis+cluster://" + ",".join(f"{route(server)}:{PORT}" for server in self.servers)

    async def start(self) -> None:
        await self.primary.start()
        await self.primary.ask("CLUSTER ADDSLOTSRANGE 0 16383")
        await self.add_replica()

    async def restart(self, snapshot: bytes) -> None:
        await super().restart(snapshot)
        await self.primary.wait_for("cluster_state:ok", "CLUSTER INFO")

    async def freeze(self) -> None:
        """Lasts until the replica has dropped its link. Otherwise the primary would first read of the failover."""
        assert self.replica is not None
        await super().freeze()
        await self.replica.ask("CONFIG SET cluster-node-timeout 300")
        await self.replica.wait_for("fail?", "CLUSTER NODES")

    async def _follow(self, replica: Server) -> None:
        await self.primary.ask("CLUSTER SET-CONFIG-EPOCH 1")
        await replica.ask(f"CLUSTER MEET {self.primary.address} {PORT} {CLUSTER_PORT}")
        await replica.wait_for("OK", f"CLUSTER REPLICATE {await self.primary.ask('CLUSTER MYID')}")
        for server in self.servers:
            await server.wait_for("cluster_state:ok", "CLUSTER INFO")

    async def _promote(self, replica: Server) -> None:
        await replica.ask("CLUSTER FAILOVER TAKEOVER")
        await replica.wait_for("cluster_state:ok", "CLUSTER INFO")


class Pool:
    """Lends each site to one case at a time. Starting a server costs more than the rest of a case."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._idle: dict[type[Site], list[Site]] = {}

    def take(self, kind: type[Site]) -> Site:
        idle = self._idle.setdefault(kind, [])
        return idle.pop() if idle else kind(self.folder)

    def give_back(self, site: Site) -> None:
        if site.is_reusable:
            self._idle[type(site)].append(site)
        else:
            site.close()

    def close(self) -> None:
        for idle in self._idle.values():
            while idle:
                idle.pop().close()
