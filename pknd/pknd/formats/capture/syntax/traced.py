"""Text that knows where each of its characters stands in the source."""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Iterable
from urllib.parse import unquote

from pknd.formats.capture.syntax.entities import unescape

_ENCODED = re.compile(
    r"&#?\w{1,30};|%[0-7][0-9a-fA-F]|%[c-fC-F][0-9a-fA-F](?:%[89abAB][0-9a-fA-F]){1,3}"
    r"|[\xad\u200b\u200e\u200f\u2060\ufeff]"
)
_INVISIBLE = "\xad\u200b\u200e\u200f\u2060\ufeff"


class Traced:
    """A source, or the result of replacing parts of another traced text."""

    def __init__(self, text: str, before: Traced | None = None) -> None:
        self.text, self._before = text, before
        self._edits: list[tuple[int, int, int, int]] = []
        """Each replacement's beginning and end here, then those of the replaced part."""

    def edited(self, edits: Iterable[tuple[int, int, str]]) -> Traced:
        """Replace parts, which are given in order."""
        after, parts, at, length = Traced("", self), list[str](), 0, 0
        for begin, end, new in edits:
            parts += [self.text[at:begin], new]
            length += begin - at + len(new)
            after._edits.append((length - len(new), length, begin, end))
            at = end
        after.text = "".join([*parts, self.text[at:]])
        return after if parts else self

    def decoded(self) -> Traced:
        """Undo entities and percent-encoding, and leave out invisible characters."""
        return self.edited(
            (*found.span(), plain)
            for found in _ENCODED.finditer(self.text)
            if (plain := unescape(unquote(found[0])).strip(_INVISIBLE)) != found[0]
        )

    def source_of(self, at: int) -> tuple[int, int]:
        """Return the beginning and the end of one character in the source."""
        if self._before is None:
            return at, at + 1
        if number := bisect_right(self._edits, at, key=lambda edit: edit[0]):
            _, new_end, begin, end = self._edits[number - 1]
            if at < new_end:
                return self._before.source_of(begin)[0], self._before.source_of(end - 1)[1]
            at += end - new_end
        return self._before.source_of(at)
