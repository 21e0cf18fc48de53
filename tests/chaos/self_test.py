"""The self-test of the checker: it accepts a correct log, finds each kind of violation, and limits each excuse to its
cause. Prints TAP.
"""

import os
import tempfile

import checker


class Story:
    """Builds a log. The calls can have any order, and times are in ms."""

    def __init__(self):
        self.lines = []
        self.add(0, "run seed=1 seconds=60 ttl_ms=3000")
        for number, name in enumerate(["one-a", "one-shared", "one-slots", "one-once", "loose-a", "pair-a", "three-b"]):
            slots = 2 if name == "one-slots" else 0
            self.add(0, f"name name={name} group={name.partition('-')[0]} slots={slots}")
            self.job(900 + number, 40000, 42500, name, fence=90000 + number)
        self.add(41000, "calm")
        self.add(42000, "drain")
        self.add(50000, "over")

    def add(self, time, text):
        self.lines.append((time, text))

    def spawn(self, number, at, name="one-a", words="-w_inf", how="run", tick=0):
        self.add(at, f"spawn id={number} pid={number + 1000} name={name} host=h1 how={how} words={words} tick={tick}")

    def exit(self, number, at, status=0, events="acquired,started,exited:0,ended:0"):
        self.add(at, f"exit id={number} status={status} events={events}")

    def start(self, number, begin, fence=None, slot=0):
        self.add(begin, f"start fence={fence or begin} slot={slot} id={number}")

    def job(self, number, begin, end, name="one-a", fence=None, slot=0, status=0, spawned=None, **options):
        """Adds a complete job, whose redislock starts 50 ms earlier and ends 5 ms later."""
        self.spawn(number, begin - 50 if spawned is None else spawned, name, **options)
        self.start(number, begin, fence, slot)
        for time in range(begin + 20, end, 200):
            self.add(time, f"tick id={number}")
        self.add(end, f"end status={status} id={number}")
        self.exit(number, end + 5, status, f"acquired,started,exited:{status},released,ended:{status}")

    def once(self, number, begin, end, tick=1, **options):
        self.job(number, begin, end, "one-once", words="--once_5s_-w_inf", tick=tick, **options)

    def fault(self, number, at, until, kind, group="one", target="one-a", more=""):
        self.add(at, f"fault n={number} kind={kind} group={group} target={target} {more}")
        self.add(until, f"healed n={number}")

    def events(self, number, at, status=0, **times):
        """Replaces the exit of a job. Events are given with their times; lost_expired means lost:expired."""
        self.remove(f"exit id={number} ")
        events = [f"{event.replace('_', ':')}@{time * 1_000_000}" for event, time in times.items()]
        self.exit(number, at, status, ",".join([*events, f"ended:{status}"]))

    def change(self, text, new_text):
        self.lines = [(time, line.replace(text, new_text)) for time, line in self.lines]

    def remove(self, text):
        self.lines = [(time, line) for time, line in self.lines if text not in line]

    def check(self):
        with tempfile.TemporaryDirectory() as folder:
            path = os.path.join(folder, "log")
            with open(path, "w", encoding="ascii") as file:
                for time, text in sorted(self.lines, key=lambda line: line[0]):
                    file.write(f"{time * 1_000_000} {text}\n")
            return checker.Checker(path)


def cases():
    """Returns (title, log, expected violations, expected excuses) for each test."""
    for group in (good, overlaps, fences, once, expiry, statuses, reasons, ends, losses, freezes, removals, delays):
        yield from group()
    for group in (stalls, quorums, records, refusals, renewals, waiters, expiries, late_successes, shells):
        yield from group()
    for group in (listeners, slow_networks, moved_slots, shared_holders, late_losses):
        yield from group()


