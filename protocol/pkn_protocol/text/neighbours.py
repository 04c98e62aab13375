"""Merge of changes to neighbouring lines, and of two insertions at one place."""

from __future__ import annotations

import re
from collections.abc import Iterator

from pkn_protocol.text.diff3 import Conflict
from pkn_protocol.text.matching import LineMatcher

_ENTRY = re.compile(r"[ \t>]*+(?:[-*+][ \t]|[0-9]{1,9}[.)][ \t]|\||[^|]++\|[ \t])")
"""The beginning of a list's item or a table's row."""

_Span = tuple[int, int]


def merge_neighbours(conflict: Conflict) -> list[str] | None:
    """Merge a chunk in which no line was changed by both sides; None for any other.

    Raises:
        TooDifferent: comparing the sides would take too long.
    """
    changes = dict(_changes(conflict.base, conflict.one))
    for (begin, end), lines in _changes(conflict.base, conflict.other):
        first = changes.setdefault((begin, end), lines)
        if first != lines:
            if begin != end:
                return None
            changes[begin, end] = _both(first, lines)
    merged: list[str] = []
    done = 0
    last: list[str] = []
    for (begin, end), lines in sorted(changes.items()):
        # Both sides may have written one line, and one of them as a part of a larger change.
        if begin < done or (begin == done and any(map(str.strip, set(last) & set(lines)))):
            return None
        merged += conflict.base[done:begin] + lines
        done, last = end, lines
    return merged + conflict.base[done:]


def _changes(base: list[str], changed: list[str]) -> Iterator[tuple[_Span, list[str]]]:
    for tag, begin, end, new_begin, new_end in LineMatcher(None, base, changed).get_opcodes():
        lines = changed[new_begin:new_end]
        if tag == "replace" and len(lines) == end - begin:
            yield from (((at, at + 1), [line]) for at, line in enumerate(lines, begin))
        elif tag != "equal":
            yield (begin, end), lines


def _both(one: list[str], other: list[str]) -> list[str]:
    """Join two insertions. An entry of a list or table that both have stands once."""
    first, second = _entries(one), _entries(other)
    if not first or not second:
        a, b = ("\n".join(["", *lines, ""]) for lines in (one, other))
        return one if b in a else other if a in b else one + other
    known = {entry.strip("\n") for entry in first}
    return "\n".join(first + [entry for entry in second if entry.strip("\n") not in known]).split("\n")


def _entries(lines: list[str]) -> list[str] | None:
    """Group lines into entries, each with its indented and blank lines; None if there is other text."""
    entries: list[list[str]] = []
    blank: list[str] = []
    depth = 0
    for line in lines:
        indent = len(line) - len(line.lstrip())
        if not line.strip():
            (entries[-1] if entries else blank).append(line)
        elif entries and indent > depth:
            entries[-1].append(line)
        elif _ENTRY.match(line):
            entries.append([*blank, line])
            blank, depth = [], indent
        else:
            return None
    return ["\n".join(entry) for entry in entries]
