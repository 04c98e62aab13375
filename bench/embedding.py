"""The English model in pkn's worker beside onnxruntime with floats: CPU time, agreement and memory.

Both have one thread, and take turns. The worker's time includes its pipes. onnxruntime gets one text at a
time, which spares it all padding.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Sequence
from contextlib import closing
from pathlib import Path
from statistics import median

import numpy as np
import psutil
from tokenizers import Tokenizer, Truncation

from bench.documents import texts
from bench.report import Figure
from pknd.formats.embedding.bert import Floats
from pknd.formats.embedding.embedder import Download, Embedder
from pknd.formats.embedding.models import TOKENIZER, fingerprint

ROUNDS = 5
KINDS = (("passages", 160, 3, 12), ("summaries", 50, 9, 36), ("questions", 12, 1, 40))
"""Name, words of a text, texts in a request as the daemon sends them, and texts in a round."""


def run() -> list[Figure]:
    folder = Download("system").folder_of("english")
    reference, embedder = _onnx(folder), Embedder(folder, fingerprint(folder))
    words = " ".join(texts()[1].values()).split()
    figures, cosines, sizes = [], [], []
    with closing(embedder.worker):
        embedder.embed([["", "start"]])
        worker = psutil.Process(embedder.worker.pid)
        for name, length, batch, count in KINDS:
            some = [" ".join(words[at * length : (at + 1) * length]) for at in range(count)]
            ours, theirs = [], []
            for _ in range(ROUNDS):
                began = sum(worker.cpu_times()[:2])
                found = _embedded(embedder, some, batch)
                ours.append(sum(worker.cpu_times()[:2]) - began)
                sizes.append(worker.memory_info().rss / 2**20)
                began = time.process_time()
                expected = list(map(reference, some))
                theirs.append(time.process_time() - began)
                cosines += [float(one @ other) for one, other in zip(found, expected, strict=True)]
            ratios = [one / other for one, other in zip(ours, theirs, strict=True)]
            details = {"ms": median(ours) / count * 1000, "onnxruntime_ms": median(theirs) / count * 1000}
            figures.append(
                Figure(name, median(ratios), "× onnxruntime", 1.3, samples=ratios, details=details)
            )
    return [
        *figures,
        Figure("least agreement", min(cosines), "cosine", 0.999, at_least=True),
        Figure("memory of the worker", max(sizes), "MiB", 200),
    ]


def _embedded(embedder: Embedder, some: Sequence[str], batch: int) -> list[Floats]:
    requests = [[["", text] for text in some[at : at + batch]] for at in range(0, len(some), batch)]
    return [one.vector for request in requests for one in embedder.embed(request)]


def _onnx(folder: Path) -> Callable[[str], Floats]:
    # Both libraries read these when they load.
    os.environ.update(ORT_DISABLE_TELEMETRY="1", HF_HUB_DISABLE_TELEMETRY="1")
    import onnxruntime
    from huggingface_hub import hf_hub_download

    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = options.inter_op_num_threads = 1
    path = hf_hub_download("Xenova/all-MiniLM-L6-v2", "onnx/model.onnx", token=False)
    session = onnxruntime.InferenceSession(path, options, providers=["CPUExecutionProvider"])
    tokenizer = Tokenizer.from_file(folder / TOKENIZER).compile()

    def embed(text: str) -> Floats:
        ids = np.array([tokenizer.encode(text, padding=None, truncation=Truncation(256)).ids], np.int64)
        given = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
        vector: Floats = session.run(None, given)[0][0].mean(axis=0)
        vector /= np.linalg.norm(vector)
        return vector

    return embed
