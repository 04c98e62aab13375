"""A connection's root, updated without reading the store (SPEC, Sync).

Most authors are even. Their rows are compared as stored, so a change is one subtraction and one addition. Odd
authors have a floor, or expired, future or refused records. Each has a separate root, which is read again
when one of its rows changes.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from pkn_protocol.aliases import add_aliases
from pkn_protocol.reconciliation.rows import ConnectionRoot, Key, RowSum, root_of
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.sync.facts import RowChange, RowsQuery, RowsRead
from pkn_protocol.values import value_class

MAX_BUFFERED_CHANGES = 10_000
"""Most row changes buffered during a read. More cause a full reread."""


class KeptRoot:
    """A cached root, empty until the first `read`. Changes must arrive in version order."""

    def __init__(self) -> None:
        self._whole: ConnectionRoot | None = None
        self._odd: dict[AuthorId, ConnectionRoot] = {}
        self._spoilt: set[AuthorId] = set()
        self._version = 0
        self._everything: RowsQuery | None = None
        self._asked: RowsQuery | None = None
        self._late: list[tuple[Sequence[RowChange], int]] = []
        self._late_count = 0

    def at(self, instant: int) -> ConnectionRoot | None:
        """Return the root at an instant, or None if it needs a read. Take its digest at once."""
        if self._whole is None or self._whole.at != instant or self._spoilt:
            return None
        return self._whole

    def forget(self) -> None:
        """Discard the root and any read in progress."""
        self._whole, self._odd, self._spoilt = None, {}, set()
        self._asked, self._late, self._late_count = None, [], 0

    def ask(self, everything: RowsQuery) -> RowsQuery:
        """Return the part of `everything` that must be read to know the root."""
        query = everything
        if self._whole is not None and self._whole.at == everything.at:
            spoilt = {a: everything.authors[a] for a in self._spoilt if a in everything.authors}
            query = replace(everything, authors=spoilt)
        else:
            self.forget()
            self._everything = everything
        self._asked, self._late, self._late_count = query, [], 0
        return query

    def read(self, query: RowsQuery, roots: RootsRead) -> ConnectionRoot | None:
        """Apply a read. Return the root over all rows, or None if it is still incomplete.

        A full read is returned even if an unknown version or too many changes prevent caching it.
        """
        if query is not self._asked:
            return None
        late, kept = self._late, roots.version is not None and self._late_count <= MAX_BUFFERED_CHANGES
        self._asked, self._late, self._late_count = None, [], 0
        if self._whole is None:
            whole = ConnectionRoot(query.at)
            for part in (roots.even, *roots.odd.values()):
                whole.add(part)
            if kept:
                root = ConnectionRoot(whole.at)
                root.add(whole)
                self._whole, self._version, self._odd = root, roots.version or 0, dict(roots.odd)
                for changes, version in late:
                    self.change(changes, version)
            else:
                self.forget()
            return whole
        if not kept:
            self.forget()
            return None
        for author, root in roots.odd.items():
            self._odd[author] = root
            self._whole.add(root)
        self._spoilt -= query.authors.keys()
        for changes, version in late:
            if version > (roots.version or 0):
                self._spoil([change.name.author for change in changes if change.name.author in self._odd])
        return self.at(query.at)

    def change(self, changes: Sequence[RowChange], version: int) -> None:
        """Apply the row changes that concern this connection."""
        if self._asked is not None and self._late_count <= MAX_BUFFERED_CHANGES:
            self._late.append((changes, version))
            self._late_count += len(changes)
        compared = self._everything
        if self._whole is None or compared is None or version <= self._version:
            return
        self._version = version
        for change in changes:
            scope, author, period = change.name
            if author not in compared.authors or author in self._spoilt:
                continue
            if not compared.covers(scope, author):
                continue
            if author in self._odd:
                self._spoil([author])
            elif change.even:
                self._whole.replace_row((scope, compared.pair.hash(author), period), change.old, change.new)
            else:
                # The author's other rows cannot be subtracted from the common root without a read.
                self.forget()
                return

    def _spoil(self, authors: Collection[AuthorId]) -> None:
        for author in authors:
            root = self._odd.pop(author, None)
            if root is not None and self._whole is not None:
                self._whole.take(root)
                self._spoilt.add(author)


@value_class
class RootsRead:
    """The common root and the odd authors' roots, computed from a read."""

    even: ConnectionRoot
    odd: Mapping[AuthorId, ConnectionRoot]
    version: int | None


def roots_read(query: RowsQuery, answer: RowsRead, *, whole: bool) -> RootsRead:
    """Compute roots, in up to 0.1 s for 10,000 authors. `whole` means that all rows were read."""
    if whole:
        odd = {a for a, floor in query.authors.items() if floor is not None} | answer.uneven
        odd |= {name.author for name in query.refused}
        odd &= query.authors.keys()
    else:
        odd = set(query.authors)
    even: dict[Key, RowSum] = {}
    parts: dict[AuthorId, dict[Key, RowSum]] = {author: {} for author in odd}
    hashes = {query.pair.hash(author): author for author in odd}
    for key, row in answer.table.items():
        author = hashes.get(key[1])
        (even if author is None else parts[author])[key] = row
    roots = {author: root_of(rows, query.at) for author, rows in parts.items()}
    return RootsRead(root_of(even, query.at), roots, answer.version)


add_aliases(globals())
