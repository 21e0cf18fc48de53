"""What the faults in a log can have done: when the requests of a job may have failed, and when servers lost locks."""

import collections
import functools
import itertools
import sys

from history import MS, S
from world import World

SLACK = 250 * MS  # for a signal, a request or the start of a process, in addition to the stalls in the log
RETRY = 300 * MS  # the longest pause between two renewals
LISTEN_AFTER = S  # of a job, its holder subscribes
DEMOTION = 12 * S  # the Sentinels need this long to make an old primary a replica
QUORUM = World.GROUPS["three"]

# Faults that drop or hold packets. Requests time out, and may arrive later.
SILENT = ("server-stop", "names-stop", "partition", "partition-in", "partition-out", "host-cut", "loss", "delay")
# Faults that make requests fail at once, in the same way for all hosts.
RESTARTS = ("server-restart", "server-empty", "server-snapshot", "rolling-restart", "primary-kill")
REFUSING = (*RESTARTS, "outage-at-success", "logins-cut", "connections-cut", "memory-full", "slot-move")
FREEZES = ("stop-holder", "stop-waiter", "stop-background", "freeze-job")
LOSSES = {
    "server-empty": "restart without data",
    "rolling-restart": "restart without data",
    "server-snapshot": "old snapshot",
    "evict": "eviction",
    "flush": "flush",
    "clock-forward": "clock forward",
}

# A time in which requests fail. A client that has met it may need `tail` more to try again.
Span = collections.namedtuple("Span", "begin end tail kind")
# A time in which `target` (a server, a lock, or None for a pair) has lost keys.
Loss = collections.namedtuple("Loss", "begin end target cause")


def union(pairs):
    """Joins pairs of a begin and an end that overlap."""
    joined = []
    for begin, end in sorted(pairs):
        if joined and begin <= joined[-1][1]:
            joined[-1][1] = max(joined[-1][1], end)
        elif begin <= end:
            joined.append([begin, end])
    return joined


def touching(spans, begin, end):
    return [span for span in spans if span.begin <= end and span.end >= begin]


def covered(spans, begin, end):
    """Returns how much of this time the spans cover. The tail of an earlier span does not count."""
    parts = [(max(span.begin, begin), min(span.end + span.tail, end)) for span in touching(spans, begin, end)]
    return sum(last - first for first, last in union(parts))


def span_of(fault):
    length = fault.end - fault.begin
    if fault.kind not in SILENT:
        return Span(fault.begin, fault.end, min(length, RETRY), fault.kind)
    # After a long cut, ARP needs up to a second. TCP and redislock double their timeouts.
    arp = S if length > S and not fault.kind.endswith("-stop") else 0
    return Span(fault.begin, fault.end + arp, min(length + S, 3 * S), fault.kind)


