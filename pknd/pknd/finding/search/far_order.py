"""Ordering of a query's far results by meaning, on the asker's computer (SPEC, Search, Meaning)."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace
from enum import Enum, auto
from typing import TYPE_CHECKING

from pkn_protocol.control.query import DEFAULT_TIMEOUT_MS, QueryRequest, QueryResult
from pkn_protocol.records.model import Record
from pkn_protocol.search.meaning import FAR_HITS
from pkn_protocol.search.rank import DAY_MS
from pknd.base.memo import Memo, Slot
from pknd.finding.search.matching.local import LocalHit
from pknd.finding.search.meaning.service import Meaning
from pknd.finding.search.presenting.results import QueryState
from pknd.social.trust.view import PeopleView
from pknd.storage.store.store import Store

if TYPE_CHECKING:
    from pknd.finding.search.meaning.ranking import Question

_Resume = Callable[[], Awaitable[QueryResult]]
_MAX_PAUSED = 8
_PAUSED_SECONDS = 60.0


class Ordering(Enum):
    """The moment at which a query lets the model embed its far results."""

    NOW = auto()
    """Before its final result."""
    LATER = auto()
    """Not at all. A page shows the order by words, and asks again with `RESUME`."""
    RESUME = auto()
    """Now, and without asking the peers again if the same request has just ended by `LATER`."""


class PausedQueries:
    """The latest queries whose order by meaning is still to come."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._queries = Memo(_MAX_PAUSED)

    def keep(self, request: QueryRequest, resume: _Resume) -> None:
        self._slot(request).keep((self._monotonic(), resume))

    def of(self, request: QueryRequest) -> _Resume | None:
        paused = self._slot(request).value
        if paused is None:
            return None
        since, resume = paused
        return resume if self._monotonic() - since < _PAUSED_SECONDS else None

    def _slot(self, request: QueryRequest) -> Slot[tuple[float, _Resume]]:
        # A second try has what is left of the time, and "this week" begins later with each request.
        day = request.since and request.since // DAY_MS
        return self._queries.slot(replace(request, timeout_ms=DEFAULT_TIMEOUT_MS, since=day))


def hits_wanted(question: Question | None, limit: int) -> int:
    """Decide how many hits to collect, here and from each peer. Meaning may lift one from below `limit`."""
    return max(limit, FAR_HITS) if question and question.is_long else limit


class FarOrder:
    """The far results of one query: peers' hits that are not stored, and the summaries of leads."""

    def __init__(self, meaning: Meaning, found: QueryState, view: PeopleView) -> None:
        self._meaning = meaning
        self._found = found
        self._turn = asyncio.Lock()
        self._far = _far_records(found, view)
        # An author whose sketches lied may have false excerpts too.
        self._compared = [record for record in self._far if record.author not in view.doubted][:FAR_HITS]

    @property
    def is_due(self) -> bool:
        return bool(self._compared) and len(self._found.ranks) > 1

    @property
    def takes_time(self) -> bool:
        return self.is_due and not self._meaning.remembers(self._compared)

    async def apply(self, store: Store) -> None:
        """Rank all findings again. If the model fails, they keep their order and get the reason."""
        found = self._found
        question = self._found.question
        if question is None:
            return
        vectors = await self._meaning.far_vectors(question, self._compared)
        if isinstance(vectors, str):
            found.meaning_problem = f"results from afar are ordered by words only: {vectors}"
            return
        far = {record.id: vectors.get(record.id) for record in self._far}
        # Two tabs may resume one query.
        async with self._turn:
            hits = [LocalHit(found.held[cid], rank.text, False, rank) for cid, rank in found.ranks.items()]
            for hit in await store.read(lambda db: question.blended_with_far(db, hits, far)):
                found.enter(hit.held, hit.rank, None, confirmed=False)


def _far_records(found: QueryState, view: PeopleView) -> list[Record]:
    """List the far results, the best first. For a few keywords, meaning counts too little to embed any."""
    question = found.question
    if question is None or not question.is_long:
        return []
    ranked = (found.held[cid] for cid in sorted(found.ranks, key=lambda cid: (-found.ranks[cid].score, cid)))
    return [
        held.record
        for held in ranked
        if not held.rowid or (held.record.author in view.leads and not question.has_vector(held))
    ]
