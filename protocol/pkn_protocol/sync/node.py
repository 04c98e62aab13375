"""The sans-I/O state machine for all connections of a node, run by daemon and simulation.

Each input takes the time (ms since 1970) and returns effects for the owner to carry out in order. Inputs for
closed connections are ignored.

`SyncNode` lists its inputs first, then its queries, then the steps that they share.
"""

from collections.abc import Callable, Collection, Sequence

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError
from pkn_protocol.records.ids import AuthorId, Cid, ShortId
from pkn_protocol.sync.common_texts import CommonTexts
from pkn_protocol.sync.deadlines import Deadlines
from pkn_protocol.sync.download import PASSED_OVER_MS
from pkn_protocol.sync.effects import Answer, Effect, LookedUp, LookUpShorts, Send, WakeAt
from pkn_protocol.sync.facts import (
    Circles,
    ConnectionId,
    ConnectionInfo,
    Horizon,
    Progress,
    RecordFacts,
    RowChange,
    Stored,
)
from pkn_protocol.sync.marks import StepState
from pkn_protocol.sync.negotiation import Shared
from pkn_protocol.sync.session import Session
from pkn_protocol.sync.spreading import (
    ArrivalMode,
    CompareDue,
    Eager,
    Give,
    LookUp,
    Say,
    Spread,
    Spreading,
)


