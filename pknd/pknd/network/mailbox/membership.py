"""Joining and leaving a team through its mailbox.

A guest leaves a join request (a knock) in the mailbox. A member who has restored their data finds the team
again by its name. An admin answers the requests to join and to leave.
"""

import sqlite3
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial

from pkn_protocol.channel.messages import JoinState
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.mailboxes import LateGuest
from pkn_protocol.invitations.links import link_key, pin_of
from pkn_protocol.invitations.text import read_invitation
from pkn_protocol.mailbox.bodies import REFUSAL_KINDS, Knock, Letter, Refusal, make_knock
from pkn_protocol.mailbox.files import Cover, FileKind
from pkn_protocol.mailbox.receipts import (
    is_recently_expired,
    leavers_to_remove,
    own_knocks,
    unanswered_knocks,
)
from pkn_protocol.mailbox.snapshot import MailboxSnapshot
from pkn_protocol.mailbox.writing import RETENTION_MS
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.teams.changes import Rename, verified_changes
from pkn_protocol.teams.team import LogCircle
from pknd.base.errors import DomainError
from pknd.network.mailbox.letters import OpenedLetter
from pknd.network.mailbox.state import MailboxDependencies
from pknd.network.mailbox.storage import MailboxStorage
from pknd.social.circles.members.rejoin_requests import needs_admin_to_rejoin
from pknd.social.circles.members.seats import admit_guest, answer_leave_request
from pknd.social.circles.teams.continuations import follow_variant
from pknd.social.circles.teams.team_membership import MembershipDecision
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.social.circles import circle_choices, set_circle_choice
from pknd.storage.store.social.invitations import mark_secret_sent, saved_invitations
from pknd.storage.store.social.mailboxes import SavedMailbox
from pknd.storage.store.social.teams import team_from_root, team_of


def find_team(
    saved: SavedMailbox, known_circles: Sequence[str], letters: Sequence[OpenedLetter], me: AuthorId
) -> str | None:
    """Find the id of the team that a newly added mailbox belongs to.

    The team is identified by the mailbox's invitation link, or else by the team name that the user typed.
    Raise DomainError if several teams have that name. Blocking.
    """
    if saved.invitation:
        link = read_invitation(saved.invitation)
        circles = [*known_circles, *(opened.letter.circle for opened in letters)]
        return next((circle for circle in circles if pin_of(link.secret, circle) == link.pin), None)
    # Anybody who can write there could invent a team or a name, but cannot forge the user's letter.
    own_circles = {opened.letter.circle for opened in letters if opened.cover.author == me}
    letters = [
        opened for opened in letters if opened.cover.author == me or opened.letter.circle not in own_circles
    ]
    named_circles = {opened.letter.circle for opened in letters if _has_name(opened.letter, saved.name)}
    matching = sorted(
        (opened for opened in letters if opened.letter.circle in named_circles),
        key=lambda opened: opened.cover.time,
    )
    own_letters = [opened for opened in matching if opened.cover.author == me]
    # A founder's teams share a name only if the earlier one was deleted.
    circles = [opened.letter.circle for opened in own_letters or matching]
    candidates = {circle.partition("/")[0]: circle for circle in circles}
    if len(candidates) > 1:
        message = f'"{saved.address}" has {len(candidates)} teams called "{saved.name}"'
        raise DomainError(ErrorCode.AMBIGUOUS, message, "join with an admin's invitation")
    return next(iter(candidates.values()), None)


def _has_name(letter: Letter, name: str) -> bool:
    """Tell whether a letter's team has or had a name."""
    names = [name_in(letter.circle) or ""]
    # An invalid letter is reported once its team is found.
    with suppress(ValueError):
        acts = (change.act for change in verified_changes(letter.changes))
        names += [act.name for act in acts if isinstance(act, Rename)]
    return name.casefold() in map(str.casefold, names)


async def enter_named_team(deps: MailboxDependencies, storage: MailboxStorage, circle: str) -> None:
    """Enter a team that the user has identified by its name, without an invitation.

    The team may have continuations (new beginnings under other admins). In that case, follow the one for
    which the user wrote their latest letter (membership file) in the mailbox.
    """
    me = deps.env.keys.author
    own_covers = [
        entry.cover
        for entry in storage.entries
        if entry.kind is FileKind.LETTER and entry.cover and entry.cover.author == me
    ]

    def enter_team(db: sqlite3.Connection) -> None:
        if circle in circle_choices(db):
            return
        team = team_of(db, circle)
        for cover in sorted(own_covers, key=lambda cover: -cover.time):
            if team and cover.secret in team.log:
                break
            if team_from_root(db, circle, cover.secret):
                follow_variant(db, circle, cover.secret)
                return
        if team and me in team.people:
            set_circle_choice(db, circle, is_in=True)

    await deps.env.store.write(enter_team)
    await deps.people.on_circles_changed(())


