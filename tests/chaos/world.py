"""The hosts and servers of a chaos run, in network namespaces that a bridge connects.

The driver is process 1 of its own namespaces (see `run`), so nothing can reach the outside or outlive it. The bridge
is in the driver's network namespace, where nftables and tc create every cut, loss and delay. The driver talks to the
servers through Unix sockets, which no network fault affects.
"""

import contextlib
import ctypes
import os
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import threading
import time

_libc = ctypes.CDLL(None, use_errno=True)
_NEWNET, _NEWUTS = 0x40000000, 0x04000000
PORT, SENTINEL_PORT = 6379, 26379
USER, PASSWORD = "locker", "not-a-secret"  # of the contenders; the servers and the driver use the default user
FAVOURED = -15  # the nice value of processes that hundreds of contenders must not starve
TOOLS = pathlib.Path(__file__).resolve().parents[1] / "tools"


class Log:
    """The log, to which all processes append. Each line is one write."""

    def __init__(self, path):
        self.path = path
        self._fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)

    def write(self, word, **fields):
        rest = "".join(f" {key}={value}" for key, value in fields.items())
        os.write(self._fd, f"{now_ns()} {word}{rest}\n".encode())


def now_ns():
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


def find_redis_server():
    """Returns the absolute path of the program that REDIS_SERVER names, or of redis-server."""
    name = os.environ.get("REDIS_SERVER") or "redis-server"
    path = shutil.which(name)
    if path is None:
        raise FileNotFoundError(f"cannot find the server '{name}'")
    return os.path.abspath(path)


def tool(*words, text=None, check=True):
    done = subprocess.run(words, input=text, text=True, capture_output=True, check=False)
    if check and done.returncode != 0:
        raise RuntimeError(f"{' '.join(words)}: {done.stderr.strip()}")
    return done.returncode == 0


def start(argv, environment, stdout, keep=()):
    """Starts a process with default signals and only these descriptors. `keep` contains pairs (ours, its)."""
    actions = [
        (os.POSIX_SPAWN_OPEN, 0, "/dev/null", os.O_RDONLY, 0),
        (os.POSIX_SPAWN_DUP2, stdout, 1),
        (os.POSIX_SPAWN_DUP2, stdout, 2),
    ]
    actions += [(os.POSIX_SPAWN_DUP2, ours, its) for ours, its in keep]
    return os.posix_spawn(
        argv[0],
        argv,
        environment,
        file_actions=actions,
        setpgroup=0,
        setsigmask=[],
        setsigdef=[signal.SIGPIPE, signal.SIGINT, signal.SIGTERM, signal.SIGHUP],
    )


def favour(pid):
    """Raises the priority of a process, but not that of its children."""
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(pid, os.SCHED_OTHER | os.SCHED_RESET_ON_FORK, os.sched_param(0))
        os.setpriority(os.PRIO_PROCESS, pid, FAVOURED)


class Node:
    """A network namespace with one address, 10.0.0.N, at the bridge's port `v<name>`."""

    def __init__(self, name, number):
        self.name, self.address, self.port = name, f"10.0.0.{number}", f"v{name}"
        self.keeper = subprocess.Popen(
            ["unshare", "--net", "--uts", "sh", "-c", f"hostname {name}; echo; exec sleep infinity >&2"],
            stdout=subprocess.PIPE,
            start_new_session=True,
        )
        if self.keeper.stdout.readline() != b"\n":
            raise RuntimeError(f"no network namespace for {name}")
        self._net = os.open(f"/proc/{self.keeper.pid}/ns/net", os.O_RDONLY)
        self._uts = os.open(f"/proc/{self.keeper.pid}/ns/uts", os.O_RDONLY)
        tool("ip", "link", "add", self.port, "type", "veth", "peer", "name", "eth0", "netns", str(self.keeper.pid))
        tool("ip", "link", "set", self.port, "master", "chaos", "up")
        with self.inside():
            tool("ip", "link", "set", "lo", "up")
            tool("ip", "address", "add", f"{self.address}/24", "dev", "eth0")
            tool("ip", "link", "set", "eth0", "up")

    @contextlib.contextmanager
    def inside(self):
        """Moves this thread and the processes that it starts to this host."""
        _enter(self._net, _NEWNET)
        _enter(self._uts, _NEWUTS)
        try:
            yield
        finally:
            _enter(Network.home_net, _NEWNET)
            _enter(Network.home_uts, _NEWUTS)


