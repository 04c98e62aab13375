"""Weighing of hits as evidence that their writers know a subject (SPEC, Search, Who knows what)."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.search.experts import find_full_matches, partial_match_factor
from pknd.finding.search.matching.local import LocalHit
from pknd.finding.search.matching.ranking_context import Scoring
from pknd.finding.search.matching.signals import BestPart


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
            evidence.append(_scored_whole(hit))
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


def _scored_whole(hit: LocalHit) -> LocalHit:
    """Take back what a long text has gained by a part or a summary that shows few of the words."""
    shares = dict(hit.rank.shares)
    part_gain = shares.get(BestPart.name, 0.0)
    whole_share = (
        1 - part_gain / sum(share for share in shares.values() if share > 0) if part_gain > 0 else 1.0
    )
    return replace(
        hit, rank=replace(hit.rank, text=hit.rank.text * whole_share, summary=min(1.0, hit.rank.summary))
    )
