"""The contenders of a chaos run: workers on hosts that start redislock again and again.

Each worker has the name of a lock and the options for it. This module also knows which processes run and which of them
hold a lock, so that the faults can find their targets.
"""

import collections
import contextlib
import datetime
import json
import os
import signal
import time

from world import FAVOURED, now_ns, start

# How each group uses its locks: suffix, number of slots, length of the job in ms, and the workers as (number, options).
# The options can start with a key of SCRIPTS, or with "shell". With --once, all workers start at the same time, as with
# cron. Those of "late" start only for the fault outage-at-success.
COMMON_USES = [
    ("shell", 0, (1000, 3000), [(3, "shell -w inf")]),
    ("programs", 0, (500, 2500), [(3, "attach-shell -k 750ms --max-runtime 2s -w inf")]),
    ("alone", 0, (60, 400), [(1, "-n")]),
    ("late", 0, (800, 1000), [(3, "--once 8s -w inf")]),
]
USES = [
    ("a", 0, (60, 400), [(9, "-w inf"), (2, "-n"), (1, "-w 2s")]),
    ("b", 0, (60, 400), [(9, "-w inf"), (2, "-n"), (1, "-w inf --min-hold 500ms")]),
    ("script", 0, (100, 500), [(8, "attach -w inf"), (2, "attach -n")]),
    ("shared", 0, (100, 500), [(9, "-s -w inf"), (3, "-x -w inf")]),
    ("slots", 3, (200, 900), [(10, "-S 3 -w inf"), (2, "-S 3 -n")]),
    ("long", 0, (1500, 9000), [(4, "-w inf")]),
    ("longer", 0, (5000, 9000), [(4, "-w inf")]),
    ("shared-long", 0, (2000, 5000), [(3, "-s -w inf"), (1, "-x -w 2s")]),
    ("slots-long", 2, (2000, 5000), [(3, "-S 2 -w inf")]),
    ("unqueued-long", 0, (3000, 6000), [(2, "-n")]),
    ("once", 0, (200, 1500), [(8, "--once 8s -w inf")]),
    ("once-long", 0, (1500, 4000), [(8, "--once 8s -w inf")]),
    *COMMON_USES,
]
# Several servers have no common queue and no slots. Their waiters poll, which needs more time.
QUORUM_USES = [
    ("a", 0, (60, 400), [(5, "-w inf"), (2, "-n")]),
    ("b", 0, (60, 400), [(5, "-w inf"), (1, "-w 2s")]),
    ("script", 0, (100, 500), [(4, "attach -w inf")]),
    ("shared", 0, (100, 500), [(4, "-s -w inf"), (2, "-x -w inf")]),
    ("long", 0, (4000, 9000), [(3, "-w inf")]),
    ("once", 0, (200, 2000), [(4, "--once 8s -w inf")]),
    *COMMON_USES,
]
# The start of a script, as in the manual page.
ATTACH = 'REDISLOCK_FENCE=$("$0" --attach --print fence "$@") || exit; export REDISLOCK_FENCE; '
SHELL = '"$CHAOS_JOB" $CHAOS_WORK; exit'  # TERM ends this shell at once, and its program after LINGER_MS
SCRIPTS = {"attach": ATTACH + 'exec "$CHAOS_JOB" $CHAOS_WORK', "attach-shell": ATTACH + SHELL}
LINGER_MS = 300
STATUSES = [0, 0, 0, 1, 2, 75, 79, 124, 137, 255, 1000 + signal.SIGKILL, 1000 + signal.SIGSEGV]
ONCE_STATUSES = [0, 0, 0, 1]
TICK_NS = 15_000_000_000  # the time between the starts with --once
BACKGROUND_NS = 10_000_000_000  # how long a background process may write events after the end of its script
CLOCKS_DIFFER_MS = 500  # on the hosts
EVENTS_FD = 9
AT_ONCE = 8  # processes to start in one step, so that the faults are not delayed


class Worker:
    """Starts one kind of contender on one host again and again, with pauses, or at each tick with --once."""

    def __init__(self, group, name, host, words, lengths):
        self.group, self.name, self.host, self.lengths = group, name, host, lengths
        self.words = words.split()
        self.how = "run" if words.startswith("-") else self.words.pop(0)
        self.on_demand = name.endswith("-late")
        self.tick = 0
        self.once = "--once" in self.words
        self.due_ns = None  # None: the last contender has not ended yet, or there is no tick


