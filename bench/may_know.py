"""Precision and recall of "Bea may know" and "your note may answer", on XQuAD.

The threshold was tuned on one half of the 48 articles, and this measures the other. In each of ten deals,
three people get four articles each. The questions on the other twelve should get no name.
"""

from __future__ import annotations

import random
import sqlite3
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from statistics import mean

from bench.dealt import NOW, dealt
from bench.documents import COLLECTIONS, collection, is_there
from bench.report import Figure, Skipped
from bench.sizes import sized
from pkn_protocol.records.ids import Cid
from pknd.finding.search.matching.answering import answering_notes
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.records.lookup import Filter

_XQUAD = "xquad-en-en"
_PEOPLE, _DEALT, _ABSTRACTS = 3, 12, 450
_NAMED_PEOPLE, _NAMED_NOTES = 2, 3
_Questions = Sequence[tuple[str, str]]
"""Each question with the paragraph that answers it."""
_Trial = tuple[Sequence[object], object]
"""The suggestions, and the right one if there is any."""


def run(half: slice = slice(24, 48)) -> Iterator[Figure]:
    if not is_there(_XQUAD):
        raise Skipped(f"{_XQUAD} is missing")
    xquad, by_title = collection(_XQUAD), defaultdict[str, dict[str, str]](dict)
    for name, text in xquad.documents.items():
        by_title[text.partition("\n")[0]][name] = text
    articles = [by_title[title] for title in sorted(by_title)]
    random.Random(1).shuffle(articles)
    articles = articles[half]
    asked = [
        (text, name)
        for number, text in xquad.queries.items()
        for name in xquad.grades[number]
        if any(name in article for article in articles)
    ]
    lines = Path(__file__).with_name("reworded_questions.tsv").read_text(encoding="utf-8").splitlines()
    reworded = [line.partition("\t")[::2] for line in lines if not line.startswith("#")]
    yield from _measure("XQuAD", articles, asked)
    yield from _measure("in other words", articles, reworded)
    if all(map(is_there, COLLECTIONS)):
        abstracts = [
            text for name in COLLECTIONS for text in [*collection(name).documents.values()][-_ABSTRACTS:]
        ]
        yield from _measure("XQuAD among unrelated abstracts", articles, asked, abstracts)


def _measure(
    label: str, articles: Sequence[Mapping[str, str]], asked: _Questions, unrelated: Sequence[str] = ()
) -> Iterator[Figure]:
    trials: dict[str, list[_Trial]] = {"people": [], "notes": []}
    for seed in range(sized(1, 3 if unrelated else 10, 10)):
        parts = random.Random(seed).sample(articles, _DEALT)
        parts += [{f"unrelated {number}": text} for number, text in enumerate(unrelated)]
        shares = [
            {name: text for part in parts[person::_PEOPLE] for name, text in part.items()}
            for person in range(_PEOPLE)
        ]
        writers = {name: person for person, share in enumerate(shares) for name in share}
        with (
            tempfile.TemporaryDirectory(prefix="pkn-bench-") as folder,
            dealt([{}, *shares], Path(folder, "homes"), exchanged=True) as ((go_between, *homes), names),
        ):
            for question, answer in asked:
                people = dict.fromkeys(writers[names[note]] for note in _notes(go_between.db, question))
                trials["people"].append(([*people][:_NAMED_PEOPLE], writers.get(answer)))
                for home, share in zip(homes, shares, strict=True):
                    notes = [names[note] for note in _notes(home.db, question)]
                    trials["notes"].append((notes[:_NAMED_NOTES], answer if answer in share else None))
    for subject, found in trials.items():
        outcomes = {
            "precision": [name == right for named, right in found for name in named],
            "recall": [right in named for named, right in found if right is not None],
            "named although none knows": [bool(named) for named, right in found if right is None],
        }
        for measure, cases in outcomes.items():
            yield Figure(
                f"{label}, {subject}, {measure}", 100 * mean(cases or [0]), "%", details={"cases": len(cases)}
            )


def _notes(db: sqlite3.Connection, question: str) -> list[Cid]:
    return [
        hit.held.record.id
        for hit in answering_notes(db, IndexReader(db), question, "en", Filter(now=NOW), lambda _: True)
    ]
