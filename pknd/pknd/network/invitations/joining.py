"""The guest's side: invitations of others are tried until the inviter answers."""

from __future__ import annotations

import asyncio
import contextlib
import sqlite3
from collections.abc import Mapping
from dataclasses import field, replace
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
from pknd.network.invitations.admission import Spend, trust_by_invitation
from pknd.network.invitations.circles import (
    NO_TEAM_OF_TWO,
    NeedsConsent,
    NoTeamOfTwo,
    enter_circle,
    referred_to,
    take_seat,
    was_member,
)
from pknd.network.invitations.introducers import Introducers
from pknd.network.invitations.reaching import (
    ENDED_EARLY,
    InviterNotReached,
    connected_inviters,
    dial_inviter,
    is_at,
)
from pknd.network.peers.dial_outcome import ADVICE
from pknd.network.peers.discovery_timer import DiscoveryTimer
from pknd.network.peers.service import PeerDirectory, join_address
from pknd.network.sync.changes import ChangeExchange
from pknd.social.people.service import People
from pknd.social.trust.audiences import full_circle_name
from pknd.storage.environment import Environment
from pknd.storage.store.social.invitations import (
    SavedInvitation,
    note_ended,
    note_joined,
    note_proved,
    remove_invitation,
    saved_invitations,
)
from pknd.storage.store.social.mailboxes import saved_mailboxes

ANSWER_SECONDS = 20.0
FIRST_PAUSE_SECONDS = 2.0
MAX_BACKOFF_SECONDS = 300.0
CLOCKS_DIFFER_MS = 10 * MINUTE_MS
"""The inviter's clock decides. This long after the end by our own clock nobody needs to be asked."""
EXPIRED = "this invitation has expired"
_TOO_OLD = "the pkn there is too old for invitations: update it"
_REASONS: Mapping[m.JoinState, str] = {
    m.JoinState.UNKNOWN: "the inviter has removed this invitation",
    m.JoinState.EXPIRED: EXPIRED,
    m.JoinState.USED: "somebody else has used this invitation",
    m.JoinState.SUSPENDED: "this link no longer works: a member was removed or left, or a backup restored",
    m.JoinState.FULL: Notice("the team of this link is full", code=NoticeCode.TEAM_FULL),
}


@value_class
class Inviter:
    """Inviter who admitted us. `name` is claimed by them, `petname` chosen by the user; `data` is what the
    reply had for this kind of invitation."""

    peer: PeerAuthenticated
    name: str
    petname: str | None
    data: bytes


class Acceptance(Protocol):
    """Acceptance of one kind of invitation."""

    async def data(self, peer: PeerAuthenticated) -> bytes:
        """Return what the inviter needs besides the proof."""
        ...

    async def accept(self, inviter: Inviter, joined: Spend) -> None:
        """Do what the invitation is for. `joined` ends the tries, and belongs into the same transaction."""
        ...


@value_class
class PersonAcceptance:
    """Acceptance of another person's invitation: the user trusts them from then on."""

    people: People

    async def data(self, peer: PeerAuthenticated) -> bytes:
        return b""

    async def accept(self, inviter: Inviter, joined: Spend) -> None:
        await trust_by_invitation(self.people, inviter.peer.author, inviter.petname, joined)


@dataclass(slots=True)
class Attempt:
    """Tries of one invitation. `due` is in monotonic seconds; `round_over` is set after each try.

    `again`: something changed during the try, so that the next one need not wait. `problems` are those of the
    last try, `ended` says why there will be no other.
    """

    saved: SavedInvitation
    content: Invitation
    due: float
    failures: int = 0
    trying: bool = False
    again: bool = False
    problems: tuple[Unreached, ...] = ()
    ended: str | None = None
    inviter: AuthorId | None = None
    circle: str | None = None
    rival: AnyCircle | None = None
    """The continuation that a link led to, and that waits for the user's yes."""
    admins: tuple[Address, ...] = ()
    """Addresses that members have named for an invitation."""
    round_over: asyncio.Event = field(default_factory=asyncio.Event)
    asked: WeakSet[Connection] = field(default_factory=WeakSet)
    """Other hosts that have answered. They are asked again at `ask_again`, however often pkn dials."""
    ask_again: float = 0.0

    def retry_now(self, now: float) -> None:
        """Try again as soon as possible."""
        self.due, self.ask_again, self.again = now, now, True

    @property
    def pause(self) -> float:
        return min(MAX_BACKOFF_SECONDS, FIRST_PAUSE_SECONDS * 2.0 ** min(self.failures, 16))

    @property
    def is_unanswered(self) -> bool:
        problems = [unreached.problem for unreached in self.problems]
        is_answered = self.admins or NoticeCode.CROWDED.marks(*problems)
        return not is_answered and any(code.marks(*problems) for code in ADVICE)

    @property
    def is_over(self) -> bool:
        return self.ended is not None or self.inviter is not None


