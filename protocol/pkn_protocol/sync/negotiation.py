"""Exchange of wants, leads and circle proofs, with retransmission."""

from __future__ import annotations

from dataclasses import field

from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.channel.messages import Circles as CirclesShown
from pkn_protocol.channel.messages import Leads, Want
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.sync.agreement import Agreement, wanted_from
from pkn_protocol.sync.comparisons import Comparisons
from pkn_protocol.sync.facts import Circles, ConnectionInfo, Horizon
from pkn_protocol.sync.fetch_queue import Claims
from pkn_protocol.sync.outbox import Outbox
from pkn_protocol.sync.wants import Wanted
from pkn_protocol.values import dataclass

TELL_AGAIN_MS = 10_000
"""Least time between retransmissions of the whole want."""
PROVE_EVERY_MS = 300_000
"""Proofs are resent this often, since a lost one would silently exclude a circle from sync."""
PROOFS_AN_INTERVAL = 8
"""More proofs are resent less often, so that the epochs of an old circle add no idle traffic."""
WANT_PATIENCE_MS = 30_000
"""Timeout for the peer's first want, which every comparison needs."""


@dataclass(slots=True)
class Shared:
    """People, circles and claims, which all connections of a node have in common."""

    horizon: Horizon
    circles: Circles
    claims: Claims = field(default_factory=Claims)
    _near: tuple[Horizon, Wanted] | None = None

    def wanted_from(self, author: AuthorId) -> Wanted:
        """Return the authors wanted from a peer. Near peers without circles or leads share one mapping."""
        horizon = self.horizon
        in_circle = any(one.open and one.may_include(author) for one in self.circles.values())
        is_near = author in horizon.distances and author not in horizon.blocked
        if in_circle or not is_near or author in horizon.partners.lists:
            return wanted_from(horizon, author, self.circles)
        if self._near is None or self._near[0] is not horizon:
            self._near = horizon, wanted_from(horizon, author)
        return self._near[1]

    def knows_others(self, author: AuthorId, wanted: Wanted) -> bool:
        """Tell whether a want leaves out friends or colleagues of the user. A stranger is not told."""
        horizon, teams = self.horizon, [circle for circle in self.circles.values() if circle.open]
        people = {team.owner for team in teams}.union(*{team.members or frozenset() for team in teams})
        if author not in horizon.distances:
            if author not in people:
                return False
            people.update(horizon.distances)
        return any(person not in wanted for person in people - horizon.blocked - horizon.paused)


class Negotiation:
    """One connection's negotiation. Each change of the agreement triggers a comparison."""

    def __init__(
        self,
        meeting: ConnectionInfo,
        shared: Shared,
        agreement: Agreement,
        comparisons: Comparisons,
        out: Outbox,
    ) -> None:
        self._author = meeting.author
        self._shared = shared
        self._agreement = agreement
        self._comparisons = comparisons
        self._out = out
        self._want_until = 0
        self._tell_again_at = 0
        self._prove_at: int | None = None
        self._named: tuple[AuthorId, ...] = ()

    def start(self, now: int) -> None:
        """Send this side's proofs and want."""
        self._want_until = now + WANT_PATIENCE_MS
        self._prove(now)
        self._tell_wants()

    def heard_want(self, want: Want, now: int) -> None:
        self._want_until = now + WANT_PATIENCE_MS
        if self._agreement.hear(want):
            self._comparisons.wants_changed()
            if self._agreement.peer.number > 1:
                self._comparisons.set_due()

    def heard_circles(self, proofs: CirclesShown) -> bool:
        """Take the peer's proofs, and tell whether they prove a new circle."""
        self._agreement.shown(proofs)
        return self._verify()

    def horizon_changed(self) -> None:
        before = self._agreement.wanted
        self._tell_wants()
        wanted = self._agreement.wanted
        if wanted.keys() - before or any(
            wanted.get(one, floor) is None for one, floor in before.items() if floor
        ):
            self._comparisons.set_due()

    def circles_changed(self, now: int) -> None:
        self._prove(now)
        self._verify()
        # Members of a circle want each other's records.
        self.horizon_changed()

    def work(self, now: int) -> None:
        """Resend wants and proofs that may be lost."""
        if self._comparisons.want_was_lost and now >= self._tell_again_at:
            self._comparisons.want_was_lost = False
            self._tell_again_at = now + TELL_AGAIN_MS
            for message in self._agreement.tell_again():
                self._out.send(message)
            self._comparisons.wants_changed()
        # A time this far ahead means that the clock was set back.
        if self._prove_at is not None and not now < self._prove_at <= now + self._prove_every():
            self._prove_at = now + self._prove_every()
            self._prove(now, again=True)

    def timer(self, now: int) -> None:
        if not self._agreement.ready and now >= self._want_until:
            self._out.close(CloseCode.GOING_AWAY, "nothing was said of what is wanted")

    def deadline(self) -> int | None:
        want = None if self._agreement.ready else self._want_until
        again = self._tell_again_at if self._comparisons.want_was_lost else None
        return min((time for time in (want, again, self._prove_at) if time is not None), default=None)

    def _tell_wants(self) -> None:
        # The leads go first: a first want without them means that there are none.
        named = self._shared.horizon.partners.named_to(self._author)
        if named != self._named:
            self._named = named
            self._out.send(Leads(named))
        wanted = self._shared.wanted_from(self._author)
        messages = self._agreement.tell(wanted, knows_others=self._shared.knows_others(self._author, wanted))
        if messages:
            self._comparisons.wants_changed()
        for message in messages:
            self._out.send(message)

    def _prove(self, now: int, *, again: bool = False) -> None:
        proofs = self._agreement.proofs(self._shared.circles)
        if proofs is None and again:
            proofs = self._agreement.proofs_again()
        if proofs is not None:
            self._prove_at = now + self._prove_every()
            self._out.send(proofs)

    def _prove_every(self) -> int:
        return PROVE_EVERY_MS * max(1, self._agreement.proof_count // PROOFS_AN_INTERVAL)

    def _verify(self) -> bool:
        is_new = self._agreement.verify(self._shared.circles)
        if is_new:
            self._comparisons.wants_changed()
            self._comparisons.set_due()
        return is_new
