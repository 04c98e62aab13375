"""Search for the notes that may answer a question (SPEC, Search, Who knows what)."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cached_property
from heapq import nlargest
from itertools import islice, takewhile
from typing import NamedTuple, cast

import numpy as np

from pkn_protocol.number_sets import are_among
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.referrals import SOLVED
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.best_part import LONG_TEXT_STEMS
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
    title_share,
)
from pkn_protocol.search.other_forms import keys_inside_names
from pkn_protocol.search.query import BadQuery, Query, parse_query
from pkn_protocol.search.quotes import straighten_quotes
from pkn_protocol.search.rank import Rank
from pkn_protocol.search.scoring import Statistics, corrected_mean_length
from pknd.finding.search.experts.solutions import Solution, find_solution
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.answering import is_solved
from pknd.finding.search.matching.judging.coverage import CoverageCheck
from pknd.finding.search.matching.judging.embedding import Embedding
from pknd.finding.search.matching.parsing.accents import with_accent_variants
from pknd.finding.search.matching.parsing.affixes import with_affixed_forms
from pknd.finding.search.matching.reading.texts import TextLoader, no_text
from pknd.finding.search.matching.views.filtering import filter_documents
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.comments import comments_with_any
from pknd.storage.store.index.index import IndexReader, documents_longer_than
from pknd.storage.store.index.postings import Uint32Array
from pknd.storage.store.index.scores import RankedMatches
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, get_by_rowid, stored_from_row
from pknd.storage.store.rows import select_in

_MAX_MATCHES = 1_000
"""Maximum number of matches examined for one question.

Matches that rank lower share only common words with the question.
"""
_MAX_EMBEDDING_COMPARISONS = 64
"""Number of top keyword matches whose embeddings are compared with the question's embedding.

