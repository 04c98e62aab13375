"""The guest's side of joining: retrying accepted invitations until the inviter answers."""

import asyncio
import contextlib
import sqlite3
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import field, replace
from functools import partial
from typing import Protocol
from weakref import WeakSet

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.handshake import PeerAuthenticated
from pkn_protocol.control.invitations import Unreached
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.invitations.invitation import (
    MAX_ADDRESSES,
    MINUTE_MS,
    REMEMBERED_MS,
    Address,
    Invitation,
    Kind,
)
from pkn_protocol.invitations.links import link_proof
from pkn_protocol.invitations.proof import proof_of
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.team import AnyCircle
from pkn_protocol.values import dataclass, value_class
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.network import Network
from pknd.network.invitations.admission import MarkUsed, trust_by_invitation
from pknd.network.invitations.circles import (
    NO_TEAM_OF_TWO,
    NeedsConsent,
    NoTeamOfTwo,
    enter_circle,
    join_if_listed,
    read_referred_admins,
    was_member,
)
from pknd.network.invitations.introducers import Introducers
from pknd.network.invitations.reaching import (
    ENDED_EARLY,
    InviterNotReached,
    connected_inviters,
    dial_inviter,
    is_at_invitation_address,
    passes_of,
)
from pknd.network.peers.dial_outcome import DIAL_ADVICE
from pknd.network.peers.discoverability import Discoverability
from pknd.network.peers.discovery_timer import DiscoveryTimer
from pknd.network.peers.mdns import LocalDiscovery
from pknd.network.peers.service import PeerDirectory, join_address
from pknd.network.sync.changes import ChangeExchange
from pknd.social.people.service import People
from pknd.social.trust.audiences import full_circle_name
from pknd.storage.environment import Environment
from pknd.storage.store.settings import PRIVATE_FIRST
from pknd.storage.store.social.invitations import (
    SavedInvitation,
    mark_awaiting_admin,
    mark_invitation_ended,
    mark_joined,
    mark_secret_sent,
    remove_invitation,
    saved_invitations,
)
from pknd.storage.store.social.mailboxes import saved_mailboxes

ANSWER_TIMEOUT_SECONDS = 20.0
_KNOCK_WAIT_SECONDS = 3.0
FIRST_BACKOFF_SECONDS = 2.0
MAX_BACKOFF_SECONDS = 300.0
_MAX_WAITING_BACKOFF_SECONDS = 60.0
"""The longest pause of a guest who waits for an admin, whose computer may be unable to call her."""
CLOCK_TOLERANCE_MS = 10 * MINUTE_MS
"""How long an invitation is still tried after it has expired according to this machine's clock.

This clock may be wrong, and the inviter's clock decides whether the invitation is valid.
"""
EXPIRED_MESSAGE = "this invitation has expired"
_UNDECIDED = (m.JoinState.NOT_NOW, m.JoinState.WAITING)
_REFUSAL_MESSAGES: Mapping[m.JoinState, str] = {
    m.JoinState.UNKNOWN: "the inviter has removed this invitation",
    m.JoinState.EXPIRED: EXPIRED_MESSAGE,
    m.JoinState.USED: "somebody else has used this invitation",
    m.JoinState.SUSPENDED: "this link no longer works: a member was removed or left, or a backup restored",
    m.JoinState.FULL: Notice("the team of this link is full", code=NoticeCode.TEAM_FULL),
}


@value_class
class Inviter:
    """An inviter who has admitted the user."""

    peer: PeerAuthenticated
    name: str
    """The name that the inviter claims to have."""
    petname: str | None
    """The nickname that the user chose for the inviter, if any."""
    data: bytes
    """The part of the reply that depends on the kind of invitation."""


