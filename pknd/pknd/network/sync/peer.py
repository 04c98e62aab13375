"""The daemon's part of one connection's synchronisation: what is to be sent, and work that waits for it."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections import deque
from collections.abc import AsyncIterator, Callable, Coroutine

from pkn_protocol.channel import messages as m
from pkn_protocol.sync.effects import Close, Send
from pkn_protocol.sync.facts import ConnectionId
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.sync.store_reads import PassedOn

MAX_QUEUED_MESSAGES = 1024
"""Messages for a peer that reads slowly; beyond them pushes are left out, which a comparison makes up for."""
PROOFS_SECONDS = 2.0
"""Wait for a new peer's first want. pknd sends it at once; a program that only reads blocks may send none."""


class SyncPeer:
    """Made when a connection is first heard of. `run` sends as long as the connection lives."""

    def __init__(self, conn: ConnectionId, connection: Connection) -> None:
        self.conn = conn
        self.connection = connection
        self.in_step = asyncio.Event()
        self.started = asyncio.Event()
        self.given_keys: set[bytes] = set()
        self.proofs_heard = asyncio.Event()
        """Set by the peer's first want, which follows the proofs of its circles."""
        self.retractions_due = Wakeup()
        """Set when a named circle has new records that this peer does not get."""
        self.devices_due = Wakeup()
        """Set when the peer may lack further `device` records or removals that lie ahead."""
        self.records_in = 0
        self.records_out = 0
        self.room = asyncio.Event()
        """Set when something may have made room for further messages of the peer."""
        self._out: deque[Send | Close] = deque()
        self._filled = asyncio.Event()
        self._numbers = itertools.count(1)
        self._answers: dict[int, tuple[asyncio.Queue[m.Records], PassedOn]] = {}
        self._tasks: asyncio.TaskGroup | None = None

    def put(self, effect: Send | Close) -> bool:
        """Have it sent in its turn. False: it may be left out, and was."""
        if isinstance(effect, Send) and effect.droppable and len(self._out) >= MAX_QUEUED_MESSAGES:
            return False
        self._out.append(effect)
        self._filled.set()
        return True

    async def run(self, begin: Callable[[], None]) -> None:
        """`begin` is called when work can be taken on. Raises ConnectionClosed."""
        async with asyncio.TaskGroup() as tasks:
            self._tasks = tasks
            begin()
            self.started.set()
            try:
                await self._send_out()
            finally:
                self._tasks = None

    async def wait_for_proofs(self) -> None:
        if not self.proofs_heard.is_set():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(PROOFS_SECONDS):
                    await self.proofs_heard.wait()
            self.proofs_heard.set()

    def spawn(self, work: Coroutine[None, None, None]) -> None:
        """Work that ends with the connection."""
        if self._tasks is None:
            work.close()
        else:
            self._tasks.create_task(work)

    async def records(self, begin: Callable[[int], None], passed_on: PassedOn) -> AsyncIterator[m.Records]:
        """The replies to a request of the peer; `begin` is called with the request's number."""
        number = next(self._numbers)
        replies: asyncio.Queue[m.Records] = asyncio.Queue()
        self._answers[number] = replies, passed_on
        try:
            begin(number)
            more = True
            while more:
                records = await replies.get()
                more = records.more
                yield records
        finally:
            del self._answers[number]

    def reply(self, number: int, records: m.Records) -> None:
        answer = self._answers.get(number)
        if answer is not None:
            answer[0].put_nowait(records)

    def passed_on(self, number: int) -> PassedOn:
        answer = self._answers.get(number)
        return (lambda *_: []) if answer is None else answer[1]

    async def _send_out(self) -> None:
        while True:
            await self._filled.wait()
            self._filled.clear()
            while self._out:
                effect = self._out.popleft()
                if isinstance(effect, Close):
                    await self.connection.close(effect.code, effect.reason)
                else:
                    await self.connection.send(effect.message)
