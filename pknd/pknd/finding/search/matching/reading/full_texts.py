"""Rescoring of the best matches by their full texts, if stored locally (SPEC, Search, The text score).

The first score comes from an item's sketch, a compact list of its words. A sketch gives only a rough count of
a word, such as "three or four" or "five or more". The text gives the exact count, which decides the order of
the top results.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.recognised import recognition_kind_of
from pkn_protocol.search.believed import is_text
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.documents import full_text_scores, text_vector
from pkn_protocol.search.occurrences import Occurrences, find_occurrences
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.term_vector import TermVector
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.reading.texts import TextLoader
from pknd.formats.capture.syntax.markdown_stripping import markup_stripper
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.term_vectors import vector_of
from pknd.storage.store.records.lookup import StoredRecord

MAX_RESCORED_HITS = 20
"""Number of top matches to rescore.

On two test collections, rescoring 40 or 100 matches gave the same top ten results.
"""
MAX_TEXT_BYTES = 64 * 1024
"""Size of the largest text that is rescored before the index has read it, which takes a few milliseconds."""
MAX_ANALYSED_TEXT_BYTES = 512 * 1024
"""Maximum total size of the texts without a vector that a signal analyses, in some tens of milliseconds."""
MAX_SCANNED_STEMS = 8_000_000
"""Maximum total length of the vectors that a signal scans: a hundred books, in some tens of milliseconds."""


class ScannedText(NamedTuple):
    """What a text has of a query, and the roles of the query's stems in its names and folders."""

    found: Occurrences
    names: Mapping[int, int]

    @property
    def keys(self) -> set[int]:
        return {*self.found.counts, *self.names}


def rescore_by_full_texts(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    statistics: Statistics,
    *,
    text_of: TextLoader,
    doubted: Collection[AuthorId] = (),
    index: IndexReader | None = None,
    scanned: dict[Cid, ScannedText] | None = None,
) -> list[LocalHit]:
    """Rescore the top `hits` by their full texts instead of their summaries.

    `hits` must be sorted, the best first. `doubted` are the authors who published a false sketch (list of a
    text's words). Their items are not rescored. `scanned` gets the findings, for the later steps.
    """
    bytes_left = MAX_ANALYSED_TEXT_BYTES
    stems_left = MAX_SCANNED_STEMS
    vectors = dict[int, TermVector]()
    for position, hit in enumerate(hits[:MAX_RESCORED_HITS]):
        record = hit.stored.record
        item = body_of(record)
        size = item.payload.size if item.payload else 0
        if not size or has_page(record) or record.author in doubted or stems_left <= 0:
            continue
        vector = indexed_vector(db, hit.stored)
        if vector is None and size <= min(bytes_left, MAX_TEXT_BYTES):
            vector = _analyse_text(db, hit.stored, text_of)
            bytes_left -= size if vector else 0
        if vector is not None:
            stems_left -= vector.length
            vectors[position] = vector
    rescored_hits = list(hits)
    docs = [hits[position].stored.rowid for position in vectors]
    texts = scan_texts(index or IndexReader(db), docs, vectors.values(), query)
    if scanned is not None:
        ids = [hits[position].stored.record.id for position in vectors]
        scanned.update(zip(ids, texts, strict=True))
    for position, score in zip(vectors, full_text_scores(texts, query, statistics), strict=True):
        rescored_hits[position] = hits[position].with_score(score)
    return rescored_hits


def scan_texts(
    index: IndexReader, docs: Sequence[int], vectors: Iterable[TermVector], query: Query
) -> list[ScannedText]:
    """Scan the vector of each of the `docs`."""
    names = index.name_roles(query.stems, docs)
    return [
        ScannedText(found, names[doc])
        for doc, found in zip(docs, find_occurrences(vectors, query), strict=True)
    ]


def indexed_vector(db: sqlite3.Connection, stored: StoredRecord) -> TermVector | None:
    """Return an item's term vector from the index, unless the item is also found by words outside it.

    Those are the words of a bookmark's web page, and the typed pages of a scan whose file is not here.
    """
    record = stored.record
    may_have_typed_pages = recognition_kind_of(record) and body_of(record).sketch
    if has_page(record) or (may_have_typed_pages and not is_complete(db, stored.rowid)):
        return None
    return vector_of(db, stored)


def load_term_vector(db: sqlite3.Connection, stored: StoredRecord, text_of: TextLoader) -> TermVector | None:
    """Return a text's term vector from the index, or compute it if the text is stored but not yet indexed."""
    return indexed_vector(db, stored) or _analyse_text(db, stored, text_of)


def _analyse_text(db: sqlite3.Connection, stored: StoredRecord, text_of: TextLoader) -> TermVector | None:
    item = body_of(stored.record)
    if item.payload is None or not is_text(item.payload):
        return None
    text = text_of(db, stored)
    return None if text is None else text_vector(item, text, markup_stripper(item.payload.type))
