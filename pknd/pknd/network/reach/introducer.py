"""The friend in the middle: tells who is present, passes offers on, and grants pipes."""

from __future__ import annotations

import asyncio
from hmac import compare_digest

from pkn_protocol.channel import messages as m
from pkn_protocol.reach.addresses import as_observed, is_public
from pkn_protocol.reach.hashes import handle_proof, lookup_hash
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class
from pknd.base.tasks import Tasks
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.channel.route import contact_of
from pknd.network.reach.own_addresses import OwnAddresses
from pknd.network.reach.pipes import Pipe, Pipes
from pknd.network.reach.requests import Declined, RateLimit, Requests
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment

PAIR_BURST, PAIR_RATE = 16, 0.5
"""Requests of one person that are passed on to one device: a quarter of all that may be sent there."""


@value_class
class _Wishes:
    people: frozenset[bytes]
    guests: frozenset[bytes]
    handles: tuple[bytes, ...]


class Introducer:
    """Introducer of two people who both ask for it. Each is trusted, a colleague, or the other's guest."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        network: Network,
        addresses: OwnAddresses,
        requests: Requests,
        tasks: Tasks,
    ) -> None:
        self.pipes = Pipes(env, config)
        self._config = config
        self._people = people
        self._network = network
        self._addresses = addresses
        self._requests = requests
        self._tasks = tasks
        self._served: tuple[PeopleView | None, frozenset[AuthorId]] = None, frozenset()
        self._wishes: dict[Connection, _Wishes] = {}
        self._pairs = RateLimit(PAIR_BURST, PAIR_RATE, env.monotonic)

    def note(self, connection: Connection, seek: m.Seek) -> None:
        """Keep what a peer seeks, also that of a stranger whom the user may trust later."""
        if not connection.is_relayed:
            self._wishes[connection] = _Wishes(frozenset(seek.people), frozenset(seek.guests), seek.handles)

    def forget(self, connection: Connection) -> None:
        self._wishes.pop(connection, None)

    def present_for(self, connection: Connection) -> m.Present:
        """Say whom a peer can meet through this machine now."""
        if connection not in self._wishes:
            return m.Present()
        contacts = tuple(
            contact_of(other.peer) for other in self._wishes if self._may_meet(connection, other)
        )
        trusts = self._serves(connection)
        if not (trusts or contacts):
            return m.Present()
        # A peer on the local network is behind the same router as this machine.
        seen = connection.address if is_public(connection.address) else self._addresses.router()
        listeners = self._addresses.open_listeners() if trusts else ()
        return m.Present(
            contacts[: m.MAX_PRESENT_CONTACTS], seen, listeners, trusts, self._config.config.helper
        )

    async def introduce(self, connection: Connection, request: m.Introduce) -> m.Arranged:
        """Pass an offer on, and return the other side's; raises Declined."""
        other = self._network.connections.get(request.device)
        if other is None or not self._may_meet(connection, other):
            raise Declined
        self._pairs.take((connection.peer.author, request.device))
        wait_ms = min(m.MAX_WAIT_MS, round((connection.rtt_ms or 0) / 2))
        meet = m.Meet(as_observed(request.offer, connection.address), contact_of(connection.peer), wait_ms)
        reply = await self._requests.ask(other, meet)
        return m.Arranged(offer=as_observed(reply.offer, other.address))

    async def relay(self, connection: Connection, request: m.Relay) -> m.Arranged:
        """Grant a pipe, and return the asker's ticket; raises Declined."""
        other, handle = self._other_end(connection, request)
        self._pairs.take((handle or connection.peer.author, other.peer.device))
        granted: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()
        piping = self._tasks.begin(self._pipe(connection, other, handle, granted))
        await asyncio.wait((granted, piping), return_when=asyncio.FIRST_COMPLETED)
        if granted.done():
            return m.Arranged(ticket=granted.result())
        error = None if piping.cancelled() else piping.exception()
        raise error or Declined

    async def _pipe(
        self, connection: Connection, other: Connection, handle: bytes | None, granted: asyncio.Future[bytes]
    ) -> None:
        served = [end for end in (connection, other) if self._serves(end)]
        if not served:
            raise Declined

        def is_allowed() -> bool:
            blocked = self._people.view.blocked
            return all(map(self._serves, served)) and blocked.isdisjoint(
                (connection.peer.author, other.peer.author)
            )

        guest = None if served[0] is connection else handle or connection.peer.author
        pipe, tickets = Pipe(served[0].peer.author, guest, is_allowed), self._network.tickets
        with self.pipes.place(pipe), tickets.issue() as (first, asker), tickets.issue() as (second, asked):
            await self._requests.ask(other, m.Come(second, contact_of(connection.peer), handle))
            granted.set_result(first)
            await self.pipes.join(pipe, await asker, await asked)

    def _other_end(self, connection: Connection, request: m.Relay) -> tuple[Connection, bytes | None]:
        for other, wishes in self._wishes.items():
            if other.peer.device == request.device and self._may_meet(connection, other):
                return other, None
            if request.proof is not None and other is not connection and self._serves(other):
                for handle in wishes.handles:
                    if compare_digest(handle_proof(handle, connection.peer.transcript), request.proof):
                        return other, handle
        raise Declined

    def _serves(self, connection: Connection) -> bool:
        if (connection.peer.author, connection.peer.device) in self._people.view.removed:
            return False
        view = self._people.view
        if self._served[0] is not view:
            self._served = view, view.trusted.union({view.me}, *view.colleagues.values())
        return self._config.config.reach != "off" and connection.peer.author in self._served[1]

    def _may_meet(self, one: Connection, other: Connection) -> bool:
        if one is other or not (self._serves(one) or self._serves(other)):
            return False
        return self._asks_for(one, other) and self._asks_for(other, one)

    def _asks_for(self, connection: Connection, other: Connection) -> bool:
        wishes = self._wishes.get(connection)
        if wishes is None:
            return False
        named = wishes.people if self._serves(other) else wishes.guests
        return lookup_hash(other.peer.author, connection.peer.transcript) in named
