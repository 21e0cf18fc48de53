"""Steps at which the program is known to contradict the manual. The generator avoids them until they are fixed."""

from model import OTHER_SLOTS, Model
from moments import LONG
from steps import Step

NEW_LOCK_MS = 4000


def meets_open_bug(before: Model, step: Step, after: Model) -> bool:
    may_hand_over = before.has_missing_key and bool(before.waiters)
    # In a cluster, a job that has lost its lock is not recorded if it ends after its lease.
    if any(run.has_lost and run.options.ttl_ms < LONG for run in after.jobs):
        return True
    if step.operation == "start":
        run = after.runs[-1]
        # A run with another number of slots gives a deleted lock to the first waiter: overlap.
        if may_hand_over and run.status == OTHER_SLOTS:
            return True
        # --on-error run ignores a lock on a minority of a quorum while this lock is new.
        starts = [holder.run.started for holder in before.holders if holder.run and holder.run.started]
        starts += [before.paused.start] if before.paused else []
        return run.options.reaches_one and run.options.on_error == "run" and any(
            before.now.ms - start.ms < NEW_LOCK_MS for start in starts)
    # After a run has reported the loss of its lock, a waiter can get a deleted lock of a later run: overlap.
    if may_hand_over and step.operation != "renew" and any(run.has_lost for run in before.runs):
        return True
    # If the first waiter is killed and the second could start, the second notices this only after up to 20 s.
    return step.operation == "kill" and len(after.waiters) < len(before.waiters) - 1
