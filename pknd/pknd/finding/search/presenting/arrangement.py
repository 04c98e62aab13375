"""The hits that a query shows, in their order: copies are folded, and repeated lines step back."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from functools import partial

from pkn_protocol.control.query import QueryRequest
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.search.documents import without_sketch
from pkn_protocol.search.rank import PASSER_BY_FACTOR
from pkn_protocol.search.repetition import Match, Spread, count_terms, has_repeats, spread_repeats
from pkn_protocol.search.strong_hits import are_strong
from pkn_protocol.search.variants import Ranked, VariantGroup, outdated
from pknd.finding.search.matching.outsiders import has_all_words
from pknd.finding.search.passages.item_passages import has_sentences
from pknd.finding.search.query_state import Arrangement, QueryState
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import is_complete

_MIN_HITS_BEFORE_STRANGER = 5
"""Minimum length of a result list whose last place may go to a passer-by (an unknown author)."""


def arrange(
    db: sqlite3.Connection, state: QueryState, view: PeopleView, request: QueryRequest
) -> Arrangement:
    """Choose the hits to show, and cache them in the state. `request` must not change during a query."""
    if state.arrangement is None or state.arrangement.view is not view:
        hits = _list_current_hits(state, view)
        fixed = {hit.record.id for hit in hits if request.hides_private and hit.record.audience == PRIVATE}
        spread, wants_more = _spread(
            db, state, [hit for hit in hits if hit.record.id not in fixed], request.limit
        )
        moved = iter(spread)
        hits = [hit if hit.record.id in fixed else next(moved) for hit in hits]
        if request.each or len(hits) < 2:
            groups = [VariantGroup(hit) for hit in hits[: request.limit]]
        else:
            groups = state.variants.grouped(hits, request.limit, partial(_says_more, db, state))
        state.arrangement = Arrangement(view, _include_stranger_exact_match(state, groups, hits), wants_more)
    return state.arrangement


def _spread(db: sqlite3.Connection, state: QueryState, hits: list[Ranked], limit: int) -> Spread[Ranked]:
    ids = [hit.record.id for hit in hits[:limit]]
    strengths = are_strong([state.ranks[cid].score for cid in ids])
    passages = [
        state.passage_of(db, cid, further=is_strong) for cid, is_strong in zip(ids, strengths, strict=True)
    ]
    if not has_repeats(passages):
        return Spread(hits)

    def describe(hit: Ranked) -> Match:
        sentences = state.sentences_of(db, hit.record.id) or frozenset()
        term_count = count_terms(hit.record, sentences, state.multilingual_query or state.query)
        is_summary = not sentences and not is_complete(db, state.records[hit.record.id].rowid)
        return Match(sentences, term_count, hit.standing * state.ranks[hit.record.id].claim, is_summary)

    return spread_repeats(hits, map(describe, hits), limit)


def _says_more(db: sqlite3.Connection, state: QueryState, shown: Record, variant: Record) -> bool:
    """Tell whether a variant has a matching sentence that is not known to be in the shown item."""
    sentences = state.sentences_of(db, variant.id)
    if sentences is None:
        # Only a text with the very same words may fold without a look at it.
        return body_of(shown).sketch != body_of(variant).sketch
    new_sentences = sentences.difference(state.sentences_of(db, shown.id) or ())
    stored = state.records[shown.id]
    return bool(new_sentences) and not has_sentences(db, stored, state.text_of(db, stored), new_sentences)


def _list_current_hits(state: QueryState, view: PeopleView) -> list[Ranked]:
    """List the hits best first, without outdated versions."""
    stored_ids = {cid for cid, stored in state.records.items() if stored.rowid}
    records = [stored.record for stored in state.records.values()]
    outdated_ids = outdated(records, view.trust_network, stored_ids)
    hits = []
    seen_items = set[Cid]()
    for cid, rank in sorted(state.ranks.items(), key=lambda entry: (-entry[1].score, entry[0])):
        is_shown = cid not in outdated_ids and rank.score > 0
        if not is_shown:
            continue
        record = state.records[cid].record
        if cid in stored_ids and state.records[cid].head:
            # The current versions of an item are one text to its readers.
            if record.item_id in seen_items:
                continue
            seen_items.add(record.item_id)
        is_page = record.kind in ("page", "note") and record.audience in view.circles
        if record.author in view.doubted_authors:
            record = without_sketch(record)
        hits.append(Ranked(record, rank.distance * rank.crowd, is_page))
    return hits


def _include_stranger_exact_match(
    state: QueryState, groups: list[VariantGroup], hits: Sequence[Ranked]
) -> list[VariantGroup]:
    """Give the last place to a passer-by's exact match, so that weak matches do not hide a newcomer."""
    if len(groups) < _MIN_HITS_BEFORE_STRANGER:
        return groups
    last_rank = state.ranks[groups[-1].shown.record.id]
    if last_rank.is_passer_by:
        return groups
    variant_ids = {variant.record.id for group in groups for variant, _ in group.variants}
    for hit in hits:
        rank = state.ranks[hit.record.id]
        is_better = rank.is_passer_by and rank.score / PASSER_BY_FACTOR > last_rank.score
        if is_better and hit.record.id not in variant_ids and has_all_words(hit.record, state.query):
            return [*groups[:-1], VariantGroup(hit)]
    return groups