The question's nearest neighbours in the vector index are compared as well.
"""
_MAX_LONG_TEXTS = 100
"""Maximum number of long texts that are checked for whether they have the words together."""
_MAX_RIVALS = 10
"""Number of the best notes that are compared by the words that they have together."""
_MAX_SOLVED_QUESTIONS = 3
_MAX_EXAMINED_SOLUTIONS = 20
"""Number of the best solved questions whose writers are looked up. A hint names only two people."""
_SELECT_MARKED_QUESTIONS = (
    "SELECT rowid FROM record AS question WHERE EXISTS (SELECT 1 FROM record AS mark"  # noqa: S608
    f" WHERE mark.item = question.item AND +mark.mark = '{SOLVED}') AND rowid IN"
)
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
    all_docs_by_term: Sequence[Uint32Array]
    """For each term, the documents that contain it, also those that are questions."""


class _NoteScores(NamedTuple):
    """The scores of the notes that may answer a question, by their numbers in the index."""

    by_words: Mapping[int, float]
    by_meaning: Mapping[int, float]
    cosines: Mapping[int, float]


class AnswerSearch:
    """The searches for the notes and the solved questions that may answer one question.

    If the question's `embedding` is given, English notes that have vectors are scored by meaning. All other
    notes are scored by the words that they share with the question. Use an instance within one database read.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        index: IndexReader,
        title: str,
        lang: str,
        embedding: Embedding | None = None,
        text_of: TextLoader = no_text,
    ) -> None:
        self._text_of = text_of
        self._db = db
        self._index = index
        self._embedding = embedding
        # The language of a short question is often guessed wrongly.
        self._langs = {lang, *index.languages()}
        self._typed_query = _parse_title(title, self._langs)
        self._parsed = None
        if self._typed_query is not None:
            self._parsed = _look_up_terms(db, index, _with_spellings(self._typed_query, self._langs, index))

    def required_words(self) -> list[Collection[int]] | None:
        """List the stems of each word, of which a matching note has some. None if it may match by meaning."""
        if self._typed_query is None or self._embedding is not None:
            return None
        # A new note may have a spelling that the index lacks so far.
        query = _with_spellings(self._typed_query, self._langs, index=None)
        return list({term.stems for term in query.terms})

    def find_notes(self, filters: ItemFilter, is_eligible: Callable[[StoredRecord], bool]) -> list[LocalHit]:
        """List the notes that pass `is_eligible` and may answer the question, the best first."""
        by_words, by_meaning, cosines = self._note_scores

        def suggest_notes(scores: Mapping[int, float], threshold: Threshold) -> Iterator[LocalHit]:
            notes = (
                (_as_hit(note, score), score)
                for note, score in _items_with_min_score(self._db, scores, threshold.score, filters)
                if threshold_for(note) is threshold and is_eligible(note)
            )
            return take_near_best(notes, threshold.share_of_best)

        def threshold_for(note: StoredRecord) -> Threshold:
            is_english = analysed_as(body_of(note.record)) == SUGGESTION_LANGUAGE
            return MEANING_THRESHOLD if is_english and note.rowid in cosines else WORD_THRESHOLD

        return [*suggest_notes(by_meaning, MEANING_THRESHOLD), *suggest_notes(by_words, WORD_THRESHOLD)]

    def has_words_together(self, note: StoredRecord) -> bool:
        """Tell whether an item is known to have most of the question's words together."""
        return self._coverage is not None and self._coverage.of(self._db, note).has_most

    def find_similar_solved(self, now: int, view: PeopleView) -> list[StoredRecord]:
        """List the solved questions that have most of the question's words, the best first."""
        parsed = self._parsed
        if parsed is None:
            return []
        docs_by_term = [np.intersect1d(docs, parsed.question_docs) for docs in parsed.all_docs_by_term]
        covering_docs = find_covering_notes(parsed.statistics.weights(), docs_by_term)
        marked_rows = select_in(self._db, _SELECT_MARKED_QUESTIONS, list(covering_docs))
        marked_docs = [cast(int, doc) for (doc,) in marked_rows]
        if not marked_docs:
            return []
        scores = RankedMatches(self._db, parsed.query, parsed.statistics, self._index).scores_of(marked_docs)
        candidates = _items_with_min_score(self._db, scores, 0.0, ItemFilter(now=now, one_per_item=True))
        solved = (question for question, _ in candidates if is_solved(self._db, question, view))
        return list(islice(solved, _MAX_SOLVED_QUESTIONS))

    def find_solutions(
        self, questions_by_doc: Mapping[int, Sequence[Cid]], view: PeopleView
    ) -> list[Solution]:
        """List the solutions that have most of the question's words, the best first.

        The words of the solved question, of its answer and of the answer's note count together.
        `questions_by_doc` comes from `solution_documents`.
        """
        parsed = self._parsed
        if parsed is None or not questions_by_doc:
            return []
        part_terms = self._terms_of_best_parts(
            questions_by_doc.keys() & np.concatenate(parsed.all_docs_by_term).tolist()
        )
        numbers: dict[Cid, int] = {}
        numbers_by_term = []
        for position, term in enumerate(parsed.query.terms):
            item_docs = parsed.all_docs_by_term[position]
            scattered_docs = {doc for doc, terms in part_terms.items() if position not in terms}
            docs = np.concatenate((item_docs, comments_with_any(self._index, term.stems))).tolist()
            questions = {
                question for doc in set(docs) - scattered_docs for question in questions_by_doc.get(doc, ())
            }
            term_numbers = [numbers.setdefault(question, len(numbers)) for question in sorted(questions)]
            numbers_by_term.append(np.array(term_numbers, np.uint32))
        weights = parsed.statistics.weights()
        covering_numbers = find_covering_notes(weights, numbers_by_term)
        covered_weights = np.zeros(len(numbers))
        for weight, number_array in zip(weights, numbers_by_term, strict=True):
            covered_weights[number_array] += weight
        ranked = sorted(
            (question for question, number in numbers.items() if number in covering_numbers),
            key=lambda question: -covered_weights[numbers[question]],
        )
        solutions = (find_solution(self._db, view, question) for question in ranked[:_MAX_EXAMINED_SOLUTIONS])
        return list(filter(None, solutions))

    def _terms_of_best_parts(self, docs: Collection[int]) -> dict[int, set[int]]:
        """Return the terms that each long text among `docs` has together. Only the newest are examined."""
        terms = {doc: set[int]() for doc in documents_longer_than(self._db, [*docs], LONG_TEXT_STEMS)}
        for doc in nlargest(_MAX_LONG_TEXTS, terms):
            note = get_by_rowid(self._db, doc)
            if note and self._coverage and (part := self._coverage.examine(self._db, note).part):
                terms[doc] = part.terms
        return terms

    @cached_property
    def _coverage(self) -> CoverageCheck | None:
        parsed = self._parsed
        return CoverageCheck(parsed.query, parsed.statistics, self._text_of) if parsed else None

    @cached_property
    def _note_scores(self) -> _NoteScores:
        parsed = self._parsed
        check = self._coverage
        if parsed is None or check is None:
            return _NoteScores({}, {}, {})
        matches = RankedMatches(self._db, parsed.query, parsed.statistics, self._index, plain=True)
        total_weight = sum(parsed.statistics.weights())
        relevant_matches = takewhile(
            lambda match: match[1] >= MIN_RELEVANCE * total_weight, islice(matches, _MAX_MATCHES)
        )
        relevances = {doc: score / total_weight for doc, score in relevant_matches}
        judged = self._judge_long_texts(parsed, matches, check, relevances)
        by_words = _scores_by_words(self._index, parsed, judged)
        shrunk_docs = {doc for doc in by_words if judged[doc] < relevances.get(doc, 0.0)}
        if shrunk_docs:
            # If no note has more words together, a shrunk score would only bring weaker notes near the best.
            restored_docs = shrunk_docs & self._find_fullest(check, by_words)
            by_words |= _scores_by_words(self._index, parsed, {doc: relevances[doc] for doc in restored_docs})
        if self._embedding is None:
            return _NoteScores(by_words, {}, {})
        cosines = self._embedding.cosines(
            self._db, [*by_words, *islice(relevances, _MAX_EMBEDDING_COMPARISONS)]
        )
        by_meaning = {}
        for doc, score in (matches.scores_of(cosines) if cosines else {}).items():
            relevance = score / total_weight
            if score_by_meaning(cosines[doc], max(relevance, 1.0)) >= MEANING_THRESHOLD.score:
                relevance = self._answer_relevance(check, doc, relevance)
            by_meaning[doc] = score_by_meaning(cosines[doc], relevance)
        return _NoteScores(by_words, by_meaning, cosines)

    def _find_fullest(self, check: CoverageCheck, scores: Mapping[int, float]) -> set[int]:
        """Return those of the best notes that have the greatest share of the words together."""
        best_docs = nlargest(_MAX_RIVALS, scores, key=scores.__getitem__)
        notes = (get_by_rowid(self._db, doc) for doc in best_docs)
        shares = {note.rowid: check.of(self._db, note).share for note in notes if note}
        best_share = max(shares.values(), default=0.0)
        return {doc for doc, share in shares.items() if share == best_share}

    def _judge_long_texts(
        self,
        parsed: _ParsedQuestion,
        matches: RankedMatches,
        check: CoverageCheck,
        relevances: Mapping[int, float],
    ) -> dict[int, float]:
        """Return the relevances of the notes that could answer, counting only words that stand together."""
        total_weight = sum(parsed.statistics.weights())
        upper_bounds = dict(relevances)
        for match in matches.long_matches(LONG_TEXT_STEMS):
            upper_bounds[match.doc] = max(match.weight / total_weight, relevances.get(match.doc, 0.0))
        best_scores = _scores_by_words(self._index, parsed, upper_bounds)
        long_docs = documents_longer_than(self._db, [*best_scores], LONG_TEXT_STEMS)
        judged = {doc: upper_bounds[doc] for doc in best_scores.keys() - long_docs}
        for doc in nlargest(_MAX_LONG_TEXTS, long_docs, key=best_scores.__getitem__):
            judged[doc] = self._answer_relevance(check, doc, relevances.get(doc, 0.0))
        return judged

    def _answer_relevance(self, check: CoverageCheck, doc: int, relevance: float) -> float:
        note = get_by_rowid(self._db, doc)
        if note is None or not check.may_be_outsized(note):
            return relevance
        return check.of(self._db, note).answer_relevance(relevance)


