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
from pkn_protocol.search.scoring import relevance_to_score
from pkn_protocol.text.sketch import Sketch
from pknd.finding.search.matching.exact_matches import check_phrases
from pknd.finding.search.matching.full_texts import load_term_vector
from pknd.finding.search.matching.hash_collisions import CollisionCheck
from pknd.finding.search.matching.local import LocalHit, is_withheld, rank_hit
from pknd.finding.search.matching.outsiders import OutsiderRanker
from pknd.finding.search.matching.query_filters import find_obsolete_ids, passes_filter
from pknd.finding.search.matching.ratings import Ratings
from pknd.finding.search.matching.texts import FIRST_READ_BYTES, TextLoader, is_searchable, no_text
from pknd.finding.search.matching.typed_order import WordOrderBooster
from pknd.finding.search.peers.peer_query import PeerHit
from pknd.finding.search.query_state import QueryState
from pknd.network.contents.withheld_texts import WithheldTexts
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.records.versions import PUBLIC_SCOPE
from pknd.storage.store.sources.web_pages import web_page_stems


class PeerHitMerger:
    """Service that scores and ranks the hits in peers' answers, and adds them to a query's results."""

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

    async def merge_hits(
        self, state: QueryState, hits: Sequence[PeerHit], peer: AuthorId
    ) -> dict[Cid, float]:
        """Score a peer's hits and add those that may be shown to the results `state`. Return scores by id."""
        view = self._people.view
        now = self._env.now()
        hits = [_strip_untrusted_claims(hit, state, is_known=peer in view.neighbours) for hit in hits]
        # A stranger's hit is ranked again, since a nearer peer may have supplied it this time.
        hits_to_rank = [
            hit
            for hit in hits
            if hit.record.id not in state.records
            or hit.record.author not in view.neighbours
            or (hit.detail and hit.record.id not in state.locally_searched)
        ]
        # In a thread: each sketch is decoded, and texts are read from the disk.
        matches = (
            await self._env.store.read(lambda db: self._rank_hits(db, hits_to_rank, peer, state, view, now))
            if hits_to_rank
            else {}
        )
        for hit in hits:
            if match := matches.get(cid := hit.record.id):
                # The passage belongs to the best score.
                if hit.passage:
                    state.peer_passages[cid] = hit.passage
                state.add_hit(
                    match.stored, match.rank, hit.passage, confirmed=hit.confirmed or match.confirmed
                )
                if hit.detail and cid not in state.locally_searched:
                    state.peer_claims[cid] = hit.detail.corrected
            elif cid in state.ranks:
                state.add_hit(state.records[cid], state.ranks[cid], hit.passage, confirmed=hit.confirmed)
        return {cid: state.ranks[cid].score for hit in hits if (cid := hit.record.id) in state.ranks}

    def _rank_hits(
        self,
        db: sqlite3.Connection,
        hits: Sequence[PeerHit],
        peer: AuthorId,
        state: QueryState,
        view: PeopleView,
        now: int,
    ) -> dict[Cid, LocalHit]:
        """Return the hits that match the query and may be shown, unless they rank as high already."""
        stored_by_id = {hit.record.id: stored for hit in hits if (stored := get_record(db, hit.record.id))}
        obsolete_ids = find_obsolete_ids(
            db, (hit.record for hit in hits if hit.record.id not in stored_by_id)
        )
        ratings = Ratings(db, view.search_distances, view.weights, now, view.colleagues)
        outsiders = OutsiderRanker(db, view, weights := self._config.config.rank_weights)
        matches = {}
        scorer = _Scorer(db, state, view)
        for hit in hits:
            record = hit.record
            cid = hit.record.id
            stored = stored_by_id.get(cid) or _wrap_unstored(record, now)
            old_rank = state.ranks.get(cid)
            if not stored.shown and record.author in view.leads and not stored.scope:
                # A lead's version of another person's page is valid at the peer, though not locally.
                stored = _wrap_unstored(record, now)
            if cid in obsolete_ids or not (stored.head and stored.shown) or record.author in view.blocked:
                continue
            if stored.rowid and is_searchable(state.text_of(db, stored)):
                state.locally_searched.add(cid)
            claim = (
                None if cid in state.locally_searched or record.author in view.doubted_authors else hit.detail
            )
            supplier = hit_source.supplier if (hit_source := state.hit_sources.get(cid)) else None
            if old_rank and supplier in view.neighbours:
                adjusted_rank = outsiders.adjust_rank(old_rank, stored, supplier)
                if adjusted_rank.score > old_rank.score:
                    matches[cid], old_rank = (
                        LocalHit(stored, adjusted_rank.text, False, adjusted_rank),
                        adjusted_rank,
                    )
            if (old_rank and not claim) or (match := scorer.match(stored, claim)) is None:
                continue
            text_withheld = is_withheld(db, stored, self._withheld.demoted_records)
            rank = rank_hit(
                db,
                match,
                now,
                view.search_distances,
                view.weights,
                view.colleagues,
                ratings,
                weights,
                text_withheld=text_withheld,
            )
            rank = outsiders.adjust_rank(rank, stored, supplier)
            if claim and record.author != peer:
                # A peer's claimed score must not profit from the higher trust in the item's author.
                rank = min(rank, outsiders.rank_by_supplier(rank, peer), key=lambda factors: factors.score)
            # A lead's summary gives only an estimate. The first holder's score replaces it, also a lower one.
            is_estimate = record.author in view.leads and cid not in state.peer_claims
            if old_rank is None or rank.score > old_rank.score or (claim and is_estimate):
                matches[cid] = replace(match, rank=rank)
        return matches


