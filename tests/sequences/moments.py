"""The time of the model, in milliseconds.

A step takes no time in the model. So the real clock gets further ahead with each step, which is called the drift.
"""

from dataclasses import dataclass, replace

LONG = 3_600_000  # no sequence lasts that long


class Ambiguous(Exception):
    """The manual allows several results here, so a sequence must avoid this step."""


@dataclass(frozen=True)
class Moment:
    ms: int
    step: int  # the moment is counted from this step, so it has the drift of this step or a later one
    early_ms: int = 0  # it may come that much earlier, as the end of a lease does

    def plus(self, ms: int, early_ms: int = 0) -> "Moment":
        return replace(self, ms=self.ms + ms, early_ms=self.early_ms + early_ms)


class Clock:
    """Keeps a distance of one unit between the present and each moment that would change a result."""

    def __init__(self, unit_ms: int) -> None:
        self.unit_ms = unit_ms
        self.now = Moment(0, 0)
        self.steps = 0
        self.order: list[tuple[Moment, Moment]] = []  # the results depend on the order of each pair

    def begin_step(self) -> None:
        self.steps += 1
        self.now = Moment(self.now.ms, self.steps - 1)

    def is_near(self, moment: Moment) -> bool:
        return moment.ms - moment.early_ms - self.now.ms < self.unit_ms

    def require_before(self, moment: Moment, at: Moment) -> None:
        """Avoids a step at or after the moment."""
        if moment.ms <= at.ms:
            raise Ambiguous
        self.order.append((at, moment))

    def has_reached(self, moment: Moment, at: Moment) -> bool:
        """Returns true if the moment had come at the time of a step."""
        if moment.ms <= at.ms:
            return True
        if moment.ms - at.ms < self.unit_ms:
            raise Ambiguous
        self.order.append((at, moment))
        return False