def _enter(fd, kind):
    if _libc.setns(fd, kind) != 0:
        raise OSError(ctypes.get_errno(), "setns")


class Network:
    """The bridge and its faults."""

    home_net = home_uts = -1

    def __init__(self):
        Network.home_net = os.open("/proc/self/ns/net", os.O_RDONLY)
        Network.home_uts = os.open("/proc/self/ns/uts", os.O_RDONLY)
        tool("ip", "link", "add", "chaos", "type", "bridge", "forward_delay", "0")
        tool("ip", "link", "set", "chaos", "up")
        self.nodes = {}
        self._rules, self._changed = {}, True
        self.apply()

    def node(self, name):
        if name not in self.nodes:
            self.nodes[name] = Node(name, 10 + len(self.nodes))
        return self.nodes[name]

    def apply(self):
        """Applies all changes of cut, lose and heal in one step."""
        if not self._changed:
            return
        self._changed = False
        rules = "".join(f"    {rule}\n" for group in self._rules.values() for rule in group)
        hook = "type filter hook forward priority 0; policy accept;"
        table = f"table bridge chaos {{\n  chain cut {{\n    {hook}\n{rules}  }}\n}}\n"
        tool("nft", "-f", "-", text="table bridge chaos\ndelete table bridge chaos\n" + table)

    def cut(self, key, pairs):
        """Blocks the way from the first to the second node of each pair, after apply()."""
        self._rules[key] = [f'iifname "{self.nodes[a].port}" oifname "{self.nodes[b].port}" drop' for a, b in pairs]
        self._changed = True

    def lose(self, key, name, percent):
        port = self.nodes[name].port
        self._rules[key] = [f'{way} "{port}" numgen random mod 100 < {percent} drop' for way in ("iifname", "oifname")]
        self._changed = True

    def heal(self, key):
        self._changed = self._rules.pop(key, None) is not None or self._changed

    def slow(self, name, kbit):
        """Delays the packets to a node with a low bandwidth."""
        rate = ["tbf", "rate", f"{kbit}kbit", "burst", "4kb", "limit", "32kb"]
        tool("tc", "qdisc", "replace", "dev", self.nodes[name].port, "root", *rate)

    def fast(self, name):
        tool("tc", "qdisc", "del", "dev", self.nodes[name].port, "root", check=False)


class Resp:
    """A simple Redis client for Unix sockets and words without blanks. The timeout is in seconds."""

    def __init__(self, path, timeout=0.25):
        self._path, self._timeout, self._file, self._lock = path, timeout, None, threading.Lock()

    def __call__(self, *words):
        """Returns the reply. Raises RuntimeError for an error reply, and OSError if there is no reply."""
        with self._lock:
            try:
                if self._file is None:
                    link = socket.socket(socket.AF_UNIX)
                    link.settimeout(self._timeout)
                    link.connect(self._path)
                    self._file = link.makefile("rwb")
                self._file.write(" ".join(map(str, words)).encode() + b"\r\n")
                self._file.flush()
                return self._read()
            except (OSError, ValueError) as problem:
                self._file = None
                raise OSError(f"{self._path}: {problem}") from problem

    def _read(self):
        line = self._file.readline()
        if not line.endswith(b"\r\n"):
            raise OSError("no answer")
        kind, rest = line[:1], line[1:-2].decode()
        if kind == b"-":
            raise RuntimeError(rest)
        if kind == b"*":
            return [self._read() for _ in range(int(rest))]
        if kind == b"$":
            return None if rest == "-1" else self._file.read(int(rest) + 2)[:-2].decode()
        return int(rest) if kind == b":" else rest


