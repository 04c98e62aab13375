"""The author and audience of each document, in memory, for restricting the index to a reader."""

from __future__ import annotations

import sqlite3
import threading
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.search.bookmarks import page_words
from pkn_protocol.search.documents import terms_of
from pkn_protocol.search.names import title_index_keys
from pknd.storage.store.index.postings import IndexedTerms, Words, joined, postings_of
from pknd.storage.store.index.restricted import StandIns, Subset
from pknd.storage.store.records.lookup import decoded
from pknd.storage.store.sources.web_pages import saved_page

_ROWS = (
    "SELECT doc, length, iif(has_page_sketch AND audience IS NOT 'private', block, NULL),"
    " author, audience, scope, document.lang"
    " FROM document CROSS JOIN record ON record.rowid = doc"
)
_CHANGED = "SELECT doc FROM document_change WHERE seq > ?"
_KEPT = 3
"""Another thread may read an older snapshot, in which a row number means another record."""


class Group(NamedTuple):
    """The facts that some documents have in common."""

    author: AuthorId
    audience: str | None
    scope: bytes
    lang: str


class _CatalogueSnapshot(NamedTuple):
    """The groups, numbered from 1, and each document's group and length after the change `seq`."""

    seq: int
    groups: dict[Group, int]
    numbers: Words
    lengths: Words
    stand_ins: StandIns


class Catalogue:
    """Thread-safe list of all documents. After its first use it reads only those that have changed."""

    def __init__(self) -> None:
        self._snapshots = deque[_CatalogueSnapshot](maxlen=_KEPT)
        self._lock = threading.Lock()

    def subset(self, db: sqlite3.Connection, is_readable: Callable[[Group], bool]) -> Subset:
        _, groups, numbers, lengths, stand_ins = self._current(db)
        counts = np.bincount(numbers, minlength=len(groups) + 1).tolist()
        readable = {
            number: group for group, number in groups.items() if counts[number] and is_readable(group)
        }
        chosen = np.zeros(len(counts), np.bool_)
        chosen[[*readable]] = True
        mask = chosen.take(numbers)
        return Subset(
            mask, int((lengths * mask).sum()), {group.lang for group in readable.values()}, stand_ins
        )

    def _current(self, db: sqlite3.Connection) -> _CatalogueSnapshot:
        first, last = db.execute(
            "SELECT coalesce((SELECT min(seq) FROM document_change), 1), coalesce(max(seq), 0)"
            " FROM document_change"
        ).fetchone()
        with self._lock:
            usable = (snapshot for snapshot in self._snapshots if first - 1 <= snapshot.seq <= last)
            found = max(usable, key=lambda snapshot: snapshot.seq, default=None)
            if found is None or found.seq < last:
                self._snapshots.append(found := _read(db, last, found))
        return found


def _read(db: sqlite3.Connection, seq: int, earlier: _CatalogueSnapshot | None) -> _CatalogueSnapshot:
    [size] = db.execute("SELECT coalesce(max(doc), 0) + 2 FROM document").fetchone()
    groups, numbers, lengths = dict[Group, int](), np.zeros(size, np.uint32), np.zeros(size, np.uint32)
    docs, postings = earlier.stand_ins if earlier else StandIns()
    if earlier is None:
        rows = db.execute(_ROWS)
    else:
        groups, kept = dict(earlier.groups), min(size, len(earlier.numbers))
        numbers[:kept], lengths[:kept] = earlier.numbers[:kept], earlier.lengths[:kept]
        changed = [doc for (doc,) in db.execute(_CHANGED, (earlier.seq,))]
        numbers[[doc for doc in changed if doc < size]] = 0
        if gone := docs.intersection(changed):
            docs, postings = docs - gone, postings.where(~np.isin(postings.docs, [*gone]))
        rows = db.execute(f"{_ROWS} WHERE doc IN ({_CHANGED})", (earlier.seq,))
    new = []
    for doc, length, bookmark, *facts in rows:
        numbers[doc], lengths[doc] = groups.setdefault(Group(*facts), len(groups) + 1), length
        # The index has all words of a saved web page, which only the user may read.
        if bookmark and saved_page(db, record := decoded(bookmark)):
            terms = terms_of(record, page=page_words(record))
            names, lengths[doc] = title_index_keys(body_of(record)) | terms.names, terms.length
            new.append(IndexedTerms(doc, terms.classes, terms.length, record.audience is None, names))
    if new:
        docs, postings = docs.union(terms.doc for terms in new), joined([postings, postings_of(new)])
    return _CatalogueSnapshot(seq, groups, numbers, lengths, StandIns(docs, postings))