def _strip_untrusted_claims(hit: PeerHit, state: QueryState, *, is_known: bool) -> PeerHit:
    """Remove from a peer's hit the claims that cannot be trusted, such as its score and confirmed phrases.

    `is_known` means that the peer is a friend or colleague.
    """
    sent_query = state.sent_to_peers[0] if state.sent_to_peers else state.query
    detail = hit.detail
    if len(sent_query.phrases) < len(state.query.phrases) and not (
        detail and sent_query.text == state.query.text
    ):
        # The peer has not seen all phrases.
        return replace(hit, confirmed=False, detail=None)
    if detail and not (
        is_known
        and all(
            word in state.correctable_words and correction.isalnum() for word, correction in detail.corrected
        )
    ):
        return replace(hit, detail=None)
    return hit


class _Scorer:
    """Scorer of peers' hits. It uses the score that the peer claims, or else the text or sketch."""

    def __init__(self, db: sqlite3.Connection, state: QueryState, view: PeopleView) -> None:
        self._db = db
        self._state = state
        self._view = view
        self._collision_check = CollisionCheck(state.query)
        self._order_booster = WordOrderBooster(state.query, state.statistics)

    def match(self, stored: StoredRecord, claim: HitDetail | None) -> LocalHit | None:
        db = self._db
        state = self._state
        if not passes_filter(state.filters, stored.record):
            return None
        text_of = state.text_of if stored.rowid else no_text
        score = (
            relevance_to_score(claim.relevance, state.sent_terms_weight())
            if claim
            else self._local_score(stored, text_of)
        )
        if score is None or (verdict := check_phrases(db, stored, state.query, text_of)) is False:
            return None
        if state.embedding is not None:
            score = state.embedding.blend_score(db, stored, score)
        return LocalHit(stored, score, bool(verdict), Rank(score, 1.0, 1.0, 1.0))

    def _local_score(self, stored: StoredRecord, text_of: TextLoader) -> float | None:
        db = self._db
        state = self._state
        record = stored.record
        scored_record = without_sketch(record) if record.author in self._view.doubted_authors else record
        stems = None if has_page(record) else _sketch_from_text(db, stored, state)
        query = state.multilingual_query or state.query
        score = text_score(scored_record, query, state.statistics, stems, web_page_stems(db, record))
        if score is None or (stored.rowid and not self._collision_check.is_real_match(db, stored, text_of)):
            return None
        return score + self._order_booster.boost_for(db, stored, text_of)


def _sketch_from_text(db: sqlite3.Connection, stored: StoredRecord, state: QueryState) -> Sketch | None:
    """Build a sketch of all word stems in an item's text, or return None if the text is large or not stored.

    The item is then scored by this sketch instead of the one that its author published.
    """
    item = stored.record.body
    if (
        not stored.rowid
        or not isinstance(item, Item)
        or item.payload is None
        or item.payload.size > FIRST_READ_BYTES
    ):
        return None
    vector = load_term_vector(db, stored, item, state.text_of)
    return None if vector is None else vector.sketch()


def _wrap_unstored(record: Record, now: int) -> StoredRecord:
    """Wrap a record from a peer's answer so that it can be ranked like a stored one. Its row number is 0."""
    return StoredRecord(0, record, now, head=True, shown=True, scope=PUBLIC_SCOPE)
