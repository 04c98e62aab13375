"""Precision and recall of "Bea may know" and "your note may answer".

`PKN_BENCH_QUESTIONS` names collections of real questions, as folders in the form of PATH. Half of their
questions get one answering note. The others are on the same subject, lose their answers, and should get no
name. These are measured by words, and with the English model. XQuAD is measured by words.

Up to 300 notes are dealt to six people, once. The real questions are 252 reworded titles of StackFAQ, by
Karan and Šnajder, and 200 titles of Beer and Coffee Stack Exchange (`drinks`). All their texts are by the
sites' contributors (CC BY-SA). The thresholds were tuned on these questions, and the model was trained on
Stack Exchange, which both flatter the figures. Incomplete labels lower the precision.

Of 24 articles of XQuAD, by Artetxe, Ruder and Yogatama (CC BY-SA 4.0), 12 are dealt to three people, and the
questions are on all 24. Unanswerable ones are then on other subjects, which is far easier. XQuAD's questions
reuse their paragraphs' words. The forty in other words are model-written and model-labelled.
"""

import os
import random
import sqlite3
import tempfile
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import cache
from pathlib import Path
from statistics import mean
from typing import NamedTuple

import numpy as np

from bench import documents
from bench.dealt import NOW, dealt
from bench.report import Figure, Skipped
from bench.sizes import sized
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.experts import HINT_THRESHOLD, NEWS_THRESHOLD
from pkn_protocol.search.meaning import MIN_COSINE
from pknd.formats.capture.syntax.excerpts import excerpt_of
from pknd.formats.embedding.clients import Embedder
from pknd.formats.embedding.models import fingerprint
from pknd.search.experts.evidence import find_evidence, parse_question, take_passing
from pknd.search.matching.matcher import MatcherFactory
from pknd.search.matching.reading.texts import no_text
from pknd.search.meaning.indexer import first_passage, split_sentences
from pknd.search.meaning.ranking import Calibration, QueryEmbedding
from pknd.search.meaning.vectors import Floats, VectorIndex, pack_vector
from pknd.storage.store.index import embeddings
from pknd.storage.store.records.lookup import ItemFilter
from tests.support.models import english_model

_XQUAD = "xquad-en-en"
_XQUAD_PEOPLE, _ARTICLES, _ABSTRACTS = 3, 12, 450
_PEOPLE, _NOTES, _TOPICS = 6, sized(20, 300, 300), sized(10, 200, 200)
_NAMED_PEOPLE, _NAMED_NOTES = 2, 3
_Trial = tuple[Sequence[object], Collection[object]]
"""The suggestions, and those that would be right."""


class _Deal(NamedTuple):
    """Each person's texts by name, and each question with the names of the texts that answer it."""

    shares: Sequence[Mapping[str, str]]
    asked: Sequence[tuple[str, Collection[str]]]


def run() -> Iterator[Figure]:
    folders = [Path(name) for name in os.environ.get("PKN_BENCH_QUESTIONS", "").split(os.pathsep) if name]
    if not (folders or documents.is_there(_XQUAD)):
        raise Skipped(f"{_XQUAD} is missing, and PKN_BENCH_QUESTIONS names no folder")
    if documents.is_there(_XQUAD):
        yield from _xquad()
    for collection in map(documents.collection_in, folders):
        deals = [_real_deal(collection, random.Random(seed)) for seed in range(sized(1, 1, 10))]
        yield from _measure(f"{collection.name} by words", deals)
        with closing(_Vectors()) as vectors:
            yield from _measure(f"{collection.name} with the model", deals, vectors)


def _real_deal(collection: documents.Collection, chance: random.Random) -> _Deal:
    by_answers = defaultdict[tuple[str, ...], list[str]](list)
    for number, question in collection.queries.items():
        grades = collection.grades.get(number, {})
        answers = sorted(name for name in grades.keys() & collection.documents.keys() if grades[name] > 0)
        if answers:
            by_answers[tuple(answers)].append(question)
    topics = chance.sample(sorted(by_answers), min(_TOPICS, len(by_answers)))
    answering = {chance.choice(answers) for answers in topics[::2]}
    others = sorted(collection.documents.keys() - {name for answers in topics for name in answers})
    names = [*sorted(answering), *chance.sample(others, min(_NOTES - len(answering), len(others)))]
    chance.shuffle(names)
    shares = [
        {name: collection.documents[name] for name in names[person::_PEOPLE]} for person in range(_PEOPLE)
    ]
    return _Deal(shares, [(question, answers) for answers in topics for question in by_answers[answers]])


