"""Lookup of the ratings that affect an item's rank: those by people within the horizon (SPEC, Search)."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import TypeAlias, cast

from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.trust.colleagues import NO_COLLEAGUES, Colleagues
from pknd.storage.store.records.remarks import COUNTS
from pknd.storage.store.rows import select_in

_Given: TypeAlias = tuple[bytes, int]
"""Author and value of a rating."""
_Row: TypeAlias = tuple[bytes, bytes, int, int, int | None]
_MAX_RATINGS_PER_ITEM = 50
"""Number of ratings of one item that are always read directly. Strangers can add more. For such items, a
query reads in total as many ratings as the user has known people. That costs about as much as loading all
ratings by those people, which the query then does, once."""
_MAX_SCANNED_RATINGS = 2000
"""Maximum number of ratings that a query scans to learn which documents are rated."""


class Ratings:
    """Lookup of items' ratings, to rank the hits of one query. Use it within one database snapshot.

    `distances` gives the steps of trust from the user to each person, and `weights` how much each person's
    rating counts. `now` is in ms.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        distances: Mapping[AuthorId, int],
        weights: Mapping[AuthorId, float],
        now: int,
        colleagues: Colleagues = NO_COLLEAGUES,
    ) -> None:
        self._db = db
        self._weights = {**weights, **{author: 1.0 for author, far in distances.items() if far == 0}}
        self._colleagues = colleagues
        self._near = set(self._weights).union(*colleagues.values())
        self._when = {"now": now, "latest": now + MAX_AHEAD_MS}
        raters = db.execute("SELECT DISTINCT author FROM rating") if self._near else ()
        self._raters = [author for (author,) in raters if author in self._near]
        self.are_any = bool(self._raters)
        """Whether somebody within the horizon has rated anything."""
        self._left = len(self._near)
        self._by_near: Mapping[bytes, list[_Given]] | None = None
        self._rated: set[bytes] = set()
        self._listed: bool | None = None
        self._looked_at: Collection[int] = ()
        self._have: Collection[int] | None = None

    def of(self, record: Record) -> list[tuple[float, int]]:
        """Return (weight, value) of each rating of an item by a person within the horizon or in its circle.

        The author's own rating is left out.
        """
        if not self.are_any:
            return []
        members = self._colleagues.get(record.audience or "", ())
        return [
            (1.0 if author in members else self._weights[AuthorId(author)], value)
            for author, value in sorted(self._about(record.item_id))
            if author != record.author and (author in members or author in self._weights)
        ]

    def look_at(self, docs: Collection[int]) -> None:
        """Set the documents that will be checked for ratings next, so that one lookup covers them all."""
        self._looked_at, self._have = docs, None

    def may_have(self, doc: int) -> bool:
        """Tell whether a person within the horizon may have rated `doc`.

        Always True if there are too many ratings to scan.
        """
        if self._have is None:
            self._have = self._found_among(self._looked_at)
        return doc in self._have

    def _found_among(self, docs: Collection[int]) -> Collection[int]:
        if not self.are_any:
            return ()
        if self._listed is None:
            # Once for a query, whatever comes out.
            self._listed = self._list()
        if not self._listed:
            return frozenset(docs)
        rows = select_in(self._db, "SELECT rowid, item FROM record WHERE rowid IN", list(docs))
        return {cast(int, doc) for doc, item in rows if item in self._rated}

    def _list(self) -> bool:
        """Collect the ids of the rated items.

        Return False if there are more than `_MAX_SCANNED_RATINGS` ratings.
        """
        said = 0
        for author in self._raters:
            rows = self._db.execute(
                "SELECT item FROM rating WHERE author = ? LIMIT ?",
                (author, _MAX_SCANNED_RATINGS + 1 - said),
            ).fetchall()
            said += len(rows)
            if said > _MAX_SCANNED_RATINGS:
                return False
            self._rated.update(item for (item,) in rows)
        return True

    def _about(self, item: Cid) -> Iterable[_Given]:
        if self._by_near is not None:
            return self._by_near.get(item, ())
        most = max(_MAX_RATINGS_PER_ITEM, self._left)
        [said] = self._db.execute(
            "SELECT count(*) FROM (SELECT 1 FROM rating WHERE item = ? LIMIT ?)", (item, most + 1)
        ).fetchone()
        if said > most:
            return self._of_near().get(item, ())
        if said > _MAX_RATINGS_PER_ITEM:
            self._left -= said
        return self._db.execute(
            f"SELECT author, value FROM rating WHERE item = :item AND {COUNTS}",  # noqa: S608
            {"item": item, **self._when},
        ).fetchall()

    def _of_near(self) -> Mapping[bytes, list[_Given]]:
        if self._by_near is None:
            found: dict[bytes, list[_Given]] = defaultdict(list)
            rows = select_in(
                self._db,
                "SELECT item, author, value, time, expires FROM rating WHERE author IN",
                list(self._near),
            )
            for row in rows:
                item, author, value, time, expires = cast(_Row, row)
                if time <= self._when["latest"] and (expires is None or expires > self._when["now"]):
                    found[item].append((author, value))
            self._by_near = found
        return self._by_near
