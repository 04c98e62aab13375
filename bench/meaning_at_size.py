"""The time of a question with and without meaning among 100,000 notes.

Embedding them would take hours. So the vectors are synthetic: each note gets those of one of 200 really
embedded notes, with noise. The notes are of a circle, and its owner asks. Times are CPU times of daemon and
worker, which take turns. `PKN_BENCH_NOTES` names another size.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

import numpy as np

from bench.daemons import cpu_seconds, import_folder, resident_mib, wait_until_idle
from bench.documents import collection, is_there, notes, questions, write_folder
from bench.meaning import embedded, worker_of
from bench.report import Figure
from pkn_protocol.control.query import QUERY, QueryRequest, Scope
from tests.support.harness import Node, running

_REAL, _NOISE = 200, 20
ROUNDS, _ASKED = 5, 20


def run() -> list[Figure]:
    documents = notes(int(os.environ.get("PKN_BENCH_NOTES", "100000")))
    with TemporaryDirectory(prefix="pkn-bench-") as temporary:
        return _measured(_filled(Path(temporary), documents), documents)


def _filled(folder: Path, documents: dict[str, str]) -> Node:
    sample, anna = Node("Sample", folder), Node("Anna", folder)
    for node, count in ((sample, _REAL), (anna, len(documents))):
        write_folder(folder / f"notes-{node.name}", dict(list(documents.items())[:count]))
        with running(node):
            node.pkn("circle", "new", "team")
            import_folder(node, folder / f"notes-{node.name}", "team")
            if node is sample:
                embedded(node, "sample")
            wait_until_idle(node)
    real, chance = sample.asked_of_disk("SELECT vectors, sentences FROM embedding"), np.random.default_rng(1)
    with closing(sqlite3.connect(anna.home / "pkn.db")) as db, db:
        db.executemany(
            "INSERT INTO embedding_model VALUES (?)", sample.asked_of_disk("SELECT * FROM embedding_model")
        )
        for number, (doc,) in enumerate(db.execute("SELECT doc FROM document").fetchall()):
            vectors, sentences = real[number % len(real)]
            noisy = np.frombuffer(vectors, np.int8) + chance.normal(0, _NOISE, len(vectors))
            blob = noisy.clip(-127, 127).astype(np.int8).tobytes()
            db.execute("INSERT INTO embedding VALUES (NULL, ?, ?, ?)", (doc, blob, sentences))
    anna.pkn("config", "set", "meaning", "english")
    return anna


def _measured(node: Node, documents: dict[str, str]) -> list[Figure]:
    kinds = {"three words": list(questions(documents, ROUNDS * _ASKED))}
    if is_there("cran"):
        kinds["a question"] = list(collection("cran").queries.values())[: ROUNDS * _ASKED]
    figures = []
    with running(node):
        embedded(node, "notes")
        wait_until_idle(node)
        for name, asked in kinds.items():
            node.query(asked[0])
            # The second of a pair finds the caches warm, which counts against meaning.
            times = [[_ms(node, asked[at::ROUNDS], only) for only in (False, True)] for at in range(ROUNDS)]
            ratios = [both / words for both, words in times]
            details = {"notes": len(documents), "ms_with_and_without": times}
            figures.append(Figure(name, median(ratios), "× by words", samples=ratios, details=details))
        [(size,)] = node.asked_of_disk("SELECT avg(length(vectors) + length(sentences)) FROM embedding")
        return [
            *figures,
            Figure("daemon", resident_mib(node), "MiB"),
            Figure("vectors of a note", size, "bytes"),
        ]


def _ms(node: Node, asked: Sequence[str], words_only: bool) -> float:
    worker, client = worker_of(node), node.control
    before = cpu_seconds(node) + sum(worker.cpu_times()[:2])
    for text in asked:
        if problem := client.call(
            QUERY, QueryRequest(text, scope=Scope.LOCAL, words_only=words_only)
        ).meaning_problem:
            raise RuntimeError(problem)
    return (cpu_seconds(node) + sum(worker.cpu_times()[:2]) - before) / len(asked) * 1000
