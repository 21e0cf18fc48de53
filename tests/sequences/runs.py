"""The options of a run, and what the model expects of this run."""

from dataclasses import dataclass, field

from moments import LONG, Moment

JOB, MISSING_JOB = "report.sh", "no-such-report"
FLAGS = {"once_ms": "--once", "attempts": "--attempts", "wait_ms": "-w", "shared": "-s", "slots": "-S",
         "min_hold_ms": "--min-hold", "max_runtime_ms": "--max-runtime", "on_lost": "--on-lost",
         "on_error": "--on-error", "jitter_ms": "--jitter", "conflict_status": "-E", "quiet": "-q", "ttl_ms": "-t",
         "timeout_ms": "--connect-timeout"}


@dataclass(frozen=True)
class Options:
    """None means that the option is not given."""

    host: str
    once_ms: int | None = None
    attempts: int | None = None
    wait_ms: int | None = None
    shared: bool | None = None
    slots: int | None = None
    min_hold_ms: int | None = None
    max_runtime_ms: int | None = None
    on_lost: str | None = None
    on_error: str | None = None
    jitter_ms: int | None = None
    conflict_status: int | None = None
    quiet: bool | None = None
    ttl_ms: int = LONG
    timeout_ms: int | None = None  # only such a run can be cut off while it waits
    command: str = JOB
    traps_term: bool = False  # the job answers TERM with status 0
    is_cut_off: bool = False  # the run cannot reach the servers
    reaches_one: bool = False  # with is_cut_off: it reaches one server of the quorum

    @property
    def mode(self) -> str:
        return "shared" if self.shared else "slots" if self.slots else "exclusive"

    def words(self) -> list[str]:
        words = []
        for name, flag in FLAGS.items():
            value = getattr(self, name)
            if value is True:
                words.append(flag)
            elif value is not None:
                words += [flag, f"{value / 1000:g}s" if name.endswith("_ms") else str(value)]
        return words

    def __str__(self) -> str:
        remarks = {"the command is missing": self.command == MISSING_JOB, "the job traps TERM": self.traps_term,
                   "it cannot reach the servers": self.is_cut_off, "except one": self.reaches_one}
        return "; ".join([f"on '{self.host}' with {' '.join(self.words())}", *filter(remarks.get, remarks)])


@dataclass(eq=False)
class Run:
    number: int
    options: Options
    requested: Moment
    started: Moment | None = None  # when it got the lock, or began without one
    has_job: bool = False  # its job has started
    status: int | None = None
    turn: int = 0  # 1 for the first run that has acquired the lock, and so on
    attempt: tuple[int, Moment | None] | None = None  # its number, and the first request of its scheduled time
    has_lost: bool = False
    has_record: bool = True  # false after all keys were deleted
    beside: set[int] = field(default_factory=set)  # the jobs that may run at the same time
    messages: list[str] = field(default_factory=list)  # its reasons to write to stderr
    may_warn: bool = False
    is_dead_in_queue: bool = False  # it counts as alive for up to 30 s, but delays nobody

    @property
    def is_waiting(self) -> bool:
        return self.status is None and not self.has_job

    @property
    def is_running(self) -> bool:
        return self.status is None and self.has_job
