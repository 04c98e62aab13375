"""Selection of the passages (snippets) to show for a stored item. The index says which parts to read."""

import sqlite3
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from heapq import nlargest
from itertools import accumulate, chain, islice, pairwise
from math import fsum
from typing import NamedTuple

import numpy as np

from pkn_protocol.caches import word_cache
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.meaning import is_question
from pkn_protocol.search.occurrences import Occurrences, find_occurrences, in_batches
from pkn_protocol.search.passage_scores import PassageScores, score_passages
from pkn_protocol.search.passages import PASSAGE_CHARS, Passage, WordFinder
from pkn_protocol.search.query import Query
from pkn_protocol.search.repetition import matching_sentences
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.passage_index import PassageIndex, PassageStarts, index_passages
from pkn_protocol.text.sketch import item_text
from pkn_protocol.text.term_vector import TermVector, term_vector
from pkn_protocol.text.titles import without_title_heading
from pkn_protocol.text.whole import read_stems
from pkn_protocol.text.word_hashes import word_hashes
from pkn_protocol.values import dataclass
from pknd.formats.capture.syntax.excerpts import EXCERPT_CHARS
from pknd.items.contents.document_excerpts import local_excerpt
from pknd.search.matching.reading.exact_matches import (
    ExactPattern,
    as_typed_pattern,
    code_patterns,
    is_in_passages,
    is_indexed_text,
    option_patterns,
    phrase_pattern,
)
from pknd.search.matching.reading.full_texts import ScannedText
from pknd.search.matching.reading.texts import LoadedText, TextLoader, indexed_item
from pknd.search.passages.csv_listings import split_row
from pknd.search.passages.pieces import Kind, Piece, Span, Syntax
from pknd.search.passages.plain_passages import (
    TextPart,
    first_passage,
    plain_passage,
    sentences_around,
    untitled_passage,
)
from pknd.search.passages.plain_text import Source
from pknd.search.passages.sections import headings_of_saved_page, with_heading_above, with_section
from pknd.search.passages.values import ValueFinder
from pknd.storage.store.index.term_vectors import passages_of, vector_and_passages
from pknd.storage.store.records.lookup import AnyRecord
from pknd.storage.store.sources.web_pages import saved_page

_CHARS_PER_BATCH = 2 * 1024 * 1024
_MAX_DIVIDED_PAGE_CHARS = 384 * 1024
"""Total length of the saved web pages that one query divides into passages, for its strong hits."""
_MAX_WINDOWS = 6
"""Number of places in one text that are quoted to find passages that differ."""
_MAX_EXACT_OCCURRENCES = 32
"""Number of places with a phrase, or with a word as typed, among which the best is chosen."""
_MAX_LEADS = 3
"""Number of lists and tables in one text whose leads are read."""
_MIN_SHARE_OF_BEST = 0.6
"""The least score of a further passage, as a share of the first one's. One word of two does not reach it."""
_MIN_SHARE_FOR_QUESTION = 0.3
"""The same for a question, whose answer often has few of its words."""
_ANSWER_CHARS = 2 * PASSAGE_CHARS
"""Length of a strong hit's passages for a question. The answer often follows the matching sentence."""
_MAX_VALUE_PLACES = 12
"""Number of places in one text that are read to find a date or number."""
_MIN_ROOT_CHARS, _MAX_ENDING_CHARS = 3, 3
"""Limits for the first letters of a word, which its other forms are taken to have too."""
_MAX_LINK_CHECKS = 4
"""Number of times that a text is scored again, since its best passage owed words to an address."""


class _Window(NamedTuple):
    """The numbers of the first and the last of some consecutive passages of the index."""

    first: int
    last: int


