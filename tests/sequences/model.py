"""The rules of one lock, from the manual pages and docs/guarantees.md. Each public method is an operation."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from moments import LONG, Ambiguous, Clock, Moment
from record import Record
from runs import MISSING_JOB, Options, Run

HELD, UNAVAILABLE, OTHER_SLOTS, LOST, TOO_LONG, NOT_FOUND, KILLED, TERMINATED = 75, 69, 78, 79, 124, 127, 137, 143
FAILURE_DELAY_MS = 60_000


@dataclass(eq=False)
class Holder:
    run: Run | None  # None for another program
    until: Moment | None = None  # None while the lock is renewed
    is_residue: bool = False
    is_missing: bool = False  # its key was deleted, and it may not have restored it yet

    @property
    def mode(self) -> str:
        return self.run.options.mode if self.run else "exclusive"


@dataclass
class Pause:
    host: str
    start: Moment
    until: Moment


class Model:
    def __init__(self, is_quorum: bool, unit_ms: int) -> None:
        self.is_quorum = is_quorum
        self.clock = Clock(unit_ms)
        self.runs: list[Run] = []
        self.holders: list[Holder] = []
        self.paused: Pause | None = None
        self.record = Record()
        self.one_is_down = False  # one server of the quorum
        self.one_has_missed = False  # this server has missed requests
        self.admin_status = 0  # of the last command of an administrator
        self.outcomes: Counter[str] = Counter()
        self._earlier_timers: list[Moment] = []  # those before the last operation

    @property
    def now(self) -> Moment:
        return self.clock.now

    @property
    def waiters(self) -> list[Run]:
        return [run for run in self.runs if run.is_waiting]

    @property
    def jobs(self) -> list[Run]:
        return [run for run in self.runs if run.is_running]

    @property
    def has_missing_key(self) -> bool:
        return any(holder.is_missing for holder in self.holders)

    @property
    def has_foreign_key(self) -> bool:
        return any(holder.run is None for holder in self.holders)

    @property
    def is_disturbed(self) -> bool:
        return self.paused is not None or self.has_missing_key or self.has_foreign_key

    @property
    def has_new_holder(self) -> bool:
        """In its first second, a holder cannot be woken."""
        return any(run.turn and self._after_start(run, self.clock.unit_ms).ms > self.now.ms for run in self.jobs)

    # --- Runs ---

    def start(self, options: Options) -> None:
        run = Run(len(self.runs), options, self.now)
        ahead = self.waiters
        self.runs.append(run)
        if options.is_cut_off:
            self._start_without_server(run)
            return
        users = [*ahead, *(holder.run for holder in self.holders if holder.run)]
        has_other_slots = any((other.options.slots or 1) != (options.slots or 1) for other in users)
        if self._ends_without_job(run):
            if self.has_missing_key or has_other_slots:
                raise Ambiguous  # the manual does not say which check comes first
            return
        is_split = self.is_quorum and self.has_missing_key  # the holder restores its lock on one server after another
        if not ahead:  # otherwise the new run leaves the decision to the waiters
            self.renew()
        if has_other_slots:
            if not all(user.has_record for user in users):
                raise Ambiguous  # the number of slots was in the record
            self._exit(run, OTHER_SLOTS, "other slots", message=True)
        elif self._has_room(run) and (self.is_quorum or not ahead):
            self._acquire(run)
        else:
            self.record.add_request(run, "held", "paused" if self.paused else None)
            if is_split and self.record.once:
                self.record.once.request = None
            if not options.wait_ms:
                self.record.doubtful_skips += is_split
                self._skip(run, "skipped in a pause" if self.paused else "skipped")

    def end_job(self, number: int, status: int) -> None:
        self._end(self.runs[number], status, "success" if status == 0 else "failure")

    def terminate(self, number: int) -> None:
        run = self.runs[number]
        if run.is_waiting:
            self._exit(run, TERMINATED, "TERM to a waiter")
        else:
            self._end(run, 0 if run.options.traps_term else TERMINATED, "TERM to a job", was_signalled=True)

    def kill(self, number: int) -> None:
        run = self.runs[number]
        run.may_warn |= run.is_running  # the watchdog process
        run.is_dead_in_queue = run.is_waiting
        if holder := self._holder_of(run):
            self._need_keys()
            lease = self.now.plus(run.options.ttl_ms, early_ms=run.options.ttl_ms // 3)
            holder.until = _latest(lease, self._after_start(run, run.options.min_hold_ms))
        self._exit(run, KILLED, "KILL to a waiter" if run.is_waiting else "KILL to a job")

    def cut_off(self, number: int, ms: int) -> None:
        """A waiter cannot reach the servers for `ms`, its --connect-timeout. It has seen that the lock is held."""
        self._need_keys()
        self._need_time(4 * self.clock.unit_ms)
        self.pass_time(ms)
        run = self.runs[number]
        run.is_dead_in_queue = True
        self._exit(run, 0 if run.options.on_error == "skip" else UNAVAILABLE, "waiter without a server", message=True)

    def _start_without_server(self, run: Run) -> None:
        run.messages.append("no server")
        is_refused = run.options.reaches_one and self._ask_one_server(run)
        if run.options.on_error == "run" and not run.options.attempts and not is_refused:
            self.outcomes["job without a server"] += 1
            self._start_job(run)
        elif run.options.on_error == "skip":
            self._exit(run, 0, "skipped without a server")
        else:
            self._exit(run, UNAVAILABLE, "no server")

    def _ask_one_server(self, run: Run) -> bool:
        """Returns true if this server answers that the lock is held."""
        self._need_keys()
        self._need_time(4 * self.clock.unit_ms)  # this run waits for the other servers
        if self.one_has_missed or run.options.attempts or self.record.is_done(run, self.clock):
            raise Ambiguous
        if (run.options.max_runtime_ms or LONG) < LONG:
            raise Ambiguous  # it counts from the end of this wait
        self.outcomes["only one server answers"] += 1
        return not self._has_room(run)

    def _ends_without_job(self, run: Run) -> bool:
        """Applies --once and --attempts."""
        options = run.options
        if self.record.is_done(run, self.clock):
            self.record.add_request(run, "done")
            success = self.record.use_once().success
            first = success.run.options if success and success.run else options
            is_other_job = first.once_ms != options.once_ms or (
                first.host == options.host and first.command != options.command)
            if is_other_job and self.one_has_missed and not self.one_is_down:
                raise Ambiguous  # this server may answer with an earlier success, which causes no warning
            done = self.record.use_once().done
            assert done
            # The warning about the whole period needs more exact times than the model has.
            self.clock.require_before(done.plus(options.once_ms * 19 // 20), at=run.requested)
            self._exit(run, 0, "done" if run.requested == self.now else "done after a wait", message=is_other_job)
        elif options.attempts and self.record.attempts_of(run, self.clock) >= options.attempts and not any(
                holder.run and holder.run.options.once_ms and not holder.is_residue for holder in self.holders):
            if self.one_has_missed and not self.one_is_down:
                raise Ambiguous  # this server may still have the lock of the last attempt
            self.record.add_request(run, "not started", "exhausted")
            self._exit(run, _conflict_status(run), "no attempt left", message=not options.quiet)
        return run.status is not None

    def _has_room(self, run: Run) -> bool:
        mode = run.options.mode
        if self.paused or any(holder.mode != mode for holder in self.holders):
            return False
        return mode == "shared" or len(self.holders) < (run.options.slots or 1)

    def _skip(self, run: Run, outcome: str) -> None:
        self.record.skips += 1
        self._exit(run, _conflict_status(run), outcome, message=not run.options.quiet)

    def _acquire(self, run: Run) -> None:
        self.outcomes[f"{run.options.mode} lock" + ("" if run.requested == self.now else " after a wait")] += 1
        run.turn = 1 + max(other.turn for other in self.runs)
        self._start_job(run)
        if run.has_job:
            self.holders.append(Holder(run))
            self.record.add_request(run, "started")
            if run.options.once_ms:
                self.record.add_attempt(run, self.clock)
        else:
            self.record.add_request(run, "not started")
            self.record.add_unstarted(run, self.now)

    def _start_job(self, run: Run) -> None:
        run.started = self.now
        if run.options.command == MISSING_JOB:
            self._exit(run, NOT_FOUND, "missing command", message=True)
            return
        for other in self.jobs:
            other.beside.add(run.number)
            run.beside.add(other.number)
        run.has_job = True

    def _end(self, run: Run, status: int, outcome: str, was_signalled: bool = False) -> None:
        self._exit(run, status, outcome)
        if not run.turn:
            return
        counts = status == 0 and not was_signalled and not run.has_lost
        if run.options.once_ms and status == 0 and not counts:
            self.outcomes["success that does not count"] += 1
            run.messages.append("not counted")
        self.record.add_end(run, self.now, status, counts)
        if holder := self._holder_of(run):
            self._need_keys()
            delay_ms = min(FAILURE_DELAY_MS, (run.options.once_ms or 0) // 10) if not counts else 0
            holder.until = _latest(self._after_start(run, run.options.min_hold_ms), self._after_start(run, delay_ms))
            holder.is_residue = True
            if holder.until.ms <= self.now.ms:
                self.holders.remove(holder)

    def _exit(self, run: Run, status: int, outcome: str, message: bool = False) -> None:
        run.status = status
        self.outcomes[outcome] += 1
        if message:
            run.messages.append(outcome)

    def _holder_of(self, run: Run) -> Holder | None:
        return next((holder for holder in self.holders if holder.run is run), None)

    def _after_start(self, run: Run, ms: int | None) -> Moment:
        assert run.started
        return run.started.plus(ms or 0)

    def _lose(self, run: Run) -> None:
        run.has_lost = True
        run.messages.append("lost lock")
        if run.options.on_lost == "warn":
            self.outcomes["job continues without its lock"] += 1
        else:
            self._end(run, LOST, "job stopped without its lock")

    # --- Administrators ---

    def pause(self, host: str, ms: int) -> None:
        self._need_keys()
        self.admin_status = 0
        self.outcomes["--pause"] += 1
        self.paused = Pause(host, self.now, self.now.plus(ms))

    def resume(self) -> None:
        self._need_keys()
        self.admin_status = 0
        self.outcomes["--resume"] += self.paused is not None
        self.paused = None

    def unlock(self, marks_done: bool) -> None:
        self._need_keys()
        self._need_listeners()
        self.admin_status = 0
        removed, self.holders = self.holders, []
        for holder in removed:
            self.outcomes["--unlock"] += 1
            if holder.run and not holder.is_residue:
                if holder.mode == "exclusive":
                    self.record.add_unlocked(holder.run)
                if holder.run.is_running:
                    self._lose(holder.run)
        if marks_done:
            self.record.mark_done(None, self.now)
            self.record.use_once().doubtful_failures = sum(bool(one.run and one.run.has_lost) for one in removed)

    def reset(self) -> None:
        self._need_keys()
        if self.one_is_down:
            self.admin_status = UNAVAILABLE
        elif any(not holder.is_residue for holder in self.holders):
            self.admin_status = HELD
        elif self.one_has_missed:
            raise Ambiguous  # this server may have a holder whose end it has missed
        else:
            self.admin_status = 0
            self.outcomes["--reset"] += self.record.attempts > 0
            self.record.reset()

    def forget(self) -> None:
        self._need_keys()
        if self.one_is_down:
            self.admin_status = UNAVAILABLE
        elif self.holders or self.paused:
            self.admin_status = HELD
            self.outcomes["--forget of a name in use"] += 1
        elif self.one_has_missed or any(run.has_lost for run in self.jobs):
            raise Ambiguous  # one server may still have a holder, or a job without its lock may still listen
        else:
            self.admin_status = 0
            self.outcomes["--forget"] += bool(self.record.history)
            self.record = Record()

    # --- Servers and other programs ---

    def delete_key(self) -> None:
        """Deletes the key of the lock, which does not contain shared holders, slots or the pause."""
        self._delete([holder for holder in self.holders if holder.mode == "exclusive"])

    def delete_all_keys(self) -> None:
        """Each waiter then repeats its request."""
        if any(run.has_lost for run in self.jobs):
            raise Ambiguous
        self._delete(list(self.holders))
        self.outcomes["all keys deleted" + " during a wait" * bool(self.waiters)] += 1
        for run in self.runs:
            run.has_record = False
        pause, self.paused, self.record = self.paused, None, Record()
        if self.waiters:
            self._return_to_queue(pause)

    def _return_to_queue(self, lost_pause: Pause | None) -> None:
        """The waiters wake the holders, and keep their positions."""
        if self.is_quorum or not self.holders:
            raise Ambiguous  # a waiter may ask at any time, or wait for a holder whose end it has not seen
        self.renew()
        for run in self.waiters:
            if self._has_room(run) and len(self.waiters) > 1:
                raise Ambiguous  # it may return before the others
            run.may_warn |= self.outcomes["--pause"] > 0  # it may have seen this pause, but not its end
            if lost_pause and run.requested.step > lost_pause.start.step:
                run.messages.append("lost pause")

    def set_foreign_key(self, ms: int) -> None:
        """Another program overwrites the key, and the holder's next renewal is due."""
        self._need_keys()
        self._need_listeners()
        for holder in [holder for holder in self.holders if holder.mode == "exclusive"]:
            if holder.run and (holder.until or holder.run.options.on_lost == "warn" or self.waiters):
                raise Ambiguous  # the results depend on the time of the next request
            if (run := holder.run) and self.clock.has_reached(self._after_start(run, run.options.ttl_ms), self.now):
                raise Ambiguous  # the server cannot see that the key has not expired, and may count a missing report
            self.holders.remove(holder)
            if holder.run:
                self._lose(holder.run)
        self.outcomes["another program's key"] += 1
        self.holders.insert(0, Holder(None, self.now.plus(ms)))

    def renew(self) -> None:
        """The next renewal of the holders is due."""
        for holder in self.holders:
            if holder.run and holder.is_missing:
                holder.is_missing = False
                if not self.is_quorum:
                    holder.run.messages.append("restored")
                self.outcomes["lock restored"] += 1
                self.record.restore_attempt(holder.run)

    def switch_one_server(self, is_down: bool) -> None:
        self._need_keys()
        self.outcomes["one server is back"] += not is_down
        self.one_is_down, self.one_has_missed = is_down, True

    def _delete(self, holders: list[Holder]) -> None:
        self._need_listeners()
        for holder in holders:
            if holder.run and holder.until is None and holder.run.options.ttl_ms == LONG and not self.one_has_missed:
                holder.is_missing = holder.run.may_warn = True
            elif holder.run is None or not self.waiters and holder.is_residue:
                self.holders.remove(holder)
            else:
                raise Ambiguous  # the next renewal or request may come at any time

    def _need_keys(self) -> None:
        if self.has_missing_key:
            raise Ambiguous

    def _need_time(self, ms: int) -> None:
        if any(moment.ms < self.now.ms + ms for moment, _ in self.timers()):
            raise Ambiguous

    def _need_listeners(self) -> None:
        if self.has_new_holder:
            raise Ambiguous

    # --- Time ---

    def pass_time(self, ms: int) -> None:
        """Lets time pass, at most until the next timer."""
        timers = self.timers()
        if not timers or timers[0][0].ms > self.now.ms + ms:
            self.clock.now = self.now.plus(ms)
            return
        self.clock.now, action = timers[0]
        if timers[1:] and any(self.clock.is_near(moment) for moment, _ in timers[1:]):
            raise Ambiguous
        action()

    def timers(self) -> list[tuple[Moment, Callable[[], None]]]:
        """Returns what will happen without a further step, in its order."""
        timers: list[tuple[Moment, Callable[[], None]]] = []
        if self.paused:
            timers.append((self.paused.until, self._end_pause))
        timers += [(holder.until, partial(self._expire, holder)) for holder in self.holders if holder.until]
        for run in self.waiters:
            timers.append((run.requested.plus(run.options.wait_ms or 0), partial(self._skip, run, "wait timed out")))
        for run in self.jobs:
            if run.options.max_runtime_ms:
                timers.append((self._after_start(run, run.options.max_runtime_ms), partial(self._stop, run)))
        return sorted(timers, key=lambda timer: timer[0].ms)

    @property
    def is_steady(self) -> bool:
        """If this is false, a timer is so near that the only possible step is to wait for it."""
        return not any(self.clock.is_near(moment) for moment, _ in self.timers())

    def races(self) -> list[tuple[Moment, Moment]]:
        """Returns pairs of a step and a later moment. The expected results depend on the order of each pair."""
        present = Moment(self.now.ms, self.clock.steps - 1)
        moments = self._earlier_timers + [moment for moment, _ in self.timers()]
        return self.clock.order + [(present, moment) for moment in moments if not self.clock.is_near(moment)]

    def _end_pause(self) -> None:
        self.outcomes["end of a pause"] += 1
        self.paused = None

    def _expire(self, holder: Holder) -> None:
        self.holders.remove(holder)
        if holder.run:
            self.outcomes["end of a delay" if holder.is_residue else "end of a crashed lease"] += 1
            if not holder.is_residue and holder.mode == "exclusive":
                self.record.add_crash(holder.run)

    def _stop(self, run: Run) -> None:
        run.messages.append("--max-runtime")
        self._end(run, TOO_LONG, "--max-runtime")

    # --- Each operation ---

    def apply(self, operation: str, *arguments: object) -> None:
        self.clock.begin_step()
        waiters = self.waiters
        self._earlier_timers = [moment for moment, _ in self.timers()]
        getattr(self, operation)(*arguments)
        self._serve_waiters()
        if self.record.once and any(run.options.once_ms for run in waiters):
            self.record.once.request = None  # a waiter may repeat its request at any time

    def _serve_waiters(self) -> None:
        """Gives the lock to the waiters in their order. A quorum has no order."""
        while True:
            exhausted = self.outcomes["no attempt left"]
            waiters = [run for run in self.waiters if not self._ends_without_job(run)]
            ready = [run for run in (waiters if self.is_quorum else waiters[:1]) if self._has_room(run)]
            if not ready:
                return
            if len(ready) > 1:
                raise Ambiguous
            if ready[0].options.once_ms and self.outcomes["no attempt left"] > exhausted:
                raise Ambiguous  # a waiter that sees this new attempt waits for its result
            self._acquire(ready[0])


def _conflict_status(run: Run) -> int:
    return HELD if run.options.conflict_status is None else run.options.conflict_status


def _latest(*moments: Moment) -> Moment:
    return max(moments, key=lambda moment: moment.ms)
