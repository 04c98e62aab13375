"""Ranking of peers' hits among the user's own (SPEC, Queries, Merging).

`PeerHitMerger` drops untrusted claims and updates the query's state. `_AnswerRanker` passes an answer's
hits through the signals, and decides which of the new ranks count.
"""

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.channel.messages import HitDetail
from pkn_protocol.pages.history import body_of
from pkn_protocol.questions.speakers import repeats_words_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.best_part import Part
from pkn_protocol.search.other_forms import with_other_forms
from pkn_protocol.search.query import Query, Term, parse_query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.languages import STEMMERS
from pknd.network.contents.undelivered_texts import UndeliveredTexts
from pknd.search.indexing.unread_documents import is_unindexed
from pknd.search.matching.hits import AnyHit, RankedHit, Receipt
from pknd.search.matching.judging.coverage import HolderReport
from pknd.search.matching.judging.ranking_context import Snapshot
from pknd.search.matching.judging.standing import Standing
from pknd.search.matching.parsing.accents import with_accent_variants
from pknd.search.matching.parsing.affixes import with_affixed_forms
from pknd.search.matching.query_filters import find_obsolete_ids
from pknd.search.matching.scoring.signals import (
    HIT_SIGNALS,
    LIST_SIGNALS,
    STANDING_SIGNAL,
    apply_signals,
)
from pknd.search.matching.sources.received import ReceivedHits, can_score_whole_text
from pknd.search.peers.peer_query import PeerHit
from pknd.search.query_state import QueryState
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.index.changes import index_change_count
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.records.lookup import (
    AnyRecord,
    ReceivedRecord,
    StoredRecord,
    get_records,
    passes_filter,
)


class PeerHitMerger:
    """Service that scores and ranks the hits in peers' answers, and adds them to a query's results."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        undelivered: UndeliveredTexts,
    ) -> None:
        self._env = env
        self._config = config
        self._people = people
        self._undelivered = undelivered

    async def merge_hits(
        self, state: QueryState, hits: Sequence[PeerHit], peer: AuthorId, *, is_forwarded: bool = False
    ) -> dict[Cid, float]:
        """Score a peer's hits and add those that may be shown to the results `state`. Return scores by id."""
        view = self._people.view
        now = self._env.now()
        hits = [_strip_untrusted_claims(hit, state, is_known=peer in view.neighbours) for hit in hits]
        if peer in view.neighbours and not is_forwarded:
            state.vouched_passages.update((hit.record.id, hit.passage.text) for hit in hits if hit.passage)
        hits_to_rank = [hit for hit in hits if _needs_ranking(hit, state, view)]

        def rank_hits(db: sqlite3.Connection) -> tuple[dict[Cid, AnyHit], list[AnyHit]]:
            # Only now, since most answers bring no new hit.
            if state.received_query is state.scoring.query:
                state.scoring.coverage.received_query = _in_all_languages(state.query)
            weights = self._config.config.rank_weights
            standing = Standing(db, view, weights, now, self._undelivered.demoted_records)
            snapshot = Snapshot(db, IndexReader(db), state.scoring, standing)
            matches = _AnswerRanker(snapshot, state, view, peer, now).rank_hits(hits_to_rank)
            return matches, apply_signals(snapshot, (state.hits_by_id() | matches).values(), LIST_SIGNALS)

        matches: dict[Cid, AnyHit] = {}
        placed_hits: list[AnyHit] = []
        if hits_to_rank:
            # In a thread: each sketch is decoded, and texts are read from the disk.
            matches, placed_hits = await self._env.store.read(rank_hits)
        for hit in hits:
            _add_to_state(state, hit, matches.get(hit.record.id))
        for placed_hit in placed_hits:
            state.add_hit(placed_hit.version, placed_hit.rank, None, confirmed=False)
        ids = (hit.record.id for hit in hits)
        return {cid: state.ranks[cid].score for cid in ids if cid in state.ranks}