class Acceptance(Protocol):
    """The guest's steps that depend on the kind of invitation."""

    async def request_data(self, peer: PeerAuthenticated) -> bytes:
        """Return the data that the join request must carry besides the proof of the invitation's secret."""
        ...

    async def accept(self, inviter: Inviter, record_join: MarkUsed) -> None:
        """Make the local changes that follow from being admitted, such as trusting the inviter.

        Call `record_join` in the same transaction. It marks the invitation as joined, which ends the retries.
        """
        ...


@value_class
class PersonAcceptance:
    """Acceptance of another person's invitation: the user trusts them from then on."""

    people: People

    async def request_data(self, peer: PeerAuthenticated) -> bytes:
        return b""

    async def accept(self, inviter: Inviter, record_join: MarkUsed) -> None:
        await trust_by_invitation(self.people, inviter.peer.author, inviter.petname, record_join)


@dataclass(slots=True)
class JoinAttempt:
    """The state of the repeated tries to join by one invitation."""

    saved: SavedInvitation
    content: Invitation
    next_try_at: float
    """The time of the next try, in seconds of the monotonic clock."""
    failures: int = 0
    is_trying: bool = False
    skips_backoff: bool = False
    """Whether the next try starts without delay, because something changed during the current try."""
    problems: tuple[Unreached, ...] = ()
    """The problems that the last try met."""
    end_reason: str | None = None
    """The reason why there will be no further try, if the attempt has failed for good."""
    inviter: AuthorId | None = None
    inviter_name: str = ""
    """The name that the inviter claimed in the reply. Their profile may arrive much later."""
    circle: str | None = None
    rival: AnyCircle | None = None
    """The continuation (a team's new beginning under another admin) that the link has led to.

    The user joins the continuation only after agreeing to follow its admins.
    """
    admin_addresses: tuple[Address, ...] = ()
    """Addresses of admins that members have named for this invitation."""
    announced_addresses: tuple[Address, ...] = ()
    """Addresses at which the inviter was announced in the local network, at the last try."""
    try_finished: asyncio.Event = field(default_factory=asyncio.Event)
    """Event that is set after each try."""
    asked_hosts: WeakSet[Connection] = field(default_factory=WeakSet)
    """The connections over which the join request was already sent.

    These peers are not asked again before `ask_again_at`, however many tries there are until then.
    """
    ask_again_at: float = 0.0
    was_unreached: bool = False
    """Whether a try has failed to reach the inviter, so that a knock at helpers is worth leaving."""
    helpers: set[AuthorId] = field(default_factory=set)
    """The helpers who have the user's knock."""
    awaits_admin: bool = False
    """Whether a host has said that the link is used up, and that the admins have the user's request."""

    def retry_now(self, now: float) -> None:
        """Try again as soon as possible."""
        self.next_try_at = now
        self.ask_again_at = now
        self.skips_backoff = True

    @property
    def backoff_seconds(self) -> float:
        longest = _MAX_WAITING_BACKOFF_SECONDS if self.awaits_admin else MAX_BACKOFF_SECONDS
        return min(longest, FIRST_BACKOFF_SECONDS * 2.0 ** min(self.failures, 16))

    @property
    def is_unanswered(self) -> bool:
        """Whether the last try failed because of the network, with no answer from any host."""
        problems = [address_failure.problem for address_failure in self.problems]
        is_port_open = NoticeCode.CROWDED.matches(*problems) or NoticeCode.TLS_STALLED.matches(*problems)
        is_answered = self.admin_addresses or is_port_open
        return not is_answered and any(code.matches(*problems) for code in DIAL_ADVICE)

    @property
    def is_over(self) -> bool:
        return self.end_reason is not None or self.inviter is not None


def _explain_refusal(attempt: JoinAttempt, state: m.JoinState) -> str:
    message = _REFUSAL_MESSAGES[state]
    is_used_link = state is m.JoinState.USED and attempt.content.kind is Kind.CIRCLE
    return f"{message}, and you will not be let in by it" if is_used_link else message


class _InvitationGivenUp(Exception):
    """Signal that the user gave up the invitation during a try."""


