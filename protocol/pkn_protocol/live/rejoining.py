"""Merge of two texts that one draft became on the two sides of a split, once no editor is open.

No version has the draft's text at the split, and an ordinary merge would take all that was typed before it
for two insertions. Here, a line that both sides added was typed once.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise, takewhile

from pkn_protocol.text.diff3 import Conflict, diff3
from pkn_protocol.text.matching import LineMatcher

_WORD = re.compile(r"\s*\S+|\s+")
_SURE_WORDS = 3
_REACH = 8
"""Lines that one side may have put before a line that both went on with."""


def rejoin(base: str, one: str, other: str) -> str:
    """Raises TooDifferent if comparing the texts would take too long."""
    texts = [text.rstrip("\n").split("\n") for text in (base, one, other)]
    pairs = [pair for text in texts[1:] for pair in pairwise(["", *text])]
    # Both sides may have put a paragraph behind the same blank line.
    openers = {line for _, line in pairs if line.strip()} - {line for before, line in pairs if before.strip()}
    lines: list[str] = []
    for chunk in diff3(*texts):
        for line in _union(chunk) if isinstance(chunk, Conflict) else chunk:
            lines += ["", line] if line in openers and lines and lines[-1].strip() else [line]
    return "\n".join(lines).rstrip("\n") + "\n"


def _union(chunk: Conflict) -> Iterator[str]:
    old = {line for line in chunk.base if line.strip()}
    for tag, begin, end, other_begin, other_end in LineMatcher(None, chunk.one, chunk.other).get_opcodes():
        one, other = chunk.one[begin:end], chunk.other[other_begin:other_end]
        if tag == "equal":
            yield from one
        else:
            # One side has changed or deleted such a line.
            yield from _both(
                [line for line in one if line not in old], [line for line in other if line not in old]
            )


def _both(one: Sequence[str], other: list[str]) -> Iterator[str]:
    for line in one:
        for at, candidate in enumerate(other[:_REACH]):
            if (both := _one_line(line, candidate)) is not None:
                yield from (*other[:at], both)
                del other[: at + 1]
                break
        else:
            yield line
    yield from other


def _one_line(one: str, other: str) -> str | None:
    """Join two lines that were one at the split. The words that each side put between stand both."""
    short, long = sorted((one, other), key=len)
    if short.strip() and long.startswith(short):
        return long
    a, b = _WORD.findall(one), _WORD.findall(other)
    first = _equal(a, b)
    last = _equal(a[first:][::-1], b[first:][::-1])
    shared = sum(any(map(str.isalnum, word)) for word in (*a[:first], *a[len(a) - last :]))
    if shared < _SURE_WORDS and 2 * shared < max(min(len(a), len(b)), 3):
        return None
    gap = "" if first or not a[: len(a) - last] else " "
    return "".join((*a[: len(a) - last], gap, *b[first:]))


def _equal(one: Sequence[str], other: Sequence[str]) -> int:
    return len(list(takewhile(lambda pair: pair[0] == pair[1], zip(one, other, strict=False))))
