"""Ranking of long texts by their best parts, and of their summaries (SPEC, Search, Long texts).

The index stops counting a word at eight but charges a text's full length. So long texts are sought a second
time, by the words that they have.
"""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from heapq import nlargest
from itertools import islice
from math import inf, sqrt

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.search.best_part import MAX_TERMS, Coverage, outsized_length
from pkn_protocol.search.rank import WORDS_SIGNAL
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.comments import CommentsByItem, has_full_comment
from pknd.finding.search.matching.judging.coverage import Seen
from pknd.finding.search.matching.judging.ranking_context import IndexSearch, Scoring
from pknd.finding.search.matching.reading.full_texts import indexed_vector, scan_texts
from pknd.finding.search.matching.reading.hash_collisions import CollisionCheck
from pknd.storage.store.index.scores import LongMatch, RankedMatches
from pknd.storage.store.index.term_vectors import documents_with_vectors
from pknd.storage.store.records.lookup import StoredRecord

_MIN_CANDIDATES = 10
"""Number of buried texts that each query examines, and as many summaries."""
_MAX_CANDIDATES = 200
"""Number of further texts with all the words that are examined while few hits have them together."""
_ENOUGH_FULL_HITS = 3
_LISTED_RELEVANCE = 0.9
"""The relevance of a summary with all the words: just below that of a note which has each once."""
_MAX_LISTED_PER_AUTHOR = 3
"""Limit on the summaries of one author that are raised, since lists of frequent words look the same."""
_MIN_CEILING_RELEVANCE = 0.1
"""A hit that scores less was lowered for another reason, or by a peer, and must drag no summary along."""
_SQUEEZE_START = 0.9
"""The share of a ceiling from which scores are squeezed below it, so that they keep their order."""


