"""The daemon's side of one connection's synchronisation: its send queue and its tasks."""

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
from pknd.network.sync.store_reads import BlockFilter

MAX_QUEUED_MESSAGES = 1024
"""Queue limit for a slow peer. Further pushes are dropped, and a comparison makes up for them."""
PROOFS_TIMEOUT_SECONDS = 2.0
"""Wait for a new peer's first want. pknd sends it at once; a program that only reads blocks may send none."""


class SyncPeer:
    """Send queue, tasks and events of one connection's synchronisation.

    It is created when the connection is first seen. `run` sends as long as the connection lives.
    """

    def __init__(self, connection_id: ConnectionId, connection: Connection) -> None:
        self.connection_id = connection_id
        self.connection = connection
        self.in_step = asyncio.Event()
        self.started = asyncio.Event()
        self.sent_key_tags: set[bytes] = set()
        self.proofs_received = asyncio.Event()
        """Set by the peer's first want, which follows the proofs of its circles."""
        self.retractions_due = Wakeup()
        """Set when a named circle has new records that this peer does not get."""
        self.devices_due = Wakeup()
        """Set when the peer may lack further future-dated `device` records or removals."""
        self.records_in = 0
        self.records_out = 0
        self.room_freed = asyncio.Event()
        """Set when something may have made room for further messages of the peer."""
        self._send_queue: deque[Send | Close] = deque()
        self._queue_filled = asyncio.Event()
        self._request_numbers = itertools.count(1)
        self._open_requests: dict[int, tuple[asyncio.Queue[m.Records], BlockFilter]] = {}
        self._tasks: asyncio.TaskGroup | None = None

    def enqueue(self, effect: Send | Close) -> bool:
        """Queue a message or a close. Return False if it was droppable and the queue is full."""
        if isinstance(effect, Send) and effect.droppable and len(self._send_queue) >= MAX_QUEUED_MESSAGES:
            return False
        self._send_queue.append(effect)
        self._queue_filled.set()
        return True

    async def run(self, on_started: Callable[[], None]) -> None:
        """Send the queued messages until the connection ends. Raises ConnectionClosed.

        `on_started` is called once `spawn` accepts work.
        """
        async with asyncio.TaskGroup() as tasks:
            self._tasks = tasks
            on_started()
            self.started.set()
            try:
                await self._drain_queue()
            finally:
                self._tasks = None

    async def wait_for_proofs(self) -> None:
        if not self.proofs_received.is_set():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(PROOFS_TIMEOUT_SECONDS):
                    await self.proofs_received.wait()
            self.proofs_received.set()

    def spawn(self, work: Coroutine[None, None, None]) -> None:
        """Run a coroutine as a task that ends with the connection. It is discarded unless `run` is active."""
        if self._tasks is None:
            work.close()
        else:
            self._tasks.create_task(work)

    async def stream_replies(
        self, start_request: Callable[[int], None], block_filter: BlockFilter
    ) -> AsyncIterator[m.Records]:
        """Yield the replies to a request of the peer. `start_request` is called with the request's number."""
        request_number = next(self._request_numbers)
        replies: asyncio.Queue[m.Records] = asyncio.Queue()
        self._open_requests[request_number] = replies, block_filter
        try:
            start_request(request_number)
            more = True
            while more:
                records = await replies.get()
                more = records.more
                yield records
        finally:
            del self._open_requests[request_number]

    def add_reply(self, request_number: int, records: m.Records) -> None:
        request = self._open_requests.get(request_number)
        if request is not None:
            request[0].put_nowait(records)

    def block_filter_for(self, request_number: int) -> BlockFilter:
        request = self._open_requests.get(request_number)
        return (lambda *_: []) if request is None else request[1]

    async def _drain_queue(self) -> None:
        while True:
            await self._queue_filled.wait()
            self._queue_filled.clear()
            while self._send_queue:
                effect = self._send_queue.popleft()
                if isinstance(effect, Close):
                    await self.connection.close(effect.code, effect.reason)
                else:
                    await self.connection.send(effect.message)
