"""Relay of answers and replies between the two sides of a forwarded question (SPEC, Questions)."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from pkn_protocol.control.status import Alert, LogLevel
from pkn_protocol.pages.history import body_of
from pkn_protocol.questions.duties import CopyDuty, Duty, ForbidDuty, ReportDuty, RetractDuty, plan_duties
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Comment
from pkn_protocol.records.referrals import (
    ANSWER_SEPARATOR,
    MAX_ANSWER_BYTES,
    PASSED_ON,
    REPLY_SEPARATOR,
    STATUS_TEXTS,
    forbidding_fields,
    is_enclosure,
    is_kept_note,
)
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.finding.questions.enclosures import DEBOUNCE_SECONDS, Enclosures
from pknd.finding.questions.public_names import public_name
from pknd.formats.capture.syntax.excerpts import truncate_utf8
from pknd.library.links.public_ids import with_public_ids
from pknd.library.publishing.gate import UnsignedRecord, retraction_draft
from pknd.library.publishing.preconditions import (
    Precondition,
    WriteConflict,
    not_ended_or_erased,
    same_result,
)
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.version_drafts import SignedDraft
from pknd.library.remarks.answer_notes import may_write
from pknd.library.remarks.service import audience_of_remark
from pknd.social.trust.audiences import describe_audience
from pknd.storage.environment import Environment
from pknd.storage.store.changes import MAX_CONVERSATION_ITEMS, Topic
from pknd.storage.store.records.conversations import copied_originals, question_of, read_carried_question
from pknd.storage.store.records.fields import STATUS_MARK
from pknd.storage.store.records.lookup import StoredRecord, get_record, stored_versions
from pknd.storage.store.records.states import current_version, owner_of, state_of
from pknd.storage.store.settings import COPIED_ANSWER

_FIRST_RETRY_SECONDS = 2.0
_MAX_RETRY_SECONDS = 900.0
_HAS_OWN_MARK = f"mark IN ('{PASSED_ON}', '{STATUS_MARK}') AND author = ?"


class _RelayPlan(NamedTuple):
    """The writes that a question or note needs, and the ids of the items whose changes may require more."""

    writes: list[Callable[[], Awaitable[object]]]
    dependencies: set[Cid]
    has_deletions: bool = False
    alert: Alert | None = None


def report_draft(report: ReportDuty, *preconditions: Precondition) -> UnsignedRecord:
    """Draft the comment that reports a forwarded question's status."""
    about = report.side.version.id if report.side.version else report.side.item
    body = Comment(about, STATUS_TEXTS[report.status], base=report.base, status=report.status)
    return UnsignedRecord(
        "comment", report.audience, report.side.item, body=body, preconditions=preconditions
    )


