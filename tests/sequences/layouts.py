"""The servers. All sequences share them, each with a name of its own."""

import asyncio
import itertools
import math
from collections import deque
from pathlib import Path

from program import Program
from proxy import Period, Proxy
from server import CLUSTER_PORT, NETWORK, PORT, SETTINGS, Server
from sites import ClusterSite

LAYOUTS = ["one", "quorum", "cluster"]
MANY_CLIENTS = ["maxclients 2000"]
CLUSTER_SLOTS = ["0 5460", "5461 10922", "10923 16383"]
NOWHERE = "127.100."  # instead of NETWORK; nothing listens there
MOST_ROUTES = 150
_free_networks = deque(f"127.{104 + number}." for number in range(MOST_ROUTES))


class Servers:
    def __init__(self, folder: Path) -> None:
        self.independent = [Server(folder, SETTINGS + MANY_CLIENTS) for _ in range(3)]
        self.nodes = [Server(folder, ClusterSite.settings + MANY_CLIENTS) for _ in CLUSTER_SLOTS]

    async def start(self) -> None:
        await asyncio.gather(*(server.start() for server in self.independent + self.nodes))
        for epoch, (node, slots) in enumerate(zip(self.nodes, CLUSTER_SLOTS), 1):
            await node.ask(f"CLUSTER ADDSLOTSRANGE {slots}")
            await node.ask(f"CLUSTER SET-CONFIG-EPOCH {epoch}")
        for node, other in itertools.combinations(self.nodes, 2):
            await node.ask(f"CLUSTER MEET {other.address} {PORT} {CLUSTER_PORT}")

    async def node_of(self, key: str) -> Server:
        for node in self.nodes:
            await node.wait_for("cluster_state:ok", "CLUSTER INFO")
        slot = int(await self.nodes[0].ask("CLUSTER KEYSLOT", key.encode()))
        return next(node for node, slots in zip(self.nodes, CLUSTER_SLOTS) if slot <= int(slots.split()[1]))

    def close(self) -> None:
        for server in self.independent + self.nodes:
            server.close()


class Route:
    """How the runs of one sequence reach their servers. A proxy cuts off one server of a quorum, or else one run."""

    def __init__(self, program: Program, layout: str, servers: Servers, position: int) -> None:
        self._is_cluster = layout == "cluster"
        self._servers = servers
        self._named = {"one": [servers.independent[position]], "quorum": servers.independent,
                       "cluster": [servers.nodes[position]]}[layout]
        self.weak = self._named[position] if layout == "quorum" else None
        self._proxy = Proxy(program, lambda request: request.forward())
        self._proxy.network = _free_networks.popleft()

    async def homes(self, key: str) -> list[Server]:
        """Returns the servers that store the key."""
        return [await self._servers.node_of(key)] if self._is_cluster else self._named

    def words(self, without_weak: bool = False) -> list[str]:
        return self._urls([self._proxy.route(server) if server is self.weak else server.address
                           for server in self._named if not (without_weak and server is self.weak)])

    def direct_words(self, first: int) -> list[str]:
        first %= len(self._named)
        return self._urls([server.address for server in self._named[first:] + self._named[:first]])

    def proxy_words(self) -> list[str]:
        for node in self._servers.nodes if self._is_cluster else []:
            self._proxy.route(node)  # for redirects
        return self._urls([self._proxy.route(server) for server in self._named])

    def cut_off_words(self, reaches_weak: bool) -> list[str]:
        return self._urls([server.address if reaches_weak and server is self.weak
                           else server.address.replace(NETWORK, NOWHERE) for server in self._named])

    def _urls(self, addresses: list[str]) -> list[str]:
        return [f"--url=redis{'+cluster' * self._is_cluster}://{address}:{PORT}" for address in addresses]

    def switch_proxy(self, is_down: bool) -> None:
        self._proxy.outage = Period(math.inf if is_down else 0)
        if is_down:
            self._proxy.reset_links()

    def close(self) -> None:
        self._proxy.close()
        _free_networks.append(self._proxy.network)
