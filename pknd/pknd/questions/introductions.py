"""Introductions, which connect the two people at the ends of a forwarded question.

One of them encloses an invitation link to a new team of two, and the other joins it.
"""

import asyncio
import sqlite3
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.enclosures import IntroduceRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.invitations import InviteRequest, JoinRequest
from pkn_protocol.control.remarks import CommentRequest, Remark
from pkn_protocol.invitations.invitation import Kind
from pkn_protocol.records.ids import AuthorId, Cid, parse_cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.names import CIRCLE_NAME_BYTES, member_name
from pkn_protocol.records.rosters import named_circle
from pknd.base.advice import join_command
from pknd.base.errors import DomainError
from pknd.items.references import find_record
from pknd.items.remarks.onward import is_enclosure_recipient
from pknd.items.remarks.service import RemarkService, SignedEnclosure
from pknd.network.wiring import NetworkServices
from pknd.questions.enclosures import DEBOUNCE_SECONDS, Enclosures
from pknd.questions.note_answers import Addressee, NoteAnswers
from pknd.questions.public_names import public_name
from pknd.social.circles.teams.team_membership import confirmation_error
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.view import PeopleView
from pknd.social.wiring import SocialServices
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.records.sync.past import is_taken_from_readers
from pknd.storage.store.settings import OFFERED_TEAM
from pknd.storage.store.social.invitations import mark_team_of_two, saved_invitations
from pknd.storage.store.social.teams import known_circle

_CLEANUP_INTERVAL_SECONDS = 3600.0
_MAX_FIRST_NAME_BYTES = (CIRCLE_NAME_BYTES - len(" and  999")) // 2
_CONSENT_TEXT = (
    "{0} gets your id and address, and shares a team of two with you. You can then write to each other."
    " As a colleague, {0} sees when you are online,"
    " and finds your public notes and those of your friends, with their names."
    " {0} gets neither your searches nor what you write for trusted people."
    " The invitation passes through {1}, and you have only their word for who {0} is."
)


class _IntroductionOffer(NamedTuple):
    """A received offer. `note` is the enclosure that has the invitation link."""

    sender_name: str
    go_between: AuthorId
    note: Cid


