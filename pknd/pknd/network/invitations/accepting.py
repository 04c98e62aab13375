"""The control API's commands for other people's invitations: accept, list and give up."""

import asyncio
import contextlib
import sqlite3
from dataclasses import replace

from pkn_protocol.control import invitations as shapes
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Person, Trust
from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.invitations.invitation import REMEMBERED_MS, BadInvitation, Flaw, Invitation, Kind
from pkn_protocol.invitations.text import read_invitation, write_invitation
from pkn_protocol.records.ids import did_key
from pkn_protocol.teams.team import AnyCircle
from pknd.base.errors import DomainError
from pknd.network.invitations.addresses import is_local, range_of
from pknd.network.invitations.circles import is_introduction_link, was_member
from pknd.network.invitations.joining import CLOCK_TOLERANCE_MS, EXPIRED_MESSAGE, JoinAttempt, Joiner
from pknd.network.peers.service import join_address
from pknd.social.circles.control.consent import confirm_switch_error
from pknd.social.circles.control.description import describe_circle
from pknd.social.circles.teams.continuations import follow_variant
from pknd.social.people.petnames import validate_new_petname
from pknd.social.people.service import People
from pknd.storage.environment import Environment
from pknd.storage.store.settings import ACCEPTED_OFFER, PRIVATE_FIRST
from pknd.storage.store.social.invitations import (
    SavedInvitation,
    find_invitation,
    forget_old_invitations,
    save_invitation,
    saved_invitations,
)
from pknd.storage.store.social.mailboxes import saved_mailboxes
from pknd.storage.store.social.teams import known_circle

MAX_PENDING_JOINS = 32
"""Most invitations that the user may have accepted without having joined yet. Failed ones count too.

The number is limited because the daemon dials each inviter again and again.
"""
FIRST_TRY_WAIT_SECONDS = 15.0
"""How long a request to join waits for the result of the first try at reaching the inviter."""
_MAILBOX_WAIT_SECONDS = 3.0
"""Replaces `FIRST_TRY_WAIT_SECONDS` when the user joins through a mailbox (a shared drive).

The wait is short because a team that uses a mailbox can seldom be reached directly.
"""
BUSY_INVITER_WAIT_SECONDS = 40.0
"""The further wait for an inviter who is reachable, but busy with other guests, or behind Tor."""
_BAD_INVITATION_MESSAGES = {
    Flaw.NO_INVITATION: ("this is not an invitation", "an invitation is one long word that begins with PKN"),
    Flaw.INCOMPLETE: ("the end of the invitation is missing", "copy all of it"),
    Flaw.TYPO: ("the invitation has a typing error", "copy it again"),
    Flaw.TOO_NEW: ("this invitation is from a newer pkn", "update pkn on this computer"),
}