def _in_all_languages(query: Query) -> Query:
    """Add to a local query the stems that any peer's sketch may have."""
    plain = with_affixed_forms(parse_query(query.text, STEMMERS), STEMMERS, None)
    plain = with_other_forms(with_accent_variants(plain, STEMMERS, None), STEMMERS)
    terms = tuple(
        Term(own.word, own.stems | other.stems, (own.local - other.stems) | other.local)
        for own, other in zip(query.terms, plain.terms, strict=True)
    )
    return replace(query, terms=terms, excluded=query.excluded + plain.excluded)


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


def _add_to_state(state: QueryState, hit: PeerHit, match: AnyHit | None) -> None:
    """Add a hit with its new rank in `match`. Without one, a known hit may still be confirmed or quoted."""
    cid = hit.record.id
    if match:
        # The passage belongs to the best score.
        if hit.passage:
            state.peer_passages[cid] = hit.passage
        state.add_hit(match.version, match.rank, hit.passage, confirmed=hit.confirmed or match.confirmed)
        if hit.detail and cid not in state.locally_searched:
            state.peer_claims[cid] = hit.detail.corrected
    elif cid in state.ranks:
        state.add_hit(state.records[cid], state.ranks[cid], hit.passage, confirmed=hit.confirmed)


class _AnswerRanker:
    """Ranker of the hits in one answer of `peer`. It runs in a database reader thread."""

    def __init__(
        self, snapshot: Snapshot, state: QueryState, view: PeopleView, peer: AuthorId, now: int
    ) -> None:
        self._snapshot = snapshot
        self._db = snapshot.db
        self._state = state
        self._view = view
        self._peer = peer
        self._now = now
        self._source = ReceivedHits(snapshot, state.sent_terms_weight())
        self._earlier_reports: dict[Cid, HolderReport | None] = {}

    def rank_hits(self, hits: Sequence[PeerHit]) -> dict[Cid, AnyHit]:
        """Return the hits that match the query and may be shown, unless they rank as high already."""
        current = self._drop_unshowable(hits)
        matches = self._improve_by_suppliers([version for _, version in current.values()])
        candidates = filter(None, (self._make_candidate(hit, version) for hit, version in current.values()))
        for match in apply_signals(self._snapshot, candidates, HIT_SIGNALS):
            cid = match.version.record.id
            known_rank = matches[cid].rank if cid in matches else self._state.ranks.get(cid)
            is_better = known_rank is None or match.rank.score > known_rank.own_score
            if is_better or self._replaces_estimate(current[cid][0], match):
                matches[cid] = match
        for cid, report in self._earlier_reports.items():
            author = current[cid][0].record.author
            # A report on a known person's item would count by the trust in her, and not in the peer.
            may_speak_for_author = author == self._peer or author not in self._view.search_distances
            if cid not in matches and (report or not may_speak_for_author):
                self._state.scoring.coverage.swap_report(cid, report)
        return matches

    def _drop_unshowable(self, hits: Sequence[PeerHit]) -> dict[Cid, tuple[PeerHit, AnyRecord]]:
        db = self._db
        stored_by_id = get_records(db, (hit.record.id for hit in hits))
        obsolete_ids = find_obsolete_ids(
            db, (hit.record for hit in hits if hit.record.id not in stored_by_id)
        )
        current: dict[Cid, tuple[PeerHit, AnyRecord]] = {}
        for hit in hits:
            cid = hit.record.id
            stored = stored_by_id.get(cid)
            blocked = self._view.blocked
            is_refused = hit.record.author in blocked and hit.record.audience not in self._view.circles
            if cid in obsolete_ids or is_refused or repeats_words_of(hit.record, blocked):
                continue
            if stored is None or self._is_valid_only_at_peer(stored):
                current[cid] = hit, ReceivedRecord(hit.record, self._now)
            elif stored.head and stored.shown:
                current[cid] = hit, stored
                if self._was_searched_locally(stored):
                    self._state.locally_searched.add(cid)
        return current

    def _improve_by_suppliers(self, items: Sequence[AnyRecord]) -> dict[Cid, AnyHit]:
        """Return those known hits by strangers that rank higher now, since a nearer person has sent them."""
        ranks = self._state.ranks
        supplied_hits = [
            RankedHit(version, False, ranks[version.record.id], Receipt(supplier))
            for version in items
            if version.record.id in ranks
            and version.record.author not in self._view.search_distances
            and (supplier := self._supplier_of(version.record.id)) in self._view.neighbours
        ]
        return {
            hit.version.record.id: hit
            for hit in apply_signals(self._snapshot, supplied_hits, [STANDING_SIGNAL])
            if hit.rank.own_score > ranks[hit.version.record.id].own_score
        }

    def _make_candidate(self, hit: PeerHit, version: AnyRecord) -> AnyHit | None:
        """Return a hit with its first score, unless it is nothing new or does not match."""
        cid = hit.record.id
        claim = self._claimed_score_if_usable(hit)
        if claim is None and cid in self._state.ranks:
            return None
        if not passes_filter(self._db, self._state.filters, hit.record):
            return None
        receipt = Receipt(self._supplier_of(cid))
        if claim:
            report = self._report_in(hit, version, claim)
            self._earlier_reports[cid] = self._state.scoring.coverage.swap_report(cid, report)
            counts = claim.statistics
            statistics = (
                Statistics(counts.documents, counts.mean_length, counts.frequencies) if counts else None
            )
            receipt = Receipt(receipt.supplier, self._peer, statistics)
        return self._source.candidate(version, receipt, claim)

    def _replaces_estimate(self, hit: PeerHit, match: AnyHit) -> bool:
        """Tell whether a first claim replaces a summary's score even if it is lower."""
        if not match.is_claimed or hit.record.id in self._state.peer_claims:
            return False
        # A summary knows nothing of scattered words. A lead's gives only an estimate.
        is_authors_report = (
            hit.detail is not None and bool(hit.detail.part) and self._peer == hit.record.author
        )
        return is_authors_report or hit.record.author in self._view.leads

    def _supplier_of(self, cid: Cid) -> AuthorId | None:
        hit_source = self._state.hit_sources.get(cid)
        return hit_source.supplier if hit_source else None

    def _report_in(self, hit: PeerHit, version: AnyRecord, claim: HitDetail) -> HolderReport | None:
        """Return what a peer says of a text. A peer with only the summary quotes the excerpt, or nothing."""
        part = Part.from_wire(claim.part, self._state.query, self._state.sent_query)
        passage = hit.passage.text if hit.passage else ""
        has_text = part is not None or passage.strip("… ") not in body_of(hit.record).excerpt
        # The excerpt of a short note may be all of it.
        is_short = not self._state.scoring.coverage.may_be_outsized(version)
        return HolderReport(part, passage) if has_text or is_short else None

    def _was_searched_locally(self, stored: StoredRecord) -> bool:
        """Tell whether the local search has seen an item's text, so that a peer's score adds nothing."""
        # The scan for phrases leaves out the texts of leads.
        if self._state.query.phrases and stored.record.author in self._view.leads:
            return False
        if not self._state.text_of(self._db, stored).is_searchable:
            return False
        return can_score_whole_text(stored) or self._was_in_index(stored)

    def _was_in_index(self, stored: StoredRecord) -> bool:
        """Tell whether the local search is sure to have had a stored text's words."""
        if is_unindexed(self._db, stored.rowid):
            return False
        if stored.record.id in self._state.ranks:
            return True
        # The indexer may have finished the text while the peer searched.
        return self._state.index_changes == index_change_count(self._db)

    def _is_valid_only_at_peer(self, stored: StoredRecord) -> bool:
        """Tell whether a version is a lead's edit of another person's page, which does not count here."""
        return not stored.shown and stored.record.author in self._view.leads and not stored.scope

    def _claimed_score_if_usable(self, hit: PeerHit) -> HitDetail | None:
        """Return the peer's claimed score, unless the text was searched here or its author is doubted."""
        if hit.record.id in self._state.locally_searched or hit.record.author in self._view.doubted_authors:
            return None
        return hit.detail
