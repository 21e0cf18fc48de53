"""The record of a name: STATUS and JSON in redislock-admin(8), and ONCE PER TICK in redislock-recipes(7)."""

from dataclasses import dataclass, field

from moments import Ambiguous, Clock, Moment
from runs import Run

HISTORY_LENGTH = 20


@dataclass
class Entry:
    run: Run
    end: Moment | None = None
    status: int | None = None
    mark: str | None = None

    @property
    def has_failed(self) -> bool:
        """Includes a run without a report, which has no status."""
        return self.status != 0 or self.mark == "uncounted"

    def has_started_since(self, moment: Moment) -> bool:
        """A waiter that starts in the same step starts afterwards."""
        assert self.run.started
        return (self.run.started.ms, self.run.started.step) >= (moment.ms, moment.step)


@dataclass
class Success:
    run: Run | None  # None after --unlock --done
    end: Moment


@dataclass
class Once:
    success: Success | None = None
    done: Moment | None = None  # the request of the successful run, until --reset
    failures: int = 0
    doubtful_failures: int = 0  # runs that had lost the lock, and may have ended before the success
    unreported: int = 0
    request: tuple[Run, str, str | None] | None = None  # with its result and refusal; None if it is not certain
    hosts: set[str] = field(default_factory=set)
    has_run: bool = False  # a run has used --once; after a loss of data, no request may show this
    has_later_plain_success: bool = False  # it counts instead of a mark, unless a run has used --once


@dataclass
class Record:
    runs: int = 0
    skips: int = 0
    doubtful_skips: int = 0  # a server of a quorum may not have counted these
    losses: int = 0
    failures: int = 0
    unreported: int = 0
    history: list[Entry] = field(default_factory=list)  # the last start comes first
    last_run: Entry | None = None
    last_failure: Entry | None = None
    plain_success: Success | None = None
    once: Once | None = None
    attempts: int = 0
    tick: Moment | None = None  # the first request of the scheduled time for which the attempts count

    @property
    def success(self) -> Success | None:
        """Returns the success that counts for --within and the metrics."""
        is_mark_older = self.once and not self.once.has_run and self.once.has_later_plain_success
        return self.once.success if self.once and not is_mark_older else self.plain_success

    @property
    def outcome(self) -> Entry | None:
        """Returns LAST RUN of --list. Unlike `last_run`, it may lack a report, or a start of its command."""
        newest = self.history[0] if self.history else None
        return newest if newest and (newest.end is None or newest.mark == "unstarted") else self.last_run

    @property
    def is_failing(self) -> bool | None:
        success, last = self.once and self.once.success, self.outcome
        if last and success and success.run is None and not last.has_started_since(success.end):
            return False
        return last.has_failed if last else None

    @property
    def failed_runs(self) -> list[Entry]:
        return [entry for entry in [*self.history, self.last_failure] if entry and entry.has_failed]

    def use_once(self) -> Once:
        self.once = self.once or Once()
        return self.once

    def is_done(self, run: Run, clock: Clock) -> bool:
        return self.once is not None and _is_same_job(self.once.done, run, clock)

    def attempts_of(self, run: Run, clock: Clock) -> int:
        return self.attempts if _is_same_job(self.tick, run, clock) else 0

    def add_request(self, run: Run, result: str, refusal: str | None = None) -> None:
        if run.options.once_ms:
            self.use_once().request = run, result, refusal
            self.use_once().hosts.add(run.options.host)
            self.use_once().has_run = True

    def add_attempt(self, run: Run, clock: Clock) -> None:
        self.attempts = self.attempts_of(run, clock) + 1
        if self.attempts == 1:
            self.tick = run.requested
        run.attempt = self.attempts, self.tick

    def restore_attempt(self, run: Run) -> None:
        if run.attempt:
            self.attempts, self.tick = run.attempt
            self.use_once().has_run = True

    def add_unstarted(self, run: Run, now: Moment) -> None:
        self.failures += 1
        self.last_failure = self._add(Entry(run, now, 127, "unstarted"))

    def add_unlocked(self, run: Run) -> None:
        self._add(Entry(run, mark="unlocked"))

    def add_crash(self, run: Run) -> None:
        self.unreported += 1
        if run.options.once_ms:
            self._requested_once().unreported += 1
        self._add(Entry(run))

    def add_end(self, run: Run, now: Moment, status: int, counts: bool) -> None:
        """`counts` is true if the run has succeeded by the rules of --once."""
        self.runs += 1
        self.losses += run.has_lost
        is_uncounted = run.options.once_ms and status == 0 and not counts
        entry = self._add(Entry(run, now, status, "uncounted" if is_uncounted else None))
        self.last_run = _last(self.last_run, entry)
        if status != 0 or is_uncounted:
            self.failures += 1
            self.last_failure = _last(self.last_failure, entry)
        if not run.options.once_ms:
            if status == 0 and self.last_run is entry:
                self.plain_success = Success(run, now)
                if self.once:
                    self.once.has_later_plain_success = self.once.success is not None and not self.once.success.run
        elif counts:
            self.mark_done(run, now)
        elif run.has_lost and self._requested_once().success:
            self._requested_once().doubtful_failures += 1
        else:
            self._requested_once().failures += 1

    def mark_done(self, run: Run | None, now: Moment) -> None:
        once = self.use_once()
        once.success, once.done = Success(run, now), run.requested if run else now
        once.failures = once.doubtful_failures = 0
        once.has_later_plain_success = False

    def reset(self) -> None:
        self.attempts, self.tick = 0, None
        if self.once:
            self.once.done = None

    def _requested_once(self) -> Once:
        if self.once is None:
            raise Ambiguous  # the request of this run was deleted
        return self.once

    def _add(self, entry: Entry) -> Entry:
        entries = [entry, *(other for other in self.history if other.run is not entry.run)]
        self.history = sorted(entries, key=lambda other: -other.run.turn)[:HISTORY_LENGTH]
        return entry


def _last(stored: Entry | None, new: Entry) -> Entry:
    """A run that has lost its lock does not replace a later one."""
    if stored is None or not new.run.has_lost:
        return new
    if stored.run.started == new.run.started:
        raise Ambiguous
    return stored if stored.run.turn > new.run.turn else new


def _is_same_job(first: Moment | None, run: Run, clock: Clock) -> bool:
    """A run belongs to the time at which it was started, however long it waits."""
    if first is None or not run.options.once_ms:
        return False
    return not clock.has_reached(first.plus(run.options.once_ms), at=run.requested)
