"""CPU time of ordering 30 far results by meaning, beside the bare model on the same titles and excerpts.

The asker has the English model, and a friend of her friend has the notes. A search by words alone is
subtracted from hers.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory

import psutil

from bench.daemons import client_of, wait_until_idle
from bench.documents import notes
from bench.meaning import embedded, worker_of
from bench.report import Figure
from bench.sizes import sized
from pkn_protocol.control.items import PUBLISH, PublishRequest
from pkn_protocol.control.query import QUERY, QueryRequest
from pkn_protocol.control.status import STATUS
from pkn_protocol.search.meaning import MAX_EMBEDDED_REMOTE_HITS
from pknd.formats.capture.syntax.excerpts import excerpt_of
from pknd.formats.embedding.embedder import Embedder
from pknd.formats.embedding.models import fingerprint
from tests.support.harness import Node, running, trust_each_other
from tests.support.models import english_model

_ROUNDS = sized(1, 5, 10)
_BARE_BATCH = 10


def run() -> Iterator[Figure]:
    texts = [
        text.partition("\n")[::2] for text in notes(_ROUNDS * MAX_EMBEDDED_REMOTE_HITS, size=1000).values()
    ]
    # Each question finds its own thirty notes, so none of them is embedded yet.
    rounds = {f"what about flow{number} here": texts[number::_ROUNDS] for number in range(_ROUNDS)}
    with TemporaryDirectory(prefix="pkn-bench-") as folder:
        anna, _, bea = chain = [Node(name, Path(folder)) for name in ("Anna", "Carla", "Bea")]
        with running(*chain):
            _publish(bea, [*rounds.values()])
            for first, second in pairwise(chain):
                trust_each_other(first, second)
                first.connect(second)
            for node in reversed(chain):
                wait_until_idle(node)
            embedded(anna, "asker")
            yield from _measure(anna, rounds)


def _publish(author: Node, rounds: list[list[tuple[str, str]]]) -> None:
    client = client_of(author)
    for number, texts in enumerate(rounds):
        for title, text in texts:
            request = PublishRequest(text=f"{text} flow{number}", title=title, audience="public", lang="en")
            client.call(PUBLISH, request)


def _measure(asker: Node, rounds: dict[str, list[tuple[str, str]]]) -> Iterator[Figure]:
    client = client_of(asker)
    processes = [psutil.Process(client.call(STATUS).pid), worker_of(asker)]

    def search(question: str, *, words_only: bool = False) -> float:
        before = sum(map(_cpu_seconds, processes))
        result = client.json(QUERY, QueryRequest(question, words_only=words_only, timeout_ms=30_000))
        if result["meaning_problem"] or not result["hits"]:
            raise RuntimeError(f"{question!r} was not ordered: {result['meaning_problem'] or 'no hits'}")
        return sum(map(_cpu_seconds, processes)) - before

    embedder = Embedder(english_model(), fingerprint(english_model()))
    with closing(embedder.worker):
        embedder.embed([["", "load the model"]])
        model = psutil.Process(embedder.worker.pid)
        search(next(iter(rounds)), words_only=True)
        first = again = bare = 0.0
        for question, texts in rounds.items():
            by_words = search(question, words_only=True)
            first += search(question) - by_words
            again += search(question) - by_words
            summaries = [[title, excerpt_of(text, title)] for title, text in texts]
            before = _cpu_seconds(model)
            for start in range(0, MAX_EMBEDDED_REMOTE_HITS, _BARE_BATCH):
                embedder.embed(summaries[start : start + _BARE_BATCH])
            bare += _cpu_seconds(model) - before
    for name, seconds in (("ordering 30 far results", first), ("the same search again", again)):
        beside = ("the bare model", 1000 * bare / _ROUNDS)
        yield Figure(name, 1000 * seconds / _ROUNDS, "ms of CPU", beside=beside)


def _cpu_seconds(process: psutil.Process) -> float:
    return float(sum(process.cpu_times()[:2]))
