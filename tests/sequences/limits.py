"""Steps for which the manual states a limit instead of a result. The generator avoids them."""

from model import Model
from moments import LONG
from steps import Step

NEW_LOCK_MS = 4000


def meets_limit(before: Model, step: Step, after: Model) -> bool:
    # --on-lost warn: a job that ends after its lease may not be recorded.
    if any(run.has_lost and run.options.ttl_ms < LONG for run in after.jobs):
        return True
    # --on-error run: a new lock on a minority of a quorum may not count.
    if step.operation == "start":
        run = after.runs[-1]
        starts = [holder.run.started for holder in before.holders if holder.run and holder.run.started]
        starts += [before.paused.start] if before.paused else []
        return run.options.reaches_one and run.options.on_error == "run" and any(
            before.now.ms - start.ms < NEW_LOCK_MS for start in starts)
    # The first waiter asks every second only if it was already the first when it saw another program's key.
    if not after.is_quorum and after.has_foreign_key and before.waiters and after.waiters:
        if not before.has_foreign_key or before.waiters[0].number != after.waiters[0].number:
            return True
    # If the first waiter disappears and the second could start, the second notices this only after up to 20 s.
    return step.operation in ("kill", "cut_off") and len(after.waiters) < len(before.waiters) - 1
