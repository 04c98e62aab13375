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
"""Instants whose row queries are cached: the local one, and a peer's whose clock is in another hour."""
MAX_REFUSED_RECORDS = 4096
"""Limit of stored records that one peer may refuse. A peer should use floors, which cost one entry."""


def wanted_from(horizon: Horizon, author: AuthorId, circles: Circles | None = None) -> Wanted:
    """Return the authors whose records this side wants from the peer `author`, each with its floor.

    These are always the user and the peer. A peer within the horizon adds everyone within it. A member of an
    open circle adds all its present and former members. A partner adds the leads that either side has named.
    Blocked and paused authors are left out.
    """
    partners = horizon.partners
    authors = {horizon.me, author, *partners.lead_lists.get(author, ()), *partners.friends_named_to(author)}
    if author in horizon.distances:
        authors |= horizon.distances.keys()
    shared_circles = (
        circle for circle in (circles or {}).values() if circle.open and circle.may_include(author)
    )
    # All epochs of a circle have the same people.
    for owner, members, former in {
        (circle.owner, circle.members, circle.former) for circle in shared_circles
    }:
        authors.update((owner,), members or (), former)
    return {
        wanted_author: horizon.floors.get(wanted_author)
        for wanted_author in authors - horizon.blocked - horizon.paused
    }


