"""Session of the embedding model, which embeds the queued texts between the user's queries."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

from pknd.formats.embedding.models import PUBLISHED_MODELS
from pknd.search.meaning.indexer import embed_next_batch
from pknd.search.meaning.model import Model
from pknd.search.meaning.session import ModelSession
from pknd.storage.store.changes import Topic
from pknd.storage.store.index import embeddings
from pknd.storage.store.store import Store

_DISK_CHECK_SECONDS = 60.0
DISK_FULL_MESSAGE = "max_disk or the disk is full, so new texts are found by their words only"


class EmbeddingSession(ModelSession[Model]):
    """Runner of the model that the setting `meaning` names."""

    def __init__(
        self,
        setting: str,
        converted_models: Path,
        store: Store,
        proxy: Callable[[], str],
        has_room: Callable[[], Awaitable[bool]],
        reranker_fetched: asyncio.Event,
    ) -> None:
        super().__init__(PUBLISHED_MODELS.get(setting) or Path(setting), converted_models, store, proxy)
        self._has_room = has_room
        self._reranker_fetched = reranker_fetched
        self._work_wakeup = store.changes.wakeup(Topic.UNEMBEDDED)

    async def _wait_for_turn(self) -> None:
        # The reranker comes first, since it needs no index and so helps at once.
        if await self._store.read(embeddings.model_fingerprint) is None:
            await self._reranker_fetched.wait()

    async def _run_model(self, folder: Path, converted: Path) -> None:
        model = Model(folder, converted)
        try:
            await model.calibrate()
            # Only a model that works replaces the vectors of another.
            choose_model = partial(embeddings.choose_model, fingerprint=model.index.fingerprint)
            await self._store.write(choose_model, large=True)
            self._offer_to_queries(model)
            await self._run_embedding_loop(model)
        finally:
            self.model = None
            await model.close()

    async def _run_embedding_loop(self, model: Model) -> None:
        while self._failure is None:
            await asyncio.to_thread(self._store.read_blocking, model.index.refresh)
            if not await self._store.read(embeddings.has_queued):
                self.problem = None
                self._forget_failures()
                self._store.changes.notify(Topic.EMBEDDED)
                await self._work_wakeup.wait()
            elif await self._has_room():
                self.problem = None
                await embed_next_batch(self._store, model)
            else:
                self.problem = DISK_FULL_MESSAGE
                await self._work_wakeup.wait(_DISK_CHECK_SECONDS, debounce=1)
        raise self._failure
