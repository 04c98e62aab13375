"""Exclusion of strangers' items from the word counts that search ranking uses (SPEC, Search).

Otherwise a stranger could make every word look frequent, and so change the ranking of other people's items.
Summaries whose texts are never supplied are excluded too, since anyone could use them in the same way.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterator
from dataclasses import field
from typing import TypeAlias, cast

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class
from pknd.storage.store.index.catalogue import Catalogue, Group
from pknd.storage.store.index.changes import changes
from pknd.storage.store.index.index import IndexReader, Totals, collection
from pknd.storage.store.rows import select_in

_Row: TypeAlias = tuple[int, int, int]
_MAX_CACHED_FREQUENCIES = 4096
MIN_NEAR_ITEMS = 50
"""Minimum number of items by people within the horizon. Fewer give poor statistics, so all items are used."""


@value_class
class LeftOut:
    """Documents that are excluded from ranking statistics, such as strangers' items.

    `docs[n]` is true if document n is excluded. `everything` and `public` give the count and mean length of
    all remaining documents and of the public ones. Each is None if too few remain, and then excludes nothing.
    """

    docs: NDArray[np.bool_]
    everything: Totals | None
    public: Totals | None
    _frequencies: dict[tuple[frozenset[int], bool], int] = field(default_factory=dict)

    def totals(self, *, public_only: bool) -> Totals | None:
        return self.public if public_only else self.everything

    def frequency(self, stems: frozenset[int], index: IndexReader, *, public_only: bool) -> int:
        """Count the documents that have any of `stems` and are not excluded from ranking statistics.

        The count is cached, because it reads all index entries of the stems.
        """
        known = self._frequencies.get((stems, public_only))
        if known is not None:
            return known
        docs = index.documents(stems, public_only=public_only)
        found = len(docs) - self.count(docs)
        if len(self._frequencies) < _MAX_CACHED_FREQUENCIES:
            self._frequencies[(stems, public_only)] = found
        return found

    def count(self, docs: NDArray[np.uint32]) -> int:
        """Count the document numbers in `docs` that are excluded from ranking statistics."""
        return int(self.docs[docs[docs < len(self.docs)]].sum())


class Strangers:
    """Thread-safe cache of the documents excluded from statistics, kept until people or documents change."""

    def __init__(self, catalogue: Catalogue | None = None) -> None:
        self._catalogue = catalogue or Catalogue()
        self._known: tuple[Collection[AuthorId], Collection[int], int, LeftOut | None] | None = None

    def left_out(
        self, db: sqlite3.Connection, near: Collection[AuthorId], withheld: Collection[int] = frozenset()
    ) -> LeftOut | None:
        """Find documents to exclude from ranking statistics: those by authors not in `near` (the horizon).

        Also exclude the `withheld` document numbers, whose text no peer supplies. Return None if there is
        nothing to exclude, or if too few documents would remain.
        """
        # Not by how many documents there are: an edit need not change that.
        now, known = changes(db), self._known
        if known is not None and known[0] is near and known[1] is withheld and known[2] == now:
            return known[3]
        found = _left_out(db, self._catalogue, near, withheld)
        self._known = near, withheld, now, found
        return found


def _left_out(
    db: sqlite3.Connection, catalogue: Catalogue, near: Collection[AuthorId], withheld: Collection[int]
) -> LeftOut | None:
    authors = db.execute("SELECT author FROM author_total").fetchall()
    if not withheld and all(author in near for (author,) in authors):
        return None

    def is_far(group: Group) -> bool:
        return group.author not in near and "/" not in (group.audience or "")

    # The catalogue reads only what has changed. Leads alone may have 50,000 documents.
    public = catalogue.subset(db, lambda group: is_far(group) and not group.scope)
    sealed = catalogue.subset(db, lambda group: bool(group.scope) and is_far(group))
    docs = public.mask | sealed.mask
    public_count, public_length, length = int(public.mask.sum()), public.length, public.length + sealed.length
    unseen = select_in(db, "SELECT doc, length, public FROM document WHERE doc IN", list(withheld))
    for doc, its_length, is_public in cast(Iterator[_Row], unseen):
        if not docs[doc]:
            docs[doc] = True
            length += its_length
            public_count += is_public
            public_length += is_public * its_length
    if not docs.any():
        return None
    everything = _others(collection(db, public_only=False), int(docs.sum()), length)
    public_rest = _others(collection(db, public_only=True), public_count, public_length)
    if max(everything.documents, public_rest.documents) < MIN_NEAR_ITEMS:
        return None
    return LeftOut(docs, _if_enough(everything), _if_enough(public_rest))


def _if_enough(others: Totals) -> Totals | None:
    return others if others.documents >= MIN_NEAR_ITEMS else None


def _others(whole: Totals, count: int, length: int) -> Totals:
    """Recompute the document count and mean length (`whole`) without `count` documents of a total length."""
    documents = whole.documents - count
    rest = round(whole.mean_length * whole.documents) - length
    return Totals(documents, rest / documents if documents else 1.0)
