"""All that a seed stands for: the servers, the name and the steps."""

from collections import Counter

from driver import Difference, Driver, TooSlow
from generator import Generator
from layouts import LAYOUTS, Route, Servers
from model import Model
from program import Program
from world import World

# The durations of a sequence are multiples of a unit. If the machine is too slow for it, the next one is used.
UNITS_MS = [1200, 2400, 4800, 9600]
STEMS = ["nightly-report", "db.backup", "import orders"]
ENDINGS = ["", "-2", ".eu", " b"]


class Sequence:
    def __init__(self, seed: int, program: Program, servers: Servers) -> None:
        self.seed, self._program, self._servers = seed, program, servers
        rest, layout = divmod(seed, len(LAYOUTS))
        group, ending = divmod(rest, len(ENDINGS))
        self.layout = LAYOUTS[layout]
        self.position = rest % 3  # of the only server, the weak one of the quorum, or the node in the URL
        self._stem, self._ending = f"{STEMS[group % len(STEMS)]}-{group}-{self.layout}", ENDINGS[ending]
        self.played: list[str] = []
        self.outcomes: Counter[str] = Counter()
        self.failure = ""
        self.was_slowed = False
        self._output: list[str] = []
        self._world: World | None = None

    @property
    def is_idle(self) -> bool:
        return self._world is not None and self._world.is_idle

    async def play(self) -> None:
        for unit_ms in UNITS_MS:
            try:
                self.failure = ""
                await self._play(unit_ms)
                return
            except TooSlow as error:
                self.failure, self.was_slowed = str(error), True
            except Difference as error:
                self.failure = str(error)
                return

    async def _play(self, unit_ms: int) -> None:
        is_quorum = self.layout == "quorum"
        model = Model(is_quorum, unit_ms)
        route = Route(self._program, self.layout, self._servers, self.position)
        world = self._world = World(self._program, route, f"{self._stem}-{unit_ms}{self._ending}", model)
        driver = Driver(model, world)
        self.played, self.outcomes = driver.played, model.outcomes
        try:
            await route.homes(world.name)  # this waits until the cluster is ready
            await driver.play(Generator(self.seed, is_quorum, unit_ms).steps())
        finally:
            self._output = [f"run {number}: {line}" for number, run in enumerate(world.runs) for line in run.lines]
            await world.close()

    def describe(self) -> str:
        lines = [f"{'FAIL' if self.failure else 'ok'}: seed {self.seed}, layout {self.layout}; "
                 f"repeat it with: tests/sequences/run {self.seed}"]
        lines += [f"{number:4}. {step}" for number, step in enumerate(self.played, 1)]
        if self.failure:
            lines += [f"      {line}" for line in self._output] + [f"  ==> {self.failure}"]
        return "\n".join(lines)
