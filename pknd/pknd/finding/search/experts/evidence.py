"""Weighing of hits as evidence that their writers know a subject (SPEC, Search, Who knows what)."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from pkn_protocol.search.experts import find_full_matches, partial_match_factor
from pknd.finding.search.matching.hits import BEST_PART, LocalHit
from pknd.finding.search.matching.judging.ranking_context import Scoring
from pknd.storage.store.records.lookup import StoredRecord


def weigh_as_evidence(
    db: sqlite3.Connection, scoring: Scoring, hits: Sequence[LocalHit], full_answers: Sequence[LocalHit] = ()
) -> list[LocalHit]:
    """Lower the partial matches below the full ones, and drop the long texts whose words are scattered.

    `full_answers` are further hits: solved questions whose answers have all the words.
    """
    if len(scoring.query.terms) < 2:
        return [*hits, *full_answers]
    by_meaning = scoring.embedding is not None
    evidence = []
    for hit in hits:
        coverage = scoring.coverage.of(db, hit.stored)
        if coverage.has_most or not coverage.is_long:
            evidence.append(hit)
        elif by_meaning or not coverage.is_scattered:
            evidence.append(_scored_whole(db, scoring, hit))
    coverages = [scoring.coverage.of(db, hit.stored) for hit in evidence]
    # In a search by meaning, a match with fewer words may well be the better one.
    judged = [
        *zip(evidence, find_full_matches(coverages, needs_all=by_meaning or bool(full_answers)), strict=True)
    ]
    judged += [(hit, True) for hit in full_answers]
    # A passer-by stays behind all known people, whatever he has written.
    full_scores = [
        hit.rank.score for hit, is_full in judged if is_full and hit.rank.claim == 1.0 and hit.rank.score
    ]
    partial_scores = [hit.rank.score for hit, is_full in judged if not is_full and hit.rank.score]
    factor = partial_match_factor(full_scores, partial_scores)
    return [hit if is_full else hit.with_score(hit.rank.text * factor) for hit, is_full in judged]


def weigh_for_question(
    db: sqlite3.Connection,
    scoring: Scoring,
    hits: Sequence[LocalHit],
    fits_title: Callable[[StoredRecord], bool],
) -> Iterator[LocalHit]:
    """Score the long texts that resemble a question by their best parts, and drop those with scattered words.

    A wordy question fits into no part, so `fits_title` tells whether a text has the title's words together.
    """
    check = scoring.coverage
    check.examine_all(db, (hit.stored for hit in hits if check.may_be_outsized(hit.stored)))
    for hit in hits:
        if not check.may_be_outsized(hit.stored):
            yield hit
            continue
        coverage = check.of(db, hit.stored)
        if (coverage.is_long and coverage.has_most) or fits_title(hit.stored):
            yield hit.with_score(max(hit.rank.text, check.examine(db, hit.stored).part_score), BEST_PART)
        elif not coverage.is_scattered:
            yield hit


def _scored_whole(db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> LocalHit:
    """Take back what a long text owes to a part with few of the words, or to its place as a summary."""
    whole_share = 1.0
    part_gain = hit.rank.share_of(BEST_PART)
    if part_gain:
        whole_share -= part_gain / max(hit.rank.text, scoring.coverage.examine(db, hit.stored).part_score)
    return replace(hit, rank=replace(hit.rank, text=hit.rank.text * whole_share, summary=1.0))