class PassageSelector:
    """Selector of the passages that answer one query."""

    def __init__(
        self,
        query: Query,
        statistics: Statistics,
        text_of: TextLoader,
        scanned: Mapping[Cid, ScannedText] | None = None,
    ) -> None:
        """`scanned` has the texts in which the ranking has already found this query's stems."""
        self.query = query
        self._scanned = scanned or {}
        self._page_chars_left = _MAX_DIVIDED_PAGE_CHARS
        self._weights = statistics.weights()
        self._text_of = text_of
        self._finder_for = cache(partial(WordFinder, query))
        self._patterns = [
            *map(phrase_pattern, query.phrases[:1]),
            *code_patterns(query),
            *option_patterns(query).values(),
        ]
        self._is_question = is_question(query.text)
        self._is_exact = bool(self._patterns)
        has_order = len(query.words) > 1 or query.text.startswith("-") or not query.content_terms
        self._typed_order = as_typed_pattern(query) if has_order and not query.phrases else None
        if self._typed_order:
            self._patterns.insert(0, self._typed_order)

    def max_chars(self, *, is_strong: bool) -> int:
        """Return the length up to which a hit's passages take further sentences."""
        return _ANSWER_CHARS if is_strong and self._is_question else PASSAGE_CHARS

    def select(
        self, db: sqlite3.Connection, items: Iterable[tuple[AnyRecord, int]]
    ) -> dict[Cid, Passage | None]:
        """Find the best passage of each item, which is given with the number of further ones to seek."""
        passages = {}
        texts = ((self._text_of(db, version), version, count) for version, count in items)
        for batch in in_batches(texts, lambda entry: len(entry[0].content), _CHARS_PER_BATCH):
            scored = self._score(
                {
                    version.record.id: indexed
                    for text, version, _ in batch
                    if (indexed := _load_indexed_text(db, version, text))
                }
            )
            for text, version, max_further in batch:
                cid = version.record.id
                if cid in scored:
                    passages[cid] = self._select_by_index(scored.pop(cid), max_further)
                else:
                    passages[cid] = self._select_without_index(db, version, text, max_further)
        return passages

    def _score(self, texts: Mapping[Cid, _IndexedText]) -> dict[Cid, _ScoredText]:
        unscanned = (text.vector for cid, text in texts.items() if cid not in self._scanned)
        new_occurrences = iter(find_occurrences(unscanned, self.query))
        occurrences = [
            self._scanned[cid].found if cid in self._scanned else next(new_occurrences) for cid in texts
        ]
        starts = (text.starts for text in texts.values())
        all_scores = score_passages([*zip(occurrences, starts, strict=True)], self.query, self._weights)
        return {
            cid: _ScoredText(text, found, scores, self._finder_for(text.source.item.lang or ""))
            for (cid, text), found, scores in zip(texts.items(), occurrences, all_scores, strict=True)
        }

    def _select_without_index(
        self, db: sqlite3.Connection, version: AnyRecord, loaded_text: LoadedText, max_further: int
    ) -> Passage | None:
        """Quote a text that the index has not divided, or the excerpt if the text is missing."""
        item = body_of(version.record)
        if loaded_text.is_missing:
            passage = untitled_passage(local_excerpt(db, version), item, self.query, self._weights)
            return passage and replace(passage, span=None)
        text = loaded_text.content
        begin = len(text) - len(without_title_heading(text, item.title))
        # A peer's text lacks the saved page.
        page = saved_page(db, version.record) if loaded_text.is_whole else None
        headings = headings_of_saved_page(page.text, text) if page and page.is_markdown else []
        if page and max_further and len(text) <= self._page_chars_left:
            self._page_chars_left -= len(text)
            vector, passages = _index_saved_page(text, item.title, analysed_as(item), tuple(headings))
            indexed = _IndexedText(db, loaded_text, Source(text, item), vector, passages, passages.unpack())
            [scored] = self._score({version.record.id: indexed}).values()
            return self._select_by_index(scored, max_further)
        max_chars = self.max_chars(is_strong=max_further > 0)
        part = TextPart(Source(text, item), begin, len(text), begin, headings, max_chars)
        passage = plain_passage(part, self._finder_for(item.lang or ""), self._weights)
        return passage and with_heading_above(passage, text, headings)

    def _select_by_index(self, text: _ScoredText, max_further: int) -> Passage | None:
        passages: list[Passage] = []
        shown_sentences = set[str]()
        best_score = 0.0
        max_chars = self.max_chars(is_strong=max_further > 0)
        min_share = _MIN_SHARE_FOR_QUESTION if self._is_question else _MIN_SHARE_OF_BEST
        for window in self._list_windows(text):
            score = text.score_of(window)
            passage = text.quote(window, passages, max_chars) if score >= min_share * best_score else None
            if passage is None:
                continue
            if not max_further:
                return passage
            sentences = matching_sentences(passage)
            if passages and (sentences <= shown_sentences or passage.text == passage.section):
                continue
            shown_sentences |= sentences
            best_score = best_score or score
            passages.append(replace(passage, share=score / best_score) if score < best_score else passage)
            if len(passages) > max_further:
                break
        return replace(passages[0], further=tuple(passages[1:])) if passages else None

    def _list_windows(self, text: _ScoredText) -> Iterator[_Window]:
        """Yield the places to quote, best first. Those with the query's value, phrase, order or code lead."""
        value = ValueFinder.of(self.query, text.source)
        exact_windows = text.windows_with_value(value) if value else []
        is_exact = self._is_exact or bool(exact_windows and value and value.is_whole_query)
        for pattern in () if exact_windows else self._patterns:
            # An address that restates the query in its order is no answer, but one with its code may be.
            is_needed = pattern is not self._typed_order
            if exact_windows := text.windows_with(pattern, may_be_hidden=is_needed):
                break
        seen = set[_Window]()
        for window in chain(exact_windows, () if exact_windows and is_exact else text.best_windows()):
            if window not in seen and len(seen) < _MAX_WINDOWS:
                seen.add(window)
                yield window


