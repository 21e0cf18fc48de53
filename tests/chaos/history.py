"""Reads the log of a chaos run: the jobs, the faults and the other lines."""

import bisect
import collections
import functools
import sys

S = 1_000_000_000  # all times are in ns of CLOCK_BOOTTIME
MS = S // 1000


class Job:
    """All that the log contains about one contender."""

    def __init__(self, fields, spawned):
        self.id, self.name, self.host = int(fields["id"]), fields["name"], fields["host"]
        self.pid, self.tick = fields["pid"], int(fields["tick"])
        self.attach, self.in_shell = fields["how"].startswith("attach"), fields["how"].endswith("shell")
        self.words = fields["words"].split("_")
        self.spawned, self.start, self.last, self.exited = spawned, None, None, None
        self.fence, self.slot = 0, "0"
        self.ended = None  # the exit status of the command
        self.stopped = None  # when the command has received TERM
        self.status = None  # the exit status of redislock or of the script; negative for a signal
        self.events, self.faults = ([], [])  # pairs of an event and its time; the faults of its processes

    def mode(self):
        return "s" if "-s" in self.words else "slots" if "-S" in self.words else "x"

    def has(self, *events):
        """Returns True if there was one of these events. An event may be given without its reason or status."""
        return any(event in events or event.partition(":")[0] in events for event, _ in self.events)

    def lost_while_running(self):
        """Returns True if it has reported a loss before the end of its command, and not only at the release."""
        return next((event for event, _ in self.events if event.startswith(("lost", "exited"))), "").startswith("lost")

    def times(self, *events):
        return [time for event, time in self.events if event.partition(":")[0] in events]

    def acquired(self):
        """Returns when it had the lock for its command, or for the last time, or None."""
        return min(filter(None, [self.start, *self.times("acquired")[-1:]]), default=None)

    @functools.cache
    def gone(self):
        """Returns when redislock has ended. A background process ends after its script."""
        if self.exited is None:
            return sys.maxsize
        return max([self.exited, *(time for _, time in self.events[-1:])])

    def duration(self, option):
        """Returns the value of --once or -w."""
        word = self.words[self.words.index(option) + 1]
        return sys.maxsize if word == "inf" else int(word.removesuffix("s")) * S

    def event_names(self):
        return ",".join(event for event, _ in self.events)

    def had(self, *kinds):
        """Returns the faults of these kinds that its processes had."""
        return [fault for fault in self.faults if fault.kind in kinds]

    def worked(self):
        """Returns True if the command has done its work."""
        return self.ended == 0 and not self.stopped


class Fault:
    """A fault. `end` is the largest time while it has not ended."""

    def __init__(self, fields, begin):
        self.kind, self.group, self.target = fields["kind"], fields["group"], fields["target"]
        self.begin, self.end = begin, sys.maxsize
        self.of_process = "id" in fields
        self.ids = [int(number) for number in fields.get("id", "").split(",") if number]
        self.step = int(fields.get("seconds", 0)) * S  # of a clock

    def overlaps(self, begin, end):
        return self.begin <= end and self.end >= begin


class History:
    """The log, read once."""

    def __init__(self, path):
        self.jobs, self.names, self.faults, self.marks = {}, {}, {}, {}
        self.lines = collections.defaultdict(list)  # the other lines, as pairs of a time and the fields
        entries = []
        with open(path, encoding="utf-8", errors="replace") as file:
            for line in file:
                try:
                    time, word, *rest = line.split()
                    fields = dict(field.split("=", 1) for field in rest)
                    entries.append((int(fields.pop("at", time)), word, fields))
                except ValueError:
                    self.lines["invalid"].append((0, {"line": line.strip()}))
        # a job may write its first line before the driver does
        for time, word, fields in sorted(entries, key=lambda entry: entry[1] != "spawn"):
            self._read(time, word, fields)
        self.ttl = int(self.lines["run"][0][1]["ttl_ms"]) * 1_000_000 if self.lines["run"] else 3 * S
        self.contenders = collections.defaultdict(list)  # of each lock
        for job in sorted(self.jobs.values(), key=lambda job: job.spawned):
            self.contenders[job.name].append(job)
        self.samples = collections.defaultdict(list)  # for a lock and a server: pairs of a time and the holder's PID
        for time, fields in self.lines["sample"]:
            self.samples[fields["name"], fields["server"]].append((time, fields["pid"]))

    def group(self, job):
        return self.names[job.name]["group"]

    def rivals(self, job, begin, end):
        """Iterates over the other contenders for the lock that existed in this time."""
        others = self.contenders[job.name]
        others = reversed(others[: bisect.bisect(others, end, key=lambda other: other.spawned)])
        return (other for other in others if other.gone() >= begin and other is not job)

    def _read(self, time, word, fields):
        if word == "spawn":
            self.jobs[int(fields["id"])] = Job(fields, time)
        elif word in ("start", "tick", "term", "end", "exit"):
            self._read_job(self.jobs[int(fields["id"])], time, word, fields)
        elif word == "fault":
            fault = self.faults[fields["n"]] = Fault(fields, time)
            for number in fault.ids:
                self.jobs[number].faults.append(fault)
        elif word == "healed":
            self.faults[fields["n"]].end = time
        elif word == "name":
            self.names[fields["name"]] = fields
        elif word in ("calm", "drain", "over"):
            self.marks[word] = time
        else:
            self.lines[word].append((time, fields))

    @staticmethod
    def _read_job(job, time, word, fields):
        if word == "exit":
            job.exited, job.status = time, int(fields["status"])
            for event in filter(None, fields["events"].split(",")):
                name, _, at = event.partition("@")
                job.events.append((name, int(at or time)))
            return
        if word == "start":
            job.start, job.fence, job.slot = time, int(fields["fence"]), fields["slot"]
        elif word == "end":
            job.ended = int(fields["status"])
        elif word == "term":
            job.stopped = job.stopped or time
        job.last = max(job.last or 0, time)