class Joiner:
    """Background service that retries accepted invitations as long as the daemon runs."""

    def __init__(
        self,
        env: Environment,
        people: People,
        network: Network,
        introducers: Introducers,
        changes: ChangeExchange,
        acceptances: Mapping[Kind, Acceptance],
        directory: PeerDirectory,
        discovery: LocalDiscovery,
        discovery_timer: DiscoveryTimer,
        discoverability: Discoverability,
        is_known: Callable[[AuthorId], bool],
    ) -> None:
        self._env = env
        self._people = people
        self._network = network
        self._introducers = introducers
        self._changes = changes
        self._acceptance_handlers_by_kind = acceptances
        self._peer_directory = directory
        self._discovery = discovery
        self._discovery_timer = discovery_timer
        self._discoverability = discoverability
        self._is_known = is_known
        self.attempts: dict[int, JoinAttempt] = {}
        self._wakeup = Wakeup()
        self.leave_knocks: Callable[[], Awaitable[None]] | None = None
        """Callback that brings the knocks at all connected helpers up to date."""
        self.make_private: Callable[[], Awaitable[None]] | None = None
        """Callback that makes all the user's items for `trusted` private."""

    def start_attempt(self, saved: SavedInvitation) -> JoinAttempt:
        """Try an invitation now, and retry it until it succeeds or ends."""
        attempt = self.attempts.get(saved.number)
        if attempt is None or attempt.is_over:
            attempt = self.attempts[saved.number] = JoinAttempt(saved, saved.content, 0)
            attempt.awaits_admin = saved.awaits_admin
        attempt.saved = saved
        attempt.retry_now(self._env.monotonic())
        self._discovery_timer.renew()
        attempt.try_finished.clear()
        self._wakeup.set()
        return attempt

    def make_passes(self, transcript: bytes) -> list[bytes]:
        """Prove the invitations that are being tried, the latest first."""
        attempts = (attempt for attempt in reversed(self.attempts.values()) if not attempt.is_over)
        return [proof for attempt in attempts for proof in passes_of(attempt.content, transcript)]

    def on_announcement(self) -> None:
        """Retry each invitation whose inviter is announced at an address that the last try did not have."""
        for attempt in self.open_attempts():
            if not set(self._announced_addresses(attempt)) <= set(attempt.announced_addresses):
                attempt.retry_now(self._env.monotonic())
                self._wakeup.set()

    def _announced_addresses(self, attempt: JoinAttempt) -> list[Address]:
        instances = self._discovery.instances_of(attempt.content.key_hash)
        return [Address(instance.addresses[0], instance.port) for instance in instances][:MAX_ADDRESSES]

    def goes_through_tor(self, invitation: Invitation) -> bool:
        """Tell whether the tries of an invitation dial an onion."""
        return bool(invitation.onion) and self._introducers.reach.tor.is_running

    async def give_up(self, number: int) -> None:
        """Forget an invitation, and stop trying it."""
        await self._env.store.write(lambda db: remove_invitation(db, number))
        self.attempts.pop(number, None)

    async def join_via_mailbox(self, saved: SavedInvitation, circle: str) -> bool:
        """Join a circle whose membership changes have arrived through its mailbox (a shared drive).

        Return whether the attempt to join is over, by success or by failure.
        """
        attempt = self.attempts.get(saved.number) or self.start_attempt(saved)
        try:
            if admin := await join_if_listed(self._env, self._people, saved, circle, None):
                attempt.problems = ()
                attempt.circle = circle
                attempt.inviter = admin
        except NeedsConsent as error:
            await self._end_for_admin_change(attempt, error.rival)
        except NoTeamOfTwo:
            await self._end_attempt(attempt, NO_TEAM_OF_TWO)
        return attempt.is_over

    async def on_knock_refused(self, saved: SavedInvitation, state: m.JoinState) -> None:
        """Stop trying an invitation, since an admin has refused the user's knock, or wait for a decision.

        A knock is a join request that is left in the team's mailbox.
        """
        attempt = self.attempts.get(saved.number) or self.start_attempt(saved)
        if state is m.JoinState.WAITING:
            await self._note_waiting(attempt)
        else:
            await self._end_attempt(attempt, _explain_refusal(attempt, state))

    async def on_knock_answered(
        self, saved: SavedInvitation, inviter: AuthorId, name: str, state: m.JoinState
    ) -> bool:
        """Take the inviter's answer to a knock at a helper. Return False if that has to wait."""
        if state in _UNDECIDED or self._env.store.pause.is_blocked(f"invitation {saved.number}"):
            return False
        attempt = self.attempts.get(saved.number) or JoinAttempt(saved, saved.content, 0)
        if state is not m.JoinState.ADMITTED:
            if saved.end_reason is None:
                await self._end_attempt(attempt, _REFUSAL_MESSAGES[state])
            return True
        record_join = partial(self._record_join, saved.number, inviter, name)
        try:
            await self._make_private_if_wished(attempt)
        except DomainError as error:
            attempt.problems = (Unreached("", error.line()),)
            return False
        with contextlib.suppress(_InvitationGivenUp):
            await trust_by_invitation(self._people, inviter, saved.petname, record_join)
            attempt.problems = ()
            attempt.end_reason = None
            attempt.inviter = inviter
            attempt.inviter_name = name
            log.event("invitation.accepted", number=saved.number)
        return True

    def on_connected(self, connection: Connection) -> None:
        """Retry each invitation for which the newly connected peer may be able to admit the user."""
        for attempt in self.attempts.values():
            # A try notices its own connection by itself.
            is_own_dial = attempt.is_trying and connection.outbound
            may_admit = attempt.content.kind is Kind.CIRCLE or attempt.content.is_by(connection.peer.author)
            if may_admit and not is_own_dial and not attempt.is_over:
                attempt.retry_now(self._env.monotonic())
                self._wakeup.set()

    def retry_all(self) -> None:
        """Retry all invitations, after the network has changed."""
        for attempt in self.attempts.values():
            attempt.retry_now(self._env.monotonic())
        self._wakeup.set()

    def retry_waiting(self) -> None:
        """Retry the invitations that await an admin, who may just have added the user."""
        for attempt in self.attempts.values():
            if attempt.awaits_admin and not attempt.is_over:
                attempt.retry_now(self._env.monotonic())
                self._wakeup.set()

    def retry_unanswered(self) -> None:
        """Retry the open invitations whose last try failed because of the network."""
        for attempt in self.open_attempts():
            # A dial through Tor costs too many bytes to repeat it every few seconds.
            if attempt.is_unanswered and not (attempt.is_trying or self.goes_through_tor(attempt.content)):
                attempt.next_try_at = self._env.monotonic()
                self._wakeup.set()

    def open_attempts(self) -> list[JoinAttempt]:
        """List the unfinished attempts whose invitations have not expired.

        An attempt with an expired invitation is not listed, but is still retried at long intervals. The
        inviter may have admitted the user in time, and the reply may have been lost.
        """
        now = self._env.now()
        return [
            attempt
            for attempt in self.attempts.values()
            if not attempt.is_over and now < attempt.content.expires
        ]

    async def run(self) -> None:
        """Start each try when it is due, also for invitations that an earlier run of the daemon left."""
        for saved in await self._env.store.read(lambda db: saved_invitations(db, own=False)):
            if saved.joined_at is None and saved.end_reason is None and saved.number not in self.attempts:
                self.start_attempt(saved)
        async with asyncio.TaskGroup() as tasks:
            while True:
                now = self._env.monotonic()
                waiting_attempts = [
                    attempt
                    for attempt in self.attempts.values()
                    if not (attempt.is_trying or attempt.is_over)
                ]
                for attempt in waiting_attempts:
                    if attempt.next_try_at <= now:
                        attempt.is_trying = True
                        attempt.skips_backoff = False
                        tasks.create_task(self._run_join_attempt(attempt))
                delays = [attempt.next_try_at - now for attempt in waiting_attempts if not attempt.is_trying]
                await self._wakeup.wait(min(delays, default=MAX_BACKOFF_SECONDS))

    async def _run_join_attempt(self, attempt: JoinAttempt) -> None:
        try:
            await self._env.store.pause.wait(f"invitation {attempt.saved.number}")
            await self._try_to_join(attempt)
        except _InvitationGivenUp:
            return
        except InviterNotReached as error:
            attempt.problems = () if attempt.is_over else error.problems
            await self._knock_at_helpers(attempt)
        except DomainError as error:
            attempt.problems = (Unreached("", error.line()),)
        except Exception as error:
            log.failure("invitation.fault", error, number=attempt.saved.number)
        finally:
            attempt.next_try_at = self._env.monotonic() + (
                0 if attempt.skips_backoff else attempt.backoff_seconds
            )
            attempt.is_trying = False
            attempt.failures += 1
            attempt.try_finished.set()
            self._wakeup.set()

    async def _knock_at_helpers(self, attempt: JoinAttempt) -> None:
        if attempt.content.helper_tags and not attempt.was_unreached and self.leave_knocks:
            attempt.was_unreached = True
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_KNOCK_WAIT_SECONDS):
                    await self.leave_knocks()

    async def _try_to_join(self, attempt: JoinAttempt) -> None:
        saved = attempt.saved
        content = attempt.content
        attempt.announced_addresses = tuple(self._announced_addresses(attempt))
        now = self._env.now()
        if now > content.expires + (REMEMBERED_MS if saved.is_secret_sent else CLOCK_TOLERANCE_MS):
            await self._end_attempt(attempt, EXPIRED_MESSAGE)
            return
        if content.kind is Kind.CIRCLE:
            await self._discoverability.refresh_if_stale()
        try:
            connection, reply = await self._ask_inviter(attempt)
        except InviterNotReached:
            if content.kind is Kind.CIRCLE and await self._ask_other_hosts(attempt):
                return
            raise
        if reply.state is m.JoinState.WAITING:
            attempt.problems = ()
            return
        if reply.state is not m.JoinState.ADMITTED:
            await self._end_unless_pending(attempt, _explain_refusal(attempt, reply.state))
            return
        if content.kind is Kind.CIRCLE:
            if not await self._enter_circle(attempt, connection, reply):
                await self._end_attempt(
                    attempt, "the inviter did not add you to the team that this link names"
                )
            return
        inviter = connection.peer.author
        record_join = partial(self._record_join, saved.number, inviter, reply.name)
        await self._make_private_if_wished(attempt)
        admitting_inviter = Inviter(connection.peer, reply.name, saved.petname, reply.data)
        await self._acceptance_handlers_by_kind[content.kind].accept(admitting_inviter, record_join)
        attempt.problems = ()
        attempt.inviter = inviter
        attempt.inviter_name = reply.name
        log.event("invitation.accepted", number=saved.number, device=connection.peer.device.hex()[:16])

    def _record_join(self, number: int, inviter: AuthorId, name: str, db: sqlite3.Connection) -> None:
        """Mark an invitation as joined. If the user has given it up, undo the transaction with the trust."""
        if not mark_joined(db, number, inviter, name, self._env.now()):
            raise _InvitationGivenUp

    async def _make_private_if_wished(self, attempt: JoinAttempt) -> None:
        """Do what must precede the trust, now that the invitation is known to be good. Raises DomainError."""
        is_wished = await self._env.store.read(PRIVATE_FIRST.of(attempt.saved.number).exists)
        if is_wished and self.make_private is not None:
            attempt.problems = (Unreached("", "the inviter has answered; your notes are made private first"),)
            await self.make_private()

    def _may_ask(self, peer: PeerAuthenticated, host: str) -> bool:
        """Tell whether somebody other than the inviter may get the user's name, as a possible admin.

        In a café, the address in a team's link is a stranger's. An anonymous pknd refuses unless it expects
        the caller.
        """
        is_expected = peer.was_anonymous or self._is_known(peer.author)
        return is_expected or self._discoverability.may_call_stranger(host, is_typed=True)

    async def _ask_other_hosts(self, attempt: JoinAttempt) -> bool:
        """Send the join request to all connected machines, and then to the admins that their replies name.

        Any connected machine may belong to an admin of the circle. It may have answered at an address of the
        invitation, or have been found on the local network.

        Return whether the attempt to join is over, by success or by failure.
        """
        content = attempt.content
        asked_hosts = attempt.asked_hosts
        refusals = list[str]()
        if (now := self._env.monotonic()) >= attempt.ask_again_at:
            asked_hosts.clear()
            attempt.ask_again_at = now + attempt.backoff_seconds
        asked_hosts.update(connected_inviters(self._network, content))

        async def ask(connection: Connection) -> None:
            with contextlib.suppress(InviterNotReached):
                reply = await self._send_join_request(attempt, connection)
                if reply.state is m.JoinState.WAITING:
                    return
                if reply.state is not m.JoinState.ADMITTED:
                    if read_referred_admins(content, connection, reply) is not None:
                        refusals.append(_explain_refusal(attempt, reply.state))
                elif not attempt.is_over and await self._enter_circle(attempt, connection, reply):
                    await self._peer_directory.remember_inviter(connection, content.addresses)

        async def ask_all() -> None:
            connections = [
                connection
                for connection in self._network.connections.values()
                if connection not in asked_hosts and self._may_ask(connection.peer, connection.remote[0])
            ]
            asked_hosts.update(connections)
            await asyncio.gather(*map(ask, connections))

        await ask_all()
        if attempt.admin_addresses and not attempt.is_over:
            with contextlib.suppress(InviterNotReached):
                invitation_via_admins = replace(
                    content, addresses=attempt.admin_addresses, introducers=(), onion=b""
                )
                await dial_inviter(
                    self._network,
                    self._introducers.dial_through,
                    invitation_via_admins,
                    may_ask=self._may_ask,
                )
            await ask_all()
        if refusals and not attempt.is_over:
            await self._end_unless_pending(attempt, refusals[0])
        return attempt.is_over

    async def _enter_circle(self, attempt: JoinAttempt, connection: Connection, reply: m.Joined) -> bool:
        try:
            circle = await enter_circle(
                self._env, self._people, self._changes, attempt.saved, connection, reply.data
            )
        except ConnectionClosed, TimeoutError:
            raise InviterNotReached((Unreached(join_address(*connection.remote), ENDED_EARLY),)) from None
        except NeedsConsent as error:
            await self._end_for_admin_change(attempt, error.rival)
            return True
        except NoTeamOfTwo:
            await self._end_attempt(attempt, NO_TEAM_OF_TWO)
            return True
        attempt.circle = attempt.circle or circle
        if attempt.circle is not None:
            attempt.problems = ()
            attempt.inviter = connection.peer.author
        return attempt.circle is not None

    async def _ask_inviter(self, attempt: JoinAttempt) -> tuple[Connection, m.Joined]:
        """Send the join request to the inviter, and return the connection and the reply.

        The inviter's machines that are already connected are asked first. If none of them knows the
        invitation, the machine that made the invitation is dialled.
        """
        if any(map(attempt.content.is_by, self._people.view.blocked)):
            raise InviterNotReached(
                (Unreached("", "you have blocked the inviter, so pkn does not call them"),)
            )
        for connection in connected_inviters(self._network, attempt.content):
            is_issuer = is_at_invitation_address(connection, attempt.content)
            try:
                reply = await self._send_join_request(attempt, connection)
            except InviterNotReached:
                if is_issuer:
                    raise
                continue
            if is_issuer or reply.state is not m.JoinState.UNKNOWN:
                await self._peer_directory.remember_inviter(connection, attempt.content.addresses)
                return connection, reply
        dial_introducer = self._introducers.dial_through
        fallback_dialers = self._introducers.dialers_via_friends(attempt.content)
        addresses = tuple(dict.fromkeys((*attempt.content.addresses, *attempt.announced_addresses)))
        invitation = replace(attempt.content, addresses=addresses)
        connection = await dial_inviter(
            self._network, dial_introducer, invitation, fallback_dialers, self._may_ask
        )
        await self._peer_directory.remember_inviter(connection, attempt.content.addresses)
        return connection, await self._send_join_request(attempt, connection)

    async def _send_join_request(self, attempt: JoinAttempt, connection: Connection) -> m.Joined:
        content = attempt.content
        number = attempt.saved.number
        view = self._people.view
        if self.attempts.get(number) is not attempt:
            raise _InvitationGivenUp
        if content.kind is Kind.CIRCLE:
            proof, data = link_proof(content.secret, connection.peer.transcript)
        else:
            proof = proof_of(content.kind, content.secret, connection.peer.transcript)
            data = await self._acceptance_handlers_by_kind[content.kind].request_data(connection.peer)
        # From now on the inviter may have admitted us, even if no answer comes.
        await self._env.store.write(lambda db: mark_secret_sent(db, number))
        attempt.saved = replace(attempt.saved, is_secret_sent=True)
        request = m.Join(proof, view.names.get(view.me, ""), data)
        try:
            reply = await connection.request(request, timeout_s=ANSWER_TIMEOUT_SECONDS)
        except ConnectionClosed, TimeoutError:
            problem = ENDED_EARLY
        else:
            if isinstance(reply, m.Joined) and reply.state not in _UNDECIDED:
                return reply
            problem = "pkn there has a fault or is paused, as its log shows"
            if (
                isinstance(reply, m.Joined)
                and (admins := read_referred_admins(content, connection, reply)) is not None
            ):
                if reply.state is m.JoinState.WAITING:
                    await self._note_waiting(attempt)
                    return reply
                attempt.admin_addresses = tuple(dict.fromkeys((*admins, *attempt.admin_addresses)))[
                    :MAX_ADDRESSES
                ]
                problem = "pkn there cannot admit you now, and no other admin was reached"
                if await self._env.store.read(lambda db: was_member(db, view.me, content)):
                    problem = "you were a member before, so an admin must add you; your request is sent"
        raise InviterNotReached((Unreached(join_address(*connection.remote), problem),))

    async def _note_waiting(self, attempt: JoinAttempt) -> None:
        if not attempt.awaits_admin:
            await self._env.store.write(lambda db: mark_awaiting_admin(db, attempt.saved.number))
            attempt.awaits_admin = True

    async def _end_unless_pending(self, attempt: JoinAttempt, reason: str) -> None:
        """End an attempt to join, unless an admin may still accept the user's request.

        An admin may accept a waiting request, or one in the team's mailbox, after the link has expired. So
        the link's expiry alone does not end such an attempt.
        """
        mailbox_invitations = {mailbox.invitation for mailbox in await self._env.store.read(saved_mailboxes)}
        is_pending = attempt.awaits_admin or attempt.saved.text in mailbox_invitations
        if reason != EXPIRED_MESSAGE or not is_pending:
            await self._end_attempt(attempt, reason)

    async def _end_for_admin_change(self, attempt: JoinAttempt, rival: AnyCircle) -> None:
        attempt.rival, name = rival, full_circle_name(self._people.view, rival)
        await self._end_attempt(
            attempt, f"this link leads to other admins; to follow them, join the team {name}"
        )

    async def _end_attempt(self, attempt: JoinAttempt, reason: str) -> None:
        await self._env.store.write(lambda db: mark_invitation_ended(db, attempt.saved.number, reason))
        attempt.problems = ()
        attempt.end_reason = reason
        log.event("invitation.ended", number=attempt.saved.number, reason=reason)
