"""Forwarding of a peer's query to peers that the asker cannot reach (SPEC, Search, Forwarding)."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.budget import Budget, SeenQueries
from pkn_protocol.search.documents import text_score
from pknd.library.search.peer_query import PeerHit, query_of, seen_hash
from pknd.library.search.query_filters import taken_back
from pknd.library.search.recent_hits import RecentHits, Supply, add_supplies
from pknd.library.search.waiting import Round, Silences
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.sync.service import Sync
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment

_TIME_SHARE = 0.6
"""Share of the asker's timeout that is given to the peers to which the query is forwarded."""


class Forwarder:
    """Service that passes a peer's query on to other peers, once, within its limits on hops, peers and bytes.

    Only public hits are sent back to the asker. Sealed records are never relayed.
    """

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        network: Network,
        sync: Sync,
        silences: Silences,
        recent: RecentHits,
    ) -> None:
        self._env = env
        self._people = people
        self._network = network
        self._seen = SeenQueries()
        self._sync = sync
        self._silences = silences
        self._recent = recent

    async def forward(self, others: Sequence[Connection], ask: m.Ask) -> m.Answers:
        """Forward a query to as many of `others` as its budget allows, and return their best hits."""
        whole = Budget(ask.nodes, ask.most_bytes, ask.hops).capped()
        others, is_cut = others[: whole.nodes], len(others) > whole.nodes
        budget = whole.divided(len(others))
        seen = sorted({*ask.seen, *(seen_hash(other.peer.device, ask.query_id) for other in others)})
        message = replace(
            ask,
            nodes=budget.nodes,
            most_bytes=budget.bytes,
            hops=budget.hops,
            seen=tuple(seen[: m.MOST_SEEN]),
            timeout_ms=max(1, int(ask.timeout_ms * _TIME_SHARE)),
        )
        with closing(Round(self._env, self._silences, message.timeout_ms)) as round_:
            for other in others:
                round_.ask(other, message)
            heard, supplies = await self._collect(round_, message.timeout_ms / 1000)
        hits: dict[Cid, m.AnswerHit] = {}
        # In a thread: there may be hundreds of sketches to decode.
        for found, score in await self._env.store.read(lambda db: _scored(db, heard, ask)):
            if found.record.id not in supplies:
                continue
            passage = found.passage
            hits[found.record.id] = m.AnswerHit(
                found.record.id,
                int(score * 1000),
                passage.text if passage is not None else "",
                tuple(place for mark in passage.marks for place in mark) if passage is not None else (),
                confirmed=found.confirmed,
            )
        ordered = sorted(hits.values(), key=lambda hit: (-hit.score, hit.id))
        self._recent.update({hit.id: supplies[hit.id] for hit in ordered[: ask.limit]})
        return m.Answers(tuple(ordered[: ask.limit]), len(others), partial=not round_.is_complete, cut=is_cut)

    async def _collect(self, round_: Round, seconds: float) -> tuple[list[PeerHit], dict[Cid, Supply]]:
        deadline, heard, supplies = self._env.monotonic() + seconds, list[PeerHit](), dict[Cid, Supply]()
        try:
            while round_.awaited:
                connection, part = await round_.next_part(deadline - self._env.monotonic())
                if part is not None:
                    heard += part.hits
                    add_supplies(supplies, part, connection, self._people.view)
        except TimeoutError:
            round_.give_up()
        return heard, supplies

    def choose_peers(self, connection: Connection, ask: m.Ask) -> Sequence[Connection]:
        """List the peers that a query has not reached, first those who know other authors.

        A stranger's query goes to none. Otherwise any stranger could send queries to all of the user's peers.
        """
        near, asked = self._people.view.near, set(ask.seen)
        if ask.hops <= 0 or connection.peer.author not in near or not self._seen.is_new(ask.query_id):
            return ()
        others = [
            other
            for device, other in self._network.connections.items()
            if device != connection.peer.device
            and other.peer.author in near
            and seen_hash(device, ask.query_id) not in asked
        ]
        return sorted(others, key=lambda one: (not self._sync.knows_others(one), one.rtt_ms or 0.0))


def _scored(db: sqlite3.Connection, heard: Sequence[PeerHit], ask: m.Ask) -> list[tuple[PeerHit, float]]:
    """Return the hits that match and may be passed on, with their text scores."""
    query, statistics = query_of(ask)
    gone = taken_back(db, (one.record for one in heard))
    scores: dict[Cid, float | None] = {}
    for one in heard:
        record = one.record
        if record.audience is None and record.id not in gone and record.id not in scores:
            scores[record.id] = text_score(record, query, statistics)
    return [(one, score) for one in heard if (score := scores.get(one.record.id)) is not None]
