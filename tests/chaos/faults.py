"""The faults of a chaos run: starts the faults of the schedule, and ends them."""

import contextlib
import os
import re
import signal
import subprocess
import sys

from schedule import KINDS
from world import PORT, USER, now_ns

TARGET_NS = 2_000_000_000  # how long a fault waits for a target
# Faults of processes: the state of the contender, the signal, and which of its processes receive it.
SIGNALS = {
    "kill-holder": ("holder", signal.SIGKILL, "main"),
    "kill-waiter": ("waiter", signal.SIGKILL, "main"),
    "kill-script": ("holder", signal.SIGKILL, "main"),
    "kill-background": ("holder", signal.SIGKILL, "background"),
    "term-holder": ("holder", signal.SIGTERM, "main"),
    "term-waiter": ("waiter", signal.SIGTERM, "main"),
    "stop-holder": ("holder", signal.SIGSTOP, "main"),
    "stop-waiter": ("waiter", signal.SIGSTOP, "main"),
    "stop-background": ("holder", signal.SIGSTOP, "background"),
    "freeze-job": ("holder", signal.SIGSTOP, "all"),  # as if the host were suspended
}


class Faults:
    """Executes a schedule.

    Each other kind of fault has a method. It returns False if there is no target now, True if the fault is over at
    once, and otherwise a function that ends the fault. That function is repeated while it returns False.
    """

    def __init__(self, world, contenders, log, plan):
        self.world, self.contenders, self.log = world, contenders, log
        self._plan = list(plan)
        self._due = []  # (time, fault): waits until then for a target
        self._active = []  # (time, fault, function): ends then
        self._free_at = {}
        self.counts, self.missed = {kind: 0 for kind in KINDS}, 0

    def finish(self):
        """Starts no further faults, and returns True if all of them have ended."""
        self.missed += len(self._plan) + len(self._due)
        self._plan, self._due = [], []
        return not self._active

    def step(self, seconds):
        """Starts and ends faults. `seconds` is the time since the start of the run."""
        now = now_ns()
        for active in list(self._active):
            until, fault, end = active
            if until <= now and end() is not False:
                self._active.remove(active)
                self._ended(fault)
        while self._plan and self._plan[0].at <= seconds:
            self._due.append((now + TARGET_NS, self._plan.pop(0)))
        reserved = set()  # the groups in which an earlier fault waits for its target
        for due in list(self._due):
            until, fault = due
            if now < self._is_free_at(fault) or fault.busy() in reserved:
                continue
            if self._begin(fault):
                self.counts[fault.kind] += 1
            elif now < max(until, self._is_free_at(fault) + TARGET_NS):
                reserved |= {fault.busy()} - {None}
                continue
            else:
                self.missed += 1
            self._due.remove(due)
        self.world.network.apply()

    def _is_free_at(self, fault):
        """Returns when this fault may begin, so that the planned pauses in a group exist on a slow machine, too."""
        if fault.busy() is None:
            return 0
        if any(fault.busy() == other.busy() for _, other, _ in self._active):
            return sys.maxsize
        return self._free_at.get(fault.busy(), 0)

    def _begin(self, fault):
        begun, fields = now_ns(), {}
        if fault.kind in SIGNALS:
            end = self._signal(fault, fields, *SIGNALS[fault.kind])
        elif fault.kind == "unlock":
            end = self._unlock(fault, fields)
        elif fault.kind.startswith("clock-"):
            end = self._change_clock(fault, fields)
        else:
            end = getattr(self, "_" + fault.kind.replace("-", "_"))(fault)
        if end is False:
            return False
        self.log.write(
            "fault", n=fault.number, at=begun, kind=fault.kind, group=fault.group, target=fault.target, **fields
        )
        if end is True:
            self._ended(fault)
        else:
            self._active.append((begun + int(fault.seconds * 1e9), fault, end))
        return True

    def _ended(self, fault):
        self.log.write("healed", n=fault.number)
        self._free_at[fault.busy()] = now_ns() + int(fault.recovery * 1e9)

    # --- Processes ---

    def _signal(self, fault, fields, state, number, which):
        """Sends a signal to processes of a run, and CONT after a stop. Uses pidfds, because the processes may end."""
        contender = self.contenders.find(fault.target, state)
        if contender is None:
            return False
        pids = [contender.pid]
        if which == "all":
            pids = self.contenders.processes_of(contender)
        elif which == "background":
            pids = self.contenders.background_processes(contender)
        handles = []
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                handles.append(os.pidfd_open(pid))
        if not handles:
            return False
        fields["id"] = contender.id

        def send(number):
            for handle in handles:
                with contextlib.suppress(ProcessLookupError):
                    signal.pidfd_send_signal(handle, number)

        def end():
            send(signal.SIGCONT)
            for handle in handles:
                os.close(handle)

        send(number)
        if number == signal.SIGSTOP:
            return end
        end()
        return True

    def _unlock(self, fault, fields):
        """Removes the holder, whose job must then be stopped. On several servers, there can be two."""
        # a frozen server would run the request later, at a time that is not in the log
        is_frozen = any((other.kind, other.group) == ("server-stop", fault.group) for _, other, _ in self._active)
        if is_frozen or self.contenders.find(fault.target, "holder") is None:
            return False
        server = ["-u", self.world.url(fault.group), "--connect-timeout", "300ms"]
        command = [self.contenders.program, *server, "--unlock", "--force", fault.target]
        environment = {"REDISLOCK_CONFIG": "/dev/null"}
        with self.world.network.nodes["admin"].inside():
            done = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
        pids = re.findall(r"^\S.*?\(pid (\d+),", done.stdout, re.MULTILINE)  # an indented line names the waiters
        removed = [self.contenders.alive.get(int(pid)) for pid in pids]
        fields["id"] = ",".join(str(number) for number in sorted({holder.id for holder in removed if holder}))
        return True  # without an answer, it is unknown who was removed

    # --- Servers ---

    def _restart(self, server, empty=False, ready=lambda: True):
        if not server.up:
            return False
        server.kill(signal.SIGKILL)

        def end():
            if not server.up and server.pid == 0 and ready():
                if empty:
                    server.forget()
                server.start()
            return server.up and server.answers()

        return end

    def _server_restart(self, fault):
        return self._restart(self.world.servers[fault.target])

    def _server_empty(self, fault):
        return self._restart(self.world.servers[fault.target], empty=True)

    _server_snapshot = _server_restart  # of a server that has only snapshots
    _rolling_restart = _server_empty

    def _server_stop(self, fault):
        server = self.world.servers[fault.target]
        if not server.up:
            return False
        server.kill(signal.SIGSTOP)
        return lambda: server.kill(signal.SIGCONT)

    def _change_clock(self, fault, fields):
        forward = 3600 if fault.amount > 80 else 1 + fault.amount % 20
        fields["seconds"] = forward if fault.kind == "clock-forward" else -1 - fault.amount % 3
        self.world.servers[fault.target].change_clock(fields["seconds"])
        return True

    def _evict(self, fault):
        """Deletes only the key of a lock. Without a reply, the server may still have done it."""
        self.world.servers[fault.group].does(["DEL", f"lock:{fault.target}"])
        return True

    def _flush(self, fault):
        """Deletes all data, but keeps the connections."""
        self.world.servers[fault.target].does(["FLUSHDB"])
        return True

    def _servers_of(self, fault):
        return [self.world.servers[name] for name in self.world.GROUPS[fault.group]]

    def _logins_refused(self, fault, *commands):
        """Refuses new logins on all servers, as if a password had expired. Existing connections still work."""
        servers = self._servers_of(fault)
        for server in servers:
            server.does(["ACL", "SETUSER", USER, "off"], *commands)
        return lambda: all(server.does(["ACL", "SETUSER", USER, "on"]) for server in servers)

    def _logins_cut(self, fault):
        return self._logins_refused(fault, ["CLIENT", "KILL", "USER", USER])

    def _outage_at_success(self, fault):
        """Starts a job with --once and two waiters. All servers fail shortly before the job succeeds."""
        self.contenders.demand(fault.target)
        holder = self.contenders.find(fault.target, "holder")
        if holder is None or now_ns() < holder.since_ns + 400_000_000:
            return False
        if fault.group in self.world.PAIRS:  # a restart would cause a failover
            return self._logins_cut(fault)
        ends = [self._restart(server) for server in self._servers_of(fault)]
        return lambda: all([end() for end in ends])

    def _names_stop(self, _fault):
        """Stops the name server. Only the URL of this group contains a name."""
        os.kill(self.world.name_server, signal.SIGSTOP)
        return lambda: os.kill(self.world.name_server, signal.SIGCONT)

    def _memory_full(self, fault):
        server = self.world.servers[fault.target]
        server.does(["CONFIG", "SET", "maxmemory", 1])
        return lambda: server.does(["CONFIG", "SET", "maxmemory", 0])

    def _connections_cut(self, fault):
        """Closes all connections, and deletes the cached scripts."""
        return self.world.servers[fault.target].does(
            ["SCRIPT", "FLUSH"], ["CLIENT", "KILL", "TYPE", "normal"], ["CLIENT", "KILL", "TYPE", "pubsub"]
        )

    # --- The network ---

    def _cut(self, fault, pairs):
        self.world.network.cut(fault.number, pairs)
        return lambda: self.world.network.heal(fault.number)

    def _partition(self, fault):
        host, server = fault.target.split(":")
        return self._cut(fault, [(host, server), (server, host)])

    def _partition_in(self, fault):
        host, server = fault.target.split(":")
        return self._cut(fault, [(host, server)])

    def _partition_out(self, fault):
        host, server = fault.target.split(":")
        return self._cut(fault, [(server, host)])

    def _host_cut(self, fault):
        """Disconnects a host from all servers, so that it loses its locks and others acquire them."""
        servers = [*self.world.servers, *self.world.sentinels]
        to = [(fault.target, name) for name in servers]
        back = [(name, fault.target) for name in servers]
        return self._cut(fault, [to, back, to + back][fault.amount % 3])

    def _loss(self, fault):
        self.world.network.lose(fault.number, fault.target, 5 + fault.amount // 4)
        return lambda: self.world.network.heal(fault.number)

    def _delay(self, fault):
        self.world.network.slow(fault.target, 2000 - 15 * fault.amount)
        return lambda: self.world.network.fast(fault.target)

    # --- Failovers ---

    def _primary_kill(self, fault):
        """Kills the primary, and starts it again after the other server was promoted."""
        primary, replica = self.world.pair(fault.group)
        return primary is not None and self._restart(
            primary, ready=lambda: self.world.primaries(fault.group)[replica.name]
        )

    def _replica_kill(self, fault):
        primary, replica = self.world.pair(fault.group)
        return primary is not None and self._restart(replica)

    def _primary_cut(self, fault):
        """Disconnects the primary from the servers that elect a new one, but not from the hosts."""
        primary, replica = self.world.pair(fault.group)
        if primary is None:
            return False
        others = [replica.name, *(self.world.sentinels if fault.group == "pair" else ["c3", "c4"])]
        pairs = [(primary.name, name) for name in others]
        if fault.amount <= 66:
            pairs += [(name, primary.name) for name in others]
        return self._cut(fault, pairs)

    def _failover(self, fault):
        primary, replica = self.world.pair(fault.group)
        if primary is None:  # otherwise the sentinels would name the replica for half a minute
            return False
        if fault.group == "cluster":
            return replica.does(["CLUSTER", "FAILOVER", *(["FORCE"] if fault.amount <= 33 else [])])
        return self.world.sentinels["v1"].does(["SENTINEL", "FAILOVER", "mymaster"])

    def _slot_move(self, fault):
        """Moves the slot of a lock from the pair of the cluster to c3, or back."""
        primary, _ = self.world.pair("cluster")
        if primary is None:
            return False
        key, c3 = f"lock:{fault.target}", self.world.servers["c3"]
        source, target = (c3, primary) if c3.does(["GET", key]) else (primary, c3)
        try:
            slot = c3.ask("CLUSTER", "KEYSLOT", key)
            source_id, target_id = source.ask("CLUSTER", "MYID"), target.ask("CLUSTER", "MYID")
            target.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", source_id)
            source.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", target_id)
        except (OSError, RuntimeError):
            return False

        def end():
            try:
                keys = source.ask("CLUSTER", "GETKEYSINSLOT", slot, 100)
                if keys:
                    source.ask("MIGRATE", target.node.address, PORT, '""', 0, 200, "KEYS", *keys)
                for server in (target, source, self.world.servers["c4"]):
                    server.ask("CLUSTER", "SETSLOT", slot, "NODE", target_id)
            except (OSError, RuntimeError):
                return False
            return True

        return end
