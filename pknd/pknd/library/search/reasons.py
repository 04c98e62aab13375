"""Check that a match has a word of the query. Among hashes of 24 bits, two words may have the same."""

from __future__ import annotations

import sqlite3
from functools import cached_property

from pkn_protocol.pages.history import body_of
from pkn_protocol.search.believed import analysed_as, counted_sketch
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.query import Query
from pkn_protocol.text.analysis import UNSPACED
from pkn_protocol.text.forms import umlauts
from pkn_protocol.text.inflection import spelt_stems
from pkn_protocol.text.languages import STEMMERS
from pkn_protocol.text.whole import tokens_with, written_forms
from pknd.library.search.exact_places import Sought, is_in_passages, paragraphs_of
from pknd.library.search.texts import PartialText, TextOf, whole_text
from pknd.storage.store.index.vocabulary import word_list
from pknd.storage.store.records.lookup import Held

_LEAST_ROOT_CHARS = 3
_MOST_OTHER_ROOTS = 4
_MOST_REFUTED = 200
"""Texts that one query reads in vain. Further matches must have a word in their word lists."""


class Reasons:
    """The check for one query. Most matches pass by their word lists, and their texts are not read."""

    def __init__(self, query: Query) -> None:
        self._query = query
        self._words = {term.word for term in query.telling or query.terms}
        self._roots: dict[str, set[str]] = {}
        self._stems: dict[str, set[str]] = {}
        self._refuted = 0

    def admit(self, db: sqlite3.Connection, held: Held, text_of: TextOf) -> bool:
        """Tell whether an item has a reason to match. One whose text is missing may have."""
        # Related items are found by stems alone.
        if "" in self._words:
            return True
        item = body_of(held.record)
        roots = self._roots_in(lang := analysed_as(item))
        if any(map(item.title.lower().__contains__, roots)):
            return True
        if any(map(word_list(db, held.rowid).__contains__, roots)):
            return True
        text = text_of(db, held)
        if text is None and (
            has_page(held.record) or (item.payload and item.payload.size and counted_sketch(item))
        ):
            return True
        if text and any(map(text.__contains__, roots)):
            return True
        if self._refuted >= _MOST_REFUTED:
            return False
        text = whole_text(db, text or "")
        names = " ".join((item.title, *item.tags, item.name or "", item.url or ""))
        sought = Sought((), b"", lambda part: self.are_in(part, lang))
        is_found = isinstance(text, PartialText) or is_in_passages(
            sought, item, [*paragraphs_of(text), names]
        )
        self._refuted += not is_found
        return is_found

    def are_in(self, text: str, lang: str) -> bool:
        """Tell whether a text has a word of the query, or another form of one."""
        if lang not in self._stems:
            langs = {lang, *STEMMERS}
            self._stems[lang] = {
                stem for word in self._forms for one in langs for stem in spelt_stems(word, one)
            }
        return any(
            not self._stems[lang].isdisjoint(spelt_stems(word, lang))
            for token in tokens_with(set(text.split()), lang, self._query.stems)
            for word in written_forms(token)
        )

    @cached_property
    def _forms(self) -> set[str]:
        query = self._query
        tokens = {*query.text.split(), *query.other_words, *(term.word for term in query.terms)}
        words = {word for token in tokens for word in written_forms(token)}
        return words.union(*map(umlauts, words))

    def _roots_in(self, lang: str) -> set[str]:
        """Return letters that nearly all forms of the words have: `boundar` of boundary and boundaries."""
        if lang not in self._roots:
            words = self._words.union(self._query.other_words[:_MOST_OTHER_ROOTS])
            stems = (stem.removesuffix("i") for word in words for stem in spelt_stems(word, lang))
            pairs = (
                word[at : at + 2] for word in filter(UNSPACED.match, words) for at in range(len(word) - 1)
            )
            self._roots[lang] = words.union(pairs, (stem for stem in stems if len(stem) >= _LEAST_ROOT_CHARS))
        return self._roots[lang]