def good():
    story = Story()
    story.job(1, 1000, 1500)
    story.job(2, 1600, 1900, status=75)
    story.job(3, 1000, 1500, "one-shared", words="-s")
    story.job(4, 1200, 1900, "one-shared", words="-s")
    story.job(5, 1000, 1500, "one-slots", slot=1, words="-S_2")
    story.job(6, 1001, 1900, "one-slots", slot=2, words="-S_2")
    story.add(1100, "sample server=one name=one-a kind=held pid=1001 pttl=2900")
    yield "a good log", story, [], []


def overlaps():
    story = Story()
    story.job(1, 1000, 1500)
    story.job(2, 1400, 1900, spawned=990)
    yield "two jobs at once", story, ["overlap"], []
    story = Story()
    story.job(1, 1000, 1500, "one-shared", words="-s")
    story.job(2, 1300, 1900, "one-shared", words="-x", spawned=990)
    yield "an exclusive job beside a shared one", story, ["overlap"], []
    story = Story()
    story.job(1, 1000, 1500, "one-slots", slot=1, words="-S_2")
    story.job(2, 1300, 1900, "one-slots", slot=1, words="-S_2", spawned=990)
    yield "two jobs in one slot", story, ["overlap"], []
    story = Story()
    for number in (1, 2, 3):
        story.job(number, 1000 + number, 1500, "one-slots", slot=number, words="-S_2")
    yield "three jobs in two slots", story, ["overlap"], []


def fences():
    story = Story()
    story.job(1, 1000, 1500, fence=7000)
    story.job(2, 1600, 1900, fence=6999)
    yield "a fencing token that decreases", story, ["fencing token"], []
    story = Story()
    story.job(1, 1000, 1500, fence=7000)
    story.job(2, 1600, 1900, fence=7000, spawned=900)
    yield "a fencing token for two jobs", story, ["fencing token"], []


def once():
    story = Story()
    story.once(1, 1000, 1500, status=1)
    story.once(2, 1600, 1900, spawned=1001)
    story.spawn(3, 1002, "one-once", "--once_5s_-w_inf", tick=1)
    story.exit(3, 1905, events="waiting,done,ended:0")
    story.once(4, 13000, 13500, tick=2)
    yield "a failed run, a successful one, a skipped one, and the next tick", story, [], []
    story = Story()
    story.once(1, 1000, 1500)
    story.once(2, 1600, 1900, spawned=1001)
    yield "a run after a success", story, ["second run"], []
    story = Story()
    story.once(1, 13000, 13500, tick=2)
    story.once(2, 13600, 13900, tick=1, spawned=1001)
    yield "a run of the tick before a success", story, ["second run"], []
    for kind, end, excused in (
        ("kill-holder", "status=-9 events=acquired,started", "second run, killed before the release"),
        ("term-holder", "status=0 events=released,ended:0", "second run, asked to stop"),
        ("unlock", "status=0 events=acquired,started,exited:0,ended:0", "second run, --unlock"),
    ):
        story = Story()
        story.once(1, 1000, 1500)
        story.change("exit id=1 status=0 events=acquired,started,exited:0,released,ended:0", f"exit id=1 {end}")
        story.fault(1, 1501, 1501, kind, target="one-once", more="id=1")
        story.once(2, 4600, 4900, spawned=1001)
        yield f"a run after a success and {kind}", story, [], [excused]
    for until, violations, excused in ((1504, ["second run"], []), (4000, [], ["second run, frozen at the end"])):
        story = Story()
        story.once(1, 1000, 1500)
        story.fault(1, 1300, until, "stop-holder", target="one-once", more="id=1")
        story.once(2, 4600, 4900, spawned=1001)
        yield f"a run after a success whose redislock was frozen until {until} ms", story, violations, excused
    for what, line in (("failed", "end status=1 id=1"), ("was stopped", "term id=1")):
        story = Story()
        story.once(1, 1000, 1500, status=int("failed" in what))
        story.fault(1, 1400, 1400, "term-holder", target="one-once", more="id=1")
        story.add(1499, line)
        story.spawn(2, 1001, "one-once", "--once_5s_-w_inf", tick=1)
        story.exit(2, 1905, events="waiting,done,ended:0")
        yield f"a run that is skipped after one that {what}", story, ["missed tick"], []


