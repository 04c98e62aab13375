"""Ranking of peers' hits among the user's own (SPEC, Queries, Merging).

`PeerHitMerger` drops untrusted claims and updates the query's state. `_AnswerRanker` passes each hit
through the signals, beginning with the text score that `_Scorer` gives it.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.channel.messages import HitDetail
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.best_part import Part
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.documents import text_score, without_sketch
from pkn_protocol.search.few_texts import corrected_relevance
from pkn_protocol.search.rank import WORDS_SIGNAL, Rank, Weights
from pkn_protocol.search.scoring import Statistics, relevance_to_score
from pkn_protocol.text.sketch import Sketch
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.coverage import HolderReport
from pknd.finding.search.matching.judging.outsiders import OutsiderRanker
from pknd.finding.search.matching.judging.ranking_context import Receipt
from pknd.finding.search.matching.judging.ratings import Ratings
from pknd.finding.search.matching.query_filters import find_obsolete_ids
from pknd.finding.search.matching.reading.exact_matches import check_phrases
from pknd.finding.search.matching.reading.full_texts import load_term_vector
from pknd.finding.search.matching.reading.hash_collisions import CollisionCheck
from pknd.finding.search.matching.reading.texts import FIRST_READ_BYTES, TextLoader, is_searchable, no_text
from pknd.finding.search.matching.scoring.signals import OwnStatistics, compare_hits, rank_received_hit
from pknd.finding.search.matching.sources.local import is_withheld
from pknd.finding.search.peers.peer_query import PeerHit
from pknd.finding.search.query_state import QueryState
from pknd.network.contents.withheld_texts import WithheldTexts
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.versions import PUBLIC_SCOPE
from pknd.storage.store.records.lookup import StoredRecord, get_record, passes_filter
from pknd.storage.store.sources.web_pages import web_page_stems

_CLAIM_SIGNAL = "peer"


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
        hits_to_rank = [hit for hit in hits if _needs_ranking(hit, state, view)]

        def rank_hits(db: sqlite3.Connection) -> tuple[dict[Cid, LocalHit], list[LocalHit]]:
            weights = self._config.config.rank_weights
            matches = _AnswerRanker(db, state, view, peer, now, weights, self._withheld).rank_hits(
                hits_to_rank
            )
            all_hits = [*(state.hits_by_id() | matches).values()]
            return matches, compare_hits(db, state.scoring, all_hits, state.comments)

        matches: dict[Cid, LocalHit] = {}
        placed_hits: list[LocalHit] = []
        if hits_to_rank:
            # In a thread: each sketch is decoded, and texts are read from the disk.
            matches, placed_hits = await self._env.store.read(rank_hits)
        for hit in hits:
            _add_to_state(state, hit, matches.get(hit.record.id))
        for placed_hit in placed_hits:
            state.add_hit(placed_hit.stored, placed_hit.rank, None, confirmed=False)
        ids = (hit.record.id for hit in hits)
        return {cid: state.ranks[cid].score for cid in ids if cid in state.ranks}


def _strip_untrusted_claims(hit: PeerHit, state: QueryState, *, is_known: bool) -> PeerHit:
    """Remove from a peer's hit the claims that cannot be trusted, such as its score and confirmed phrases.

    `is_known` means that the peer is a friend or colleague.
    """
    sent_query = state.sent_query
    detail = hit.detail
    lacks_phrases = len(sent_query.phrases) < len(state.query.phrases)
    has_parsed_whole_text = detail and sent_query.text == state.query.text
    if lacks_phrases and not has_parsed_whole_text:
        # The peer has not seen all phrases.
        return replace(hit, confirmed=False, detail=None)
    if detail and not (is_known and _has_valid_corrections(detail, state)):
        return replace(hit, detail=None)
    return hit


def _has_valid_corrections(detail: HitDetail, state: QueryState) -> bool:
    return all(
        word in state.correctable_words and correction.isalnum() for word, correction in detail.corrected
    )


def _needs_ranking(hit: PeerHit, state: QueryState, view: PeopleView) -> bool:
    cid = hit.record.id
    if cid not in state.records:
        return True
    if hit.record.author not in view.neighbours:
        # A stranger's hit is ranked again, since a nearer peer may have supplied it this time.
        return True
    return bool(hit.detail) and cid not in state.locally_searched


def _add_to_state(state: QueryState, hit: PeerHit, match: LocalHit | None) -> None:
    """Add a hit with its new rank in `match`. Without one, a known hit may still be confirmed or quoted."""
    cid = hit.record.id
    if match:
        # The passage belongs to the best score.
        if hit.passage:
            state.peer_passages[cid] = hit.passage
        state.add_hit(match.stored, match.rank, hit.passage, confirmed=hit.confirmed or match.confirmed)
        if hit.detail and cid not in state.locally_searched:
            state.peer_claims[cid] = hit.detail.corrected
    elif cid in state.ranks:
        state.add_hit(state.records[cid], state.ranks[cid], hit.passage, confirmed=hit.confirmed)


class _AnswerRanker:
    """Ranker of the hits in one answer of `peer`. It runs in a database reader thread."""

    def __init__(
        self,
        db: sqlite3.Connection,
        state: QueryState,
        view: PeopleView,
        peer: AuthorId,
        now: int,
        weights: Weights,
        withheld: WithheldTexts,
    ) -> None:
        self._db = db
        self._state = state
        self._view = view
        self._peer = peer
        self._now = now
        self._rank_weights = weights
        self._withheld = withheld
        self._ratings = Ratings(db, view.search_distances, view.weights, now, view.colleagues)
        self._outsider_ranker = OutsiderRanker(db, view, weights)
        self._scorer = _Scorer(db, state, view)

    def rank_hits(self, hits: Sequence[PeerHit]) -> dict[Cid, LocalHit]:
        """Return the hits that match the query and may be shown, unless they rank as high already."""
        db = self._db
        stored_by_id = {hit.record.id: get_record(db, hit.record.id) for hit in hits}
        obsolete_ids = find_obsolete_ids(db, (hit.record for hit in hits if not stored_by_id[hit.record.id]))
        matches = {}
        for hit in hits:
            cid = hit.record.id
            stored = self._make_rankable_record(hit.record, stored_by_id[cid])
            is_current = cid not in obsolete_ids and stored.head and stored.shown
            if not is_current or hit.record.author in self._view.blocked:
                continue
            if self._was_searched_locally(stored):
                self._state.locally_searched.add(cid)
            claim = self._claimed_score_if_usable(hit)
            match = self._rank_claim(hit, stored, claim) if claim else self._improve_rank(stored, None)
            if match is not None:
                matches[cid] = match
        return matches

    def _rank_claim(self, hit: PeerHit, stored: StoredRecord, claim: HitDetail) -> LocalHit | None:
        """Rank a hit by a claim. The peer's report on the text stays if the claim wins."""
        record = hit.record
        coverage = self._state.scoring.coverage
        earlier_report = coverage.swap_report(record.id, self._report_in(hit, stored, claim))
        match = self._improve_rank(stored, claim)
        # A report on a known person's item would count by the trust in her, and not in the peer.
        may_speak_for_author = record.author == self._peer or record.author not in self._view.search_distances
        if match is None and (earlier_report or not may_speak_for_author):
            coverage.swap_report(record.id, earlier_report)
        return match

    def _report_in(self, hit: PeerHit, stored: StoredRecord, claim: HitDetail) -> HolderReport | None:
        """Return what a peer says of a text. A peer with only the summary quotes the excerpt, or nothing."""
        part = Part.from_wire(claim.part, self._state.query, self._state.sent_query)
        passage = hit.passage.text if hit.passage else ""
        has_text = part is not None or passage.strip("… ") not in body_of(hit.record).excerpt
        # The excerpt of a short note may be all of it.
        is_short = not self._state.scoring.coverage.may_be_outsized(stored)
        return HolderReport(part, passage) if has_text or is_short else None

    def _was_searched_locally(self, stored: StoredRecord) -> bool:
        """Tell whether the local search has seen an item's text, so that a peer's score adds nothing."""
        # The scan for phrases leaves out the texts of leads.
        if self._state.query.phrases and stored.record.author in self._view.leads:
            return False
        return bool(stored.rowid) and is_searchable(self._state.text_of(self._db, stored))

    def _make_rankable_record(self, record: Record, stored: StoredRecord | None) -> StoredRecord:
        if stored is None:
            return _wrap_as_stored_record(record, self._now)
        if not stored.shown and record.author in self._view.leads and not stored.scope:
            # A lead's version of another person's page is valid at the peer, though not locally.
            return _wrap_as_stored_record(record, self._now)
        return stored

    def _claimed_score_if_usable(self, hit: PeerHit) -> HitDetail | None:
        """Return the score that the peer claims, unless the text is stored here or its author is doubted."""
        if hit.record.id in self._state.locally_searched or hit.record.author in self._view.doubted_authors:
            return None
        return hit.detail

    def _improve_rank(self, stored: StoredRecord, claim: HitDetail | None) -> LocalHit | None:
        """Return a hit with its new rank, or None if this answer does not change its rank."""
        cid = stored.record.id
        hit_source = self._state.hit_sources.get(cid)
        supplier = hit_source.supplier if hit_source else None
        best_rank = self._state.ranks.get(cid)
        improved_hit = None
        if best_rank and supplier in self._view.neighbours:
            adjusted_rank = self._outsider_ranker.adjust_rank(best_rank, stored, supplier)
            if adjusted_rank.score > best_rank.score:
                best_rank = adjusted_rank
                improved_hit = LocalHit(stored, adjusted_rank.text, False, adjusted_rank)
        if best_rank and not claim:
            return improved_hit
        match = self._scorer.match(stored, claim)
        if match is None:
            return improved_hit
        match = rank_received_hit(self._make_receipt(stored, supplier, is_claimed=bool(claim)), match)
        # A lead's summary gives only an estimate. The first holder's score replaces it, also a lower one.
        is_estimate = stored.record.author in self._view.leads and cid not in self._state.peer_claims
        # A summary knows nothing of scattered words, so a report on the text replaces its score too.
        is_first_report = (
            claim and claim.part and cid not in self._state.peer_claims and self._peer == stored.record.author
        )
        if (
            best_rank is None
            or match.rank.score > best_rank.own_score
            or (claim and is_estimate)
            or is_first_report
        ):
            return match
        return improved_hit

    def _make_receipt(self, stored: StoredRecord, supplier: AuthorId | None, *, is_claimed: bool) -> Receipt:
        return Receipt(
            db=self._db,
            scoring=self._state.scoring,
            view=self._view,
            weights=self._rank_weights,
            ratings=self._ratings,
            now=self._now,
            peer=self._peer,
            supplier=supplier,
            is_claimed=is_claimed,
            is_withheld=is_withheld(self._db, stored, self._withheld.demoted_records),
            is_solved=stored.record.item_id in self._state.solved,
        )


