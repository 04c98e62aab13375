"""Exclusion of strangers' items from the word counts that search ranking uses (SPEC, Search).

If these items counted, a stranger could make every word look frequent, and so change the ranking of other
people's items.

An item is also excluded if only its summary was published and its text is never supplied. Anyone could use
such summaries to distort the counts too.
"""

import sqlite3
from collections.abc import Callable, Collection, Iterator
from dataclasses import field
from functools import partial
from typing import cast

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class
from pknd.storage.store.index.catalogue import Catalogue, DocumentGroup
from pknd.storage.store.index.changes import index_change_count
from pknd.storage.store.index.index import IndexReader, IndexTotals, index_totals
from pknd.storage.store.rows import select_in

type _Row = tuple[int, int, int]
_MAX_CACHED_FREQUENCIES = 4096
MIN_NEAR_ITEMS = 50
"""Minimum number of items that must remain when strangers' items are excluded.

Fewer items give poor statistics, so nothing is excluded then.
"""


@value_class
class ExcludedDocuments:
    """Documents that are excluded from ranking statistics, such as strangers' items."""

    mask: NDArray[np.bool_]
    """For each document number, whether the document is excluded."""
    all_totals: IndexTotals | None
    """Count and mean length of the remaining documents.

    It is None if too few documents remain. The statistics over all documents then exclude nothing.
    """
    public_totals: IndexTotals | None
    """Count and mean length of the remaining public documents.

    It is None if too few of them remain. The statistics over public documents then exclude nothing.
    """
    _frequencies: dict[tuple[frozenset[int], bool], int] = field(default_factory=dict)

    def totals(self, *, public_only: bool) -> IndexTotals | None:
        return self.public_totals if public_only else self.all_totals

    def frequency(self, stems: frozenset[int], index: IndexReader, *, public_only: bool) -> int:
        """Count the documents that have any of `stems` and are not excluded from ranking statistics.

        The count is cached, because it reads all index entries of the stems.
        """
        cached = self._frequencies.get((stems, public_only))
        if cached is not None:
            return cached
        docs = index.documents_with_any(stems, public_only=public_only)
        count = len(docs) - self.count_excluded(docs)
        if len(self._frequencies) < _MAX_CACHED_FREQUENCIES:
            self._frequencies[(stems, public_only)] = count
        return count

    def count_excluded(self, docs: NDArray[np.uint32]) -> int:
        """Count the document numbers in `docs` that are excluded from ranking statistics."""
        return int(self.mask[docs[docs < len(self.mask)]].sum())


class ExclusionCache:
    """Thread-safe cache of the documents excluded from statistics, kept until people or documents change."""

    def __init__(self, catalogue: Catalogue | None = None) -> None:
        self._catalogue = catalogue or Catalogue()
        self._cached_inputs_and_result: (
            tuple[Collection[AuthorId], Collection[int], int, ExcludedDocuments | None] | None
        ) = None

    def find_excluded(
        self, db: sqlite3.Connection, near: Collection[AuthorId], undelivered: Collection[int] = frozenset()
    ) -> ExcludedDocuments | None:
        """Find the documents to exclude from ranking statistics.

        `near` are the people in the user's network of trust. Documents by all other authors are excluded. So
        are the document numbers in `undelivered`, whose text no peer supplies.

        Return None if there is nothing to exclude, or if too few documents would remain.
        """
        # Compare the change counter, not the number of documents, which an edit need not change.
        change_count = index_change_count(db)
        cached = self._cached_inputs_and_result
        if (
            cached is not None
            and cached[0] is near
            and cached[1] is undelivered
            and cached[2] == change_count
        ):
            return cached[3]
        excluded = compute_excluded(db, self._catalogue, near, undelivered, partial(index_totals, db))
        self._cached_inputs_and_result = near, undelivered, change_count, excluded
        return excluded


def compute_excluded(
    db: sqlite3.Connection,
    catalogue: Catalogue,
    near: Collection[AuthorId],
    undelivered: Collection[int],
    totals: Callable[..., IndexTotals],
) -> ExcludedDocuments | None:
    authors = db.execute("SELECT author FROM author_total").fetchall()
    if not undelivered and all(author in near for (author,) in authors):
        return None

    def is_from_stranger(group: DocumentGroup) -> bool:
        return group.author not in near and "/" not in (group.audience or "")

    # The catalogue reads only what has changed. Leads alone may have 50,000 documents.
    public = catalogue.readable_subset(db, lambda group: is_from_stranger(group) and not group.scope)
    sealed = catalogue.readable_subset(db, lambda group: bool(group.scope) and is_from_stranger(group))
    mask = public.mask | sealed.mask
    public_count = int(public.mask.sum())
    public_length = public.length
    length = public.length + sealed.length
    undelivered_rows = select_in(
        db, "SELECT doc, length, public FROM document WHERE doc IN", list(undelivered)
    )
    for doc, doc_length, is_public in cast(Iterator[_Row], undelivered_rows):
        if not mask[doc]:
            mask[doc] = True
            length += doc_length
            public_count += is_public
            public_length += is_public * doc_length
    if not mask.any():
        return None
    all_totals = _subtract_totals(totals(public_only=False), int(mask.sum()), length)
    public_totals = _subtract_totals(totals(public_only=True), public_count, public_length)
    if max(all_totals.documents, public_totals.documents) < MIN_NEAR_ITEMS:
        return None
    return ExcludedDocuments(
        mask, _totals_if_enough_documents(all_totals), _totals_if_enough_documents(public_totals)
    )


def _totals_if_enough_documents(totals: IndexTotals) -> IndexTotals | None:
    return totals if totals.documents >= MIN_NEAR_ITEMS else None


def _subtract_totals(totals: IndexTotals, count: int, length: int) -> IndexTotals:
    """Recompute the document count and mean length in `totals`, with some documents taken out.

    `count` is the number of documents taken out, and `length` is their total length.
    """
    documents = totals.documents - count
    remaining_length = round(totals.mean_length * totals.documents) - length
    return IndexTotals(documents, remaining_length / documents if documents else 1.0)
