"""The quota of named circles: floors for their largest authors, until there is room (SPEC, Trust)."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Mapping

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.trust.quotas import Quota, circle_cuts, circles_room
from pkn_protocol.values import value_class
from pknd.storage.store.records.floors import floors
from pknd.storage.store.records.retention import cut_records, database_bytes
from pknd.storage.store.settings import SPARE_AT_CUT

_GAIN_SHARE = 10
"""A floor is lifted when circles have gained this part of their room. Less would soon be cut again."""


@value_class
class CircleQuota:
    """`circles` has the authors of each; `own` the quotas that some have within the horizon as well."""

    circles: Collection[frozenset[AuthorId]]
    own: Mapping[AuthorId, Quota]
    max_disk: int

    def keep(self, db: sqlite3.Connection) -> None:
        """Raise floors until the records of all circles fit."""
        room = circles_room(self.max_disk)
        if self.circles and database_bytes(db) > room:
            cuts = circle_cuts(self.circles, self._charged(db), room)
            for author, size in cuts.items():
                cut_records(db, author, Quota(size + self._own(author)))
            self.note_cuts(db, cuts)

    def note_cuts(self, db: sqlite3.Connection, authors: Collection[AuthorId]) -> None:
        """Remember how much room there was when the floors of these authors rose."""
        if authors:
            spare = self._spare(db)
            for author in authors:
                SPARE_AT_CUT.of(author).put(db, spare)

    def liftable(self, db: sqlite3.Connection, authors: Collection[AuthorId]) -> list[AuthorId]:
        """Find those of some authors whose floor rose when there was clearly less room."""
        cut = {one: SPARE_AT_CUT.of(one).get(db) for one in floors(db) if one in authors}
        if not cut:
            return []
        spare = self._spare(db) - circles_room(self.max_disk) // _GAIN_SHARE
        return [one for one, before in cut.items() if before is None or before < spare]

    def lift(self, db: sqlite3.Connection, authors: Collection[AuthorId]) -> None:
        """Take away the floors that are `liftable`."""
        for author in self.liftable(db, authors):
            db.execute("DELETE FROM floor WHERE author = ?", (author,))
            SPARE_AT_CUT.of(author).remove(db)

    def _own(self, author: AuthorId) -> int:
        return self.own[author].bytes if author in self.own else 0

    def _charged(self, db: sqlite3.Connection) -> dict[AuthorId, int]:
        authors = frozenset[AuthorId]().union(*self.circles)
        rows = db.execute("SELECT author, sum(bytes) FROM period_sum WHERE period <> 0 GROUP BY author")
        return {one: max(0, size - self._own(one)) for one, size in rows if one in authors}

    def _spare(self, db: sqlite3.Connection) -> int:
        return circles_room(self.max_disk) - sum(self._charged(db).values())
