"""Further connections to a connected peer, and through it: for blocks, and as the two halves of a pipe."""

from __future__ import annotations

import contextlib
import socket

from pkn_protocol.channel import messages as m
from pkn_protocol.reach.addresses import is_public
from pkn_protocol.reach.hashes import handle_proof, invitation_handle
from pknd.base.tasks import Tasks
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.channel.route import Route, Way, contact_of
from pknd.network.reach.direct import Direct
from pknd.network.reach.friends import Friends
from pknd.network.reach.requests import Declined, Requests
from pknd.network.reach.sockets import connect, show_ticket

MAX_INTRODUCERS = 3
"""Friends who are asked for one connection."""
_LOCAL_SECONDS = 1.5
"""A listener on the local network that is silent for so long is behind a firewall."""


class SocketOpener:
    """Opener of sockets that end at a peer's listener, whichever side dials. Methods raise OSError."""

    def __init__(
        self, network: Network, friends: Friends, direct: Direct, requests: Requests, tasks: Tasks
    ) -> None:
        self._network = network
        self._friends = friends
        self._direct = direct
        self._requests = requests
        self._tasks = tasks

    async def for_blocks(self, connection: Connection) -> socket.socket:
        """Open a connection the way that the peer is connected, or else through a friend."""
        problem: OSError = Declined()
        if not connection.is_relayed:
            try:
                return await self._beside(connection)
            except OSError as error:
                problem = error
        for friend in self._friends.present().get(contact_of(connection.peer), [])[:MAX_INTRODUCERS]:
            with contextlib.suppress(OSError):
                return await self._pipe(friend, m.Relay(connection.peer.device))
        raise problem

    async def relayed(self, friend: Connection, contact: m.Contact) -> Connection:
        """Connect to a device through a friend's pipe; also raises ChannelError."""
        route = Route(Way.RELAYED, contact, contact_of(friend.peer))
        return await self._network.dial_over(await self._pipe(friend, m.Relay(contact.device)), route)

    async def to_inviter(self, friend: Connection, secret: bytes) -> Connection:
        """Connect through a friend's pipe to the maker of an invitation; also raises ChannelError."""
        request = m.Relay(proof=handle_proof(invitation_handle(secret), friend.peer.transcript))
        route = Route(Way.RELAYED, relay=contact_of(friend.peer))
        return await self._network.dial_over(await self._pipe(friend, request), route)

    def answer(self, connection: Connection, come: m.Come) -> m.Arranged:
        """Agree to bring a ticket to the peer, and to be the server on that connection."""
        if come.caller is None:
            # This dials only what this side has dialled before, so a stranger may ask for it too.
            agreed = connection.outbound and connection.route.way is Way.DIALLED
            route = Route(Way.PUNCHED, contact_of(connection.peer))
        else:
            invited = come.handle in self._friends.handles_at(connection)
            agreed = invited or self._friends.may_introduce(connection, come.caller)
            route = Route(Way.RELAYED, come.caller, contact_of(connection.peer))
        if not agreed:
            raise Declined

        async def serve() -> None:
            await self._network.adopt(await show_ticket(await self._beside(connection), come.ticket), route)

        self._tasks.begin(serve())
        return m.Arranged()

    async def _pipe(self, friend: Connection, request: m.Relay) -> socket.socket:
        ticket = (await self._requests.ask(friend, request)).ticket
        if ticket is None:
            raise Declined
        return await show_ticket(await self._beside(friend), ticket)

    async def _beside(self, connection: Connection) -> socket.socket:
        if connection.route.way is Way.PUNCHED:
            return await self._direct.another(connection)
        if connection.route.tunnel is not None:
            return await connection.route.tunnel.open()
        if connection.outbound:
            return await connect((connection.address, connection.remote[1]))
        listener = (connection.address, connection.peer.port)
        if not is_public(connection.address):
            with contextlib.suppress(OSError):
                return await connect(listener, seconds=_LOCAL_SECONDS)
        # A peer that dialled from the internet is most likely behind a router, so it has to dial again.
        with contextlib.suppress(Declined), self._network.tickets.issue() as (ticket, arrival):
            await self._requests.ask(connection, m.Come(ticket))
            return (await arrival).dup()
        return await connect(listener)
