"""Forwarding of a peer's query to peers that the asker cannot reach (SPEC, Search, Forwarding)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from cachetools import FIFOCache

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.budget import Budget, SeenQueries
from pkn_protocol.search.documents import text_score
from pkn_protocol.search.fanout import FORWARDED_MS
from pknd.library.search.peer_query import PeerHit, ask_peer, query_of, seen_hash
from pknd.library.search.query_filters import taken_back
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.network import Network
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment

MOST_PASSED_ON = 2000
"""Maximum number of forwarded records kept in memory for the asking peer to fetch: about 2 MiB."""
_PATIENCE_S = 0.8 * FORWARDED_MS / 1000
"""Deadline for further peers once one has answered, counted from the start of forwarding. Their answers go to
the asker in one message, so waiting past the asker's deadline would lose them all."""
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
    ) -> None:
        self._env = env
        self._people = people
        self._network = network
        self._seen = SeenQueries()
        self._passed_on: FIFOCache[Cid, tuple[bytes, bytes]] = FIFOCache(MOST_PASSED_ON)

    def passed_on(self, cid: Cid) -> tuple[bytes, bytes] | None:
        """Return a hit of a recently forwarded query, for the asker to fetch, or None if it is not cached.

        The result is the encoded record, and the encoded record that ties its signing device to its author.
        """
        return self._passed_on.get(cid)

    async def forward(self, connection: Connection, ask: m.Ask) -> tuple[list[m.AnswerHit], int]:
        """Forward a query to other peers. Return their hits, and the number of peers asked."""
        others = self._others(connection, ask)
        if not others or not self._seen.is_new(ask.query_id):
            return [], 0
        budget = Budget(ask.nodes, ask.most_bytes, ask.hops).capped().divided(len(others))
        seen = sorted({*ask.seen, *(seen_hash(other.peer.device, ask.query_id) for other in others)})
        message = replace(
            ask,
            nodes=budget.nodes,
            most_bytes=budget.bytes,
            hops=budget.hops,
            seen=tuple(seen[: m.MOST_SEEN]),
            timeout_ms=max(1, int(ask.timeout_ms * _TIME_SHARE)),
        )
        heard = await self._heard(others, message)
        hits: dict[Cid, m.AnswerHit] = {}
        # In a thread: there may be hundreds of sketches to decode.
        for found, score in await self._env.store.read(lambda db: _scored(db, heard, ask)):
            self._keep(found)
            passage = found.passage
            hits[found.record.id] = m.AnswerHit(
                found.record.id,
                int(score * 1000),
                passage.text if passage is not None else "",
                tuple(place for mark in passage.marks for place in mark) if passage is not None else (),
                confirmed=found.confirmed,
            )
        ordered = sorted(hits.values(), key=lambda hit: (-hit.score, hit.id))
        return ordered[: ask.limit], len(others)

    async def _heard(self, others: Sequence[Connection], message: m.Ask) -> list[PeerHit]:
        """Ask `others` and collect their hits. After the first answer, wait only briefly for slow peers."""
        began = self._env.monotonic()
        waiting = {asyncio.create_task(self._ask(other, message)) for other in others}
        heard: list[PeerHit] = []
        left: float | None = None
        try:
            while waiting:
                done, waiting = await asyncio.wait(waiting, timeout=left, return_when=asyncio.FIRST_COMPLETED)
                if not done:
                    break
                heard += [one for task in done for one in task.result()]
                left = max(0.0, began + _PATIENCE_S - self._env.monotonic())
        finally:
            for task in waiting:
                task.cancel()
            await asyncio.gather(*waiting, return_exceptions=True)
        return heard

    def _others(self, connection: Connection, ask: m.Ask) -> Sequence[Connection]:
        if ask.hops <= 0 or ask.nodes <= 0:
            return ()
        near, asked = self._people.view.near, set(ask.seen)
        others = [
            other
            for device, other in self._network.connections.items()
            if device != connection.peer.device
            and other.peer.author in near
            and seen_hash(device, ask.query_id) not in asked
        ]
        return sorted(others, key=lambda other: other.rtt_ms or 0.0)[: ask.nodes]

    async def _ask(self, connection: Connection, message: m.Ask) -> list[PeerHit]:
        found: list[PeerHit] = []
        with suppress(ConnectionClosed, TimeoutError):
            async for part, _ in ask_peer(
                self._env, connection, message, timeout_s=message.timeout_ms / 1000
            ):
                found += part
        return found

    def _keep(self, found: PeerHit) -> None:
        if found.device_block:
            self._passed_on[found.record.id] = (found.record.block, found.device_block)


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
