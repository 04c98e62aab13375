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

MIN_PROCESS_BATCH = 64
"""Fewer are verified sooner than they are handed over, and none of these starts a process."""
TIMEOUT_SECONDS = 5.0
"""For an answer. A process that was stopped, or gets no CPU time, holds up no batch for longer."""
IDLE_SECONDS = 20.0
"""An idle process ends after this. It is also the least time between two starts, in case each one fails."""


class SignatureVerifier:
    """For several threads. Where there is one processor, or no process can be had, they verify themselves.
    `clock` gives seconds and only goes forward."""

    def __init__(
        self,
        *,
        processors: int | None = None,
        timeout_s: float = TIMEOUT_SECONDS,
        clock: Callable[[], float] = time.perf_counter,
    ) -> None:
        self._worker = Worker(
            signature_process.__name__, seconds=timeout_s, idle_seconds=IDLE_SECONDS, environment=os.environ
        )
        self._is_single_core = (processors or system.usable_cores()) < 2
        self._clock = clock
        self._next_start = 0.0

    @property
    def pid(self) -> int | None:
        """The number of the process."""
        return self._worker.pid

    def verify(self, signatures: Sequence[Signed]) -> list[bool]:
        """Tell which of them are valid. Each takes some 75 µs, so this is for a thread."""
        reply = (
            b""
            if self._is_single_core or len(signatures) < MIN_PROCESS_BATCH
            else self._ask_process(signatures)
        )
        if len(reply) == len(signatures):
            return [valid == 1 for valid in reply]
        return [verify(*signature) for signature in signatures]

    def close(self) -> None:
        """End the process. Threads that wait for it verify themselves."""
        self._worker.close()

    def _ask_process(self, signatures: Sequence[Signed]) -> bytes:
        if self.pid is not None:
            try:
                return self._worker.ask(signature_process.encode_request(signatures))
            except WorkerFailed as error:
                if not self._worker.closed:
                    log.event("signatures.process_lost", LogLevel.WARNING, why=str(error))
        elif self._clock() >= self._next_start:
            # For later batches: this one is verified sooner than the process is ready.
            self._next_start = self._clock() + IDLE_SECONDS
            self._worker.start()
        return b""
