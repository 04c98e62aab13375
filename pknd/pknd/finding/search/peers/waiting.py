"""The wait for peers' answers, alike for askers and forwarders (SPEC, Search, Waiting)."""

from __future__ import annotations

import asyncio
from contextlib import aclosing
from dataclasses import dataclass
from weakref import WeakKeyDictionary

from pkn_protocol.channel import messages as m
from pkn_protocol.control.query import MAX_TIMEOUT_MS
from pkn_protocol.control.status import LogLevel
from pkn_protocol.search.budget import MAX_COLLEAGUE_NODES, MAX_NODES
from pkn_protocol.search.fanout import MAX_ANSWER_PARTS
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.finding.search.peers.peer_query import AnswerPart, ask_peer
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.storage.environment import Environment


@dataclass(slots=True)
class _MissedDeadline:
    waited_ms: float
    is_repeated: bool
    """It fell silent again after a late answer. A peer that is always late must not delay every query."""
    has_answered: bool = False
    request: asyncio.Task[None] | None = None


class UnresponsivePeers:
    """The connections that missed a deadline. Each keeps one request open, to notice when it wakes."""

    def __init__(self) -> None:
        self.requests = Tasks()
        self._silent: WeakKeyDictionary[Connection, _MissedDeadline] = WeakKeyDictionary()

    def is_awaited(self, connection: Connection, patience_ms: float) -> bool:
        missed = self._silent.get(connection)
        return missed is None or missed.has_answered or patience_ms >= 2 * missed.waited_ms

    def note_miss(self, connection: Connection, waited_ms: float) -> None:
        missed = self._silent.setdefault(connection, _MissedDeadline(waited_ms, is_repeated=False))
        missed.is_repeated |= missed.has_answered
        missed.waited_ms, missed.has_answered = waited_ms, False

    def note_answer(self, connection: Connection, *, is_timely: bool) -> None:
        if is_timely:
            self._silent.pop(connection, None)
        elif missed := self._silent.get(connection):
            missed.has_answered = not missed.is_repeated

    def abandon(self, connection: Connection, request: asyncio.Task[None]) -> None:
        """End a request that no query awaits, unless it is the first at a silent peer."""
        missed = self._silent.get(connection)
        if missed is None or missed.request is not None:
            request.cancel()
        else:
            missed.request = request
            request.add_done_callback(lambda _: setattr(missed, "request", None))


class QueryFanOut:
    """The requests of one query. An answer within `patience_ms` is timely. Close it at the end."""

    def __init__(self, env: Environment, unresponsive: UnresponsivePeers, patience_ms: float) -> None:
        self.asked: dict[Connection, asyncio.Task[None]] = {}
        self.answered: dict[Connection, AnswerPart] = {}
        """The last part of each whole answer."""
        self.parts: list[tuple[Connection, AnswerPart]] = []
        self.awaited: set[Connection] = set()
        self._env, self._unresponsive, self._patience_ms = env, unresponsive, patience_ms
        self._inbox = asyncio.Queue[tuple[Connection, AnswerPart | None]](
            MAX_ANSWER_PARTS * (MAX_NODES + MAX_COLLEAGUE_NODES)
        )

    @property
    def is_complete(self) -> bool:
        return len(self.answered) == len(self.asked) and not any(
            part.partial for part in self.answered.values()
        )

    @property
    def has_unread(self) -> bool:
        return not self._inbox.empty()

    def awaits(self, connection: Connection) -> bool:
        return self._unresponsive.is_awaited(connection, self._patience_ms)

    def ask(self, connection: Connection, message: m.Ask) -> None:
        self.asked[connection] = self._unresponsive.requests.begin(self._request(connection, message))
        if self.awaits(connection):
            self.awaited.add(connection)

    async def next_part(self, seconds: float) -> tuple[Connection, AnswerPart | None]:
        """Take the next part of any answer, or None for a peer that failed. Raises TimeoutError."""
        async with asyncio.timeout(seconds):
            connection, part = await self._inbox.get()
        if part is not None:
            self.parts.append((connection, part))
        if part is None or not part.more:
            self.awaited.discard(connection)
            if part is not None:
                self.answered[connection] = part
        return connection, part

    def give_up(self) -> None:
        """Note that the peers that are still awaited have missed the deadline."""
        for connection in self.awaited:
            self._unresponsive.note_miss(connection, self._patience_ms)

    def close(self) -> None:
        for connection, request in self.asked.items():
            self._unresponsive.abandon(connection, request)

    async def _request(self, connection: Connection, message: m.Ask) -> None:
        due = self._env.monotonic() + self._patience_ms / 1000
        parts = ask_peer(self._env, connection, message, timeout_s=MAX_TIMEOUT_MS / 1000)
        try:
            async with aclosing(parts):
                async for part in parts:
                    await self._inbox.put((connection, part))
                    if not part.more:
                        self._unresponsive.note_answer(connection, is_timely=self._env.monotonic() <= due)
                        return
        except (ConnectionClosed, TimeoutError) as error:
            device = connection.peer.device.hex()[:16]
            log.event("query.unanswered", LogLevel.DEBUG, device=device, error=str(error))
        await self._inbox.put((connection, None))