def opening_passage(
    db: sqlite3.Connection, version: AnyRecord, text: LoadedText, query: Query
) -> Passage | None:
    """Quote the start of a text whose excerpt would run a heading into its sentences."""
    indexed = _load_indexed_text(db, version, text)
    if indexed is None:
        return None
    starts = indexed.starts
    count = int(starts.chars[:-1].searchsorted(starts.chars.item(0) + EXCERPT_CHARS))
    if not starts.headings[:count].any():
        return None
    for number in range(count):
        if starts.headings[number]:
            continue
        if passage := first_passage(indexed.part(_Window(number, number)), query):
            return with_section(passage, indexed.source, starts, number)
    return None


def has_sentences(
    db: sqlite3.Connection, version: AnyRecord, text: LoadedText, sentences: Iterable[str]
) -> bool:
    """Tell whether an item's text is known to have each of another's matching `sentences` as a whole."""
    indexed = _load_indexed_text(db, version, text)
    if indexed is None:
        return False
    for sentence in sentences:
        windows = islice(indexed.find(word_hashes(sentence)), _MAX_WINDOWS)
        if not any(sentence in sentences_around(indexed.part(window)) for window in windows):
            return False
    return True


def _load_indexed_text(db: sqlite3.Connection, version: AnyRecord, text: LoadedText) -> _IndexedText | None:
    index_data = vector_and_passages(db, version) if text.content else None
    if index_data is None:
        return None
    starts = index_data[1].unpack()
    if text.content.startswith("\ufeff"):
        text = text.in_full(db)
        if len(text.content) == starts.chars.item(-1) + 1:
            # An import indexes a text without its byte order mark.
            starts = starts._replace(chars=starts.chars + 1)
    if not is_indexed_text(text, starts):
        return None
    return _IndexedText(db, text, Source(text.content, indexed_item(db, version)), *index_data, starts)


@word_cache(maxsize=8)
def _index_saved_page(
    text: str, title: str, lang: str, headings: Sequence[Span]
) -> tuple[TermVector, PassageIndex]:
    """Divide a bookmark's note and web page, of which the index has only the words."""
    stems = read_stems(item_text(title, text), lang)
    lines = [text.count("\n", 0, start) for start, _ in headings]
    divided = index_passages(
        text, stems, lang, title=title, excerpt="", strip_markup=None, heading_lines=lines
    )
    return term_vector(divided.stems), divided.passages


def passage_at(
    db: sqlite3.Connection, version: AnyRecord, text: LoadedText, offset: int, query: Query, max_chars: int
) -> Passage | None:
    """Quote the sentence at an `offset` after the title."""
    source = Source(text.content, body_of(version.record))
    title_end = len(source.text) - len(without_title_heading(source.text, source.item.title))
    start = title_end + offset
    passage = first_passage(TextPart(source, start, start + PASSAGE_CHARS, title_end, (), max_chars), query)
    if passage is None:
        return None
    passage = replace(passage, start=start)
    index = passages_of(db, version, with_words=False)
    if index and is_indexed_text(text, starts := index.unpack()):
        passage = with_section(passage, source, starts, int(starts.chars.searchsorted(start, "right")) - 1)
    return passage


