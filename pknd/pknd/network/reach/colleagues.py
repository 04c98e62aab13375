"""Addresses of colleagues in a private network, so that a team there does not depend on one machine."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.control.people import Found
from pkn_protocol.reach.addresses import is_beside
from pkn_protocol.reach.hashes import lookup_hash
from pkn_protocol.records.ids import AuthorId
from pknd.network.channel.connection import Connection
from pknd.network.channel.route import Way, contact_of
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.known_devices import NeighbourCandidates
from pknd.network.reach.memory import Memory
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile

_MAX_ACCEPTED_ADDRESSES = 2 * m.MAX_COLLEAGUES
"""Addresses that one person may name in a run. This bounds the dials that a liar can aim at others."""
_TURN_SECONDS, _MAX_COUNTED_MEMBERS = 1.0, 60
"""The pause before the next new colleague is a turn for each member, so a crowd does not meet all at once."""
_ENOUGH = 8
"""With so many connected colleagues the other addresses stay in reserve. Each connection costs idle CPU."""


class ColleagueAddresses:
    """Tells members of a circle where the others listen, and has the dialer try what they tell."""

    def __init__(
        self,
        config: ConfigFile,
        people: CurrentView,
        memory: Memory,
        dialer: Dialer,
        candidates: NeighbourCandidates,
    ) -> None:
        self._config = config
        self._people = people
        self._memory = memory
        self._dialer = dialer
        self._candidates = candidates
        self._taken: dict[AuthorId, set[tuple[m.Contact, m.Endpoint]]] = {}
        self._waiting: list[tuple[m.Contact, m.Endpoint]] = []
        self._since: float | None = None
        self._agreed: dict[Connection, bool] = {}
        self._heard: dict[Connection, m.Present] = {}

    def recall(self) -> None:
        """Dial the colleagues that were named in earlier runs."""
        for contact, listener in self._memory.named.items():
            if self._people.view.circles_with(contact.author):
                self._dial(contact, listener)

    def shares_with(self, connection: Connection) -> bool:
        """Tell whether a peer may name this machine's address to colleagues, and theirs to this machine."""
        is_direct = self._config.config.reach == "direct" and connection.route.way is Way.DIALLED
        return is_direct and bool(self._common(connection))

    def _common(self, connection: Connection) -> list[frozenset[AuthorId]]:
        circles = (one.people for one in self._people.view.circles.values())
        return [people for people in circles if connection.peer.author in people]

    def note(self, connection: Connection, message: m.Seek | m.Present) -> None:
        """Keep a peer's message, which may come before the news of a new member."""
        if isinstance(message, m.Seek):
            self._agreed[connection] = message.listed
        else:
            self._heard[connection] = message

    def forget(self, connection: Connection) -> None:
        """Act on the last messages of a connection that has ended."""
        if connection in self._agreed:
            self._list(connection, agreed=self._agreed.pop(connection))
        self._take(connection, self._heard.pop(connection, m.Present()))

    def review(self) -> None:
        """Act on the last messages: note the named colleagues, and list the connected ones who agree."""
        for connection, present in self._heard.items():
            self._take(connection, present)
        for connection, agreed in self._agreed.items():
            self._list(connection, agreed=agreed)

    def _list(self, connection: Connection, *, agreed: bool) -> None:
        listener = (
            connection.address,
            (connection.remote[1] if connection.outbound else connection.peer.port) or 0,
        )
        if agreed and self.shares_with(connection) and is_beside(listener, connection.address):
            self._memory.listed[contact_of(connection.peer)] = listener
        else:
            self._memory.listed.pop(contact_of(connection.peer), None)

    def dial_due(self, now: float) -> float | None:
        """Give the dialer the next named colleague, and return the seconds until another is due."""
        connected = {connection.peer.device for connection in self._agreed}
        self._waiting = [one for one in self._waiting if one[0].device not in connected]
        if not self._waiting or sum(map(self.shares_with, self._agreed)) >= _ENOUGH:
            self._since = None
            return None
        members = max(
            (len(people) for connection in self._agreed for people in self._common(connection)), default=1
        )
        pause = _TURN_SECONDS * min(members, _MAX_COUNTED_MEMBERS)
        if self._since is None:
            self._since = now
        elif now >= self._since + pause:
            self._since = now
            self._dial(*self._waiting.pop(0))
        return self._since + pause - now

    def for_peer(self, connection: Connection) -> tuple[tuple[m.Contact, m.Endpoint], ...]:
        """Choose addresses for a peer. Each connection gets other ones, so no member is dialled by all."""
        if not self._agreed.get(connection):
            return ()
        found = self._fitting(connection, tuple(self._memory.listed.items()))
        found.sort(key=lambda one: lookup_hash(one[0].author, connection.peer.transcript))
        return tuple(found[: m.MAX_COLLEAGUES])

    def _take(self, connection: Connection, present: m.Present) -> None:
        for named in self._fitting(connection, present.colleagues):
            taken = self._taken.setdefault(connection.peer.author, set())
            if named not in taken and len(taken) < _MAX_ACCEPTED_ADDRESSES:
                taken.add(named)
                self._memory.named.update([named])
                self._waiting.append(named)

    def _fitting(
        self, connection: Connection, named: tuple[tuple[m.Contact, m.Endpoint], ...]
    ) -> list[tuple[m.Contact, m.Endpoint]]:
        if not (named and self.shares_with(connection)):
            return []
        view = self._people.view
        common = self._common(connection)
        return [
            (contact, listener)
            for contact, listener in named
            if contact.device != connection.peer.device
            and (contact.author, contact.device) not in view.removed
            and contact.author not in view.blocked
            and any(contact.author in people for people in common)
            and is_beside(listener, connection.address)
        ]

    def _dial(self, contact: m.Contact, listener: m.Endpoint) -> None:
        if contact.device not in self._candidates.devices():
            self._candidates.met(contact.device, contact.author)
        self._dialer.remember(contact.device, (listener,), Found.INTRODUCED.value)
