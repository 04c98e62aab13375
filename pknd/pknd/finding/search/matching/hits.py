"""A hit, as it passes through the steps of a query."""

from __future__ import annotations

from pkn_protocol.search.rank import Rank, Shares
from pkn_protocol.values import value_class
from pknd.storage.store.records.lookup import (
    StoredRecord,
)


@value_class
class LocalHit:
    """Item that matches a query in the local index."""

    stored: StoredRecord
    text_score: float
    confirmed: bool
    """False if the query's quoted phrases could not be checked, as when the item's text is missing."""
    rank: Rank
    """The final score. It includes trust, age and ratings, unless the query comes from a peer."""

    def with_score(self, score: float) -> LocalHit:
        if score == self.rank.text == self.text_score:
            return self
        return LocalHit(self.stored, score, self.confirmed, self.rank.with_text(score))

    def credited_to(self, signal: str, earlier_shares: Shares | None = None) -> LocalHit:
        hit_rank = self.rank.credited_to(signal, earlier_shares)
        return LocalHit(self.stored, self.text_score, self.confirmed, hit_rank)
