"""Child processes. Those of asyncio need a thread each in Python 3.11, and the sweep has hundreds at a time."""

import asyncio
import os
import signal
import subprocess
from typing import Any


class Process:
    def __init__(self, words: list[str], **options: Any) -> None:
        self._child = subprocess.Popen(words, **options)
        self.pid = self._child.pid
        self._pidfd = os.pidfd_open(self.pid)
        self.ended = asyncio.Event()
        asyncio.get_running_loop().add_reader(self._pidfd, self._reap)

    def _reap(self) -> None:
        asyncio.get_running_loop().remove_reader(self._pidfd)
        os.close(self._pidfd)
        self._child.wait()
        self.ended.set()

    async def status(self) -> int:
        await self.ended.wait()
        return self.exit_status

    @property
    def exit_status(self) -> int:
        """Returns the status of an ended process as a shell would."""
        status = self._child.returncode
        return status if status >= 0 else 128 - status

    def send(self, number: signal.Signals) -> None:
        self._child.send_signal(number)
