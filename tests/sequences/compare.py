"""Compares an output with a pattern: a value, a dict with some of the members, a list, or one of these classes."""

from dataclasses import dataclass
from datetime import datetime
from typing import Any

ANY = ...


@dataclass
class Between:
    """A number, or a point in time, which is compared in milliseconds since 1970."""

    low: float
    high: float

    def __contains__(self, value: Any) -> bool:
        number = datetime.fromisoformat(value).timestamp() * 1000 if isinstance(value, str) else value
        return number is not None and self.low <= number <= self.high


@dataclass
class AnyOrder:
    patterns: list[Any]


@dataclass
class OneOf:
    """A list in which at least one item matches."""

    pattern: Any


def difference(pattern: Any, value: Any, path: str) -> str | None:
    """Describes the first difference."""
    if isinstance(pattern, OneOf):
        texts = [difference(pattern.pattern, item, path) for item in value]
        return texts[0] if all(texts) else None
    if isinstance(pattern, AnyOrder) and isinstance(value, list) and len(value) == len(pattern.patterns):
        rest = list(value)
        for part in pattern.patterns:
            if not (matches := [item for item in rest if not difference(part, item, path)]):
                return f"{path} lacks {part}: {rest}"
            rest.remove(matches[0])
        return None
    if isinstance(pattern, dict) and isinstance(value, dict):
        parts = [(part, value.get(key), f"{path}, {key}") for key, part in pattern.items()]
    elif isinstance(pattern, list) and isinstance(value, list) and len(value) == len(pattern):
        parts = [(part, item, f"{path}[{index}]") for index, (part, item) in enumerate(zip(pattern, value))]
    elif pattern is ANY or (value in pattern if isinstance(pattern, Between) else value == pattern):
        return None
    else:
        return f"{path} is {value!r}, but the model expects {pattern!r}"
    return next(filter(None, (difference(*part) for part in parts)), None)
