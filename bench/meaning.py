"""Quality and time of search with the models, beside words alone, at another member of a team.

`PKN_BENCH_HANDBOOK` names the folder that `handbook_questions.tsv` is about.
The large size adds the collections, and questions in other languages.

docs/performance.md has the method and its limits.
"""

import random
import sqlite3
import time
from collections.abc import Iterator, Mapping
from contextlib import closing
from functools import partial
from pathlib import Path
from statistics import mean, median
from string import ascii_lowercase

import psutil

from bench.circle_of_two import Member, member_of, member_with
from bench.documents import COLLECTIONS, Collection, collection, is_there, made_collection, pages_named_by
from bench.known_titles import mean_reciprocal_ranks
from bench.relevance import central_ndcg, ndcg
from bench.report import Figure, Skipped
from bench.sizes import SIZE
from bench.typing_errors import rarest_words
from pkn_protocol.control.status import STATUS
from tests.support.harness import Node
from tests.support.needs import why_lacking

LANGUAGES = ("de", "es", "ru", "zh")
_EVERY = 4
"""Of XQuAD's 1,190 questions."""
_DIMENSIONS = 384
_MAX_POLLS = 7200


def run() -> Iterator[Figure]:
    if reason := why_lacking("model"):
        raise Skipped(reason)
    if SIZE == "large":
        yield from _collections()
    if SIZE == "tiny":
        team = member_with(made_collection(documents=10, queries=0))
    else:
        team = member_of(pages_named_by("PKN_BENCH_HANDBOOK"))
    with team as member:
        yield from _embedded(member.node, "handbook")
        yield from _handbook(member)


def _collections() -> Iterator[Figure]:
    for held in map(collection, filter(is_there, COLLECTIONS)):
        with member_with(held) as member:
            yield from _embedded(member.node, held.name)
            yield from _judged(held, member)
            yield _half_done(held, member)
    if foreign := [collection(name) for lang in LANGUAGES if is_there(name := f"xquad-{lang}-en")]:
        with member_with(foreign[0]) as member:
            yield from _embedded(member.node, "xquad", "multilingual")
            yield from (_foreign(held, member) for held in foreign)
            yield _nonsense("xquad", member)


def _embedded(node: Node, name: str, model: str = "english") -> list[Figure]:
    """Choose a model, wait for all vectors, and tell what the worker took."""
    node.pkn("config", "set", "meaning", model)
    memory = 0
    for _ in range(_MAX_POLLS):
        state = node.control.call(STATUS).meaning
        if state is None or state.problem:
            break
        if state.ready:
            worker = _worker_of(node, "embed")
            memory = max(memory, worker.memory_info().rss)
            if state.done == state.total:
                return [
                    Figure(f"{name}, embedding {state.total} items", sum(worker.cpu_times()[:2]), "s of CPU"),
                    Figure(f"{name}, memory of the worker", memory / 2**20, "MiB"),
                ]
        time.sleep(1)
    raise RuntimeError(f"the items are not embedded: {state}")


def _worker_of(node: Node, job: str) -> psutil.Process:
    children = psutil.Process(node.control.call(STATUS).pid).children()
    return next(one for one in children if job in one.cmdline())


def _quality(held: Collection, member: Member, asked: Mapping[str, str]) -> list[float]:
    """Return the mean nDCG@10 with meaning, and by words alone."""
    return [
        mean(
            ndcg(member.found(text, words_only=only), held.grades.get(key, {})) for key, text in asked.items()
        )
        for only in (False, True)
    ]


def _figure(name: str, unit: str, both: float, words: float) -> Figure:
    return Figure(name, both, unit, beside=("by words", words))


def _judged(held: Collection, member: Member) -> list[Figure]:
    central = central_ndcg(held)
    both, words = _quality(held, member, held.queries)
    keywords = {key: " ".join(its) for key, its in rarest_words(held).items()}
    titles, plain = (
        mean_reciprocal_ranks(held, partial(member.found, words_only=one)) for one in (False, True)
    )
    return [
        _figure(f"{held.name}, questions as pasted", "× central nDCG@10", both / central, words / central),
        _figure(f"{held.name}, their three rarest words", "nDCG@10", *_quality(held, member, keywords)),
        *(
            _figure(f"{held.name}, titles known by {n} of their words", "MRR", titles[n], plain[n])
            for n in titles
        ),
        _nonsense(held.name, member),
    ]


def _half_done(held: Collection, member: Member) -> Figure:
    """Go back to where half of the items have the vector of their summary, and the others none."""
    member.node.stop()
    with closing(sqlite3.connect(member.node.home / "pkn.db")) as db, db:
        db.execute("DELETE FROM embedding WHERE doc < (SELECT avg(doc) FROM document)")
        db.execute("UPDATE embedding SET vectors = substr(vectors, 1, ?), passages = x''", (_DIMENSIONS,))
    member.node.start().pkn("config", "set", "meaning", "english")
    return _figure(
        f"{held.name}, with half of the summaries", "nDCG@10", *_quality(held, member, held.queries)
    )


def _nonsense(name: str, member: Member) -> Figure:
    chance = random.Random(1)
    asked = [
        " ".join("".join(chance.choices(ascii_lowercase, k=chance.randint(6, 12))) for _ in range(1 + n % 4))
        for n in range(100)
    ]
    finding = [text for text in asked if member.found(text)]
    return Figure(f"{name}, random letters that find something", len(finding), "%", details={"are": finding})


def _foreign(held: Collection, member: Member) -> Figure:
    both, words = _quality(held, member, dict(list(held.queries.items())[::_EVERY]))
    return _figure(held.name, "nDCG@10", both, words)


def _handbook(member: Member) -> list[Figure]:
    lines = Path(__file__).with_name("handbook_questions.tsv").read_text(encoding="utf-8").splitlines()
    rows = [line.split("\t") for line in lines if not line.startswith("#")]
    results: list[list[tuple[list[str], set[str]]]] = [[], []]
    times: list[list[float]] = [[], []]
    for text, *pages in rows:
        for only in (False, True):
            start = time.perf_counter()
            results[only].append((member.found(text, words_only=only), set(pages)))
            times[only].append(1000 * (time.perf_counter() - start))
    answered = [
        _figure(
            f"handbook, answered up to rank {first}",
            f"of {len(rows)}",
            *(sum(not pages.isdisjoint(found[:first]) for found, pages in one) for one in results),
        )
        for first in (1, 3, 10)
    ]
    memory = _worker_of(member.node, "rerank").memory_info().rss
    return [
        *answered,
        _figure("handbook, time of a question", "ms", *map(median, times)),
        Figure("handbook, the reranker's memory", memory / 2**20, "MiB"),
    ]
