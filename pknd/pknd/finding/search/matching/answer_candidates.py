"""Search for the notes that may answer a question (SPEC, Search, Who knows what)."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import islice, takewhile
from typing import NamedTuple

import numpy as np

from pkn_protocol.number_sets import are_among
from pkn_protocol.pages.history import body_of
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.experts import (
    MEANING_THRESHOLD,
    MIN_RELEVANCE,
    MIN_SHARED_WORDS,
    SUGGESTION_LANGUAGE,
    WORD_THRESHOLD,
    Threshold,
    find_covering_notes,
    score_by_meaning,
    score_by_words,
    take_near_best,
)
from pkn_protocol.search.names import Name, best_name
from pkn_protocol.search.query import BadQuery, Query, parse_query, straighten_quotes
from pkn_protocol.search.rank import Rank
from pkn_protocol.search.scoring import Statistics, corrected_mean_length
from pknd.finding.search.matching.accents import with_accent_variants
from pknd.finding.search.matching.answering import is_solved, shows_knowledge
from pknd.finding.search.matching.embedding import Embedding
from pknd.finding.search.matching.local import LocalHit, filter_documents
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.postings import Uint32Array
from pknd.storage.store.index.scores import RankedMatches
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, stored_from_row

_MAX_MATCHES = 1_000
"""Maximum number of matches examined for one question.

Matches that rank lower share only common words with the question.
"""
_MAX_EMBEDDING_COMPARISONS = 64
"""Number of top keyword matches whose embeddings are compared with the question's embedding.

