"""Contents of files between the two passes of an import, in bounded memory."""

from __future__ import annotations

from dataclasses import fields
from sys import getsizeof

from pknd.formats.capture.captured import Captured

KEPT_BYTES = 64 * 1024 * 1024
"""Some 10,000 notes."""
_FIELDS_BYTES = 1024
"""An estimate for the members of a file's lists, such as tags and links."""


class KeptContents:
    """Captured files by number."""

    def __init__(self, room: int = KEPT_BYTES) -> None:
        self._kept: dict[int, Captured] = {}
        self._room = room

    def put(self, number: int, captured: Captured) -> None:
        """Keep a file's content, if there is room for it."""
        if (size := _size(captured)) <= self._room:
            self._kept[number] = captured
            self._room -= size

    def take(self, number: int) -> Captured | None:
        """Remove and return a file's content; None if it was not kept."""
        if (captured := self._kept.pop(number, None)) is not None:
            self._room += _size(captured)
        return captured


def _size(captured: Captured) -> int:
    return _FIELDS_BYTES + sum(getsizeof(getattr(captured, one.name)) for one in fields(captured))
