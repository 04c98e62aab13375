"""Ways to an inviter: their connected machines, and the addresses of the invitation."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.control.invitations import Unreached
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.invitations.invitation import Address, Invitation
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.peers.service import join_address

DIAL_SECONDS = 8.0
"""For one address, from the first packet to the authenticated peer."""
STAGGER_SECONDS = 0.3
"""Between the first dials to two addresses: enough for one that works on the local network."""
_GUESS_SECONDS = 0.1
"""Between the requests to two friends, so that few of them open a pipe."""
ENDED_EARLY: str = Notice("the connection ended too early", code=NoticeCode.CROWDED)
_NO_ANSWER = Notice(
    "no answer: the computer is off, or a firewall blocks the port", code=NoticeCode.NO_ANSWER
)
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
    for place, way in enumerate(guesses):
        delay = STAGGER_SECONDS * len(ways) + _GUESS_SECONDS * place
        dials.append(asyncio.create_task(_dial("", way, invitation, delay)))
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
        problem = "this computer itself answers: you may be on another network" if own else error.reason
        if error.code in (CloseCode.TOO_MANY, CloseCode.TOO_SLOW):
            problem = _BUSY
    except TimeoutError as error:
        problem = _BUSY if NoticeCode.CROWDED.marks(*error.args) else _NO_ANSWER
    except OSError as error:
        problem = ENDED_EARLY if NoticeCode.CROWDED.marks(*error.args) else str(error)
        if NoticeCode.PORT_CLOSED.marks(*error.args):
            problem += ": pkn does not run there, or uses another port"
    else:
        if invitation.is_by(connection.peer.author):
            return connection
        text = "the pkn of another person answers: you may be on another network"
        problem = Notice(text, code=NoticeCode.ANOTHER_PERSON)
    return Unreached(name, problem)
