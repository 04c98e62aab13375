"""Ranking of the typed form of a word above its other forms (SPEC, Search, Other forms)."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Hashable, Sequence
from typing import NamedTuple

import numpy as np

from pkn_protocol.pages.history import body_of
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.documents import terms_of
from pkn_protocol.search.other_forms import (
    MAX_EXPANDED_TERMS,
    VARIANT_WORTH,
    WEAK_WORTH,
    languages_by_stem,
    worth_of,
)
from pkn_protocol.search.query import Term
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.ranking_context import IndexSearch, Scoring
from pknd.finding.search.matching.reading.hash_collisions import CollisionCheck
from pknd.storage.store.index.folder_words import FOLDER_KEY_FLAG
from pknd.storage.store.index.index import in_other_languages
from pknd.storage.store.index.term_vectors import vector_of

_MAX_SHARE_OF_TYPED = 0.9
"""The most that another form of a single word scores, as a share of the last hit with the typed form."""
_MAX_CROWDED_TERMS = 4
"""In a longer query the other words decide, so that no form crowds out the typed one."""


class _Verdict(NamedTuple):
    factor: float = 1.0
    """The mean worth of the forms in which a hit has the query's words."""
    lesser_terms: Collection[Term] = ()
    """The terms that the hit has only in another form."""
    has_any_term: bool = False