@dataclass(slots=True)
class _IndexedText:
    """A text with its entries in the index. The rest of a very long one is read when it is needed."""

    _db: sqlite3.Connection
    _text: LoadedText
    source: Source
    vector: TermVector
    passages: PassageIndex
    starts: PassageStarts

    def bounds(self, window: _Window) -> list[int]:
        """Return the offsets of a window's passages and of its end, and read the text that far."""
        bounds: list[int] = self.starts.chars[window.first : window.last + 2].tolist()
        if bounds[-1] > len(self.source.text):
            self._text = self._text.in_full(self._db)
            self.source = Source(self._text.content, self.source.item)
        return bounds

    def read(self, window: _Window) -> list[str]:
        """Return the source of each passage in a window."""
        return [self.source.text[start:end] for start, end in pairwise(self.bounds(window))]

    def read_visible(self, window: _Window) -> str:
        """Return a window's source without addresses, and with a CSV text's cells set apart."""
        text = "".join(self.read(window))
        if self.source.syntax is Syntax.CSV and self.source.listings.csv_dialect[0] == ",":
            return "\n".join(" | ".join(split_row(line, ",")) for line in text.splitlines())
        return self.source.hide_addresses(text)

    def find(self, hashes: bytes) -> Iterator[_Window]:
        """Yield the windows that may have the words with these hashes in a row."""
        if hashes and hashes in self.passages.words:
            yield from map(_Window._make, self.passages.find(hashes, self.starts))

    def part(self, window: _Window) -> TextPart:
        bounds = self.bounds(window)
        chars = self.starts.chars.item
        headings: list[int] = self.starts.headings.nonzero()[0].tolist()
        above = bisect_right(headings, window.first) - 1
        section_start = chars(headings[above] if above >= 0 else 0)
        if self.source.syntax is Syntax.MARKDOWN and not self.source.item.page_sketch:
            return TextPart(self.source, bounds[0], bounds[-1], section_start)
        near = headings[max(0, above) : bisect_right(headings, window.last) + 1]
        spans = [(chars(number), chars(number + 1)) for number in near]
        return TextPart(self.source, bounds[0], bounds[-1], section_start, spans)

    def position_of(self, offset: int) -> int:
        """Return the position in the term vector of the token at an offset, or else of the next one."""
        starts = self.starts
        number = max(0, int(starts.chars.searchsorted(offset, "right")) - 1)
        first_token = starts.tokens.item(number)
        before = self.source.text[starts.chars.item(number) : offset]
        is_within_token = bool(before[-1:].strip())
        token_count = len(before.split()) - is_within_token
        sizes: list[int] = self.vector.token_sizes()[first_token : first_token + token_count].tolist()
        return starts.stems.item(number) + sum(sizes)

    def tokens_around(self, window: _Window, positions: Sequence[int]) -> tuple[list[str], list[str]]:
        """Return the tokens in and around a window, and those of them that are at the `positions`."""
        starts = self.starts
        first = max(0, window.first - 1)
        after = min(window.last + 3, len(starts.chars) - 1)
        tokens = self.source.text[starts.chars.item(first) : starts.chars.item(after)].split()
        sizes = self.vector.token_sizes()[starts.tokens.item(first) : starts.tokens.item(after)]
        if len(tokens) != len(sizes):
            return [], []
        bounds = [*accumulate(sizes.tolist(), initial=starts.stems.item(first))]
        near = positions[bisect_left(positions, bounds[0]) : bisect_left(positions, bounds[-1])]
        return tokens, [tokens[bisect_right(bounds, position) - 1] for position in near]


