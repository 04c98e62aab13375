"""The offer of the models: on the browser's start page, and once below the first typed question.

Any choice of the setting `meaning`, also `off`, ends it. A user whose model lacks the reranker is asked once.
"""

import asyncio

from pkn_protocol.control.meaning import MODEL_BYTES, RERANKER_BYTES, ModelOffer, ModelOfferRequest
from pkn_protocol.search.meaning import is_question
from pkn_protocol.search.typed_query import read_query
from pknd.base.libraries.catalogue import explain_absent_ctranslate2
from pknd.search.meaning.service import MeaningSearch
from pknd.storage.config.file import ConfigFile
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.index.index import is_mostly_english
from pknd.storage.store.settings import MODELS_OFFERED
from pknd.storage.store.store import Store

_NO_OFFER = ModelOffer(due=False)


class ModelOffers:
    """Service that decides when to offer the models, and remembers that they have been offered."""

    def __init__(self, store: Store, config: ConfigFile, meaning: MeaningSearch) -> None:
        self._store = store
        self._config = config
        self._semantic_search = meaning

    async def open_offer(self) -> ModelOffer | None:
        """Return what the user could still agree to, whether or not it has been offered."""
        if self._semantic_search.is_undecided:
            model = await self.suggest_model()
            offer = ModelOffer(True, model, MODEL_BYTES[model])
        elif await self._semantic_search.lacks_reranker():
            model = self._config.config.meaning
            offer = ModelOffer(True, model, RERANKER_BYTES if model in MODEL_BYTES else 0)
        else:
            return None
        return None if await asyncio.to_thread(explain_absent_ctranslate2) else offer

    async def take_offer(self, request: ModelOfferRequest) -> ModelOffer:
        """Tell whether to make the offer in this place, and record one that is made only once."""
        if not (request.stays or is_question(read_query(request.query).words)):
            return _NO_OFFER
        waits_for_answer = request.stays and self._semantic_search.is_undecided
        if not waits_for_answer and await self._store.read(MODELS_OFFERED.exists):
            return _NO_OFFER
        offer = await self.open_offer()
        if offer and not request.stays:
            try:
                await self.end_offer()
            except DiskFull:
                # The results must still be shown, and the models would not fit.
                return _NO_OFFER
        return offer or _NO_OFFER

    async def end_offer(self) -> None:
        await self._store.write(lambda db: MODELS_OFFERED.put(db, value=True))

    async def suggest_model(self) -> str:
        """Name the model that suits the languages of the local texts, or else the setting `lang`."""
        is_english = await self._store.read(lambda db: is_mostly_english(db, self._config.config.lang))
        return "english" if is_english else "multilingual"
