"""The factors of a hit's rank for trust, ratings and age (SPEC, Search, The final rank).

An item by an author outside the user's network of trust ranks by the trust in the friend who supplied it.
The items of all other strangers, called passers-by, rank last.
"""

import sqlite3
from collections.abc import Mapping
from types import MappingProxyType

from pkn_protocol.records.codec import glance_at
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.rank import Rank, claims_much, rank, rank_as_passer_by, rank_by_supplier
from pkn_protocol.search.weights import Weights
from pkn_protocol.trust.colleagues import NO_COLLEAGUES, record_distance
from pknd.search.matching.hits import Receipt
from pknd.search.matching.judging.ratings import Ratings
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.lookup import (
    AnyRecord,
    RecordRow,
    StoredRecord,
    is_introduced,
    item_counts_by_author,
)
from pknd.storage.store.records.quotas.supplied import copy_of

NONE_UNDELIVERED: Mapping[int, Cid] = MappingProxyType({})


class Standing:
    """Judge of authors' standing in one snapshot. Without a `view` of people, all are alike.

    `undelivered` has the ids of the items whose authors failed to supply the text, by row number. With
    `with_leads`, a lead's item counts as supplied by the partner who named its author.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        view: PeopleView | None,
        weights: Weights,
        now: int,
        undelivered: Mapping[int, Cid] = NONE_UNDELIVERED,
        *,
        with_leads: bool = True,
    ) -> None:
        self._db = db
        self.view = view
        self.weights = weights
        self._now = now
        self._undelivered = undelivered
        self._leads = view.leads if view and with_leads else {}
        self._distances = view.search_distances if view else {}
        self._trust_weights = view.weights if view else {}
        self._colleagues = view.colleagues if view else NO_COLLEAGUES
        if weights.ratings:
            self.ratings = Ratings(db, self._distances, self._trust_weights, now, self._colleagues)
        else:
            self.ratings = Ratings(db, {}, {}, now)

    def rank_of(self, version: AnyRecord, text_score: float, receipt: Receipt | None = None) -> Rank:
        record = version.record
        own_rank = rank(
            text_score,
            distance=record_distance(
                self._distances.get(record.author), in_circle=record.audience in self._colleagues
            ),
            weight=self._trust_weights.get(record.author),
            claimed_long=self._may_be_spam(version),
            asked_in_vain=self._is_undelivered(version),
            kind=record.kind,
            claimed=record.time if record.dated is None else record.dated,
            received=version.received,
            now=self._now,
            ratings=self.ratings.for_record(record),
            weights=self.weights,
        )
        supplied_rank = self._as_supplied(own_rank, version, receipt.supplier if receipt else None)
        if receipt is None or receipt.claimant is None or receipt.claimant == record.author:
            return supplied_rank
        # A peer's claimed score must not profit from the higher trust in the item's author.
        claimants_rank = self._by_supplier(supplied_rank, receipt.claimant)
        return min(supplied_rank, claimants_rank, key=lambda factors: factors.score)

    def max_factor(self, row: RecordRow) -> float:
        """Bound the factor for trust and age of an unrated row, which spares decoding hundreds of notes."""
        _, block, received, *_, scope = row
        author, kind, claimed_time = glance_at(block)
        is_by_outsider = self.view is not None and author not in self._distances and not scope
        if is_by_outsider and self._partner_of(author) not in self._distances:
            return self.weights.most(rated=False)
        factors = rank(
            1.0,
            # Any sealed record may be one of a circle.
            distance=record_distance(self._distances.get(author), in_circle=bool(self._colleagues and scope)),
            weight=self._trust_weights.get(author),
            kind=kind,
            claimed=claimed_time,
            received=received,
            now=self._now,
            weights=self.weights,
        )
        return factors.freshness * self.weights.most_by_supplier() if is_by_outsider else factors.score

    def strangers(self) -> tuple[AuthorId, ...]:
        """List the authors whose items may be those of passers-by."""
        if self.view is None:
            return ()
        return tuple(item_counts_by_author(self._db).keys() - self.view.known_people - self._leads.keys())

    def _as_supplied(self, own_rank: Rank, version: AnyRecord, supplier: AuthorId | None) -> Rank:
        record = version.record
        view = self.view
        if view is None or record.author in self._distances or record.audience in view.circles:
            return own_rank
        if supplier not in self._distances and (copy := copy_of(self._db, record.item_id)):
            supplier = copy.supplier if copy.author == record.author else None
        is_sealed = isinstance(version, StoredRecord) and version.scope
        if supplier not in self._distances and not is_sealed:
            supplier = self._partner_of(record.author)
        if supplier is not None and supplier in self._distances:
            return self._by_supplier(own_rank, supplier)
        if record.author in view.known_people or (version.rowid and is_introduced(self._db, version.rowid)):
            return own_rank
        return rank_as_passer_by(own_rank, self.weights)

    def _partner_of(self, author: AuthorId) -> AuthorId | None:
        return next(iter(self._leads.get(author, ())), None)

    def _by_supplier(self, own_rank: Rank, supplier: AuthorId) -> Rank:
        steps = self._distances[supplier]
        weight = self._trust_weights[supplier] if steps > 1 else 1.0
        return rank_by_supplier(own_rank, steps, weight, self.weights)

    def _may_be_spam(self, version: AnyRecord) -> bool:
        """Tell whether a stranger's long sketch cannot be checked. Without friends, all are alike."""
        return (
            version.record.author not in self._distances
            and len(self._distances) > 1
            and claims_much(version.record)
            and not (version.rowid and is_complete(self._db, version.rowid))
        )

    def _is_undelivered(self, version: AnyRecord) -> bool:
        if version.rowid is None:
            return False
        # The id is compared too, because SQLite reuses row numbers.
        is_listed = self._undelivered.get(version.rowid) == version.record.id
        return is_listed and not is_complete(self._db, version.rowid)
