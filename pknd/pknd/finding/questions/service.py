"""Forwarding of a question to a friend, a colleague or a team (SPEC, Questions, Referrals)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterable
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.referrals import MatchingNote, Passing
from pkn_protocol.control.remarks import Remark, ShareRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.pages.history import body_of
from pkn_protocol.questions.duties import ReportDuty, find_binding
from pkn_protocol.questions.facts import Side
from pkn_protocol.records.circles import circle_of_one, only_member
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.model import Record, Referral
from pkn_protocol.records.referrals import (
    MAX_RECIPIENTS,
    REFERRED,
    audience_kind_of,
    may_pass_on,
    referral_in,
)
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.finding.questions.public_names import public_name
from pknd.finding.questions.relay import report_draft
from pknd.finding.search.expert_search import ExpertSearch
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.parsed_content import ItemKind
from pknd.library.contents.reader import ContentReader
from pknd.library.links.mentions import without_petnames
from pknd.library.publishing.preconditions import same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.version_drafts import UnsignedVersion
from pknd.library.references import find_with_state
from pknd.library.remarks.onward import read_other_side
from pknd.library.remarks.service import RemarkService, check_no_secret, validate_text
from pknd.library.versions.history import identify_person
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.conversations import read_referrals, read_side
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.states import owner_of, state_of

_MAX_SUGGESTED_PEOPLE = 2
_MAX_NOTES = 3
_FETCH_TIMEOUT_SECONDS = 5.0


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
        self._remarks = remarks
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
        relays = body_of(record).relays

        def find_notes(*, own: bool) -> list[Record]:
            return [] if owner == view.me else self._expert_search.find_answering_notes(db, question, own=own)

        def as_contributors(keys: Iterable[AuthorId | None]) -> tuple[Contributor, ...]:
            return tuple(Contributor(*identify_person(view, key), own=False) for key in keys if key)

        notes = _as_matching_notes(find_notes(own=True)[:_MAX_NOTES])
        takes_notes = owner != view.me and owner in view.neighbours
        if (referral := referral_in(record)) is not None:
            other_side = read_other_side(db, view, record, record.id)
            problem = other_side.problem if other_side else ""
            return Passing(
                asker=referral.asker,
                readers=referral.readers,
                notes=notes,
                takes_notes=takes_notes and relays and not problem,
                problem=problem,
            )
        referrals_by_audience = self._own_referrals(db, record.item_id)
        best_notes = dict[AuthorId, Record]()
        for note in find_notes(own=False):
            if len(best_notes) < _MAX_SUGGESTED_PEOPLE and not any(
                note.author in view.readers(audience) for audience in referrals_by_audience
            ):
                best_notes.setdefault(note.author, note)
        return Passing(
            may_pass_on(record, owner),
            as_contributors(best_notes),
            as_contributors(map(only_member, referrals_by_audience)),
            because=_as_matching_notes(best_notes.values()),
            notes=notes,
            takes_notes=takes_notes,
            to_teams=relays,
            passed_to_teams=tuple(
                audience_label(view, audience) for audience in referrals_by_audience if name_in(audience)
            ),
            disclosure=self._disclosure_notice(owner) if may_pass_on(record, owner) else "",
        )

    def _disclosure_notice(self, asker: AuthorId | None) -> str:
        """Return the notice that the asker will learn of the forwarding, or "" if they will not."""
        view = self._publisher.people
        if asker is None or view.search_distances.get(asker) != 1:
            return ""
        return f"{view.name(asker)[0]} is told when you pass it on, but not to whom"

    async def share(self, ref: str, request: ShareRequest) -> Remark:
        """Share an item. Another person's question is passed on instead, if it is sealed or the user asks."""
        store = self._env.store
        view = self._publisher.people
        stored, state = await store.read(lambda db: find_with_state(db, ref))
        record = stored.record
        owner = state.owner
        is_others_question = record.kind == "question" and owner != view.me
        if not (request.onward or (is_others_question and record.audience)):
            return await self._remarks.share(ref, request)
        if not is_others_question or not stored.head:
            raise DomainError(ErrorCode.CONFLICT, "only another person's current question can be passed on")
        if referral_in(record):
            message = "this question was passed on to you, and pkn passes a question on only once"
            raise DomainError(ErrorCode.CONFLICT, message, "ask your friend in your own words")
        if not may_pass_on(record, owner):
            message = "the person who asks has not allowed you to pass this question on"
            raise DomainError(ErrorCode.CONFLICT, message, "ask your friend in your own words")
        audience = find_audience(view, request.audience)
        person = only_member(audience)
        is_team = audience in view.circles and audience != record.audience
        if not (is_team or (person and person != owner and view.search_distances.get(person) == 1)):
            message = f"a question cannot be passed on to {request.audience!r}"
            raise DomainError(ErrorCode.CONFLICT, message, "name one other friend, colleague or team")
        if is_team and not body_of(record).relays:
            message = "the person who asks has not allowed passing this question on to a team"
            raise DomainError(ErrorCode.CONFLICT, message, "name one of its members")
        referrals_by_audience = await store.read(lambda db: self._own_referrals(db, record.item_id))
        if audience in referrals_by_audience:
            if (
                referral := await store.read(lambda db: state_of(db, referrals_by_audience[audience].item_id))
            ).is_trashed:
                step = NextStep(Step.RESTORE_ITEM, {"item": cid_text(referral.item)})
                raise DomainError(
                    ErrorCode.CONFLICT, "you have passed it on there, and it is in the trash", step
                )
            return self._remarks.build_reply(referrals_by_audience[audience], stored, unchanged=True)
        if len(referrals_by_audience) >= MAX_RECIPIENTS:
            message = f"you have passed it on {MAX_RECIPIENTS} times, the maximum"
            raise DomainError(ErrorCode.TOO_MANY, message, "ask others in your own words")
        if body_of(record).payload is not None:
            await self._contents.require(stored, _FETCH_TIMEOUT_SECONDS)
        draft = await asyncio.to_thread(self._draft_referral, stored, audience, request.note)
        [signed_draft] = await self._publisher.sign([replace(draft, preconditions=(same_heads(state),))])
        disclosure = self._disclosure_notice(owner)
        readers = circle_of_one(owner) if owner and disclosure else PRIVATE
        report = ReportDuty(
            Side(record.item_id, record), REFERRED, readers, (signed_draft.record.id, record.id)
        )
        await self._publisher.commit([signed_draft, report_draft(report)])
        remark = self._remarks.build_reply(signed_draft.record, stored)
        notices = (
            [f"{view.name(owner)[0]} sees that you passed it on, but not to whom"]
            if owner and disclosure
            else []
        )
        return replace(remark, warnings=(*notices, *remark.warnings))

    def _draft_referral(self, question: StoredRecord, audience: str, note: str) -> UnsignedVersion:
        store = self._env.store
        record = question.record
        item = body_of(question.record)
        note = note and validate_text(without_petnames(self._publisher.people, note), "note")
        check_no_secret(note, audience)
        text = store.read_blocking(
            lambda db: read_text(db, store.files, question, max_bytes=MAX_SHOWN_TEXT_BYTES)
        )
        quoted = "".join(f"> {line}\n" for line in (text or item.title).splitlines())
        asker = public_name(self._publisher.people, record.author)
        parsed = capture_markdown(f"{asker} asks:\n\n{quoted}\n{note}".strip(), fallback_title="")
        return UnsignedVersion(
            replace(parsed, kind=ItemKind.QUESTION, title=item.title, lang=item.lang),
            audience,
            is_by_others=True,
        ).with_fields(
            links=(record.item_id,),
            derived_from=record.id,
            referral=Referral(asker, audience_kind_of(record.audience)),
            relays=True,
        )

    def _own_referrals(self, db: sqlite3.Connection, question: Cid) -> dict[str, Record]:
        """Map each audience to which the user has forwarded a question to that referral's record."""
        me = self._env.keys.author
        side = read_side(db, question)
        referrals = (
            passage.side for passage in read_referrals(db, side, me) if find_binding(side, passage, me)
        )
        return {
            referral.audience or "": referral.version
            for referral in referrals
            if referral.version and not referral.has_ended
        }


def _as_matching_notes(notes: Iterable[Record]) -> tuple[MatchingNote, ...]:
    return tuple(
        MatchingNote(cid_text(note.item_id), body_of(note).title, did_key(note.author)) for note in notes
    )
