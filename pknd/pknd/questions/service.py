"""Forwarding of a question to a friend, a colleague or a team (SPEC, Questions, Referrals).

`describe_passing` suggests whom to ask, and `share` publishes the referral. The answers come back through
`relay.py`.
"""

import asyncio
import sqlite3
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.referrals import MatchingNote, Passing
from pkn_protocol.control.remarks import Remark, ShareRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.questions.duties import ReportDuty, find_binding
from pkn_protocol.questions.facts import Side
from pkn_protocol.questions.speakers import hash_speaker
from pkn_protocol.records.circles import circle_of_one, only_member
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.model import Record, Referral
from pkn_protocol.records.referrals import (
    MAX_RECIPIENTS,
    REFERRED,
    audience_kind_of,
    may_pass_on,
    referral_in,
    referral_opening,
)
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.items.contents.reader import ContentReader
from pknd.items.links.mentions import without_petnames
from pknd.items.publishing.mails import quote_mails
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import same_heads
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.references import find_with_state
from pknd.items.remarks.answer_links import can_link
from pknd.items.remarks.onward import read_other_side
from pknd.items.remarks.service import RemarkService, validate_text
from pknd.items.versions.authorship import came_from_file, is_own_team_page
from pknd.items.versions.history import identify_person
from pknd.questions.public_names import public_name
from pknd.questions.statuses import report_draft
from pknd.search.expert_search import ExpertSearch, KnowingPerson
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.discussion.conversations import read_referrals, read_side
from pknd.storage.store.records.items.states import owner_of, state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.settings import DEVICE

_MAX_SUGGESTED_PEOPLE = 2
_MAX_SUGGESTED_NOTES = 3
_FETCH_TIMEOUT_SECONDS = 5.0


_ASKERS_CAVEAT = (
    "pkn notifies only the people who seem able to help, so it may notify nobody. "
    "To be sure that a person sees your question, mention them with @ in a comment."
)
"""Each reader's computer guesses by private notes too, so the asker cannot be told who was notified."""


def _depends_on_guesses(view: PeopleView, question: Record) -> bool:
    """Tell whether a question that may be passed on is personal news only where a guess says so."""
    is_for_team = question.audience in view.circles and question.audience not in view.teams_of_two
    return question.audience is None or (is_for_team and body_of(question).onward)


