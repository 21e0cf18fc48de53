"""Turns a seed into a sequence. It tries each step on a copy of the model, and drops those without a certain result."""

import pickle
import random
from typing import Any

from limits import meets_limit
from model import Model
from moments import LONG, Ambiguous
from runs import JOB, MISSING_JOB, Options
from steps import Step

MOST_STEPS = 30
MOST_UNITS = 9  # of time
STEPS_PER_UNIT = 3
HOSTS = ["web-1", "web-10", "db-2.eu-west.example.org", "Anna's laptop"]
ADMIN = "ops-1.example.org"
WEIGHTS = {"start": 10, "end_job": 8, "terminate": 1, "kill": 1, "cut_off": 2, "pause": 2, "resume": 2, "unlock": 1.5,
           "reset": 2, "forget": 1.5, "delete_key": 2.5, "delete_all_keys": 1, "set_foreign_key": 1.2,
           "switch_one_server": 3, "renew": 3, "pass_time": 0.7}
# The phases of a sequence, with the operations that each one prefers.
RUNS = ["start", "end_job", "terminate", "kill", "cut_off"]
DISTURBANCES = ["pause", "unlock", "delete_key", "delete_all_keys", "set_foreign_key"]
RECOVERIES = ["resume", "unlock", "renew", "delete_key"]
PREFERENCE = 10
NEED_LISTENERS = ["unlock", "delete_key", "delete_all_keys", "set_foreign_key"]


