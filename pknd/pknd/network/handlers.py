"""Reactions of the daemon to its peers: connections that begin and end, messages, requests."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.channel.handshake import PeerAuthenticated
from pkn_protocol.control.people import Trust
from pkn_protocol.invitations.devices import GUEST_AGENT
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.values import value_class
from pknd.network.channel.link import Link, LinkEnd
from pknd.network.invitations.joining import ANSWER_SECONDS
from pknd.network.peers.dial_outcome import is_refusal
from pknd.network.sync.service import REMOVED_BY_OWNER
from pknd.network.sync.store_reads import PassedOn
from pknd.network.wiring import NetworkWing
from pknd.social.people.service import People
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.social.people import device_block


@value_class
class PeerHandlers:
    """Passes events of the channel to the services. `answer`, `passed_on` and `met` belong to the search."""

    env: Environment
    people: People
    wing: NetworkWing
    answer: Callable[[Link, m.Ask], AsyncIterator[m.Answers]]
    passed_on: PassedOn
    met: Callable[[Link], Awaitable[None]]

    def refusal(self, peer: PeerAuthenticated) -> str | None:
        if self.people.view.trust(peer.author) is Trust.BLOCKED:
            return "not welcome here"
        if (peer.author, peer.device) in self.people.view.removed:
            return REMOVED_BY_OWNER
        return self.wing.conduct.refusal(peer.device)

    def is_near(self, author: AuthorId) -> bool:
        return author in self.people.view.neighbours

    async def device_block(self, device: DeviceId) -> bytes | None:
        return await self.env.store.read(lambda db: device_block(db, device))

    def told_time(self, device: DeviceId, time_ms: int) -> None:
        self.wing.clocks.told(device, time_ms)

    async def serve(self, link: Link) -> None:
        if link.peer.agent.startswith(GUEST_AGENT):
            # Its keys serve for one request. It is no person to list, and no peer to dial again.
            await asyncio.sleep(ANSWER_SECONDS)
            await link.close(CloseCode.GOING_AWAY, "the time to join is over")
            return
        self.wing.candidates.met(link.peer.device, link.peer.author)
        self.wing.dialer.met(link.peer.device)
        self.wing.reach.met(link)
        await self.wing.directory.remember(link)
        self.env.store.changes.tell(Topic.CONNECTIONS)
        self.wing.late_writes.begin(self.met(link))
        self.wing.joining.met(link)
        async with self.wing.exchange.serving(link), self.wing.changes.serving(link):
            await self.wing.sync.serve(link)

    async def message(self, link: Link, message: m.Message) -> None:
        if isinstance(message, m.Seek | m.Present):
            self.wing.reach.receive(link, message)
            return
        if isinstance(message, m.Own):
            await self.wing.exchange.receive(link, message)
            return
        if isinstance(message, m.Compare):
            self.wing.clocks.compared(link.peer.device, message.at)
        await self.wing.sync.receive(link, message)

    async def request(self, link: Link, message: m.Message) -> AsyncIterator[m.Message]:
        match message:
            case m.Fetch():
                async for part in self.wing.sync.give_records(link, message, self.passed_on):
                    yield part
            case m.Ask():
                async for answers in self.answer(link, message):
                    yield answers
            case m.Have():
                await self.wing.sync.wait_for_proofs(link)
                yield await self.wing.blocks.which(link, message)
            case m.Get() if self.is_near(link.peer.author):
                await self.wing.sync.wait_for_proofs(link)
                yield await self.wing.blocks.give_small(link, message)
            case m.Get():
                # Strangers get blocks over HTTP only, where they share a budget.
                yield m.Blocks(())
            case m.Changed() | m.Pull():
                async for changes in self.wing.changes.answer(link, message):
                    yield changes
            case m.Join() | m.Seat():
                if isinstance(message, m.Seat) and self._is_in_team(link, message.circle):
                    # The removal of an admin voids their changes that it does not know.
                    await self.wing.changes.pull(link, message.circle)
                yield await self.wing.host.answer(link.peer, message)
            case m.Introduce() | m.Meet() | m.Relay() | m.Come():
                yield await self.wing.reach.answer(link, message)
            case _:
                yield m.Unsupported(type(message).__name__.lower())

    def _is_in_team(self, link: Link, circle: str) -> bool:
        return circle in self.people.view.teams and link.peer.author in self.people.view.members(circle)

    async def block(self, link: Link, cid: Cid) -> bytes | None:
        await self.wing.sync.wait_for_proofs(link)
        return await self.wing.blocks.give(link, cid)

    def violated(self, peer: PeerAuthenticated, end: LinkEnd) -> None:
        self.wing.conduct.note(peer, end.reason)

    def ended(self, link: Link) -> None:
        refused = link.ended is not None and is_refusal(link.ended.code)
        crowded = link.ended is not None and link.ended.code is CloseCode.TOO_MANY
        self.wing.dialer.lost(link.peer.device, refused=refused, crowded=crowded)
        self.wing.reach.ended(link)
        self.wing.clocks.gone(link.peer.device)
        self.wing.late_writes.begin(self.wing.directory.note_end(link))
