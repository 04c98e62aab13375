"""The reranker: a cross-encoder that tells how well texts answer a question, and its session."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path

from pkn_protocol.control.meaning import MODEL_BYTES, RERANKER_FOLDER
from pknd.base.memo import Memo
from pknd.formats.embedding.clients import CrossEncoder
from pknd.formats.embedding.models import PUBLISHED_RERANKER
from pknd.search.meaning.model_thread import ModelThread
from pknd.search.meaning.session import ModelSession
from pknd.storage.store.store import Store

_MAX_CACHED_LOGITS = 500
"""Enough for the last thirty questions. One is ordered again when its peers have answered."""


class Reranker:
    """The reranker in a worker process. Its methods may raise `ModelError`."""

    def __init__(self, folder: Path, converted: Path) -> None:
        self._client = CrossEncoder(folder, converted)
        self.thread = ModelThread(self._client)
        self._logits = Memo(_MAX_CACHED_LOGITS)

    async def check(self) -> None:
        """Convert and try the model, and then free its memory until the first question."""
        await self.thread.run(partial(self._client.score, "a", ["b"]))
        await self.thread.run(self._client.worker.restart)

    async def score(self, question: str, texts: Sequence[str]) -> dict[str, float]:
        """Return the logit of each text. Raises TimeoutError if the model is late."""
        slots = {text: self._logits.slot((question, text)) for text in texts}
        logits = {text: slot.value for text, slot in slots.items() if slot.value is not None}
        new_texts = [text for text in slots if text not in logits]

        def score_new_texts() -> dict[str, float]:
            # In the thread, so that a late reply serves the question's repetition.
            pairs = zip(new_texts, self._client.score(question, new_texts), strict=True)
            return {text: slots[text].store(logit) for text, logit in pairs}

        return logits | await self.thread.run_for_query(score_new_texts) if new_texts else logits


class RerankerSession(ModelSession[Reranker]):
    """Runner of the published reranker, or of the one in the folder that the setting `meaning` names."""

    def __init__(
        self,
        setting: str,
        converted_models: Path,
        store: Store,
        proxy: Callable[[], str],
        is_lacking: Callable[[], Awaitable[bool]],
    ) -> None:
        source = PUBLISHED_RERANKER if setting in MODEL_BYTES else Path(setting, RERANKER_FOLDER)
        super().__init__(source, converted_models, store, proxy)
        self._is_lacking = is_lacking
        self.is_wanted = True
        """False while the user has not agreed to it, or has put none into her folder."""

    def try_again(self) -> None:
        super().try_again()
        if not self.is_wanted:
            self._retry_wakeup.set()

    async def _wait_for_turn(self) -> None:
        while await self._is_lacking():
            self.is_wanted = False
            self.load_finished.set()
            await self._retry_wakeup.wait()
        self.is_wanted = True
        self.load_finished.clear()

    async def _run_model(self, folder: Path, converted: Path) -> None:
        reranker = Reranker(folder, converted)
        try:
            await reranker.check()
            self._offer_to_queries(reranker)
            self._forget_failures()
            while self._failure is None:
                await self._work_wakeup.wait()
            raise self._failure
        finally:
            self.model = None
            await reranker.thread.close()
