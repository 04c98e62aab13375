"""A model at work: its process, its calibration and its vectors."""

from __future__ import annotations

import asyncio
import hashlib
import sqlite3
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import numpy as np

from pkn_protocol.search.meaning import least_cosine
from pknd.formats.embedding.embedder import Embedded, Embedder
from pknd.library.search.meaning.ranking import Calibration, Question
from pknd.library.search.meaning.vectors import VectorIndex, unit

LOAD_SECONDS = 10.0
"""A question waits so long for a model that loads: enough for a large one on a slow disk."""
_ANSWER_SECONDS = 3.0
"""And so long for a loaded one, which may first finish a request of the indexer."""
_DECOYS = 32
_UNRELATED = (
    "The soup needs more salt and a little pepper.",
    "Parliament passed the budget after a long debate.",
    "A compiler turns source code into machine instructions.",
    "Wolves hunt in packs during the winter.",
)
_MULTILINGUAL_VOCABULARY = 100_000
"""Models of one language have some 30,000 tokens."""


class Model:
    """Call `calibrate` first. Methods that embed raise `ModelError`."""

    def __init__(self, folder: Path, fingerprint: str) -> None:
        self._embedder = Embedder(folder, fingerprint)
        self._fingerprint = fingerprint
        # Requests take turns, so a question waits for one request of the indexer at most. In the shared
        # threads, requests to a stalled process would hold up the whole daemon.
        self._thread = ThreadPoolExecutor(1, "pkn-embed")
        self._backlog: Future[None] | None = None
        """Done when the requests have ended that made a question wait in vain."""
        self.index: VectorIndex
        self._calibration: Calibration

    async def calibrate(self) -> None:
        """Learn what the model makes of nonsense and of unrelated texts."""
        found = await self.embed([["", text] for text in (*map(_nonsense, range(_DECOYS)), *_UNRELATED)])
        decoys, unrelated = np.split(np.array([one.vector for one in found]), [_DECOYS])
        self.index = VectorIndex(self._fingerprint, decoys.shape[1])
        self._calibration = Calibration(
            unit(decoys.mean(axis=0)),
            least_cosine(float((unrelated[1:] * unrelated[:-1]).sum(axis=1).mean())),
            self._embedder.vocabulary > _MULTILINGUAL_VOCABULARY,
        )

    async def embed(self, texts: Sequence[Sequence[str]]) -> list[Embedded]:
        return await asyncio.wrap_future(self._thread.submit(self._embedder.embed, texts))

    async def question(self, text: str) -> Question:
        """Embed a question. Raises TimeoutError, and from then on at once until the process works again."""
        if self._backlog is not None and not self._backlog.done():
            raise TimeoutError
        answer = asyncio.wrap_future(self._thread.submit(self._embedder.embed, [["", text]]))
        try:
            await asyncio.wait([answer], timeout=_ANSWER_SECONDS)
            if not self._embedder.is_loaded:
                await asyncio.wait([answer], timeout=LOAD_SECONDS - _ANSWER_SECONDS)
            if not answer.done():
                with suppress(RuntimeError):  # the model was closed meanwhile
                    self._backlog = self._thread.submit(lambda: None)
                raise TimeoutError
        finally:
            answer.cancel()
        return Question(text, answer.result()[0].vector, self.index, self._calibration)

    def like(self, db: sqlite3.Connection, doc: int) -> Question | None:
        """Make a question of a document's vectors, which needs no process."""
        vectors = self.index.of(db, [doc]).get(doc)
        if vectors is None:
            return None
        return Question(None, unit(vectors.mean(axis=0)), self.index, self._calibration)

    async def close(self) -> None:
        """End the process. Waiting requests fail."""
        self._thread.shutdown(wait=False)
        await asyncio.to_thread(self._embedder.worker.close)


def _nonsense(number: int) -> str:
    """Make one to three words of arbitrary letters, the same in each run."""
    letters = "".join(chr(ord("a") + byte % 26) for byte in hashlib.sha256(bytes([number])).digest())
    return " ".join(letters[10 * word :][: 5 + number % 5] for word in range(1 + number % 3))