def expiry():
    story = Story()
    story.job(1, 1000, 1500)
    story.add(5100, "sample server=one name=one-a kind=held pid=1001 pttl=100")
    yield "a lock that outlives its holder", story, ["lock without holder"], []
    story = Story()
    story.add(5100, "sample server=one name=one-a kind=held pid=1 pttl=9000")
    yield "a lease longer than the TTL", story, ["long expiry"], []
    story = Story()
    story.add(5100, "sample server=one name=one-a kind=held pid=1 pttl=-1")
    yield "a lock without expiry", story, ["lock without expiry"], []
    story = Story()
    story.add(49000, "left server=one name=one-a kind=held pid=1 pttl=100")
    yield "a lock that exists at the end", story, ["lock without holder"], []
    story = Story()
    story.add(49000, "immortal server=one key=lock:{lock:one-a}:state")
    yield "a key without expiry", story, ["immortal"], []


def statuses():
    story = Story()
    story.job(1, 1000, 1500, status=3)
    story.change("exit id=1 status=3", "exit id=1 status=0")
    yield "a status that is not the job's", story, ["wrong status"], []
    for what, status, events, words in (
        ("75 of a run that waits without a limit", 75, "held,ended:75", "-w_inf"),
        ("75 without a holder", 75, "ended:75", "-n"),
        ("0 without a job", 0, "ended:0", "-n"),
        ("a bug", 70, "ended:70", "-n"),
        ("a crash", -11, "", "-n"),
    ):
        story = Story()
        story.spawn(1, 1000, words=words)
        story.exit(1, 1100, status, events)
        story.job(2, 900, 1500)
        yield what, story, ["wrong status"], []
    story = Story()
    story.spawn(1, 950)
    story.start(1, 1000)
    story.exit(1, 1100, 79, "acquired,started,exited:9,released,ended:79")
    yield "a job killed without a reason", story, ["wrong status"], []


def reasons():
    for fault, violations in ((None, ["no reason"]), ("h2:one", ["no reason"]), ("h1:one", [])):
        story = Story()
        story.spawn(1, 1000, words="-n")
        story.exit(1, 9000, 69, "unavailable,ended:69")
        if fault:
            story.fault(1, 500, 8000, "partition", target=fault)
        yield f"69 with the partition {fault}", story, violations, []
    story = Story()
    story.job(1, 1000, 3000, status=79)
    story.add(2900, "term id=1")
    story.change("exited:79", "lost:expired,stopping:expired,exited:79")
    yield "a job that is stopped without a fault", story, ["no reason"], []


def ends():
    story = Story()
    story.job(1, 1000, 1500)
    story.add(2100, "tick id=1")
    yield "a process that outlives its redislock", story, ["orphan"], []
    story = Story()
    story.add(49500, "orphan pid=77 id=1")
    yield "a process that runs at the end", story, ["orphan"], []
    story = Story()
    story.add(49500, "hang id=1 name=one-a")
    yield "a contender that hangs", story, ["hang"], []
    story = Story()
    story.remove("id=900")
    story.spawn(1, 30000)
    yield "a lock that nobody acquires in the calm time", story, ["hang"], []
    story = Story()
    story.remove("over")
    yield "a run that is not complete", story, ["log"], []


def losses():
    for late, violations, excused in ((1900, [], ["overlap, restart without data"]), (7500, ["overlap"], [])):
        story = Story()
        story.fault(1, 1500, 1600, "server-empty", "loose", "loose")
        story.job(1, 1000, 8000, "loose-a")
        story.job(2, late, late + 100, "loose-a")
        yield f"data loss, {late - 1500} ms before", story, violations, excused
    story = Story()
    story.fault(1, 1500, 1600, "server-empty", "loose", "loose")
    story.job(1, 1000, 2000)
    story.job(2, 1900, 1950, spawned=990)
    yield "data loss of another server", story, ["overlap"], []

    for late, violations, excused in ((3000, [], ["overlap, failover"]), (9500, ["overlap"], [])):
        story = Story()
        for time, state in ((100, "m1:1,m2:0"), (2500, "m1:1,m2:1"), (4000, "m1:0,m2:1")):
            story.add(time, f"role group=pair state={state}")
        story.job(1, 1000, 9900, "pair-a")
        story.job(2, late, late + 100, "pair-a", spawned=990)
        yield f"failover, overlap at {late} ms", story, violations, excused