class Agreement:
    """The state that decides which records the two sides of one connection exchange.

    It has each side's want (the authors it subscribes to), the proofs of circle keys, and the refused
    records. Together they define the rows to compare.
    """

    def __init__(self, meeting: ConnectionInfo) -> None:
        self._connection = meeting
        self._pair_key = meeting.pair
        self.wanted: Wanted = {}
        self.want_number = 0
        self.peer_want = PeerWant()
        self._knows_others = self._peer_knows_others = False
        self.proven_scopes: frozenset[bytes] = frozenset()
        self.bare_scopes: frozenset[bytes] = frozenset()
        """The scopes whose keys the peer has proven to have, without knowing who is in their epochs."""
        self.ended_scopes: frozenset[bytes] = frozenset()
        self._sent_proofs: tuple[bytes, ...] = ()
        self._peer_proofs: frozenset[bytes] = frozenset()
        self._owners_by_scope: Mapping[bytes, AuthorId] = {}
        self._open_scopes: frozenset[bytes] = frozenset()
        self._refused: dict[RowName, set[Cid]] = {}
        self._refused_count = 0
        self._refused_locally: set[Cid] = set()
        self._authors_by_hash: dict[bytes, AuthorId] = {}
        self._queries: dict[int, RowsQuery] = {}

    @property
    def ready(self) -> bool:
        """Whether both sides have sent their wants."""
        return self.want_number > 0 and self.peer_want.number > 0 and not self.peer_want.partial

    @property
    def peer_may_want_others(self) -> bool:
        """Whether the peer may want or know authors whom this side does not want."""
        return (
            not self.ready
            or self._peer_knows_others
            or not self.peer_want.floors.keys() <= self._authors_by_hash.keys()
        )

    def tell(self, wanted: Wanted, *, knows_others: bool = False) -> list[Want]:
        """Set this side's wanted authors, and return the messages that tell the peer of any change."""
        if self.want_number and wanted == self.wanted and knows_others == self._knows_others:
            return []
        previous = self.wanted
        self.wanted = wanted
        self._knows_others = knows_others
        self._authors_by_hash = {self._pair_key.hash(author): author for author in wanted}
        self._queries.clear()
        self.want_number += 1
        if self.want_number > 1:
            change = want_changes(self.want_number - 1, previous, wanted, self._pair_key)
            if change is not None:
                return self._with_knows_others([change])
        return self._with_knows_others(whole_want(self.want_number, wanted, self._pair_key))

    def tell_again(self) -> list[Want]:
        """Return messages with the complete want, for a peer that seems to have missed it."""
        self.want_number += 1
        self._queries.clear()
        return self._with_knows_others(whole_want(self.want_number, self.wanted, self._pair_key))

    def _with_knows_others(self, messages: Iterable[Want]) -> list[Want]:
        return [replace(message, knows_others=self._knows_others) for message in messages]

    def hear(self, message: Want) -> bool:
        """Apply the peer's want message, and tell whether its want is complete. Raises ChannelError."""
        self.peer_want = changed_by(self.peer_want, message)
        self._peer_knows_others = message.knows_others
        self._queries.clear()
        return not self.peer_want.partial

    def proofs(self, circles: Circles) -> CirclesShown | None:
        """Return proofs of the known circle keys, or None if they were already sent."""
        role = CLIENT if self._connection.outbound else SERVER
        # Sort by bytes, so that the order reveals nothing. Omit circles without the peer, since an extra
        # proof would reveal that the user began writing to another person.
        transcript = self._connection.transcript
        shared_circles = [
            circle for circle in circles.values() if circle.may_include(self._connection.author)
        ]
        unsorted_proofs = [membership_proof(circle.key, transcript, role) for circle in shared_circles]
        unsorted_proofs += [
            open_circle_proof(circle.key, transcript, role) for circle in shared_circles if circle.open
        ]
        unsorted_proofs += [
            bare_key_proof(circle.key, transcript, role) for circle in shared_circles if circle.has_bare_key
        ]
        proofs = tuple(sorted(unsorted_proofs))
        if not proofs or proofs == self._sent_proofs:
            return None
        self._sent_proofs = proofs
        return self.proofs_again()

    def proofs_again(self) -> CirclesShown | None:
        """Return the last proofs sent, if any."""
        return CirclesShown(self._sent_proofs[:MAX_PROOFS]) if self._sent_proofs else None

    @property
    def proof_count(self) -> int:
        return len(self._sent_proofs)

    def shown(self, proofs: CirclesShown) -> None:
        """Remember the peer's proofs for `verify`, since an epoch's key may arrive later."""
        self._peer_proofs = frozenset(proofs.proofs)

    def verify(self, circles: Circles) -> bool:
        """Check the peer's proofs, and tell whether its proven circles changed."""
        role = SERVER if self._connection.outbound else CLIENT
        transcript = self._connection.transcript
        shared_circles = {
            tag: circle for tag, circle in circles.items() if circle.may_include(self._connection.author)
        }
        newly_proven = {
            tag
            for tag, circle in shared_circles.items()
            if tag not in self.proven_scopes
            and membership_proof(circle.key, transcript, role) in self._peer_proofs
        }
        open_before = self._open_scopes
        bare_before = self.bare_scopes
        self.proven_scopes |= newly_proven
        self.ended_scopes = frozenset(tag for tag, circle in circles.items() if circle.ended)
        self.bare_scopes = frozenset(
            tag
            for tag, circle in shared_circles.items()
            if bare_key_proof(circle.key, transcript, role) in self._peer_proofs
        )
        self._open_scopes = frozenset(
            tag
            for tag, circle in shared_circles.items()
            if circle.open
            and tag in self.proven_scopes
            and (tag in open_before or open_circle_proof(circle.key, transcript, role) in self._peer_proofs)
        )
        self._owners_by_scope = {
            tag: circles[tag].owner for tag in self.proven_scopes - self._open_scopes if tag in circles
        }
        if newly_proven or self._open_scopes != open_before:
            self._queries.clear()
        return bool(newly_proven) or self._open_scopes != open_before or self.bare_scopes != bare_before

    def lacks_key(self, circles: Circles) -> bool:
        """Tell whether the peer has not proven an epoch of one of its open circles."""
        return any(
            circle.open and tag not in self.proven_scopes and circle.may_include(self._connection.author)
            for tag, circle in circles.items()
        )

    def refuse(self, places: Mapping[Cid, RowName]) -> None:
        """Exclude stored records that either side refused from comparisons.

        `places` maps each record's id to its row. Raises ChannelError above `MAX_REFUSED_RECORDS`.
        """
        for cid, row in places.items():
            refused = self._refused.setdefault(row, set())
            count_before = len(refused)
            refused.add(cid)
            self._refused_count += len(refused) - count_before
        if self._refused_count > MAX_REFUSED_RECORDS:
            raise ChannelError(CloseCode.OVER_BUDGET, f"more than {MAX_REFUSED_RECORDS} records are refused")
        if places:
            self._queries.clear()

    def refuse_here(self, ids: Sequence[Cid]) -> None:
        """Note records that this side refused."""
        room = max(0, MAX_REFUSED_RECORDS - len(self._refused_locally))
        self._refused_locally.update(ids[:room])

    def now_held(self, records: Iterable[RecordFacts]) -> bool:
        """Handle records stored from any connection, and tell whether this side had refused any.

        The peer omits refused records from its sums until the connection ends, so this side must too. Raises
        ChannelError above `MAX_REFUSED_RECORDS`.
        """
        if not self._refused_locally:
            return False
        rows = {
            record.id: RowName(record.scope, record.author, period_of(record.standing, record.time))
            for record in records
            if record.id in self._refused_locally
        }
        self.refuse(rows)
        return bool(rows)

    def query(self, at: int) -> RowsQuery:
        """Return the query for the rows to compare at an instant. It is cached until the rows change."""
        if at not in self._queries:
            scopes: dict[AuthorId, tuple[bytes, ...]] = {}
            for tag, owner in self._owners_by_scope.items():
                scopes[owner] = (*scopes.get(owner, ()), tag)
            common_authors = common(self.wanted, self.peer_want, self._pair_key)
            if len(self._queries) >= MAX_CACHED_INSTANTS:
                self._queries.clear()
            refused = {name: frozenset(ids) for name, ids in self._refused.items()}
            open_scopes = tuple(sorted(self._open_scopes))
            self._queries[at] = RowsQuery(at, common_authors, scopes, refused, self._pair_key, open_scopes)
        return self._queries[at]

    def author_of(self, hashed: bytes) -> AuthorId | None:
        """Return the wanted author with this hash."""
        return self._authors_by_hash.get(hashed)

    def is_common(self, author: AuthorId) -> bool:
        """Tell whether both sides want an author."""
        return author in self.wanted and self._pair_key.hash(author) in self.peer_want.floors

    def may_see(self, scope: bytes) -> bool:
        return scope == PUBLIC_SCOPE or scope in self.proven_scopes

    def may_have(self, record: RecordFacts) -> bool:
        """Tell whether the peer wants a record and may read it."""
        hashed = self._pair_key.hash(record.author)
        return self.may_see(record.scope) and self.peer_want.covers(
            hashed, record.time, record.id, standing=record.standing
        )

    def wanted_there(self, records: Iterable[RecordFacts]) -> dict[bytes, list[RecordFacts]]:
        """Return the records that the peer wants and may read, grouped by the hash of their author."""
        records_by_author: dict[bytes, list[RecordFacts]] = {}
        for record in records:
            if self.may_have(record):
                records_by_author.setdefault(self._pair_key.hash(record.author), []).append(record)
        return records_by_author


add_aliases(globals())
