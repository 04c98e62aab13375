"""Reactions of the daemon to its peers: connections that begin and end, messages, requests."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.channel.handshake import PeerAuthenticated
from pkn_protocol.control.people import Trust
from pkn_protocol.invitations.devices import GUEST_AGENT
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.values import value_class
from pknd.library.search.responder import Responder
from pknd.library.search.shared_items import SharedItems
from pknd.loops import LateWrites
from pknd.network.channel.link import Link, LinkEnd
from pknd.network.contents.block_provider import BlockProvider
from pknd.network.contents.fetcher import Fetcher
from pknd.network.devices.exchange import StateExchange
from pknd.network.invitations.admission import Host
from pknd.network.invitations.joining import ANSWER_SECONDS, Joining
from pknd.network.peers.clocks import Clocks
from pknd.network.peers.conduct import Conduct
from pknd.network.peers.dial_outcome import is_refusal
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.known_devices import NeighbourCandidates
from pknd.network.peers.service import PeerDirectory
from pknd.network.reach.holding import Holding
from pknd.network.reach.service import Reach
from pknd.network.sync.service import REMOVED_BY_OWNER, Sync
from pknd.social.people.service import People
from pknd.storage.environment import Environment
from pknd.storage.store.social.people import device_block


@value_class
class PeerHandlers:
    """Handlers for the network. Each passes its event to the services."""

    env: Environment
    people: People
    conduct: Conduct
    clocks: Clocks
    candidates: NeighbourCandidates
    dialer: Dialer
    directory: PeerDirectory
    sync: Sync
    blocks: BlockProvider
    fetcher: Fetcher
    responder: Responder
    shared: SharedItems
    host: Host
    joining: Joining
    reach: Reach
    holding: Holding
    exchange: StateExchange
    late_writes: LateWrites
    stop: asyncio.Event

    def refusal(self, peer: PeerAuthenticated) -> str | None:
        if self.people.view.trust(peer.author) is Trust.BLOCKED:
            return "not welcome here"
        if (peer.author, peer.device) in self.people.view.removed:
            return REMOVED_BY_OWNER
        return self.conduct.refusal(peer.device)

    def is_near(self, author: AuthorId) -> bool:
        return author in self.people.view.neighbours

    async def device_block(self, device: DeviceId) -> bytes | None:
        return await self.env.store.read(lambda db: device_block(db, device))

    def told_time(self, device: DeviceId, time_ms: int) -> None:
        self.clocks.told(device, time_ms)

    async def serve(self, link: Link) -> None:
        if link.peer.agent.startswith(GUEST_AGENT):
            # Its keys serve for one request. It is no person to list, and no peer to dial again.
            await asyncio.sleep(ANSWER_SECONDS)
            await link.close(CloseCode.GOING_AWAY, "the time to join is over")
            return
        self.candidates.met(link.peer.device, link.peer.author)
        self.dialer.met(link.peer.device)
        self.reach.met(link)
        await self.directory.remember(link)
        self.holding.look_for_work(retry=self.is_near(link.peer.author))
        self.fetcher.look_for_work()
        self.late_writes.begin(self.shared.met(link))
        self.joining.met(link)
        async with self.exchange.serving(link):
            await self.sync.serve(link)

    async def message(self, link: Link, message: m.Message) -> None:
        if isinstance(message, m.Seek | m.Present):
            self.reach.receive(link, message)
            return
        if isinstance(message, m.Own):
            await self.exchange.receive(link, message)
            return
        if isinstance(message, m.Compare):
            self.clocks.compared(link.peer.device, message.at)
        await self.sync.receive(link, message)

    async def request(self, link: Link, message: m.Message) -> AsyncIterator[m.Message]:
        match message:
            case m.Fetch():
                async for part in self.sync.give_records(link, message, self.responder.forwarder.passed_on):
                    yield part
            case m.Ask():
                async for answers in self.responder.answer(link, message):
                    yield answers
            case m.Have():
                await self.sync.wait_for_proofs(link)
                yield await self.blocks.which(link, message)
            case m.Get() if self.is_near(link.peer.author):
                await self.sync.wait_for_proofs(link)
                yield await self.blocks.give_small(link, message)
            case m.Get():
                # Strangers get blocks over HTTP only, where they share a budget.
                yield m.Blocks(())
            case m.Join():
                yield await self.host.answer(link.peer, message)
            case m.Introduce() | m.Meet() | m.Relay() | m.Come():
                yield await self.reach.answer(link, message)
            case _:
                yield m.Unsupported(type(message).__name__.lower())

    async def block(self, link: Link, cid: Cid) -> bytes | None:
        await self.sync.wait_for_proofs(link)
        return await self.blocks.give(link, cid)

    def violated(self, peer: PeerAuthenticated, end: LinkEnd) -> None:
        self.conduct.note(peer, end.reason)

    def ended(self, link: Link) -> None:
        refused = link.ended is not None and is_refusal(link.ended.code)
        self.dialer.lost(link.peer.device, refused=refused)
        self.reach.ended(link)
        self.clocks.gone(link.peer.device)
        if not self.stop.is_set():
            self.late_writes.begin(self.directory.note_end(link))
