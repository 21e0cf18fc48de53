"""Runs rows on a real server, with the launcher and the protocol of the sweep."""

import asyncio
import contextlib
import functools
import json
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import Any

from adapter import Reply
from stored import KEYS, NO_EXPIRY, NOW, Data
from table import Row, record_of

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "sweep"))
import resp  # noqa: E402
from server import ACL, CLUSTER_PORT, PASSWORD, PORT, SETTINGS, USER, Server  # noqa: E402

SOURCE = HERE.parents[1] / "src/lua"
SLOWDOWN = 100_000  # expiries are exact if a row takes less than 100 s
CLOCK = f"local NOW, SLOWDOWN = {NOW}, {SLOWDOWN}\n" + (HERE / "clock.lua").read_text()
DUMP = f"local SLOWDOWN = {SLOWDOWN}\n" + (HERE / "dump.lua").read_text()
STORE = "for _, command in ipairs(cjson.decode(ARGV[1])) do redis.call(unpack(command)) end"
NAMES = {key: name for name, key in KEYS.items()}

Command = Sequence[Any]
Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]


def read_scripts(folder: Path) -> dict[str, str]:
    return {path.stem: path.read_text() for path in folder.glob("*.lua")}


def build_scripts() -> dict[str, str]:
    with tempfile.TemporaryDirectory() as output:
        if subprocess.run([SOURCE / "embed", SOURCE, output]).returncode != 0:
            sys.exit(2)
        return read_scripts(Path(output))


def send(streams: Streams, *commands: Command) -> None:
    streams[1].write(b"".join(resp.encode([str(word).encode() for word in command]) for command in commands))


@functools.cache
def commands_to_store(row: Row) -> str:
    commands = [["FLUSHDB"]]
    for name, key in KEYS.items():
        content = record_of(row.before) if name == "record" else row.before.get(name, {})
        if isinstance(content, str):
            commands.append(["SET", key, content])
        elif name == "record":
            commands += [["HSET", key, field, value] for field, value in content.items()]
        else:
            commands += [["ZADD", key, score, member] for member, score in content.items()]
        ttl = int(row.before.get(name + "_ttl", NO_EXPIRY))
        if ttl != NO_EXPIRY:
            commands.append(["PEXPIRE", key, str(ttl * SLOWDOWN)])
    return json.dumps(commands)


def parse_dump(dump: str) -> Data:
    data = {}
    for key, (content, ttl) in json.loads(dump).items():
        name = NAMES.get(key, key)
        data |= content if name == "record" else {name: content}
        data[name + "_ttl"] = str(ttl)
    return data


class Player:
    def __init__(self, server: Server, requests: Streams, subscriber: Streams) -> None:
        self._server, self._requests, self._subscriber = server, requests, subscriber
        self._digests: dict[str, str] = {}
        self._channels: Sequence[str] = []
        self._denied: str | None = None

    async def load(self, scripts: dict[str, str]) -> None:
        """Replaces the scripts. Raises resp.ErrorReply if one does not compile."""
        await self._server.ask("SCRIPT FLUSH")
        texts = {name: f"{CLOCK}do\n{text}\nend" for name, text in scripts.items()} | {"DUMP": DUMP}
        self._digests = {name: await self._server.ask("SCRIPT LOAD", text.encode()) for name, text in texts.items()}

    async def play(self, row: Row) -> list[str]:
        """Returns the differences from the expected result."""
        if row.send.script not in self._digests:
            return [f"there is no script '{row.send.script}.lua'"]
        await self._deny(row.without)
        await self._subscribe(row.channels)
        reply, after = await self._request(row, ["EVAL", STORE, 0, commands_to_store(row)])
        messages = await self._messages()
        _, after_repetition = await self._request(row)
        await self._messages()
        return row.compare(reply, after, messages, after_repetition)

    async def _request(self, row: Row, *preparation: Command) -> tuple[Reply, Data]:
        enter, leave = {
            "primary": ([], []),
            "full": ([["CONFIG", "SET", "maxmemory", 1]], [["CONFIG", "SET", "maxmemory", 0]]),
            # Nothing listens on that port, so the server keeps its data.
            "replica": ([["REPLICAOF", self._server.address, CLUSTER_PORT]], [["REPLICAOF", "NO", "ONE"]]),
        }[row.server]
        keys = [KEYS[name] for name in row.send.keys]
        before = [*preparation, *enter, ["AUTH", USER, PASSWORD]]
        script = ["EVALSHA", self._digests[row.send.script], len(keys), *keys, *row.send.arguments]
        after = [["AUTH", "default", ""], *leave, ["EVALSHA", self._digests["DUMP"], 0]]
        send(self._requests, *before, script, *after)
        await self._last_reply(len(before))
        try:
            items = await self._last_reply(1)
            reply = row.send.read(items) if items and isinstance(items, list) else dict(word=items)
        except resp.ErrorReply as error:
            reply = dict(error=str(error))
            await self._skip_rest_of_array()
            after.pop(0)
        return reply, parse_dump(await self._last_reply(len(after)))

    async def _skip_rest_of_array(self) -> None:
        """An error may be an item of a longer reply. Reads up to the reply to AUTH."""
        await self._requests[0].readuntil(b"+OK\r\n")

    async def _last_reply(self, count: int) -> Any:
        return [await resp.read_reply(self._requests[0]) for _ in range(count)][-1]

    async def _deny(self, commands: str) -> None:
        if commands != self._denied:
            denied = ["hmget", *commands.split()]  # only the manual of version 0.1.0 permits HMGET
            await self._server.ask(" ".join(["ACL SETUSER", USER, *ACL, *("-" + command for command in denied)]))
            self._denied = commands

    async def _subscribe(self, channels: Sequence[str]) -> None:
        if channels != self._channels:
            await self._messages(["UNSUBSCRIBE"], *(["SUBSCRIBE", channel] for channel in channels))
            self._channels = channels

    async def _messages(self, *commands: Command) -> list[list[str]]:
        """Sends commands as the subscriber, and returns the messages of all channels since the last call."""
        send(self._subscriber, *commands, ["PING"])
        messages = []
        while (reply := await resp.read_reply(self._subscriber[0]))[0] != "pong":
            if reply[0] == "pmessage":
                messages.append(reply[2:])
        return messages


@contextlib.asynccontextmanager
async def start_player() -> AsyncIterator[Player]:
    async with contextlib.AsyncExitStack() as stack:
        server = Server(Path(stack.enter_context(tempfile.TemporaryDirectory())), SETTINGS)
        stack.push_async_callback(server.kill)
        await server.start()
        requests, subscriber = [await asyncio.open_connection(server.address, PORT) for _ in range(2)]
        stack.callback(requests[1].close)
        stack.callback(subscriber[1].close)
        send(subscriber, ["PSUBSCRIBE", "*"])
        await resp.read_reply(subscriber[0])
        yield Player(server, requests, subscriber)
