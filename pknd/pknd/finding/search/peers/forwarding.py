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
from pkn_protocol.search.scoring import claimed_score
from pknd.finding.search.matching.query_filters import taken_back
from pknd.finding.search.peers.peer_query import PeerHit, answer_hit, query_of, seen_hash
from pknd.finding.search.peers.recent_hits import HitSource, RecentHits, add_hit_sources
from pknd.finding.search.peers.waiting import QueryFanOut, UnresponsivePeers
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
        unresponsive: UnresponsivePeers,
        recent: RecentHits,
    ) -> None:
        self._env = env
        self._people = people
        self._network = network
        self._seen = SeenQueries()
        self._sync = sync
        self._unresponsive = unresponsive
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
            # Otherwise the answer would depend on what the user may read, and the asker may not.
            public=True,
            seen=tuple(seen[: m.MAX_SEEN_DEVICES]),
            timeout_ms=max(1, int(ask.timeout_ms * _TIME_SHARE)),
        )
        with closing(QueryFanOut(self._env, self._unresponsive, message.timeout_ms)) as fan_out:
            for other in others:
                fan_out.ask(other, message)
            await self._wait(fan_out, message.timeout_ms / 1000)
        heard, hit_sources = [hit for _, part in fan_out.parts for hit in part.hits], dict[Cid, HitSource]()
        for connection, part in fan_out.parts:
            add_hit_sources(hit_sources, part, connection, self._people.view)
        hits: dict[Cid, m.AnswerHit] = {}
        # In a thread: there may be hundreds of sketches to decode.
        for found, score in await self._env.store.read(lambda db: _scored(db, heard, ask)):
            if (cid := found.record.id) in hit_sources:
                hits[cid] = answer_hit(cid, score, found.passage, found.detail, confirmed=found.confirmed)
        ordered = sorted(hits.values(), key=lambda hit: (-hit.score, hit.id))
        self._recent.update({hit.id: hit_sources[hit.id] for hit in ordered[: ask.limit]})
        return m.Answers(
            tuple(ordered[: ask.limit]), len(others), partial=not fan_out.is_complete, cut=is_cut
        )

    async def _wait(self, fan_out: QueryFanOut, seconds: float) -> None:
        deadline = self._env.monotonic() + seconds
        try:
            while fan_out.awaited:
                await fan_out.next_part(deadline - self._env.monotonic())
        except TimeoutError:
            fan_out.give_up()

    def choose_peers(self, connection: Connection, ask: m.Ask) -> Sequence[Connection]:
        """List the peers that a query has not reached, first those who know other authors.

        A stranger's query goes to none. Otherwise any stranger could send queries to all of the user's peers.
        No query goes on to colleagues: their public items are here, and the asker has not chosen them.
        """
        view, asked = self._people.view, set(ask.seen)
        if (
            ask.hops <= 0
            or connection.peer.author not in view.neighbours
            or not self._seen.is_new(ask.query_id)
        ):
            return ()
        others = [
            other
            for device, other in self._network.connections.items()
            if device != connection.peer.device
            and other.peer.author in view.near
            and seen_hash(device, ask.query_id) not in asked
        ]
        return sorted(others, key=lambda one: (not self._sync.knows_others(one), one.rtt_ms or 0.0))


def _scored(db: sqlite3.Connection, heard: Sequence[PeerHit], ask: m.Ask) -> list[tuple[PeerHit, float]]:
    """Return the hits that match and may be passed on, with their text scores. An item's best comes last."""
    query, statistics = query_of(ask)
    gone, weight = taken_back(db, (hit.record for hit in heard)), sum(statistics.weights())
    found = []
    for hit in heard:
        if hit.record.audience is None and hit.record.id not in gone:
            claim = hit.detail
            score = (
                claimed_score(claim.relevance, weight) if claim else text_score(hit.record, query, statistics)
            )
            found += [] if score is None else [(hit, score)]
    return sorted(found, key=lambda pair: (pair[0].confirmed, pair[1]))
