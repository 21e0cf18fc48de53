"""Steps at which the program is known to differ from the manual. Delete each rule together with its bug."""

from model import Model
from moments import LONG
from steps import Step


def meets_open_bug(before: Model, step: Step, after: Model) -> bool:
    # --status may take the failures since the last success from a server of a quorum that has missed them.
    once = after.record.once
    if after.one_has_missed and not after.one_is_down and once and once.success and once.failures:
        return True
    # A waiter does not learn of a later pause. If the holder ends in this pause, the waiter starts up to 20 s late.
    if step.operation == "pause":
        return bool(before.waiters and before.holders) and not before.is_quorum and step.arguments[1] < LONG
    # In a pause, a run gives up although the last attempt is still running, if the key of this attempt is missing.
    return step.operation == "start" and bool(before.paused and before.has_missing_key and step.arguments[0].attempts)
