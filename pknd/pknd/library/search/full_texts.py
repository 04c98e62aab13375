"""The best matches scored again by their whole texts, where these are here (SPEC, Search, The text score).

A sketch says of a word that it occurs three or four times, or five and more; the text says how often. Among
the first results that decides.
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
"""Of the matches so many are read: on two collections forty and a hundred gave the same first ten."""
MOST_TEXT_BYTES = 64 * 1024
"""Reading so much takes a few milliseconds."""
MOST_BYTES = 512 * 1024
"""Of all texts together: some tens of milliseconds."""


def scored_by_texts(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    statistics: Statistics,
    *,
    text_of: TextOf,
    doubted: Collection[AuthorId] = (),
) -> list[LocalHit]:
    """The same hits, the first ones with the scores of their texts; `hits` are best first.

    Authors whose sketches are not believed (`doubted`) are scored by titles and tags as before.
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
    """Take a text's term vector from the index, or make it if the text has only just come."""
    if item.payload is None or not is_text(item.payload):
        return None
    vector = vector_of(db, held)
    if vector is None and (text := text_of(db, held)) is not None:
        return text_vector(item, text)
    return vector