async def join_or_knock(deps: MailboxDependencies, storage: MailboxStorage, mailbox: SavedMailbox) -> bool:
    """Enter an invitation's team, or post a join request. Return whether the guest must go on waiting."""
    env = deps.env
    view = deps.people.view
    invitations = await env.store.read(partial(saved_invitations, own=False))
    saved = next((invitation for invitation in invitations if invitation.text == mailbox.invitation), None)
    if saved is None or saved.joined_at or saved.end_reason:
        return False
    if mailbox.circle and await deps.joiner.join_via_mailbox(saved, mailbox.circle):
        return False
    link = saved.content
    key = link_key(link.secret).public
    await storage.read_messages([key])
    knocks = own_knocks(storage.entries, key, env.keys.device)
    for message in (entry.message for entry in storage.entries):
        if (
            isinstance(message, Refusal)
            and message.knock in knocks
            and pin_of(link.secret, message.circle) == link.pin
        ):
            await deps.joiner.on_knock_refused(saved, message.state)
            if message.state is not JoinState.WAITING:
                await storage.delete(knocks)
                return False
    if not knocks and not env.store.pause.is_blocked(f"invitation {saved.number}"):
        await env.store.write(lambda db: mark_secret_sent(db, saved.number))
        name = view.names.get(view.me, "")
        record = storage.signer.device_record
        cover = Cover(key, view.me, env.keys.device, env.now())
        await storage.post_message(
            FileKind.KNOCK, cover, make_knock(link.secret, name, view.me, cover.device, record)
        )
    return True


def late_guests(shelf: MailboxSnapshot) -> dict[AuthorId, LateGuest]:
    """Find the guests who asked to join through the mailbox with a link that has recently expired.

    Such a guest is not admitted automatically, but waits for the user's decision as an admin.
    """
    team = shelf.local_state.team
    return {
        cover.author: LateGuest(
            did_key(cover.author), request.name, team.links[cover.secret][0] + RETENTION_MS
        )
        for _, cover, request in unanswered_knocks(shelf)
        if _is_late(team, cover, shelf.local_state.now)
        if cover.author not in team.people and not needs_admin_to_rejoin(team, cover.author)
    }


def _is_late(team: LogCircle, knock: Cover, now: int) -> bool:
    """Tell whether a knock's link has just expired, and no admin took up the request before."""
    is_known = team.request_state(knock.secret, knock.author) is not None
    return is_recently_expired(team, knock.secret, now) and not is_known


async def answer_requests(
    deps: MailboxDependencies,
    storage: MailboxStorage,
    shelf: MailboxSnapshot,
    decisions: Mapping[AuthorId, bool] = {},
) -> None:
    """Answer, as an admin, the requests in a mailbox to join the team or to leave it.

    Requests to join are handled first, because a member's leaving makes the invitation links invalid.
    """
    env = deps.env
    local_state = shelf.local_state
    is_changed = False
    records = list[Record]()
    posted_refusals = {entry.message for entry in storage.entries if isinstance(entry.message, Refusal)}

    def admit(db: sqlite3.Connection, cover: Cover, request: Knock) -> MembershipDecision:
        guest = cover.author
        team = team_of(db, local_state.team.id) or local_state.team
        has_just_expired = _is_late(team, cover, env.now())
        if has_just_expired and guest in team.people:
            decision: MembershipDecision = JoinState.ADMITTED, None
        elif has_just_expired and guest not in decisions and not needs_admin_to_rejoin(team, guest):
            decision = JoinState.NOT_NOW, None
        else:
            allows_expired_link = has_just_expired and decisions.get(guest, True)
            decision = admit_guest(
                db, env, team.id, cover.secret, guest, request.name, allow_expired=allows_expired_link
            )
        if decision[0] is JoinState.ADMITTED:
            ingest(db, decode_record(request.device_record), now=env.now())
        return decision

    try:
        for name, cover, request in unanswered_knocks(shelf):
            if cover.author in deps.people.view.blocked:
                continue
            state, written_records = await env.store.write(partial(admit, cover=cover, request=request))
            is_changed = is_changed or written_records is not None
            records = records + (written_records or [])
            refusal = Refusal(local_state.team.id, name, state)
            is_posted = state is JoinState.WAITING and refusal in posted_refusals
            if state in REFUSAL_KINDS and not is_posted:
                own_cover = Cover(cover.secret, local_state.me, local_state.device, local_state.now)
                await storage.post_message(REFUSAL_KINDS[state], own_cover, refusal)
        for person in leavers_to_remove(shelf):
            _, written_records = await env.store.write(
                partial(answer_leave_request, env=env, audience=local_state.team.id, person=person)
            )
            is_changed = is_changed or written_records is not None
            records = records + (written_records or [])
    finally:
        if is_changed:
            await deps.people.on_circles_changed(records)
            await deps.people.release_circle_keys([local_state.team.id])