def freezes():
    for tail, violations, excused in ((6300, [], ["overlap, frozen host"]), (8000, ["overlap"], [])):
        story = Story()
        story.fault(1, 1500, 6000, "freeze-job", more="id=1")
        story.job(1, 1000, tail)
        story.job(2, 5000, 5100, spawned=990)
        yield f"frozen whole, alive {tail - 6000} ms after the end of the freeze", story, violations, excused

    for begun in (1001, 2500):
        story = Story()
        story.spawn(1, 950)
        story.start(1, 1000)
        story.fault(1, begun, begun + 1, "kill-holder", more="id=1")
        story.exit(1, begun + 5, -9, "acquired,started")
        story.add(9000, "tick id=1")
        story.job(2, 6000, 6100)
        yield f"killed {begun - 1000} ms after the start", story, ["orphan", "overlap"], []

    story = Story()
    story.fault(1, 1100, 1600, "freeze-job", more="id=1")
    story.job(1, 1000, 1700)
    story.job(2, 1300, 1400)
    yield "an overlap during a freeze that is shorter than the lease", story, ["overlap"], []

    story = Story()
    story.fault(1, 2000, 2001, "kill-background", more="id=1")
    story.job(1, 1000, 31000, how="attach")
    story.job(2, 5000, 32000)
    yield "a script that runs for 29 s after its background process was killed", story, ["overlap"], []


def removals():
    for tail, cut, excused in ((2500, 0, True), (4000, 0, False), (4000, 4000, True), (6000, 6000, False)):
        story = Story()
        story.fault(1, 1500, 1500, "unlock", more="id=1")
        if cut:
            story.fault(2, 1500, cut, "host-cut", "host", "h1")
        story.job(1, 1000, tail)
        story.job(2, 1600, 7000, spawned=990)
        title = f"a job that runs for {tail - 1500} ms after --unlock, {'not ' if cut else ''}connected"
        yield title, story, *verdict("overlap", excused and "--unlock")


def delays():
    for until, violations, excused in (
        (4000, [], ["lock without holder, late request"]),
        (1200, ["lock without holder"], []),
    ):
        story = Story()
        story.job(1, 1000, 1500)
        story.fault(1, 1100, until, "partition", target="h1:one")
        story.add(6900, "sample server=one name=one-a kind=held pid=1001 pttl=100")
        yield f"a request held up until {until} ms", story, violations, excused

    for seconds, kind, excused in ((-2, "server-empty", True), (-1, "server-empty", False), (-2, "server-stop", False)):
        story = Story()
        story.fault(1, 1500, 1500, "clock-back", "loose", "loose", f"seconds={seconds}")
        story.fault(2, 1610, 1620, kind, "loose", "loose")
        story.job(1, 1000, 1600, "loose-a", fence=7000)
        story.job(2, 1700, 1900, "loose-a", fence=5700)
        title = f"a fencing token that is 1300 smaller after a step of {seconds} s and {kind}"
        yield title, story, *verdict("fencing token", excused and "clock back")


def verdict(what, cause):
    """Returns the violations and the excuses for one event."""
    return ([], [f"{what}, {cause}"]) if cause else ([what], [])


def stalls():
    story = Story()
    story.job(1, 1000, 31000)
    story.job(2, 2000, 32000)
    story.add(1500, "stall ms=210")
    yield "an overlap of 29 s after a stall of 210 ms", story, ["overlap"], []
    story = Story()
    story.job(1, 1000, 4150)
    story.job(2, 4100, 5000)
    story.add(4090, "stall ms=2500")
    yield "an overlap of 50 ms after a stall until the end of the lease", story, [], ["overlap, stalled machine"]


