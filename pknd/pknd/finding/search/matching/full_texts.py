"""Rescoring of the best matches by their full texts, if stored locally (SPEC, Search, The text score).

The first score comes from an item's sketch, a compact list of its words. A sketch gives only a rough count of
a word, such as "three or four" or "five or more". The text gives the exact count, which decides the order of
the top results.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import is_text
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.documents import full_text_scores, text_vector
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.term_vector import TermVector
from pknd.finding.search.matching.local import LocalHit
from pknd.finding.search.matching.texts import TextLoader
from pknd.formats.capture.syntax.markdown_stripping import markup_stripper
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.term_vectors import vector_of
from pknd.storage.store.records.lookup import StoredRecord

MAX_RESCORED_HITS = 20
"""Number of top matches to rescore.

On two test collections, rescoring 40 or 100 matches gave the same top ten results.
"""
MAX_TEXT_BYTES = 64 * 1024
"""Size of the largest text that is rescored. Reading it takes a few milliseconds."""
MAX_TOTAL_RESCORED_BYTES = 512 * 1024
"""Maximum total size of the rescored texts. Reading them takes some tens of milliseconds."""


def rescore_by_full_texts(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    statistics: Statistics,
    *,
    text_of: TextLoader,
    doubted: Collection[AuthorId] = (),
    index: IndexReader | None = None,
) -> list[LocalHit]:
    """Rescore the top `hits` by their full texts instead of their summaries.

    `hits` must be sorted, the best first. `doubted` are the authors who published a false sketch (list of a
    text's words). Their items are not rescored.
    """
    bytes_left = MAX_TOTAL_RESCORED_BYTES
    vectors = dict[int, TermVector]()
    for position, hit in enumerate(hits[:MAX_RESCORED_HITS]):
        record = hit.stored.record
        item = body_of(hit.stored.record)
        # Skip bookmarks, since they are also found by the words of their web page.
        size = (
            0 if item.payload is None or has_page(record) or record.author in doubted else item.payload.size
        )
        if 0 < size <= min(bytes_left, MAX_TEXT_BYTES) and (
            vector := load_term_vector(db, hit.stored, item, text_of)
        ):
            bytes_left -= size
            vectors[position] = vector
    rescored_hits = list(hits)
    names = (index or IndexReader(db)).name_roles(
        query.stems, [hits[position].stored.rowid for position in vectors]
    )
    texts = [(vector, names[hits[position].stored.rowid]) for position, vector in vectors.items()]
    for position, score in zip(vectors, full_text_scores(texts, query, statistics), strict=True):
        rescored_hits[position] = hits[position].with_score(score)
    return rescored_hits


def load_term_vector(
    db: sqlite3.Connection, stored: StoredRecord, item: Item, text_of: TextLoader
) -> TermVector | None:
    """Return a text's term vector from the index, or compute it if the text is stored but not yet indexed."""
    if item.payload is None or not is_text(item.payload):
        return None
    vector = vector_of(db, stored)
    if vector is None and (text := text_of(db, stored)) is not None:
        return text_vector(item, text, markup_stripper(item.payload.type))
    return vector