class Relay:
    """Background task that writes the records which a go-between owes, and deletes obsolete enclosures.

    Its "subjects" are the questions that the user passed on, and the notes that the user sent, relayed or
    kept.
    """

    def __init__(self, env: Environment, publisher: Publisher, enclosures: Enclosures) -> None:
        self._env = env
        self._publisher = publisher
        self._enclosures = enclosures
        self._subjects_by_dependency = defaultdict[Cid, set[Cid]](set)
        self._alerts: dict[Cid, Alert] = {}

    async def alerts(self) -> list[Alert]:
        return list(self._alerts.values())

    async def run(self) -> None:
        """Process each subject again whenever its records change. Unrelated writes cost nothing here."""
        store = self._env.store
        backoff = 0.0
        changed = store.changes.wakeup(Topic.CONVERSATIONS, Topic.PEOPLE, Topic.CONNECTIONS)
        planned_for = None
        unfinished = set[Cid]()
        while True:
            await store.pause.wait()
            queue = store.changes.conversation_items
            view = self._publisher.people
            people = (
                view.opinions,
                view.circles,
                view.stale_members,
                view.left_circles,
                view.removed_devices,
            )
            replan_all = people != planned_for or len(queue) == MAX_CONVERSATION_ITEMS
            planned_for = people
            touched = {Cid(queue.popleft()) for _ in range(len(queue))}
            subjects = unfinished.union(*(self._subjects_by_dependency.get(cid, ()) for cid in touched))
            if replan_all:
                subjects.update(*self._subjects_by_dependency.values())
                self._subjects_by_dependency.clear()
            if replan_all or touched:
                subjects |= await store.read(
                    partial(self._find_subjects, among=None if replan_all else touched)
                )
            unfinished = await self._process_subjects(subjects)
            backoff = min(2 * backoff or _FIRST_RETRY_SECONDS, _MAX_RETRY_SECONDS) if unfinished else 0
            if await changed.wait(backoff or None, debounce=DEBOUNCE_SECONDS):
                backoff = 0

    async def _process_subjects(self, subjects: Collection[Cid]) -> set[Cid]:
        """Carry out the writes that `subjects` need. Return the subjects that must be retried."""
        store = self._env.store
        unfinished = set[Cid]()
        has_deleted = False
        for subject in sorted(subjects):
            plan = await store.read(partial(self._plan_subject, subject=subject))
            for cid in plan.dependencies:
                self._subjects_by_dependency[cid].add(subject)
            self._alerts.pop(subject, None)
            if plan.alert:
                self._alerts[subject] = plan.alert
            has_deleted |= plan.has_deletions
            for write in plan.writes:
                try:
                    await write()
                except DomainError as error:
                    # Pictures may be on their way, and a section may wait for a removal.
                    level = LogLevel.DEBUG if isinstance(error, WriteConflict) else LogLevel.WARNING
                    log.event("answer.not_passed_on", level, reason=error.code)
                    unfinished.add(subject)
        if has_deleted:
            await store.erase_traces()
        return unfinished

    def _find_subjects(self, db: sqlite3.Connection, among: Collection[Cid] | None) -> set[Cid]:
        """Find the subjects that the items in `among` are or belong to. With None, find all subjects."""
        me = self._env.keys.author
        if among is None:
            rows = db.execute(
                "SELECT item FROM record INDEXED BY record_derived WHERE (is_enclosure OR is_derived)"  # noqa: S608
                " AND (kind = 'question' OR (kind = 'note' AND author = ?))"
                f" UNION SELECT item FROM record INDEXED BY record_mark WHERE {_HAS_OWN_MARK}",
                (me, me),
            )
            among = [Cid(item) for (item,) in rows]
        subjects: set[Cid] = set()
        marked_query = f"SELECT 1 FROM record WHERE item = ? AND {_HAS_OWN_MARK} LIMIT 1"  # noqa: S608
        for item in among:
            current = current_version(db, item) if owner_of(db, item) == me else None
            if current and question_of(current.record):
                subjects.update(
                    filter(None, (question_of(version.record) for version in stored_versions(db, item)))
                )
            elif self._find_own_note(db, item) or db.execute(marked_query, (item, me)).fetchone():
                subjects.add(item)
        return subjects

    def _find_own_note(self, db: sqlite3.Connection, item: Cid) -> StoredRecord | None:
        """Return the item's current version if it is one of the user's enclosures or kept notes."""
        current = current_version(db, item) if owner_of(db, item) == self._env.keys.author else None
        return current if current and (is_enclosure(current.record) or is_kept_note(current.record)) else None

    def _plan_subject(self, db: sqlite3.Connection, subject: Cid) -> _RelayPlan:
        if note := self._find_own_note(db, subject):
            return self._plan_note(db, note)
        keys = self._env.keys
        conversation = read_carried_question(db, subject, keys.author)
        duties = plan_duties(conversation, self._publisher.people, keys.device)
        sides = (conversation.question, *(passage.side for passage in conversation.referrals))
        return _RelayPlan(
            [self._prepare_write(db, duty, subject) for duty in duties],
            {side.item for side in sides} | copied_originals(sides, keys.author),
            has_deletions=any(isinstance(duty, RetractDuty) for duty in duties),
        )

    def _plan_note(self, db: sqlite3.Connection, note: StoredRecord) -> _RelayPlan:
        is_obsolete, dependencies = self._enclosures.check_obsolete(db, note)
        if not is_obsolete:
            return _RelayPlan([], dependencies)
        view = self._publisher.people
        audience = note.record.audience or ""
        if may_write(view, audience):
            return _RelayPlan(
                [partial(self._enclosures.delete, note.record.item_id)], dependencies, has_deletions=True
            )
        problem = (
            f"the note {body_of(note.record).title!r} was taken back, but your copy stays with"
            f" {describe_audience(view, audience)}, since you can no longer write there"
        )
        hint = f"ask an admin to erase pkn:{cid_text(note.record.item_id)}"
        return _RelayPlan([], dependencies, alert=Alert("kept-note-stays", problem, hint))

    def _prepare_write(
        self, db: sqlite3.Connection, duty: Duty, question: Cid
    ) -> Callable[[], Awaitable[object]]:
        match duty:
            case CopyDuty():
                return partial(self._commit_copy, duty, *self._draft_copy(db, duty, question))
            case ReportDuty():
                draft = report_draft(duty, not_ended_or_erased(state_of(db, duty.side.item)))
            case ForbidDuty():
                audience = self._remark_audience(db, duty.side.item)
                draft = retraction_draft(audience, duty.copy_id, extra=forbidding_fields(duty.original))
            case RetractDuty():
                draft = retraction_draft(duty.audience, duty.record_id)
        return partial(self._publisher.commit, [draft])

    def _remark_audience(self, db: sqlite3.Connection, item: Cid) -> str:
        version = current_version(db, item)
        if version is None:
            raise LookupError("a duty on an item that is not here")
        return audience_of_remark(db, version, self._publisher.people)

    def _draft_copy(
        self, db: sqlite3.Connection, duty: CopyDuty, question: Cid
    ) -> tuple[UnsignedRecord, Comment]:
        """Draft the relayed copy of a comment. The returned body still names the original's enclosure."""
        view = self._publisher.people
        original = duty.original
        earlier_copy = duty.existing_copy
        comment = original.comment
        version = original.record.id
        speaker = public_name(view, original.author)
        source = duty.source.version or original.record
        text = truncate_utf8(
            with_public_ids(db, source, comment.text, original.author, view.me), MAX_ANSWER_BYTES
        )
        is_reply = duty.source.item == question
        body = Comment(
            duty.about,
            speaker + (REPLY_SEPARATOR if is_reply else ANSWER_SEPARATOR) + text,
            base=tuple(dict.fromkeys((original.comment_id, version))),
            mark=PASSED_ON,
            speaker=speaker,
            encloses=comment.encloses,
            introduces=comment.introduces,
            for_readers=comment.for_readers and not is_reply,
            via=duty.via,
        )
        draft = UnsignedRecord(
            "comment",
            self._remark_audience(db, duty.target.item),
            duty.target.item,
            tuple(dict.fromkeys((earlier_copy.comment_id, earlier_copy.record.id))) if earlier_copy else (),
            after=earlier_copy.record.time if earlier_copy else 0,
            in_transaction=partial(COPIED_ANSWER.of(duty.via, version).put, value=version),
            preconditions=[
                not_ended_or_erased(state_of(db, question)),
                not_ended_or_erased(state_of(db, duty.via)),
                same_result(
                    db,
                    partial(_are_current, ids=(version, *([earlier_copy.record.id] if earlier_copy else ()))),
                ),
            ],
        )
        return draft, body

    async def _commit_copy(self, duty: CopyDuty, draft: UnsignedRecord, body: Comment) -> None:
        """Commit the relayed copy of a comment, with a copy of its enclosure if it has one."""
        signed_drafts: list[SignedDraft] = []
        if original := body.encloses:
            note = duty.existing_copy.comment.encloses if duty.existing_copy else None
            if duty.existing_copy is None:
                signed_drafts = await self._enclosures.sign_relayed_copy(
                    original, duty.original.author, duty.reader, duty.target.item
                )
                note = signed_drafts[0].record.id if signed_drafts else None
            address = f"(pkn:{cid_text(note)})" if note else " (not passed on)"
            text = body.text.replace(f"(pkn:{cid_text(original)})", address)
            body = replace(body, text=text, encloses=note)
        body = replace(body, for_readers=body.for_readers and body.encloses is not None)
        await self._publisher.commit([*signed_drafts, replace(draft, body=body)])


def _are_current(db: sqlite3.Connection, ids: Collection[Cid]) -> bool:
    return all((stored := get_record(db, cid)) and stored.shown for cid in ids)
