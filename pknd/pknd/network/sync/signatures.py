"""Verifies the signatures of many records, beside other work where that is worth it."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Sequence

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.signing import Signed, verify
from pkn_system import system
from pknd.base import log
from pknd.base.worker import Worker, WorkerFailed
from pknd.network.sync import signature_process

FEWEST = 64
"""Fewer are verified sooner than they are handed over, and none of these starts a process."""
PATIENCE_S = 5.0
"""For an answer. A process that was stopped, or gets no CPU time, holds up no batch for longer."""
IDLE_S = 20.0
"""An idle process ends after this. It is also the least time between two starts, in case each one fails."""


class Signatures:
    """For several threads. Where there is one processor, or no process can be had, they verify themselves.
    `clock` gives seconds and only goes forward."""

    def __init__(
        self,
        *,
        processors: int | None = None,
        patience_s: float = PATIENCE_S,
        clock: Callable[[], float] = time.perf_counter,
    ) -> None:
        self._worker = Worker(
            signature_process.__name__, seconds=patience_s, idle_seconds=IDLE_S, environment=os.environ
        )
        self._alone = (processors or system.usable_cores()) < 2
        self._clock = clock
        self._next_start = 0.0

    @property
    def process(self) -> int | None:
        """The number of the process."""
        return self._worker.pid

    def verify(self, signed: Sequence[Signed]) -> list[bool]:
        """Tell which of them are valid. Each takes some 75 µs, so this is for a thread."""
        reply = b"" if self._alone or len(signed) < FEWEST else self._ask(signed)
        if len(reply) == len(signed):
            return [valid == 1 for valid in reply]
        return [verify(*one) for one in signed]

    def close(self) -> None:
        """End the process. Threads that wait for it verify themselves."""
        self._worker.close()

    def _ask(self, signed: Sequence[Signed]) -> bytes:
        if self.process is not None:
            try:
                return self._worker.ask(signature_process.packed(signed))
            except WorkerFailed as error:
                if not self._worker.closed:
                    log.event("signatures.process_lost", LogLevel.WARNING, why=str(error))
        elif self._clock() >= self._next_start:
            # For later batches: this one is verified sooner than the process is ready.
            self._next_start = self._clock() + IDLE_S
            self._worker.start()
        return b""
