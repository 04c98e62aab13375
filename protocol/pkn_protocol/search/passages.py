"""The passage of a text that answers a query best, with the words to mark (SPEC, Search)."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from functools import lru_cache
from itertools import accumulate, pairwise
from math import fsum
from typing import TypeAlias

from pkn_protocol.search.phrases import has_phrases as has_phrases
from pkn_protocol.search.query import Query
from pkn_protocol.text.analysis import Word
from pkn_protocol.text.whole import tokens_with, whole_words
from pkn_protocol.values import value_class

PASSAGE_CHARS = 240
READ_CHARS = 200_000
"""Passages are looked for in this much of a text."""
_LEAD_CHARS = 60
"""What stands before the first word that is marked, at most; less where a sentence begins."""
_SIDE_BY_SIDE = 2
"""Marked words with at most so many characters between them count as a phrase."""
_TOKEN = re.compile(r"\S+")
_MOST_SOUGHT = 64
"""Distinct tokens that are searched one by one. For more, one pass over all tokens of the text is quicker."""
_REMEMBERED_CHARS = 32
"""The words of tokens up to this length are remembered: the texts of one answer have the same ones."""
_SPACE = re.compile(r"\s")
_OTHER_SPACE = re.compile(r"[^\S ]")
_SENTENCE_END = re.compile(r"[.!?…。！？]\s|\n\s*\n?")


@value_class
class Passage:
    """`start`: where it begins in the text (code points); `marks`: (start, end) within the passage."""

    text: str
    start: int
    marks: tuple[tuple[int, int], ...]


_Hit: TypeAlias = tuple[int, int, int]
"""Start and end of a word in the text, and the number of the term that it is."""


def best_passage(
    text: str, lang: str, query: Query, weights: Sequence[float], matching: Collection[str] | None = None
) -> Passage | None:
    """The window of some 240 characters with the greatest weight of distinct terms; None without a match.

    `weights` are those of the query's terms. Of equal windows the one with more of its terms side by side,
    then the first. `matching` has all tokens of the text with a stem of the query, if they are known.
    """
    text = text[:READ_CHARS]
    if matching is None:
        matching = tokens_with(set(text.split()), lang, query.stems)
    hits = _hits(text, lang, query, matching)
    if not hits:
        return None
    begin = _begin(text, _best_start(hits, weights))
    end = _word_end(text, begin, min(len(text), begin + PASSAGE_CHARS))
    inside = [(start - begin, stop - begin) for start, stop, _ in hits if begin <= start and stop <= end]
    return Passage(_one_line(text[begin:end]), begin, tuple(_merged(inside)))


def _hits(text: str, lang: str, query: Query, matching: Collection[str]) -> list[_Hit]:
    numbers: dict[int, int] = {}
    for number, term in enumerate(query.terms):
        for stem in term.stems:
            numbers.setdefault(stem, number)
    # Texts repeat themselves: each distinct token is read once.
    within = {
        token: [
            (word.start, word.end, found[0])
            for word in (_words_in if len(token) <= _REMEMBERED_CHARS else whole_words)(
                token, lang, query.stems
            )
            if (found := [numbers[stem] for stem in word.stems if stem in numbers])
        ]
        for token in matching
    }
    return [
        (place + start, place + end, number)
        for place, token in sorted(_occurrences(text, within))
        for start, end, number in within[token]
    ]


@lru_cache(maxsize=64)
def _words_in(token: str, lang: str, wanted: frozenset[int]) -> tuple[Word, ...]:
    return tuple(whole_words(token, lang, wanted))


def _occurrences(text: str, tokens: Collection[str]) -> Iterator[tuple[int, str]]:
    """Find the places where some tokens stand between white space, in any order."""
    if len(tokens) > _MOST_SOUGHT:
        yield from ((match.start(), match[0]) for match in _TOKEN.finditer(text) if match[0] in tokens)
        return
    spaced = f" {text} "
    for token in tokens:
        end = 0
        while (start := spaced.find(token, end)) >= 0:
            end = start + len(token)
            if spaced[start - 1].isspace() and spaced[end].isspace():
                yield start - 1, token


def _best_start(hits: Sequence[_Hit], weights: Sequence[float]) -> int:
    """The place of the word that begins the best window; one pass with two ends."""
    room = PASSAGE_CHARS - _LEAD_CHARS
    # Pairs of different terms side by side, up to each word. Bigrams of one run overlap.
    pairs = (
        one != other and start - end <= _SIDE_BY_SIDE for (_, end, one), (start, _, other) in pairwise(hits)
    )
    beside = list(accumulate(pairs, initial=0))
    best, best_value = 0, (-1.0, -1)
    seen: dict[int, int] = {}
    stop = 0
    for place, (start, _, number) in enumerate(hits):
        while stop < len(hits) and (stop == place or hits[stop][1] <= start + room):
            seen[hits[stop][2]] = stop
            stop += 1
        # With fsum the order of the terms does not change the last bit.
        value = (fsum(map(weights.__getitem__, seen)), beside[stop - 1] - beside[place])
        if value > best_value:
            best, best_value = start, value
        if seen[number] == place:
            del seen[number]
    return best


def _begin(text: str, first: int) -> int:
    """Where the passage begins that shows the word at `first`: at a sentence, else at a word, before it."""
    if len(text) <= PASSAGE_CHARS:
        return 0
    earliest = max(0, first - _LEAD_CHARS)
    if earliest == 0:
        return 0
    ends = [match.end() for match in _SENTENCE_END.finditer(text, earliest, first)]
    if ends:
        return ends[-1]
    # Near the end of the text there is room to show more of what comes before.
    earliest = min(earliest, len(text) - PASSAGE_CHARS)
    space = _SPACE.search(text, earliest, min(first, earliest + 20))
    return space.end() if space else earliest


def _word_end(text: str, begin: int, place: int) -> int:
    if place >= len(text):
        return len(text)
    for end in range(place, max(begin + 1, place - 20), -1):
        if text[end].isspace():
            return end
    return place


def _merged(marks: list[tuple[int, int]]) -> Iterator[tuple[int, int]]:
    """Marks that overlap, as bigrams do, become one."""
    begin, end = -1, -1
    for start, stop in marks:
        if start < end:
            end = max(end, stop)
            continue
        if end > 0:
            yield begin, end
        begin, end = start, stop
    if end > 0:
        yield begin, end


def _one_line(text: str) -> str:
    # One character for one, so that the marks keep their places.
    return _OTHER_SPACE.sub(" ", text)
