"""Exponential backoff for many records."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable

from pkn_protocol.records.ids import Cid

_FIRST_SECONDS, _MOST_SECONDS = 1.0, 3600.0


class Retries:
    """The time of each record's next try; `clock` gives seconds."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._tries: dict[Cid, tuple[float, float]] = {}
        """The time at which each is due, and the pause before that."""

    def __len__(self) -> int:
        return len(self._tries)

    def wait(self, record: Cid) -> float:
        """Return the seconds until a record is due."""
        return max(0.0, self._tries[record][0] - self._clock()) if record in self._tries else 0.0

    def tried(self, records: Iterable[Cid]) -> None:
        for one in records:
            pause = min(2 * self._tries[one][1], _MOST_SECONDS) if one in self._tries else _FIRST_SECONDS
            self._tries[one] = (self._clock() + pause, pause)

    def keep_only(self, records: Collection[Cid]) -> None:
        self._tries = {one: known for one, known in self._tries.items() if one in records}

    def hurry(self) -> None:
        """Make all due soon, but keep their pauses: in a large circle peers connect all the time."""
        soon = self._clock() + _FIRST_SECONDS
        self._tries = {one: (min(due, soon), pause) for one, (due, pause) in self._tries.items()}
