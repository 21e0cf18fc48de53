"""The exceptions to the rules of the checker.

An event is excused only if a fault can have caused it: on that lock, on enough servers, for long enough, and for no
longer than docs/guarantees.md allows. Each public method returns the cause, or None.
"""

from effects import DEMOTION, FREEZES, QUORUM, REFUSING, SLACK, Effects, covered, touching
from history import MS, S
from world import World

HEAD_START = 300 * MS  # the shortest pause of a run that has seen an outage


class Excuses:
    def __init__(self, history):
        self.history, self.effects, self.ttl = history, Effects(history), history.ttl
        # see TIMING in redislock-protocol(7)
        self.renew_after = self.ttl // 3
        self.reserve = self.ttl // 10
        self.valid_for = self.ttl * 99 // 100 - 10 * MS
        self.stop_after = self.valid_for - self.reserve - self.ttl // 4
        self.unlocks = [fault for fault in history.faults.values() if fault.kind == "unlock"]

    # --- Overlaps ---

    def overlap(self, job, other):
        """Returns why `job` may have run without its lock, which `other` had."""
        begin, end = max(job.start, other.start), min(job.last, other.last)
        for fault in self._removals(job, begin):
            first = self._first_after(job, fault.begin) or other
            if self._could_not_wake(first, job, fault.begin) and self._has_reacted(job, fault.end, end):
                return "--unlock"
        for loss in self.effects.losses(job, begin):
            is_later = job.acquired() > max(other.acquired(), loss.begin) and job.fence > other.fence
            if is_later and job.mode() == "x" and loss.cause != "failover":
                continue  # it is `other` that has lost the lock
            first = self._first_after(job, loss.begin) or other
            if self._may_take(first, job, loss) and self._has_reacted(job, loss.end, end):
                return loss.cause
        if not self._may_have_expired(job, begin):
            return None
        for fault in job.had("freeze-job"):
            if fault.begin <= begin and self._has_died(job, fault.end + SLACK):
                return "frozen host"
        was_late = self.effects.stalled(begin - self.reserve - SLACK, begin) >= self.reserve
        return "stalled machine" if was_late and self._has_died(job, begin) else None

    def _removals(self, job, time):
        """Returns the calls of --unlock that have removed a job until `time`, or may have done so without an answer."""
        return [
            fault
            for fault in self.unlocks
            if fault.overlaps(job.spawned, time)
            and fault.target == job.name
            and (job.id in fault.ids or not fault.ids and self.effects.may_have_acquired(job, fault.end))
        ]

    def _has_died(self, job, since):
        return job.last - since - self.effects.stalled(since, job.last) <= SLACK

    def _has_reacted(self, job, since, end):
        """Returns True if an overlap until `end` is over with the next renewal, or with the lease if that fails."""
        signalled = min(job.stopped or end, end)
        not_running = [span for span in self.effects.pauses(job) if span.kind in ("stall", "freeze-job")]
        # a round of a quorum waits for a silent server, once to renew and once to restore
        renewal = self.renew_after + (S if self.history.group(job) == "three" else 0)
        return (
            self.effects.free_time(job, since, signalled) <= renewal + SLACK
            and end - signalled - covered(not_running, signalled, end) <= S + SLACK
            # a host that reaches no Sentinel renews its lease on the old primary
            and (end - since - covered(not_running, since, end) <= self.ttl or self.history.group(job) == "pair")
        )

    def _may_have_expired(self, job, time):
        """Returns True if the lease of a job can have ended by this time. It starts before the reply arrives."""
        confirmed = max([job.acquired(), *(at for at in job.times("extended") if at < time)])
        return self.effects.free_time(job, time - self.valid_for, confirmed) <= 2 * SLACK

    def _first_after(self, job, time):
        """Returns the first other run that has acquired the lock after this time."""
        rivals = self.history.rivals(job, time, job.gone())
        later = [other for other in rivals if (other.acquired() or 0) >= max(time, job.acquired())]
        return min(later, key=lambda other: other.acquired(), default=None)

    def _could_not_wake(self, other, job, since):
        """Returns True if `other` can have acquired the lock after `since`, while `job` was not listening."""
        for span in self.effects.not_listening(job):
            end = span.end + span.tail + SLACK
            end += self.effects.stalled(span.end, end + SLACK)
            if since <= end and span.begin <= other.acquired() and self.effects.may_have_acquired(other, end):
                return True
        return False

    def _may_take(self, other, job, loss):
        """Returns True if `other` may acquire the lock of `job` after a loss, before it is restored."""
        if other.acquired() <= job.acquired():
            return True  # only the lock of a running holder is protected
        could_not_wake = self._could_not_wake(other, job, loss.begin)
        if job.mode() != "x":  # a step of the clock removes only entries of the shared holders' key
            return could_not_wake or loss.cause == "clock forward"
        seen = self._seen_at(other, job, loss)
        if seen:  # a waiter waits out the lease of a holder that it has seen
            has_grant = could_not_wake and self._has_grant_of_new_run(other, job, loss)
            return has_grant or self._looks_expired(other, job, loss, seen)
        if not could_not_wake:
            return False
        is_restart = loss.cause in ("restart without data", "old snapshot") and loss.target not in QUORUM
        pauses = self.effects.pauses(other)
        saw_outage = loss.end - other.spawned - covered(pauses, other.spawned, loss.end) > SLACK
        if is_restart and saw_outage and not self._was_delayed(other, loss.begin, loss.end):
            return self._was_delayed(job, loss.end - HEAD_START, other.acquired())
        return True

    @staticmethod
    def _seen_at(waiter, job, loss):
        return max((time for time in waiter.times("waiting") if job.start + SLACK < time < loss.begin), default=None)

    def _has_grant_of_new_run(self, waiter, job, loss):
        """If the queue has survived, the request of a run that has not seen the holder grants the lock to a waiter."""
        end = waiter.acquired()
        return loss.cause in ("clock forward", "failover") and any(
            loss.begin <= time and abs(self.effects.free_time(waiter, time, end)) <= SLACK
            for other in self.history.rivals(waiter, loss.begin, end)
            if not self._seen_at(other, job, loss)
            for time in [other.spawned, *other.times("waiting")]
        )

    def _looks_expired(self, waiter, job, loss, seen):
        """Returns True if a waiter has waited for the expiry that it had seen, and was frozen over its check."""
        renewed = max([job.acquired(), *(time for time in job.times("extended") if time < seen)])
        has_waited = self.effects.free_time(job, waiter.acquired() - self.valid_for, renewed) <= SLACK
        missed_check = covered(self.effects.pauses(waiter), loss.begin, waiter.acquired()) >= self.ttl // 7
        return has_waited and missed_check

    def _was_delayed(self, job, begin, end):
        """Returns the obstacle of a job that does not end for all hosts at the same moment."""
        if 2 * self.effects.stalled(begin, end) > HEAD_START:
            return "stalled machine"
        spans = [span for span in self.effects.obstacles(job) if span.kind not in (*REFUSING, "stall")]
        return "host cut off" if any(span.begin <= end and span.end + span.tail >= begin for span in spans) else None

    def orphan(self, job):
        """Returns why a job may have run after the end of its redislock."""
        return "stalled machine" if self._has_died(job, job.gone() + SLACK) else None

    def fence(self, job, earlier):
        """Returns why the fencing token of a job may not be larger than that of an earlier one."""
        losses = self.effects.all_losses(job, earlier.spawned, job.start)
        if any(loss.cause == "failover" for loss in losses) and earlier.fence == job.fence:
            return "failover"  # two primaries in the same millisecond
        step = self.effects.set_back(job.name, earlier.spawned, job.start)
        return "clock back" if losses and step > (earlier.fence - job.fence) * MS else None

    # --- Events ---

    def event(self, job, event, time):
        """Returns why a job may have reported a loss, a restored key or an outage."""
        if event == "unavailable":  # the last attempt has failed; without -w, all of them
            since = time - 2 * SLACK if "-w" in job.words else job.spawned
            failing = time - job.spawned - self.effects.free_time(job, job.spawned, time)
            is_recent = any(span.end + span.tail >= since for span in self._met(job, time))
            return "outage" if is_recent and ("-w" in job.words or 2 * failing > time - job.spawned) else None
        if event.endswith(":expired"):
            return self._expiry(job, time)
        return self._missing_key(job, time, is_lost=event != "restored")

    def _met(self, job, time):
        return touching([*self.effects.obstacles(job), *self._refused_logins(job)], job.spawned, time)

    def _expiry(self, job, time):
        """Renewals must have been impossible for at least half of the time that they have."""
        window = self.stop_after - self.renew_after
        confirmed = max((at for at in job.times("acquired", "extended") if at <= time), default=0)
        if time - confirmed <= window // 2 and self.effects.free_time(job, time - self.stop_after, confirmed) <= SLACK:
            return "slow reply"  # which has used up the lease
        return "outage" if self.effects.free_time(job, time - window, time) <= window // 2 else None

    def _missing_key(self, job, time, is_lost):
        """Returns why a request at this time may not have found the lock, and with `is_lost` not have restored it."""
        if is_lost and self._removals(job, time):
            return "--unlock"
        needs_rival = is_lost and job.lost_while_running()  # a release does not restore the key
        for loss in self.effects.losses(job, time):
            is_recent = self.effects.free_time(job, loss.end, time) <= self.stop_after + SLACK
            if is_recent and (not needs_rival or self._may_remain(job, loss) or self._may_be_taken(job, loss, time)):
                return loss.cause
        return self._expiry(job, time) if self._may_have_expired(job, time) else None

    def _may_remain(self, job, loss):
        """Returns True if the entry or fencing token of a rival can have survived, and blocks a shared holder."""
        if job.mode() == "x" or loss.cause not in ("old snapshot", "failover", "clock forward"):
            return False
        return any(self.history.rivals(job, min(job.acquired(), loss.begin - self.ttl), loss.end))

    def _may_be_taken(self, job, loss, time):
        """Returns True if another run can have got a fencing token between a loss and `time`."""
        for other in self.history.rivals(job, loss.begin - self.ttl, time):
            acquired = other.acquired() or 0
            if acquired >= loss.begin and (acquired <= time or self.effects.may_have_acquired(other, time - SLACK)):
                return True
            # its request has not led to a job: a single vote, a reply that was lost, or a waiter that was killed
            if loss.target in QUORUM or self._was_delayed(other, loss.end, time):
                return True
            if any(fault.overlaps(loss.begin, time) for fault in other.faults):
                return True
        return False

    def _refused_logins(self, job):
        return self.effects.refused_logins(self.history.group(job))

    def refused_login(self, job):
        """A run whose login has worked before must try again until the end of its wait."""
        if not touching(self._refused_logins(job), job.spawned, job.exited):
            return None
        if not job.has("waiting"):
            return "first login"
        return "end of the wait" if job.exited - job.spawned >= job.duration("-w") else None

    def held(self, job):
        """Returns why the lock may not have been free for a run that has exited with 75."""
        if any(self.history.rivals(job, job.spawned, job.exited)):
            return "another run"
        for other in self.history.rivals(job, job.spawned - 20 * self.ttl, job.exited):
            expiry = self.effects.last_arrival(other) + self.ttl + SLACK
            if job.spawned > expiry + self.effects.set_back(job.name, other.spawned, job.exited):
                continue
            if not other.has("released", "held", "done") or self._has_met_fault(other, job.exited):
                return "an old key"
        return None

    def _has_met_fault(self, job, time):
        """Returns True if a server may have missed the last request of a job, or may have forgotten it by `time`."""
        spans = [span for server in QUORUM for span in self.effects.server_outages(job, server)]
        return touching(spans, job.spawned, job.gone()) or self.effects.all_losses(job, job.spawned, time)

    # --- Releases and --once ---

    def no_release(self, job):
        """Returns why a run may have ended without releasing its lock."""
        if job.had("kill-holder", "kill-waiter", "kill-background"):
            return "killed before the release"
        if job.has("lost"):  # which needs its own cause
            return "lost lock"
        end = job.last + self.ttl if job.attach else job.exited  # the end of a background process is not in the log
        if job.had("term-holder", "term-waiter") and touching(self.effects.obstacles(job), job.last, end):
            return "asked to stop"
        if self._removals(job, end):
            return "--unlock"
        for loss in self.effects.losses(job, end):
            if self.effects.free_time(job, loss.end, job.last) <= self.stop_after:
                return loss.cause
        # it must have tried for the rest of its lease
        free = self.effects.free_time(job, job.last, job.last + self.valid_for - self.stop_after)
        return "outage" if self._may_have_expired(job, end) and free < 2 * SLACK else None

    def second_run(self, job, second):
        """Returns why another run with --once may have started after the success of `job`."""
        if job.had("term-holder", "term-waiter"):
            return "asked to stop"
        if self._removals(job, job.gone()):
            return "--unlock"
        if job.lost_while_running():
            return "lost lock"
        if job.status == -9 and not job.has("released"):
            return "killed before the release"
        for fault in job.had(*FREEZES):  # redislock cannot know whether the command has ended within the lease
            if fault.overlaps(job.last - SLACK, job.last + SLACK) and self._may_have_expired(job, fault.end):
                return "frozen at the end"
        first = self._first_after(job, job.start) or second
        return self._lost_success(job, first, second) or self._late_success(job, self._taken_at(job, first))

    def _lost_success(self, job, first, second):
        if self.history.group(job) == "three" and self.effects.has_lost_record(job, second):
            return "restart without data"
        for loss in self.effects.losses(job, second.start):
            if loss.cause == "failover" and self.effects.was_replicated(job):
                continue
            has_old_primary = self.history.group(job) == "pair" and loss.end <= job.last < loss.end + DEMOTION
            if has_old_primary and self._was_delayed(job, job.last - HEAD_START, job.gone()):
                return "failover"  # without an answer of a Sentinel, the release goes to the old primary
            was_stored = job.last < (loss.end if loss.cause == "failover" else loss.begin)
            if was_stored and loss.cause != "eviction" or loss.cause == "clock forward":
                return loss.cause
            if loss.begin < job.gone() and first.acquired() < job.gone() + SLACK and self._may_take(first, job, loss):
                return loss.cause
        return None

    def _taken_at(self, job, first):
        """Returns when the lock went from `job` to `first`, or before that to a waiter that could not use it."""
        if first.acquired() <= job.gone():
            return first.acquired()
        servers = World.GROUPS[self.history.group(job)]
        samples = [sample for server in servers for sample in self.history.samples[job.name, server]]
        times = [time for time, pid in samples if pid != job.pid and job.last < time < first.acquired()]
        return min((time for time in times if self._may_have_expired(job, time)), default=first.acquired())

    def _late_success(self, job, taken):
        """A success is reported until the time of --once is over, and has a head start after an outage."""
        limit = job.spawned + job.duration("--once")
        if job.gone() + 2 * SLACK < min(limit, taken) or not self._may_have_expired(job, taken):
            return None
        if self.effects.free_time(job, job.last, min(limit, taken)) > 2 * SLACK:
            return None
        if taken > limit:
            return "outage for longer than --once"
        return self._was_delayed(job, taken - 2 * HEAD_START, taken)

    def missed_tick(self, job, earlier):
        """Returns why the success of an earlier tick may have counted for a job."""
        step = self.effects.set_back(job.name, earlier.spawned, job.exited)
        requested = earlier.spawned + covered(self.effects.obstacles(earlier), earlier.spawned, earlier.gone())
        if job.spawned - step >= min(requested, earlier.start) + job.duration("--once") + SLACK:
            return None
        return "clock back" if step else "late request"
