"""Service that starts and stops search by meaning as the setting `meaning` changes, and reports its state."""

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.meaning import MODEL_BYTES, OFF, RERANKER_FOLDER, MeaningState
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.search.experts import SUGGESTION_LANGUAGE
from pkn_protocol.search.query import wanted_text
from pkn_protocol.search.typed_query import MAX_QUERY_CHARS
from pkn_protocol.text.languages import primary
from pknd.base.tasks import Tasks, run_with_restarts
from pknd.base.wakeup import Wakeup
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import Config
from pknd.storage.store.index import embeddings
from pknd.storage.store.index.index import index_totals
from pknd.storage.store.settings import RERANKER_UNASKED
from pknd.storage.store.store import Store

if TYPE_CHECKING:
    from pknd.search.meaning.model import Model
    from pknd.search.meaning.ranking import QueryEmbedding
    from pknd.search.meaning.session import ModelSession
    from pknd.search.meaning.vectors import Floats

_MODEL_CHANGED_MESSAGE = "the model has changed"
_MAX_DISK_QUOTA_FRACTION = 0.98
"""Share of the setting `max_disk` at which embedding stops.

It is below 1, so that vectors never force pkn to evict the contents of items.
"""


class MeaningSearch:
    """Service for search by meaning. The callback `has_room` tells whether enough disk space is free."""

    def __init__(
        self, store: Store, config: ConfigFile, has_room: Callable[[int, float], Awaitable[bool]]
    ) -> None:
        self._store = store
        self._config = config
        self._has_disk_space = partial(has_room, 0, _MAX_DISK_QUOTA_FRACTION)
        self._setting_changed = Wakeup()
        self._session: ModelSession | None = None

    @property
    def is_off(self) -> bool:
        return self._config.config.meaning == OFF

    @property
    def is_undecided(self) -> bool:
        """Whether it is off only by default. A user who has chosen `off` gets no offer."""
        return self.is_off and not self._config.is_set("meaning")

    async def lacks_reranker(self) -> bool:
        """Tell whether the reranker awaits the user's yes, or is missing from the chosen folder."""
        setting = self._config.config.meaning
        if setting in MODEL_BYTES:
            return await self._store.read(RERANKER_UNASKED.exists)
        return setting != OFF and not await asyncio.to_thread(Path(setting, RERANKER_FOLDER).exists)

    async def allow_reranker(self) -> None:
        await self._store.write(RERANKER_UNASKED.remove)

    def on_config_changed(self, config: Config) -> None:
        """Apply the setting `meaning` after a change of the configuration.

        If the model has failed, try it again, since any changed setting may have fixed the problem.
        """
        if self._session is not None and self._session.setting == config.meaning:
            self._session.try_again()
        else:
            self._session = None
            self._setting_changed.set()

    async def run(self) -> None:
        tasks = Tasks()
        while True:
            try:
                if not self.is_off:
                    tasks.begin(run_with_restarts("meaning", self._new_session().run))
                elif await self._store.read(embeddings.model_fingerprint):
                    await self._store.write(partial(embeddings.choose_model, fingerprint=None), large=True)
                await self._setting_changed.wait()
            finally:
                self._session = None
                await tasks.stop()

    def _new_session(self) -> ModelSession:
        from pknd.search.meaning.session import ModelSession

        config = self._config
        self._session = ModelSession(
            config.config.meaning, self._store, lambda: config.config.proxy, self._has_disk_space
        )
        return self._session

    async def embed_query(self, query: str) -> tuple[QueryEmbedding | None, str]:
        """Embed a query's words, without the excluded ones. `query` has no filters.

        Return (embedding, "") on success, and (None, reason) if the model fails or is not ready. Return
        (None, "") if search by meaning is off or does not apply to the query.
        """
        if self._session is None or len(query) > MAX_QUERY_CHARS:
            return None, ""
        text = wanted_text(query)
        # The beginning of a word has no meaning.
        if all(word.endswith("*") for word in text.split()):
            return None, ""
        result = await self._session.embed_query(text)
        return (None, f"searched by words only: {result}") if isinstance(result, str) else (result, "")

    def embedding_of_item(self, db: sqlite3.Connection, doc: int) -> QueryEmbedding | None:
        """Make a query embedding that finds items similar to the stored document `doc`.

        Return None if no model is running, or if the document has no vectors.
        """
        model = None if (session := self._session) is None else session.model
        return None if model is None else model.embedding_of_item(db, doc)

    def has_far_vectors(self, records: Sequence[Record]) -> bool:
        """Tell whether the vectors of all these remote results are already cached."""
        model = None if self._session is None else self._session.model
        return model is not None and model.has_far_vectors(records)

    async def embed_far_results(
        self, embedding: QueryEmbedding, records: Sequence[Record]
    ) -> dict[Cid, Floats] | str:
        """Embed remote search results, using the same model that made the query's `embedding`.

        On failure, return a message that says why.
        """

        async def embed(model: Model) -> dict[Cid, Floats] | str:
            return (
                await model.embed_far_results(records)
                if model.index is embedding.index
                else _MODEL_CHANGED_MESSAGE
            )

        return _MODEL_CHANGED_MESSAGE if self._session is None else await self._session.with_model(embed)

    async def embed_question(self, title: str, lang: str) -> QueryEmbedding | None:
        """Embed a question's title to find notes that answer it. Return None if keywords must be used."""
        session = self._session
        if session is None or self._model_for(lang) is None:
            return None
        result = await session.embed_query(title[:MAX_QUERY_CHARS])
        return None if isinstance(result, str) else result

    def embedding_of_question(self, db: sqlite3.Connection, doc: int, lang: str) -> QueryEmbedding | None:
        """Return the embedding of the stored question `doc`, whose language is `lang`.

        Return None if no running model suits that language, or if the question has not been embedded yet.
        """
        model = self._model_for(lang)
        return None if model is None else model.embedding_of_question(db, doc)

    @property
    def helps_suggestions(self) -> bool:
        """Whether a model is running that can help to suggest notes as answers to questions."""
        return self._model_for(SUGGESTION_LANGUAGE) is not None

    def _model_for(self, lang: str) -> Model | None:
        model = None if self._session is None else self._session.model
        suits_language = model is not None and model.is_english and primary(lang) == SUGGESTION_LANGUAGE
        return model if suits_language else None

    async def state(self) -> MeaningState:
        setting = self._config.config.meaning
        session = self._session
        if setting == OFF:
            return MeaningState(OFF, 0, 0)
        ready = session is not None and session.model is not None
        total, waiting = await self._store.read(
            lambda db: (index_totals(db, public_only=False).documents, embeddings.count_queued(db))
        )
        if session is None:
            return MeaningState(setting, 0, total)
        downloaded = None if session.download is None else session.download.received_bytes or None
        return MeaningState(
            setting,
            total - waiting if ready else 0,
            total,
            ready,
            downloaded,
            session.problem,
            MODEL_BYTES.get(setting),
            await self.lacks_reranker(),
        )

    async def alerts(self) -> list[Alert]:
        session = self._session
        if session is None or session.problem is None:
            return []
        if session.model is not None:
            next_step = NextStep(Step.CHANGE_SETTING, {"setting": "max_disk", "value": "SIZE"})
            return [AlertKind.MEANING.fault(session.problem, Notice("", next_step))]
        return [AlertKind.MEANING.fault(f"search is by words only: {session.problem}")]
