"""One-time offer to turn on search by meaning with the English embedding model.

The offer is shown beside a question that the user asks or reads.
"""

from __future__ import annotations

import sqlite3
from functools import partial

from pkn_protocol.control.meaning import ModelOffer, ModelOfferRequest
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.experts import SUGGESTION_LANGUAGE
from pknd.finding.search.meaning.service import MeaningSearch
from pknd.library.references import find_item
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.index.index import is_mostly_english
from pknd.storage.store.settings import MODEL_OFFERED
from pknd.storage.store.store import Store


class ModelOffers:
    """Service that decides when to offer the embedding model, and remembers that it has been offered."""

    def __init__(self, store: Store, meaning: MeaningSearch) -> None:
        self._store = store
        self._semantic_search = meaning

    async def take_offer(self, request: ModelOfferRequest) -> ModelOffer:
        """Tell whether to offer the model beside an item, and record the offer. Raises DomainError."""
        if not self._semantic_search.is_off:
            return ModelOffer(due=False)
        offered_for, question_id = await self._store.read(partial(_load_offer_state, ref=request.item))
        if question_id is None or offered_for not in (None, question_id):
            return ModelOffer(due=False)
        new_state = question_id if request.stays else b""
        if offered_for != new_state:
            try:
                await self._store.write(partial(MODEL_OFFERED.put, value=new_state))
            except DiskFull:
                # The question must still open, and the model would not fit.
                return ModelOffer(due=False)
        return ModelOffer(due=True)

    async def dismiss(self) -> None:
        """Record that the model is never to be offered again."""
        await self._store.write(partial(MODEL_OFFERED.put, value=b""))


def _load_offer_state(db: sqlite3.Connection, ref: str) -> tuple[bytes | None, Cid | None]:
    """Return the saved state of the offer, and the id of the item `ref` if the model would help.

    The state is None before any offer. It is a question's id while that question's page shows the offer, and
    b"" once the offer is over.

    The returned id is None unless the item is an English question, and most stored texts are English.
    """
    record = find_item(db, ref).record
    model_helps = (
        record.kind == "question"
        and analysed_as(body_of(record)) == SUGGESTION_LANGUAGE
        and is_mostly_english(db)
    )
    return MODEL_OFFERED.get(db), record.item_id if model_helps else None
