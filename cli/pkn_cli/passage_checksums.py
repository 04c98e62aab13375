"""The place of a passage that came without its position, as those of releases up to 0.10 do.

The text may not be here yet, and no words are to be saved. So checksums stand for the passage's words.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, NamedTuple
from zlib import crc32

from pkn_protocol.patterns import lazy_pattern

if TYPE_CHECKING:
    from pkn_protocol.control.query import FurtherPassage, Hit

_WORD = lazy_pattern(r"[^\W_\u0e00-\u109f\u1780-\u17ff\u3000-\u9fff]+|[^\W_]")
"""Matches a word. In a script without spaces a row may end anywhere, so each character counts as one."""
_HIDDEN_MARKUP = lazy_pattern(r"\]\([^()\s]*+\)|</?[a-z][^<>]*+>")
_SENTENCE_END = lazy_pattern(r"[.!?…] (?![a-z])|[。！？]")
_GROUP_WORDS = 3
_MAX_GROUPS = 16
_CHECKSUM_MASK = 0xFFFFF
"""Countless groups of words share so short a checksum, but few within one text."""


class Checksums(NamedTuple):
    """A checksum for each `size` words, from a passage's best sentence on. That has `word_count` words."""

    values: Sequence[int]
    size: int
    word_count: int


def split_words(text: str) -> list[str]:
    return [word.casefold() for word in _WORD.findall(text)]


def blank_markup(source: str) -> str:
    """Replace the markup whose words no reader sees by as many spaces."""
    return _HIDDEN_MARKUP.sub(lambda markup: " " * len(markup[0]), source)


def checksums_of(passage: Hit | FurtherPassage) -> Checksums | None:
    text = passage.passage or ""
    if not (text and passage.marks):
        return None

    def count_marked_words(span: tuple[int, int]) -> int:
        return len(
            {text[mark.start : mark.end].casefold() for mark in passage.marks if mark.start in range(*span)}
        )

    line_starts = [line.start for line in passage.passage_lines]
    bounds = sorted({0, *line_starts, *(stop.end() for stop in _SENTENCE_END.finditer(text)), len(text)})
    start, end = max(pairwise(bounds), key=count_marked_words)
    word_count = len(split_words(text[start:end]))
    if not word_count:
        return None
    words = split_words(text[start:])[: _MAX_GROUPS * _GROUP_WORDS]
    size = min(len(words), _GROUP_WORDS)
    return Checksums(_group_checksums(words, size)[::size], size, word_count)


def find_span(source: str, checksums: Checksums) -> tuple[int, int]:
    """Return the offsets of the sentence from which most groups follow in order, or else an empty span."""
    matches = [*_WORD.finditer(blank_markup(source))]
    distances = defaultdict[int, list[int]](list)
    for number, value in enumerate(checksums.values):
        distances[value].append(number * checksums.size)
    source_values = _group_checksums([match[0].casefold() for match in matches], checksums.size)
    votes = Counter[int]()
    for position, value in enumerate(source_values):
        for distance in distances.get(value, ()):
            # The passage may leave out text after its best sentence, so later groups only break ties.
            votes[max(0, position - distance)] += _MAX_GROUPS if distance < checksums.word_count else 1
    if not votes:
        return 0, 0
    [(first, _)] = votes.most_common(1)
    sentence = matches[first : first + checksums.word_count]
    return sentence[0].start(), sentence[-1].end()


def _group_checksums(words: Sequence[str], size: int) -> list[int]:
    groups = (" ".join(words[start : start + size]) for start in range(len(words) - size + 1))
    return [crc32(group.encode()) & _CHECKSUM_MASK for group in groups]