class Referrals:
    """Service with which the user, as a go-between, forwards other people's questions.

    The asker's and the expert's consents are fields of their own records.
    """

    def __init__(
        self,
        env: Environment,
        publisher: Publisher,
        remarks: RemarkService,
        contents: ContentReader,
        expert_search: ExpertSearch,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._remark_service = remarks
        self._contents = contents
        self._expert_search = expert_search

    def describe_passing(self, db: sqlite3.Connection, question: StoredRecord) -> Passing | None:
        """Describe where a forwarded question came from, or to whom the user may forward a question.

        The result includes notes that may answer it. Return None unless the record is a question's current
        version.
        """
        view = self._publisher.people
        record = question.record
        if record.kind != "question" or not question.head:
            return None
        owner = owner_of(db, record.item_id)
        guesses = self._expert_search.guess_answers(db, question)

        def describe_own(texts: Sequence[Record]) -> tuple[MatchingNote, ...]:
            return tuple(
                replace(_as_matching_note(text, view.me), can_link=can_link(db, view, record, text))
                for text in texts[:_MAX_SUGGESTED_NOTES]
            )

        solved = tuple(_as_matching_note(earlier, earlier.author) for earlier in guesses.solved)
        can_enclose_note = owner != view.me and owner in view.friends_and_colleagues
        referral = referral_in(record)
        other_side = read_other_side(db, view, record, record.id) if referral else None
        problem = other_side.problem if other_side else ""
        if referral:
            can_enclose_note = can_enclose_note and body_of(record).relays and not problem
        best_pages = guesses.team_pages[:_MAX_SUGGESTED_NOTES]
        own_texts = list(guesses.own_notes)
        if can_enclose_note:
            own_texts += (page for page in best_pages if _may_propose_copy(db, view, record, page))
        notes = describe_own(own_texts)
        team_pages = describe_own([page for page in best_pages if page not in own_texts[: len(notes)]])
        if referral is None:
            forwarding_info = self._describe_forwarding(db, view, question, owner, guesses.people)
            return replace(
                forwarding_info,
                notes=notes,
                takes_notes=can_enclose_note,
                solved=solved,
                team_pages=team_pages,
            )
        return Passing(
            asker=view.passed_on_name(referral.asker, owner),
            readers=referral.readers,
            notes=notes,
            takes_notes=can_enclose_note,
            problem=problem,
            solved=solved,
            team_pages=team_pages,
        )

    async def share(self, ref: str, request: ShareRequest) -> Remark:
        """Share an item. Another person's question is passed on instead, if it is sealed or the user asks."""
        store = self._env.store
        view = self._publisher.people
        stored, state = await store.read(lambda db: find_with_state(db, ref))
        record = stored.record
        is_others_question = record.kind == "question" and state.owner != view.me
        should_pass_on = request.onward or (is_others_question and record.audience)
        if not should_pass_on:
            return await self._remark_service.share(ref, request)
        if not is_others_question or not stored.head:
            raise DomainError(ErrorCode.CONFLICT, "only another person's current question can be passed on")
        _check_may_pass_on(record, state.owner)
        audience = _find_allowed_audience(view, record, state.owner, request.audience)
        referrals_by_audience = await store.read(lambda db: self._own_referrals(db, record.item_id))
        if audience in referrals_by_audience:
            referral = referrals_by_audience[audience]
            await self._check_not_trashed(referral)
            return self._remark_service.build_reply(referral, stored, unchanged=True)
        if len(referrals_by_audience) >= MAX_RECIPIENTS:
            message = f"you have passed it on {MAX_RECIPIENTS} times, the maximum"
            raise DomainError(ErrorCode.TOO_MANY, message, "ask others in your own words")
        request = await quote_mails(self._publisher.media, request)
        return await self._publish_referral(view, stored, state, audience, request.note)

    def _describe_forwarding(
        self,
        db: sqlite3.Connection,
        view: PeopleView,
        question: StoredRecord,
        owner: AuthorId | None,
        people: Iterable[KnowingPerson],
    ) -> Passing:
        """Describe to whom the user has forwarded a question, and who else may know the answer."""
        record = question.record
        audiences = list(self._own_referrals(db, record.item_id))
        notes_by_expert = _choose_experts(view, people, audiences)
        is_allowed = may_pass_on(record, owner)
        teams = [audience for audience in audiences if name_in(audience)]
        return Passing(
            is_allowed,
            _as_contributors(view, notes_by_expert),
            _as_contributors(view, (only_member(audience) for audience in audiences)),
            because=tuple(_as_matching_note(note, person) for person, note in notes_by_expert.items()),
            to_teams=body_of(record).relays,
            passed_to_teams=tuple(audience_label(view, team) for team in teams),
            disclosure=self._disclosure_notice(owner) if is_allowed else "",
            caveat=_ASKERS_CAVEAT if owner == view.me and _depends_on_guesses(view, record) else "",
        )

    def _disclosure_notice(self, asker: AuthorId | None) -> str:
        """Return the notice that the asker will learn of the forwarding, or "" if they will not."""
        view = self._publisher.people
        if asker is None or view.search_distances.get(asker) != 1:
            return ""
        return f"{view.label(asker)} is told when you pass it on, but not to whom"

    async def _check_not_trashed(self, referral: Record) -> None:
        state = await self._env.store.read(lambda db: state_of(db, referral.item_id))
        if state.is_trashed:
            step = NextStep(Step.RESTORE_ITEM, {"item": cid_text(state.item)})
            raise DomainError(ErrorCode.CONFLICT, "you have passed it on there, and it is in the trash", step)

    async def _publish_referral(
        self, view: PeopleView, question: StoredRecord, state: ItemState, audience: str, note: str
    ) -> Remark:
        """Commit a referral for `audience`, together with the status that binds it to the question."""
        record = question.record
        asker = state.owner
        if body_of(record).payload is not None:
            await self._contents.require(question, _FETCH_TIMEOUT_SECONDS)
        draft = await asyncio.to_thread(self._draft_referral, question, audience, note)
        [referral] = await self._publisher.sign([replace(draft, preconditions=(same_heads(state),))])
        asker_to_notify = asker if self._disclosure_notice(asker) else None
        readers = circle_of_one(asker_to_notify) if asker_to_notify else PRIVATE
        report = ReportDuty(Side(record.item_id, record), REFERRED, readers, (referral.record.id, record.id))
        await self._publisher.commit([referral, report_draft(report)])
        remark = self._remark_service.build_reply(referral.record, question)
        if not asker_to_notify:
            return remark
        notice = f"{view.label(asker_to_notify)} sees that you passed it on, but not to whom"
        return replace(remark, warnings=(notice, *remark.warnings))

    def _draft_referral(self, question: StoredRecord, audience: str, note: str) -> UnsignedVersion:
        """Draft a new question that quotes `question` and adds the user's note. This call blocks."""
        store = self._env.store
        record = question.record
        item = body_of(record)
        if note:
            note = validate_text(without_petnames(self._publisher.people, note), "note")
        self._publisher.sharing.check_text(note, audience)
        text = store.read_blocking(
            lambda db: read_text(db, store.files, question.record, max_bytes=MAX_SHOWN_TEXT_BYTES)
        )
        quoted_question = "".join(f"> {line}\n" for line in (text or item.title).splitlines())
        asker = public_name(self._publisher.people, record.author)
        markdown = f"{referral_opening(asker)}\n\n{quoted_question}\n{note}".strip()
        parsed = capture_markdown(markdown, fallback_title="")
        content = replace(parsed, kind=Kind.QUESTION, title=item.title, lang=item.lang)
        return UnsignedVersion(
            content, audience, origin=ContentOrigin.RELAYED, is_by_others=True
        ).with_fields(
            links=(record.item_id,),
            derived_from=record.id,
            referral=Referral(asker, audience_kind_of(record.audience)),
            relays=True,
            speaker_hash=hash_speaker(record.author, record.id),
        )

    def _own_referrals(self, db: sqlite3.Connection, question: Cid) -> dict[str, Record]:
        """Map each audience to which the user has forwarded a question to that referral's record."""
        me = self._env.keys.author
        side = read_side(db, question)
        referrals: dict[str, Record] = {}
        for candidate in read_referrals(db, side, me):
            referral = candidate.side
            if find_binding(side, candidate, me) and referral.version and not referral.has_ended:
                referrals[referral.audience or ""] = referral.version
        return referrals


def _check_may_pass_on(question: Record, asker: AuthorId | None) -> None:
    """Raise DomainError if the question is itself a referral, or its asker has not consented."""
    if referral_in(question):
        message = "this question was passed on to you, and pkn passes a question on only once"
        raise DomainError(ErrorCode.CONFLICT, message, "ask your friend in your own words")
    if not may_pass_on(question, asker):
        message = "the person who asks has not allowed you to pass this question on"
        raise DomainError(ErrorCode.CONFLICT, message, "ask your friend in your own words")


def _find_allowed_audience(view: PeopleView, question: Record, asker: AuthorId | None, name: str) -> str:
    """Find the audience that the user named. Raises DomainError if the question may not go there."""
    audience = find_audience(view, name)
    person = only_member(audience)
    is_other_team = audience in view.circles and audience != question.audience
    is_other_contact = person and person != asker and view.search_distances.get(person) == 1
    if not (is_other_team or is_other_contact):
        message = f"a question cannot be passed on to {name!r}"
        raise DomainError(ErrorCode.CONFLICT, message, "name one other friend, colleague or team")
    if is_other_team and not body_of(question).relays:
        message = "the person who asks has not allowed passing this question on to a team"
        raise DomainError(ErrorCode.CONFLICT, message, "name one of its members")
    return audience


def _choose_experts(
    view: PeopleView, people: Iterable[KnowingPerson], asked_audiences: Collection[str]
) -> dict[AuthorId, Record]:
    """Map the first of `people` who have not been asked yet to their best evidence."""
    notes_by_expert: dict[AuthorId, Record] = {}
    for person, note in people:
        if len(notes_by_expert) >= _MAX_SUGGESTED_PEOPLE:
            break
        was_asked = any(person in view.readers(audience) for audience in asked_audiences)
        if not was_asked:
            notes_by_expert.setdefault(person, note)
    return notes_by_expert


def _as_contributors(view: PeopleView, people: Iterable[AuthorId | None]) -> tuple[Contributor, ...]:
    return tuple(Contributor(*identify_person(view, person), own=False) for person in people if person)


def _may_propose_copy(db: sqlite3.Connection, view: PeopleView, question: Record, page: Record) -> bool:
    """Tell whether to propose sending a team's page: it is surely the user's, and a link would not do."""
    if can_link(db, view, question, page) or not is_own_team_page(db, page, view):
        return False
    # Only the computer that made a page knows whether it was imported.
    first_version = get_record(db, page.item_id)
    was_made_here = first_version is not None and first_version.record.by == DEVICE.get(db)
    return was_made_here and not came_from_file(db, page, view.me)


def _as_matching_note(note: Record, writer: AuthorId) -> MatchingNote:
    return MatchingNote(
        cid_text(note.item_id), body_of(note).title, did_key(writer), solved=note.kind == "question"
    )
