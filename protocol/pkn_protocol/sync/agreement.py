"""Authors and circles that both sides of a connection want and may see (SPEC, Sync)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from pkn_protocol.aliases import add_aliases
from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.channel.handshake import CLIENT, SERVER
from pkn_protocol.channel.messages import MAX_PROOFS, Want
from pkn_protocol.channel.messages import Circles as CirclesShown
from pkn_protocol.reconciliation.sums import period_of
from pkn_protocol.records.circles import bare_key_proof, membership_proof, open_circle_proof
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.sync.facts import (
    PUBLIC_SCOPE,
    Circles,
    ConnectionInfo,
    Horizon,
    RecordFacts,
    RowName,
    RowsQuery,
)
from pkn_protocol.sync.wants import PeerWant, Wanted, changed_by, common, want_changes, whole_want

MAX_CACHED_INSTANTS = 2
"""The local instant, and that of a peer whose clock is on the other side of the hour."""
MAX_REFUSED_RECORDS = 4096
"""Most held records that one peer may refuse. A peer should use floors, which cost one entry."""


def wanted_from(horizon: Horizon, author: AuthorId, circles: Circles | None = None) -> Wanted:
    """Oneself, the peer itself, from those within the horizon everybody within it, and from a member of an
    open circle all its present and former members. From a partner, the leads that either has named."""
    partners = horizon.partners
    authors = {horizon.me, author, *partners.lists.get(author, ()), *partners.named_to(author)}
    if author in horizon.distances:
        authors |= horizon.distances.keys()
    shared = (one for one in (circles or {}).values() if one.open and one.may_include(author))
    # All epochs of a circle have the same people.
    for owner, members, former in {(one.owner, one.members, one.former) for one in shared}:
        authors.update((owner,), members or (), former)
    return {one: horizon.floors.get(one) for one in authors - horizon.blocked - horizon.paused}


class Agreement:
    """One connection's wants, proofs and refusals, which define the rows to compare."""

    def __init__(self, meeting: ConnectionInfo) -> None:
        self._meeting = meeting
        self._pair = meeting.pair
        self.wanted: Wanted = {}
        self.number = 0
        self.peer = PeerWant()
        self._knows_others = self._peer_knows_others = False
        self.proven: frozenset[bytes] = frozenset()
        self.bare: frozenset[bytes] = frozenset()
        """The proven keys that the peer holds without knowing who is in their epochs."""
        self.ended: frozenset[bytes] = frozenset()
        self._shown: tuple[bytes, ...] = ()
        self._shown_there: frozenset[bytes] = frozenset()
        self._owners: Mapping[bytes, AuthorId] = {}
        self._open: frozenset[bytes] = frozenset()
        self._refused: dict[RowName, set[Cid]] = {}
        self._refused_count = 0
        self._refused_here: set[Cid] = set()
        self._authors: dict[bytes, AuthorId] = {}
        self._queries: dict[int, RowsQuery] = {}

    @property
    def ready(self) -> bool:
        """Whether both sides have sent their wants."""
        return self.number > 0 and self.peer.number > 0 and not self.peer.partial

    @property
    def wants_others(self) -> bool:
        return (
            not self.ready or self._peer_knows_others or not self.peer.floors.keys() <= self._authors.keys()
        )

    def tell(self, wanted: Wanted, *, knows_others: bool = False) -> list[Want]:
        """Return the messages that update the peer on this side's want."""
        if self.number and wanted == self.wanted and knows_others == self._knows_others:
            return []
        before, self.wanted, self._knows_others = self.wanted, wanted, knows_others
        self._authors = {self._pair.hash(author): author for author in wanted}
        self._queries.clear()
        self.number += 1
        if self.number > 1:
            change = want_changes(self.number - 1, before, wanted, self._pair)
            if change is not None:
                return self._flagged([change])
        return self._flagged(whole_want(self.number, wanted, self._pair))

    def tell_again(self) -> list[Want]:
        """Return the whole want again, for a peer that seems to have missed it."""
        self.number += 1
        self._queries.clear()
        return self._flagged(whole_want(self.number, self.wanted, self._pair))

    def _flagged(self, messages: Iterable[Want]) -> list[Want]:
        return [replace(message, knows_others=self._knows_others) for message in messages]

    def hear(self, message: Want) -> bool:
        """Apply a want message, and tell whether the want is complete. Raises ChannelError."""
        self.peer, self._peer_knows_others = changed_by(self.peer, message), message.knows_others
        self._queries.clear()
        return not self.peer.partial

    def proofs(self, circles: Circles) -> CirclesShown | None:
        """Return proofs of the known circle keys, or None if they were already sent."""
        role = CLIENT if self._meeting.outbound else SERVER
        # Sort by bytes, so that the order reveals nothing. Omit circles without the peer, since an extra
        # proof would reveal that the user began writing to another person.
        transcript = self._meeting.transcript
        shared = [circle for circle in circles.values() if circle.may_include(self._meeting.author)]
        found = [membership_proof(circle.key, transcript, role) for circle in shared]
        found += [open_circle_proof(circle.key, transcript, role) for circle in shared if circle.open]
        found += [bare_key_proof(circle.key, transcript, role) for circle in shared if circle.bare]
        proofs = tuple(sorted(found))
        if not proofs or proofs == self._shown:
            return None
        self._shown = proofs
        return self.proofs_again()

    def proofs_again(self) -> CirclesShown | None:
        """Return the last proofs sent, if any."""
        return CirclesShown(self._shown[:MAX_PROOFS]) if self._shown else None

    @property
    def proof_count(self) -> int:
        return len(self._shown)

    def shown(self, proofs: CirclesShown) -> None:
        """Keep the peer's proofs, since an epoch's key may arrive later."""
        self._shown_there = frozenset(proofs.proofs)

    def verify(self, circles: Circles) -> bool:
        """Check the peer's proofs, and tell whether its proven circles changed."""
        role, transcript = SERVER if self._meeting.outbound else CLIENT, self._meeting.transcript
        shared = {tag: one for tag, one in circles.items() if one.may_include(self._meeting.author)}
        proven = {
            tag
            for tag, circle in shared.items()
            if tag not in self.proven and membership_proof(circle.key, transcript, role) in self._shown_there
        }
        before, bare_before = self._open, self.bare
        self.proven |= proven
        self.ended = frozenset(tag for tag, one in circles.items() if one.ended)
        self.bare = frozenset(
            tag
            for tag, one in shared.items()
            if bare_key_proof(one.key, transcript, role) in self._shown_there
        )
        self._open = frozenset(
            tag
            for tag, circle in shared.items()
            if circle.open
            and tag in self.proven
            and (tag in before or open_circle_proof(circle.key, transcript, role) in self._shown_there)
        )
        self._owners = {tag: circles[tag].owner for tag in self.proven - self._open if tag in circles}
        if proven or self._open != before:
            self._queries.clear()
        return bool(proven) or self._open != before or self.bare != bare_before

    def lacks_key(self, circles: Circles) -> bool:
        """Tell whether the peer has not proven an epoch of one of its open circles."""
        return any(
            circle.open and tag not in self.proven and circle.may_include(self._meeting.author)
            for tag, circle in circles.items()
        )

    def refuse(self, places: Mapping[Cid, RowName]) -> None:
        """Exclude held records that either side refused from comparisons.

        Raises ChannelError above MAX_REFUSED_RECORDS.
        """
        for cid, name in places.items():
            refused = self._refused.setdefault(name, set())
            before = len(refused)
            refused.add(cid)
            self._refused_count += len(refused) - before
        if self._refused_count > MAX_REFUSED_RECORDS:
            raise ChannelError(CloseCode.OVER_BUDGET, f"more than {MAX_REFUSED_RECORDS} records are refused")
        if places:
            self._queries.clear()

    def refuse_here(self, ids: Sequence[Cid]) -> None:
        """Note records that this side refused."""
        room = max(0, MAX_REFUSED_RECORDS - len(self._refused_here))
        self._refused_here.update(ids[:room])

    def now_held(self, records: Iterable[RecordFacts]) -> bool:
        """Note records stored from any connection, and tell whether this side had refused some.

        The peer omits those from its sums until the connection ends, so this side must too. Raises
        ChannelError above MAX_REFUSED_RECORDS.
        """
        if not self._refused_here:
            return False
        places = {
            record.id: RowName(record.scope, record.author, period_of(record.standing, record.time))
            for record in records
            if record.id in self._refused_here
        }
        self.refuse(places)
        return bool(places)

    def query(self, at: int) -> RowsQuery:
        """Return the rows to compare at an instant, as the same object until they change."""
        if at not in self._queries:
            scopes: dict[AuthorId, tuple[bytes, ...]] = {}
            for tag, owner in self._owners.items():
                scopes[owner] = (*scopes.get(owner, ()), tag)
            shared = common(self.wanted, self.peer, self._pair)
            if len(self._queries) >= MAX_CACHED_INSTANTS:
                self._queries.clear()
            refused = {name: frozenset(ids) for name, ids in self._refused.items()}
            opened = tuple(sorted(self._open))
            self._queries[at] = RowsQuery(at, shared, scopes, refused, self._pair, opened)
        return self._queries[at]

    def author_of(self, hashed: bytes) -> AuthorId | None:
        """Return the wanted author with this hash."""
        return self._authors.get(hashed)

    def is_common(self, author: AuthorId) -> bool:
        """Tell whether both sides want an author."""
        return author in self.wanted and self._pair.hash(author) in self.peer.floors

    def may_see(self, scope: bytes) -> bool:
        return scope == PUBLIC_SCOPE or scope in self.proven

    def may_have(self, record: RecordFacts) -> bool:
        """Tell whether the peer wants a record and may read it."""
        hashed = self._pair.hash(record.author)
        return self.may_see(record.scope) and self.peer.covers(
            hashed, record.time, record.id, standing=record.standing
        )

    def wanted_there(self, records: Iterable[RecordFacts]) -> dict[bytes, list[RecordFacts]]:
        """Group the records that the peer may have by author hash."""
        found: dict[bytes, list[RecordFacts]] = {}
        for record in records:
            if self.may_have(record):
                found.setdefault(self._pair.hash(record.author), []).append(record)
        return found


add_aliases(globals())
