"""The disk quota of leads, enforced by raising the largest leads' floors (SPEC, Leads, The quota)."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.trust.leads import HEADROOM_DIVISOR, lead_size_limits
from pkn_protocol.trust.quotas import Quota
from pkn_protocol.values import value_class
from pknd.storage.store.records.retention import trim_to_quota
from pknd.storage.store.records.sums import quota_usage_of
from pknd.storage.store.social.leads import lead_lists, leads_left_out_by_quota


@value_class
class LeadQuota:
    """The disk quota of `room` bytes that all `leads` share.

    `lists` has the authors that each partner named. The `leads` are among them.
    """

    lists: Collection[frozenset[AuthorId]] = ()
    leads: Collection[AuthorId] = ()
    room: int = 0

    def enforce(self, db: sqlite3.Connection) -> bool:
        """Cut leads' records until they fit. Return whether a lead now has to be left out entirely."""
        # These totals include texts, but are far quicker to read than the sums.
        totals = db.execute("SELECT author, bytes FROM author_total")
        if sum(size for author, size in totals if author in self.leads) <= self.room:
            return False
        sizes = self._bytes_by_lead(db)
        cuts = lead_size_limits(self.lists, sizes, self.room)
        left_out = set()
        for author, allowed_bytes in cuts.items():
            standing_bytes = sizes[author] - quota_usage_of(db, author).bytes
            if standing_bytes > allowed_bytes:
                left_out.add(author)
            else:
                trim_to_quota(db, author, Quota(allowed_bytes - standing_bytes))
        self.record_cuts(db, cuts, left_out)
        return bool(left_out)

    def record_cuts(
        self, db: sqlite3.Connection, authors: Collection[AuthorId], left_out: Collection[AuthorId] = ()
    ) -> None:
        """Remember how much room there was when these leads were cut."""
        if authors:
            sizes = self._bytes_by_lead(db)
            spare = self.room - sum(size for author, size in sizes.items() if author not in left_out)
            rows = [(author, spare, author in left_out) for author in authors]
            db.executemany("REPLACE INTO lead_cut (author, spare, is_left_out) VALUES (?, ?, ?)", rows)

    def liftable_authors(self, db: sqlite3.Connection) -> list[AuthorId]:
        """Find the authors who were cut when there was clearly less room, or who are no longer leads."""
        cuts = db.execute("SELECT author, spare, is_left_out FROM lead_cut").fetchall()
        if not cuts:
            return []
        spare = self.room - sum(self._bytes_by_lead(db).values()) - self.room // HEADROOM_DIVISOR
        # Authors who were left out are not in `leads`, although a list may still name them.
        listed_authors = {author for lead_list in lead_lists(db) for author in lead_list.authors}
        return [
            author
            for author, spare_at_cut, is_left_out in cuts
            if spare_at_cut < spare or author not in (listed_authors if is_left_out else self.leads)
        ]

    def _bytes_by_lead(self, db: sqlite3.Connection) -> dict[AuthorId, int]:
        # A batch may run before `leads` is updated to omit the authors who were left out.
        left_out = leads_left_out_by_quota(db)
        rows = db.execute("SELECT author, sum(bytes) FROM period_sum WHERE scope = x'' GROUP BY author")
        return {author: size for author, size in rows if author in self.leads and author not in left_out}


def lift_cuts(db: sqlite3.Connection, authors: Iterable[AuthorId]) -> None:
    """Remove these authors' floors, so that all their records are wanted again.

    Another quota may cut them again.
    """
    for author in authors:
        db.execute("DELETE FROM floor WHERE author = ?", (author,))
        db.execute("DELETE FROM lead_cut WHERE author = ?", (author,))