def quorums():
    story = Story()
    story.fault(1, 4000, 5000, "server-empty", "three", "q1")
    story.job(1, 6000, 8000, "three-b")
    story.job(2, 6500, 8500, "three-b")
    yield "two jobs that start after one of three servers was emptied", story, ["overlap"], []
    for apart, cause in ((100, "restart without data"), (2000, None)):
        story = Story()
        story.fault(1, 5800 - apart, 6000 - apart, "rolling-restart", "three", "q1")
        story.fault(2, 6000, 6200, "rolling-restart", "three", "q2")
        story.job(1, 1000, 7000, "three-b")
        story.job(2, 6500, 8500, "three-b")
        yield f"an overlap after two of three servers were emptied {apart} ms apart", story, *verdict("overlap", cause)
    for kind, until, is_blocked in (("connections-cut", 1101, 0), ("server-stop", 4000, 0), ("server-stop", 4000, 1)):
        story = Story()
        story.job(1, 1050, 3000, "three-b")
        story.events(1, 3000, 79, lost_expired=2960, stopping_expired=2960)
        story.fault(1, 1100, until, kind, "three", "q1")
        story.add(1080, f"sample server=q2 name=three-b kind=held pid={1001 + is_blocked} pttl=2900")
        title = f"a job with {3 - is_blocked} votes that is stopped after {kind} on one of three servers"
        yield title, story, [] if is_blocked else ["no reason"], []


def records():
    for servers, cause in ((["q1", "q2"], None), (["q1", "q2", "q3"], "restart without data")):
        story = Story()
        story.job(1, 1000, 3000, "three-b", words="--once_5s", tick=1)
        for number, server in enumerate(servers, 2):
            story.fault(number, number * 2200, number * 2200 + 200, "rolling-restart", "three", server)
        story.job(2, 11000, 11500, "three-b", spawned=1001, words="--once_5s", tick=1)
        yield f"a second run after {len(servers)} of 3 servers were emptied", story, *verdict("second run", cause)


def refusals():
    story = Story()
    story.spawn(1, 1000, "three-b", "-n")
    story.exit(1, 1100, 75, "held,ended:75")
    yield "75 for a lock that nobody has held", story, ["no reason"], []
    for events, violations in (("", []), ("waiting,", ["no reason"])):
        story = Story()
        story.fault(1, 1050, 2000, "logins-cut", target="all")
        story.spawn(1, 1000)
        story.exit(1, 1100, 77, f"{events}ended:77")
        yield f"77 after {'a later' if events else 'the first'} login", story, violations, []


def renewals():
    for kind, until, excused in (("logins-cut", 3000, 1), ("logins-cut", 2100, 0), ("logins-refused", 3000, 0)):
        story = Story()
        story.fault(1, 1500, until, kind, target="all")
        story.job(1, 1000, 2950)
        story.events(1, 3000, 79, lost_expired=2910, stopping_expired=2910)
        yield f"a job that is stopped after {kind} until {until} ms", story, [] if excused else ["no reason"], []
    story = Story()
    story.fault(1, 1500, 1600, "server-empty", "loose", "loose")
    story.job(1, 1000, 1750, "loose-a")
    story.events(1, 1800, 79, lost_lost=1700, stopping_lost=1700)
    yield "a lock that is not restored although nobody else wants it", story, ["no reason"], []
    for when, begin, violations, excused in (
        ("80 ms before", 1620, [], ["overlap, clock forward"]),
        ("only after", 1810, ["no reason"], []),
    ):
        story = Story()
        story.job(3, 600, 900, "loose-a")  # a holder from before the loss does not count
        story.fault(1, 1500, 1500, "clock-forward", "loose", "loose")
        story.job(1, 1000, 1750, "loose-a")
        story.events(1, 1800, 79, lost_lost=1700, stopping_lost=1700)
        story.job(2, begin, 2500, "loose-a", spawned=1600)
        yield f"a rival acquires a missing lock {when} its holder stops", story, violations, excused


