"""Search for the notes that may answer a question (SPEC, Search, Who knows what)."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import islice, takewhile
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from pkn_protocol.number_sets import are_among
from pkn_protocol.pages.history import body_of
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.experts import (
    BY_MEANING,
    BY_WORDS,
    MIN_RELEVANCE,
    MIN_SHARED_WORDS,
    SUGGESTION_LANGUAGE,
    Threshold,
    covering_notes,
    near_best,
    score_by_meaning,
    score_by_words,
)
from pkn_protocol.search.names import Name, best_name
from pkn_protocol.search.query import BadQuery, Query, parse_query, with_straight_quotes
from pkn_protocol.search.rank import Rank
from pkn_protocol.search.scoring import Statistics, believed_mean
from pknd.finding.search.matching.accents import with_any_accents
from pknd.finding.search.matching.answering import is_solved, shows_knowledge
from pknd.finding.search.matching.local import LocalHit, admitted
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.postings import Words
from pknd.storage.store.index.scores import Matches
from pknd.storage.store.records.lookup import Filter, StoredRecord, held_of_row

if TYPE_CHECKING:
    from pknd.finding.search.meaning.ranking import Question

_MAX_MATCHES = 1_000
"""Matches examined for one question. A note further down shares only common words with it."""
_MAX_COMPARED = 64
"""Best matches by words whose vectors are read, beside the nearest vectors."""
_MAX_SOLVED = 3
_QUESTIONS = "SELECT doc, length FROM record JOIN document ON doc = record.rowid WHERE kind = 'question'"
_OPERATORS = str.maketrans('"*-', "   ")


class _Asked(NamedTuple):
    """A question's terms, with the documents of each. These and the statistics leave out `questions`."""

    query: Query
    statistics: Statistics
    having: Sequence[Words]
    questions: Words


def answering_notes(
    db: sqlite3.Connection,
    index: IndexReader,
    title: str,
    lang: str,
    wanted: Filter,
    counts: Callable[[StoredRecord], bool],
    meaning: Question | None = None,
) -> list[LocalHit]:
    """List the notes that may answer the question `title`, the best first, among those that count.

    With the question's `meaning`, the rule by words serves only notes without vectors or in other languages.
    """
    asked = _parse(db, index, title, lang)
    if asked is None:
        return []
    matches = Matches(db, asked.query, asked.statistics, index, plain=True)
    weight = sum(asked.statistics.weights())
    best = takewhile(lambda match: match[1] >= MIN_RELEVANCE * weight, islice(matches, _MAX_MATCHES))
    relevances = {doc: score / weight for doc, score in best}
    by_words = _scores_by_words(index, asked, relevances)
    cosines = meaning.cosines(db, [*by_words, *islice(relevances, _MAX_COMPARED)]) if meaning else {}
    by_meaning = {
        doc: score_by_meaning(cosines[doc], score / weight)
        for doc, score in (matches.scores_of(cosines) if cosines else {}).items()
    }

    def suggested(scores: Mapping[int, float], threshold: Threshold) -> Iterator[LocalHit]:
        notes = (
            (LocalHit(note, score, True, Rank(score, 1.0, 1.0, 1.0)), score)
            for note, score in _reaching(db, scores, threshold.score, wanted)
            if rule_for(note) is threshold and shows_knowledge(note.record) and counts(note)
        )
        return near_best(notes, threshold.share_of_best)

    def rule_for(note: StoredRecord) -> Threshold:
        is_english = analysed_as(body_of(note.record)) == SUGGESTION_LANGUAGE
        return BY_MEANING if is_english and note.rowid in cosines else BY_WORDS

    return [*suggested(by_meaning, BY_MEANING), *suggested(by_words, BY_WORDS)]


def solved_like(
    db: sqlite3.Connection, index: IndexReader, title: str, lang: str, now: int, view: PeopleView
) -> list[StoredRecord]:
    """List the solved questions that have most of the words of the question `title`, the best first."""
    asked = _parse(db, index, title, lang)
    if asked is None:
        return []
    having = [np.intersect1d(index.documents(term.stems), asked.questions) for term in asked.query.terms]
    covering = covering_notes(asked.statistics.weights(), having)
    if not covering:
        return []
    scores = Matches(db, asked.query, asked.statistics, index).scores_of(covering)
    found = _reaching(db, scores, 0.0, Filter(now=now, once=True))
    return list(islice((held for held, _ in found if is_solved(db, held, view)), _MAX_SOLVED))


def _parse(db: sqlite3.Connection, index: IndexReader, title: str, lang: str) -> _Asked | None:
    # The language of a short question is often guessed wrongly.
    langs = {lang, *index.languages()}
    try:
        query = parse_query(with_straight_quotes(title).translate(_OPERATORS), langs)
    except BadQuery:
        return None
    query = with_any_accents(query, langs, index)
    # Asking and passing on must not make a word more common, nor the notes seem longer.
    lengths = dict(db.execute(_QUESTIONS).fetchall())
    questions = index.within(np.array([*lengths], np.uint32))
    having = [
        np.setdiff1d(index.documents(term.stems), questions, assume_unique=True) for term in query.terms
    ]
    totals = index.totals()
    notes = totals.documents - len(questions)
    length = totals.documents * totals.mean_length - sum(lengths[doc] for doc in questions.tolist())
    statistics = Statistics(notes, believed_mean(notes, length / max(notes, 1)), tuple(map(len, having)))
    return _Asked(query, statistics, having, questions)


def _scores_by_words(index: IndexReader, asked: _Asked, relevances: Mapping[int, float]) -> dict[int, float]:
    """Score those matches that reach the threshold by words."""
    terms = asked.query.terms
    weights = asked.statistics.weights()
    docs = np.array([*relevances], np.uint32)
    # A repeated word counts once.
    having = dict(zip((term.stems for term in terms), asked.having, strict=True))
    shared = np.sum([are_among(docs, with_term) for with_term in having.values()], axis=0)
    docs = docs[shared >= min(MIN_SHARED_WORDS, len(having))]
    scores = {}
    for doc, names in index.names(asked.query.stems, docs.tolist()).items():
        in_title = sum(
            weight
            for term, weight in zip(terms, weights, strict=True)
            if best_name(term.stems, names) not in (None, Name.TAG)
        )
        scores[doc] = score_by_words(relevances[doc], in_title / sum(weights))
    return {doc: score for doc, score in scores.items() if score >= BY_WORDS.score}


def _reaching(
    db: sqlite3.Connection, scores: Mapping[int, float], minimum: float, wanted: Filter
) -> Iterator[tuple[StoredRecord, float]]:
    """Yield the items that reach a score and pass a filter, the best first."""
    for doc in sorted(scores, key=lambda doc: (-scores[doc], doc)):
        if scores[doc] < minimum:
            return
        for row in admitted(db, [doc], wanted).values():
            yield held_of_row(row), scores[doc]
