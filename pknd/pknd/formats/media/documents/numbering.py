"""Automatic numbers of clauses and lists, which word processors compute and do not store."""

from __future__ import annotations

import re
from collections.abc import Mapping

from pkn_protocol.values import value_class

_ROMAN = tuple(
    zip(
        (1000, 900, 500, 400, 100, 90, 50, 40, 10, 9, 5, 4, 1),
        ("m", "cm", "d", "cd", "c", "xc", "l", "xl", "x", "ix", "v", "iv", "i"),
        strict=True,
    )
)
_PLACE = re.compile(r"%([1-9])")
_MAX_LETTERED_NUMBER = 4000
"""Larger numbers are written in digits, whatever their style."""


@value_class
class Level:
    """Level of a list. `label` has `%1` for the number of the first level. `style` shows how one is
    written: 1, 01, a, A, i or I."""

    label: str
    style: str = "1"
    start: int = 1
    restarts: bool = True  # An entry of a higher level resets it.
    has_only_digits: bool = False  # Word's "legal" numbering.


class Count:
    """The numbers that one list has reached."""

    def __init__(self) -> None:
        self._reached: dict[int, int] = {}

    def next(self, levels: Mapping[int, Level], depth: int, start: int | None = None) -> str:
        """Count an entry, and return its label."""
        if (level := levels.get(depth)) is None:
            return ""
        reached = self._reached
        for other, one in levels.items():
            if other > depth and one.restarts:
                reached.pop(other, None)
            elif other < depth:
                reached.setdefault(other, one.start)
        reached[depth] = reached.get(depth, level.start - 1) + 1 if start is None else start

        def number(place: re.Match[str]) -> str:
            at = int(place[1]) - 1
            style = "1" if level.has_only_digits or at not in levels else levels[at].style
            return _spelled(reached.get(at, 1), style)

        return _PLACE.sub(number, level.label).strip()


def _spelled(number: int, style: str) -> str:
    if not style:
        return ""
    if style not in ("a", "A", "i", "I") or not 0 < number < _MAX_LETTERED_NUMBER:
        return str(number).zfill(2 if style == "01" else 1)
    text = ""
    if style in "aA":
        text = chr(ord("a") + (number - 1) % 26) * ((number + 25) // 26)
    else:
        for value, letters in _ROMAN:
            times, number = divmod(number, value)
            text += letters * times
    return text.upper() if style.isupper() else text