class Effects:
    def __init__(self, history):
        self.history, self.ttl = history, history.ttl
        self.faults = [fault for fault in history.faults.values() if not fault.of_process]
        self.stalls = [Span(at - int(fields["ms"]) * MS, at, 0, "stall") for at, fields in history.lines["stall"]]
        self.failovers, self.primaries = collections.defaultdict(list), collections.defaultdict(list)
        for group in World.PAIRS:
            self._read_roles(group)

    # --- Failovers ---

    def _read_roles(self, group):
        """A failover lasts from the last check with one clear primary until the next such check."""
        primary, since, has_changed = None, 0, False
        for time, fields in self.history.lines["role"]:
            if fields["group"] != group:
                continue
            state = dict(pair.split(":") for pair in fields["state"].split(","))
            now = [name for name, role in state.items() if role == "1"]
            if "named" in fields:  # the Sentinels decide, even if the old primary still accepts writes
                clear = fields["named"] if fields["named"] in now else None
            else:
                clear = now[0] if len(now) == 1 and (now[0] == primary or "?" not in state.values()) else None
            if primary and clear != primary and (set(now) - {primary} or state[primary] == "0"):
                has_changed = True
            if clear:
                if has_changed:
                    self.failovers[group].append(Loss(since, time, None, "failover"))
                self.primaries[primary].append(Span(since, time, 0, "primary"))
                if clear != primary:
                    self.primaries[clear].append(Span(since, time, 0, "primary"))
                primary, since, has_changed = clear, time, False
        if has_changed:
            self.failovers[group].append(Loss(since, sys.maxsize, None, "failover"))

    # --- Outages ---

    @functools.cache
    def _spans(self, name, host, server=None):
        """Returns the outages of a lock for a host; with `server`, those of one server of the quorum."""
        group, spans = self.history.names[name]["group"], []
        for fault in self.faults:
            if fault.kind in (*SILENT, *REFUSING) and self._applies(fault, name, host, server):
                spans.append(span_of(fault))
            elif fault.kind == "primary-cut" and fault.group == group == "cluster":  # it answers CLUSTERDOWN
                spans.append(Span(fault.begin + S, fault.end + 2 * S, RETRY, fault.kind))
        spans += [Span(loss.begin, loss.end, S, "failover") for loss in self.failovers[group]]
        for fault in self.faults:  # a refused login matters only after the connection has failed
            if (fault.kind, fault.group) == ("logins-refused", group):
                for span in touching(spans, fault.begin - S, fault.end):
                    spans.append(Span(max(span.begin, fault.begin), fault.end, RETRY, fault.kind))
        return spans

    def _applies(self, fault, name, host, server):
        group = self.history.names[name]["group"]
        source, _, target = fault.target.rpartition(":")
        if fault.group == "host":
            return target == host
        if fault.group != group or source not in ("", host):
            return False
        if fault.kind == "slot-move":
            return target == name
        if target in QUORUM:
            return target == server
        if group == "pair" and fault.kind in SILENT:  # but a client of a cluster may ask any node
            return bool(touching(self.primaries[target], fault.begin, fault.end))
        return True

    @functools.cache
    def refused_logins(self, group):
        kinds = ["logins-refused", "logins-cut", *(["outage-at-success"] if group in World.PAIRS else [])]
        return [span_of(fault) for fault in self.faults if fault.kind in kinds and fault.group == group]

    def server_outages(self, job, server):
        return self._spans(job.name, job.host, server if server in QUORUM else None)

    def outages(self, job):
        """Returns the times in which a job may not have reached enough servers."""
        if self.history.group(job) != "three":
            return self.server_outages(job, None)
        # The schedule has no faults of two single servers at the same time. A fault of all servers is in each list.
        return [
            span
            for server in QUORUM
            for span in touching(self.server_outages(job, server), job.spawned, job.gone())
            if self.is_needed(job, server, max(span.begin, job.spawned))
        ]

    def is_needed(self, job, server, time):
        """Returns True if the two other servers of the quorum may not have been a majority for a job at this time."""
        return any(self._may_lack(job, other, time) for other in QUORUM if other != server)

    def _may_lack(self, job, server, time):
        """A holder needs one renewal to store its lock on a server that was away, or has voted for another run."""
        repair = self.ttl // 3 + SLACK
        since = time - repair - covered(self.pauses(job), time - self.ttl, time)
        if touching(self.server_outages(job, server), since, time):
            return True
        seen = {pid for at, pid in self.history.samples[job.name, server] if since <= at <= time}
        if seen == {job.pid} or job.acquired() is None:
            return False
        has_split_votes = since <= job.acquired() <= time + 2 * SLACK and any(self.history.rivals(job, since, time))
        return bool(seen and job.acquired() <= time or has_split_votes)

    @functools.cache
    def pauses(self, job):
        """Returns the times in which the redislock of a job may not have run."""
        stalls = touching(self.stalls, job.spawned - self.ttl, job.gone() + 4 * self.ttl)
        return [*stalls, *(Span(fault.begin, fault.end, 0, fault.kind) for fault in job.had(*FREEZES))]

    @functools.cache
    def obstacles(self, job):
        return [*self.outages(job), *self.pauses(job), *self._logins_after_pauses(job)]

    def _logins_after_pauses(self, job):
        """A request that times out because of a pause closes its connection, so that a refused login matters."""
        pauses = self.pauses(job)
        closed = [span.begin for span in pauses if span.end - span.begin > RETRY]
        for ended in job.times("exited") if job.start else []:
            is_renewing = ended - max([job.acquired(), *job.times("extended")]) > self.ttl // 3 - SLACK
            if is_renewing and covered(pauses, job.last, ended) > 0:  # renewal_stop() waits only for TTL/40
                closed.append(job.last)
        refusals = self.refused_logins(self.history.group(job))
        return [span._replace(begin=time) for time in closed for span in touching(refusals, time, time)]

    def not_listening(self, job):
        """Returns the times in which nobody can wake a holder: its first second, and while frozen or disconnected."""
        spans = [span for span in self.obstacles(job) if span.kind != "stall" or span.end - span.begin > RETRY]
        # a slow network does not disconnect a holder, unless a request times out
        spans = [span for span in spans if span.kind != "delay" or self._has_late_renewal(job, span)]
        # until its next renewal, a holder listens on the node that had the slot
        spans = [span._replace(tail=self.ttl // 3) if span.kind == "slot-move" else span for span in spans]
        return [Span(job.spawned, job.start + LISTEN_AFTER, 0, "first second"), *spans]

    def _has_late_renewal(self, job, span):
        times = [job.start, *job.times("extended"), job.stopped or job.last]
        late = [pair for pair in itertools.pairwise(times) if pair[1] - pair[0] > self.ttl // 3 + SLACK]
        return any(touching([span], *pair) for pair in late)

    def free_time(self, job, begin, end):
        """Returns for how much of this time nothing has kept a job from using its servers."""
        return end - begin - covered(self.obstacles(job), begin, end)

    def stalled(self, begin, end):
        return covered(self.stalls, begin, end)

    def last_arrival(self, job, server=None):
        """Returns the latest time at which a request of a job can have reached a server, or any of its servers."""
        latest = job.gone()
        servers = [server] if server else World.GROUPS[self.history.group(job)]
        spans = [span for name in servers for span in self.server_outages(job, name) if span.kind in SILENT]
        for begin, end in union((span.begin, span.end) for span in spans):
            if begin <= latest and end >= job.spawned:  # TCP repeats a packet after as long as it has waited before
                latest = max(latest, 2 * end - max(min(begin, job.gone()), job.spawned) + SLACK)
        return latest

    # --- Lost data ---

    def all_losses(self, job, begin, end):
        """Returns the losses in this time on any server of a job."""
        group = self.history.group(job)
        losses = [
            Loss(fault.begin, fault.end, fault.target, LOSSES[fault.kind])
            for fault in self.faults
            if fault.kind in LOSSES and fault.group == group and (fault.kind != "evict" or fault.target == job.name)
        ]
        return touching([*losses, *self.failovers[group]], begin, end)

    def losses(self, job, time):
        """Returns the losses until `time` that can have taken the lock from a job."""
        return [
            loss
            for loss in self.all_losses(job, job.spawned, time)
            if self.may_have_acquired(job, loss.end if loss.cause == "failover" else loss.begin)
            and (loss.cause != "eviction" or job.mode() == "x")
            and (loss.target not in QUORUM or self.is_needed(job, loss.target, loss.begin))
        ]

    def has_lost_record(self, job, second):
        """Returns True if no server of the quorum can have shown the success of `job` to `second`."""
        emptied = {loss.target for loss in self.all_losses(job, job.last, second.start)}
        return bool(emptied) and all(
            self._may_lack(job, server, job.gone())
            or touching(self.server_outages(second, server), second.acquired() - S, second.acquired())
            for server in set(QUORUM) - emptied
        )

    def was_replicated(self, job):
        """Returns True if the replica was connected while a job held and released its lock."""
        group, begin, end = self.history.group(job), job.acquired() - self.ttl, self.last_arrival(job) + S
        kinds = ("primary-cut", "primary-kill", "replica-kill", "server-stop")
        if any(fault.group == group and fault.kind in kinds and fault.overlaps(begin, end) for fault in self.faults):
            return False
        return not touching(self.failovers[group], begin - DEMOTION, end)

    def may_have_acquired(self, job, time):
        """Returns True if a server can have given the lock to a job by this time."""
        if job.spawned > time or job.acquired() is None:
            return False
        delays = [span for span in self.obstacles(job) if span.kind not in REFUSING]  # of the reply
        return job.acquired() - time - covered(delays, time, job.acquired()) <= 2 * SLACK

    def set_back(self, name, begin, end):
        """Returns by how much the clock of a lock's server was set back since `begin`, which each step moves back."""
        total = 0
        for fault in reversed(self.faults):
            if fault.step < 0 and fault.group == self.history.names[name]["group"]:
                total -= fault.step if fault.overlaps(begin - total + fault.step, end) else 0
        return total
