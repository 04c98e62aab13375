"""The division of a text into passages, so that a search reads a few sentences of it (SPEC, On disk).

A passage is a heading, or about two sentences below one. Each begins where a token does.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.text.headings import find_headings
from pkn_protocol.text.whole import TextStems
from pkn_protocol.text.word_hashes import HASH_BYTES, word_hashes

_LEAST_CHARS, _USUAL_MOST_CHARS = 140, 400
_END = re.compile(r"[.!?\n](?:(?<=[^\d\n][.!?])\s++|(?<=\n)(?:\s*\n|(?=[ \t]*+[-*+|\d])))")
"""The end of a sentence, a paragraph, a list item or a row."""
_SPACE = re.compile(r"\s+")


class Starts(NamedTuple):
    """The start of each passage, and the end of the last one.

    `tokens` and `stems` count in the term vector, and `words` in the word hashes. `headings` has 0 for a
    passage of text, and n for the nth heading with the same words.
    """

    chars: NDArray[np.intp]
    tokens: NDArray[np.intp]
    stems: NDArray[np.intp]
    words: NDArray[np.intp]
    headings: NDArray[np.intp]


class PassageIndex(NamedTuple):
    """A text's packed `Starts`, and the `word_hashes` of its passages, its title and its excerpt."""

    starts: bytes
    words: bytes

    def unpack(self) -> Starts:
        numbers = np.frombuffer(self.starts, f"<u{self.starts[0]}", offset=1).astype(np.intp)
        return Starts(*numbers.reshape(len(Starts._fields), -1))

    def find(self, hashes: bytes, starts: Starts) -> Iterator[tuple[int, int]]:
        """Yield the first and the last passage of each place that has some word hashes in a row."""
        words, at = starts.words, 0
        end = HASH_BYTES * words.item(-1)
        while (at := self.words.find(hashes, at, end)) >= 0:
            if at % HASH_BYTES == 0:
                edges = at // HASH_BYTES, (at + len(hashes)) // HASH_BYTES - 1
                first, after = words.searchsorted(edges, "right").tolist()
                yield first - 1, after - 1
                at = max(at, HASH_BYTES * words.item(after) - len(hashes))
            at += 1


def index_passages(
    text: str, stems: TextStems, *, title: str, excerpt: str, is_markdown: bool
) -> tuple[PassageIndex, list[set[int]]]:
    """Divide a text, and list the stems of each heading. `stems` are those of the title and the text."""
    begin = len(text) - len(without_heading(text, title))
    token = len(title.split()) + len(text[:begin].split())
    stem, word = sum(stems.sizes[:token]), 0
    rows, hashes, headings = [], [], []
    seen = Counter([title.lower()] if begin else [])
    for start, end, heading in _divide(text, begin, is_markdown=is_markdown):
        passage = text[start:end]
        tokens = len(passage.split())
        size = sum(stems.sizes[token : token + tokens])
        if heading:
            seen[heading.lower()] += 1
            if heading != title:
                headings.append(set(stems.whole[stem : stem + size]))
        rows.append((start, token, stem, word, seen[heading.lower()] if heading else 0))
        hashes.append(word_hashes(passage))
        token, stem, word = token + tokens, stem + size, word + len(hashes[-1]) // HASH_BYTES
    rows.append((len(text), token, stem, word, 0))
    width = 2 if max(rows[-1]) < 1 << 16 else 4
    starts = bytes([width]) + np.array(rows, f"<u{width}").T.tobytes()
    return PassageIndex(starts, b"".join([*hashes, word_hashes(f"{title} {excerpt}")])), headings


def without_heading(text: str, title: str) -> str:
    """Remove a first line that only repeats the title, since the title is shown above the passage."""
    first, _, rest = text.partition("\n")
    return rest.lstrip("\n") if first.strip("# ").strip() == title and rest.strip() else text


def _divide(text: str, at: int, *, is_markdown: bool) -> Iterator[tuple[int, int, str]]:
    """Yield the start and the end of each passage from `at` on, with its words if it is a heading."""
    for start, end, heading in (*(find_headings(text) if is_markdown else ()), (len(text), len(text), "")):
        while at < start:
            least, most = at + _LEAST_CHARS, min(start, at + _USUAL_MOST_CHARS)
            cut = _END.search(text, least, most) or _SPACE.search(text, most, start)
            yield at, (at := cut.end() if cut else start), ""
        if at == start < end:
            yield start, (at := end), heading
