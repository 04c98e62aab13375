"""Answers with passages over 10,000 notes, beside tantivy with stored texts and snippets.

No question is asked twice. pknd's time runs from the request on its socket to the parsed result; its time
"inside" ends when the result is made, before JSON and HTTP. tantivy runs in this process.

The made notes are short and have few different words. `PKN_BENCH_FOLDER` names a folder of real Markdown
notes to take in their place.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from itertools import islice
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

import tantivy

from bench.daemons import ask, client_of, import_folder, wait_until_idle
from bench.documents import notes, questions, write_folder
from bench.report import Figure
from pkn_protocol.search.passages import PASSAGE_CHARS
from tests.support.harness import Node, running

NOTES = 10_000
ROUNDS = 5
LIMIT, LIMIT_OF_MANY, TYPING_MS = 3.0, 2.0, 50.0
_A_ROUND, _A_LONG_ROUND = 20, 5
_HITS_WHILE_TYPING = 8


def run() -> list[Figure]:
    documents = _documents()
    unasked = iter(questions(documents, 1000))
    ms: dict[str, list[float]] = {}

    def measure(name: str, answer: Callable[[str], object], asked: Iterable[str]) -> None:
        ms.setdefault(name, []).append(median(_ms(answer, words) for words in asked))

    with TemporaryDirectory(prefix="pkn-bench-") as temporary:
        folder = Path(temporary)
        write_folder(folder / "notes", documents)
        theirs = _tantivy(folder / "tantivy", documents)
        node = Node("Anna", folder)
        with running(node):
            import_folder(node, folder / "notes")
            wait_until_idle(node)
            client = client_of(node)
            inside: list[float] = []

            def ours(words: str, limit: int) -> None:
                inside.append(ask(client, words, limit=limit)["elapsed_ms"])

            for _ in range(ROUNDS):
                for limit in (10, 20, 200):
                    asked = list(islice(unasked, _A_ROUND if limit == 10 else _A_LONG_ROUND))
                    measure(f"pknd, {limit} results", partial(ours, limit=limit), asked)
                    ms.setdefault(f"inside, {limit} results", []).append(median(inside[-len(asked) :]))
                    measure(f"tantivy, {limit} results", partial(theirs, limit=limit), asked)
                phrases = [f'"the {words.split()[0]}"' for words in islice(unasked, _A_LONG_ROUND)]
                measure("pknd, a phrase", partial(ours, limit=10), phrases)
                typed = next(unasked)
                letters = [typed[:end] for end in range(2, len(typed) + 1)]
                measure("typing", partial(ours, limit=_HITS_WHILE_TYPING), letters)

    def ratio(name: str, one: str, other: str, limit: float | None) -> Figure:
        ratios = [a / b for a, b in zip(ms[f"{one} results"], ms[f"{other} results"], strict=True)]
        return Figure(name, median(ratios), "×", limit, samples=ratios)

    typing = ms.pop("typing")
    return [
        ratio("10 results inside, by tantivy", "inside, 10", "tantivy, 10", LIMIT),
        ratio("… over the socket", "pknd, 10", "tantivy, 10", LIMIT),
        ratio("200 results inside, by tantivy", "inside, 200", "tantivy, 200", None),
        ratio("200 results, by 20", "pknd, 200", "pknd, 20", LIMIT_OF_MANY),
        ratio("… the same of tantivy", "tantivy, 200", "tantivy, 20", None),
        Figure("results after each typed letter", median(typing), "ms", TYPING_MS, samples=typing),
        *(Figure(name, median(samples), "ms", samples=samples) for name, samples in ms.items()),
    ]


def _documents() -> dict[str, str]:
    if not (folder := os.environ.get("PKN_BENCH_FOLDER")):
        return notes(NOTES)
    files = enumerate(sorted(Path(folder).rglob("*.md")))
    return {str(number): f"{path.stem}\n{path.read_text('utf-8', 'replace')}" for number, path in files}


def _ms(answer: Callable[[str], object], words: str) -> float:
    began = time.perf_counter()
    answer(words)
    return (time.perf_counter() - began) * 1000


def _tantivy(folder: Path, documents: Mapping[str, str]) -> Callable[..., object]:
    folder.mkdir()
    fields = ["title", "text"]
    builder = tantivy.SchemaBuilder()
    for name in fields:
        builder.add_text_field(name, stored=True, tokenizer_name="en_stem")
    schema = builder.build()
    index = tantivy.Index(schema, path=str(folder))
    writer = index.writer(heap_size=200_000_000, num_threads=1)
    for document in documents.values():
        title, _, text = document.partition("\n")
        writer.add_document(tantivy.Document(title=title, text=text))
    writer.commit()
    writer.wait_merging_threads()
    index.reload()
    searcher = index.searcher()

    def answer(words: str, limit: int) -> object:
        query = index.parse_query(words, fields)
        snippets = tantivy.SnippetGenerator.create(searcher, query, schema, "text")
        snippets.set_max_num_chars(PASSAGE_CHARS)
        found = [searcher.doc(address) for _, address in searcher.search(query, limit).hits]
        return [(one["title"], snippets.snippet_from_doc(one).to_html()) for one in found]

    return answer
