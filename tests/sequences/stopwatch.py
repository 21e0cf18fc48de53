"""Relates the time of the model to the real clock."""

import time

from compare import Between
from moments import Clock, Moment

ROUNDING_MS = 20


class Stopwatch:
    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._drifts: list[float] = []  # at the beginning of each step

    def begin_step(self) -> None:
        self._drifts.append(_real_ms() - self._clock.now.ms)

    def earliest(self, moment: Moment) -> float:
        return moment.ms - moment.early_ms + self._drifts[moment.step] - ROUNDING_MS

    def latest(self, moment: Moment) -> float:
        """A moment has the drift of the step that it is counted from, or of the step that has waited for it."""
        return moment.ms + _real_ms() - self._clock.now.ms + ROUNDING_MS

    def time_of(self, moment: Moment) -> Between:
        return Between(self.earliest(moment), self.latest(moment))

    def duration(self, start: Moment, end: Moment) -> Between:
        return Between(self.earliest(end) - self.latest(start), self.latest(end) - self.earliest(start))

    @staticmethod
    def age(time_ms: Between) -> Between:
        return Between(_real_ms() - time_ms.high, _real_ms() - time_ms.low)

    def may_have_come(self, moment: Moment, by: Moment) -> bool:
        """Returns true if the moment may have come by the end of a step, or by now if this step is not over."""
        real_ms = by.ms + self._drifts[by.step + 1] if by.step + 1 < len(self._drifts) else _real_ms()
        # A lease ends even earlier if its last renewal was late.
        return real_ms >= self.earliest(moment) - moment.early_ms / 4


def _real_ms() -> float:
    return time.time() * 1000