def add_displaced_forms(search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
    """Add the matches with the typed forms that other forms have kept out of the best hits."""
    query = search.scoring.query
    if len(hits) < search.limit or len(query.content_terms) > _MAX_CROWDED_TERMS:
        return hits
    crowded_terms = {term for verdict in _judge_hits(search, hits) for term in verdict.lesser_terms}
    if not crowded_terms:
        return hits
    docs = set[int]().union(*(_documents_with_typed_form(search, term) for term in crowded_terms))
    docs.difference_update(hit.stored.rowid for hit in hits)
    if required := query.required_in("en"):
        docs.intersection_update(search.index.documents_with_all(term.stems for term in required))
    collision_check = CollisionCheck(query)
    hits = hits + [
        hit
        for hit in search.rank(search.matches.scores_of(docs).items())
        if collision_check.is_real_match(search.db, hit.stored, search.scoring.text_of)
    ]
    # The first hits are those that the next signals score exactly.
    judged = zip(hits, _judge_hits(search, hits), strict=True)
    return [hit for hit, _ in sorted(judged, key=lambda pair: -pair[0].rank.score * pair[1].factor)]


def demote_other_forms(search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
    """Lower each hit by the worth of its forms. For a single word, all typed forms come first."""
    verdicts = _judge_hits(search, hits)
    if not any(verdict.lesser_terms for verdict in verdicts):
        return hits
    judged = list(zip(hits, verdicts, strict=True))
    typed_scores = [
        hit.rank.score
        for hit, verdict in judged
        if verdict.has_any_term and not verdict.lesser_terms and not hit.rank.is_passer_by
    ]
    other_scores = [hit.rank.score * verdict.factor for hit, verdict in judged if verdict.lesser_terms]
    scale = 1.0
    if len(search.scoring.query.content_terms) == 1 and any(typed_scores) and any(other_scores):
        scale = min(1.0, _MAX_SHARE_OF_TYPED * min(filter(None, typed_scores)) / max(other_scores))
    return [
        hit.with_score(hit.rank.text * verdict.factor * scale) if verdict.lesser_terms else hit
        for hit, verdict in judged
    ]


def factor_of_received(db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
    """Judge a peer's hit by its text if that is here, or else by its summary."""
    if len(scoring.query.terms) > MAX_EXPANDED_TERMS:
        return 1.0
    query = scoring.query
    wanted = query.stems.union(*(languages_by_stem(term.word) for term in query.terms))
    vector = vector_of(db, hit.stored) if hit.stored.rowid else None
    stems = set(vector.find(wanted)[1] if vector else terms_of(hit.stored.record).classes)
    factor = _judge(scoring, hit, stems).factor
    # No comparison with the other hits follows, so the factor alone must outweigh a title.
    return factor**2 if factor < (WEAK_WORTH + VARIANT_WORTH) / 2 else factor


def _documents_with_typed_form(search: IndexSearch, term: Term) -> set[int]:
    docs = set[int]()
    for stem in term.stems - term.weak - term.variants:
        with_stem = search.index.documents_with_any([stem]).tolist()
        langs = languages_by_stem(term.word).get(stem)
        docs |= set(with_stem).difference(in_other_languages(search.db, with_stem, langs) if langs else ())
    return docs


def _judge_hits(search: IndexSearch, hits: Sequence[LocalHit]) -> list[_Verdict]:
    scoring = search.scoring
    if not _may_have_other_forms(scoring, hits):
        return [_Verdict()] * len(hits)
    stems_by_doc = _find_stems(search, hits)
    split_docs = {doc for compound in scoring.parsed_query.split_compounds for doc in compound.docs}
    # Most hits are alike in all that decides their verdict.
    verdict_by_case: dict[Hashable, _Verdict] = {}
    verdicts = []
    for hit in hits:
        doc = hit.stored.rowid
        lang = analysed_as(body_of(hit.stored.record))
        case = doc if doc in split_docs else (lang, frozenset(stems_by_doc[doc]))
        if case not in verdict_by_case:
            verdict_by_case[case] = _judge(scoring, hit, stems_by_doc[doc])
        verdicts.append(verdict_by_case[case])
    return verdicts


def _find_stems(search: IndexSearch, hits: Sequence[LocalHit]) -> dict[int, set[int]]:
    """Map each hit's document to the query's stems that it has."""
    query_stems = search.scoring.query.stems
    stems_by_doc = {}
    unscanned = set[int]()
    for hit in hits:
        scanned = search.scoring.scanned.get(hit.stored.record.id)
        stems = query_stems.intersection(scanned.keys) if scanned else frozenset()
        stems_by_doc[hit.stored.rowid] = {stem & ~FOLDER_KEY_FLAG for stem in stems}
        if scanned is None:
            unscanned.add(hit.stored.rowid)
    if not unscanned:
        return stems_by_doc
    docs = np.array(sorted(unscanned), np.uint32)
    for stem in filter(search.index.posting_list, query_stems):
        has_stem, _ = search.index.posting_list(stem).probe(docs)
        for doc in docs[has_stem].tolist():
            stems_by_doc[doc].add(stem & ~FOLDER_KEY_FLAG)
    return stems_by_doc


def _may_have_other_forms(scoring: Scoring, hits: Sequence[LocalHit]) -> bool:
    terms = scoring.query.content_terms
    if not hits or len(terms) > MAX_EXPANDED_TERMS:
        return False
    if any(compound.is_variant for compound in scoring.parsed_query.split_compounds):
        return True
    langs = {analysed_as(body_of(hit.stored.record)) for hit in hits}
    return any(worth_of(term, stem, lang) < 1 for term in terms for stem in term.stems for lang in langs)


def _judge(scoring: Scoring, hit: LocalHit, stems: set[int]) -> _Verdict:
    """Judge a hit that has these `stems`."""
    lang = analysed_as(body_of(hit.stored.record))
    split_worths = {
        compound.word: VARIANT_WORTH if compound.is_variant else 1.0
        for compound in scoring.parsed_query.split_compounds
        if hit.stored.rowid in compound.docs
    }
    lesser_terms = []
    matched_weight = 0.0
    earned_weight = 0.0
    for term, weight in zip(scoring.query.terms, scoring.statistics.weights(), strict=True):
        # A peer's hit may have matched by a stem that the local query lacks.
        found_stems = stems & term.stems or stems.intersection(languages_by_stem(term.word))
        worths = (worth_of(term, stem, lang) for stem in found_stems)
        if worth := max([split_worths.get(term.word, 0.0), *worths]):
            matched_weight += weight
            earned_weight += weight * worth
        if 0 < worth < 1:
            lesser_terms.append(term)
    return _Verdict(
        earned_weight / matched_weight if matched_weight else 1.0, lesser_terms, bool(matched_weight)
    )
