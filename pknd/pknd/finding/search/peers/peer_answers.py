"""Ranking of peers' hits among the user's own (SPEC, Queries, Merging)."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.channel.messages import HitDetail
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.documents import text_score, without_sketch
from pkn_protocol.search.rank import Rank
from pkn_protocol.search.scoring import claimed_score
from pkn_protocol.text.sketch import Sketch
from pknd.finding.search.matching.exact_places import stored_verdict
from pknd.finding.search.matching.full_texts import vector_here
from pknd.finding.search.matching.local import LocalHit, is_withheld, rank_of
from pknd.finding.search.matching.outsiders import Outsiders
from pknd.finding.search.matching.query_filters import admits, taken_back
from pknd.finding.search.matching.ratings import Ratings
from pknd.finding.search.matching.reasons import Reasons
from pknd.finding.search.matching.texts import TEXT_BYTES, TextOf, is_searchable, no_text
from pknd.finding.search.matching.typed_order import TypedOrder
from pknd.finding.search.peers.peer_query import PeerHit
from pknd.finding.search.presenting.results import QueryState
from pknd.network.contents.withheld_texts import WithheldTexts
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import StoredRecord, get
from pknd.storage.store.records.versions import PUBLIC_SCOPE
from pknd.storage.store.sources.web_pages import counted_web_page


class PeerAnswers:
    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        withheld: WithheldTexts,
    ) -> None:
        self._env = env
        self._config = config
        self._people = people
        self._withheld = withheld

    async def scored(self, state: QueryState, found: Sequence[PeerHit], peer: AuthorId) -> dict[Cid, float]:
        """Score a peer's hits and add those that may be shown to the results `state`. Return scores by id."""
        view, now = self._people.view, self._env.now()
        found = [_believed(hit, state, is_known=peer in view.neighbours) for hit in found]
        # A stranger's hit is ranked again, since a nearer peer may have supplied it this time.
        new = [
            hit
            for hit in found
            if hit.record.id not in state.held
            or hit.record.author not in view.neighbours
            or (hit.detail and hit.record.id not in state.searched)
        ]
        # In a thread: each sketch is decoded, and texts are read from the disk.
        matches = (
            await self._env.store.read(lambda db: self._matches(db, new, peer, state, view, now))
            if new
            else {}
        )
        for hit in found:
            if match := matches.get(cid := hit.record.id):
                # The passage belongs to the best score.
                if hit.passage:
                    state.peer_passages[cid] = hit.passage
                state.enter(match.held, match.rank, hit.passage, confirmed=hit.confirmed or match.confirmed)
                if hit.detail and cid not in state.searched:
                    state.claims[cid] = hit.detail.corrected
            elif cid in state.ranks:
                state.enter(state.held[cid], state.ranks[cid], hit.passage, confirmed=hit.confirmed)
        return {cid: state.ranks[cid].score for hit in found if (cid := hit.record.id) in state.ranks}

    def _matches(
        self,
        db: sqlite3.Connection,
        hits: Sequence[PeerHit],
        peer: AuthorId,
        state: QueryState,
        view: PeopleView,
        now: int,
    ) -> dict[Cid, LocalHit]:
        """Return the hits that match the query and may be shown, unless they rank as high already."""
        stored = {hit.record.id: held for hit in hits if (held := get(db, hit.record.id))}
        gone = taken_back(db, (hit.record for hit in hits if hit.record.id not in stored))
        ratings = Ratings(db, view.steps, view.weights, now, view.colleagues)
        outsiders = Outsiders(db, view, weights := self._config.config.rank_weights)
        found, scorer = {}, _Scorer(db, state, view)
        for hit in hits:
            record, cid = hit.record, hit.record.id
            held, before = stored.get(cid) or _passing(record, now), state.ranks.get(cid)
            if not held.shown and record.author in view.leads and not held.scope:
                # A lead's version of another person's page counts at the peer, though not here.
                held = _passing(record, now)
            if cid in gone or not (held.head and held.shown) or record.author in view.blocked:
                continue
            if held.rowid and is_searchable(state.text_of(db, held)):
                state.searched.add(cid)
            claim = None if cid in state.searched or record.author in view.doubted else hit.detail
            supplier = hit_source.supplier if (hit_source := state.hit_sources.get(cid)) else None
            if before and supplier in view.neighbours:
                lifted = outsiders.ranked(before, held, supplier)
                if lifted.score > before.score:
                    found[cid], before = LocalHit(held, lifted.text, False, lifted), lifted
            if (before and not claim) or (match := scorer.match(held, claim)) is None:
                continue
            vain = is_withheld(db, held, self._withheld.records)
            rank = rank_of(
                db,
                match,
                now,
                view.steps,
                view.weights,
                view.colleagues,
                ratings,
                weights,
                asked_in_vain=vain,
            )
            rank = outsiders.ranked(rank, held, supplier)
            if claim and record.author != peer:
                # A claim must not borrow the standing of a nearer author.
                rank = min(rank, outsiders.supplied(rank, peer), key=lambda factors: factors.score)
            # A lead's summary gives only an estimate. The first holder's score replaces it, also a lower one.
            is_estimate = record.author in view.leads and cid not in state.claims
            if before is None or rank.score > before.score or (claim and is_estimate):
                found[cid] = replace(match, rank=rank)
        return found


