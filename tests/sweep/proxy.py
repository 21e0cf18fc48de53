"""The network between the tested run and one site. Sockets block, because all messages are small and local."""

import asyncio
import contextlib
import socket
import struct
import time
from collections.abc import Callable
from dataclasses import dataclass

import resp
from program import Program
from server import NETWORK, NO_ANSWER, PORT, Server

# The proxy for the server 127.101.X.Y is 127.102.X.Y, and 127.103.X.Y after a change of the address.
FIRST_NETWORK, SECOND_NETWORK = "127.102.", "127.103."
SUBSCRIBE = "subscribe"  # instead of the name of a script


@dataclass
class Request:
    """The commands that the run has sent in one piece. One of them, `call`, runs a script or subscribes a holder."""

    link: "Link"
    commands: list[resp.Command]
    call: resp.Command
    script: str

    def forward(self) -> None:
        self.link.forward(self.commands)


class Period:
    """Is true for some time."""

    def __init__(self, seconds: float = 0) -> None:
        self.end = time.monotonic() + seconds

    def __bool__(self) -> bool:
        return time.monotonic() < self.end


class Proxy:
    def __init__(self, program: Program, on_request: Callable[[Request], None]) -> None:
        self.program = program
        self.on_request = on_request  # decides whether the request is forwarded
        self.network = FIRST_NETWORK
        self.outage = Period()
        self.refuses_logins = Period()
        self.refuses_scripts = Period()
        self.error = b""  # the reply to a refused script
        self.late: list[Request] = []  # these arrive directly after the next request
        self.last: list[Request] = []  # these arrive after the end of the run
        self.on_forward: Callable[[], object] = lambda: None
        self.links: set[Link] = set()
        self._listeners: dict[Server, socket.socket] = {}

    def route(self, server: Server) -> str:
        """Returns the address at which the proxy listens for this server."""
        address = server.address.replace(NETWORK, self.network, 1)
        if server not in self._listeners:
            self._listeners[server] = socket.create_server((address, PORT))
            asyncio.get_running_loop().add_reader(self._listeners[server].fileno(), self._accept, server)
        return address

    def _accept(self, server: Server) -> None:
        Link(self, self._listeners[server].accept()[0], server)

    async def deliver(self, requests: list[Request]) -> None:
        """Lets delayed requests arrive. Nobody reads their replies."""
        while requests:
            request = requests.pop(0)
            if request.script == SUBSCRIBE:
                continue  # it has no effect without its connection
            with contextlib.suppress(*NO_ANSWER):
                await request.link.server.ask("EVAL", self.program.scripts[request.script], *request.call[2:])

    def reset_links(self) -> None:
        for link in list(self.links):
            link.reset()

    def close(self) -> None:
        self.reset_links()
        while self._listeners:
            close_socket(self._listeners.popitem()[1])


class Link:
    """One connection of the run, and its continuation to the server."""

    def __init__(self, proxy: Proxy, client: socket.socket, server: Server) -> None:
        self.server = server
        self.on_reply: Callable[[bytes], object] = self.reply
        self._proxy = proxy
        self._client = client
        self._upstream = socket.socket()
        self._received = b""
        proxy.links.add(self)
        if proxy.outage or self._upstream.connect_ex((server.address, PORT)) != 0:
            self.reset()
            return
        for end in (client, self._upstream):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            asyncio.get_running_loop().add_reader(end.fileno(), self._read, end)

    def _read(self, end: socket.socket) -> None:
        try:
            data = end.recv(65536)
        except OSError:
            data = b""
        if not data:
            self.reset()
        elif end is self._upstream:
            self.on_reply(data)
        else:
            self._received += data
            if commands := resp.parse_commands(self._received):
                self._received = b""
                self._dispatch(commands)

    def _dispatch(self, commands: list[resp.Command]) -> None:
        for command in commands:
            if script := self._proxy.program.script_of(command):
                self._proxy.on_request(Request(self, commands, command, script))
                return
        if commands[0][0] == b"SUBSCRIBE" and commands[0][1].endswith(b":holders"):
            self._proxy.on_request(Request(self, commands, commands[0], SUBSCRIBE))
        else:
            self.forward(commands)

    def forward(self, commands: list[resp.Command]) -> None:
        with contextlib.suppress(OSError):
            self._upstream.sendall(b"".join(resp.encode(self._spoil(command)) for command in commands))
        self._proxy.on_forward()

    def _spoil(self, command: resp.Command) -> resp.Command:
        if command[0] == b"AUTH" and self._proxy.refuses_logins:
            return [*command[:-1], b"an-old-password"]
        if command[0].startswith(b"EVAL") and self._proxy.refuses_scripts:
            return [b"EVAL", b"return redis.error_reply(ARGV[1])", b"0", self._proxy.error]
        return command

    def reply(self, data: bytes) -> None:
        """Sentinels and redirects name servers. The run gets the addresses of their proxies instead."""
        with contextlib.suppress(OSError):
            self._client.sendall(data.replace(NETWORK.encode(), self._proxy.network.encode()))

    def reset(self) -> None:
        if self in self._proxy.links:
            self._proxy.links.remove(self)
            self._client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            close_socket(self._client)
            close_socket(self._upstream)


def close_socket(end: socket.socket) -> None:
    asyncio.get_running_loop().remove_reader(end.fileno())
    end.close()