class Introductions:
    """Service that sends and accepts offers to form a team of two, and cleans up after ended offers."""

    def __init__(
        self,
        env: Environment,
        social: SocialServices,
        network: NetworkServices,
        remarks: RemarkService,
        note_answers: NoteAnswers,
        enclosures: Enclosures,
    ) -> None:
        self._env = env
        self._social = social
        self._network = network
        self._remark_service = remarks
        self._note_answers = note_answers
        self._enclosures = enclosures
        self._offer_lock = asyncio.Lock()

    async def introduce(self, ref: str, request: IntroduceRequest) -> Remark:
        """Accept the offer `ref`, or send an offer below the forwarded question, answer or reply `ref`."""
        read_store = self._env.store.read
        stored = await read_store(partial(find_record, ref=ref))
        view = self._social.people.view
        offer = _as_received_offer(stored.record, view.me)
        if offer is None:
            return await self._make_offer(view, ref, request)
        if not await read_store(partial(is_enclosure_recipient, person=view.me, copy=stored.record)):
            raise DomainError(ErrorCode.CONFLICT, "this offer is for another person", "make one of your own")
        return await self._accept_offer(ref, offer, request)

    async def run(self) -> None:
        """Keep deleting the teams of offers that expired or were withdrawn."""
        changed = self._env.store.changes.wakeup(Topic.REMOVALS, Topic.OWN_TRASH)
        while True:
            await self._env.store.pause.wait()
            await self._clean_up_ended_offers()
            await changed.wait(_CLEANUP_INTERVAL_SECONDS, debounce=DEBOUNCE_SECONDS)

    async def _make_offer(self, view: PeopleView, ref: str, request: IntroduceRequest) -> Remark:
        """Send an offer to the person behind the go-between, once the user has agreed to the terms."""
        addressee = await self._env.store.read(partial(self._note_answers.find_addressee, ref=ref))
        if addressee.other_side is None:
            problem = "this question did not come through a friend"
            raise DomainError(ErrorCode.CONFLICT, problem, "write to its asker directly")
        if not request.yes:
            consent_text = _CONSENT_TEXT.format(addressee.name, view.label(addressee.person))
            consent_text += (
                f" Your name and words go to {addressee.comment_readers}. {addressee.delay_warning}"
            )
            raise confirmation_error(consent_text.rstrip(" ."), "nothing was sent")
        try:
            async with self._offer_lock:
                return await self._send_offer(ref, addressee, request.text or "Shall we connect?")
        finally:
            await self._clean_up_ended_offers()

    async def _send_offer(self, ref: str, addressee: Addressee, comment_text: str) -> Remark:
        """Create a team of two, and send its invitation link as an enclosure."""
        view = self._social.people.view
        store = self._env.store
        my_name = public_name(view, view.me)
        base_name = f"{_first_name(my_name)} and {_first_name(addressee.public_name)}"
        used_names = {name.casefold() for circle in view.circles.values() for name in circle.all_names}
        name = await store.write(lambda db: _reserve_team_name(db, view.me, base_name, used_names))
        await self._social.circles.create(name, CircleRequest())
        link = await self._network.invitations.invite_here(InviteRequest(circle=name))
        text = (
            f"# Connect with {my_name}\n\nAccept it at the comment that brought this note."
            f" It works for seven days. You can also type:\n\n    {join_command(link.invitation)}"
        )
        signed_drafts = await self._enclosures.sign(text, {}, addressee.person, parse_cid(addressee.question))
        signed_enclosure = SignedEnclosure(signed_drafts, introduces=True)
        team = named_circle(view.me, name)
        await store.write(partial(OFFERED_TEAM.of(team).put, value=signed_enclosure.note))
        remark = await self._note_answers.write_comment(ref, addressee, comment_text, signed_enclosure)
        notice = f"{addressee.name} can accept for seven days, unless you delete this comment"
        return replace(remark, warnings=(*remark.warnings, notice))

    async def _accept_offer(self, ref: str, offer: _IntroductionOffer, request: IntroduceRequest) -> Remark:
        """Join the team of an offer's invitation, once the user has agreed to the terms."""
        name = self._social.people.view.passed_on_name(offer.sender_name, offer.go_between)
        text = await self._enclosures.read_received_text(offer.note, offer.go_between)
        if text is None:
            raise DomainError(ErrorCode.RETRACTED, "this offer was withdrawn", "make one of your own")
        if self._network.joins.check_invitation(text).kind is not Kind.CIRCLE:
            problem = f"this invitation would make you trust {name}, so it is no introduction"
            raise DomainError(ErrorCode.BAD_INVITATION, problem, "make an offer of your own")
        if not request.yes:
            consent_text = _CONSENT_TEXT.format(name, self._social.people.view.label(offer.go_between))
            raise confirmation_error(
                f"{consent_text} {name} is the team's admin, and can add other people later."
                " The question's readers see your name and that you accepted",
                "nothing was sent",
            )
        join_result = await self._network.joins.join(JoinRequest(text), is_offer=True)
        remark = await self._remark_service.comment(
            ref, CommentRequest(request.text or "Accepted.", onward=True)
        )
        if join_result.circle is None:
            notice = f"{name}'s computer was not reached yet; pkn keeps trying until the offer expires"
        else:
            notice = f"you and {name} are now connected, and can ask and write to each other"
        return replace(remark, warnings=(*remark.warnings, notice))

    async def _clean_up_ended_offers(self) -> None:
        """Remove the links of expired or withdrawn offers, and delete their teams if nobody joined."""
        store = self._env.store
        async with self._offer_lock:
            ended_offers = await store.read(self._find_ended_offers)
            for team, links in ended_offers.items():
                for number in links:
                    await self._network.invitations.remove(number)
                # Only after the link is removed, since a guest may just have joined.
                await self._delete_team_if_unused(team)
                await store.write(OFFERED_TEAM.of(team).remove)

    async def _delete_team_if_unused(self, team: str) -> None:
        """Delete a team if the user is the only member that it ever had."""
        circle = await self._env.store.read(partial(known_circle, circle=team))
        view = self._social.people.view
        if not circle or team not in view.circles:
            return
        if circle.people | circle.former == {view.me}:
            await self._social.circles.delete(audience_label(view, team))

    def _find_ended_offers(self, db: sqlite3.Connection) -> dict[str, list[int]]:
        """Map the team of each expired or withdrawn offer to the number of its link, if that still exists."""
        ended: dict[str, list[int]] = {}
        for team, note in OFFERED_TEAM.members(db).items():
            links = [link for link in saved_invitations(db, own=True) if link.circle == team]
            if not links:
                ended[team] = []
                continue
            has_expired = links[0].content.expires <= self._env.now()
            offer = get_record(db, Cid(note))
            if has_expired or offer is None or is_taken_from_readers(db, offer.record):
                ended[team] = [links[0].number]
        return ended


def _as_received_offer(record: Record, me: AuthorId) -> _IntroductionOffer | None:
    """Return the offer in a comment that another person relayed. Return None for any other record."""
    body = record.body
    if not isinstance(body, Comment) or record.author == me:
        return None
    if body.introduces and body.encloses and body.speaker:
        return _IntroductionOffer(body.speaker, record.author, body.encloses)
    return None


def _reserve_team_name(db: sqlite3.Connection, me: AuthorId, base_name: str, used_names: set[str]) -> str:
    """Find a free name by numbering `base_name`, and record its team as offered."""
    name = base_name
    number = 1
    while name.casefold() in used_names or known_circle(db, named_circle(me, name)):
        number += 1
        name = f"{base_name} {number}"
    team = named_circle(me, name)
    mark_team_of_two(db, team)
    OFFERED_TEAM.of(team).put(db, b"")
    return name


def _first_name(name: str) -> str:
    first = member_name(name).partition(" ")[0].lstrip("-")
    return first.encode()[:_MAX_FIRST_NAME_BYTES].decode(errors="ignore") or "friend"
