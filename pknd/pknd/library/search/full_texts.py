"""Rescoring of the best matches by their full texts, if stored locally (SPEC, Search, The text score).

A sketch gives only a rough count of a word, such as "three or four" or "five or more". The text gives the
exact count, which decides the order of the top results.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import is_text
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.documents import full_text_score, text_vector
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.term_vector import TermVector
from pknd.library.search.local import LocalHit
from pknd.library.search.texts import TextOf
from pknd.storage.store.index.term_vectors import vector_of
from pknd.storage.store.records.lookup import Held

MOST_READ = 20
"""Number of top matches to rescore. On two test collections, 40 and 100 gave the same top ten."""
MOST_TEXT_BYTES = 64 * 1024
"""Size of the largest text that is rescored. Reading it takes a few milliseconds."""
MOST_BYTES = 512 * 1024
"""Maximum total size of the rescored texts. Reading them takes some tens of milliseconds."""


def scored_by_texts(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    statistics: Statistics,
    *,
    text_of: TextOf,
    doubted: Collection[AuthorId] = (),
) -> list[LocalHit]:
    """Rescore the top `hits` by their full texts instead of their summaries. `hits` must be best first.

    `doubted` are authors caught publishing a false sketch. Their items are not rescored.
    """
    left = MOST_BYTES
    found = []
    for place, hit in enumerate(hits):
        item = hit.held.record.body
        if place >= MOST_READ or not isinstance(item, Item) or hit.held.record.author in doubted:
            found.append(hit)
            continue
        # The note of a bookmark is only a part of what it is found by.
        size = 0 if item.payload is None or has_page(hit.held.record) else item.payload.size
        vector = vector_here(db, hit.held, item, text_of) if 0 < size <= min(left, MOST_TEXT_BYTES) else None
        if vector is None:
            found.append(hit)
            continue
        left -= size
        score = full_text_score(item, vector, query, statistics)
        found.append(LocalHit(hit.held, score, hit.passage, hit.confirmed, hit.rank.with_text(score)))
    return found


def vector_here(db: sqlite3.Connection, held: Held, item: Item, text_of: TextOf) -> TermVector | None:
    """Return a text's term vector from the index, or compute it if the text is stored but not yet indexed."""
    if item.payload is None or not is_text(item.payload):
        return None
    vector = vector_of(db, held)
    if vector is None and (text := text_of(db, held)) is not None:
        return text_vector(item, text)
    return vector
