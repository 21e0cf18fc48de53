"""A step calls the method of the same name in the model and in the real world."""

from dataclasses import dataclass
from typing import Any

from model import Model

WORDS = {
    "start": "a run starts {}",
    "end_job": "the job of run {} ends with status {}",
    "terminate": "run {} gets TERM",
    "kill": "run {} gets KILL",
    "cut_off": "run {} cannot reach the servers for {} ms",
    "pause": "'{}' enters --pause {}ms",
    "resume": "--resume",
    "unlock": "--unlock --force; with --done: {}",
    "reset": "--reset",
    "forget": "--forget",
    "delete_key": "the key of the lock is deleted",
    "delete_all_keys": "all keys of the name are deleted",
    "set_foreign_key": "another program sets the key for {} ms",
    "renew": "the holders renew their locks",
    "switch_one_server": "one server is down: {}",
    "pass_time": "{} ms pass",
}


@dataclass(frozen=True)
class Step:
    operation: str
    arguments: tuple[Any, ...] = ()

    def apply(self, model: Model) -> None:
        model.apply(self.operation, *self.arguments)

    def __str__(self) -> str:
        return WORDS[self.operation].format(*self.arguments)
