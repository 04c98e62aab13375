"""Quotes of a text's passages, and their places after edits (SPEC, Records, Quotes).

A quote that lands on another sentence is worse than one that is lost. So each rule gives up in doubt.
"""

from __future__ import annotations

import re
import unicodedata
from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator
from difflib import SequenceMatcher
from functools import cached_property
from hashlib import blake2b
from itertools import accumulate, islice
from typing import NamedTuple

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.records import limits
from pkn_protocol.records.model import Quote, Twins

_DISTINCT_BYTES = 32
"""Less text than this may well stand in an unrelated sentence."""
_MARGIN_BYTES = 8
"""A place must be this much more like the quote than its twins were. Less may be chance."""
_COINCIDENCE_BYTES = 4
"""Any two contexts may share less."""
_MAX_OCCURRENCES = 1000
_PIECE_CHARS = 10
"""Of the context that shows where a reworded passage may be."""
_MAX_WINDOWS = 3
_MAX_WORD_PAIRS = 20_000
"""Pairs of equal words in one comparison. Quotes and texts come from peers."""
_KEPT_SHARE = 0.6
"""Of a passage, and of its sentence."""
_CONTEXT_SHARE = 0.8
"""Of the context on each side of a reworded passage. Entries of a list are often much alike."""
UNSPACED = "\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3040-\u30ff\u3400-\u9fff"
_TOKEN = lazy_pattern(rf"[^\W{UNSPACED}]+|\S")
_SENTENCE_END = re.compile(r"\n|(?<=[.?!]) |(?<=[。！？])")
_LETTERS = lazy_pattern(rf"[^\W{UNSPACED}]{{2}}")


class Span(NamedTuple):
    """Offsets in `Passages.text`."""

    begin: int
    end: int


def squeezed(text: str) -> str:
    return "".join(text.split())