def _as_hit(note: StoredRecord, score: float) -> LocalHit:
    return LocalHit(note, True, Rank(score, 1.0, 1.0, 1.0))


def _parse_title(title: str, langs: Collection[str]) -> Query | None:
    try:
        return parse_query(straighten_quotes(title).translate(_OPERATORS_TO_SPACES_TABLE), langs)
    except BadQuery:
        return None


def _with_spellings(query: Query, langs: Collection[str], index: IndexReader | None) -> Query:
    query = query.also_matching({term.word: keys_inside_names(term) for term in query.terms})
    return with_accent_variants(with_affixed_forms(query, langs, index), langs, index)


def _look_up_terms(db: sqlite3.Connection, index: IndexReader, query: Query) -> _ParsedQuestion:
    # Asking and passing on must not make a word more common, nor the notes seem longer.
    lengths = dict(db.execute(_QUESTION_LENGTHS_SQL).fetchall())
    question_docs = index.filter_documents(np.array([*lengths], np.uint32))
    all_docs_by_term = [index.documents_with_any(term.stems) for term in query.terms]
    docs_by_term = [np.setdiff1d(docs, question_docs, assume_unique=True) for docs in all_docs_by_term]
    totals = index.totals()
    note_count = totals.documents - len(question_docs)
    length = totals.documents * totals.mean_length - sum(lengths[doc] for doc in question_docs.tolist())
    statistics = Statistics(
        note_count,
        corrected_mean_length(note_count, length / max(note_count, 1)),
        tuple(map(len, docs_by_term)),
    )
    return _ParsedQuestion(query, statistics, docs_by_term, question_docs, all_docs_by_term)


def _scores_by_words(
    index: IndexReader, parsed: _ParsedQuestion, relevances: Mapping[int, float]
) -> dict[int, float]:
    """Score the matches by the words shared with the question. Keep those that reach `WORD_THRESHOLD`."""
    if not relevances:
        return {}
    terms = parsed.query.terms
    docs = np.array([*relevances], np.uint32)
    # A repeated word counts once.
    docs_by_term = dict(zip((term.stems for term in terms), parsed.docs_by_term, strict=True))
    shared_words = np.sum([are_among(docs, term_docs) for term_docs in docs_by_term.values()], axis=0)
    docs = docs[shared_words >= min(MIN_SHARED_WORDS, len(docs_by_term))]
    scores = {}
    for doc, names in index.name_roles(parsed.query.stems, docs.tolist()).items():
        scores[doc] = score_by_words(relevances[doc], title_share(parsed.query, parsed.statistics, names))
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
