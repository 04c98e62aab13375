"""A process that analyses a backlog of unread texts, while the daemon reads and stores others.

The messages are pickled. The process is not confined: it runs the code that the daemon would run.
"""

from __future__ import annotations

import gc
import os
import pickle
from collections.abc import Sequence

from pkn_protocol.control.status import LogLevel
from pkn_system import system
from pknd.base import log
from pknd.base.worker import Pipes, Worker, WorkerFailed
from pknd.library.search.unread_documents import AT_ONCE, AT_ONCE_BYTES, Change, Unread, changes_of

_PATIENCE_SECONDS = 60.0
_IDLE_SECONDS = 2.0
_FEWEST = 8
"""Fewer texts that fill a batch are some long ones, and no sign of a backlog."""


class ReadingProcess:
    """The process, which ends when it is idle. After a failure the calling thread does all the work."""

    def __init__(self, *, cores: int | None = None) -> None:
        self._worker = Worker(
            __name__,
            seconds=_PATIENCE_SECONDS,
            idle_seconds=_IDLE_SECONDS,
            # Loading numpy would start threads that spin on each core.
            environment={**os.environ, "OPENBLAS_NUM_THREADS": "1"},
        )
        self._has_core = (cores or system.usable_cores()) > 1
        self._is_stopping = False

    def is_worth(self, batch: Sequence[Unread]) -> bool:
        """Tell whether a batch is full of texts, so that more are likely to wait."""
        sizes = [len(one.text) for one in batch if one.text is not None]
        is_full = len(sizes) >= AT_ONCE or (len(sizes) >= _FEWEST and sum(sizes) >= AT_ONCE_BYTES)
        return is_full and self._has_core and not self._worker.closed

    def changes_of(self, batch: Sequence[Unread]) -> list[Change]:
        """Work out the changes of postings. This blocks."""
        try:
            replies = pickle.loads(self._worker.ask(pickle.dumps(batch)))  # noqa: S301 - from our own process
        except WorkerFailed as error:
            if self._is_stopping:
                return []
            if not self._worker.closed:
                log.event("index.process_lost", LogLevel.WARNING, why=str(error))
                self._worker.close()
            return changes_of(batch)
        return [Change(one, *reply) for one, reply in zip(batch, replies, strict=True)]

    def close(self) -> None:
        """End the process. A batch in progress stays unread, so that the daemon stops at once."""
        self._is_stopping = True
        self._worker.close()


def _answer(request: bytes) -> bytes:
    changes = changes_of(pickle.loads(request))  # noqa: S301 - from the daemon
    return pickle.dumps([(one.text, one.anew, one.added, one.dropped, one.refuted) for one in changes])


if __name__ == "__main__":
    # Analysis makes many containers, and no cycles.
    gc.set_threshold(100_000)
    Pipes.to_daemon().serve(_answer)
