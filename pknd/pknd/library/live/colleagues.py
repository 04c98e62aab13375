"""Contact with the peers that edit pages live: "I am editing" announcements, send queues, and connecting."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from dataclasses import field

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.live.batches import Clock
from pkn_protocol.live.presence import Presence
from pkn_protocol.live.tree import MAX_TREE_BYTES
from pkn_protocol.records.ids import Cid, DeviceId
from pkn_protocol.values import dataclass
from pknd.base.tasks import Tasks
from pknd.base.wakeup import Wakeup
from pknd.library.live.page import is_member, is_writer
from pknd.network.channel.budgets import TokenBucket
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.network import Network
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.drafts import discarded_batches, note_discarded
from pknd.storage.store.records.states import state_of

_BURST, _RATE = 4000, 1000
"""Rate limit per peer: burst size, and messages per second. Above it, the connection is read more slowly."""
_COSTS: dict[type, int] = {m.Held: 200, m.Begin: 200, m.Writing: 10, m.Attend: 10, m.Discarded: 10}
"""Rate-limit costs of expensive messages, which traverse a whole draft or are forwarded to a whole circle."""
_VISITS = 100
"""Number of visited nodes in a draft's tree that count as one message in the rate limit."""
_HEARD_BURST, _HEARD_RATE = 512, 20
"""Burst and rate limit on a peer's announcements. More are ignored, as forwarding slows all connections."""
_MESSAGE_BYTES = 512


@dataclass(slots=True)
class _Outbox:
    messages: list[m.Message] = field(default_factory=list)
    size: int = 0


class Colleagues:
    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        network: Network,
        reach: Callable[[m.Contact, Connection | None], Awaitable[None]],
    ) -> None:
        self._env, self._people, self.network, self._reach = env, people, network, reach
        self.me = m.Contact(env.keys.device, env.keys.author)
        self.tasks = Tasks()
        self._presence = Presence()
        self._heard = Wakeup()
        self._count = 0
        self._outboxes: dict[Connection, _Outbox] = {}
        self._buckets: dict[Connection, TokenBucket] = {}
        self._heard_from: dict[Connection, TokenBucket] = {}
        self._dialled: set[m.Contact] = set()

    async def run(self) -> None:
        """Expire the "I am editing" announcements that their senders have stopped repeating."""
        while True:
            due = self._presence.next_expiry
            await self._heard.wait(None if due is None else max(due - self._env.monotonic(), 0))
            before = len(self._presence.active_announcements())
            self._presence.expire(self._env.monotonic())
            if len(self._presence.active_announcements()) != before:
                self._env.store.changes.tell(Topic.WRITING)

    def writing(self, item: Cid) -> list[m.Writing]:
        view = self._people.view
        return [
            one
            for one in self._presence.active_announcements(item)
            if is_writer(view, one.circle, one.writer.author)
        ]

    def announce(self, item: Cid, circle: str, *, left: bool = False) -> None:
        self._count = max(self._count + 1, self._env.now())
        self._spread(m.Writing(item, circle, self.me, self._count, left), None)

    def hear(self, connection: Connection, said: m.Writing) -> None:
        view, now = self._people.view, self._env.monotonic()
        if (
            self._heard_from.setdefault(connection, TokenBucket(_HEARD_BURST, _HEARD_RATE, now)).try_consume(
                1, now
            )
            and said.writer.device != self.me.device
            and is_member(view, said.circle, connection.peer.author)
            and (is_writer if not said.left else is_member)(view, said.circle, said.writer.author)
        ):
            self._spread(said, connection.peer.device)

    def met(self, connection: Connection) -> None:
        for said in self._presence.active_announcements():
            self._tell(connection, said)

    def ended(self, connection: Connection) -> None:
        self._buckets.pop(connection, None)
        self._heard_from.pop(connection, None)
        if self._presence.next_expiry is not None:
            self._presence.on_neighbour_lost(connection.peer.device, self._env.monotonic())
            self._heard.set()

    def _spread(self, said: m.Writing, source: DeviceId | None) -> None:
        before = len(self._presence.active_announcements(said.item))
        if not self._presence.add_announcement(said, source, self._env.monotonic()):
            return
        self._heard.set()
        if len(self._presence.active_announcements(said.item)) != before:
            self._env.store.changes.tell(Topic.WRITING)
        for device, connection in self.network.connections.items():
            if device not in (source, said.writer.device):
                self._tell(connection, said)

    def _tell(self, connection: Connection, said: m.Writing) -> None:
        if is_member(self._people.view, said.circle, connection.peer.author):
            self.send(connection, said)

    async def discard(self, item: Cid, own: Clock) -> None:
        """Remember batches that the user has discarded, since colleagues may have copies."""
        if own:
            await self._env.store.write(lambda db: note_discarded(db, item, own))
            await self.tell_discarded(item, [one.writer.device for one in self.writing(item)])

    async def tell_discarded(self, item: Cid, devices: Iterable[DeviceId]) -> None:
        if not (clock := await self._env.store.read(lambda db: discarded_batches(db, item))):
            return
        circle = await self._env.store.read(lambda db: state_of(db, item).circle)
        for connection in filter(None, map(self.network.connections.get, devices)):
            if is_writer(self._people.view, circle or "", connection.peer.author):
                self.send(connection, m.Discarded(item, tuple(clock.items())))

    async def pace(self, connection: Connection, message: m.Message, visits: int) -> None:
        now = self._env.monotonic()
        bucket = self._buckets.setdefault(connection, TokenBucket(_BURST, _RATE, now))
        if wait := bucket.charge(_COSTS.get(type(message), 1) + visits // _VISITS, now):
            await asyncio.sleep(wait)

    def send(self, connection: Connection, message: m.Message) -> None:
        """Queue a message without waiting, so that one slow peer does not hold up the others."""
        if (outbox := self._outboxes.get(connection)) is None:
            outbox = self._outboxes[connection] = _Outbox()
            self.tasks.begin(self._empty(connection, outbox))
        if outbox.size <= 2 * MAX_TREE_BYTES:
            outbox.messages.append(message)
            outbox.size += _size(message)
            if outbox.size > 2 * MAX_TREE_BYTES:
                self.tasks.begin(connection.close(CloseCode.TOO_SLOW, "the peer takes too few steps"))

    async def _empty(self, connection: Connection, outbox: _Outbox) -> None:
        try:
            with suppress(ConnectionClosed):
                while messages := outbox.messages:
                    outbox.messages = []
                    for message in messages:
                        await connection.send(message)
                        outbox.size -= _size(message)
        finally:
            del self._outboxes[connection]

    def dial(self, item: Cid, contact: m.Contact) -> None:
        """Connect in the background to a device that is editing `item`.

        The peer that told us about that device may help to make the connection.
        """
        if contact not in self._dialled:
            self._dialled.add(contact)
            friend = self.network.connections.get(
                self._presence.source_of(item, contact.device) or contact.device
            )
            task = self.tasks.begin(self._reach(contact, friend))
            task.add_done_callback(lambda _: self._dialled.discard(contact))


def _size(message: m.Message) -> int:
    if isinstance(message, m.Steps | m.Submit):
        return _MESSAGE_BYTES + sum(len(one.steps) for one in message.batches)
    return _MESSAGE_BYTES + (len(message.start.text) if isinstance(message, m.Begin) else 0)
