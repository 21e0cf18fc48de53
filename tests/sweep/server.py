"""One real Redis process.

All servers use the same port, each on a loopback address of its own. So a server can restart without losing its port,
and a host name can move from one server to another.
"""

import asyncio
import contextlib
import itertools
import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any

import resp
from process import Process

NETWORK = "127.101."
USER, PASSWORD = "cron", "sweep-secret"
# The ACL that the manual of version 0.1.0 recommends.
ACL = """~lock:* resetchannels &lock:* -@all +eval +evalsha +get +set +del +exists +type +pexpire +pttl +hget +hmget
    +hset +hincrby +time +select +zadd +zrem +zrange +zcard +zrank +zscore +zrangebyscore +zremrangebyscore +hgetall
    +scan +cluster|slots +multi +exec +subscribe +unsubscribe +publish +pubsub +asking +wait""".split()
SETTINGS = [
    f"user {USER} on >{PASSWORD} {' '.join(ACL)}",
    'save ""',
    "maxclients 100",
    "repl-diskless-sync-delay 0",
    "replica-announce-ip {address}",
]
NO_ANSWER = (OSError, EOFError, resp.ErrorReply)

# These sockets keep another sweep from choosing the same ports.
_reserved = [socket.create_server(("127.0.0.1", 0)) for _ in range(2)]
PORT, CLUSTER_PORT = (reserved.getsockname()[1] for reserved in _reserved)
_addresses = itertools.cycle(f"{NETWORK}{high}.{low}" for high in range(256) for low in range(1, 255))


class Server:
    def __init__(self, parent: Path, settings: list[str], *options: str) -> None:
        self.address = next(_addresses)
        self.has_scripts = False
        self._folder = parent / self.address
        self._folder.mkdir()
        self._snapshot = self._folder / "dump.rdb"
        self._options = options
        self._process: Process | None = None
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None
        self._turn = asyncio.Lock()
        lines = ["bind {address}", f"port {PORT}", *settings, ""]
        (self._folder / "redis.conf").write_text("\n".join(lines).format(address=self.address))

    @property
    def is_running(self) -> bool:
        return self._process is not None

    async def start(self, snapshot: bytes = b"") -> None:
        self._snapshot.unlink(missing_ok=True)
        if snapshot:
            self._snapshot.write_bytes(snapshot)
        words = [os.environ.get("REDIS_SERVER") or "redis-server", "./redis.conf", *self._options]
        self._process = Process(words, cwd=self._folder, stdout=subprocess.DEVNULL)
        self.has_scripts = False
        await self.wait_for("PONG", "PING")

    def send(self, number: signal.Signals) -> None:
        if self._process:
            self._process.send(number)

    async def kill(self) -> None:
        process, self._process = self._process, None
        if process:
            process.send(signal.SIGKILL)
            await process.status()
        self._disconnect()

    def close(self) -> None:
        self.send(signal.SIGKILL)
        self._disconnect()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _disconnect(self) -> None:
        if self._streams:
            self._streams[1].close()
        self._streams = None

    async def ask(self, words: str, *arguments: bytes) -> Any:
        async with self._turn:
            if self._streams and self._streams[0].at_eof():  # in a failover, Sentinel disconnects all clients
                self._disconnect()
            try:
                reader, writer = self._streams = self._streams or await asyncio.open_connection(self.address, PORT)
                writer.write(resp.encode([*words.encode().split(), *arguments]))
                return await resp.read_reply(reader)
            except BaseException:
                self._disconnect()
                raise

    async def wait_for(self, text: str, words: str) -> None:
        """Repeats a command until its reply contains the text."""
        for attempt in itertools.count(1):
            with contextlib.suppress(*NO_ANSWER):
                if text in str(await self.ask(words)):
                    return
            if self._process is None or self._process.ended.is_set():
                raise ConnectionError(f"the server at {self.address} has ended")
            await asyncio.sleep(min(0.03 * attempt, 0.25))

    async def save(self) -> bytes:
        await self.wait_for("OK", "SAVE")  # it is refused while a replica synchronizes
        return self._snapshot.read_bytes()

    async def shut_down(self) -> bytes:
        """Ends the server in an orderly way, and returns all its data."""
        with contextlib.suppress(EOFError, ConnectionResetError):
            await self.ask("SHUTDOWN SAVE NOW")
        await self.kill()
        return self._snapshot.read_bytes()