def waiters():
    for what, kind, spawned, seen, cause in (
        ("a waiter that has seen the holder", "server-snapshot", 1400, {"waiting": 1410}, None),
        ("a waiter that has seen the holder", "evict", 1400, {"waiting": 1410}, None),
        ("a run that has seen the outage", "server-snapshot", 1600, {}, None),
        ("a new run", "server-snapshot", 2010, {}, "old snapshot"),
        ("a new run", "evict", 2010, {}, "eviction"),
    ):
        story = Story()
        story.fault(1, 1500, 2000, kind, "loose", "loose-a" if kind == "evict" else "loose")
        story.job(1, 1000, 2200, "loose-a")
        story.job(2, 2050, 2500, "loose-a", spawned=spawned)
        story.events(2, 2505, **seen, released=2501)
        yield f"after {kind}, {what} starts beside it", story, *verdict("overlap", cause)


def listeners():
    for kind, cause in (("evict", "eviction"), ("flush", "flush"), ("unlock", "--unlock")):
        for what, begin, obstacle, excused in (
            ("that listens", 1000, None, False),
            ("in its first second", 5500, None, True),
            ("in its second second", 4600, None, False),
            ("that is frozen", 1000, (5900, 6200, "stop-holder", "loose", "loose-a", "id=1"), True),
            ("that was frozen before", 1000, (4900, 5200, "stop-holder", "loose", "loose-a", "id=1"), False),
            ("that is cut off", 1000, (5900, 6200, "partition", "loose", "h1:loose"), True),
            ("while another host is cut off", 1000, (5900, 6200, "partition", "loose", "h2:loose"), False),
        ):
            story = Story()
            story.fault(1, 6000, 6000, kind, "loose", "loose-a", "id=1" if kind == "unlock" else "")
            if obstacle:
                story.fault(2, *obstacle)
            story.job(1, begin, 6300, "loose-a")
            story.job(2, 6100, 6500, "loose-a")
            yield f"after {kind}, a new run beside a holder {what}", story, *verdict("overlap", excused and cause)
    for after, cause in ((100, "restart without data"), (900, None)):
        story = Story()
        story.fault(1, 5500, 6000, "server-empty", "loose", "loose")
        story.job(1, 1000, 7000, "loose-a")
        story.job(2, 6000 + after, 7500, "loose-a")
        yield f"a new run beside the holder, {after} ms after a restart", story, *verdict("overlap", cause)


def slow_networks():
    for renewed, cause in ((2000, None), (2500, "flush")):
        story = Story()
        story.fault(1, 1500, 4000, "delay", "host", "h1")
        story.fault(2, 2600, 2600, "flush", "loose", "loose")
        story.job(1, 1000, 2900, "loose-a")
        story.events(1, 2905, extended=renewed, released=2901)
        story.job(2, 2700, 3500, "loose-a")
        yield f"an overlap on a slow network, with a renewal {renewed - 2000} ms late", story, *verdict("overlap", cause)


def moved_slots():
    for after, cause in ((900, "--unlock"), (1500, None)):
        story = Story()
        story.add(0, "name name=cluster-a group=cluster slots=0")
        story.fault(1, 5500 - after, 6000 - after, "slot-move", "cluster", "cluster-a")
        story.fault(2, 6000, 6000, "unlock", "cluster", "cluster-a", "id=1")
        story.job(1, 1000, 6300, "cluster-a")
        story.job(2, 6100, 6500, "cluster-a")
        yield f"an overlap after --unlock, {after} ms after the slot has moved", story, *verdict("overlap", cause)


