"""The one judgement of who knows: a search's hits, weighed as evidence (SPEC, Search, Who knows what)."""

import sqlite3
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from pkn_protocol.pages.history import body_of
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.experts import (
    MIN_SHARED_WORDS,
    SUGGESTION_LANGUAGE,
    Strength,
    Threshold,
    partial_match_factor,
    title_share,
)
from pkn_protocol.search.filter_types import Condition
from pkn_protocol.search.names import names_of
from pkn_protocol.search.other_forms import keys_inside_names
from pkn_protocol.search.query import BadQuery
from pkn_protocol.search.quotes import straighten_quotes
from pkn_protocol.search.weights import COMMENT_SHARE
from pknd.search.matching.hits import MEANING, LocalHit
from pknd.search.matching.judging.embedding import Embedding
from pknd.search.matching.judging.ranking_context import Scoring
from pknd.search.matching.matcher import Matcher, MatchResult
from pknd.search.matching.parsing.query_parsing import ParsedQuery
from pknd.search.matching.views.strangers import ExcludedDocuments
from pknd.storage.store.index.index import IndexTotals
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord

MAX_RANKED_MATCHES = 200
"""Number of top matches on a subject that count for their writers."""
_FIRST_MATCHES = 20
"""Number of top matches that are enough for a question, unless even the last of them meets the threshold."""
_NO_QUESTIONS = Condition("kind", ("question",), is_negated=True)
_OPERATORS_TO_SPACES_TABLE = str.maketrans('"*-', "   ")
_SELECT_QUESTION_LENGTHS = (
    "SELECT doc, length FROM record JOIN document ON doc = record.rowid WHERE kind = 'question'"
)


class Evidence(NamedTuple):
    """An item that matches a subject or a question."""

    stored: StoredRecord
    score: float
    """The score of the search. It compares the evidence of one list."""
    strength: Strength
    is_full: bool
    """Whether the item has all the words together, or most of them where no item has all."""
    covers_subject: bool
    """Whether the item has all the words together. Only such items are counted for a person."""


class _Match(NamedTuple):
    hit: LocalHit
    strength: Strength
    has_all: bool
    has_most: bool


def without_counting_questions(matcher: Matcher) -> Matcher:
    """Leave questions out of a matcher's statistics, since asking must not make a word more common."""
    lengths = dict(matcher.db.execute(_SELECT_QUESTION_LENGTHS).fetchall())
    if not lengths:
        return matcher
    mask = np.zeros(max(matcher.index.last_document(), *lengths) + 1, np.bool_)
    totals = matcher.index.totals()
    if matcher.excluded and matcher.excluded.all_totals:
        mask[np.flatnonzero(matcher.excluded.mask)] = True
        totals = matcher.excluded.all_totals
    questions = matcher.index.filter_documents(np.array([*lengths], np.uint32))
    questions = questions[~mask[questions]]
    mask[questions] = True
    count = totals.documents - len(questions)
    length = totals.documents * totals.mean_length - sum(lengths[doc] for doc in questions.tolist())
    totals = IndexTotals(count, length / count if count else 1.0)
    return replace(matcher, excluded=ExcludedDocuments(mask, totals, None))


def parse_question(matcher: Matcher, title: str, lang: str, filters: ItemFilter) -> ParsedQuery | None:
    """Parse a question's title as a query without operators. Return None if it has no words."""
    words = straighten_quotes(title).translate(_OPERATORS_TO_SPACES_TABLE)
    try:
        parsed = replace(matcher, default_lang=lang).parse_query(
            words, filters, _FIRST_MATCHES, as_typed=True
        )
    except BadQuery:
        return None
    # An asker does not know the names, such as `readConfigFile`, that hold her words.
    terms = tuple(replace(term, weak=term.weak - keys_inside_names(term)) for term in parsed.query.terms)
    return replace(parsed, query=replace(parsed.query, terms=terms))


def find_evidence(
    matcher: Matcher,
    parsed_query: ParsedQuery,
    filters: ItemFilter,
    *,
    embedding: Embedding | None = None,
    solution_docs: Collection[int] = (),
    threshold: Threshold | None = None,
) -> list[Evidence]:
    """Search for the items on a subject, the best first. Partial matches are lowered below the full ones.

    Questions count only if they are among `solution_docs`, which has their answers too. With a `threshold`,
    items that fall short of it may be left out.
    """
    # An open question has all the words of its subject, and would displace its answers.
    note_filter = replace(filters, conditions=(*filters.conditions, _NO_QUESTIONS))
    limit = MAX_RANKED_MATCHES if threshold is None else _FIRST_MATCHES
    result = matcher.match(parsed_query, note_filter, limit, embedding=embedding)
    matches = _judge_notes(matcher.db, result)
    if threshold and len(result.hits) >= limit and matches and threshold.is_met_by(matches[-1].strength):
        result = matcher.match(parsed_query, note_filter, MAX_RANKED_MATCHES, embedding=embedding)
        matches = _judge_notes(matcher.db, result)
    if solution_docs and filters.kind in (None, "question"):
        matches += _match_solutions(matcher, parsed_query, replace(filters, kind="question"), solution_docs)
    return _weigh(matches, by_meaning=embedding is not None)