The question's nearest neighbours in the vector index are compared as well.
"""
_MAX_SOLVED_QUESTIONS = 3
_QUESTION_LENGTHS_SQL = (
    "SELECT doc, length FROM record JOIN document ON doc = record.rowid WHERE kind = 'question'"
)
_OPERATORS_TO_SPACES_TABLE = str.maketrans('"*-', "   ")


class _ParsedQuestion(NamedTuple):
    """Question parsed as a query, with the documents that contain each of its terms."""

    query: Query
    statistics: Statistics
    """Word statistics of the index, counted without the documents that are questions."""
    docs_by_term: Sequence[Uint32Array]
    """For each term, the documents that contain it, except the documents that are questions."""
    question_docs: Uint32Array
    """The indexed documents that are questions."""


def find_answering_notes(
    db: sqlite3.Connection,
    index: IndexReader,
    title: str,
    lang: str,
    filters: ItemFilter,
    is_eligible: Callable[[StoredRecord], bool],
    embedding: Embedding | None = None,
) -> list[LocalHit]:
    """List the notes that pass `is_eligible` and may answer the question `title`, the best first.

    If the question's `embedding` is given, English notes that have vectors are scored by meaning. All other
    notes are scored by the words that they share with the question.
    """
    parsed = _parse_question(db, index, title, lang)
    if parsed is None:
        return []
    matches = RankedMatches(db, parsed.query, parsed.statistics, index, plain=True)
    total_weight = sum(parsed.statistics.weights())
    relevant_matches = takewhile(
        lambda match: match[1] >= MIN_RELEVANCE * total_weight, islice(matches, _MAX_MATCHES)
    )
    relevances = {doc: score / total_weight for doc, score in relevant_matches}
    by_words = _scores_by_words(index, parsed, relevances)
    cosines = (
        embedding.cosines(db, [*by_words, *islice(relevances, _MAX_EMBEDDING_COMPARISONS)])
        if embedding
        else {}
    )
    by_meaning = {
        doc: score_by_meaning(cosines[doc], score / total_weight)
        for doc, score in (matches.scores_of(cosines) if cosines else {}).items()
    }

    def suggest_notes(scores: Mapping[int, float], threshold: Threshold) -> Iterator[LocalHit]:
        notes = (
            (LocalHit(note, score, True, Rank(score, 1.0, 1.0, 1.0)), score)
            for note, score in _items_with_min_score(db, scores, threshold.score, filters)
            if threshold_for(note) is threshold and shows_knowledge(note.record) and is_eligible(note)
        )
        return take_near_best(notes, threshold.share_of_best)

    def threshold_for(note: StoredRecord) -> Threshold:
        is_english = analysed_as(body_of(note.record)) == SUGGESTION_LANGUAGE
        return MEANING_THRESHOLD if is_english and note.rowid in cosines else WORD_THRESHOLD

    return [*suggest_notes(by_meaning, MEANING_THRESHOLD), *suggest_notes(by_words, WORD_THRESHOLD)]


def find_similar_solved(
    db: sqlite3.Connection, index: IndexReader, title: str, lang: str, now: int, view: PeopleView
) -> list[StoredRecord]:
    """List the solved questions that have most of the words of the question `title`, the best first."""
    parsed = _parse_question(db, index, title, lang)
    if parsed is None:
        return []
    docs_by_term = [
        np.intersect1d(index.documents_with_any(term.stems), parsed.question_docs)
        for term in parsed.query.terms
    ]
    covering_notes = find_covering_notes(parsed.statistics.weights(), docs_by_term)
    if not covering_notes:
        return []
    scores = RankedMatches(db, parsed.query, parsed.statistics, index).scores_of(covering_notes)
    candidates = _items_with_min_score(db, scores, 0.0, ItemFilter(now=now, one_per_item=True))
    return list(
        islice(
            (question for question, _ in candidates if is_solved(db, question, view)), _MAX_SOLVED_QUESTIONS
        )
    )


def _parse_question(
    db: sqlite3.Connection, index: IndexReader, title: str, lang: str
) -> _ParsedQuestion | None:
    # The language of a short question is often guessed wrongly.
    langs = {lang, *index.languages()}
    try:
        query = parse_query(straighten_quotes(title).translate(_OPERATORS_TO_SPACES_TABLE), langs)
    except BadQuery:
        return None
    query = with_accent_variants(query, langs, index)
    # Asking and passing on must not make a word more common, nor the notes seem longer.
    lengths = dict(db.execute(_QUESTION_LENGTHS_SQL).fetchall())
    question_docs = index.filter_documents(np.array([*lengths], np.uint32))
    docs_by_term = [
        np.setdiff1d(index.documents_with_any(term.stems), question_docs, assume_unique=True)
        for term in query.terms
    ]
    totals = index.totals()
    note_count = totals.documents - len(question_docs)
    length = totals.documents * totals.mean_length - sum(lengths[doc] for doc in question_docs.tolist())
    statistics = Statistics(
        note_count,
        corrected_mean_length(note_count, length / max(note_count, 1)),
        tuple(map(len, docs_by_term)),
    )
    return _ParsedQuestion(query, statistics, docs_by_term, question_docs)


def _scores_by_words(
    index: IndexReader, parsed: _ParsedQuestion, relevances: Mapping[int, float]
) -> dict[int, float]:
    """Score the matches by the words shared with the question. Keep those that reach `WORD_THRESHOLD`."""
    terms = parsed.query.terms
    weights = parsed.statistics.weights()
    docs = np.array([*relevances], np.uint32)
    # A repeated word counts once.
    docs_by_term = dict(zip((term.stems for term in terms), parsed.docs_by_term, strict=True))
    shared_words = np.sum([are_among(docs, term_docs) for term_docs in docs_by_term.values()], axis=0)
    docs = docs[shared_words >= min(MIN_SHARED_WORDS, len(docs_by_term))]
    scores = {}
    for doc, names in index.name_roles(parsed.query.stems, docs.tolist()).items():
        title_weight = sum(
            weight
            for term, weight in zip(terms, weights, strict=True)
            if best_name(term.stems, names) not in (None, Name.TAG)
        )
        scores[doc] = score_by_words(relevances[doc], title_weight / sum(weights))
    return {doc: score for doc, score in scores.items() if score >= WORD_THRESHOLD.score}


def _items_with_min_score(
    db: sqlite3.Connection, scores: Mapping[int, float], min_score: float, filters: ItemFilter
) -> Iterator[tuple[StoredRecord, float]]:
    """Yield the items that reach a score and pass a filter, the best first."""
    for doc in sorted(scores, key=lambda doc: (-scores[doc], doc)):
        if scores[doc] < min_score:
            return
        for row in filter_documents(db, [doc], filters).values():
            yield stored_from_row(row), scores[doc]