class _GivenUp(Exception):
    """The user gave the invitation up during a try."""


class Joining:
    """Tries invitations of others as long as the daemon runs."""

    def __init__(
        self,
        env: Environment,
        people: People,
        network: Network,
        introducers: Introducers,
        changes: ChangeExchange,
        acceptances: Mapping[Kind, Acceptance],
        directory: PeerDirectory,
        discovery_timer: DiscoveryTimer,
    ) -> None:
        self._env = env
        self._people = people
        self._network = network
        self._introducers = introducers
        self._changes = changes
        self._acceptances = acceptances
        self._directory = directory
        self._discovery_timer = discovery_timer
        self.attempts: dict[int, Attempt] = {}
        self._wake = Wakeup()

    def begin(self, saved: SavedInvitation) -> Attempt:
        """Try an invitation now, and again until it is over."""
        attempt = self.attempts.get(saved.number)
        if attempt is None or attempt.is_over:
            attempt = self.attempts[saved.number] = Attempt(saved, saved.content, 0)
        attempt.saved = saved
        attempt.retry_now(self._env.monotonic())
        self._discovery_timer.renew()
        attempt.round_over.clear()
        self._wake.set()
        return attempt

    async def give_up(self, number: int) -> None:
        """Forget an invitation, and stop trying it."""
        await self._env.store.write(lambda db: remove_invitation(db, number))
        self.attempts.pop(number, None)

    async def enter_unconnected(self, saved: SavedInvitation, circle: str) -> bool:
        """Join a circle whose changes came through its mailbox. Return whether the tries are over."""
        attempt = self.attempts.get(saved.number) or self.begin(saved)
        try:
            if admin := await take_seat(self._env, self._people, saved, circle, None):
                attempt.problems, attempt.circle, attempt.inviter = (), circle, admin
        except NeedsConsent as error:
            await self._end_at_rival(attempt, error.rival)
        except NoTeamOfTwo:
            await self._end(attempt, NO_TEAM_OF_TWO)
        return attempt.is_over

    async def note_refusal(self, saved: SavedInvitation, state: m.JoinState) -> None:
        """End the tries, since an admin has refused a knock."""
        await self._end(self.attempts.get(saved.number) or self.begin(saved), _REASONS[state])

    def met(self, connection: Connection) -> None:
        """Note a new connection, which may be to an inviter."""
        for attempt in self.attempts.values():
            # A try notices its own connection by itself.
            own = attempt.trying and connection.outbound
            may_admit = attempt.content.kind is Kind.CIRCLE or attempt.content.is_by(connection.peer.author)
            if may_admit and not own and not attempt.is_over:
                attempt.retry_now(self._env.monotonic())
                self._wake.set()

    def retry_all(self) -> None:
        """Try all again, after the network has changed."""
        for attempt in self.attempts.values():
            attempt.retry_now(self._env.monotonic())
        self._wake.set()

    def retry_unanswered(self) -> None:
        """Dial again for the open invitations that the network has held up."""
        for attempt in self.open_attempts():
            if attempt.is_unanswered and not attempt.trying:
                attempt.due = self._env.monotonic()
                self._wake.set()

    def open_attempts(self) -> list[Attempt]:
        """List the tries of invitations that have not expired. Others go on slowly, for a lost answer."""
        now = self._env.now()
        return [
            tried for tried in self.attempts.values() if not tried.is_over and now < tried.content.expires
        ]

    async def run(self) -> None:
        """Try what is due, also what an earlier run left, as long as the daemon runs."""
        for saved in await self._env.store.read(lambda db: saved_invitations(db, own=False)):
            if saved.joined is None and saved.ended is None and saved.number not in self.attempts:
                self.begin(saved)
        async with asyncio.TaskGroup() as tasks:
            while True:
                now = self._env.monotonic()
                waiting = [a for a in self.attempts.values() if not (a.trying or a.is_over)]
                for attempt in waiting:
                    if attempt.due <= now:
                        attempt.trying, attempt.again = True, False
                        tasks.create_task(self._round(attempt))
                pauses = [attempt.due - now for attempt in waiting if not attempt.trying]
                await self._wake.wait(min(pauses, default=MAX_BACKOFF_SECONDS))

    async def _round(self, attempt: Attempt) -> None:
        try:
            await self._env.store.pause.wait(f"invitation {attempt.saved.number}")
            await self._try(attempt)
        except _GivenUp:
            return
        except InviterNotReached as error:
            attempt.problems = error.problems
        except DomainError as error:
            attempt.problems = (Unreached("", error.line()),)
        except Exception as error:
            log.failure("invitation.fault", error, number=attempt.saved.number)
        finally:
            attempt.due = self._env.monotonic() + (0 if attempt.again else attempt.pause)
            attempt.trying = False
            attempt.failures += 1
            attempt.round_over.set()
            self._wake.set()

    async def _try(self, attempt: Attempt) -> None:
        saved, content, now = attempt.saved, attempt.content, self._env.now()
        if now > content.expires + (REMEMBERED_MS if saved.proved else CLOCKS_DIFFER_MS):
            await self._end(attempt, EXPIRED)
            return
        try:
            connection, reply = await self._answer(attempt)
        except InviterNotReached:
            if content.kind is Kind.CIRCLE and await self._ask_other_hosts(attempt):
                return
            raise
        if reply.state is not m.JoinState.ADMITTED:
            await self._end_unless_knocking(attempt, _REASONS[reply.state])
            return
        if content.kind is Kind.CIRCLE:
            if not await self._enter(attempt, connection, reply):
                await self._end(attempt, "the inviter did not add you to the team that this link names")
            return
        inviter = connection.peer.author

        def joined(db: sqlite3.Connection) -> None:
            note_joined(db, saved.number, inviter, reply.name, now)

        found = Inviter(connection.peer, reply.name, saved.petname, reply.data)
        await self._acceptances[content.kind].accept(found, joined)
        attempt.problems, attempt.inviter = (), inviter
        log.event("invitation.accepted", number=saved.number, device=connection.peer.device.hex()[:16])

    async def _ask_other_hosts(self, attempt: Attempt) -> bool:
        """Ask all connected machines, and then the admins whom they name. Return whether the tries are over.

        Any of them may be an admin: one at an address of the invitation, or one found on the local network.
        """
        content, asked, refusals = attempt.content, attempt.asked, list[str]()
        if (now := self._env.monotonic()) >= attempt.ask_again:
            asked.clear()
            attempt.ask_again = now + attempt.pause
        asked.update(connected_inviters(self._network, content))

        async def ask(connection: Connection) -> None:
            with contextlib.suppress(InviterNotReached):
                reply = await self._ask(attempt, connection)
                if reply.state is not m.JoinState.ADMITTED:
                    if referred_to(content, connection, reply) is not None:
                        refusals.append(_REASONS[reply.state])
                elif not attempt.is_over and await self._enter(attempt, connection, reply):
                    await self._directory.invited(connection, content.addresses)

        async def ask_all() -> None:
            connections = set(self._network.connections.values()).difference(asked)
            asked.update(connections)
            await asyncio.gather(*map(ask, connections))

        await ask_all()
        if attempt.admins and not attempt.is_over:
            with contextlib.suppress(InviterNotReached):
                named = replace(content, addresses=attempt.admins, introducers=())
                await dial_inviter(self._network, self._introducers.dial_through, named)
            await ask_all()
        if refusals and not attempt.is_over:
            await self._end_unless_knocking(attempt, refusals[0])
        return attempt.is_over

    async def _enter(self, attempt: Attempt, connection: Connection, reply: m.Joined) -> bool:
        try:
            circle = await enter_circle(
                self._env, self._people, self._changes, attempt.saved, connection, reply.data
            )
        except (ConnectionClosed, TimeoutError):
            raise InviterNotReached((Unreached(join_address(*connection.remote), ENDED_EARLY),)) from None
        except NeedsConsent as error:
            await self._end_at_rival(attempt, error.rival)
            return True
        except NoTeamOfTwo:
            await self._end(attempt, NO_TEAM_OF_TWO)
            return True
        attempt.circle = attempt.circle or circle
        if attempt.circle is not None:
            attempt.problems, attempt.inviter = (), connection.peer.author
        return attempt.circle is not None

    async def _answer(self, attempt: Attempt) -> tuple[Connection, m.Joined]:
        """Ask the inviter's connected machines, and then the one that made the invitation."""
        for connection in connected_inviters(self._network, attempt.content):
            made_it = is_at(connection, attempt.content)
            try:
                reply = await self._ask(attempt, connection)
            except InviterNotReached:
                if made_it:
                    raise
                continue
            if made_it or reply.state is not m.JoinState.UNKNOWN:
                await self._directory.invited(connection, attempt.content.addresses)
                return connection, reply
        through, guesses = self._introducers.dial_through, self._introducers.through_friends(attempt.content)
        connection = await dial_inviter(self._network, through, attempt.content, guesses)
        await self._directory.invited(connection, attempt.content.addresses)
        return connection, await self._ask(attempt, connection)

    async def _ask(self, attempt: Attempt, connection: Connection) -> m.Joined:
        content, number, view = attempt.content, attempt.saved.number, self._people.view
        if self.attempts.get(number) is not attempt:
            raise _GivenUp
        if content.kind is Kind.CIRCLE:
            proof, data = link_proof(content.secret, connection.peer.transcript)
        else:
            proof = proof_of(content.kind, content.secret, connection.peer.transcript)
            data = await self._acceptances[content.kind].data(connection.peer)
        # From now on the inviter may have admitted us, even if no answer comes.
        await self._env.store.write(lambda db: note_proved(db, number))
        attempt.saved = replace(attempt.saved, proved=True)
        request = m.Join(proof, view.names.get(view.me, ""), data)
        try:
            reply = await connection.request(request, timeout_s=ANSWER_SECONDS)
        except (ConnectionClosed, TimeoutError):
            problem = ENDED_EARLY
        else:
            if isinstance(reply, m.Joined) and reply.state is not m.JoinState.NOT_NOW:
                return reply
            old = not isinstance(reply, m.Joined)
            problem = _TOO_OLD if old else "pkn there has a fault or is paused, as its log shows"
            if (
                isinstance(reply, m.Joined)
                and (admins := referred_to(content, connection, reply)) is not None
            ):
                attempt.admins = tuple(dict.fromkeys((*admins, *attempt.admins)))[:MAX_ADDRESSES]
                problem = "pkn there cannot admit you now, and no other admin was reached"
                if await self._env.store.read(lambda db: was_member(db, view.me, content)):
                    problem = "you were a member before, so an admin must add you; your request is sent"
        raise InviterNotReached((Unreached(join_address(*connection.remote), problem),))

    async def _end_unless_knocking(self, attempt: Attempt, reason: str) -> None:
        """A request in a mailbox outlasts its link, since an admin may still decide on it."""
        knocks = {one.invitation for one in await self._env.store.read(saved_mailboxes)}
        if reason != EXPIRED or attempt.saved.text not in knocks:
            await self._end(attempt, reason)

    async def _end_at_rival(self, attempt: Attempt, rival: AnyCircle) -> None:
        attempt.rival, name = rival, full_circle_name(self._people.view, rival)
        await self._end(attempt, f"this link leads to other admins; to follow them, join the team {name}")

    async def _end(self, attempt: Attempt, reason: str) -> None:
        await self._env.store.write(lambda db: note_ended(db, attempt.saved.number, reason))
        attempt.problems, attempt.ended = (), reason
        log.event("invitation.ended", number=attempt.saved.number, reason=reason)
