"""Detection of a daemon that has stopped answering, without ending long work."""

from __future__ import annotations

import threading
from collections.abc import Callable

from pkn_client.errors import Error
from pkn_system import system

# Silence before the first probe, and the time for its answer. After both the user gets a message.
_QUIET_SECONDS = 2.5
PROBE_SECONDS = 2.5
PATIENCE_SECONDS = _QUIET_SECONDS + PROBE_SECONDS
# Work that has made progress gets more time, because a busy machine may delay the daemon.
_WORK_PROBES = 12


class Guard:
    """Thread that watches one request, and gives it up when the daemon answers nothing else either.

    `answers` tells whether the daemon answers a small request within `PROBE_SECONDS`. `give_up` breaks the
    connection, which ends the wait for it. `failure` says what to do; `tell` gets it early in long work.
    """

    def __init__(
        self,
        answers: Callable[[], bool],
        give_up: Callable[[], None],
        failure: Callable[[], Error],
        tell: Callable[[Error], None],
    ) -> None:
        self._answers = answers
        self._give_up = give_up
        self._tell = tell
        self.failure = failure
        self._over = threading.Event()
        self._progress = 0
        self.gave_up = False

    def start(self) -> None:
        """Start watching."""
        threading.Thread(target=self._watch, daemon=True).start()

    def close(self) -> None:
        """Stop watching. A second call does nothing."""
        self._over.set()

    def progressed(self) -> None:
        """Note that data arrived."""
        self._progress += 1

    def _watch(self) -> None:
        system.ignore_interrupts()
        seen, silent = 0, 0
        while not self._over.wait(_QUIET_SECONDS):
            if self._progress != seen or self._answers() or self._progress != seen:
                seen, silent = self._progress, 0
                continue
            if self._over.is_set():
                return
            silent += 1
            if not self._progress or silent == _WORK_PROBES:
                self.gave_up = True
                self._give_up()
                return
            if silent == 1:
                self._tell(self.failure())
