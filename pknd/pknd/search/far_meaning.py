"""Ranking of a query's remote results by meaning, on the asker's machine (SPEC, Search, Meaning)."""

import sqlite3
from typing import TYPE_CHECKING

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Record
from pkn_protocol.search.meaning import MAX_EMBEDDED_REMOTE_HITS
from pkn_protocol.search.weights import DEFAULT_WEIGHTS
from pkn_protocol.text.languages import is_english_tag
from pknd.search.matching.hits import AnyHit
from pknd.search.matching.judging.ranking_context import Snapshot
from pknd.search.matching.judging.standing import Standing
from pknd.search.matching.scoring.signals import LIST_SIGNALS, MEANING_SIGNAL, apply_signals
from pknd.search.meaning.service import MeaningSearch
from pknd.search.query_state import QueryState
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.store import Store

if TYPE_CHECKING:
    from pknd.search.meaning.ranking import QueryEmbedding


def hits_to_collect(question: QueryEmbedding | None, limit: int) -> int:
    """Return how many hits to collect, locally and from each peer.

    For a long question, the number may exceed `limit`, because meaning can move a low hit up.
    """
    return max(limit, MAX_EMBEDDED_REMOTE_HITS) if question and question.is_long else limit


class FarMeaning:
    """Step that orders the remote results of one query by meaning (embeddings).

    Remote results are the hits from peers that are not stored locally, and the stored summaries of items by
    leads (friends of the user's friends or colleagues).
    """

    def __init__(self, meaning: MeaningSearch, state: QueryState, view: PeopleView) -> None:
        self._meaning = meaning
        self._state = state
        self._remote_records = _list_remote_records(state, view)
        # An author whose sketches lied may have false excerpts too.
        self._records_to_embed = [
            record for record in self._remote_records if record.author not in view.doubted_authors
        ][:MAX_EMBEDDED_REMOTE_HITS]

    @property
    def is_needed(self) -> bool:
        return bool(self._records_to_embed) and len(self._state.ranks) > 1

    async def rank_again(self, store: Store) -> None:
        """Rank all results again by meaning. If the model fails, keep their order and record the reason."""
        state = self._state
        question = self._state.embedding
        if question is None:
            return
        vectors = await self._meaning.embed_far_results(question, self._records_to_embed)
        if isinstance(vectors, str):
            state.meaning_problem = f"results from afar are ordered by words only: {vectors}"
            return
        vectors_by_id = {record.id: vectors.get(record.id) for record in self._remote_records}

        def apply_meaning(db: sqlite3.Connection) -> list[AnyHit]:
            hits = [*state.hits_by_id().values()]
            question.add_far_vectors(hits, vectors_by_id)
            # These signals weigh no author.
            snapshot = Snapshot(db, IndexReader(db), state.scoring, Standing(db, None, DEFAULT_WEIGHTS, 0))
            return apply_signals(snapshot, hits, (MEANING_SIGNAL, *LIST_SIGNALS))

        for hit in await store.read(apply_meaning):
            state.add_hit(hit.version, hit.rank, None, confirmed=False)


def _list_remote_records(state: QueryState, view: PeopleView) -> list[Record]:
    """List the remote results, the best first.

    Return [] for a query of a few keywords. Meaning has little weight in such a query, so embedding the
    results is not worth the time.
    """
    question = state.embedding
    if question is None or not question.is_long:
        return []
    ranked = (
        state.records[cid] for cid in sorted(state.ranks, key=lambda cid: (-state.ranks[cid].score, cid))
    )
    return [
        version.record
        for version in ranked
        if not version.rowid or (version.record.author in view.leads and not question.has_vector(version))
        if not question.index.only_english or is_english_tag(body_of(version.record).lang)
    ]