class JoinService:
    """Service that accepts, lists and gives up other people's invitations."""

    def __init__(self, env: Environment, people: People, joiner: Joiner) -> None:
        self._env = env
        self._people = people
        self._joiner = joiner

    async def join(
        self, request: shapes.JoinRequest, *, via_mailbox: bool = False, is_offer: bool = False
    ) -> shapes.Joining:
        """Accept an invitation, and wait for the result of the first try at reaching the inviter.

        If the inviter is not reached, the daemon goes on trying in the background.

        `via_mailbox` means that the user joins through the team's mailbox (a shared drive), so the
        invitation's addresses need not work.

        `is_offer` means that the link came with an introduction: an offer, passed on by a friend, to form a
        team of two. Such a link is also recognised without the flag, if the user has copied it out of the
        note that carried it.

        Raises:
            DomainError: the text is not an invitation, or the invitation has expired, is used or is the
                user's own. Nothing is changed in these cases.
        """
        content = self.check_invitation(request.invitation)
        petname = self._check_petname(request.petname, content)
        now = self._env.now()
        text = write_invitation(content)
        is_offer = content.kind is Kind.CIRCLE and (
            is_offer or await self._env.store.read(lambda db: is_introduction_link(db, self._env, content))
        )

        def save_pending_invitation(db: sqlite3.Connection) -> SavedInvitation:
            forget_old_invitations(db, own=False, before=now - REMEMBERED_MS)
            pending_invitation_texts = [
                invitation.text
                for invitation in saved_invitations(db, own=False)
                if invitation.joined_at is None
            ]
            if text not in pending_invitation_texts and len(pending_invitation_texts) >= MAX_PENDING_JOINS:
                raise DomainError(
                    ErrorCode.TOO_MANY,
                    f"{MAX_PENDING_JOINS} invitations are waiting already, the maximum",
                    Notice("give some of them up", NextStep(Step.LIST_JOINS)),
                )
            if is_offer:
                ACCEPTED_OFFER.of(content.pin).put(db, True)
            saved = save_invitation(db, text, own=False, petname=petname, now=now)
            # An earlier wish stays, since a repeated request may not have asked her.
            if request.make_private:
                PRIVATE_FIRST.of(saved.number).put(db, b"")
            return saved

        saved_invitation = await self._env.store.write(save_pending_invitation)
        await self._env.store.pause.allow(f"invitation {saved_invitation.number}")
        attempt = self._joiner.start_attempt(saved_invitation)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_MAILBOX_WAIT_SECONDS if via_mailbox else FIRST_TRY_WAIT_SECONDS):
                await attempt.try_finished.wait()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(BUSY_INVITER_WAIT_SECONDS):
                is_awaiting_reply = attempt.is_trying and attempt.saved.is_secret_sent
                is_inviter_busy = is_awaiting_reply or _attempt_has_problem(
                    attempt, NoticeCode.CROWDED, NoticeCode.TLS_STALLED
                )
                is_tor_slow = self._joiner.goes_through_tor(content) and not via_mailbox
                while (is_inviter_busy or is_tor_slow) and not (attempt.is_over or attempt.awaits_admin):
                    attempt.try_finished.clear()
                    await attempt.try_finished.wait()
                    # A timeout at a busy inviter looks the same as a machine that is off.
                    is_inviter_busy = _attempt_has_problem(
                        attempt, NoticeCode.CROWDED, NoticeCode.NO_ANSWER, NoticeCode.TLS_STALLED
                    )
        is_other_person = all(
            NoticeCode.ANOTHER_PERSON.matches(address_failure.problem) for address_failure in attempt.problems
        )
        if (
            content.kind is Kind.CIRCLE
            and attempt.problems
            and is_other_person
            and not (attempt.admin_addresses or attempt.awaits_admin or via_mailbox)
        ):
            await self._joiner.give_up(attempt.saved.number)
            raise DomainError(
                ErrorCode.CONFLICT,
                "the pkn of another person answers at the address of this link",
                "use it on the inviter's network, or ask for a new one",
            )
        if attempt.rival is not None:
            await self._switch_to_successor_team(attempt, attempt.rival, yes=request.yes)
        status = await self._describe_join(attempt.saved, attempt)
        if attempt.is_over:
            # The reply tells the user this result. Later results appear in the news.
            await self._joiner.give_up(attempt.saved.number)
        if attempt.end_reason is not None:
            if await self._env.store.read(lambda db: was_member(db, self._env.keys.author, content)):
                hint = "you were a member before, so ask an admin to add you"
                raise DomainError(ErrorCode.CONFLICT, attempt.end_reason, hint)
            raise _unusable_invitation_error(attempt.end_reason)
        return status

    async def refresh_status(self, previous: shapes.Joining) -> shapes.Joining:
        """Return the present status of an invitation that was being tried."""
        attempt = self._joiner.attempts.get(previous.number)
        return previous if attempt is None else await self._describe_join(attempt.saved, attempt)

    async def list_joins(self) -> shapes.Joins:
        """List the invitations that are still tried, and those that have failed."""
        saved = await self._env.store.read(lambda db: saved_invitations(db, own=False))
        attempts = self._joiner.attempts
        waiting = [invitation for invitation in saved if invitation.joined_at is None]
        return shapes.Joins(
            tuple(
                [
                    await self._describe_join(invitation, attempts.get(invitation.number))
                    for invitation in waiting
                ]
            )
        )

    async def give_up(self, number: int) -> shapes.Joining:
        """Stop trying an invitation, and return its last status.

        Raises:
            DomainError: no waiting invitation has this number.
        """
        saved_invitation = await self._env.store.read(lambda db: find_invitation(db, number))
        if saved_invitation is None or saved_invitation.own or saved_invitation.joined_at is not None:
            raise DomainError(
                ErrorCode.NO_SUCH_INVITATION,
                f"no invitation {number} is waiting",
                NextStep(Step.LIST_JOINS),
            )
        status = await self._describe_join(saved_invitation, self._joiner.attempts.get(number))
        await self._joiner.give_up(number)
        return status

    async def _switch_to_successor_team(self, attempt: JoinAttempt, rival: AnyCircle, *, yes: bool) -> None:
        """Switch the user to `rival`, the continuation of a team that an invitation link has led to.

        A continuation is a team's new beginning under another admin. Without `yes`, give up the invitation
        instead, and raise an error that asks the user to confirm.
        """
        store = self._env.store
        if not yes:
            await self._joiner.give_up(attempt.saved.number)
            current_circle = await store.read(lambda db: known_circle(db, rival.id))
            raise confirm_switch_error(self._people.view, current_circle, rival, by_link=True)
        await store.write(lambda db: follow_variant(db, rival.id, rival.root))
        await self._people.on_circles_changed(())
        attempt.end_reason = None
        attempt.circle = rival.id
        attempt.inviter = rival.owner

    def check_invitation(self, text: str) -> Invitation:
        """Parse an invitation, and refuse it if it cannot work. No connection is made."""
        content = checked_invitation(text)
        if content.kind is Kind.DEVICE:
            raise DomainError(
                ErrorCode.BAD_INVITATION,
                "this invitation is for a further computer, not for another person",
                NextStep(Step.JOIN_DEVICE),
            )
        view = self._people.view
        if content.is_by(view.me):
            raise DomainError(
                ErrorCode.CONFLICT, "this invitation is your own", "send it to the person whom you invite"
            )
        for author in view.blocked:
            if content.is_by(author):
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"this invitation is from {view.label(author)}, whom you have blocked",
                    NextStep(Step.UNBLOCK_PERSON, {"person": did_key(author)}),
                )
        if content.expires + CLOCK_TOLERANCE_MS < self._env.now():
            raise _unusable_invitation_error(EXPIRED_MESSAGE)
        return content

    def _check_petname(self, requested: str | None, content: Invitation) -> str | None:
        """Validate the petname (the user's own nickname) that is requested for the inviter, and return it.

        This is done before joining, since the user may be away by the time the inviter answers.
        """
        petname = validate_new_petname(requested)
        view = self._people.view
        if petname is not None and content.kind is Kind.CIRCLE:
            raise DomainError(
                ErrorCode.BAD_REQUEST, "this link is for a team, not a person", "leave out the name"
            )
        for author, opinion in view.opinions.items():
            is_in_use = petname is not None and opinion.petname == petname and opinion.trust != Trust.NONE
            if is_in_use and not content.is_by(author):
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"the petname {petname!r} already belongs to somebody else",
                    "choose another petname",
                )
        return petname

    async def _describe_join(self, saved: SavedInvitation, attempt: JoinAttempt | None) -> shapes.Joining:
        content = saved.content
        inviter = None if attempt is None else attempt.inviter
        end_reason = saved.end_reason if attempt is None else attempt.end_reason
        state = shapes.JoinState.TRYING if end_reason is None else shapes.JoinState.ENDED
        is_trying = end_reason is None and inviter is None
        view = self._people.view
        circle = None if attempt is None else view.circles.get(attempt.circle or "")
        mailbox_invitations = {mailbox.invitation for mailbox in await self._env.store.read(saved_mailboxes)}
        helpers = attempt.helpers if attempt is not None and is_trying else ()
        return shapes.Joining(
            number=saved.number,
            kind=content.kind.name.lower(),
            state=state if inviter is None else shapes.JoinState.JOINED,
            since=saved.created_at,
            expires=content.expires,
            addresses=tuple(join_address(address.host, address.port) for address in content.addresses),
            problems=() if attempt is None else attempt.problems,
            petname=saved.petname,
            ended=end_reason,
            mailbox=content.mailbox,
            late=saved.text in mailbox_invitations and content.expires <= self._env.now(),
            knocking=saved.text in mailbox_invitations and inviter is None and end_reason is None,
            person=None if attempt is None else await self._describe_inviter(attempt),
            through_tor=self._joiner.goes_through_tor(content),
            needs_tor=is_trying and bool(content.onion) and not self._joiner.goes_through_tor(content),
            out_of_range=None if attempt is None or helpers else _find_range_obstacle(attempt),
            left_with=tuple(sorted(map(view.label, helpers))),
            awaits_admin=is_trying and attempt is not None and attempt.awaits_admin,
            circle=None
            if circle is None
            else await self._env.store.read(lambda db: describe_circle(db, view, circle)),
        )

    async def _describe_inviter(self, attempt: JoinAttempt) -> Person | None:
        if attempt.inviter is None or attempt.content.kind is Kind.CIRCLE:
            return None
        person = await self._people.person(did_key(attempt.inviter))
        return replace(person, name=person.name or attempt.inviter_name or None)


