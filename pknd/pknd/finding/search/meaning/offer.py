"""The offer of the English model, which a home gets once: beside a question that the user asks or reads."""

from __future__ import annotations

import sqlite3
from functools import partial

from pkn_protocol.control.meaning import ModelOffer, ModelOfferRequest
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.experts import SUGGESTION_LANGUAGE
from pknd.finding.search.meaning.service import Meaning
from pknd.library.references import find_item
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.index.index import is_mostly_english
from pknd.storage.store.settings import MODEL_OFFERED
from pknd.storage.store.store import Store


class Offers:
    def __init__(self, store: Store, meaning: Meaning) -> None:
        self._store = store
        self._meaning = meaning

    async def take(self, request: ModelOfferRequest) -> ModelOffer:
        """Tell whether to offer the model beside an item, and remember it. Raises DomainError."""
        if not self._meaning.is_off:
            return ModelOffer(due=False)
        stored, question = await self._store.read(partial(_state, ref=request.item))
        if question is None or stored not in (None, question):
            return ModelOffer(due=False)
        remembered = question if request.stays else b""
        if stored != remembered:
            try:
                await self._store.write(partial(MODEL_OFFERED.put, value=remembered))
            except DiskFull:
                # The question must still open, and the model would not fit.
                return ModelOffer(due=False)
        return ModelOffer(due=True)

    async def end(self) -> None:
        await self._store.write(partial(MODEL_OFFERED.put, value=b""))


def _state(db: sqlite3.Connection, ref: str) -> tuple[bytes | None, Cid | None]:
    """Return the stored offer, and the item's id if it is a question with which the model would help."""
    record = find_item(db, ref).record
    helps = (
        record.kind == "question"
        and analysed_as(body_of(record)) == SUGGESTION_LANGUAGE
        and is_mostly_english(db)
    )
    return MODEL_OFFERED.get(db), record.item_id if helps else None