class Contender:
    """A redislock process, or a script that calls it. `pid` is 0 after its end."""

    def __init__(self, number, worker, pid, events):
        self.id, self.worker, self.pid, self.events = number, worker, pid, events
        self.state = "waiter"  # then "holder" while its job runs, then "ended"
        self.since_ns = now_ns()  # in this state

    def read_events(self):
        """Returns the events with their reason or status, and their time: `ended:0@TIME`."""
        text = os.pread(self.events, 1 << 20, 0).decode(errors="replace")
        events, boot_ns = [], time.time_ns() - now_ns()
        for event in map(json.loads, text.splitlines()):
            word = ":".join(str(event[key]) for key in ("event", "reason", "status") if key in event)
            at = datetime.datetime.fromisoformat(event["time"]).timestamp()
            events.append(f"{word}@{int(at * 1e9) - boot_ns}")
        return events


class Contenders:
    """All workers and their contenders. `names` contains the locks of each group."""

    def __init__(self, world, log, rng, program, job, ttl_ms):
        self.world, self.log, self.rng, self.program, self.job = world, log, rng, program, job
        self.alive, self.by_id, self.last_id = {}, {}, 0
        messages = os.path.join(world.folder, "messages")
        self.messages = os.open(messages, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
        self.drain = os.path.join(world.folder, "drain")
        self.environment = {
            "PATH": os.environ["PATH"],
            "CHAOS_LOG": log.path,
            "CHAOS_DRAIN": self.drain,
            "CHAOS_JOB": job,
            "REDISLOCK_CONFIG": "/dev/null",
            "REDISLOCK_QUIET": "1",
            "REDISLOCK_TTL": f"{ttl_ms}ms",
            "REDISLOCK_STATUS_FD": str(EVENTS_FD),
        }
        self._tail, self._rest = open(log.path, "rb"), b""
        self._scripts = collections.deque()  # that have ended, and are not in the log yet
        self._ticks, self._demanded = {}, {}  # for locks with --once: the time of the next tick, or of the last one
        self.workers, self.names = [], {}
        for group in world.GROUPS:
            self._add_workers(group)

    def _add_workers(self, group):
        self.names[group] = []
        for suffix, slots, lengths, workers in QUORUM_USES if group == "three" else USES:
            name = f"{group}-{suffix}"
            self.names[group].append(name)
            self.log.write("name", name=name, group=group, slots=slots)
            for words in [words for number, words in workers for _ in range(number)]:
                host = self.world.hosts[len(self.workers) % len(self.world.hosts)]
                worker = Worker(group, name, host, words, lengths)
                worker.due_ns = None if worker.once else 0
                self.workers.append(worker)
            if worker.once and not worker.on_demand:
                self._ticks[name] = now_ns() + self.rng.randrange(TICK_NS)

    def _tick(self, name, spread_ms):
        for worker in self.workers:
            if worker.name == name:
                worker.tick += 1
                worker.due_ns = now_ns() + self.rng.randint(0, spread_ms) * 1_000_000

    def demand(self, name):
        """Starts the workers of this lock, unless their last tick is too recent."""
        if now_ns() >= self._demanded.get(name, 0) + TICK_NS:
            self._demanded[name] = now_ns()
            self._tick(name, 0)

    def start_due(self):
        """Starts the contenders that are due."""
        now = now_ns()
        for name in [name for name, time in self._ticks.items() if time <= now]:
            self._ticks[name] = now + TICK_NS
            self._tick(name, CLOCKS_DIFFER_MS)
        due = [worker for worker in self.workers if worker.due_ns is not None and worker.due_ns <= now]
        for worker in sorted(due, key=lambda worker: (not worker.once, worker.due_ns))[:AT_ONCE]:
            self._start(worker)

    def _start(self, worker):
        self.last_id += 1
        has_second_process = self.rng.random() < 0.5 and worker.how != "attach"  # which stops only the script
        statuses = [0] if worker.on_demand else ONCE_STATUSES if worker.once else STATUSES
        work = [str(self.rng.randint(*worker.lengths)), str(self.rng.choice(statuses)), str(int(has_second_process))]
        work.append(str(LINGER_MS if worker.how.endswith("shell") else 0))
        environment = dict(
            self.environment,
            CHAOS_ID=str(self.last_id),
            CHAOS_WORK=" ".join(work),
            REDISLOCK_URL=self.world.url(worker.group),
        )
        argv = [self.program, *worker.words, worker.name]
        if worker.how in SCRIPTS:
            argv = ["/bin/sh", "-c", SCRIPTS[worker.how], *argv]
        else:
            argv += ["-c", SHELL] if worker.how == "shell" else ["--", self.job, *work]
        if worker.how == "attach-shell":
            # A stop searches /proc several times before the release. With the normal priority, that can take seconds
            # here, and no stall in the log would explain the delay. favour() would not reach the background process.
            argv = ["/usr/bin/nice", f"--adjustment={FAVOURED}", *argv]
        events = os.memfd_create("events")
        spawned = now_ns()  # before the process starts, so that its events are later
        with self.world.network.nodes[worker.host].inside():
            pid = start(argv, environment, self.messages, [(events, EVENTS_FD)])
        contender = Contender(self.last_id, worker, pid, events)
        self.alive[pid] = self.by_id[contender.id] = contender
        worker.due_ns = None
        self.log.write(
            "spawn",
            id=contender.id,
            pid=pid,
            name=worker.name,
            host=worker.host,
            at=spawned,
            how=worker.how,
            words="_".join(worker.words),
            tick=worker.tick,
        )

    def ended(self, pid, status):
        """Logs the end of a contender. Returns False if the process was not one."""
        contender = self.alive.pop(pid, None)
        if contender is None:
            return False
        worker = contender.worker
        status = os.waitstatus_to_exitcode(status)  # negative for a signal
        if worker.how in SCRIPTS:
            self._scripts.append((now_ns(), contender, status))
        else:
            self._log_exit(now_ns(), contender, status)
        del self.by_id[contender.id]
        contender.pid = 0
        if not worker.once:
            was_quick = "-n" in worker.words or status == os.EX_NOPERM
            pause = self.rng.uniform(0.4, 1.5) if was_quick else self.rng.uniform(0.0, 0.3)
            worker.due_ns = now_ns() + int(pause * 1e9)
        return True

    def log_exits(self, at_end=False):
        """Logs the ends of the scripts whose background processes have written all events."""
        while self._scripts and (at_end or self._scripts[0][0] + BACKGROUND_NS < now_ns()):
            self._log_exit(*self._scripts.popleft())

    def _log_exit(self, at, contender, status):
        events = contender.read_events()
        if f"ended:{128 - status}@" in "".join(events):  # a signal that was sent to redislock, too
            status = 128 - status
        self.log.write("exit", id=contender.id, at=at, status=status, events=",".join(events))
        os.close(contender.events)

    def _read_log(self):
        """Finds out which contenders hold a lock."""
        *lines, self._rest = (self._rest + self._tail.read()).split(b"\n")
        for line in lines:
            if b" start " in line or b" end " in line:
                number = int(line.split(b" id=")[1].split()[0])
                if number in self.by_id:
                    self.by_id[number].state = "holder" if b" start " in line else "ended"
                    self.by_id[number].since_ns = int(line.split()[0])

    def find(self, name, state):
        """Returns a "holder" or "waiter" of this lock, or None."""
        self._read_log()
        for contender in self.alive.values():
            if contender.worker.name == name and contender.state == state:
                return contender
        return None

    def processes(self):
        """Returns all processes of all runs, with the number of the run. It finds them by their environment."""
        found = {}
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/environ", "rb") as file:
                for entry in file.read().split(b"\0"):
                    if entry.startswith(b"CHAOS_ID="):
                        found[int(pid)] = int(entry.partition(b"=")[2])
        return found

    def processes_of(self, contender):
        return [pid for pid, number in self.processes().items() if number == contender.id]

    def background_processes(self, contender):
        """Returns the PID of the background process of a script in a list, without that of its watchdog process."""
        parents = {}
        for pid in self.processes_of(contender):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", "rb") as stat:
                if pid != contender.pid and os.readlink(f"/proc/{pid}/exe") == self.program:
                    parents[pid] = int(stat.read().rpartition(b")")[2].split()[1])
        return [pid for pid in parents if pid in parents.values()]
