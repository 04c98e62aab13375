"""Marks that git and other tools leave in a text after a failed merge."""

from __future__ import annotations

import re

from pknd.formats.capture.syntax.code import without_code

_OPENING = r"^<{7,}(?: .*)?\r?$"
_MIDDLE = r"^={7,}\r?$"
_CLOSING = r"^>{7,}(?: .*)?\r?$"
_OUTER = re.compile(f"{_OPENING}|{_CLOSING}", re.MULTILINE)
_IN_ORDER = [re.compile(mark, re.MULTILINE) for mark in (_OPENING, _MIDDLE, _CLOSING)]
_JUJUTSU = re.compile(r"^<{7,} conflict \d+ of \d+", re.MULTILINE | re.IGNORECASE)


def has_conflict_marks(text: str, *, is_note: bool = True) -> bool:
    """Tell whether a text has an unresolved conflict. A note may quote one in code."""
    if "<<<<<<<" not in text:
        return False
    text = text.removeprefix("\ufeff")
    # One side may open a fence, so a single mark outside code is enough.
    return _has_all_marks(text) and (not is_note or _OUTER.search(without_code(text)) is not None)


def _has_all_marks(text: str) -> bool:
    at = 0
    for mark in _IN_ORDER:
        if (found := mark.search(text, at)) is None:
            return _JUJUTSU.search(text) is not None
        at = found.end()
    return True
