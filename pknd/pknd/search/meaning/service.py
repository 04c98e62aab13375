"""Service that starts and stops search by meaning as the setting `meaning` changes, and reports its state."""

import asyncio
import shutil
import sqlite3
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.meaning import MODEL_BYTES, OFF, RERANKER_BYTES, RERANKER_FOLDER, MeaningState
from pkn_protocol.control.query import QueryRequest
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.search.experts import SUGGESTION_LANGUAGE
from pkn_protocol.search.meaning import is_question
from pkn_protocol.search.query import wanted_text
from pkn_protocol.search.typed_query import MAX_QUERY_CHARS, TypedQuery
from pkn_protocol.text.languages import may_be_english, primary
from pknd.base.tasks import Tasks, run_with_restarts
from pknd.base.wakeup import Wakeup
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import Config
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.store.index import embeddings
from pknd.storage.store.index.index import index_totals
from pknd.storage.store.settings import RERANKER_UNASKED

if TYPE_CHECKING:
    from pknd.search.meaning.embedding_session import EmbeddingSession
    from pknd.search.meaning.model import Model
    from pknd.search.meaning.ranking import QueryEmbedding
    from pknd.search.meaning.reranker import RerankerSession
    from pknd.search.meaning.vectors import Floats

_MODEL_CHANGED_MESSAGE = "the model has changed"
_WITHOUT_RERANKER = "results are ordered without the reranker"
_EMBEDDING, _RERANKER = "embedding", "reranker"
"""The folders for the two models among the converted ones."""
_MAX_DISK_QUOTA_FRACTION = 0.98
"""Share of the setting `max_disk` at which embedding stops.

It is below 1, so that vectors never force pkn to evict the contents of items.
"""


class MeaningSearch:
    """Service for search by meaning. The callback `has_room` tells whether enough disk space is free."""

    def __init__(
        self, env: Environment, config: ConfigFile, has_room: Callable[[int, float], Awaitable[bool]]
    ) -> None:
        self._store = env.store
        self._converted_models = Home(env.home).models
        self._config = config
        self._has_disk_space = partial(has_room, 0, _MAX_DISK_QUOTA_FRACTION)
        self._setting_changed = Wakeup()
        self._running_setting = OFF
        self._session: EmbeddingSession | None = None
        self._reranker: RerankerSession | None = None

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
        if self._reranker is not None:
            self._reranker.try_again()

    def on_config_changed(self, config: Config) -> None:
        """Apply the setting `meaning` after a change of the configuration.

        If the model has failed, try it again, since any changed setting may have fixed the problem.
        """
        if self._session and self._reranker and self._running_setting == config.meaning:
            self._session.try_again()
            self._reranker.try_again()
        else:
            self._session = self._reranker = None
            self._setting_changed.set()

    async def run(self) -> None:
        tasks = Tasks()
        while True:
            try:
                if not self.is_off:
                    self._begin_sessions(tasks)
                elif await self._store.read(embeddings.model_fingerprint):
                    await self._delete_vectors_and_models()
                await self._setting_changed.wait()
            finally:
                self._session = self._reranker = None
                await tasks.stop()

    def _begin_sessions(self, tasks: Tasks) -> None:
        from pknd.search.meaning.embedding_session import EmbeddingSession
        from pknd.search.meaning.reranker import RerankerSession

        def proxy() -> str:
            return self._config.config.proxy

        self._running_setting = setting = self._config.config.meaning
        self._reranker = RerankerSession(
            setting, self._converted_models / _RERANKER, self._store, proxy, self.lacks_reranker
        )
        self._session = EmbeddingSession(
            setting,
            self._converted_models / _EMBEDDING,
            self._store,
            proxy,
            self._has_disk_space,
            self._reranker.load_finished,
        )
        tasks.begin(run_with_restarts("reranker", self._reranker.run))
        tasks.begin(run_with_restarts("meaning", self._session.run))

    async def _delete_vectors_and_models(self) -> None:
        for job in (_EMBEDDING, _RERANKER):
            await asyncio.to_thread(shutil.rmtree, self._converted_models / job, ignore_errors=True)
        await self._store.write(partial(embeddings.choose_model, fingerprint=None), large=True)

    def question_to_rerank(self, request: QueryRequest, typed: TypedQuery) -> str:
        """Return the words of a query whose hits the reranker may order, and otherwise ""."""
        reranker = self._reranker
        if reranker is None or not reranker.is_wanted or request.words_only or typed.newest_first:
            return ""
        text = wanted_text(typed.words) if len(typed.words) <= MAX_QUERY_CHARS else ""
        return text if is_question(text) and may_be_english(text) else ""

    def start_reranker(self) -> None:
        """Let an idle reranker load while the index is searched."""
        if self._reranker is not None and self._reranker.model is not None:
            self._reranker.model.thread.start_early()

    async def score_answers(self, question: str, texts: Sequence[str]) -> dict[str, float] | str:
        """Return the reranker's logit for each text, or a message that says why there are none."""
        result: dict[str, float] | str = _MODEL_CHANGED_MESSAGE
        if self._reranker is not None:
            result = await self._reranker.with_model(lambda reranker: reranker.score(question, texts))
        return f"{_WITHOUT_RERANKER}: {result}" if isinstance(result, str) else result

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
        result = await self._session.with_model(lambda model: model.embed_query(text))
        return (None, f"searched by words only: {result}") if isinstance(result, str) else (result, "")

    def embedding_of_item(self, db: sqlite3.Connection, doc: int) -> QueryEmbedding | None:
        """Make a query embedding that finds items similar to the stored document `doc`.

        Return None if no model is running, or if the document has no vectors.
        """
        model = None if (session := self._session) is None else session.model
        return None if model is None else model.embedding_of_item(db, doc)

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
        result = await session.with_model(lambda model: model.embed_query(title[:MAX_QUERY_CHARS]))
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
        reranker = self._reranker
        if setting == OFF:
            return MeaningState(OFF, 0, 0)
        ready = session is not None and session.model is not None
        total, waiting = await self._store.read(
            lambda db: (index_totals(db, public_only=False).documents, embeddings.count_queued(db))
        )
        lacks_reranker = await self.lacks_reranker()
        if session is None or reranker is None:
            return MeaningState(setting, 0, total, lacks_reranker=lacks_reranker)
        downloaded = reranker.downloaded_bytes
        if session.downloaded_bytes and not ready:
            # The reranker has come first, or from the cache.
            downloaded = RERANKER_BYTES + session.downloaded_bytes
        is_loading = not (session.load_finished.is_set() and reranker.load_finished.is_set())
        return MeaningState(
            setting,
            total - waiting if ready else 0,
            total,
            ready,
            downloaded if is_loading else None,
            session.problem or self._reranker_problem,
            download_size=RERANKER_BYTES if ready else MODEL_BYTES.get(setting),
            lacks_reranker=lacks_reranker,
        )

    @property
    def _reranker_problem(self) -> str | None:
        problem = self._reranker and self._reranker.problem
        return f"{_WITHOUT_RERANKER}: {problem}" if problem else None

    async def alerts(self) -> list[Alert]:
        session = self._session
        if session is None or session.problem is None:
            return [AlertKind.MEANING.fault(self._reranker_problem)] if self._reranker_problem else []
        if session.model is not None:
            next_step = NextStep(Step.CHANGE_SETTING, {"setting": "max_disk", "value": "SIZE"})
            return [AlertKind.MEANING.fault(session.problem, Notice("", next_step))]
        return [AlertKind.MEANING.fault(f"search is by words only: {session.problem}")]
