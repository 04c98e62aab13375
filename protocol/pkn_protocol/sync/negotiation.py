"""The exchange that settles what two devices sync, with retransmission of lost messages.

The devices send each other their wanted authors ("wants"), lists of friends ("leads") and proofs of circle
keys.
"""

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
"""Minimum time between two retransmissions of the complete list of wanted authors."""
PROVE_EVERY_MS = 300_000
"""Interval at which the proofs of circle keys are sent again.

A lost proof would otherwise silently exclude a circle from sync.
"""
PROOFS_AN_INTERVAL = 8
"""The number of proofs for which the interval between resends grows by one `PROVE_EVERY_MS`.

An old circle has many epochs, each with its own proof. The longer interval keeps them from adding to the
traffic of an idle connection.
"""
WANT_PATIENCE_MS = 30_000
"""Timeout for the peer's first list of wanted authors, without which no comparison can start."""


@dataclass(slots=True)
class Shared:
    """The state that all connections of a node share: trust horizon, circles and fetch claims."""

    horizon: Horizon
    circles: Circles
    claims: Claims = field(default_factory=Claims)
    _near: tuple[Horizon, Wanted] | None = None
    """The cached result of `wanted_from` for peers within the horizon, and the horizon it is for."""
    own_serial: int = 0
    """The serial of the user's newest record whose change of rows was reported."""
    last_serial: int = 0
    """The same for the records of any author."""

    def wanted_from(self, author: AuthorId) -> Wanted:
        """Return the authors whose records are wanted from a peer, each with their floor.

        One cached mapping serves all peers within the horizon that share no open circle with the user, and
        have sent no list of friends.
        """
        horizon = self.horizon
        in_circle = any(circle.open and circle.may_include(author) for circle in self.circles.values())
        is_near = author in horizon.distances and author not in horizon.blocked
        if in_circle or not is_near or author in horizon.partners.lead_lists:
            return wanted_from(horizon, author, self.circles)
        if self._near is None or self._near[0] is not horizon:
            self._near = horizon, wanted_from(horizon, author)
        return self._near[1]

    def knows_other_people(self, author: AuthorId, wanted: Wanted) -> bool:
        """Tell whether the user has friends or colleagues who are not in `wanted`.

        The answer is for the peer `author`, and is always False if that peer is a stranger.
        """
        horizon = self.horizon
        teams = [circle for circle in self.circles.values() if circle.open]
        people = {team.owner for team in teams}.union(*{team.members or frozenset() for team in teams})
        if author not in horizon.distances:
            if author not in people:
                return False
            people.update(horizon.distances)
        return any(person not in wanted for person in people - horizon.blocked - horizon.paused)


class Negotiation:
    """The exchange of wanted authors and circle proofs on one connection.

    Each change of the agreement triggers a comparison.
    """

    def __init__(
        self,
        meeting: ConnectionInfo,
        shared: Shared,
        agreement: Agreement,
        comparisons: Comparisons,
        out: Outbox,
    ) -> None:
        self._peer_author = meeting.author
        self._shared = shared
        self._agreement = agreement
        self._comparisons = comparisons
        self._outbox = out
        self._want_deadline = 0
        self._resend_want_at = 0
        self._resend_proofs_at: int | None = None
        self._sent_leads: tuple[AuthorId, ...] = ()

    def start(self, now: int) -> None:
        """Send this side's proofs of circle keys and its list of wanted authors."""
        self._want_deadline = now + WANT_PATIENCE_MS
        self._send_proofs(now)
        self._send_wants()

    def heard_want(self, want: Want, now: int) -> None:
        """Handle a message that lists the authors whom the peer wants.

        If the message changes an earlier list, schedule a comparison.
        """
        self._want_deadline = now + WANT_PATIENCE_MS
        if self._agreement.hear(want):
            self._comparisons.wants_changed()
            if self._agreement.peer_want.number > 1:
                self._comparisons.set_due()

    def heard_circles(self, proofs: CirclesShown) -> bool:
        """Handle the peer's proofs of circle keys, and tell whether the set of proven keys has changed."""
        self._agreement.shown(proofs)
        return self._verify_proofs()

    def horizon_changed(self) -> None:
        wanted_before = self._agreement.wanted
        teams_only_before = self._agreement.teams_only
        self._send_wants()
        wanted = self._agreement.wanted
        has_lost_floor = any(
            wanted.get(author, floor) is None for author, floor in wanted_before.items() if floor
        )
        if wanted.keys() - wanted_before or teams_only_before - self._agreement.teams_only or has_lost_floor:
            self._comparisons.set_due()

    def circles_changed(self, now: int) -> None:
        self._send_proofs(now)
        self._verify_proofs()
        # Members of a circle want each other's records.
        self.horizon_changed()

    def work(self, now: int) -> None:
        """Send the wanted authors and the proofs of circle keys again, if they may have been lost."""
        if self._comparisons.want_was_lost and now >= self._resend_want_at:
            self._comparisons.want_was_lost = False
            self._resend_want_at = now + TELL_AGAIN_MS
            for message in self._agreement.tell_again():
                self._outbox.send(message)
            self._comparisons.wants_changed()
        # A time this far ahead means that the clock was set back.
        if (
            self._resend_proofs_at is not None
            and not now < self._resend_proofs_at <= now + self._proof_interval()
        ):
            self._resend_proofs_at = now + self._proof_interval()
            self._send_proofs(now, resend=True)

    def timer(self, now: int) -> None:
        if not self._agreement.ready and now >= self._want_deadline:
            self._outbox.close(CloseCode.GOING_AWAY, "nothing was said of what is wanted")

    def deadline(self) -> int | None:
        want_deadline = None if self._agreement.ready else self._want_deadline
        resend_at = self._resend_want_at if self._comparisons.want_was_lost else None
        return min(
            (time for time in (want_deadline, resend_at, self._resend_proofs_at) if time is not None),
            default=None,
        )

    def _send_wants(self) -> None:
        # The leads go first: a first want without them means that there are none.
        leads = self._shared.horizon.partners.friends_named_to(self._peer_author)
        if leads != self._sent_leads:
            self._sent_leads = leads
            self._outbox.send(Leads(leads))
        wanted_authors = self._shared.wanted_from(self._peer_author)
        messages = self._agreement.tell(
            wanted_authors,
            knows_others=self._shared.knows_other_people(self._peer_author, wanted_authors),
            blocked=self._shared.horizon.blocked,
        )
        if messages:
            self._comparisons.wants_changed()
        for message in messages:
            self._outbox.send(message)

    def _send_proofs(self, now: int, *, resend: bool = False) -> None:
        proofs = self._agreement.proofs(self._shared.circles)
        if proofs is None and resend:
            proofs = self._agreement.proofs_again()
        if proofs is not None:
            self._resend_proofs_at = now + self._proof_interval()
            self._outbox.send(proofs)

    def _proof_interval(self) -> int:
        return PROVE_EVERY_MS * max(1, self._agreement.proof_count // PROOFS_AN_INTERVAL)

    def _verify_proofs(self) -> bool:
        is_new = self._agreement.verify(self._shared.circles)
        if is_new:
            self._comparisons.wants_changed()
            self._comparisons.set_due()
        return is_new