class SyncNode:
    """The sync state machine for all connections of a node. `spreading` is its broadcast algorithm."""

    def __init__(self, horizon: Horizon, circles: Circles, *, spreading: Spreading) -> None:
        self._shared = Shared(horizon, circles)
        self._sessions: dict[ConnectionId, Session] = {}
        self._broadcast_strategy = spreading
        self._broadcast_strategy.attach(_Neighbours(self._sessions, self._shared))
        self._wake_at: int | None = None
        # Most inputs concern one connection, so only touched ones are polled.
        self._connections_to_poll: dict[ConnectionId, None] = {}
        self._deadlines = Deadlines()

    def connected(self, conn: ConnectionId, meeting: ConnectionInfo, now: int) -> list[Effect]:
        """Add an authenticated connection."""
        self._sessions[conn] = Session(conn, meeting, self._shared)
        return self._run_on_connection(conn, now, lambda session: session.start(now))

    def disconnected(self, conn: ConnectionId, now: int) -> list[Effect]:
        """Remove a connection. If it was delivering records, compare on all others."""
        session = self._sessions.pop(conn, None)
        self._deadlines.set(conn, None)
        if session is None:
            return self._collect_effects(now)
        was_downloading = session.is_bringing
        session.end()
        if session.has_joined:
            self._apply_broadcast_actions(self._broadcast_strategy.left(conn, now), now)
        if was_downloading:
            # Other connections left these records to this one, or wait for their announcement.
            return self._run_on_all_sessions(now, lambda other: other.compare(now))
        return self._collect_effects(now)

    def received(self, conn: ConnectionId, message: m.Message, now: int) -> list[Effect]:
        """Handle a peer's message that is neither a request nor a reply."""

        def act(session: Session) -> None:
            if isinstance(message, self._broadcast_strategy.messages):
                self._apply_broadcast_actions(self._broadcast_strategy.received(conn, message, now), now)
            else:
                session.receive(message, now)
                self._join_broadcast_if_ready(session, now)
                self._report_pushes(session, now)

        return self._run_on_connection(conn, now, act)

    def requested(self, conn: ConnectionId, number: int, fetch: m.Fetch, now: int) -> list[Effect]:
        """Handle the peer's request for records. The caller chooses `number`, which the replies carry."""
        return self._run_on_connection(conn, now, lambda session: session.requested(number, fetch))

    def answered(self, conn: ConnectionId, number: int, answer: Answer, now: int) -> list[Effect]:
        """Handle the answer to the effect with this number."""
        match answer:
            case Stored():
                # New records count even if the connection that brought them is gone.
                self._announce_stored_batch(conn, number, answer, now)
            case LookedUp(author, requested_ids, stored_ids):
                if self._mark_for_polling(conn) is not None:
                    spreads = self._broadcast_strategy.looked_up(conn, author, requested_ids, stored_ids, now)
                    self._apply_broadcast_actions(spreads, now)
                return self._collect_effects(now)
        return self._run_on_connection(conn, now, lambda session: session.answered(number, answer, now))

    def published(self, records: Sequence[RecordFacts], now: int) -> list[Effect]:
        """Offer the user's newly stored records. Grants are sent separately."""
        if records:
            self._apply_broadcast_actions(
                self._broadcast_strategy.fresh(records, None, ArrivalMode.PUBLISHED, now), now
            )
        return self._collect_effects(now)

    def rows_changed(self, changes: Sequence[RowChange], version: int, last_serial: int = 0) -> None:
        """Note a commit that changed rows, before any other input about it.

        `version` counts these commits. `last_serial` is the highest serial of a record after the commit.
        """
        self._shared.last_serial = max(self._shared.last_serial, last_serial)
        if any(change.name.author == self._shared.horizon.me for change in changes):
            self.own_records_stored(last_serial)
        for session in self._sessions.values():
            session.rows_changed(changes, version)

    def own_records_stored(self, last_serial: int) -> None:
        """Note that the user's records up to a serial are in the store, as when the node starts."""
        self._shared.own_serial = max(self._shared.own_serial, last_serial)
        self._shared.last_serial = max(self._shared.last_serial, last_serial)

    def check(self, conn: ConnectionId, now: int) -> list[Effect]:
        """Compare with a peer, to learn whether it is in step by now."""
        return self._run_on_connection(conn, now, lambda session: session.check(now))

    def horizon_changed(self, horizon: Horizon, now: int) -> list[Effect]:
        """Handle a change of trust, vouches, leads, blocks or floors."""
        self._shared.claims.forget(horizon.less_kept_than(self._shared.horizon))
        # Records below a floor that is now removed were fetched but not kept.
        self._shared.claims.forget(self._shared.horizon.floors.keys() - horizon.floors.keys())
        self._shared.horizon = horizon
        return self._run_on_all_sessions(now, lambda session: session.horizon_changed(now))

    def circles_changed(self, circles: Circles, now: int) -> list[Effect]:
        """Replace the set of circles whose keys are known."""
        self._shared.circles = circles
        return self._run_on_all_sessions(now, lambda session: session.circles_changed(now))

    def grants_due(self, now: int) -> list[Effect]:
        """Send members their grants, after a person became trusted or new grants were written."""
        return self._run_on_all_sessions(now, lambda session: session.grants_due())

    def device_removed(self, authors: Collection[AuthorId], now: int) -> list[Effect]:
        """Compare with all peers after a device of these authors was removed.

        Refused records, and records that a thief of the device retracted, may be valid now.
        """
        self._shared.claims.forget(authors)
        return self._run_on_all_sessions(now, lambda session: session.compare(now, wait=PASSED_OVER_MS))

    def past_returned(self, now: int) -> list[Effect]:
        """React to records that have left the past, as those of a restored item do."""
        return self._run_on_all_sessions(now, Session.end_if_past_was_refused)

    def dropped(self, conn: ConnectionId, now: int) -> list[Effect]:
        """Schedule a comparison, since the caller skipped a droppable message."""
        return self._run_on_connection(conn, now, lambda session: session.compare(now, wait=PASSED_OVER_MS))

    def timer(self, now: int) -> list[Effect]:
        """Handle the deadlines that are due. Call it at the time of the last `WakeAt`."""
        self._wake_at = None
        for conn in self._deadlines.take_due(now):
            session = self._mark_for_polling(conn)
            if session is not None:
                session.timer(now)
        broadcast_deadline = self._broadcast_strategy.deadline()
        if broadcast_deadline is not None and broadcast_deadline <= now:
            self._apply_broadcast_actions(self._broadcast_strategy.timer(now), now)
        return self._collect_effects(now)

    def is_full(self, conn: ConnectionId) -> bool:
        """Tell whether reading from the peer should pause."""
        session = _get_open_session(self._sessions, conn)
        return session is not None and session.is_full

    def may_see(self, conn: ConnectionId, scope: bytes) -> bool:
        """Tell whether the peer may have records and blocks of a scope."""
        session = _get_open_session(self._sessions, conn)
        return session is not None and session.may_see(scope)

    def brings(self, conn: ConnectionId, author: AuthorId) -> bool:
        """Tell whether an author's records are exchanged with the peer."""
        session = _get_open_session(self._sessions, conn)
        return session is not None and session.brings(author)

    def peer_may_want_others(self, conn: ConnectionId) -> bool:
        """Tell whether the peer may want authors whom this side does not."""
        session = _get_open_session(self._sessions, conn)
        return session is None or session.peer_may_want_others

    def is_catching_up(self, conn: ConnectionId) -> bool:
        """Tell whether records of the peer may still be missing."""
        session = _get_open_session(self._sessions, conn)
        return session is not None and session.is_catching_up

    def step_state(self, conn: ConnectionId) -> StepState:
        session = self._sessions.get(conn)
        return StepState() if session is None else session.step_state

    def common_texts(self, conn: ConnectionId, number: int | None = None) -> CommonTexts | None:
        session = self._sessions.get(conn)
        return None if session is None else session.common_texts(number)

    def progress(self, conn: ConnectionId | None = None) -> Progress:
        """Return the fetch progress of one connection, or of all."""
        sessions = self._sessions.values() if conn is None else [self._sessions[conn]]
        return sum((session.progress for session in sessions), Progress())

    def counts(self, conn: ConnectionId) -> tuple[int, int]:
        """Return the numbers of records received and sent."""
        return self._sessions[conn].counts

    def _mark_for_polling(self, conn: ConnectionId) -> Session | None:
        """Return an open session, and mark it to be polled for effects and deadlines."""
        self._connections_to_poll[conn] = None
        return _get_open_session(self._sessions, conn)

    def _run_on_connection(
        self, conn: ConnectionId, now: int, act: Callable[[Session], None]
    ) -> list[Effect]:
        """Act on a connection's session if it is open, and return the effects."""
        session = self._mark_for_polling(conn)
        if session is not None:
            self._run_or_fail_session(session, act)
        return self._collect_effects(now)

    def _run_or_fail_session(self, session: Session, act: Callable[[Session], None]) -> None:
        """Act on a session, and close it on a fault of the peer."""
        self._connections_to_poll[session.conn] = None
        try:
            act(session)
        except ChannelError as error:
            session.fail(error)

    def _run_on_all_sessions(self, now: int, act: Callable[[Session], None]) -> list[Effect]:
        """Act on each open session, and return the effects."""
        for session in self._sessions.values():
            if not session.closed:
                self._run_or_fail_session(session, act)
        return self._collect_effects(now)

    def _join_broadcast_if_ready(self, session: Session, now: int) -> None:
        """Add a connection to the broadcast, once both sides have sent their wants."""
        if session.ready and not session.has_joined and not session.closed:
            session.has_joined = True
            self._apply_broadcast_actions(
                self._broadcast_strategy.joined(session.conn, session.meeting, now), now
            )

    def _report_pushes(self, session: Session, now: int) -> None:
        """Tell the broadcast of the pushes that a session has received."""
        pushes = session.new_pushes
        session.new_pushes = []
        for author, push in pushes:
            spreads = self._broadcast_strategy.pushed(session.conn, author, push.blocks, push.hops, now)
            self._apply_broadcast_actions(spreads, now)

    def _announce_stored_batch(self, conn: ConnectionId, number: int, outcome: Stored, now: int) -> None:
        """Report a stored batch to the broadcast and to all sessions."""
        session = self._sessions.get(conn)
        arrival_mode = ArrivalMode.FETCHED if session is None else session.how(number)
        self._shared.claims.came(((record.author, record.id) for record in outcome.added), now)
        relayed = [record for record in outcome.added if self._is_relayed(record)]
        if relayed:
            self._apply_broadcast_actions(
                self._broadcast_strategy.fresh(relayed, conn, arrival_mode, now), now
            )
        if arrival_mode is ArrivalMode.PUSHED:
            unrelayed_ids = _list_unrelayed_ids(outcome, relayed)
            self._apply_broadcast_actions(self._broadcast_strategy.settled(unrelayed_ids, conn, now), now)
        for other_session in self._sessions.values():
            self._run_or_fail_session(other_session, lambda session: session.now_held(outcome.added))

    def _is_relayed(self, record: RecordFacts) -> bool:
        """Tell whether a received record is passed on. Those of strangers are not."""
        horizon = self._shared.horizon
        if record.author in horizon.distances:
            return True
        circle = self._shared.circles.get(record.scope)
        if circle is not None and circle.open:
            return True
        # A lead's records go to the other partners who named that lead.
        return horizon.is_lead_record(record)

    def _apply_broadcast_actions(self, spreads: Sequence[Spread], now: int) -> None:
        """Pass the broadcast's decisions to the sessions that carry them out."""
        for spread in spreads:
            session = self._mark_for_polling(spread.conn)
            if session is None:
                continue
            match spread:
                case Eager(records=records, hops=hops):
                    session.push(records, hops)
                case Give(author=author, shorts=shorts, hops=hops):
                    session.push_stored(author, shorts, hops)
                case LookUp(author=author, shorts=shorts):
                    session.outbox.put(LookUpShorts(spread.conn, session.outbox.number(), author, shorts))
                case Say(message=message):
                    session.outbox.put(Send(spread.conn, message))
                case CompareDue():
                    session.compare(now)

    def _collect_effects(self, now: int) -> list[Effect]:
        """Take the effects of the marked sessions, and add a `WakeAt` if the timer must fire earlier."""
        effects: list[Effect] = []
        for conn in self._connections_to_poll:
            session = self._sessions.get(conn)
            if session is None:
                continue
            effects += session.outbox.take()
            deadline = None if session.closed else session.deadline()
            self._deadlines.set(conn, deadline)
        self._connections_to_poll.clear()
        wake_at = self._next_deadline(now)
        if wake_at is None:
            return effects
        if self._wake_at is None or wake_at < self._wake_at:
            self._wake_at = wake_at
            effects.append(WakeAt(wake_at))
        return effects

    def _next_deadline(self, now: int) -> int | None:
        """Return the earliest deadline of the sessions and the broadcast, or `now` if it has passed."""
        deadlines = (self._deadlines.soonest(), self._broadcast_strategy.deadline())
        return min((max(deadline, now) for deadline in deadlines if deadline is not None), default=None)