class Passages:
    """The words of a text as its reader sees them. Line feeds part its blocks."""

    def __init__(self, text: str) -> None:
        words = text.split()
        self.text = "\n".join(filter(None, (" ".join(line.split()) for line in text.split("\n"))))
        self._tight = "".join(words)
        self._starts = [0, *accumulate(map(len, words))]

    def occurrences(self, typed: str, before: str = "", after: str = "") -> list[Span]:
        """Find words that a user typed or selected. Of several places, those that fit the context remain."""
        found = self._equal(Quote(typed, before, after))
        if before or after:
            before, after = squeezed(before), squeezed(after)
            fits = [self._fit(one, before, after) for one in found]
            best = max(fits, default=0)
            return [one for one, fit in zip(found, fits, strict=True) if fit == best]
        found = found or self._loosely(typed)
        return [one for one in found if not any(map(self._is_within_word, one))] or found

    def quote(self, span: Span) -> Quote:
        """Describe a passage. One that is too long is cut."""
        exact = _cut(self.text[span.begin : span.end], limits.QUOTE_BYTES).rstrip()
        span = Span(span.begin, span.begin + len(exact))
        before, after = self._around(span)
        places = list(self._alike(Quote(exact, before, after)))
        if not set(places) - {span}:
            return Quote(exact, before, after)
        likeness = max(self._fit(one, squeezed(before), squeezed(after)) for one in places if one != span)
        index = places.index(span) if span in places else len(places)
        return Quote(exact, before, after, Twins(index, max(len(places), index + 1), likeness))

    def find(self, quote: Quote) -> Span | None:
        """Find the passage that a quote means, also if it was moved or reworded. None: it is gone."""
        return self._unchanged(quote) or self._reworded(quote)

    def without_spaces(self, span: Span) -> Span:
        """Convert offsets to those in the text without its spaces."""
        return Span(*(at - self.text.count(" ", 0, at) - self.text.count("\n", 0, at) for at in span))

    @cached_property
    def stamp(self) -> bytes:
        return blake2b(self.text.encode(errors="replace"), digest_size=16).digest()

    def _unchanged(self, quote: Quote) -> Span | None:
        alike = self._alike(quote)
        places, before, after = list(alike), squeezed(quote.before), squeezed(quote.after)
        fits = [(self._fit(one, before, ""), self._fit(one, "", after)) for one in places]
        twins = quote.twins
        if twins is None and len(places) == 1 and self._sentence_at(places[0]) == _sentence_of(quote):
            return places[0]
        if twins and twins.count == len(places) and fits[twins.index] == (_size(before), _size(after)):
            return places[twins.index]
        ranked = sorted(
            (alike[one], sum(fit), one)
            for index, (one, fit) in enumerate(zip(places, fits, strict=True))
            if _is_clear(quote, fit, index, len(places))
        )
        if not ranked:
            return None
        share, total, best = ranked.pop()
        # Where a sentence was copied, the copy may have got more of its context than the original has kept.
        is_unsure = len(places) > (twins.count if twins else 1) and total < _size(before + after)
        return None if any(one[0] == share and (is_unsure or one[1] == total) for one in ranked) else best

    def _alike(self, quote: Quote) -> dict[Span, float]:
        """Find the quote's words wherever they stand in a sentence like its own."""
        own = Counter(_sentence_of(quote))
        shares = {one: self._kept(own, one) for one in self._equal(quote)}
        return {one: share for one, share in shares.items() if share >= _KEPT_SHARE}

    def _kept(self, sentence: Counter[str], span: Span) -> float:
        """Return the share of a sentence's words that stand around a place."""
        here = Counter(self._sentence_at(span))
        # A sentence may grow, but a few words within a long one are something else.
        return (sentence & here).total() / max(sentence.total(), here.total() / 2, 1)

    def _sentence_at(self, span: Span) -> list[str]:
        return _sentence_of(Quote(self.text[slice(*span)], *self._around(span)))

    def _around(self, span: Span) -> tuple[str, str]:
        most = limits.QUOTE_CONTEXT_BYTES
        before = _cut(self.text[max(span.begin - most, 0) : span.begin][::-1], most)[::-1]
        return before, _cut(self.text[span.end : span.end + most], most)

    def _reworded(self, quote: Quote) -> Span | None:
        """Find a passage with most of the quote's words, between most of its context on both sides."""
        has_words = any(map(str.isalnum, quote.exact))
        if not has_words or (quote.twins is not None and quote.twins.likeness > _DISTINCT_BYTES):
            return None
        own, places = Counter(_sentence_of(quote)), self._equal(quote)
        # Lines may be added around words that stand nowhere else, and whose sentence has lost nothing.
        is_single = quote.twins is None and len(places) == 1 and own.total() > 1
        intact = places[0] if is_single and own <= Counter(self._sentence_at(places[0])) else None
        found = {self._aligned(quote, one, intact) for one in islice(self._windows(quote), _MAX_WINDOWS)}
        kept = [one for one in found if one and (one == intact or self._kept(own, one) >= _KEPT_SHARE)]
        if len(kept) != 1:
            return None
        # The very words may be those of a twin. If they stand elsewhere, the passage may have moved there.
        if kept[0] in places:
            return None if quote.twins or len(self._alike(quote)) > 1 else kept[0]
        return None if places and not quote.twins else kept[0]

    def _windows(self, quote: Quote) -> Iterator[Span]:
        """Yield the parts of the text around pieces of the context that occur once."""
        reach, seen = 2 * len(quote.before + quote.exact + quote.after), list[Span]()
        for side in (squeezed(quote.before), squeezed(quote.after)):
            for start in range(0, len(side) - _PIECE_CHARS + 1, _PIECE_CHARS):
                places = _places(self._tight, side[start : start + _PIECE_CHARS], 2)
                at = self._span(places[0], places[0] + 1).begin if len(places) == 1 else None
                if at is not None and not any(abs(at - sum(one) // 2) < reach // 2 for one in seen):
                    seen.append(Span(at - reach, at + reach))
                    yield Span(max(at - reach, 0), at + reach)

    def _aligned(self, quote: Quote, window: Span, intact: Span | None) -> Span | None:
        whole, here = quote.before + quote.exact + quote.after, list(_TOKEN.finditer(self.text, *window))
        there = list(_TOKEN.finditer(whole))
        matcher = SequenceMatcher(None, [one[0] for one in there], [one[0] for one in here], autojunk=False)
        positions: dict[str, list[int]] = matcher.b2j  # type: ignore[attr-defined]
        if sum(len(positions.get(one[0], ())) for one in there) > _MAX_WORD_PAIRS:
            return None
        kept: tuple[list[re.Match[str]], ...] = ([], [], [])
        for block in matcher.get_matching_blocks():
            for step in range(block.size):
                old = there[block.a + step]
                part = (old.end() > len(quote.before)) + (old.start() >= len(whole) - len(quote.after))
                kept[part].append(here[block.b + step])
        sizes = [sum(len(one[0]) for one in part) for part in kept]
        needed = (
            _CONTEXT_SHARE * len(squeezed(quote.before)),
            _KEPT_SHARE * len(squeezed(quote.exact)),
            _CONTEXT_SHARE * len(squeezed(quote.after)),
        )
        if not kept[1] or any(size < least for size, least in zip(sizes, needed, strict=True)):
            return None
        span = Span(kept[1][0].start(), kept[1][-1].end())
        # All between the two contexts must be mostly the old passage.
        around = self.text[
            kept[0][-1].end() if kept[0] else span.begin : kept[2][0].start() if kept[2] else span.end
        ]
        is_most = sizes[1] >= _KEPT_SHARE * _KEPT_SHARE * len(squeezed(around))
        return span if is_most or span == intact else None

    def _equal(self, quote: Quote) -> list[Span]:
        """Find the very words of a quote. Very common ones count only within their nearest context."""
        words = squeezed(quote.exact)
        if len(found := _places(self._tight, words)) == _MAX_OCCURRENCES:
            before, after = squeezed(quote.before)[-_PIECE_CHARS:], squeezed(quote.after)[:_PIECE_CHARS]
            found = [at + len(before) for at in _places(self._tight, before + words + after)]
        return [self._span(at, at + len(words)) for at in found]

    def _loosely(self, words: str) -> list[Span]:
        """Find words by their letters and digits alone, in any case."""
        letters, offsets = self._letters
        wanted = "".join(map(_plain, words))
        return [Span(offsets[at], offsets[at + len(wanted) - 1] + 1) for at in _places(letters, wanted)]

    @cached_property
    def _letters(self) -> tuple[str, list[int]]:
        plain = {char: _plain(char) for char in set(self.text)}
        offsets = [at for at, char in enumerate(self.text) for _ in plain[char]]
        return "".join(map(plain.__getitem__, self.text)), offsets

    def _is_within_word(self, at: int) -> bool:
        return at > 0 and _LETTERS.match(self.text, at - 1) is not None

    def _fit(self, span: Span, before: str, after: str) -> int:
        """Count the bytes of a squeezed context that stand next to a place."""
        above = squeezed(self.text[max(span.begin - 2 * len(before), 0) : span.begin])
        below = squeezed(self.text[span.end : span.end + 2 * len(after)])
        return _shared(above[::-1], before[::-1]) + _shared(below, after)

    def _span(self, begin: int, end: int) -> Span:
        """Convert offsets of the text without spaces."""
        return Span(
            begin + bisect_right(self._starts, begin) - 1, end + bisect_right(self._starts, end - 1) - 1
        )


def _places(text: str, words: str, most: int = _MAX_OCCURRENCES) -> list[int]:
    found, at = list[int](), -1
    while words and len(found) < most and (at := text.find(words, at + 1)) >= 0:
        found.append(at)
    return found


def _is_clear(quote: Quote, fit: tuple[int, int], index: int, count: int) -> bool:
    """Tell whether the context that one of `count` places has on each side proves it to be the quote's."""
    sizes, twins = (_size(squeezed(quote.before)), _size(squeezed(quote.after))), quote.twins
    needed = min(_DISTINCT_BYTES - _size(squeezed(quote.exact)), sum(sizes))
    if twins is None:
        return sum(fit) >= needed
    is_in_order = (index, count) == (twins.index, twins.count)
    own = (_size(squeezed(one)) for one in _own_context(quote))
    if sum(map(min, fit, own)) <= twins.likeness:
        # Where an entry of a list is deleted, an equal one beside it gets its context on one side.
        weak = [one for one, size in zip(fit, sizes, strict=True) if one <= twins.likeness and one < size]
        if weak and not (is_in_order and max(weak) < _COINCIDENCE_BYTES and sum(fit) > _MARGIN_BYTES):
            return False
    if fit == sizes or is_in_order:
        return sum(fit) > twins.likeness
    return sum(fit) >= max(needed, twins.likeness + _MARGIN_BYTES)


def _own_context(quote: Quote) -> tuple[str, str]:
    """Cut a quote's context down to the parts that belong to its sentences."""
    whole, end = quote.before + quote.exact + quote.after, len(quote.before + quote.exact)
    ends = [one.start() for one in _SENTENCE_END.finditer(whole)]
    first = max((at for at in ends if at <= len(quote.before)), default=0)
    return quote.before[first:], whole[end : min((at for at in ends if at >= end), default=len(whole))]


def _sentence_of(quote: Quote) -> list[str]:
    """List the words of a quote's sentences, as far as its context has them."""
    tokens = _TOKEN.findall(quote.exact.join(_own_context(quote)).casefold())
    return [one for one in tokens if one[0].isalnum()] or tokens


def _shared(one: str, other: str) -> int:
    """Count the bytes with which both texts begin."""
    same = next((at for at, (a, b) in enumerate(zip(one, other, strict=False)) if a != b), len(other))
    return _size(one[:same])


def _plain(char: str) -> str:
    return "".join(one for one in unicodedata.normalize("NFKD", char).casefold() if one.isalnum())


def _size(text: str) -> int:
    return len(text.encode(errors="replace"))


def _cut(text: str, most: int) -> str:
    return text.encode(errors="replace")[:most].decode(errors="ignore")
