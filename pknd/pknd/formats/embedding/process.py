"""Sandboxed process that runs an embedding model or the reranker.

Its arguments are its job, the model's folder, and the folder of the converted model, whose name is the
model's fingerprint. `clients` describes the requests and replies.
"""

import json
import os
import struct
import sys
import threading
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import ctranslate2
import numpy as np
import tokenizers

from pkn_system import system
from pknd.base.worker import Pipes
from pknd.formats.embedding.models import CONVERTED_SETTINGS, fingerprint
from pknd.formats.hub.converted import load_converted
from pknd.formats.hub.download import FAILED, TOKENIZER_FILE, ModelError

_MAX_MEMORY_BYTES = 4 * 1024**3
"""Limit on the process's address space. It is high enough even for a large BERT model."""
_NICENESS = 5
"""Niceness of the process, which lowers its priority only slightly.

The process also serves search queries, so it must still get CPU time on a busy machine.
"""
_MAX_QUESTION_TOKENS = 48
_MAX_PASSAGE_TOKENS = 160
_MAX_RERANKER_THREADS = 4
"""The user waits for the reranker, so it takes several cores. Embedding is background work, and takes one."""


class _Bert:
    """A converted model with its tokenizer. It reads each text alone, since padding them costs more."""

    def __init__(self, converted: Path, threads: int) -> None:
        self.settings = json.loads((converted / CONVERTED_SETTINGS).read_bytes())
        tokenizers.set_max_threads(1)
        self._tokenizer = tokenizers.Tokenizer.from_file(converted / TOKENIZER_FILE).compile()
        self.start_token, self.end_token = self._tokenizer.encode("", padding=None).ids
        self.encoder = ctranslate2.Encoder(
            str(converted), compute_type="auto", inter_threads=threads, intra_threads=1
        )

    def token_ids(self, text: str) -> list[int]:
        return self._tokenizer.encode(text, add_special_tokens=False, padding=None, truncation=None).ids


class _Embedder:
    """Model that answers requests with vectors."""

    SAMPLE_REQUEST = b'[["a", "b"]]'

    def __init__(self, converted: Path) -> None:
        self._bert = _Bert(converted, threads=1)

    def answer(self, request: bytes) -> bytes:
        settings = self._bert.settings
        counts = []
        vectors = []
        for title, *sentences in json.loads(request):
            ids, sentence_count = self._tokenise_text(title, sentences)
            [tokens] = np.array(self._bert.encoder.forward_batch([ids]).last_hidden_state)
            counts.append(sentence_count)
            vectors.append(tokens[0] if settings["uses_cls_pooling"] else tokens.mean(axis=0))
        header = struct.pack(f"<{2 + len(counts)}I", settings["width"], settings["vocabulary_size"], *counts)
        return header + np.array(vectors, "<f4").tobytes()

    def _tokenise_text(self, title: str, sentences: Sequence[str]) -> tuple[list[int], int]:
        """Tokenise a title and as many sentences as fit into the model's input, and count these."""
        bert = self._bert
        max_tokens = bert.settings["max_tokens"] - 1
        ids = [bert.start_token, *bert.token_ids(title)[: max_tokens // 3]]
        count = 0
        for sentence in sentences:
            ids_with_sentence = ids + bert.token_ids(sentence)
            if len(ids_with_sentence) > max_tokens and count:
                break
            ids = ids_with_sentence[:max_tokens]
            count += 1
        return [*ids, bert.end_token], count


class _Reranker:
    """Cross-encoder that answers requests with logits."""

    SAMPLE_REQUEST = b'["a", "b", "c", "d", "e"]'

    def __init__(self, converted: Path) -> None:
        threads = min(os.process_cpu_count() or 1, _MAX_RERANKER_THREADS)
        self._bert = _Bert(converted, threads)
        self._weights = np.array(self._bert.settings["classifier_weights"], np.float32)
        self._pool = ThreadPoolExecutor(threads)
        # A confined process can start no thread, so each must run once now.
        all_started = threading.Barrier(threads)
        list(self._pool.map(lambda _: all_started.wait(), range(threads)))

    def answer(self, request: bytes) -> bytes:
        bert = self._bert
        question, *texts = json.loads(request)
        first = [bert.start_token, *bert.token_ids(question)[:_MAX_QUESTION_TOKENS], bert.end_token]
        seconds = [[*bert.token_ids(text)[:_MAX_PASSAGE_TOKENS], bert.end_token] for text in texts]
        logits = list(self._pool.map(partial(self._score_pair, first), seconds))
        return np.array(logits, "<f4").tobytes()

    def _score_pair(self, first: list[int], second: list[int]) -> float:
        token_types = [0] * len(first) + [1] * len(second)
        output = self._bert.encoder.forward_batch([first + second], token_type_ids=[token_types])
        [pooled] = np.array(output.pooler_output)
        return float(pooled @ self._weights + self._bert.settings["classifier_bias"])


def _load_model(job: str, folder: Path, converted: Path) -> _Embedder | _Reranker:
    is_reranker = job == "rerank"

    def convert(target: Path) -> None:
        from pknd.formats.embedding.conversion import convert_bert

        if fingerprint(folder) != converted.name:
            raise ModelError("the model's files have changed")
        convert_bert(folder, target, is_reranker=is_reranker)

    def load(source: Path) -> _Embedder | _Reranker:
        model = _Reranker(source) if is_reranker else _Embedder(source)
        # Libraries load some parts at their first use, which confinement would forbid.
        model.answer(model.SAMPLE_REQUEST)
        return model

    try:
        return load_converted(converted, convert, load)
    except ModelError:
        raise
    except OSError as error:
        raise ModelError(f"the model in {folder} cannot be converted: {error.strerror}") from error
    # The libraries raise plain exceptions.
    except Exception as error:
        raise ModelError(f"the model in {folder} is damaged, or of a kind that pkn cannot read") from error


def serve(pipes: Pipes, job: str, folder: str, converted: str) -> None:
    # Threads inherit the priority, so this comes before the model starts any.
    system.lower_priority(_NICENESS)
    try:
        model = _load_model(job, Path(folder), Path(converted))
    except ModelError as error:
        pipes.send(FAILED, str(error).encode(errors="replace"))
        # The daemon reads only after it has written.
        pipes.serve(lambda _: b"")
        return
    system.trim_heap()
    system.confine(_MAX_MEMORY_BYTES)
    pipes.serve(model.answer)


if __name__ == "__main__":
    serve(Pipes.to_daemon(), *sys.argv[1:])
