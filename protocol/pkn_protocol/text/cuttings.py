"""Changes in a cutting, told apart from what it only left out."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from pkn_protocol.text.matching import LineMatcher, lines_of

_WORD = re.compile(r"\w+")
_ALIKE = 0.5
"""Share of common words from which on a line is another wording, not another line."""
_MAX_LINE_PAIRS = 200_000
"""Pairs of lines compared by their words in one place."""


def has_lines(text: str, part: str) -> bool:
    """Whether each line of a part is in the text already."""
    return set(lines_of(part)) <= {*lines_of(text), ""}


def with_left_out(whole: str, cutting: str) -> str:
    """Return the text that a cutting was made of, with the lines that the cutting changed or added.

    Raises:
        TooDifferent: comparing them would take too long.
    """
    (before, end), (after, _) = _spaced(whole), _spaced(cutting)
    found: list[_Line] = []
    matcher = LineMatcher(None, [line.text for line in before], [line.text for line in after])
    for tag, a_from, a_to, b_from, b_to in matcher.get_opcodes():
        old, new = before[a_from:a_to], after[b_from:b_to]
        found += old if tag == "equal" else _reworded(old, new)
    lines: list[str] = []
    gap = 0
    for line in found:
        lines += [""] * max(gap, line.above)
        lines.append(line.text)
        gap = line.below
    return "\n".join([*lines, *[""] * end])


class _Line(NamedTuple):
    """A line that is not empty, the empty ones above it, and how many it needs below."""

    text: str
    above: int
    below: int = 0


def _spaced(text: str) -> tuple[list[_Line], int]:
    """The lines of a text that are not empty, and the number of empty ones at its end."""
    found: list[_Line] = []
    gap = 0
    for line in lines_of(text):
        if line:
            found.append(_Line(line, gap))
        gap = 0 if line else gap + 1
    return found, gap


def _reworded(old: Sequence[_Line], new: Sequence[_Line]) -> list[_Line]:
    """The old lines, with each new one in the place of that which it rewords, or as a further one."""
    words = [] if len(old) * len(new) > _MAX_LINE_PAIRS else [_words(line) for line in old]
    found: list[_Line] = []
    at = 0
    for number, line in enumerate(new):
        mine = _words(line)
        match = next((place for place in range(at, len(words)) if _are_alike(words[place], mine)), None)
        if match is None:
            found.append(line._replace(below=new[number + 1].above if number + 1 < len(new) else 1))
        else:
            found += [*old[at:match], line._replace(above=old[match].above)]
            at = match + 1
    return [*found, *old[at:]]


def _words(line: _Line) -> set[str]:
    return set(_WORD.findall(line.text.casefold()))


def _are_alike(one: set[str], other: set[str]) -> bool:
    return 2 * len(one & other) >= _ALIKE * (len(one) + len(other))
