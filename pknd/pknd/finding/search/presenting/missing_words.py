"""The words of a query that a hit is known to lack (SPEC, Search, Weak hits)."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

from pkn_protocol.caches import word_cache
from pkn_protocol.control.query import MAX_FOUND_COMMENTS, FoundComment
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import analysed_as, counted_sketch, is_text
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.comments import comment_terms
from pkn_protocol.search.folders import folder_stems
from pkn_protocol.search.names import names_of
from pkn_protocol.search.query import Query, stop_languages
from pkn_protocol.text.analysis import is_single_unspaced
from pkn_protocol.text.asked import asked_words
from pkn_protocol.text.normal import normal_form
from pkn_protocol.text.sketch import MAX_STEMS, BadSketch, decode_sketch
from pkn_protocol.text.whole import whole_stems
from pknd.finding.search.matching.reading.full_texts import ScannedText
from pknd.finding.search.matching.reading.texts import PartialText, TextPrefix
from pknd.finding.search.query_state import QueryState
from pknd.formats.capture.parsed_content import MAX_ANALYSED_BYTES
from pknd.storage.store.index.term_vectors import vector_of
from pknd.storage.store.records.lookup import StoredRecord

_WORD = re.compile(r"[^\W_]+")
_MAX_TERMS = 32
"""Of a pasted paragraph every hit lacks some words, and naming them helps nobody."""


def find_missing_words(
    db: sqlite3.Connection,
    state: QueryState,
    stored: StoredRecord,
    folder: str,
    comments: Sequence[FoundComment],
) -> tuple[str, ...]:
    """List the query's words that neither an item nor its folder or comments have, as they were typed.

    Stop words and numbers are left out. The list is empty if the item may have words that are not known here.
    """
    has_further_comments = len(state.comments.get(stored.record.item_id, ())) > MAX_FOUND_COMMENTS
    if len(state.query.terms) > _MAX_TERMS or has_further_comments:
        return ()
    item = body_of(stored.record)
    query = state.query
    if stored.rowid in state.compound_docs:
        query = state.parsed_query.widened_query or query
    scanned = state.scoring.scanned.get(stored.record.id) if query is state.query else None
    stems = _stems_in_text(db, state, stored, query, scanned)
    is_summary = stems is None
    if stems is None:
        query = state.multilingual_query or query
        stems = _stems_in_summary(stored)
    if stems is None:
        return ()
    words = _words_without(query, stems)
    if words and (comments or is_summary or not scanned):
        # A peer's hit has no state here, so only its record names the folder.
        path = folder if stored.rowid else item.path or ""
        other_stems = set(folder_stems(path, analysed_as(item)))
        # The title counts as part of the text.
        if item.tags or item.name or is_summary:
            other_stems.update(names_of(item))
        if is_summary and (passage := state.peer_passages.get(stored.record.id)):
            other_stems.update(whole_stems(passage.text, analysed_as(item)))
        other_stems.update(*(comment_terms(comment.text, item).stems for comment in comments))
        words = _words_without(query, {*stems, *other_stems})
    doubtful = {word.word for word in state.parsed_query.split_compounds if stored.rowid in word.docs}
    if is_summary:
        doubtful.update(_words_that_a_summary_may_hide(state, stored, item, words))
    doubtful |= state.query.question_words
    typed_by_word = _typed_spellings(state.query.text)
    return tuple(
        typed_by_word.get(word, word)
        for word in words
        if word not in doubtful and any(map(str.isalpha, word))
    )


@word_cache(maxsize=2)
def _typed_spellings(query_text: str) -> Mapping[str, str]:
    """Map a query's normalised words to their typed spellings."""
    return {normal_form(typed): typed for typed in _WORD.findall(query_text)}


def _words_without(query: Query, stems: Collection[int]) -> list[str]:
    """List the words of which no term has one of the `stems`. A word without spaces has many terms."""
    found_words = {term.word for term in query.terms if not term.stems.isdisjoint(stems)}
    return [*dict.fromkeys(term.word for term in query.content_terms if term.word not in found_words)]


def _stems_in_text(
    db: sqlite3.Connection, state: QueryState, stored: StoredRecord, query: Query, scanned: ScannedText | None
) -> Collection[int] | None:
    """Return the query's stems that an item's text has, or None unless the index has read all of it."""
    text = state.text_of(db, stored) if stored.rowid else None
    payload = body_of(stored.record).payload
    # A query reads only the start of a large text, but the index has read on.
    is_indexed_whole = (
        isinstance(text, TextPrefix)
        and payload is not None
        and is_text(payload)
        and payload.size <= MAX_ANALYSED_BYTES
    )
    if not text or (isinstance(text, PartialText) and not is_indexed_whole):
        return None
    if scanned:
        return scanned.keys
    vector = vector_of(db, stored)
    return None if vector is None else set(vector.find(query.stems)[1])


def _stems_in_summary(stored: StoredRecord) -> Collection[int] | None:
    """Return the stems of an item's sketch, or None unless the sketch had room for all."""
    sketch = None if has_page(stored.record) else counted_sketch(body_of(stored.record))
    with suppress(BadSketch):
        if sketch is not None and len(stems := decode_sketch(sketch).classes) < MAX_STEMS:
            return stems.keys()
    return None


def _words_that_a_summary_may_hide(
    state: QueryState, stored: StoredRecord, item: Item, words: Sequence[str]
) -> set[str]:
    """Return the words that the text may have in a form that its sketch lacks, such as a compound."""
    cid = stored.record.id
    passage = state.peer_passages.get(cid)
    visible_text = normal_form(f"{item.title} {item.excerpt} {passage.text if passage else ''}")
    # The text may write `ISO27001` or `NullPointer` as two words.
    visible_text += " " + "".join(_WORD.findall(visible_text))
    prefixes = {word.word for word in asked_words(state.query.text) if word.is_beginning}
    corrected_words = {word for word, _ in state.peer_claims.get(cid, ())}
    # A sketch leaves out names such as IT, and has a Chinese character only together with its neighbour.
    unlisted_words = {word for word in words if stop_languages(word) or is_single_unspaced(word)}
    return {word for word in words if word in visible_text} | unlisted_words | prefixes | corrected_words
