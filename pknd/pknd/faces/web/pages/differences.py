"""Differences between two texts, as added and removed words."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher

from pkn_protocol.control.items import Comment
from pkn_protocol.values import value_class

_WORDS = re.compile(r"\s+|[^\s]+")
_HUNK = re.compile(r"^@@ .* @@")
_MAX_WORD_PAIRS = 4_000_000
"""Pairs of words compared for one view. The work grows with the product of both sides."""


@value_class
class Piece:
    """Some words: `was` is empty for what is the same, `now` is what stands there."""

    same: str = ""
    was: str = ""
    now: str = ""


@value_class
class Place:
    """One place of a text, with what changed in it; without a change it is there for orientation."""

    pieces: tuple[Piece, ...]
    changed: bool


def suggested_places(comments: Sequence[Comment]) -> dict[str, list[Place]]:
    """Find the places of each suggestion. Together they take as long as one diff."""
    diffs = {one.id: one.suggestion.diff for one in comments if one.suggestion is not None}
    return {comment: list(places(diff, _MAX_WORD_PAIRS // len(diffs))) for comment, diff in diffs.items()}


def places(diff: str, most_pairs: int = _MAX_WORD_PAIRS) -> Iterator[Place]:
    """The places of a unified diff."""
    was: list[str] = []
    now: list[str] = []
    same: list[str] = []
    left = most_pairs
    lines = diff.split("\n")
    # Two lines name the versions; a line of the text may look like them.
    first = next((number for number, line in enumerate(lines) if _HUNK.match(line)), len(lines))
    for line in [*lines[first:], "@@ end @@"]:
        if line.startswith("\\"):
            continue
        if line.startswith(("-", "+")):
            if same:
                yield Place((Piece(same="\n".join(same)),), changed=False)
                same = []
            (was if line[0] == "-" else now).append(line[1:])
            continue
        if was or now:
            before, after = (_WORDS.findall("\n".join(side)) for side in (was, now))
            pairs = len(before) * len(after)
            left -= pairs
            yield Place(tuple(_words(before, after, finely=left >= 0)), changed=True)
            was, now = [], []
        if _HUNK.match(line):
            if any(text.strip() for text in same):
                yield Place((Piece(same="\n".join(same)),), changed=False)
            same = []
        else:
            same.append(line[1:])


def _words(before: list[str], after: list[str], *, finely: bool) -> Iterator[Piece]:
    if not finely:
        yield Piece(was="".join(before), now="".join(after))
        return
    matcher = SequenceMatcher(None, before, after, autojunk=False)
    for kind, a, b, c, d in matcher.get_opcodes():
        if kind == "equal":
            yield Piece(same="".join(before[a:b]))
        else:
            yield Piece(was="".join(before[a:b]), now="".join(after[c:d]))
