"""Bounded memory of results that are costly to compute again."""

from __future__ import annotations

import threading
from collections import OrderedDict
from collections.abc import Callable, Hashable
from typing import Any, Generic, NamedTuple, TypeVar

from pknd.base.wakeup import Wakeup

T = TypeVar("T")
_ENTRY_CHARS = 500
"""Added to the size of each entry, so that empty results are bounded too."""


class _Entry(NamedTuple):
    stamp: Hashable
    value: Any
    size: int


class Memo:
    """Results by key, for any thread. The least recently used ones go first. Sizes are in characters."""

    def __init__(self, most_chars: int) -> None:
        self.on_clear: list[Callable[[], object]] = []
        self._most = most_chars
        self._entries: OrderedDict[Hashable, _Entry] = OrderedDict()
        self._size = 0
        self._lock = threading.Lock()
        self.clears = 0

    def slot(self, key: Hashable, *, since: int, stamp: Hashable = None) -> Slot[Any]:
        """Look up a result. One that was kept with another `stamp` is out of date.

        `since` is `clears` from before the result's sources were read: they may have been erased meanwhile.
        """
        with self._lock:
            entry = self._entries.get(key)
            if entry is not None:
                self._entries.move_to_end(key)
        value = entry.value if entry is not None and entry.stamp == stamp else None
        return Slot(value, lambda made, size: self._put(key, _Entry(stamp, made, size + _ENTRY_CHARS), since))

    def _put(self, key: Hashable, entry: _Entry, since: int) -> None:
        with self._lock:
            if (old := self._entries.pop(key, None)) is not None:
                self._size -= old.size
            if since == self.clears and entry.size <= self._most:
                self._entries[key] = entry
                self._size += entry.size
            while self._size > self._most:
                self._size -= self._entries.popitem(last=False)[1].size

    def clear(self) -> None:
        with self._lock:
            self._entries.clear()
            self._size = 0
            self.clears += 1
        for forget in self.on_clear:
            forget()

    async def clear_after(self, removals: Wakeup) -> None:
        """Forget everything after each wake-up, for ever."""
        while True:
            await removals.wait()
            self.clear()

    def __len__(self) -> int:
        return len(self._entries)


class Slot(Generic[T]):
    """The place of one result. `value` is None while it has to be computed."""

    def __init__(self, value: T | None, put: Callable[[T, int], None]) -> None:
        self.value = value
        self._put = put

    def keep(self, value: T, chars: int) -> T:
        self._put(value, chars)
        return value
