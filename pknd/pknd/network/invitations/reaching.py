"""Ways to an inviter: their connected machines, and the addresses of the invitation."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from pkn_protocol.control.invitations import Unreached
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.invitations.invitation import Address, Invitation
from pknd.network.channel.connection import Connection
from pknd.network.channel.dial import Turn
from pknd.network.channel.network import Network
from pknd.network.peers.dial_outcome import DialFailure, DialOutcome
from pknd.network.peers.dial_race import STAGGER_SECONDS, DialWay, race_dials
from pknd.network.peers.service import join_address

DIAL_SECONDS = 8.0
"""For one address, from the first packet to the authenticated peer."""
_FRIEND_SECONDS = 0.3
"""Before a friend is asked, who may not have heard of a new invitation yet."""
_GUESS_SECONDS = 0.1
"""Between the requests to two friends, so that few of them open a pipe."""
ENDED_EARLY: str = Notice("the connection ended too early", code=NoticeCode.CROWDED)
_ELSEWHERE = "answers: you may be on another network"
_BUSY = Notice("pkn there is busy with other connections", code=NoticeCode.CROWDED)


class InviterNotReached(Exception):
    """No address led to the inviter."""

    def __init__(self, problems: tuple[Unreached, ...]) -> None:
        super().__init__("the inviter was not reached")
        self.problems = problems


def connected_inviters(network: Network, invitation: Invitation) -> list[Connection]:
    """List the connections to machines of the inviter. Only one of them made the invitation."""
    return [
        connection for connection in network.connections.values() if invitation.is_by(connection.peer.author)
    ]


def is_at(connection: Connection, invitation: Invitation) -> bool:
    """Tell whether a connected machine listens at an address of the invitation."""
    port = connection.remote[1] if connection.outbound else connection.peer.port
    return any(
        Address(host, port) in invitation.addresses for host in (connection.remote[0], connection.address)
    )


async def dial_inviter(
    network: Network,
    through: Callable[[Address, Invitation], Awaitable[Connection]],
    invitation: Invitation,
    guesses: Sequence[Callable[[], Awaitable[Connection]]] = (),
) -> Connection:
    """Connect to the inviter at the addresses of the invitation, or else through its introducers.

    `guesses` are tried last. Most lead nowhere, so their problems are not reported.

    Raises:
        InviterNotReached: with the problem at each address.
    """

    async def checked(way: Callable[[], Awaitable[Connection]]) -> Connection:
        async with asyncio.timeout(DIAL_SECONDS):
            connection = await way()
        if not invitation.is_by(connection.peer.author):
            raise ConnectionError(
                Notice(f"the pkn of another person {_ELSEWHERE}", code=NoticeCode.ANOTHER_PERSON)
            )
        return connection

    async def direct(address: Address, *, turn: Turn) -> Connection:
        return await checked(partial(network.dial, address.host, address.port, turn=turn))

    async def indirect(way: Callable[[], Awaitable[Connection]], *, turn: Turn) -> Connection:
        await asyncio.sleep(_FRIEND_SECONDS)
        return await checked(way)

    ways: dict[str, DialWay] = {
        join_address(to.host, to.port): partial(direct, to) for to in invitation.addresses
    }
    for friend in invitation.introducers:
        name = f"the inviter's friend at {join_address(friend.host, friend.port)}"
        ways[name] = partial(indirect, partial(through, friend, invitation))
    failures: dict[str, DialFailure] = {}
    connection = await race_dials(
        ways | {str(place): partial(indirect, way) for place, way in enumerate(guesses)},
        failures.__setitem__,
        lambda name: STAGGER_SECONDS if name in ways else _GUESS_SECONDS,
    )
    if connection is None:
        raise InviterNotReached(tuple(Unreached(name, _word_failure(failures[name])) for name in ways))
    return connection


def _word_failure(failure: DialFailure) -> str:
    if failure.outcome is DialOutcome.SELF:
        return f"this computer itself {_ELSEWHERE}"
    return _BUSY if failure.code is NoticeCode.CROWDED else failure.sentence()