class Generator:
    """Each sequence prefers some options and operations. So they meet, and occur a second time, as in a crontab."""

    def __init__(self, seed: int, is_quorum: bool, unit_ms: int) -> None:
        self.random = random.Random(seed)
        self.unit_ms = unit_ms
        self.model = Model(is_quorum, unit_ms)
        self.weights = {name: weight * self.random.choice([0.3, 1, 2]) for name, weight in WEIGHTS.items()}
        self.weights["start"] = WEIGHTS["start"]
        self.crontab = self._draw_options()
        self.phase_length = self.random.choice([1, 2, 3, 3])
        self.steps_in_phase = 0

    def steps(self) -> list[Step]:
        steps: list[Step] = []
        for _ in range(20 * MOST_STEPS):
            if len(steps) >= MOST_STEPS and self.model.is_steady:
                break
            drawn = self._draw_steps() if self.model.is_steady else [self._wait_for_timer(self.model)]
            if drawn and self._are_certain(drawn):
                was_disturbed = self.model.is_disturbed
                for step in drawn:
                    step.apply(self.model)
                steps += drawn
                self.steps_in_phase = self.steps_in_phase + 1 if self.model.is_disturbed == was_disturbed else 0
        return steps

    def _are_certain(self, steps: list[Step]) -> bool:
        """Also looks at the timers, so that the sequence can always continue."""
        model = _copy(self.model)
        try:
            for step in steps:
                if not model.is_steady and step is not steps[0]:
                    return False
                before = _copy(model) if step is not steps[0] else self.model
                step.apply(model)
                self._check_haste(model)
            if self._is_dull(steps[-1], model) or meets_limit(before, steps[-1], model):
                return False
            while not model.is_steady or self._has_timer(model):
                self._wait_for_timer(model).apply(model)
                self._check_haste(model)
        except Ambiguous:
            return False
        return model.now.ms <= MOST_UNITS * self.unit_ms

    def _is_dull(self, step: Step, after: Model) -> bool:
        """Drops most runs that end at once in a way that the sequence has had before."""
        if step.operation != "start" or after.runs[-1].status is None:
            return False
        return all(self.model.outcomes[kind] for kind in after.outcomes - self.model.outcomes) and (
            self.random.random() < 0.75)

    def _has_timer(self, model: Model) -> bool:
        return any(moment.ms <= MOST_UNITS * self.unit_ms for moment, _ in model.timers())

    def _check_haste(self, model: Model) -> None:
        """Real steps take time, so only a few of them fit before a timer."""
        wake_units = 2 * any(run.has_lost for run in model.jobs)  # a new run waits 2 s for such a job
        for present, moment in model.races():
            units = (moment.ms - moment.early_ms - present.ms) / self.unit_ms
            units -= wake_units * (present.ms == model.now.ms)
            if present.step - moment.step >= STEPS_PER_UNIT * units:
                raise Ambiguous

    @staticmethod
    def _wait_for_timer(model: Model) -> Step:
        return Step("pass_time", (model.timers()[0][0].ms - model.now.ms,))

    def _draw_steps(self) -> list[Step]:
        preferred = self._preferred_operations()
        if self._has_timer(self.model) and self.random.random() < (0.5 if preferred is RECOVERIES else 0.05):
            return [self._wait_for_timer(self.model)]
        weights = [weight * (PREFERENCE if name in preferred else 1) for name, weight in self.weights.items()]
        operation = self.random.choices(list(self.weights), weights)[0]
        arguments = self._draw_arguments(operation)
        if arguments is None:
            return []
        waits = operation in NEED_LISTENERS and self.model.has_new_holder
        waits |= operation == "switch_one_server" and not self.model.one_is_down and bool(self.model.record.success)
        return [Step("pass_time", (self.unit_ms,))] * waits + [Step(operation, arguments)]

    def _preferred_operations(self) -> list[str]:
        """Fills the lock with runs, disturbs it, lets runs start and end in this state, and ends the disturbance."""
        model = self.model
        if model.is_disturbed:
            return RUNS if self.steps_in_phase < self.phase_length else RECOVERIES
        if not model.jobs:
            may_fail = model.record.runs > 0 and not model.one_is_down  # the server keeps the record of these runs
            return [*RUNS, "set_foreign_key", *["switch_one_server"] * may_fail]
        return DISTURBANCES if self.steps_in_phase >= self.phase_length else RUNS

    def _draw_arguments(self, operation: str) -> tuple[Any, ...] | None:
        """Returns None if the operation is impossible, and mostly if it would have no effect."""
        model, choice, anyway = self.model, self.random.choice, self.random.random() < 0.05
        jobs, runs = [run.number for run in model.jobs], [run.number for run in model.jobs + model.waiters]
        match operation:
            case "start" if len(runs) < 5:
                return (self._vary_crontab(),)
            case "end_job" if jobs:
                return choice(jobs), choice([0, 0, 0, 1, 3, 75])
            case "terminate" | "kill" if runs:
                return (choice(runs + jobs),)
            case "cut_off":
                return next(((run.number, self.unit_ms) for run in model.waiters if run.options.timeout_ms), None)
            case "pause" if not model.paused or anyway:
                return ADMIN, self._duration()
            case "resume" if model.paused and not self._has_timer(model) or anyway:
                return ()
            case "unlock" if model.holders or anyway:
                return (self.random.random() < 0.25,)
            case "reset" if model.record.once or jobs or anyway:
                return ()
            case "forget" if model.runs or anyway:
                return ()
            case "delete_key" if any(one.mode == "exclusive" and not one.is_missing for one in model.holders) or anyway:
                return ()
            case "delete_all_keys" if model.holders or anyway:
                return ()
            case "renew" if model.has_missing_key:
                return ()
            case "set_foreign_key":
                return (choice([self._duration(), LONG]),)
            case "switch_one_server" if model.is_quorum:
                return (not model.one_is_down,)
            case "pass_time" if model.waiters or model.record.once or anyway:
                timers = [moment.ms - model.now.ms for moment, _ in model.timers()]
                return (min([choice([1, 2]) * self.unit_ms, *timers]),)
        return None

    def _duration(self) -> int:
        return self.random.choice([self.unit_ms, 2 * self.unit_ms, 2 * self.unit_ms, LONG])

    def _maybe(self, chance: float, *values: Any) -> Any:
        return self.random.choice(values) if self.random.random() < chance else None

    def _draw_options(self) -> dict[str, Any]:
        maybe, unit = self._maybe, self.unit_ms
        slots = {} if self.model.is_quorum else {"slots": self.random.choice([2, 2, 3])}
        once = {"once_ms": self.random.choice([2 * unit, 3 * unit, 20 * unit, 6 * LONG]),
                "attempts": maybe(0.6, 1, 1, 2, 2, 3)}
        return {
            "kind": self.random.choice([{}, once, once, once, {"shared": True}, slots]),
            "wait_ms": maybe(0.65, self._duration(), 4 * LONG, 4 * LONG),
            "min_hold_ms": maybe(0.25, self._duration()),
            "max_runtime_ms": maybe(0.25, self._duration()),
            "on_lost": maybe(0.4, "warn", "warn", "kill"),
            "on_error": maybe(0.6, "run", "run", "skip", "fail"),
            "jitter_ms": maybe(0.2, 50),
            "conflict_status": maybe(0.3, 0, 9),
            "quiet": maybe(0.4, True),
            "ttl_ms": self.random.choice([3 * unit, LONG, LONG]),
        }

    def _vary_crontab(self) -> Options:
        other = self._draw_options()
        values = {name: other[name] if self.random.random() < 0.15 else value for name, value in self.crontab.items()}
        reaches_one = self.model.is_quorum and self.random.random() < (0.5 if self.model.holders else 0.1)
        is_cut_off = reaches_one or self.random.random() < 0.08
        may_be_cut_off = not is_cut_off and self._can_be_cut_off(values) and self.random.random() < 0.15
        if is_cut_off or may_be_cut_off:  # only here does this option have an effect
            values["on_error"] = self.random.choice([None, "run", "run", "run", "skip", "fail"])
        return Options(self.random.choice(HOSTS), **values.pop("kind"), **values,
                       command=self._maybe(0.08, MISSING_JOB) or JOB, traps_term=self.random.random() < 0.5,
                       is_cut_off=is_cut_off, reaches_one=reaches_one,
                       timeout_ms=self.unit_ms if may_be_cut_off else None)

    def _can_be_cut_off(self, values: dict[str, Any]) -> bool:
        """Such a waiter needs the proxy of the sequence for itself. A quorum uses it for its weak server."""
        model = self.model
        is_in_use = model.is_quorum or any(run.options.timeout_ms for run in model.jobs + model.waiters)
        return bool(values["wait_ms"] and model.holders) and not is_in_use


def _copy(model: Model) -> Model:
    return pickle.loads(pickle.dumps(model))  # much faster than copy.deepcopy
