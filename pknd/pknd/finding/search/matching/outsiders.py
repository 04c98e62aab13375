"""Ranking of items by authors beyond the horizon (SPEC, Search, The final rank).

An item that a friend supplied ranks by that friend. Other strangers rank last, as passers-by.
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
from pknd.storage.store.records.supplied import copy_of


@value_class
class OutsiderRanker:
    """Adjuster of the ranks of hits whose authors are beyond the user's horizon."""

    db: sqlite3.Connection
    view: PeopleView
    weights: Weights
    with_leads: bool = True
    """Whether the peer who named a lead counts as the supplier of the lead's items. Only queries set this."""

    def adjust_rank(self, rank: Rank, stored: StoredRecord, supplier: AuthorId | None = None) -> Rank:
        """Adjust a hit's rank if its author is beyond the horizon. `supplier` has just sent the hit."""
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

    def rank_by_supplier(self, rank: Rank, supplier: AuthorId) -> Rank:
        steps = self.view.search_distances[supplier]
        return rank_by_supplier(rank, steps, self.view.weights[supplier] if steps > 1 else 1.0, self.weights)

    def strangers(self) -> tuple[AuthorId, ...]:
        strangers = item_counts_by_author(self.db).keys() - self.view.known_people
        return tuple(strangers - self.view.leads.keys() if self.with_leads else strangers)


def has_all_words(record: Record, query: Query) -> bool:
    stems = terms_of(record).classes
    return all(not term.stems.isdisjoint(stems) for term in query.terms)
