"""Files that have changed, and since when each of them rests."""

from __future__ import annotations

from collections.abc import Mapping

from pkn_protocol.values import dataclass, value_class

MAX_REST_PERIODS = 60
"""A file that keeps changing goes out after so many times the rest: an hour by default."""


@value_class
class Sighting:
    """State of a file: `stamp` changes with each save, `content` only with another text. `age` is in
    seconds since its last change."""

    stamp: bytes
    content: bytes
    size: int
    age: float = 0.0


@dataclass(slots=True)
class _Waiting:
    """File that has not been published yet. Times in seconds; it causes no scan before `held`."""

    sighting: Sighting
    first: float
    last: float
    held: float = 0.0


class Resting:
    """Changed files of one folder until they have rested. A save without a new text does not start the rest
    again: editors save open files that nobody changes."""

    def __init__(self, rest: float) -> None:
        self._rest = rest
        self._files: dict[str, _Waiting] = {}

    def __len__(self) -> int:
        return len(self._files)

    def __contains__(self, path: str) -> bool:
        return path in self._files

    @property
    def files(self) -> dict[str, Sighting]:
        """The files that wait, as they were last seen."""
        return {path: one.sighting for path, one in self._files.items()}

    def see(self, changed: Mapping[str, Sighting], now: float, noticed: float | None = None) -> None:
        """Take in all changed files as they are at `now`. Others no longer wait.

        A large folder is scanned seconds after the event that was `noticed`. That time counts as rest.
        """
        for path in self._files.keys() - changed.keys():
            del self._files[path]
        for path, sighting in changed.items():
            waiting = self._files.get(path)
            if waiting is None:
                since = now if noticed is None else max(noticed, now - sighting.age)
                self._files[path] = _Waiting(sighting, since, since)
                continue
            if waiting.sighting.content != sighting.content:
                waiting.last = now
            waiting.sighting = sighting

    def rested(self, now: float) -> dict[str, Sighting]:
        """Return the files that have rested at `now`. Held ones too: their note may be among them."""
        return {path: one.sighting for path, one in self._files.items() if self._due(one) <= now}

    def take(self, path: str) -> None:
        """Forget a file that went out."""
        self._files.pop(path, None)

    def hold(self, path: str, until: float) -> None:
        """Keep a file that has rested until a later time."""
        self._files[path].held = until

    @property
    def next(self) -> float | None:
        """The time at which the next file will have rested."""
        return min((max(one.held, self._due(one)) for one in self._files.values()), default=None)

    def _due(self, one: _Waiting) -> float:
        return min(one.last + self._rest, one.first + MAX_REST_PERIODS * self._rest)
