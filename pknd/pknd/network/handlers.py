"""Reactions of the daemon to its peers: connections that begin and end, messages, requests."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Protocol

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.channel.handshake import PeerAuthenticated
from pkn_protocol.control.people import Trust
from pkn_protocol.invitations.devices import GUEST_AGENT
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.values import value_class
from pknd.network.channel.connection import Connection, ConnectionEnd
from pknd.network.invitations.joining import ANSWER_SECONDS
from pknd.network.peers.dial_outcome import is_refusal
from pknd.network.sync.service import REMOVED_BY_OWNER
from pknd.network.wiring import NetworkWing
from pknd.social.people.service import People
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.social.people import device_block


class LiveHandlers(Protocol):
    """The service for writing together, which belongs to the library."""

    def met(self, connection: Connection) -> None: ...

    async def receive(self, connection: Connection, message: m.LiveMessage) -> None: ...

    def ended(self, connection: Connection) -> None: ...


@value_class
class PeerHandlers:
    """Passes events of the channel to the services. `answer` and `give` belong to the search."""

    env: Environment
    people: People
    wing: NetworkWing
    answer: Callable[[Connection, m.Ask], AsyncIterator[m.Answers]]
    give: Callable[[Connection, m.Fetch], AsyncIterator[m.Records]]
    live: LiveHandlers

    def refusal(self, peer: PeerAuthenticated) -> str | None:
        if self.people.view.trust(peer.author) is Trust.BLOCKED:
            return "not welcome here"
        if (peer.author, peer.device) in self.people.view.removed:
            return REMOVED_BY_OWNER
        return self.wing.ban_list.refusal(peer.device)

    def is_near(self, author: AuthorId) -> bool:
        return author in self.people.view.neighbours

    async def device_block(self, device: DeviceId) -> bytes | None:
        return await self.env.store.read(lambda db: device_block(db, device))

    def told_time(self, device: DeviceId, time_ms: int) -> None:
        self.wing.clocks.told(device, time_ms)

    async def serve(self, connection: Connection) -> None:
        if connection.peer.agent.startswith(GUEST_AGENT):
            # Its keys serve for one request. It is no person to list, and no peer to dial again.
            await asyncio.sleep(ANSWER_SECONDS)
            await connection.close(CloseCode.GOING_AWAY, "the time to join is over")
            return
        self.wing.candidates.met(connection.peer.device, connection.peer.author)
        self.wing.dialer.met(connection.peer.device)
        self.wing.reach.met(connection)
        self.live.met(connection)
        await self.wing.directory.remember(connection)
        self.env.store.changes.tell(Topic.CONNECTIONS)
        self.wing.joining.met(connection)
        async with (
            self.wing.exchange.serving(connection),
            self.wing.changes.serving(connection),
            self.wing.receipts.serving(connection),
        ):
            await self.wing.sync.serve(connection)

    async def message(self, connection: Connection, message: m.Message) -> None:
        if isinstance(message, m.Seek | m.Present):
            self.wing.reach.receive(connection, message)
            return
        if isinstance(message, m.LiveMessage):
            await self.live.receive(connection, message)
            return
        if isinstance(message, m.Own):
            await self.wing.exchange.receive(connection, message)
            return
        if isinstance(message, m.Leads | m.Want):
            self.wing.leads.receive(connection, message)
        if isinstance(message, m.Compare):
            self.wing.clocks.compared(connection.peer.device, message.at)
        await self.wing.sync.receive(connection, message)

    async def request(self, connection: Connection, message: m.Message) -> AsyncIterator[m.Message]:
        match message:
            case m.Fetch():
                async for part in self.give(connection, message):
                    yield part
            case m.Ask():
                async for answers in self.answer(connection, message):
                    yield answers
            case m.Have():
                await self.wing.sync.wait_for_proofs(connection)
                yield await self.wing.blocks.which(connection, message)
            case m.Arrived():
                await self.wing.sync.wait_for_proofs(connection)
                yield await self.wing.receipts.answer(connection, message)
            case m.Get() if self.is_near(connection.peer.author):
                await self.wing.sync.wait_for_proofs(connection)
                self.wing.receipts.retry_now(connection)
                yield await self.wing.blocks.give_small(connection, message)
            case m.Get():
                # Strangers get blocks over HTTP only, where they share a budget.
                yield m.Blocks(())
            case m.Changed() | m.Pull():
                async for changes in self.wing.changes.answer(connection, message):
                    yield changes
            case m.Join() | m.Seat():
                if isinstance(message, m.Seat) and self._is_in_team(connection, message.circle):
                    # The removal of an admin voids their changes that it does not know.
                    await self.wing.changes.pull(connection, message.circle)
                yield await self.wing.host.answer(connection.peer, message)
            case m.Introduce() | m.Meet() | m.Relay() | m.Come():
                yield await self.wing.reach.answer(connection, message)
            case _:
                yield m.Unsupported(type(message).__name__.lower())

    def _is_in_team(self, connection: Connection, circle: str) -> bool:
        return circle in self.people.view.teams and connection.peer.author in self.people.view.members(circle)

    async def block(self, connection: Connection, cid: Cid) -> bytes | None:
        await self.wing.sync.wait_for_proofs(connection)
        self.wing.receipts.retry_now(connection)
        return await self.wing.blocks.give(connection, cid)

    def violated(self, peer: PeerAuthenticated, end: ConnectionEnd) -> None:
        self.wing.ban_list.note(peer, end.reason)

    def ended(self, connection: Connection) -> None:
        refused = connection.ended is not None and is_refusal(connection.ended.code)
        crowded = connection.ended is not None and connection.ended.code is CloseCode.TOO_MANY
        self.wing.dialer.lost(connection.peer.device, refused=refused, crowded=crowded)
        self.wing.reach.ended(connection)
        self.live.ended(connection)
        self.wing.note_leftover()
        self.wing.clocks.gone(connection.peer.device)
        self.wing.late_writes.begin(self.wing.directory.note_end(connection))