class _Scorer:
    """Scorer of peers' hits. It uses the score that the peer claims, or else the text or sketch."""

    def __init__(self, db: sqlite3.Connection, state: QueryState, view: PeopleView) -> None:
        self._db = db
        self._state = state
        self._view = view
        self._collision_check = CollisionCheck(state.query)

    def match(self, stored: StoredRecord, claim: HitDetail | None) -> LocalHit | None:
        """Return a hit with its text score, or None if it fails the filters, words or phrases."""
        db = self._db
        state = self._state
        if not passes_filter(self._db, state.filters, stored.record):
            return None
        text_of = state.text_of if stored.rowid else no_text
        rank = self._claimed_rank(stored.record, claim) if claim else self._rank_by_words(stored, text_of)
        if rank is None:
            return None
        # None means that the phrases could not be checked.
        verdict = check_phrases(db, stored, state.query, text_of)
        if verdict is False:
            return None
        return LocalHit(stored, rank.text, bool(verdict), rank)

    def _claimed_rank(self, record: Record, claim: HitDetail) -> Rank:
        weight = self._state.sent_terms_weight()
        rank = Rank(relevance_to_score(claim.relevance, weight), 1.0, 1.0, 1.0).credited_to(_CLAIM_SIGNAL)
        corrected_score = relevance_to_score(self._relevance_of(record, claim), weight)
        return rank.with_text(corrected_score).credited_to(OwnStatistics.name)

    def _relevance_of(self, record: Record, claim: HitDetail) -> int:
        """Return the claimed relevance, corrected by the user's statistics if the peer has few texts."""
        state = self._state
        if (counts := claim.statistics) is None:
            return claim.relevance
        holder = Statistics(counts.documents, counts.mean_length, counts.frequencies)
        query = state.multilingual_query or state.query
        return corrected_relevance(claim.relevance, record, query, holder, state.statistics)

    def _rank_by_words(self, stored: StoredRecord, text_of: TextLoader) -> Rank | None:
        db = self._db
        state = self._state
        record = stored.record
        scored_record = without_sketch(record) if record.author in self._view.doubted_authors else record
        stems = None if has_page(record) else _sketch_from_text(db, stored, state)
        query = state.multilingual_query or state.query
        score = text_score(scored_record, query, state.statistics, stems, web_page_stems(db, record))
        if score is None:
            return None
        if stored.rowid and not self._collision_check.is_real_match(db, stored, text_of):
            return None
        return Rank(score, 1.0, 1.0, 1.0).credited_to(WORDS_SIGNAL)


def _sketch_from_text(db: sqlite3.Connection, stored: StoredRecord, state: QueryState) -> Sketch | None:
    """Build a sketch of all word stems in an item's text, or return None if the text is large or not stored.

    The item is then scored by this sketch instead of the one that its author published.
    """
    item = stored.record.body
    if not stored.rowid or not isinstance(item, Item):
        return None
    if item.payload is None or item.payload.size > FIRST_READ_BYTES:
        return None
    vector = load_term_vector(db, stored, state.text_of)
    return None if vector is None else vector.sketch()


def _wrap_as_stored_record(record: Record, now: int) -> StoredRecord:
    """Wrap a record from a peer's answer so that it can be ranked like a stored one. Its row number is 0."""
    return StoredRecord(0, record, now, head=True, shown=True, scope=PUBLIC_SCOPE)
