"""A row of a table, and its comparison with the result of a script."""

import dataclasses
import functools
import inspect
import re
import runpy
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from adapter import Reply, Request
from stored import DAY, KEYS, NOW, PREFIX, Data, Message

TABLES = sorted((Path(__file__).parent / "tables").glob("*.py"))


@dataclasses.dataclass(eq=False)
class Row:
    """README.md describes the columns."""

    place: str
    name: str
    given: Data
    send: Request
    reply: Reply
    then: Data = dataclasses.field(default_factory=dict)
    messages: Sequence[Message] = ()
    subscribers: Sequence[str] | None = None
    server: str = "primary"
    without: str = ""
    then_again: Data = dataclasses.field(default_factory=dict)

    @functools.cached_property
    def before(self) -> Data:
        return complete(self.given)

    @functools.cached_property
    def expected(self) -> dict[str, Data]:
        return {
            "reply": as_text(self.reply),
            "data": complete(self.given | self.then),
            "published": dict(messages=as_text(self.messages)),
            "after a repetition": complete(self.given | self.then | self.then_again),
        }

    @functools.cached_property
    def channels(self) -> Sequence[str]:
        if self.subscribers is not None:
            return self.subscribers
        return [f"{PREFIX}queue:{entry.split(':')[2]}" for entry in self.before.get("queue", {}) if ":l:" in entry]

    def compare(self, reply: Reply, after: Data, messages: list[list[str]], after_repetition: Data) -> list[str]:
        """Returns a text for each difference."""
        if "error" not in reply:
            reply = {name: as_text(reply[name]) for name in self.reply if name in reply} or reply
        elif "error" in self.reply and re.search(self.reply["error"], reply["error"]):
            reply = self.reply
        found = [*self._differences("reply", reply), *self._differences("data", after),
                 *self._differences("published", dict(messages=messages))]
        return found or list(self._differences("after a repetition", after_repetition))

    def _differences(self, part: str, actual: Data) -> Iterator[str]:
        expected = self.expected[part]
        for name in expected | actual:
            if expected.get(name) != actual.get(name):
                yield f"{part}, {name}: expected {show(expected.get(name))}, got {show(actual.get(name))}"


_rows: list[Row] = []


def row(name: str, **columns: Any) -> None:
    caller = inspect.currentframe().f_back
    _rows.append(Row(f"{Path(caller.f_code.co_filename).name}:{caller.f_lineno}", name, **columns))


def read_rows(tables: Sequence[Path] = TABLES) -> list[Row]:
    _rows.clear()
    for path in tables:
        runpy.run_path(str(path))
    return list(_rows)


def as_text(item: Any) -> Any:
    if isinstance(item, dict):
        return {str(name): as_text(value) for name, value in item.items() if value is not None}
    return [as_text(value) for value in item] if isinstance(item, (list, tuple)) else str(item)


def record_of(data: Data) -> Data:
    return {name: value for name, value in data.items() if name.removesuffix("_ttl") not in KEYS}


def complete(data: Data) -> Data:
    """Returns the data as strings, with an expiry for exactly those keys that exist."""
    data = as_text(data)
    for key in KEYS:
        ttl = data.pop(key + "_ttl", str(DAY))
        if key in data or key == "record" and record_of(data):
            data[key + "_ttl"] = ttl
    return data


def show(item: Any) -> str:
    """Shortens tokens, and prints times relative to NOW."""
    text = re.sub(r"\b([0-9a-f]{6})[0-9a-f]{34}\b", r"\1...", repr(item))
    return re.sub(r"(?<!\d)1[78]\d{11}\b", lambda time: f"NOW{int(time[0]) - NOW:+}", text)