class _ScoredText:
    """An indexed text with the scores of its passages for one query."""

    def __init__(
        self, indexed: _IndexedText, found: Occurrences, scorer: PassageScores, finder: WordFinder
    ) -> None:
        self._indexed = indexed
        self._finder = finder
        self._query = finder.query
        self._take_scores(found, scorer)
        self._all_positions = self._positions
        self._discount_addresses()

    @property
    def source(self) -> Source:
        return self._indexed.source

    def _take_scores(self, found: Occurrences, scorer: PassageScores) -> None:
        self._found = found
        self._positions: list[int] = found.positions.tolist()
        self._scorer = scorer
        self._scores = scorer.scores
        if scorer.term_count > 1 and len(self._scores) > 1:
            self._add_leads()

    def _discount_addresses(self) -> None:
        """Score again without the words that only the addresses of links have, in or beside the best passage.

        If the text has no other words of the query, the scores stay.
        """
        starts = self._indexed.starts
        for _ in range(_MAX_LINK_CHECKS if self._scorer.term_count and "]" in self.source.text else 0):
            best = int(self._scores.argmax())
            numbers = range(max(0, best - 1), min(best + 2, len(self._scores)))
            hidden = [place for number in numbers for place in self._find_hidden_occurrences(number)]
            if not hidden:
                return
            found = self._found._replace(
                positions=np.delete(self._found.positions, hidden), stems=np.delete(self._found.stems, hidden)
            )
            [scorer] = score_passages([(found, starts)], self._query, self._scorer.query_weights)
            if not (scorer.term_count or self._has_term_in_title()):
                return
            self._take_scores(found, scorer)

    def _find_hidden_occurrences(self, number: int) -> list[int]:
        """List the occurrences in a passage of those terms that it has only in addresses."""
        if not self._scores.item(number):
            return []
        window = _Window(number, number)
        [text] = self._indexed.read(window)
        visible_text = self.source.hide_addresses(text)
        if len(visible_text) == len(text):
            return []
        # Stemming is slow, and mostly the text shows what its addresses have.
        text, lower_visible_text = text.lower(), visible_text.lower()
        roots = (
            term.word[: max(_MIN_ROOT_CHARS, len(term.word) - _MAX_ENDING_CHARS)]
            for term in self._query.terms
        )
        if not any(root in text and root not in lower_visible_text for root in roots):
            return []
        self._finder.skip(*self._indexed.tokens_around(window, self._all_positions))
        visible_terms = self._finder.terms_in(visible_text)
        first, after = self._found.positions.searchsorted(self._indexed.starts.stems[number : number + 2])
        terms = map(self._query.term_index_by_stem.__getitem__, self._found.stems[first:after].tolist())
        return [place for place, term in enumerate(terms, first) if term not in visible_terms]

    def _has_term_in_title(self) -> bool:
        return self._positions[0] < self._indexed.starts.stems.item(0)

    def score_of(self, window: _Window) -> float:
        return max(self._scores.item(window.first), self._scores.item(window.last))

    def best_windows(self) -> Iterator[_Window]:
        """Yield the best windows. Most hits need only the first."""
        if not self._scorer.term_count:
            return
        best = int(self._scores.argmax())
        yield self._prefer_typed_form(_Window(best, best))
        [numbers] = self._scores.nonzero()
        for number in numbers[(-self._scores[numbers]).argsort(kind="stable")[:_MAX_WINDOWS]].tolist():
            yield _Window(number, number)

    def windows_with_value(self, value: ValueFinder) -> list[_Window]:
        """List the windows that have a date or number: by the query's other words, then by their form."""
        positions = value.likely_positions(self._found, _MAX_VALUE_PLACES)
        numbers = (self._indexed.starts.stems.searchsorted(positions, "right") - 1).tolist()
        candidates = [_Window(number, number) for number in numbers if 0 <= number < len(self._scores)]
        if candidates and not value.is_whole_query:
            candidates += self.best_windows()
        windows = value.select(dict.fromkeys(candidates), self._indexed.read_visible)

        def weigh_other_terms(window: _Window) -> float:
            terms = self._scorer.terms_in(*window) - value.terms
            return fsum(map(self._scorer.query_weights.__getitem__, terms))

        return sorted(windows, key=weigh_other_terms, reverse=True)

    def windows_with(self, pattern: ExactPattern, *, may_be_hidden: bool) -> list[_Window]:
        """List the best windows that have a phrase or code. One in an address is the last resort."""
        windows = self._find_pattern(pattern, self.source.hide_addresses)
        if not windows and may_be_hidden and "]" in self.source.text:
            return self._find_pattern(pattern, str)
        return windows

    def _find_pattern(self, pattern: ExactPattern, prepare: Callable[[str], str]) -> list[_Window]:
        indexed = self._indexed
        candidates = indexed.find(pattern.hashes)
        while batch := dict.fromkeys(islice(candidates, _MAX_EXACT_OCCURRENCES)):
            ranked = sorted(batch, key=self.score_of, reverse=True)
            exact = (
                window
                for window in ranked
                if is_in_passages(pattern, indexed.source.item, [*map(prepare, indexed.read(window))])
            )
            if windows := [*islice(exact, _MAX_WINDOWS)]:
                return windows
        return []

    def quote(self, window: _Window, earlier: Sequence[Passage], max_chars: int) -> Passage | None:
        """Make a window's passage, without the sentences that `earlier` passages show."""
        indexed = self._indexed
        part = indexed.part(window)._replace(max_chars=max_chars)
        finder = self._finder
        if any(self._scores[window.first : window.last + 1].tolist()):
            finder.skip(*indexed.tokens_around(window, self._all_positions))
        else:
            # Only a language without stop words and stemming can mark this phrase.
            finder = WordFinder(self._query, "")
        shown_text = " ".join(passage.text for passage in earlier)
        passage = plain_passage(part, finder, self._scorer.weights_in(window.first), shown_text)
        return passage and with_section(passage, indexed.source, indexed.starts, window.first)

    def _add_leads(self) -> None:
        """Count the words of leads for their lines, in the listings that are likeliest to have the answer."""
        text = self._indexed.source.text
        listings = self._indexed.source.listings
        if not (listings.tables or listings.lists):
            return
        offsets = self._indexed.starts.chars.tolist()
        scores = self._scores.tolist()
        best_score = max(scores)
        candidates = []
        sections = [section for table in listings.tables for section in listings.sections_of(table)]
        for listing in (*listings.tables, *sections, *listings.lists):
            first = max(0, bisect_right(offsets, listing.body) - 1)
            # A table may go on in the part of a very long text that has not been read.
            is_cut = len(text) < offsets[-1] and text.find("\n", listing.end + 2) < 0
            after = len(scores) if is_cut else bisect_left(offsets, listing.end)
            lead_score = max(scores[max(0, first - 1) : first + 1], default=0.0)
            line_score = max(scores[first:after], default=0.0)
            if lead_score and line_score and lead_score + line_score > best_score:
                candidates.append((lead_score + line_score, listing, first, after))
        for _, listing, first, after in nlargest(_MAX_LEADS, candidates):
            if terms := self._terms_in(listings.lead_of(listing)):
                self._scorer.add_lead(terms, slice(first, after))
                label = bisect_right(offsets, listing.start) - 1
                if listing in sections and 0 <= label < after - 1:
                    self._prefer_own_rows(listing.start, label, after)

    def _prefer_own_rows(self, label_start: int, first: int, after: int) -> None:
        """Put a section's row before its label, whose passage may owe terms to the section above."""
        own_part = Piece(label_start, self._indexed.starts.chars.item(first + 1) - 1, Kind.ROW)
        borrowed_terms = self._scorer.terms_in(first, first) - self._terms_in([own_part])
        best = first + 1 + int(self._scores[first + 1 : after].argmax())
        if borrowed_terms and borrowed_terms <= self._scorer.terms_in(best, best):
            self._scores[first] = min(self._scores[first], np.nextafter(self._scores[best], 0))

    def _terms_in(self, pieces: Sequence[Piece]) -> set[int]:
        """Look up the terms of consecutive pieces in the index, which is quicker than stemming them."""
        if not pieces:
            return set()
        first = bisect_left(self._positions, self._indexed.position_of(pieces[0].start))
        after = bisect_left(self._positions, self._indexed.position_of(pieces[-1].end + 1))
        return {self._query.term_index_by_stem[stem] for stem in self._found.stems[first:after].tolist()}

    def _prefer_typed_form(self, best: _Window) -> _Window:
        """Return a window that has the terms of `best` with the rarest one as typed, or else `best`."""
        terms = self._scorer.terms_in(*best)
        # Several words together say more than the form of one.
        if len(terms) > 2:
            return best
        word = self._query.terms[max(terms, key=self._scorer.query_weights.__getitem__)].word
        if word in self._indexed.read(best)[0].casefold():
            return best
        min_score = _MIN_SHARE_OF_BEST * self.score_of(best)
        windows = [
            window
            for window in islice(self._indexed.find(word_hashes(word)), _MAX_EXACT_OCCURRENCES)
            if self.score_of(window) >= min_score and terms <= self._scorer.terms_in(*window)
        ]
        return max(windows, key=self.score_of, default=best)
