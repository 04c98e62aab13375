"""The user's consent: whom this machine wants to meet, through whom, and what those have reported."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.control.people import Trust
from pkn_protocol.invitations.invitation import Kind
from pkn_protocol.reach.addresses import is_loopback
from pkn_protocol.reach.hashes import invitation_handle, lookup_hash
from pkn_protocol.records.ids import AuthorId
from pknd.network.channel.connection import Connection
from pknd.network.reach.memory import Memory
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.social.invitations import saved_invitations

_USED_MS = 24 * 3_600_000
"""A used invitation stays registered for so long, since its guest may have missed the answer."""


class Friends:
    """People to meet, and connected friends who can introduce them."""

    def __init__(self, env: Environment, config: ConfigFile, people: CurrentView, memory: Memory) -> None:
        self._listens_locally = is_loopback(config.config.listen.host or "")
        self._env = env
        self._config = config
        self._people = people
        self._memory = memory
        self._handles: dict[bytes, tuple[int, str | None]] = {}
        """Own invitations, until when (ms) each admits a guest, and into which circle."""
        self._wanted: tuple[PeopleView | None, frozenset[AuthorId]] = (None, frozenset())
        self._reports: dict[Connection, m.Present] = {}
        self._lookup_hashes: dict[Connection, tuple[frozenset[AuthorId], tuple[bytes, ...]]] = {}
        """The people sought at each peer, and their hashes. Each event asks for those of all peers."""

    @property
    def goes_direct(self) -> bool:
        """Whether this machine tells and tries addresses. One that listens on loopback wants no callers."""
        return self._config.config.reach == "direct" and not self._listens_locally

    @property
    def is_off(self) -> bool:
        return self._config.config.reach == "off"

    @property
    def takes_part(self) -> bool:
        return self.goes_direct or self._config.config.reach == "relayed"

    async def read_invitations(self) -> None:
        """Find the invitations that introducers have to know, and the guests who came by them."""
        handles = {}
        for saved in await self._env.store.read(lambda db: saved_invitations(db, own=True)):
            # A guest may know a friend whom the invitation does not name. A new machine knows nobody.
            if (content := saved.content).introducers or content.kind is not Kind.DEVICE:
                until = content.expires if saved.joined is None else saved.joined + _USED_MS
                handles[invitation_handle(content.secret)] = until, saved.circle
                if content.introducers and saved.person and saved.person not in self._memory.guests:
                    self._memory.guests.append(saved.person)
        self._handles = handles

    def trusts(self, connection: Connection) -> bool:
        return self._people.view.trust(connection.peer.author) in (Trust.SELF, Trust.TRUSTED)

    def relies_on(self, connection: Connection) -> bool:
        """Tell whether a peer is trusted or a colleague."""
        return self.trusts(connection) or bool(self._people.view.circles_with(connection.peer.author))

    def wanted(self) -> frozenset[AuthorId]:
        """Return the people to meet: the user, trusted people, and those in a circle with the user."""
        if not self.takes_part:
            return frozenset()
        view = self._people.view
        if self._wanted[0] is not view:
            people = view.trusted.union({view.me}, *(one.people for one in view.circles.values()))
            self._wanted = view, people - view.blocked
        return self._wanted[1]

    def wanted_through(self, connection: Connection) -> frozenset[AuthorId]:
        """Return the people whom a peer may introduce.

        A colleague introduces only the members of common circles, so that one team learns nothing of another.
        An inviter's friend introduces only the inviter.
        """
        if connection.is_relayed:
            return frozenset()
        if self.trusts(connection):
            return self.wanted()
        inviters = frozenset(one for one, friend in self._memory.inviters if friend == connection.peer.author)
        circles = (one.people for one in self._people.view.circles.values())
        return (
            inviters.union(*(people for people in circles if connection.peer.author in people))
            & self.wanted()
        )

    def may_introduce(self, connection: Connection, contact: m.Contact) -> bool:
        return bool(self._introducible(connection, {contact}))

    def _introducible(self, connection: Connection, contacts: set[m.Contact]) -> list[m.Contact]:
        """Select the devices that a peer may bring. A stolen one must not learn this machine's address."""
        wanted, removed = self.wanted_through(connection), self._people.view.removed
        return [one for one in contacts if one.author in wanted and (one.author, one.device) not in removed]

    def may_bring_guests(self, connection: Connection, circle: str | None) -> bool:
        return self.trusts(connection) or connection.peer.author in self._people.view.members(circle or "")

    def handles_at(self, connection: Connection) -> tuple[bytes, ...]:
        """List the invitations whose guests a peer may bring."""
        if connection.is_relayed or not self.takes_part:
            return ()
        now = self._env.now()
        return tuple(
            handle
            for handle, (until, circle) in self._handles.items()
            if now < until and self.may_bring_guests(connection, circle)
        )[-m.MAX_GUESTS :]

    def seek_at(self, connection: Connection) -> m.Seek:
        """Say what this machine asks of a peer."""
        wanted, transcript = self.wanted_through(connection), connection.peer.transcript
        if connection not in self._lookup_hashes or self._lookup_hashes[connection][0] != wanted:
            self._lookup_hashes[connection] = (
                wanted,
                tuple(sorted(lookup_hash(author, transcript) for author in wanted)),
            )
        guests = tuple(lookup_hash(guest, transcript) for guest in self._memory.guests if guest in wanted)
        people = self._lookup_hashes[connection][1]
        return m.Seek(people[: m.MAX_LOOKUP_HASHES], guests[-m.MAX_GUESTS :], self.handles_at(connection))

    def note(self, connection: Connection, present: m.Present) -> None:
        self._reports[connection] = present

    def forget(self, connection: Connection) -> None:
        self._reports.pop(connection, None)
        self._lookup_hashes.pop(connection, None)

    def reports(self) -> list[tuple[Connection, m.Present]]:
        """List what introducers have last said, helpers first and then the nearest."""
        heeded = [
            (connection, told) for connection, told in self._reports.items() if self._is_heeded(connection)
        ]
        return sorted(heeded, key=lambda report: (not report[1].helper, report[0].rtt_ms or 0))

    def _is_heeded(self, connection: Connection) -> bool:
        """Tell whether a peer may introduce anybody, without listing the members of a large circle."""
        if connection.is_relayed or not self.takes_part:
            return False
        return self.relies_on(connection) or bool(self.wanted_through(connection))

    def present(self) -> dict[m.Contact, list[Connection]]:
        """Return the devices that can be met now, each with its introducers."""
        found: dict[m.Contact, list[Connection]] = {}
        for connection, told in self.reports():
            for contact in self._introducible(connection, set(told.contacts)):
                if contact.device != self._env.keys.device:
                    found.setdefault(contact, []).append(connection)
        return found