def take_passing(evidence: Iterable[Evidence], threshold: Threshold) -> list[Evidence]:
    """Return the evidence that is strong enough, and close to the best that is. `evidence` is best first."""
    strong = [entry for entry in evidence if threshold.is_met_by(entry.strength)]
    return [entry for entry in strong if entry.score >= threshold.share_of_best * strong[0].score]


def _judge_notes(db: sqlite3.Connection, result: MatchResult) -> list[_Match]:
    embedding = result.scoring.embedding
    check = result.scoring.coverage
    check.examine_all(db, (hit.version for hit in result.hits))
    cosines = embedding.cosines(db, [hit.version.rowid for hit in result.hits]) if embedding else {}
    matches = []
    for hit in result.hits:
        coverage = check.of(db, hit.version)
        # Any book has the words somewhere.
        if coverage.has_most or not coverage.is_scattered or embedding is not None:
            matches.append(_judge(db, result.scoring, hit, cosines))
    return matches


def _match_solutions(
    matcher: Matcher, parsed_query: ParsedQuery, filters: ItemFilter, solution_docs: Collection[int]
) -> list[_Match]:
    """Match solved questions. Comments count for nobody, except for the answers that solved a question."""
    result = matcher.match(parsed_query, filters, MAX_RANKED_MATCHES, in_comments=True)
    total_weight = sum(result.statistics.weights())
    matches = []
    for hit in result.hits:
        if hit.version.rowid not in solution_docs:
            continue
        match = _judge(matcher.db, result.scoring, hit, {})
        comments = result.comments.get(hit.version.record.item_id, ())
        answer = next((comment for comment in comments if comment.rowid in solution_docs), None)
        if answer is not None:
            relevance = max(match.strength.relevance, answer.score / COMMENT_SHARE / total_weight)
            strength = match.strength._replace(relevance=relevance, has_enough_words=True)
            match = _Match(hit, strength, match.has_all or answer.has_all_words, has_most=True)
        if answer is not None or not hit.rank.share_of("comments"):
            matches.append(match)
    return matches


def _judge(db: sqlite3.Connection, scoring: Scoring, hit: LocalHit, cosines: Mapping[int, float]) -> _Match:
    query = scoring.query
    item = body_of(hit.version.record)
    coverage = scoring.coverage.of(db, hit.version)
    word_score = hit.rank.text_without(MEANING)
    is_together = coverage.has_most or not coverage.is_long
    strength = Strength(
        relevance=is_together * word_score * hit.rank.summary / sum(scoring.statistics.weights()),
        title_share=title_share(query, scoring.statistics, names_of(item)),
        has_enough_words=is_together and (coverage.has_all or coverage.word_count >= MIN_SHARED_WORDS),
        cosine=cosines.get(hit.version.rowid) if analysed_as(item) == SUGGESTION_LANGUAGE else None,
    )
    return _Match(hit, strength, coverage.has_all, coverage.has_most)


def _weigh(matches: Sequence[_Match], *, by_meaning: bool) -> list[Evidence]:
    # In a search by meaning, a match with fewer words may well be the better one.
    needs_all = by_meaning or any(match.has_all for match in matches)
    full_scores = []
    partial_scores = []
    are_full = [match.has_all if needs_all else match.has_most for match in matches]
    for match, is_full in zip(matches, are_full, strict=True):
        rank = match.hit.rank
        # A passer-by stays behind all known people, whatever he has written.
        if rank.score and is_full and rank.claim == 1.0:
            full_scores.append(rank.score)
        elif rank.score and not is_full:
            partial_scores.append(rank.score)
    factor = partial_match_factor(full_scores, partial_scores)
    evidence = [
        Evidence(
            match.hit.version,
            match.hit.rank.score * (1.0 if is_full else factor),
            match.strength,
            is_full,
            match.has_all,
        )
        for match, is_full in zip(matches, are_full, strict=True)
    ]
    return sorted(evidence, key=lambda entry: -entry.score)
