"""The stages in which a browser runs one query, and the work that waits between its requests."""

from collections.abc import Callable, Hashable
from dataclasses import replace
from enum import Enum, auto

from pkn_protocol.control.query import DEFAULT_TIMEOUT_MS, QueryRequest
from pkn_protocol.search.rank import DAY_MS
from pknd.base.memo import Memo, Slot

_MAX_PAUSED_QUERIES = 8
_MAX_PAUSE_SECONDS = 60.0


class Stage(Enum):
    """The part of a query that one request runs. A stage resumes the one before it, if that has just run."""

    WHOLE = auto()
    LOCAL = auto()
    """Search this computer, and ask nobody yet."""
    PEERS = auto()
    """Ask the peers too."""


class PausedQueries[Work]:
    """The work of recent queries whose next stage is awaited. An erasure drops all of it."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._queries = Memo(_MAX_PAUSED_QUERIES)

    def add(self, request: QueryRequest, work: Work, stamp: Hashable) -> None:
        """Keep a query's work. `stamp` identifies the state of its inputs, from before it began."""
        self._slot(request, stamp).store((self._monotonic(), work))

    def take(self, request: QueryRequest, stamp: Hashable) -> Work | None:
        """Remove and return a query's work, unless it has another `stamp` or was paused too long ago."""
        slot = self._slot(request, stamp)
        if slot.value is None:
            return None
        paused_at, work = slot.value
        slot.store(None)
        return work if self._monotonic() - paused_at < _MAX_PAUSE_SECONDS else None

    def _slot(self, request: QueryRequest, stamp: Hashable) -> Slot[tuple[float, Work] | None]:
        # A retry has only the remaining time, and "this week" begins later with each request.
        day = request.since and request.since // DAY_MS
        return self._queries.slot(replace(request, timeout_ms=DEFAULT_TIMEOUT_MS, since=day), stamp=stamp)
