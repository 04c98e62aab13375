"""Direct connections: two sides exchange offers, then dial and punch at the addresses in them."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Awaitable, Callable, Iterable
from functools import partial

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError
from pkn_protocol.control.status import LogLevel
from pkn_protocol.reach.addresses import as_observed, dial_targets, is_ipv6, is_public, punch_targets
from pkn_protocol.records.ids import DeviceId
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.channel.route import Route, Way, contact_of
from pknd.network.reach.friends import Friends
from pknd.network.reach.memory import Memory
from pknd.network.reach.own_addresses import OwnAddresses
from pknd.network.reach.requests import Declined, RateLimit, Requests
from pknd.network.reach.sockets import CALLED_TRIES, CALLER_TRIES, connect, punch, reserve_port

PATIENCE_SECONDS = 0.25
"""Without a direct connection so long after the exchange of offers, the pipe is begun beside it."""
OFFER_BURST, OFFER_RATE = 32, 0.1
"""Offers from one person that are acted upon. This bounds the packets that a liar can aim at others."""
CALLER_BURST, CALLER_RATE = 8, 0.05
"""The share of one caller in the offers of an introducer."""
_HEAD_START_SECONDS = 0.02
"""For the better of two ways: the local network before the internet, a listener before a punch."""
_CALL_BACK_SECONDS = 0.1
"""The called side dials so much later, so that two connections seldom come about."""

_Opening = tuple[Way, Callable[[], Awaitable[socket.socket]]]


class Direct:
    """Both sides of a meeting. The caller is the TLS client on a punched connection."""

    def __init__(
        self,
        network: Network,
        friends: Friends,
        addresses: OwnAddresses,
        memory: Memory,
        requests: Requests,
        tasks: Tasks,
        clock: Callable[[], float],
    ) -> None:
        self._network = network
        self._friends = friends
        self._addresses = addresses
        self._memory = memory
        self._requests = requests
        self._tasks = tasks
        self._offers = RateLimit(OFFER_BURST, OFFER_RATE, clock)
        self._callers = RateLimit(CALLER_BURST, CALLER_RATE, clock)

    def is_direct(self, device: DeviceId) -> bool:
        connection = self._network.connections.get(device)
        return connection is not None and not connection.is_relayed

    async def call(
        self,
        connection: Connection,
        contact: m.Contact,
        *,
        punching: bool,
        slow: Callable[[], None] = lambda: None,
    ) -> None:
        """Try for a direct connection, through an introducer or over a relayed connection to the device.

        `slow` is called if none has begun after `PATIENCE_SECONDS`. Raises OSError.
        """
        itself, interfaces = connection.peer.device == contact.device, self._addresses.interfaces
        self._check_consent(connection, None if itself else contact)
        self._offers.take(connection.peer.author)
        with reserve_port() as reserved:
            mine = self._addresses.offer(reserved.getsockname()[1] if punching else 0, local=itself)
            request = m.Meet(mine) if itself else m.Introduce(contact.device, mine)
            theirs = (await self._requests.ask(connection, request)).offer
            targets = punch_targets(mine, theirs)
            punches = [(Way.PUNCHED, partial(_punch, mine, target, CALLER_TRIES)) for target in targets]
            timer = asyncio.get_running_loop().call_later(PATIENCE_SECONDS, slow)
            await self._connect(
                contact, [*self._dials(contact, mine, theirs, local=itself), *punches], timer.cancel
            )
        # A failure on the network before says nothing about this one.
        if targets and interfaces == self._addresses.interfaces:
            self._memory.note_punch(contact.device, worked=self.is_direct(contact.device))

    async def another(self, connection: Connection) -> socket.socket:
        """Punch a further connection beside a punched one; raises OSError."""
        with reserve_port() as reserved:
            mine = self._addresses.offer(reserved.getsockname()[1], local=False)
            theirs = (await self._requests.ask(connection, m.Meet(mine))).offer
            return await _punch(mine, self._target_beside(connection, mine, theirs), CALLER_TRIES)

    def answer(self, connection: Connection, meet: m.Meet) -> m.Arranged:
        """Answer an offer with one's own, and begin when the caller has it; raises Declined."""
        self._check_consent(connection, meet.caller)
        contact, itself = meet.caller or contact_of(connection.peer), meet.caller is None
        with contextlib.ExitStack() as stack:
            reserved = stack.enter_context(reserve_port())
            mine = self._addresses.offer(reserved.getsockname()[1], local=connection.is_relayed)
            if itself and not connection.is_relayed:
                targets, dials = [self._target_beside(connection, mine, meet.offer)], []
            else:
                self._callers.take((connection.peer.author, contact.author))
                self._offers.take(connection.peer.author)
                targets, dials = (
                    punch_targets(mine, meet.offer),
                    self._dials(contact, mine, meet.offer, local=itself),
                )
            wait = min(m.MAX_WAIT_MS, meet.wait_ms + (connection.rtt_ms or 0) / 2) / 1000
            task = self._tasks.begin(self._be_met(contact, mine, targets, dials, wait))
            task.add_done_callback(lambda _: reserved.close())
            stack.pop_all()
        return m.Arranged(offer=mine)

    def _check_consent(self, connection: Connection, introduced: m.Contact | None) -> None:
        """Raise Declined unless addresses may be exchanged over this connection."""
        friends = self._friends
        if introduced is None:
            agreed = connection.peer.author in friends.wanted()
        else:
            agreed = friends.relies_on(connection) and friends.may_introduce(connection, introduced)
        if not (agreed and friends.goes_direct):
            raise Declined

    def _target_beside(self, connection: Connection, mine: m.Offer, theirs: m.Offer) -> m.Endpoint:
        if connection.route.way is Way.PUNCHED:
            for host, port in punch_targets(mine, as_observed(theirs, connection.address)):
                if is_ipv6(host) == is_ipv6(connection.address):
                    if host != connection.address:
                        self._offers.take(connection.peer.author)
                    return host, port
        raise Declined

    def _dials(self, contact: m.Contact, mine: m.Offer, theirs: m.Offer, *, local: bool) -> list[_Opening]:
        targets = dial_targets(mine, theirs, self._addresses.interfaces if local else ())
        has_local = not all(is_public(host) for host, _ in targets)

        async def dial(target: m.Endpoint) -> socket.socket:
            if has_local and is_public(target[0]):
                await asyncio.sleep(_HEAD_START_SECONDS)
            try:
                return await connect(target)
            except OSError:
                if self._network.find_tunnel and await self._network.find_tunnel(*target):
                    await self._network.dial(*target, expected=contact.device, person=contact.author)
                raise

        return [(Way.DIALLED, partial(dial, target)) for target in targets]

    async def _be_met(
        self, contact: m.Contact, mine: m.Offer, targets: list[m.Endpoint], dials: list[_Opening], wait: float
    ) -> None:
        async def serve(target: m.Endpoint) -> None:
            with contextlib.suppress(OSError):
                connection = await _punch(mine, target, CALLED_TRIES)
                await self._network.adopt(connection, Route(Way.PUNCHED, contact))

        await asyncio.sleep(wait)
        async with asyncio.TaskGroup() as group:
            for target in targets:
                group.create_task(serve(target))
            await asyncio.sleep(_CALL_BACK_SECONDS)
            await self._connect(contact, dials)

    async def _connect(
        self, contact: m.Contact, openings: Iterable[_Opening], opened: Callable[[], None] = lambda: None
    ) -> None:
        """Open all ways at once, and shake hands over one after the other until the device answers."""
        turn = asyncio.Lock()

        async def attempt(way: Way, opening: Callable[[], Awaitable[socket.socket]]) -> None:
            with contextlib.suppress(OSError, ChannelError), await opening() as connection:
                opened()
                if way is Way.PUNCHED:
                    await asyncio.sleep(_HEAD_START_SECONDS)
                async with turn:
                    if not self.is_direct(contact.device):
                        await self._network.dial_over(connection.dup(), Route(way, contact))
                    for other in attempts:
                        other.cancel()

        async with asyncio.TaskGroup() as group:
            attempts = [group.create_task(attempt(*opening)) for opening in openings]


async def _punch(mine: m.Offer, target: m.Endpoint, tries: tuple[float, ...]) -> socket.socket:
    # A machine has several IPv6 addresses, and the other side's firewall opens for the one that was named.
    source = next(filter(is_ipv6, mine.hosts)) if is_ipv6(target[0]) else ""
    log.event("reach.punch", LogLevel.DEBUG, address=target[0], port=target[1])
    return await punch((source, mine.port), target, tries)
