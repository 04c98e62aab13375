"""Introducers in invitations: friends of the inviter through whom a guest gets past two routers."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass

from pkn_protocol.channel import messages as m
from pkn_protocol.invitations.invitation import Address, Invitation
from pkn_protocol.reach.addresses import is_public
from pkn_protocol.reach.hashes import handle_proof, invitation_handle
from pknd.channel.link import Link
from pknd.channel.network import Network
from pknd.channel.route import Way
from pknd.reach.requests import Declined
from pknd.reach.service import Reach


@dataclass(frozen=True, slots=True)
class Introducers:
    """`reached` is told of an introducer that led to the inviter, so that it is dialled again later."""

    network: Network
    reach: Reach
    reached: Callable[[Link], Awaitable[None]]

    def available(self) -> Iterator[Address]:
        """List connected friends whom a guest can dial, helpers first."""
        for link, told in self.reach.friends.reports():
            if not (told.trusts and self.reach.friends.trusts(link)):
                continue
            if link.outbound and link.route.way is Way.DIALLED and is_public(link.address):
                yield Address(*link.remote)
            elif told.listeners and is_public(told.listeners[0][0]):
                yield Address(*told.listeners[0])

    def public_addresses(self) -> Iterator[Address]:
        """List the addresses at which a guest needs no introducer."""
        return (Address(*listener) for listener in self.reach.addresses.open_listeners())

    async def invitations_changed(self) -> None:
        """Tell the introducers which invitations hold now."""
        await self.reach.consent_changed()

    async def dial_through(self, address: Address, invitation: Invitation) -> Link:
        """Connect to the inviter through an introducer's pipe; raises ChannelError, OSError."""
        if self.reach.friends.is_off:
            raise ConnectionError("not asked, because the setting reach is off")
        remote = (address.host, address.port)
        known = (
            link for link in self.network.links.values() if link.remote == remote and not link.is_relayed
        )
        friend = next(known, None) or await self.network.dial(*remote)
        proof = handle_proof(invitation_handle(invitation.secret), friend.peer.transcript)
        try:
            link = await self.reach.connections.relayed(friend, m.Relay(proof=proof), None)
        except Declined as declined:
            if declined.state is not m.ReachState.UNAVAILABLE:
                raise
            raise ConnectionError("the inviter is offline, or the invitation is no longer open") from None
        if invitation.is_by(link.peer.author):
            memory, pair = self.reach.memory, (link.peer.author, friend.peer.author)
            if pair not in memory.inviters:
                memory.inviters.append(pair)
            await memory.save()
            await self.reached(friend)
        return link
