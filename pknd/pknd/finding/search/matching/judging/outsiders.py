"""Ranking of items by authors outside the user's network of trust (SPEC, Search, The final rank).

If a friend supplied such an item, the item is ranked by the user's trust in that friend. The items of all
other strangers, called passers-by, rank last.
"""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.search.documents import terms_of
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import Rank, Weights, rank_as_passer_by, rank_by_supplier
from pkn_protocol.values import value_class
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import StoredRecord, is_introduced, item_counts_by_author
from pknd.storage.store.records.quotas.supplied import copy_of


@value_class
class OutsiderRanker:
    """Ranker of the hits whose authors are outside the user's network of trust (the horizon)."""

    db: sqlite3.Connection
    view: PeopleView
    weights: Weights
    with_leads: bool = True
    """Whether an item by a lead (a friend of a friend or colleague) ranks as if it had been supplied.

    The supplier is then the friend or colleague who told the user of the lead. Only search queries turn this
    on.
    """

    def adjust_rank(self, rank: Rank, stored: StoredRecord, supplier: AuthorId | None = None) -> Rank:
        """Adjust a hit's rank if its author is outside the user's network of trust.

        `supplier` is the person whose computer has just sent the hit, if any.
        """
        record = stored.record
        view = self.view
        if record.author in view.search_distances or record.audience in view.circles:
            return rank
        if supplier not in view.search_distances and (copy := copy_of(self.db, record.item_id)):
            supplier = copy.supplier if copy.author == record.author else None
        if self.with_leads and supplier not in view.search_distances and not stored.scope:
            supplier = next(iter(view.leads.get(record.author, ())), None)
        if supplier is not None and supplier in view.search_distances:
            return self.rank_by_supplier(rank, supplier)
        is_known = record.author in view.known_people or is_introduced(self.db, stored.rowid)
        return rank if is_known else rank_as_passer_by(rank, self.weights)

    def has_supplier(self, author: AuthorId) -> bool:
        """Tell whether `adjust_rank` ranks every public item of this outsider by a supplier."""
        partner = next(iter(self.view.leads.get(author, ())), None)
        return self.with_leads and partner in self.view.search_distances

    def rank_by_supplier(self, rank: Rank, supplier: AuthorId) -> Rank:
        steps = self.view.search_distances[supplier]
        return rank_by_supplier(rank, steps, self.view.weights[supplier] if steps > 1 else 1.0, self.weights)

    def strangers(self) -> tuple[AuthorId, ...]:
        strangers = item_counts_by_author(self.db).keys() - self.view.known_people
        return tuple(strangers - self.view.leads.keys() if self.with_leads else strangers)


def has_all_words(record: Record, query: Query) -> bool:
    stems = terms_of(record).classes
    return all(not term.stems.isdisjoint(stems) for term in query.terms)