def shared_holders():
    for kind, begin, cause in (
        ("flush", 1000, None),
        ("flush", 5500, "flush"),
        ("evict", 5500, None),
        ("clock-forward", 1000, "clock forward"),
    ):
        story = Story()
        story.fault(1, 6000, 6000, kind, "loose", "loose-a")
        story.job(1, begin, 6300, "loose-a", words="-s")
        story.job(2, 6100, 6500, "loose-a")
        yield f"after {kind}, a run beside a shared job of {6000 - begin} ms", story, *verdict("overlap", cause)
    for kind, holders, excused in (("server-empty", 2, 0), ("server-snapshot", 1, 0), ("server-snapshot", 2, 1)):
        story = Story()
        story.fault(1, 1500, 1600, kind, "loose", "loose")
        for number in range(1, holders + 1):
            story.job(number, 1000 + number, 1750, "loose-a", words="-s")
        story.events(1, 1800, 79, lost_lost=1700, stopping_lost=1700)
        yield f"one of {holders} shared holders is not restored after {kind}", story, [] if excused else ["no reason"], []


def expiries():
    for kind, begin in (("clock-forward", 4000), ("clock-forward", 3500), ("evict", 4000)):
        story = Story()
        story.fault(1, 3300, 3300, kind, "loose", "loose-a" if kind == "evict" else "loose")
        story.job(1, 1000, 4200, "loose-a")
        story.job(2, begin, 4500, "loose-a", spawned=1400)
        story.events(2, 4505, waiting=1410, released=4501)
        yield f"after {kind}, a waiter starts {4000 - begin} ms before the expiry", story, *verdict("overlap", None)


def late_successes():
    story = Story()
    story.once(1, 1000, 1500)
    story.events(1, 1505)
    story.fault(1, 1490, 1510, "connections-cut", target="one")
    story.once(2, 4000, 4500)
    yield "a second run after a release that was given up after 5 ms", story, ["no reason", "second run"], []
    too_long = "outage for longer than --once"
    for until, exited, cause in ((5000, 4000, None), (5000, 5100, None), (7000, 4000, None), (7000, 5960, too_long)):
        story = Story()
        story.once(1, 1000, 1500)
        story.events(1, exited)
        story.fault(1, 1400, until, "outage-at-success", target="one-once")
        story.once(2, until + 10, until + 500, spawned=1001)
        yield f"an outage until {until} ms, a success reported until {exited} ms", story, *verdict("second run", cause)


def late_losses():
    for flushed, violations in ((5500, []), (1500, ["no reason"])):
        story = Story()
        story.fault(1, flushed, flushed, "flush", "loose", "loose")
        story.job(1, 1000, 6000, "loose-a")
        story.events(1, 6005, extended=5000, exited=6001, lost_lost=6002)
        yield f"a loss at the release, {6000 - flushed} ms after a flush and without a rival", story, violations, []
    for lost_first, violations, excused in ((True, [], ["second run, lost lock"]), (False, ["second run"], [])):
        story = Story()
        story.once(1, 1000, 1500)
        story.events(1, 1505, **dict(lost_lost=1499, exited=1501) if lost_first else dict(exited=1501, lost_lost=1502))
        story.once(2, 4600, 4900, spawned=1001)
        title = f"a second run after a loss that is reported {'before' if lost_first else 'after'} the end of the job"
        yield title, story, ["no reason", *violations], excused


def shells():
    story = Story()
    story.job(1, 1000, 1800, how="shell")
    story.fault(1, 1500, 1500, "term-holder", more="id=1")
    story.add(1501, "term id=1")
    story.events(1, 1505, 143, released=1503)
    story.job(2, 1510, 2000, spawned=990)
    yield "a job beside the program of a script that has received TERM", story, ["overlap"], []


def main():
    number = failed = 0
    for what, story, violations, excused in cases():
        number += 1
        result = story.check()
        found = sorted({what for _, what, _ in result.violations})
        excuses = sorted({what for _, what, _ in result.exceptions})
        good = found == violations and excuses == excused
        failed += not good
        print(f"{'ok' if good else 'not ok'} {number} - {what}")
        if not good:
            print(f"# expected {violations} and {excused}\n# " + result.text().replace("\n", "\n# "))
    print(f"1..{number}")
    return int(failed > 0)
