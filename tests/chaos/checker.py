#!/usr/bin/env python3
"""Checks the log of a chaos run.

    checker.py LOG           prints the result for a log that was kept
    checker.py LOG excused   prints each excused event, too
    checker.py --self-test   checks logs with one violation each

Every line of the log starts with a CLOCK_BOOTTIME in ns. A job has certainly run from its `start` to its last
line, so a reported overlap is real. A job that was killed may have run up to one tick longer.

Rules for all locks: jobs that exclude each other never run at the same time, and at most N run with slots. Fencing
tokens increase. No lock outlives its holder by more than the TTL, and every key has an expiry. Every exit status is
that of the job or of redislock, with its reason. No job is stopped, and no outage is reported, without a fault. No job
runs after its redislock has ended. No process hangs, and all of them continue when the faults are over.

With --once, no job starts after one of the same tick has succeeded, and none is skipped before that.

Every lock is released. redislock does not promise these rules after every fault; excuses.py contains the exceptions.
An overlap is counted for each pair of jobs, so one job may be counted many times.
"""

import bisect
import collections
import itertools
import os
import sys

from excuses import Excuses
from history import MS, History, S

SIGNAL_NS = S // 2  # how long a process may run after a signal was sent to it
UNATTENDED = ("kill-background", "stop-background")  # faults after which the watchdog process stops a script
CAUSES_OF_TERM = ("term-holder", "term-waiter", "kill-holder", "kill-waiter", *UNATTENDED)


def excludes(one, other):
    if one.mode() == other.mode() == "s":
        return False
    return not one.mode() == other.mode() == "slots" or one.slot == other.slot


