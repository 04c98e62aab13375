"""Further connections to a connected peer, and through it: for blocks, and as the two halves of a pipe."""

from __future__ import annotations

import contextlib
import socket

from pkn_protocol.channel import messages as m
from pkn_protocol.reach.addresses import is_public
from pknd.base.tasks import Tasks
from pknd.network.channel.link import Link
from pknd.network.channel.network import Network
from pknd.network.channel.route import Route, Way, contact_of
from pknd.network.reach.direct import Direct
from pknd.network.reach.friends import Friends
from pknd.network.reach.requests import Declined, Requests
from pknd.network.reach.sockets import connect, show_ticket

MOST_INTRODUCERS = 3
"""Friends who are asked for one connection."""
_LOCAL_SECONDS = 1.5
"""A listener on the local network that is silent for so long is behind a firewall."""


class Connections:
    """Opener of sockets that end at a peer's listener, whichever side dials. Methods raise OSError."""

    def __init__(
        self, network: Network, friends: Friends, direct: Direct, requests: Requests, tasks: Tasks
    ) -> None:
        self._network = network
        self._friends = friends
        self._direct = direct
        self._requests = requests
        self._tasks = tasks

    async def for_blocks(self, link: Link) -> socket.socket:
        """Open a connection the way that the peer is connected, or else through a friend."""
        problem: OSError = Declined()
        if not link.is_relayed:
            try:
                return await self._beside(link)
            except OSError as error:
                problem = error
        for friend in self._friends.present().get(contact_of(link.peer), [])[:MOST_INTRODUCERS]:
            with contextlib.suppress(OSError):
                return await self._pipe(friend, m.Relay(link.peer.device))
        raise problem

    async def relayed(self, friend: Link, contact: m.Contact) -> Link:
        """Connect to a device through a friend's pipe; also raises ChannelError."""
        route = Route(Way.RELAYED, contact, contact_of(friend.peer))
        return await self._network.dial_over(await self._pipe(friend, m.Relay(contact.device)), route)

    def answer(self, link: Link, come: m.Come) -> m.Arranged:
        """Agree to bring a ticket to the peer, and to be the server on that connection."""
        if come.caller is None:
            # This dials only what this side has dialled before, so a stranger may ask for it too.
            agreed = link.outbound and link.route.way is Way.DIALLED
            route = Route(Way.PUNCHED, contact_of(link.peer))
        else:
            invited = come.handle in self._friends.handles_at(link)
            agreed = invited or self._friends.may_introduce(link, come.caller)
            route = Route(Way.RELAYED, come.caller, contact_of(link.peer))
        if not agreed:
            raise Declined

        async def serve() -> None:
            await self._network.adopt(await show_ticket(await self._beside(link), come.ticket), route)

        self._tasks.begin(serve())
        return m.Arranged()

    async def _pipe(self, friend: Link, request: m.Relay) -> socket.socket:
        ticket = (await self._requests.ask(friend, request)).ticket
        if ticket is None:
            raise Declined
        return await show_ticket(await self._beside(friend), ticket)

    async def _beside(self, link: Link) -> socket.socket:
        if link.route.way is Way.PUNCHED:
            return await self._direct.another(link)
        if link.outbound:
            return await connect((link.address, link.remote[1]))
        listener = (link.address, link.peer.port)
        if not is_public(link.address):
            with contextlib.suppress(OSError):
                return await connect(listener, seconds=_LOCAL_SECONDS)
        # A peer that dialled from the internet is most likely behind a router, so it has to dial again.
        with contextlib.suppress(Declined), self._network.tickets.issue() as (ticket, arrival):
            await self._requests.ask(link, m.Come(ticket))
            return (await arrival).dup()
        return await connect(listener)
