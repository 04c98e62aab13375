"""Contents of files between the two passes of an import, in bounded memory."""

from __future__ import annotations

from dataclasses import fields
from sys import getsizeof

from pknd.formats.capture.parsed_content import ParsedContent

KEPT_BYTES = 64 * 1024 * 1024
"""Some 10,000 notes."""
_FIELDS_BYTES = 1024
"""An estimate for the members of a file's lists, such as tags and links."""


class KeptContents:
    """Captured files by number."""

    def __init__(self, room: int = KEPT_BYTES) -> None:
        self._kept: dict[int, ParsedContent] = {}
        self._room = room

    def put(self, number: int, parsed: ParsedContent) -> None:
        """Keep a file's content, if there is room for it."""
        if (size := _size(parsed)) <= self._room:
            self._kept[number] = parsed
            self._room -= size

    def take(self, number: int) -> ParsedContent | None:
        """Remove and return a file's content; None if it was not kept."""
        if (parsed := self._kept.pop(number, None)) is not None:
            self._room += _size(parsed)
        return parsed


def _size(parsed: ParsedContent) -> int:
    return _FIELDS_BYTES + sum(getsizeof(getattr(parsed, one.name)) for one in fields(parsed))
