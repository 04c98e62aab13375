"""Indexing and scoring of comments.

Their postings are separate from those of items, so they affect neither word statistics nor answers to peers.
Triggers note new and deleted comments (migration 10).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.number_sets import are_among
from pkn_protocol.search.query import Query, stop_languages
from pkn_protocol.search.scoring import K1, Statistics, norm_of
from pkn_protocol.text.sketch import LENGTH_CODES, length_of_code
from pkn_protocol.values import value_class
from pknd.storage.store.index import recent
from pknd.storage.store.index.index import IndexReader, drop_stale
from pknd.storage.store.index.postings import (
    Codes,
    IndexedTerms,
    Words,
    documents_of,
    postings_of_comments,
    said_of,
)


def add_comments(db: sqlite3.Connection, comments: Sequence[IndexedTerms]) -> None:
    """Make comments findable by their stems, in the caller's transaction; `doc` is the record's row."""
    if comments:
        drop_stale(db, [one.doc for one in comments])
        recent.put(db, postings_of_comments(comments))


@value_class
class CommentScore:
    """A comment's score. It is `whole` if it has all query words except stop words."""

    score: float
    whole: bool


def matching_comments(index: IndexReader, query: Query, statistics: Statistics) -> dict[int, CommentScore]:
    """Score the matching comments, by row. The caller checks the word order of phrases.

    Each word counts once. A comment counts as at least of mean length, so that brevity gives it no lead over
    items.
    """
    if not index.has_comments():
        return {}
    index.look_up(map(said_of, query.stems))
    found = [_having(index, term.stems) for term in query.terms]
    if not any(len(docs) for docs, _ in found):
        return {}
    docs, first, places = np.unique(
        np.concatenate([docs for docs, _ in found]), return_index=True, return_inverse=True
    )
    codes = np.concatenate([codes for _, codes in found])[first]
    sizes = [len(docs) for docs, _ in found]
    telling = [not stop_languages(term.word) for term in query.terms]
    scores = np.bincount(places, np.repeat(statistics.weights(), sizes), len(docs))
    had = np.bincount(places, np.repeat(telling, sizes), len(docs))
    lengths = [max(length_of_code(code), round(statistics.mean_length)) for code in range(LENGTH_CODES)]
    gains = np.array([(K1 + 1) / (1 + norm_of(length, statistics.mean_length)) for length in lengths])
    kept = _kept(index, query, docs)
    return {
        doc: CommentScore(score, whole)
        for doc, score, whole in zip(
            docs[kept].tolist(),
            (scores * gains[codes])[kept].tolist(),
            (had == sum(telling))[kept].tolist(),
            strict=True,
        )
    }


def _kept(index: IndexReader, query: Query, docs: Words) -> NDArray[np.bool_]:
    """Mark the comments that still exist, have all phrase words and no excluded one."""
    kept = ~are_among(docs, np.array(sorted(index.forgotten), np.uint32))
    for term in query.excluded:
        kept &= ~are_among(docs, _having(index, term.stems)[0])
    for term in query.quoted:
        # Stop words are in the index for some languages only.
        if not stop_languages(term.word):
            kept &= are_among(docs, _having(index, term.stems)[0])
    return kept


def have_comments(index: IndexReader, stems: frozenset[int]) -> bool:
    """Tell whether any comment has one of the stems."""
    return len(_having(index, stems)[0]) > 0


def _having(index: IndexReader, stems: frozenset[int]) -> tuple[Words, Codes]:
    """Return the comments with any of the stems, and their length codes."""
    parts = [part for stem in stems for part in index.list_of(said_of(stem)).comments()]
    if not parts:
        return np.zeros(0, np.uint32), np.zeros(0, np.uint8)
    entries = np.concatenate([entries for entries, _ in parts])
    codes = np.concatenate([codes for _, codes in parts])
    docs, first = np.unique(documents_of(entries), return_index=True)
    return docs, codes[first]