class _Neighbours:
    """The broadcast's view of the connections."""

    def __init__(self, sessions: dict[ConnectionId, Session], shared: Shared) -> None:
        self._sessions = sessions
        self._shared = shared

    def may_have(self, conn: ConnectionId, record: RecordFacts) -> bool:
        """Tell whether a record may be sent or announced to the peer."""
        session = _get_open_session(self._sessions, conn)
        if session is None or not session.may_have(record):
            return False
        # Another peer that wants a lead's records must not learn that a partner has named that lead.
        return session.brings(record.author) or not self._shared.horizon.is_lead_record(record)

    def brings(self, conn: ConnectionId, author: AuthorId) -> bool:
        """Tell whether an author's records are exchanged with the peer."""
        session = _get_open_session(self._sessions, conn)
        return session is not None and session.brings(author)

    def is_coming(self, author: AuthorId, short: ShortId, now: int) -> bool:
        """Tell whether a record is already expected from some connection."""
        return self._shared.claims.is_claimed((author, short), now)

    def asked(self, author: AuthorId, shorts: Sequence[ShortId], now: int) -> None:
        """Note that the broadcast has requested these records."""
        self._shared.claims.asked(author, shorts, now)

    def hash_of(self, conn: ConnectionId, author: AuthorId) -> bytes:
        """Return the hash that stands for an author on a connection."""
        return self._sessions[conn].meeting.pair.hash(author)

    def author_of(self, conn: ConnectionId, hashed: bytes) -> AuthorId | None:
        """Return the author for whom a hash stands on a connection, if known."""
        session = _get_open_session(self._sessions, conn)
        if session is None:
            return None
        return session.author_of(hashed)


def _get_open_session(sessions: dict[ConnectionId, Session], conn: ConnectionId) -> Session | None:
    session = sessions.get(conn)
    if session is None or session.closed:
        return None
    return session


def _list_unrelayed_ids(outcome: Stored, relayed: Sequence[RecordFacts]) -> list[Cid]:
    """List the records of a batch that go no further: new but not relayed, already known, or refused."""
    relayed_ids = {record.id for record in relayed}
    ids = [record.id for record in outcome.added if record.id not in relayed_ids]
    ids.extend(outcome.known)
    for refused_ids in outcome.refused.values():
        ids.extend(refused_ids)
    return ids