class Server:
    """A redis-server or sentinel on a node, with its own directory. A restart can keep its data."""

    def __init__(self, world, name, lines, sentinel=False):
        self.world, self.name, self.sentinel = world, name, sentinel
        self.node = world.network.node(name)
        self.folder = os.path.join(world.folder, name)
        self.ask = Resp(os.path.join(self.folder, "sock"))
        self.pid = 0
        self.up = False  # started and not killed
        os.mkdir(self.folder)
        own = [
            "bind 0.0.0.0",
            "protected-mode no",
            f"dir {self.folder}",
            f"unixsocket {self.folder}/sock",
            f"port {SENTINEL_PORT if sentinel else PORT}",
            *([] if sentinel else [f"user {USER} on >{PASSWORD} ~* &* +@all"]),
            *lines,
        ]
        with open(f"{self.folder}/conf", "w", encoding="ascii") as file:
            file.write("\n".join(own) + "\n")
        self.offset = 0
        self.change_clock(0)
        self.start()

    def change_clock(self, seconds):
        self.offset += seconds
        fd = os.open(f"{self.folder}/clock", os.O_WRONLY | os.O_CREAT, 0o644)  # without truncating the mapped file
        os.write(fd, struct.pack("=q", self.offset))
        os.close(fd)

    def start(self):
        # a Sentinel may have made the server rewrite this file while it refused logins
        conf = pathlib.Path(self.folder, "conf")
        conf.write_text(conf.read_text("utf-8").replace(f"user {USER} off", f"user {USER} on"), "utf-8")
        environment = {"PATH": os.environ["PATH"], "CLOCKSTEP_FILE": f"{self.folder}/clock"}
        if not self.sentinel:
            environment["LD_PRELOAD"] = self.world.clockstep
        argv = [self.world.redis_server, f"{self.folder}/conf", *(["--sentinel"] if self.sentinel else [])]
        with open(f"{self.folder}/out", "ab") as out, self.node.inside():
            self.pid = start(argv, environment, out.fileno())
        favour(self.pid)
        self.up = True

    def does(self, *commands):
        """Returns True if the server has executed all of these commands."""
        try:
            for command in commands:
                self.ask(*command)
        except (OSError, RuntimeError):
            return False
        return True

    def answers(self):
        return self.does(["PING"])

    def forget(self):
        for name in os.listdir(self.folder):
            if name.startswith(("appendonlydir", "dump", "appendonly.aof")):
                tool("rm", "-rf", f"{self.folder}/{name}")

    def kill(self, number):
        self.up = self.up and number != signal.SIGKILL
        os.kill(self.pid, number)  # not reaped yet, so the PID is still valid


