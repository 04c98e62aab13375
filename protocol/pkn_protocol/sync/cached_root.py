"""Cache of a connection's root: the hash over all the rows that the connection compares (SPEC, Sync).

The cache is updated without reading the store. Most authors are called "even", which means that their rows
are compared exactly as stored. A change to such a row costs one subtraction and one addition.

An author is "odd" if some stored records are left out of the comparison: records that are below a floor,
expired, dated in the future or refused. Each odd author has a separate root, which is read again whenever one
of that author's rows changes.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from pkn_protocol.reconciliation.rows import ConnectionRoot, Key, RowSum, root_of
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.sync.facts import RowChange, RowsQuery, RowsRead
from pkn_protocol.values import value_class

MAX_BUFFERED_CHANGES = 10_000
"""Limit on the row changes that are buffered during a read. With more changes, all rows are read again."""


class CachedRoot:
    """The cached root hash of a connection. The cache is empty until the first `read`.

    Row changes must be passed to `change` in the order of their version numbers.
    """

    def __init__(self) -> None:
        self._total_root: ConnectionRoot | None = None
        self._separate_roots_by_author: dict[AuthorId, ConnectionRoot] = {}
        self._stale_authors: set[AuthorId] = set()
        self._version = 0
        self._full_query: RowsQuery | None = None
        self._pending_query: RowsQuery | None = None
        self._buffered_changes: list[tuple[Sequence[RowChange], int]] = []
        self._buffered_count = 0

    def at(self, instant: int) -> ConnectionRoot | None:
        """Return the root for a comparison as of `instant`, or None if the store must be read first.

        Later changes modify the returned root, so take its digest at once.
        """
        if self._total_root is None or self._total_root.at != instant or self._stale_authors:
            return None
        return self._total_root

    def forget(self) -> None:
        """Discard the root and any read in progress."""
        self._total_root = None
        self._separate_roots_by_author = {}
        self._stale_authors = set()
        self._pending_query = None
        self._buffered_changes = []
        self._buffered_count = 0

    def ask(self, everything: RowsQuery) -> RowsQuery:
        """Begin a store read, and return the query for the rows that the cache lacks.

        `everything` is the query for all rows that the connection compares.
        """
        query = everything
        if self._total_root is not None and self._total_root.at == everything.at:
            stale_authors = {
                author: everything.authors[author]
                for author in self._stale_authors
                if author in everything.authors
            }
            query = replace(everything, authors=stale_authors)
        else:
            self.forget()
            self._full_query = everything
        self._pending_query = query
        self._buffered_changes = []
        self._buffered_count = 0
        return query

    def read(self, query: RowsQuery, roots: RootsRead) -> ConnectionRoot | None:
        """Update the cache with the result of the store read that `ask` began.

        Return the root over all rows, or None if a further read is needed. After a read of all rows, the root
        is returned even if it cannot be cached. That happens if the store's version is unknown, or if too
        many rows changed meanwhile.
        """
        if query is not self._pending_query:
            return None
        buffered_changes = self._buffered_changes
        can_cache = roots.version is not None and self._buffered_count <= MAX_BUFFERED_CHANGES
        self._pending_query = None
        self._buffered_changes = []
        self._buffered_count = 0
        if self._total_root is None:
            total_root = ConnectionRoot(query.at)
            for part in (roots.even, *roots.odd.values()):
                total_root.add(part)
            if can_cache:
                root = ConnectionRoot(total_root.at)
                root.add(total_root)
                self._total_root, self._version, self._separate_roots_by_author = (
                    root,
                    roots.version or 0,
                    dict(roots.odd),
                )
                for changes, version in buffered_changes:
                    self.change(changes, version)
            else:
                self.forget()
            return total_root
        if not can_cache:
            self.forget()
            return None
        for author, root in roots.odd.items():
            self._separate_roots_by_author[author] = root
            self._total_root.add(root)
        self._stale_authors -= query.authors.keys()
        for changes, version in buffered_changes:
            if version > (roots.version or 0):
                self._invalidate_authors(
                    [
                        change.name.author
                        for change in changes
                        if change.name.author in self._separate_roots_by_author
                    ]
                )
        return self.at(query.at)

    def change(self, changes: Sequence[RowChange], version: int) -> None:
        """Apply the row changes that concern this connection."""
        if self._pending_query is not None and self._buffered_count <= MAX_BUFFERED_CHANGES:
            self._buffered_changes.append((changes, version))
            self._buffered_count += len(changes)
        full_query = self._full_query
        if self._total_root is None or full_query is None or version <= self._version:
            return
        self._version = version
        for change in changes:
            scope, author, period = change.name
            if author not in full_query.authors or author in self._stale_authors:
                continue
            if not full_query.covers(scope, author) or full_query.leaves_out(*change.name):
                continue
            if author in self._separate_roots_by_author:
                self._invalidate_authors([author])
            elif change.even:
                self._total_root.replace_row(
                    (scope, full_query.pair.hash(author), period), change.old, change.new
                )
            else:
                # The author's other rows cannot be subtracted from the common root without a read.
                self.forget()
                return

    def _invalidate_authors(self, authors: Collection[AuthorId]) -> None:
        for author in authors:
            root = self._separate_roots_by_author.pop(author, None)
            if root is not None and self._total_root is not None:
                self._total_root.take(root)
                self._stale_authors.add(author)


@value_class
class RootsRead:
    """The root hashes that were computed from one store read."""

    even: ConnectionRoot
    """The joint root of all authors whose rows are compared exactly as stored."""
    odd: Mapping[AuthorId, ConnectionRoot]
    """A separate root for each of the other authors."""
    version: int | None


def roots_read(query: RowsQuery, answer: RowsRead, *, whole: bool) -> RootsRead:
    """Compute the roots from the rows that were read, in up to 0.1 s for 10,000 authors.

    `whole` means that all rows were read.
    """
    if whole:
        odd_authors = {author for author, floor in query.authors.items() if floor is not None} | answer.uneven
        odd_authors |= {name.author for name in query.refused}
        odd_authors &= query.authors.keys()
    else:
        odd_authors = set(query.authors)
    pooled_rows: dict[Key, RowSum] = {}
    separate_rows_by_author: dict[AuthorId, dict[Key, RowSum]] = {author: {} for author in odd_authors}
    separate_author_by_hash = {query.pair.hash(author): author for author in odd_authors}
    for key, row in answer.table.items():
        author = separate_author_by_hash.get(key[1])
        (pooled_rows if author is None else separate_rows_by_author[author])[key] = row
    roots = {author: root_of(rows, query.at) for author, rows in separate_rows_by_author.items()}
    return RootsRead(root_of(pooled_rows, query.at), roots, answer.version)
