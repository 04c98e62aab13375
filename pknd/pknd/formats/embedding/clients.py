"""Clients of the child processes that run an embedding model and the reranker. All methods block."""

import json
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.values import value_class
from pknd.base.libraries.probe import DiagnosingWorker
from pknd.base.worker import ONE_THREAD_ENVIRONMENT, WorkerFailed
from pknd.formats.hub.download import ModelError, raise_failure

IDLE_SECONDS = 60.0
_REQUEST_TIMEOUT_SECONDS = 120.0
"""Time limit of one request.

A request usually takes a tenth of a second. The limit is far higher because the process has a low priority.
"""
_MAX_DIMENSIONS = 4096


class ModelClient:
    """Model in a child process that exits when idle.

    The process keeps the model's converted form in `converted`, whose name is the model's fingerprint.
    """

    _JOB: str

    def __init__(self, folder: Path, converted: Path) -> None:
        self._last_replying_worker_pid: int | None = None
        self.worker = DiagnosingWorker(
            "pknd.formats.embedding.process",
            self._JOB,
            str(folder),
            str(converted),
            seconds=_REQUEST_TIMEOUT_SECONDS,
            idle_seconds=IDLE_SECONDS,
            environment=_build_environment(),
        )

    @property
    def is_loaded(self) -> bool:
        """Whether the running process has replied before, and so has loaded the model."""
        return (pid := self.worker.pid) is not None and pid == self._last_replying_worker_pid

    def _ask(self, request: Sequence[object]) -> bytes:
        try:
            encoded = json.dumps(request, ensure_ascii=False).encode(errors="replace")
            reply = self.worker.ask(encoded, raise_failure)
        except WorkerFailed as error:
            raise ModelError(f"the model's process failed ({error})") from error
        self._last_replying_worker_pid = self.worker.pid
        return reply


def _build_environment() -> dict[str, str]:
    environment = {
        **ONE_THREAD_ENVIRONMENT,
        # Otherwise glibc gives the arrays of each layer back to the system, and the next one faults them in.
        **dict.fromkeys(("MALLOC_MMAP_THRESHOLD_", "MALLOC_TRIM_THRESHOLD_"), str(16 * 1024 * 1024)),
    }
    # CTranslate2 takes these instructions only when it is told to. They save a fifth of the time.
    if "X86_V4" in np.show_config("dicts")["SIMD Extensions"].get("found", ()):
        environment["CT2_FORCE_CPU_ISA"] = "AVX512"
    return environment


@value_class
class TextEmbedding:
    """Embedding of one text, as a vector of length 1."""

    vector: NDArray[np.float32]
    sentence_count: int
    """The number of its sentences that fitted into the model's input, at least one."""


class Embedder(ModelClient):
    """Embedding model, which turns texts into vectors."""

    _JOB = "embed"
    vocabulary_size = 0
    """Number of tokens that the model knows. It is 0 until the process has sent its first reply."""

    def embed(self, texts: Sequence[Sequence[str]]) -> list[TextEmbedding]:
        """Compute an embedding for each text. Raise `ModelError` on failure.

        Each text is a list of strings: its title, followed by its sentences.
        """
        try:
            return self._decode_reply(self._ask(texts), texts)
        except ValueError as error:
            raise ModelError("the model is damaged: its vectors are invalid") from error

    def _decode_reply(self, reply: bytes, texts: Sequence[Sequence[str]]) -> list[TextEmbedding]:
        """Decode the child process's binary reply into one embedding for each text.

        The reply begins with integers: the number of dimensions, the vocabulary size, and the number of
        sentences that were read of each text. The vectors follow.
        """
        header = np.frombuffer(reply, "<u4", 2 + len(texts))
        width, self.vocabulary_size, *counts = header.tolist()
        vectors = np.frombuffer(reply, "<f4", offset=header.nbytes).reshape(len(texts), width)
        with np.errstate(all="ignore"):
            vectors = vectors / np.linalg.norm(vectors, axis=1, keepdims=True)
        are_counts_valid = all(0 < count < len(text) for count, text in zip(counts, texts, strict=True))
        are_vectors_valid = np.isfinite(vectors).all() and vectors.any(axis=1).all()
        if not (are_counts_valid and are_vectors_valid and width <= _MAX_DIMENSIONS):
            raise ValueError
        return list(map(TextEmbedding, vectors, counts, strict=True))


class CrossEncoder(ModelClient):
    """The reranker's model, which reads a question together with a text."""

    _JOB = "rerank"

    def score(self, question: str, texts: Sequence[str]) -> list[float]:
        """Return a logit for each text, which is above 0 if it probably answers. Raises `ModelError`."""
        reply = self._ask([question, *texts])
        if len(reply) != 4 * len(texts) or not np.isfinite(logits := np.frombuffer(reply, "<f4")).all():
            raise ModelError("the model is damaged: its scores are invalid")
        return [float(logit) for logit in logits]