def _believed(hit: PeerHit, state: QueryState, *, is_known: bool) -> PeerHit:
    """Strip a hit of the claims that do not count. A peer `is_known` as a friend or colleague."""
    sent, detail = state.sent[0] if state.sent else state.query, hit.detail
    if len(sent.phrases) < len(state.query.phrases) and not (detail and sent.text == state.query.text):
        # The peer has not seen all phrases.
        return replace(hit, confirmed=False, detail=None)
    if detail and not (
        is_known
        and all(word in state.correctable and instead.isalnum() for word, instead in detail.corrected)
    ):
        return replace(hit, detail=None)
    return hit


class _Scorer:
    """Text scores of peers' hits: by the holder's claim, or else by the text or sketch."""

    def __init__(self, db: sqlite3.Connection, state: QueryState, view: PeopleView) -> None:
        self._db, self._state, self._view = db, state, view
        self._reasons, self._order = Reasons(state.query), TypedOrder(state.query, state.statistics)

    def match(self, held: StoredRecord, claim: HitDetail | None) -> LocalHit | None:
        db, state = self._db, self._state
        if not admits(state.wanted, held.record):
            return None
        text_of = state.text_of if held.rowid else no_text
        score = (
            claimed_score(claim.relevance, state.sent_weight()) if claim else self._own_score(held, text_of)
        )
        if score is None or (verdict := stored_verdict(db, held, state.query, text_of)) is False:
            return None
        if state.question is not None:
            score = state.question.text_score(db, held, score)
        return LocalHit(held, score, bool(verdict), Rank(score, 1.0, 1.0, 1.0))

    def _own_score(self, held: StoredRecord, text_of: TextOf) -> float | None:
        db, state, record = self._db, self._state, held.record
        found_by = without_sketch(record) if record.author in self._view.doubted else record
        stems = None if has_page(record) else _stems_here(db, held, state)
        query = state.in_all_languages or state.query
        score = text_score(found_by, query, state.statistics, stems, counted_web_page(db, record))
        if score is None or (held.rowid and not self._reasons.admit(db, held, text_of)):
            return None
        return score + self._order.lead(db, held, text_of)


def _stems_here(db: sqlite3.Connection, one: StoredRecord, state: QueryState) -> Sketch | None:
    """Build a sketch of all word stems in an item's text, or return None if the text is large or not stored.

    The item is then scored by this sketch instead of the one that its author published.
    """
    item = one.record.body
    if not one.rowid or not isinstance(item, Item) or item.payload is None or item.payload.size > TEXT_BYTES:
        return None
    vector = vector_here(db, one, item, state.text_of)
    return None if vector is None else vector.sketch()


def _passing(record: Record, now: int) -> StoredRecord:
    """Wrap a record from a peer's answer so that it can be ranked like a stored one. Its row number is 0."""
    return StoredRecord(0, record, now, head=True, shown=True, scope=PUBLIC_SCOPE)