def score_by_best_part(db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
    """Return the better of a hit's score so far and that of its best part, and note the gain in `scoring`."""
    if not scoring.coverage.may_be_outsized(hit.stored):
        return hit.rank.text
    part_score = scoring.coverage.examine(db, hit.stored).part_score
    if part_score <= hit.rank.text:
        return hit.rank.text
    scoring.part_gains[hit.stored.record.id] = part_score - hit.rank.text
    return part_score


def score_without_scattered(db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
    """Return a hit's score without the words that lie far apart. If most stand together, it loses less."""
    if not scoring.coverage.is_scattered(db, hit.stored):
        return hit.rank.text
    coverage = scoring.coverage.of(db, hit.stored)
    factor = coverage.without_scattered(1.0)
    return hit.rank.text * (sqrt(factor) if coverage.has_most else factor)


def find_buried_hits(search: IndexSearch, hits: Sequence[LocalHit]) -> list[LocalHit]:
    """Find the long texts that their length has kept out of `hits`, scored by their best parts."""
    scoring = search.scoring
    widened_query = scoring.parsed_query.widened_query
    is_full = len(hits) >= search.limit
    if not (is_full or widened_query) or len(scoring.query.terms) > MAX_TERMS:
        return []
    best_hits = nlargest(search.limit, hits, key=lambda hit: hit.rank.score)
    min_score = best_hits[-1].rank.score if is_full else 0.0
    all_matches = search.matches
    if widened_query:
        all_matches = RankedMatches(search.db, widened_query, scoring.statistics, search.index)
    known_docs = {hit.stored.rowid for hit in hits}
    long_matches = all_matches.long_matches(outsized_length(scoring.statistics), min_score)
    matches = [match for match in long_matches if match.doc not in known_docs]
    if not matches:
        return []
    docs_with_text = documents_with_vectors(search.db, [match.doc for match in matches])
    texts = [match for match in matches if match.doc in docs_with_text]
    summaries = [match for match in matches if match.has_all and match.doc not in docs_with_text]
    count = max(_MIN_CANDIDATES, search.limit // 2)
    candidates = _load_candidates(search, texts, count)
    _examine_together(search, [hit.stored for hit in candidates[:_MIN_CANDIDATES]])
    known_docs.update(hit.stored.rowid for hit in candidates)
    further_texts = [match for match in texts if match.has_all and match.doc not in known_docs]
    if further_texts and not _has_enough_full_hits(search, (*best_hits, *candidates)):
        candidates += _load_candidates(search, further_texts, _MAX_CANDIDATES)
    candidates += _load_candidates(search, summaries, count)
    return _score_candidates(search, candidates, min_score)


def documents_with_compound_parts(search: IndexSearch, hits: Iterable[LocalHit]) -> set[int]:
    """Return the hits whose best part has a word only inside a longer one."""
    if not search.scoring.parsed_query.widened_query:
        return set()
    check = search.scoring.coverage
    outsized = (hit.stored for hit in hits if check.may_be_outsized(hit.stored))
    return {stored.rowid for stored in outsized if check.examine(search.db, stored).is_in_compound}


def _load_candidates(search: IndexSearch, matches: Sequence[LongMatch], count: int) -> list[LocalHit]:
    """Load the `count` most promising matches that pass the filters."""
    if not matches:
        return []
    scored = [(match.doc, match.promise) for match in matches]
    return search.ranker_for(count)(search.scoring.query, scored=scored)


def _examine_together(search: IndexSearch, items: Sequence[StoredRecord]) -> None:
    """Scan a few texts at once, for this signal and the later ones."""
    scoring = search.scoring
    texts = [(stored, vector) for stored in items if (vector := indexed_vector(search.db, stored))]
    docs = [stored.rowid for stored, _ in texts]
    scanned = scan_texts(search.index, docs, (vector for _, vector in texts), scoring.query)
    ids = [stored.record.id for stored, _ in texts]
    scoring.scanned.update(zip(ids, scanned, strict=True))
    scoring.coverage.examine_all(search.db, items)


def _has_enough_full_hits(search: IndexSearch, hits: Iterable[LocalHit]) -> bool:
    full_hits = (hit for hit in hits if search.scoring.coverage.of(search.db, hit.stored).has_all)
    return len([*islice(full_hits, _ENOUGH_FULL_HITS)]) == _ENOUGH_FULL_HITS


def _score_candidates(
    search: IndexSearch, candidates: Sequence[LocalHit], min_score: float
) -> list[LocalHit]:
    """Keep the candidates whose best part reaches `min_score`, and the summaries with all the words."""
    scoring = search.scoring
    collision_check = CollisionCheck(scoring.parsed_query.widened_query or scoring.query)
    scoring.coverage.examine_all(search.db, (candidate.stored for candidate in candidates))
    hits = []
    for candidate in candidates:
        finding = scoring.coverage.examine(search.db, candidate.stored)
        is_full_summary = finding.visible is not None and finding.visible.share_anywhere == 1.0
        if is_full_summary or (
            finding.part_score > min_score
            and collision_check.is_real_match(search.db, candidate.stored, scoring.text_of)
        ):
            hits.append(candidate)
    word_scores = search.matches.scores_of([hit.stored.rowid for hit in hits]) if hits else {}
    hits = [hit.with_score(word_scores.get(hit.stored.rowid, 0.0)).credited_to(WORDS_SIGNAL) for hit in hits]
    return [_scored_by_part_alone(search.db, scoring, hit) for hit in hits]


def _scored_by_part_alone(db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> LocalHit:
    """Replace a buried text's score even if it is higher, since it still counts the scattered words."""
    part_score = scoring.coverage.examine(db, hit.stored).part_score
    if not part_score:
        return hit
    scoring.part_gains[hit.stored.record.id] = max(0.0, part_score - hit.rank.text)
    return hit.with_score(part_score)


def place_long_summaries(
    db: sqlite3.Connection, scoring: Scoring, hits: Iterable[LocalHit], comments: CommentsByItem
) -> list[LocalHit]:
    """Set the factor `summary` of each hit anew, which is 1 unless the hit is a long text's summary.

    A summary that shows most of the words together counts like a text. Any other is raised if it has them
    all, but past no hit that has most together. It falls below such a hit if more has been seen of that one.
    """
    check = scoring.coverage
    hits = sorted((_with_factor(hit, 1.0) for hit in hits), key=lambda hit: -hit.rank.score)
    summaries = [
        (position, hit, visible)
        for position, hit in enumerate(hits)
        if hit.rank.score and (visible := _visible_coverage(db, scoring, hit))
    ]
    if not summaries:
        return hits
    total_weight = sum(scoring.statistics.weights())
    unproven = []
    for position, hit, coverage in summaries:
        if coverage.has_most:
            hits[position] = _with_factor(hit, max(1.0, coverage.share * total_weight / hit.rank.text))
        else:
            unproven.append((position, hit, coverage))
    if not unproven:
        return hits
    ceilings = _lowest_scores_with_most_words(db, scoring, hits)
    raised_counts = Counter[AuthorId]()
    for position, hit, coverage in unproven:
        record = hit.stored.record
        factor = 1.0
        if coverage.is_undecided and raised_counts[record.author] < _MAX_LISTED_PER_AUTHOR:
            raised_counts[record.author] += 1
            factor = max(1.0, 1 + _LISTED_RELEVANCE * (total_weight / hit.rank.text - 1))
        factor = max(1.0, _squeezed(factor, min(ceilings.values(), default=inf) / hit.rank.score))
        finding = check.examine(db, hit.stored)
        may_be_scattered = finding.coverage.share < finding.coverage.share_anywhere
        if may_be_scattered and not has_full_comment(comments, record):
            ceiling = min((score for seen, score in ceilings.items() if seen > finding.seen), default=inf)
            factor = _squeezed(factor, ceiling / hit.rank.score)
        hits[position] = _with_factor(hit, factor)
    return hits


def _visible_coverage(db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> Coverage | None:
    check = scoring.coverage
    return check.examine(db, hit.stored).visible if check.may_be_outsized(hit.stored) else None


def _lowest_scores_with_most_words(
    db: sqlite3.Connection, scoring: Scoring, hits: Sequence[LocalHit]
) -> dict[Seen, float]:
    """Find the lowest score with most words together for each kind of evidence, up to the first text."""
    scores: dict[Seen, float] = {}
    min_score = _MIN_CEILING_RELEVANCE * sum(scoring.statistics.weights())
    for hit in sorted(hits, key=lambda hit: hit.rank.score):
        # A passer-by must not drag a friend's summary down with it.
        if hit.rank.score <= min_score or hit.rank.claim < 1.0 or scoring.is_hidden(hit.stored.record):
            continue
        finding = scoring.coverage.examine(db, hit.stored)
        if (finding.visible or finding.coverage).has_most:
            scores.setdefault(finding.seen, hit.rank.score)
            if finding.seen is Seen.TEXT:
                break
    return scores


def _squeezed(value: float, ceiling: float) -> float:
    start = _SQUEEZE_START * ceiling
    return value if value <= start else ceiling - (ceiling - start) * start / value


def _with_factor(hit: LocalHit, factor: float) -> LocalHit:
    return hit if hit.rank.summary == factor else replace(hit, rank=replace(hit.rank, summary=factor))