class Checker:
    """The result of a check."""

    def __init__(self, path):
        self.history = History(path)
        self.excuses = Excuses(self.history)
        self.effects = self.excuses.effects
        self.jobs = self.history.jobs.values()
        # the jobs that have started, in this order
        self.by_name = {name: [] for name in self.history.names}
        for job in sorted(filter(lambda job: job.start, self.jobs), key=lambda job: job.start):
            self.by_name[job.name].append(job)
        # each entry is a time, what has happened (and why), and the details
        self.violations, self.exceptions = [], []
        self._check_overlaps()
        self._check_fences()
        self._check_once()
        self._check_expiry()
        self._check_statuses()
        self._check_reasons()
        self._check_processes()
        self._check_end()

    def _report(self, time, what, details, why=None):
        """Reports an exception if there is a reason, and otherwise a violation."""
        if why:
            self.exceptions.append((time, f"{what}, {why}", details))
        else:
            self.violations.append((time, what, details))

    def lines(self, entries):
        begin = self.history.lines["run"][0][0] if self.history.lines["run"] else 0
        return [f"{(time - begin) / S:5.1f} s: {what}: {details}" for time, what, details in sorted(entries)]

    def text(self):
        counts = {
            "contenders": len(self.jobs),
            "acquisitions": sum(map(len, self.by_name.values())),
            "status 75": sum(job.status == 75 for job in self.jobs),
            "status 69": sum(job.status == 69 for job in self.jobs),
            "stopped for a loss": sum(job.lost_while_running() for job in self.jobs),
            "ticks": len({(job.name, job.tick) for job in self.jobs if job.tick}),
            "skipped with --once": sum(job.has("done") for job in self.jobs),
        }
        excused = collections.Counter(what for _, what, _ in self.exceptions)
        return "\n".join(
            [
                "counts: " + ", ".join(f"{what} {count}" for what, count in counts.items()),
                "excused: " + "; ".join(f"{what}: {count}" for what, count in sorted(excused.items())),
                *(f"VIOLATION after {line}" for line in self.lines(self.violations)[:40]),
                f"violations: {len(self.violations)}",
            ]
        )

    def _check_overlaps(self):
        for name, jobs in self.by_name.items():
            slots, active = int(self.history.names[name]["slots"]), []
            for job in jobs:
                active = [other for other in active if other.last > job.start]
                for other in active:
                    if excludes(other, job):
                        end = min(job.last, other.last)
                        why = self.excuses.overlap(other, job) or self.excuses.overlap(job, other)
                        seconds = (end - job.start) / S
                        details = f"{name}: jobs {other.id} and {job.id} ran at the same time for {seconds:.3f} s"
                        self._report(job.start, "overlap", details, why)
                active.append(job)
                if slots and len(active) > slots:
                    causes = (self.excuses.overlap(*pair) for pair in itertools.permutations(active, 2))
                    why = next(filter(None, causes), None)
                    details = f"{name}: jobs {[other.id for other in active]} in {slots} slots"
                    self._report(job.start, "overlap", details, why)

    def _check_fences(self):
        """Checks that a job has a larger fencing token than all jobs that had started before its redislock."""
        for name, jobs in self.by_name.items():
            starts = [job.start for job in jobs]
            highest = [None, *itertools.accumulate(jobs, lambda one, other: max(one, other, key=lambda job: job.fence))]
            seen = {}
            for job in jobs:
                # shared holders may have acquired the lock at the same time
                twin = seen.get(job.fence) if job.mode() != "s" else None
                earlier = twin or highest[bisect.bisect_left(starts, job.spawned)]
                seen[job.fence] = job
                if earlier and job.fence <= earlier.fence:
                    details = f"{name}: job {job.id} has {job.fence}, after {earlier.fence} of job {earlier.id}"
                    self._report(job.start, "fencing token", details, self.excuses.fence(job, earlier))

    def _check_once(self):
        for job in self.jobs:
            if not job.tick or not (job.start or job.exited):
                continue
            # the success of a later tick counts as well
            successes = [
                other
                for other in self.by_name[job.name]
                if other.worked() and other.tick >= job.tick and other.last < (job.start or job.exited)
            ]
            if job.start:
                for other in successes:
                    why = self.excuses.second_run(other, job)
                    details = f"{job.name}: job {job.id} started after the success of job {other.id}"
                    self._report(job.start, "second run", details, why)
            elif job.has("done") and not successes:
                earlier = [other for other in self.by_name[job.name] if other.worked() and other.last < job.exited]
                why = earlier and self.excuses.missed_tick(job, earlier[-1])
                self._report(job.exited, "missed tick", f"{job.name}: job {job.id} was skipped without a success", why)

    def _check_expiry(self):
        holders = collections.defaultdict(list)
        for job in sorted(self.jobs, key=lambda job: job.spawned):
            holders[(job.name, job.pid)].append(job)
        reported = set()
        samples = [(word, *sample) for word in ("sample", "left") for sample in self.history.lines[word]]
        for word, time, fields in samples:
            name, server, pttl = fields["name"], fields["server"], int(fields["pttl"]) * MS
            if pttl < 0:
                self._report(time, "lock without expiry", f"{name} on {server}")
            elif pttl > self.history.ttl + S:
                why = self._clock_back(name, time, pttl - self.history.ttl - S)
                self._report(time, "long expiry", f"{name} on {server} has {pttl / S:.3f} s left", why)
            if fields["kind"].startswith("granted"):
                continue
            if word == "left":
                self._report(time, "lock without holder", f"{name} on {server} is still held at the end")
            job = next((job for job in reversed(holders[(name, fields["pid"])]) if job.spawned < time), None)
            renewed = time - self.history.ttl - SIGNAL_NS  # or later
            if job is None or renewed <= job.gone():
                continue
            late = renewed - self.effects.last_arrival(job, server) - self.effects.stalled(job.gone(), time)
            why = "late request" if late <= 0 else self._clock_back(name, time, late)
            if (job.id, server, why) not in reported:
                reported.add((job.id, server, why))
                details = f"{name} on {server} is held {(time - job.gone()) / S:.3f} s after the end of job {job.id}"
                self._report(time, "lock without holder", details, why)

    def _clock_back(self, name, time, excess):
        return "clock back" if excess <= self.effects.set_back(name, time - self.history.ttl - S, time) else None

    def _check_statuses(self):
        for job in self.jobs:
            wrong = job.status is not None and wrong_status(job)
            if wrong:
                details = f"job {job.id} ({job.name}, {' '.join(job.words)}): {wrong}; events {job.event_names()}"
                self._report(job.exited, "wrong status", details)

    def _check_reasons(self):
        """Checks that each loss, outage, refusal, stopped job and missing release has a cause."""
        for job in self.jobs:
            for time, what in self._unexplained(job):
                self._report(time, "no reason", f"{job.name}: job {job.id} {what}")

    def _unexplained(self, job):
        # after the first report of a loss, the job is stopped anyway
        for kinds in (("lost", "stopping:lost", "stopping:expired"), ("restored",), ("unavailable",)):
            events = [(event, time) for event, time in job.events if event.startswith(kinds)]
            for event, time in events[:1] if "lost" in kinds else events:
                if not self.excuses.event(job, event, time):
                    yield time, f"reports {event}"
        if job.stopped and not job.has("stopping") and not job.had(*CAUSES_OF_TERM):
            yield job.stopped, "has received TERM"
        if job.start and job.exited and not job.has("released") and not self.excuses.no_release(job):
            yield job.exited, "has not released its lock"
        if job.has("held") and not self.excuses.held(job):
            yield job.exited, "reports a holder that does not exist"
        if not job.start and job.status == os.EX_NOPERM and not self.excuses.refused_login(job):
            yield job.exited, "has given up after a refused login"

    def _check_processes(self):
        for job in self.jobs:
            if job.last and job.last > job.gone() + SIGNAL_NS:
                details = f"{job.name}: job {job.id} ran {(job.last - job.gone()) / S:.3f} s longer than its redislock"
                self._report(job.last, "orphan", details, self.excuses.orphan(job))

    def _check_end(self):
        """Checks what is left at the end, and that all locks were used in the time without faults."""
        for what in ("hang", "orphan", "immortal"):
            for time, fields in self.history.lines[what]:
                self._report(time, what, " ".join(f"{key}={value}" for key, value in fields.items()))
        for time, fields in self.history.lines["invalid"]:
            self._report(time, "log", f"an invalid line: {fields['line']}")
        if "over" not in self.history.marks:
            self._report(0, "log", "the run is not complete")
            return
        calm, drain = self.history.marks["calm"], self.history.marks["drain"]
        for name, jobs in self.by_name.items():
            contenders = [job for job in self.history.contenders[name] if not job.tick]
            is_wanted = any(job.spawned < drain - S and job.gone() > (calm + drain) // 2 for job in contenders)
            if is_wanted and not any(job.start < drain and job.last > calm for job in jobs):
                self._report(drain, "hang", f"{name}: no job ran in the {(drain - calm) / S:.0f} s without faults")


def wrong_status(job):
    """Returns what is wrong with the exit status of a job, or None."""
    status, killed = job.status, job.had("kill-holder", "kill-waiter", "kill-script")
    if status < 0:
        if (status == -9 and killed) or (job.attach and job.ended == 128 - status):
            return None
        if job.attach and status in (-15, -9) and (job.has("stopping") or job.had(*UNATTENDED)):
            return None  # the script was still a shell
        if status == -15 and job.had("term-waiter") and not job.events:
            return None  # it could not handle signals yet
        return f"ended by signal {-status}, which was not sent"
    if not job.attach:
        ends = [event for event, _ in job.events if event.startswith("ended:")]
        if ends != [f"ended:{status}"]:
            return f"exit status {status}, but the events say {ends}"
        if job.start and job.has("stopping") and status == 79:
            return None
        # after TERM, the command may have ended before the loss, which then stops only its remaining processes
        if job.start and job.has("stopping") and not job.had("term-holder", "term-waiter"):
            return f"stopped for a loss, but exit status {status}"
    if job.in_shell and status == 143 and job.had("term-holder", "term-waiter"):
        return None
    if job.start:
        if job.ended is None and not killed:
            return f"exit status {status}, but the job was killed"
        return None if status == job.ended else f"exit status {status}, but that of the job was {job.ended}"
    return wrong_refusal(job)


def wrong_refusal(job):
    """Checks the exit status of a process whose command has not started."""
    if job.status == 75:
        if "inf" in job.words:
            return "held, although it was to wait without a limit"
        return None if job.has("held") else "75 without a holder"
    if job.status == os.EX_NOPERM:
        return None  # see _unexplained
    events = {0: "done", 69: "unavailable", 79: "stopping"}
    if job.status in events and job.has(events[job.status]):
        return None
    if job.had("term-holder", "term-waiter") and (job.status == 143 or job.has("started")):
        return None  # TERM arrived before the command could write its first line
    return f"exit status {job.status} without a job"


def main(arguments):
    if arguments == ["--self-test"]:
        import self_test

        return self_test.main()
    if not arguments or arguments[1:] not in ([], ["excused"]) or not os.path.exists(arguments[0]):
        print(__doc__, file=sys.stderr)
        return 2
    result = Checker(arguments[0])
    for line in result.lines(result.exceptions) if arguments[1:] else []:
        print(line)
    print(result.text())
    return int(bool(result.violations))


if __name__ == "__main__":
    sys.dont_write_bytecode = True
    sys.exit(main(sys.argv[1:]))
