"""The released names of `watchdog`, for the programs that import them."""

from __future__ import annotations

from collections.abc import Callable

from pkn_client.errors import Error
from pkn_client.watchdog import PROBE_SECONDS, UNRESPONSIVE_SECONDS, Watchdog

__all__ = ["PATIENCE_SECONDS", "PROBE_SECONDS", "Guard"]

PATIENCE_SECONDS = UNRESPONSIVE_SECONDS


class Guard(Watchdog):
    def __init__(
        self,
        answers: Callable[[], bool],
        give_up: Callable[[], None],
        failure: Callable[[], Error],
        tell: Callable[[Error], None],
    ) -> None:
        super().__init__(answers, give_up, lambda: self.failure(), tell)
        self.failure = failure

    progressed = Watchdog.record_progress