def _xquad() -> Iterator[Figure]:
    """Deal 12 of 24 articles to three people, and ask the questions on all 24."""
    xquad = documents.collection(_XQUAD)
    by_title = defaultdict[str, dict[str, str]](dict)
    for name, text in xquad.documents.items():
        by_title[text.partition("\n")[0]][name] = text
    articles = [by_title[title] for title in sorted(by_title)]
    random.Random(1).shuffle(articles)
    articles = articles[24:]
    asked = [
        (text, [name])
        for number, text in xquad.queries.items()
        for name in xquad.grades[number]
        if any(name in article for article in articles)
    ]
    lines = Path(__file__).with_name("reworded_questions.tsv").read_text(encoding="utf-8").splitlines()
    reworded = [(text, names) for text, *names in (line.split("\t") for line in lines if line[:1] != "#")]

    def deals(questions: Sequence[tuple[str, list[str]]], unrelated: Sequence[str] = ()) -> Iterator[_Deal]:
        for seed in range(1 if unrelated else sized(1, 3, 10)):
            parts = random.Random(seed).sample(articles, _ARTICLES)
            parts += [{f"unrelated {number}": text} for number, text in enumerate(unrelated)]
            shares = [
                {name: text for part in parts[person::_XQUAD_PEOPLE] for name, text in part.items()}
                for person in range(_XQUAD_PEOPLE)
            ]
            yield _Deal(shares, questions)

    yield from _measure("XQuAD", deals(asked))
    yield from _measure("in other words", deals(reworded))
    if all(map(documents.is_there, documents.COLLECTIONS)):
        abstracts = [
            text
            for name in documents.COLLECTIONS
            for text in [*documents.collection(name).documents.values()][-_ABSTRACTS:]
        ]
        yield from _measure("XQuAD among unrelated abstracts", deals(asked, abstracts))


class _Vectors:
    """The English model. It embeds each text once, as the daemon would."""

    def __init__(self) -> None:
        self._fingerprint = fingerprint(english_model())
        self._embedder = Embedder(english_model(), Path("build/bench-embedding", self._fingerprint))
        self._of_question = cache(self._embed_question)
        self._of_text = cache(self._embed_text)

    def store(self, db: sqlite3.Connection, texts: Mapping[Cid, str]) -> Callable[[str], QueryEmbedding]:
        """Store the vectors of a home's notes. Return the maker of its questions."""
        embeddings.choose_model(db, self._fingerprint)
        queue = embeddings.next_queued(db, len(texts))
        embeddings.put_vectors(
            db, [(waiting, self._of_text(texts[Cid(waiting.id)]), b"") for waiting in queue]
        )
        width = len(self._of_question(""))
        index = VectorIndex(self._fingerprint, width, only_english=True)
        calibration = Calibration(np.zeros(width, np.float32), MIN_COSINE, False)
        return lambda text: QueryEmbedding(text, self._of_question(text), index, calibration)

    def close(self) -> None:
        self._embedder.worker.close()

    def _embed_question(self, text: str) -> Floats:
        return self._embedder.embed([[text, ""]])[0].vector

    def _embed_text(self, text: str) -> bytes:
        title, _, body = text.partition("\n")
        vectors = [self._embedder.embed([[title, excerpt_of(body, title)]])[0].vector]
        sentences = [*split_sentences(body, str)]
        while sentences:
            passage = [sentence.text for sentence in first_passage(sentences)]
            [embedded] = self._embedder.embed([[title, *passage]])
            vectors.append(embedded.vector)
            del sentences[: embedded.sentence_count]
        return b"".join(map(pack_vector, vectors))


def _measure(label: str, deals: Iterable[_Deal], vectors: _Vectors | None = None) -> Iterator[Figure]:
    trials: dict[str, list[_Trial]] = {"people": [], "notes": []}
    for shares, asked in deals:
        writers = {name: person for person, share in enumerate(shares) for name in share}
        with (
            tempfile.TemporaryDirectory(prefix="pkn-bench-") as folder,
            dealt([{}, *shares], Path(folder, "homes"), exchanged=True) as (homes, names),
        ):
            texts = {cid: shares[writers[name]][name] for cid, name in names.items()}
            go_between, *holders = (_suggester(home.db, names, texts, vectors) for home in homes)
            for question, answers in asked:
                people = dict.fromkeys(writers[name] for name in go_between(question))
                knowing = {writers[name] for name in answers if name in writers}
                trials["people"].append(([*people][:_NAMED_PEOPLE], knowing))
                for suggest, share in zip(holders, shares, strict=True):
                    trials["notes"].append((suggest(question)[:_NAMED_NOTES], share.keys() & answers))
    for subject, found in trials.items():
        outcomes = {
            "precision": [name in right for named, right in found for name in named],
            "recall": [any(name in right for name in named) for named, right in found if right],
            "false alarms": [bool(named) for named, right in found if not right],
        }
        for measure, cases in outcomes.items():
            yield Figure(
                f"{label}, {subject}, {measure}", 100 * mean(cases or [0]), "%", details={"cases": len(cases)}
            )


def _suggester(
    db: sqlite3.Connection, names: Mapping[Cid, str], texts: Mapping[Cid, str], vectors: _Vectors | None
) -> Callable[[str], list[str]]:
    meaning_of = vectors.store(db, texts) if vectors else lambda _: None

    factory = MatcherFactory()
    matcher = factory.for_subset(db, factory.catalogue.readable_subset(db, lambda _: True), no_text)
    wanted = ItemFilter(now=NOW)

    def suggest(question: str) -> list[str]:
        parsed_query = parse_question(matcher, question, "en", wanted)
        if parsed_query is None:
            return []
        embedding = meaning_of(question)
        evidence = find_evidence(matcher, parsed_query, wanted, embedding=embedding, threshold=NEWS_THRESHOLD)
        return [names[entry.stored.record.id] for entry in take_passing(evidence, HINT_THRESHOLD)]

    return suggest
