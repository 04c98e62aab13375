"""The daemon's side of the process that runs a model. All methods block."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.values import value_class
from pknd.base.worker import ONE_THREAD, Worker, WorkerFailed
from pknd.formats.hub.download import ModelError, raise_failure

IDLE_SECONDS = 60.0
_SECONDS = 120.0
"""For a request. It needs a tenth of a second, but other programs come first."""
_MAX_DIMENSIONS = 4096
_ENVIRONMENT = {
    **ONE_THREAD,
    # Otherwise glibc gives the arrays of each layer back to the system, and the next one faults them in.
    **dict.fromkeys(("MALLOC_MMAP_THRESHOLD_", "MALLOC_TRIM_THRESHOLD_"), str(16 * 1024 * 1024)),
}


@value_class
class Embedded:
    """Unit vectors of a text, and of those of its sentences that fitted into the model: at least one."""

    vector: NDArray[np.float32]
    sentences: NDArray[np.float32]


class Embedder:
    """A model in a process that ends when it is unused. `vocabulary` is known after the first reply."""

    def __init__(self, folder: Path, fingerprint: str) -> None:
        self.vocabulary = 0
        self._last_replier: int | None = None
        self.worker = Worker(
            "pknd.formats.embedding.process",
            str(folder),
            fingerprint,
            seconds=_SECONDS,
            idle_seconds=IDLE_SECONDS,
            environment=_ENVIRONMENT,
        )

    @property
    def is_loaded(self) -> bool:
        """Whether the running process has replied before."""
        return (pid := self.worker.pid) is not None and pid == self._last_replier

    def embed(self, texts: Sequence[Sequence[str]]) -> list[Embedded]:
        """Embed texts, each a title followed by sentences, or raise `ModelError`."""
        request = json.dumps(texts, ensure_ascii=False).encode(errors="replace")
        try:
            reply = self.worker.ask(request, raise_failure)
            self._last_replier = self.worker.pid
            return self._decoded(reply, texts)
        except WorkerFailed as error:
            raise ModelError(f"the model's process failed ({error})") from error
        except ValueError as error:
            raise ModelError("the model is damaged: its vectors are invalid") from error

    def _decoded(self, reply: bytes, texts: Sequence[Sequence[str]]) -> list[Embedded]:
        """Read dimensions, size of the vocabulary, each text's number of vectors, and then the vectors."""
        head = np.frombuffer(reply, "<u4", 2 + len(texts))
        width, self.vocabulary, *counts = head.tolist()
        vectors = np.frombuffer(reply, "<f4", offset=head.nbytes).reshape(sum(counts), width)
        with np.errstate(all="ignore"):
            vectors = vectors / np.linalg.norm(vectors, axis=1, keepdims=True)
        fitting = all(2 <= count <= len(text) for count, text in zip(counts, texts, strict=True))
        sound = np.isfinite(vectors).all() and vectors.any(axis=1).all()
        if not (fitting and sound and width <= _MAX_DIMENSIONS):
            raise ValueError
        return [Embedded(one[0], one[1:]) for one in np.split(vectors, np.cumsum(counts)[:-1])]
