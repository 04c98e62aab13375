"""Passages for the hits of a query, each found by the form of the words that its text has."""

import sqlite3
from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from pkn_protocol.channel.messages import MAX_FURTHER_PASSAGES
from pkn_protocol.file_formats import PAGE_BREAK
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.repetition import matching_sentences
from pkn_protocol.text.word_hashes import word_hashes
from pknd.search.matching.judging.command_options import add_option_terms
from pknd.search.matching.judging.ranking_context import Scoring
from pknd.search.matching.parsing.compounds import SplitCompound, add_part_terms
from pknd.search.passages.item_passages import PassageSelector
from pknd.storage.store.index.term_vectors import vector_of
from pknd.storage.store.records.lookup import AnyRecord

_MAX_COMPARED_TEXTS = 300
"""Number of texts that are quoted in order to compare their matching sentences: more than a list shows."""
_NEAR_CHARS = 600
_MAX_COMPARED_CHARS = 8 * 1024 * 1024
"""Total length of the texts that are read for that."""


class _KnownSentences(NamedTuple):
    """The matching sentences of a text, and their source, by which they are recognised in other texts."""

    sentences: frozenset[str]
    sources: tuple[str, ...]


class HitQuoter:
    """Maker and cache of the passages of one query's hits."""

    def __init__(self, scoring: Scoring) -> None:
        self._scoring = scoring
        self._text_of = scoring.text_of
        self._selectors: dict[tuple[bool, tuple[SplitCompound, ...]], PassageSelector] = {}
        self._passages: dict[Cid, Passage | None] = {}
        self._ids_with_further = set[Cid]()
        self._sentences: dict[Cid, frozenset[str] | None] = {}
        self._known_by_stems = defaultdict[tuple[int, ...], list[_KnownSentences]](list)
        self._comparisons_left = _MAX_COMPARED_TEXTS
        self._chars_left = _MAX_COMPARED_CHARS

    def quote(self, db: sqlite3.Connection, version: AnyRecord, *, further: bool = False) -> Passage | None:
        """Return an item's passage. It has further ones if any call has asked for them."""
        self.quote_all(db, [(version, further)])
        return self._passages[version.record.id]

    def quote_all(self, db: sqlite3.Connection, items: Iterable[tuple[AnyRecord, bool]]) -> None:
        """Prepare `quote` for several items, which is quicker. Each says if it needs further passages."""
        wanted: dict[PassageSelector, list[tuple[AnyRecord, int]]] = {}
        for version, further in items:
            if version.record.id not in (self._ids_with_further if further else self._passages):
                max_further = MAX_FURTHER_PASSAGES if further else 0
                wanted.setdefault(self._selector_for(version), []).append((version, max_further))
        for selector, batch in wanted.items():
            passages = selector.select(db, batch)
            for version, max_further in batch:
                cid = version.record.id
                passage = passages[cid]
                if passage is None and (embedding := self._scoring.embedding):
                    max_chars = selector.max_chars(is_strong=max_further > 0)
                    passage = embedding.quote_nearest(db, version, selector.query, self._text_of, max_chars)
                self._passages[cid] = passage
                if max_further:
                    self._ids_with_further.add(cid)

    def sentences_of(self, db: sqlite3.Connection, version: AnyRecord) -> frozenset[str] | None:
        """Return an item's best matching sentences, or None if too many texts have been compared."""
        cid = version.record.id
        if cid not in self._sentences:
            self._sentences[cid] = self._find_sentences(db, version)
        return self._sentences[cid]

    def _find_sentences(self, db: sqlite3.Connection, version: AnyRecord) -> frozenset[str] | None:
        if self._comparisons_left <= 0 or self._chars_left <= 0:
            return None
        text = self._text_of(db, version).content.replace(PAGE_BREAK, "")
        self._chars_left -= len(text)
        vector = vector_of(db, version) if text else None
        known_sentences = []
        if vector:
            # A journal may repeat one line a thousand times, and quoting takes ten times as long as this.
            _, stems = vector.find(self._selector_for(version).query.stems)
            known_sentences = self._known_by_stems[tuple(stems)]
            for sentences, known_sources in known_sentences:
                if all(source in text for source in known_sources):
                    return sentences
        self._comparisons_left -= bool(text)
        passage = self.quote(db, version, further=True)
        if passage is None:
            return frozenset()
        sentences = matching_sentences(passage)
        spans = [part.span for part in (passage, *passage.further) if part.span]
        sources = [_with_edges(text, *span) for span in spans]
        # A lead, or the lines below a heading, lie outside the spans.
        span_words = word_hashes(" ".join(sources))
        other_lines = [
            _line_with(text, sentence, passage.start)
            for sentence in sentences
            if word_hashes(sentence) not in span_words
        ]
        if spans and all(other_lines):
            known_sentences.append(_KnownSentences(sentences, (*sources, *other_lines)))
        return sentences

    def _selector_for(self, version: AnyRecord) -> PassageSelector:
        """Return the selector for an item, which may have a query word in a compound or as two words."""
        scoring = self._scoring
        parsed_query = scoring.parsed_query
        is_in_compound = version.record.id in scoring.memory.in_compounds
        split_compounds = tuple(word for word in parsed_query.split_compounds if version.rowid in word.docs)
        form = is_in_compound, split_compounds
        if form not in self._selectors:
            query = (is_in_compound and parsed_query.widened_query) or parsed_query.query
            query, statistics = add_part_terms(query, split_compounds, scoring.statistics)
            query, statistics = add_option_terms(query, statistics)
            scanned = scoring.scanned.texts if query.terms == scoring.query.terms else None
            self._selectors[form] = PassageSelector(query, statistics, self._text_of, scanned)
        return self._selectors[form]


def _line_with(text: str, sentence: str, position: int) -> str:
    """Return the line near a position that has a sentence's words, or "" if there is none."""
    hashes = word_hashes(sentence)
    lines = text[max(0, position - _NEAR_CHARS) : position + _NEAR_CHARS].splitlines(keepends=True)
    return next((f"\n{line}" for line in lines if hashes in word_hashes(line)), "")


def _with_edges(text: str, start: int, end: int) -> str:
    """Return a sentence with the character on either side, so that it is not found within a longer line."""
    return text[max(0, start - 1) : start + len(text[start:end].rstrip()) + 1]