class World:
    """All hosts and servers. Each group of servers is one value of --url."""

    GROUPS = {
        "one": ["one"],
        "loose": ["loose"],
        "pair": ["m1", "m2"],
        "three": ["q1", "q2", "q3"],
        "cluster": ["c1", "c2", "c3", "c4"],
    }
    # The groups with a primary and its replica. In the cluster, c3 and c4 are primaries without replicas.
    PAIRS = {"pair": ("m1", "m2"), "cluster": ("c1", "c2")}

    def __init__(self, folder, clockstep, redis_server):
        self.folder, self.clockstep, self.redis_server = folder, clockstep, redis_server
        self.network = Network()
        self.hosts = ["h1", "h2", "h3", "h4"]
        for name in [*self.hosts, "admin"]:
            self.network.node(name)
        # a killed server loses nothing without fsync, and a slow disk would be a fault that is not in the log
        keep = ["appendonly yes", "appendfsync no", 'save ""']
        snapshots = ["appendonly no", "save 4 1"]
        pair = [*keep, "repl-diskless-sync yes", "repl-diskless-sync-delay 0"]
        self.servers = {"one": Server(self, "one", keep), "loose": Server(self, "loose", snapshots)}
        for name in self.GROUPS["three"]:
            self.servers[name] = Server(self, name, keep)
        self.name_server = self._start_name_server()
        self.servers["m1"] = Server(self, "m1", pair)
        master = self.network.nodes["m1"].address
        self.servers["m2"] = Server(self, "m2", [*pair, f"replicaof {master} {PORT}"])
        await_that(30, "the servers", lambda: all(s.answers() for s in self.servers.values()))
        await_that(30, "the replica", lambda: "master_link_status:up" in self.servers["m2"].ask("INFO", "replication"))
        watch = [
            f"sentinel monitor mymaster {master} {PORT} 2",
            "sentinel down-after-milliseconds mymaster 1500",
            "sentinel failover-timeout mymaster 5000",
        ]
        self.sentinels = {name: Server(self, name, watch, sentinel=True) for name in ("v1", "v2", "v3")}
        known = "slaves=1,sentinels=3"
        sentinels = self.sentinels.values()
        await_that(30, "the sentinels' list", lambda: all(known in s.ask("INFO", "sentinel") for s in sentinels))
        self._start_cluster(pair)

    def _start_cluster(self, lines):
        """Starts a cluster in which c1 serves nearly all slots, so that a failover affects nearly all locks."""
        lines = [*lines, "cluster-enabled yes", "cluster-node-timeout 1500", "cluster-require-full-coverage no"]
        lines += subprocess.check_output([TOOLS / "cluster-settings"], text=True).splitlines()
        nodes = [Server(self, name, lines) for name in self.GROUPS["cluster"]]
        self.servers.update({node.name: node for node in nodes})
        await_that(30, "the cluster", lambda: all(node.answers() for node in nodes))
        for epoch, (node, slots) in enumerate(zip(nodes, ["0 16381", "", "16382 16382", "16383 16383"]), 1):
            node.ask("CLUSTER", "SET-CONFIG-EPOCH", epoch)
            if slots:
                node.ask("CLUSTER", "ADDSLOTSRANGE", slots)
            nodes[0].ask("CLUSTER", "MEET", node.node.address, PORT)
        await_that(30, "the cluster", lambda: all(self._knows_all(node) for node in nodes))
        nodes[1].ask("CLUSTER", "REPLICATE", nodes[0].ask("CLUSTER", "MYID"))
        await_that(30, "the replica", lambda: "master_link_status:up" in nodes[1].ask("INFO", "replication"))

    @staticmethod
    def _knows_all(node):
        info = node.ask("CLUSTER", "INFO")
        return "cluster_state:ok" in info and "cluster_known_nodes:4" in info

    def _start_name_server(self):
        """Starts a name server that all hosts use. It knows only the name `one`. Returns its PID."""
        node = self.network.node("dns")
        resolver = os.path.join(self.folder, "resolv.conf")
        with open(resolver, "w", encoding="ascii") as file:
            file.write(f"nameserver {node.address}\noptions timeout:1 attempts:2\n")
        tool("mount", "--bind", resolver, "/etc/resolv.conf")  # in the driver's mount namespace
        record = f"--address=/one.chaos/{self.network.nodes['one'].address}"
        own = ["--keep-in-foreground", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--pid-file=", "--user=root"]
        with node.inside():
            return subprocess.Popen([shutil.which("dnsmasq", path=os.environ["PATH"] + ":/usr/sbin"), *own, record]).pid

    def url(self, group):
        address = {name: self.network.nodes[name].address for name in self.network.nodes}
        login = f"{USER}:{PASSWORD}@"
        if group == "one":
            return f"redis://{login}one.chaos"
        if group == "pair":
            return f"redis+sentinel://{login}" + ",".join(address[name] for name in self.sentinels) + "/mymaster"
        if group == "cluster":
            return f"redis+cluster://{login}" + ",".join(address[name] for name in self.GROUPS[group])
        return " ".join(f"redis://{login}{address[name]}" for name in self.GROUPS[group])

    def primaries(self, group):
        """Returns which servers of the pair are primaries, with None for one that does not answer."""
        roles = {}
        for name in self.PAIRS[group]:
            try:
                roles[name] = self.servers[name].ask("ROLE")[0] == "master"
            except (OSError, RuntimeError):
                roles[name] = None
        return roles

    def named_primary(self):
        """Returns the server that all Sentinels name, or None. After a failover, this can be a replica."""
        names = {self.network.nodes[name].address: name for name in self.PAIRS["pair"]}
        try:
            named = {s.ask("SENTINEL", "get-master-addr-by-name", "mymaster")[0] for s in self.sentinels.values()}
        except (OSError, RuntimeError):
            return None
        return names[named.pop()] if len(named) == 1 else None

    def pair(self, group):
        """Returns the primary and the replica, or (None, None) while that is not clear."""
        roles = {is_primary: self.servers[name] for name, is_primary in self.primaries(group).items()}
        return (roles[True], roles[False]) if set(roles) == {True, False} else (None, None)


def await_that(seconds, what, condition):
    end = time.monotonic() + seconds
    while True:
        with contextlib.suppress(OSError, RuntimeError):
            if condition():
                return
        if time.monotonic() > end:
            raise RuntimeError(f"{what}: not ready after {seconds} s")
        time.sleep(0.02)
