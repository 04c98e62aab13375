"""Ways to an inviter: their connected machines, and the addresses of the invitation."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial

from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.control.invitations import Unreached
from pkn_protocol.invitations.invitation import Address, Invitation
from pknd.network.channel.connection import Connection
from pknd.network.channel.dial import CLOSED, RESET, SLOW
from pknd.network.channel.network import Network
from pknd.network.peers.service import join_address

DIAL_SECONDS = 8.0
"""For one address, from the first packet to the authenticated peer."""
STAGGER_SECONDS = 0.3
"""Between the first dials to two addresses: enough for one that works on the local network."""
ENDED_EARLY = "the connection ended too early"
ANOTHER_PERSON = "the pkn of another person answers: you may be on another network"
NO_ANSWER = "no answer: the machine is off, or a firewall blocks the port"
_BUSY = "pkn there is busy with other connections"
CROWDED = (ENDED_EARLY, _BUSY)
"""Problems that many guests at once cause, and that pass within seconds."""
_WORDS = {
    RESET: ENDED_EARLY,
    CLOSED: ENDED_EARLY,
    "connection refused": "connection refused: pkn does not run there, or uses another port",
    "no answer": NO_ANSWER,
}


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
    network: Network, through: Callable[[Address, Invitation], Awaitable[Connection]], invitation: Invitation
) -> Connection:
    """Connect to the inviter at the addresses of the invitation, or else through its introducers.

    Raises:
        InviterNotReached: with the problem at each address.
    """
    ways: dict[str, Callable[[], Awaitable[Connection]]] = {
        join_address(one.host, one.port): partial(network.dial, one.host, one.port)
        for one in invitation.addresses
    }
    for one in invitation.introducers:
        name = f"the inviter's friend at {join_address(one.host, one.port)}"
        ways[name] = partial(through, one, invitation)
    dials = [
        asyncio.create_task(_dial(name, way, invitation, STAGGER_SECONDS * place))
        for place, (name, way) in enumerate(ways.items())
    ]
    problems: dict[str, str] = {}
    try:
        for finished in asyncio.as_completed(dials):
            found = await finished
            if not isinstance(found, Unreached):
                return found
            problems[found.address] = found.problem
    finally:
        for dial in dials:
            dial.cancel()
        await asyncio.gather(*dials, return_exceptions=True)
    raise InviterNotReached(tuple(Unreached(address, problems[address]) for address in ways))


async def _dial(
    name: str, way: Callable[[], Awaitable[Connection]], invitation: Invitation, delay: float
) -> Connection | Unreached:
    await asyncio.sleep(delay)
    try:
        async with asyncio.timeout(DIAL_SECONDS):
            connection = await way()
    except ChannelError as error:
        own = error.code is CloseCode.SELF
        problem = "this machine itself answers: you may be on another network" if own else error.reason
        if error.code in (CloseCode.TOO_MANY, CloseCode.TOO_SLOW):
            problem = _BUSY
    except TimeoutError as error:
        problem = _BUSY if str(error) == SLOW else NO_ANSWER
    except OSError as error:
        problem = _WORDS.get(str(error), str(error))
    else:
        if invitation.is_by(connection.peer.author):
            return connection
        problem = ANOTHER_PERSON
    return Unreached(name, problem)
