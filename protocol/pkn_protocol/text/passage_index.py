"""The division of a text into passages, so that a search reads a few sentences of it (SPEC, On disk).

A passage is a heading, or about two sentences below one. Each begins where a token does.
Its words are hashed as readers see them, and also as they are written if that differs.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import accumulate
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.file_formats import PAGE_BREAK
from pkn_protocol.text.headings import find_headings
from pkn_protocol.text.whole import TextStems, whole_stems
from pkn_protocol.text.word_hashes import HASH_BYTES, word_hashes

_MIN_PASSAGE_CHARS, _USUAL_MOST_CHARS = 140, 400
_END = re.compile(r"[.!?\n](?:(?<=[^\d\n][.!?])\s++|(?<=\n)(?:\s*\n|(?=[ \t]*+[-*+|\d])))")
"""The end of a sentence, a paragraph, a list item or a row."""
_SPACE = re.compile(r"\s+")
_REST_OF_MARKUP = re.compile(r"""[^\[\]<>]{0,200}+(?:\]|(?<=["/-])>)\S*+\s*+""")
"""A link, tag or comment stays in one passage."""
_CLAUSE_END = re.compile("[、。，：；（）]")
_CONTEXT_BYTES = 8 * HASH_BYTES
"""A phrase in the written words may reach this far into a passage without markup."""


class Starts(NamedTuple):
    """The start of each passage, and the end of the last one.

    `tokens` and `stems` count in the term vector, `words` and `written` in the word hashes. `headings` has 0
    for a passage of text, and n for the nth heading with the same words.
    """

    chars: NDArray[np.intp]
    tokens: NDArray[np.intp]
    stems: NDArray[np.intp]
    words: NDArray[np.intp]
    headings: NDArray[np.intp]
    written: NDArray[np.intp]


class PassageIndex(NamedTuple):
    """Packed `Starts`, and the `word_hashes` of the passages as seen, as written, and of the title."""

    starts: bytes
    words: bytes

    def unpack(self) -> Starts:
        numbers = np.frombuffer(self.starts, f"<u{self.starts[0]}", offset=1).astype(np.intp)
        return Starts(*numbers.reshape(len(Starts._fields), -1))

    def find(self, hashes: bytes, starts: Starts) -> Iterator[tuple[int, int]]:
        """Yield the first and the last passage of each place that has some word hashes in a row."""
        for words in (starts.words, starts.written):
            at, end = HASH_BYTES * words.item(0), HASH_BYTES * words.item(-1)
            while (at := self.words.find(hashes, at, end)) >= 0:
                if at % HASH_BYTES == 0:
                    edges = at // HASH_BYTES, (at + len(hashes)) // HASH_BYTES - 1
                    first, after = words.searchsorted(edges, "right").tolist()
                    yield first - 1, after - 1
                    at = max(at, HASH_BYTES * words.item(after) - len(hashes))
                at += 1


class Divided(NamedTuple):
    """A text's passages, and the stems of each heading. `stems` include those of the `joined` tokens, which
    only readers see, such as CO2 of `CO<sub>2</sub>`."""

    passages: PassageIndex
    headings: list[set[int]]
    stems: TextStems
    joined: list[str]


def index_passages(
    text: str, stems: TextStems, lang: str, *, title: str, excerpt: str, seen: Callable[[str], str] | None
) -> Divided:
    """Divide a text. `stems` are those of the title and the text. `seen` strips a passage of Markdown."""
    begin = len(text) - len(without_heading(text, title))
    token = len(title.split()) + len(text[:begin].split())
    stem, word = sum(stems.sizes[:token]), 0
    rows, hashes, written, headings, joined = [], [], [], [], []
    whole, sizes = stems.whole[:stem], stems.sizes.copy()
    twins = Counter([title.lower()] if begin else [])
    for start, end, heading in _divide(text, begin, is_markdown=seen is not None):
        passage = text[start:end]
        tokens = len(passage.split())
        size = sum(sizes[token : token + tokens])
        own = stems.whole[stem : stem + size]
        plain = seen(passage) if seen else passage
        written.append(word_hashes(passage))
        hashes.append(written[-1] if plain is passage else word_hashes(plain))
        if plain is not passage and (new := _new_tokens(plain, passage)):
            more = sorted(set(whole_stems(new, lang)).difference(own))
            joined.append(new)
            own += more
            sizes[token + tokens - 1] += len(more)
        if heading:
            twins[heading.lower()] += 1
            if heading != title:
                headings.append(set(own if plain is passage else whole_stems(plain, lang)))
        rows.append((start, token, len(whole), word, twins[heading.lower()] if heading else 0))
        whole += own
        token, stem, word = token + tokens, stem + size, word + len(hashes[-1]) // HASH_BYTES
    rows.append((len(text), token, len(whole), word, 0))
    written = _differing(written, hashes)
    places = list(accumulate([len(one) // HASH_BYTES for one in written], initial=word))
    width = 2 if max(*rows[-1], places[-1]) < 1 << 16 else 4
    starts = bytes([width]) + np.array([*zip(*rows, strict=True), places], f"<u{width}").tobytes()
    index = PassageIndex(starts, b"".join([*hashes, *written, word_hashes(f"{title} {excerpt}")]))
    return Divided(index, headings, TextStems(stems.analysed, whole + stems.whole[stem:], sizes), joined)


def _new_tokens(plain: str, source: str) -> str:
    if not plain.isascii():
        # A Chinese paragraph is one token, and reading it again is costly.
        plain, source = _CLAUSE_END.sub(" ", plain), _CLAUSE_END.sub(" ", source)
    if new := set(plain.split()).difference(source.split()):
        # Most have only lost the marks around them.
        bare = source.replace("`", " ").replace("*", " ").replace("[", " ").replace("]", " ").split()
        new = {token.lstrip("(").rstrip("),.:;") for token in new.difference(bare)}.difference(bare)
    return " ".join(new)


def _differing(written: list[bytes], seen: list[bytes]) -> list[bytes]:
    """Keep the hashes of the passages that readers see otherwise, and the edges of their neighbours."""
    differs = [*map(bytes.__ne__, written, seen), False]
    return [
        one
        if differs[at] or (differs[at - 1] and differs[at + 1])
        else one[:_CONTEXT_BYTES] * differs[at - 1] + one[-_CONTEXT_BYTES:] * differs[at + 1]
        for at, one in enumerate(written)
    ]


def without_heading(text: str, title: str) -> str:
    """Remove a first line that only repeats the title, since the title is shown above the passage."""
    first, _, rest = text.partition("\n")
    return rest.lstrip("\n") if first.strip("# ").strip() == title and rest.strip() else text


def _divide(text: str, at: int, *, is_markdown: bool) -> Iterator[tuple[int, int, str]]:
    """Yield the start and the end of each passage from `at` on, with its words if it is a heading."""
    pages = ((one.end(), one.end(), "") for one in re.finditer(f"{PAGE_BREAK}+", text))
    for start, end, heading in (*(find_headings(text) if is_markdown else pages), (len(text), len(text), "")):
        while at < start:
            least, most = at + _MIN_PASSAGE_CHARS, min(start, at + _USUAL_MOST_CHARS)
            cut = _END.search(text, least, most) or _SPACE.search(text, most, start)
            if cut and is_markdown:
                cut = _REST_OF_MARKUP.match(text, cut.end(), start) or cut
            yield at, (at := cut.end() if cut else start), ""
        if at == start < end:
            yield start, (at := end), heading
