"""The confined process that holds a model. Its arguments are the model's folder and fingerprint.

A request is a JSON list of texts, each a title followed by sentences. The reply is described in `embedder`.
"""

from __future__ import annotations

import json
import struct
import sys
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np
import tokenizers

from pkn_system import system
from pknd.base.worker import Pipes
from pknd.formats.embedding.bert import Bert
from pknd.formats.embedding.models import LENGTH, POOLING, fingerprint
from pknd.formats.hub.download import CONFIG, FAILED, TOKENIZER, WEIGHTS, ModelError

_MEMORY_BYTES = 4 * 1024**3
"""Address space, which also suffices for a large BERT."""
_NICENESS = 5
"""Questions pass through this process too, so it must not starve."""
_MAX_TOKENS = 256


class _Model:
    def __init__(self, folder: Path) -> None:
        config = _settings(folder / CONFIG)
        tokenizers.set_max_threads(1)
        self._tokenizer = tokenizers.Tokenizer.from_file(folder / TOKENIZER).compile()
        self._bert = Bert(folder / WEIGHTS, config)
        self._first, self._last = self._tokenizer.encode("", padding=None).ids
        trained = _settings(folder / LENGTH).get("max_seq_length") or _MAX_TOKENS
        self._room = min(trained, config["max_position_embeddings"], _MAX_TOKENS) - 1
        self._by_first = _pools_by_first(folder)
        self._head = struct.pack("<II", config["hidden_size"], config["vocab_size"])

    def answer(self, request: bytes) -> bytes:
        packed = [self._packed(title, sentences) for title, *sentences in json.loads(request)]
        counts, vectors = [], []
        for (_, ends), tokens in zip(packed, self._bert([ids for ids, _ in packed]), strict=True):
            counts.append(len(ends))
            vectors.append(tokens[:, 0] if self._by_first else tokens.mean(axis=1))
            vectors += [tokens[:, start : max(end, start + 1)].mean(axis=1) for start, end in pairwise(ends)]
        return self._head + np.array(counts, "<u4").tobytes() + np.array(vectors, "<f4").tobytes()

    def _packed(self, title: str, sentences: Sequence[str]) -> tuple[list[int], list[int]]:
        """Return the tokens of the title and of the sentences that fit, and where each of these ends."""
        ids = [self._first, *self._ids(title)[: self._room // 3]]
        ends = [len(ids)]
        for sentence in sentences:
            more = ids + self._ids(sentence)
            if len(more) > self._room and len(ends) > 1:
                break
            ids = more[: self._room]
            ends.append(len(ids))
        return [*ids, self._last], ends

    def _ids(self, text: str) -> list[int]:
        return self._tokenizer.encode(text, add_special_tokens=False, padding=None, truncation=None).ids


def _pools_by_first(folder: Path) -> bool:
    """Tell whether the first token stands for a text, or the mean of all.

    sentence-transformers names the mode since its version 5.4. Before, each mode had a flag.
    """
    stated = _settings(folder / POOLING)
    flagged = [key.removeprefix("pooling_mode_") for key, on in stated.items() if "_mode_" in key and on]
    modes = stated.get("pooling_mode") or flagged or "mean"
    mode = modes if isinstance(modes, str) else " and ".join(modes)
    if mode not in ("cls", "cls_token", "mean", "mean_tokens"):
        raise ModelError(f"the model in {folder} pools by {mode}, and pkn knows only mean and cls")
    return mode.startswith("cls")


def _settings(path: Path) -> dict[str, Any]:
    return dict(json.loads(path.read_bytes())) if path.is_file() else {}


def _load(folder: Path, expected: str) -> _Model:
    if fingerprint(folder) != expected:
        raise ModelError("the model's files have changed")
    try:
        model = _Model(folder)
        # Libraries load some parts at their first use, which confinement would forbid.
        model.answer(b'[["a", "b"]]')
    except ModelError:
        raise
    # The tokenizer raises plain exceptions.
    except Exception as error:
        raise ModelError(f"the model in {folder} is damaged, or of a kind that pkn cannot read") from error
    return model


def serve(pipes: Pipes, folder: str, expected: str) -> None:
    try:
        model = _load(Path(folder), expected)
        system.lower_priority(_NICENESS)
        system.confine(_MEMORY_BYTES)
        pipes.serve(model.answer)
    except ModelError as error:
        pipes.send(FAILED, str(error).encode(errors="replace"))
        # The daemon reads only after it has written.
        pipes.serve(lambda _: b"")


if __name__ == "__main__":
    serve(Pipes.to_daemon(), *sys.argv[1:])
