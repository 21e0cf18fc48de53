"""The schedule of a chaos run: all of its faults, which follow from the seed.

The seed determines the order of the faults, their planned times and their targets (the name of a lock, a server or a
host). It does not determine which process holds a lock at that moment, so a run cannot be repeated exactly.
"""

import random

# kind: frequency and groups. "all" is used for faults that affect a process of a run.
KINDS = {
    "kill-holder": (10, "all"),
    "kill-waiter": (6, "all"),
    "kill-background": (4, "all"),
    "kill-script": (4, "all"),
    "term-holder": (8, "all"),
    "term-waiter": (3, "all"),
    "stop-holder": (6, "all"),
    "stop-waiter": (4, "all"),
    "stop-background": (3, "all"),
    "freeze-job": (3, "all"),
    "unlock": (6, "all"),
    "evict": (3, "one loose"),
    "flush": (8, "loose"),
    "server-restart": (8, "one three"),
    "server-empty": (8, "loose three"),
    "server-snapshot": (8, "loose"),
    "rolling-restart": (4, "three"),
    "outage-at-success": (10, "one three pair cluster"),
    "logins-refused": (5, "one three pair cluster"),
    "logins-cut": (5, "one three pair cluster"),
    "server-stop": (8, "one loose three pair cluster"),
    "names-stop": (8, "one"),
    "clock-forward": (4, "loose"),
    "clock-back": (4, "loose"),
    "memory-full": (6, "one loose"),
    "connections-cut": (6, "one loose three pair cluster"),
    "partition": (10, "one loose three pair cluster"),
    "partition-in": (8, "one loose three pair cluster"),
    "partition-out": (8, "one loose three pair cluster"),
    "host-cut": (10, "host"),
    "loss": (8, "host"),
    "delay": (8, "host"),
    "primary-kill": (10, "pair cluster"),
    "primary-cut": (10, "pair cluster"),
    "failover": (10, "pair cluster"),
    "replica-kill": (4, "pair cluster"),
    "slot-move": (8, "cluster"),
}
PROCESS_KINDS = [kind for kind, (_, where) in KINDS.items() if where == "all"]
# Seconds after a fault in which the group has no other fault.
RECOVERY = {"pair": 9.0, "cluster": 6.0, "three": 4.5, "one": 1.0, "loose": 2.0, "host": 0.5}
ROLLING_PAUSE = 2.0  # between the restarts of a rolling restart


class Fault:
    """A fault in the schedule."""

    def __init__(self, number, at, kind, group, target, seconds, amount):
        self.number, self.at, self.kind, self.group = number, at, kind, group
        self.target, self.seconds, self.amount = target, seconds, amount
        self.recovery = RECOVERY.get(group, 0)

    def busy(self):
        """Returns the group that can have only one such fault at a time, or None for the fault of a process."""
        if self.kind in PROCESS_KINDS:
            return None
        return self.target if self.group == "host" else self.group


def schedule(seed, seconds, names, groups, hosts):
    """Returns all faults of a run with this length. `names` contains the locks of each group."""
    rng = random.Random(seed)
    kinds, weights = list(KINDS), [often for often, _ in KINDS.values()]
    free_at, faults, at = {}, [], 2.0
    while at < seconds - 2:
        kind = rng.choices(kinds, weights)[0]
        where = list(groups) if KINDS[kind][1] == "all" else KINDS[kind][1].split()
        group = rng.choice(where)
        short, long = rng.uniform(0.2, 1.5), rng.uniform(1.5, 5.5)
        lasts = round(2.0 + long if kind == "host-cut" else rng.choice([short, long]), 2)
        lasts = min(lasts, seconds - at - 0.5)
        if kind in PROCESS_KINDS or kind == "evict":
            target = rng.choice(_possible_targets(kind, names[group]))
        elif kind == "outage-at-success":
            target, lasts = f"{group}-late", 3.5 + short  # longer than the lease
        elif kind.startswith("logins-"):
            target = "all"
        elif kind == "slot-move":
            target, lasts = rng.choice(names[group]), short  # as with redis-cli, which needs milliseconds
        elif group == "host":
            target = rng.choice(hosts)
        elif kind.startswith("partition"):
            target = rng.choice(hosts) + ":" + rng.choice(groups[group])
        else:
            target = rng.choice(groups[group])
        fault = Fault(len(faults) + 1, at, kind, group, target, lasts, rng.randint(1, 100))
        if fault.busy() is not None and free_at.get(fault.busy(), 0) > at:
            continue  # choose another fault for this time
        faults += _rolling_restart(fault, groups[group]) if kind == "rolling-restart" else [fault]
        free_at[fault.busy()] = faults[-1].at + faults[-1].seconds + faults[-1].recovery
        at += rng.uniform(0.05, 0.55)
    return sorted(faults, key=lambda fault: fault.at)


def _rolling_restart(fault, servers):
    """Returns a restart without data for each server."""
    restarts = [
        Fault(fault.number + i, fault.at + i * (0.2 + ROLLING_PAUSE), fault.kind, fault.group, server, 0.2, 0)
        for i, server in enumerate(servers)
    ]
    for restart in restarts[:-1]:
        restart.recovery = ROLLING_PAUSE
    return restarts


def _possible_targets(kind, names):
    scripts = [name for name in names if name.endswith(("-script", "-programs"))]
    if kind == "kill-script":  # the programs of a script that somebody else has killed continue without the lock
        return [name for name in scripts if name.endswith("-script")]
    if kind in ("kill-background", "stop-background"):
        return scripts
    if kind in ("unlock", "evict"):
        return [name for name in names if name.endswith(("-long", "-longer"))] or names
    runs = [name for name in names if name not in scripts and not name.endswith(("-late", "-alone"))]
    # long jobs have renewals, and those with --once run only for a part of the time
    preferred = [name for name in runs if "-long" in name or "-once" in name or "-shell" in name]
    return preferred if kind == "term-holder" else runs + preferred * 2