def checked_invitation(text: str) -> Invitation:
    """Parse the text of an invitation. Raise DomainError if it is invalid."""
    try:
        return read_invitation(text)
    except BadInvitation as error:
        raise DomainError(ErrorCode.BAD_INVITATION, *_BAD_INVITATION_MESSAGES[error.flaw]) from None


def _attempt_has_problem(attempt: JoinAttempt, *codes: NoticeCode) -> bool:
    return any(code.matches(unreached.problem) for unreached in attempt.problems for code in codes)


def _find_range_obstacle(attempt: JoinAttempt) -> shapes.InvitationRange | None:
    """Return the invitation's range if it is limited, and the inviter's pkn has not answered."""
    invitation_range = range_of(attempt.content)
    if invitation_range is shapes.InvitationRange.INTERNET or is_local(attempt.content.addresses):
        return None
    # Many networks use the same private addresses.
    is_other_computer = _attempt_has_problem(attempt, NoticeCode.ANOTHER_PERSON, NoticeCode.OWN_ADDRESS)
    return invitation_range if attempt.is_unanswered or is_other_computer else None


def _unusable_invitation_error(reason: str) -> DomainError:
    hint = "ask the inviter to make room" if NoticeCode.TEAM_FULL.matches(reason) else "ask for a new one"
    return DomainError(ErrorCode.CONFLICT, reason, hint)
