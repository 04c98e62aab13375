"""An embedding model in use, with its worker process, its calibration and its vector index."""

import hashlib
import sqlite3
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import numpy as np

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.search.meaning import least_cosine
from pkn_protocol.text.languages import may_be_english
from pknd.base.memo import Memo
from pknd.formats.embedding.clients import Embedder, TextEmbedding
from pknd.formats.embedding.models import is_english
from pknd.search.meaning.model_thread import ModelThread
from pknd.search.meaning.ranking import Calibration, QueryEmbedding
from pknd.search.meaning.vectors import Floats, VectorIndex, normalise

_REMOTE_BATCH_SIZE = 8
_MAX_REMOTE_VECTORS = 2000
"""Maximum number of cached vectors of remote search results.

They take 3 MB with the models that pkn offers.
"""
_NONSENSE_TEXT_COUNT = 32
_UNRELATED_TEXTS = (
    "The soup needs more salt and a little pepper.",
    "Parliament passed the budget after a long debate.",
    "A compiler turns source code into machine instructions.",
    "Wolves hunt in packs during the winter.",
)
_MULTILINGUAL_TOKEN_THRESHOLD = 100_000
"""A model with more tokens counts as multilingual. Single-language models have some 30,000."""


class Model:
    """Embedding model in a worker process. Call `calibrate` first. Embedding may raise `ModelError`."""

    def __init__(self, folder: Path, converted: Path) -> None:
        self._embedder = Embedder(folder, converted)
        self._fingerprint = converted.name
        self.is_english = is_english(self._fingerprint)
        # Requests take turns, so a question waits for one request of the indexer at most.
        self._thread = ModelThread(self._embedder)
        self._remote_vector_cache = Memo(_MAX_REMOTE_VECTORS)
        self.index: VectorIndex
        self._calibration: Calibration

    async def calibrate(self) -> None:
        """Embed nonsense and unrelated texts, to find the similarity that a real match must exceed."""
        results = await self.embed(
            [
                ["", text]
                for text in (*map(_make_nonsense_text, range(_NONSENSE_TEXT_COUNT)), *_UNRELATED_TEXTS)
            ]
        )
        nonsense, unrelated = np.split(
            np.array([embedding.vector for embedding in results]), [_NONSENSE_TEXT_COUNT]
        )
        self.index = VectorIndex(self._fingerprint, nonsense.shape[1], only_english=self.is_english)
        self._calibration = Calibration(
            normalise(nonsense.mean(axis=0)),
            least_cosine(float((unrelated[1:] * unrelated[:-1]).sum(axis=1).mean())),
            self._embedder.vocabulary_size > _MULTILINGUAL_TOKEN_THRESHOLD,
        )

    async def embed(self, texts: Sequence[Sequence[str]]) -> list[TextEmbedding]:
        return await self._thread.run(partial(self._embedder.embed, texts))

    async def embed_query(self, text: str) -> QueryEmbedding | None:
        """Embed a query, unless the model does not know its language.

        Raises TimeoutError if the model is too slow, or is still busy with a request that timed out earlier.
        """
        if self.is_english and not may_be_english(text):
            return None
        [embedding] = await self._embed_with_timeout([["", text]])
        return QueryEmbedding(text, embedding.vector, self.index, self._calibration)

    async def embed_far_results(self, records: Sequence[Record]) -> dict[Cid, Floats]:
        """Embed the titles and excerpts of remote search results, without adding them to the index.

        Raises TimeoutError in the same cases as `embed_query`.
        """
        cache_slots = {record.id: self._remote_vector_cache.slot(record.id) for record in records}
        vectors = {cid: slot.value for cid, slot in cache_slots.items() if slot.value is not None}
        while batch := [record for record in records if record.id not in vectors][:_REMOTE_BATCH_SIZE]:
            results = await self._embed_with_timeout(
                [[item.title, item.excerpt] for item in map(body_of, batch)]
            )
            for record, embedding in zip(batch, results, strict=True):
                # A copy, since the vector is a view of the whole reply.
                vectors[record.id] = cache_slots[record.id].store(embedding.vector.copy())
        return vectors

    async def _embed_with_timeout(self, texts: Sequence[Sequence[str]]) -> list[TextEmbedding]:
        return await self._thread.run_for_query(partial(self._embedder.embed, texts))

    def embedding_of_item(self, db: sqlite3.Connection, doc: int) -> QueryEmbedding | None:
        """Make a query embedding that finds items similar to the document `doc`.

        It is built from the document's stored vectors, so the worker process is not needed.
        """
        vectors = self.index.load_vectors(db, [doc]).get(doc)
        if vectors is None:
            return None
        return QueryEmbedding(None, normalise(vectors.mean(axis=0)), self.index, self._calibration)

    def embedding_of_question(self, db: sqlite3.Connection, doc: int) -> QueryEmbedding | None:
        """Make a query embedding from the stored vector of a question's title and excerpt."""
        vectors = self.index.load_vectors(db, [doc]).get(doc)
        return None if vectors is None else QueryEmbedding(None, vectors[0], self.index, self._calibration)

    async def close(self) -> None:
        await self._thread.close()


def _make_nonsense_text(number: int) -> str:
    """Make one to three words of arbitrary letters, the same in each run."""
    letters = "".join(chr(ord("a") + byte % 26) for byte in hashlib.sha256(bytes([number])).digest())
    return " ".join(letters[10 * word :][: 5 + number % 5] for word in range(1 + number % 3))
