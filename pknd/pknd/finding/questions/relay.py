"""The go-between's copies of answers and replies, which follow their originals (SPEC, Records, Referrals)."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from pkn_protocol.control.status import LogLevel
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.referrals import ANSWER_BYTES, ANSWERS, MOST_ANSWERS, PASSED_ON, REPLIES
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.finding.questions.enclosures import GATHER_SECONDS, Enclosures
from pknd.finding.questions.records import Copy, has_ended, is_retracted, own_copies, own_name, own_referrals
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.library.links.public_ids import with_public_ids
from pknd.library.publishing.gate import UnsignedRecord, retraction_draft
from pknd.library.publishing.premises import goes_on, same_remarks
from pknd.library.publishing.publisher import Made, Publisher
from pknd.library.remarks.onward import onward_comments
from pknd.library.remarks.service import audience_of_remark
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.lookup import Held, get
from pknd.storage.store.records.remarks import current_remark, name_of
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.settings import COPIED_ANSWER, DELETED_ANSWER, ENCLOSED

_MOST_COPIES = 6 * MOST_ANSWERS
"""For one referral, replies and edits included. Each is news to its readers."""
_FIRST_RETRY_SECONDS, _LAST_RETRY_SECONDS = 2.0, 900.0


class _Due(NamedTuple):
    """A copy to write. Its `body` still names the original's enclosure."""

    draft: UnsignedRecord
    body: Comment
    writer: AuthorId
    reader: AuthorId
    earlier: Copy | None


class Relay:
    def __init__(self, env: Environment, publisher: Publisher, enclosures: Enclosures) -> None:
        self._env, self._publisher, self._enclosures = env, publisher, enclosures

    async def run(self) -> None:
        """Keep copying comments, and retracting the words that their writers took back."""
        store, pause = self._env.store, 0.0
        changed = store.changes.wakeup(Topic.REMARKS, Topic.STATES, Topic.PEOPLE, Topic.CONNECTIONS)
        while True:
            await store.pause.wait()
            if deleted := await store.read(self._deleted):
                await store.write(partial(_note_deleted, names=deleted))
            outcomes = [await self._try(work) for work in await store.read(self._plan)]
            pause = 0 if all(outcomes) else min(2 * pause or _FIRST_RETRY_SECONDS, _LAST_RETRY_SECONDS)
            if await changed.wait(pause or None, gather=GATHER_SECONDS):
                pause = 0

    async def _try(self, work: UnsignedRecord | _Due) -> bool:
        try:
            if isinstance(work, _Due):
                await self._copy(work)
            else:
                await self._publisher.commit([work])
                await self._env.store.erase_traces()
        except DomainError as error:
            # Pictures may be on their way, and a section may wait for a removal.
            log.event("answer.not_passed_on", LogLevel.WARNING, reason=error.code)
            return False
        return True

    async def _copy(self, due: _Due) -> None:
        body, made = due.body, list[Made]()
        if original := body.encloses:
            if due.earlier is None:
                made = await self._enclosures.copy(original, due.writer, due.reader)
            note = made[0].record.id if made else due.earlier.enclosure if due.earlier else None
            address = f"(pkn:{cid_text(note)})" if note else " (not passed on)"
            body = replace(
                body, text=body.text.replace(f"(pkn:{cid_text(original)})", address), encloses=note
            )
        along = (
            partial(ENCLOSED.of(made[0].record.id).put, value=due.draft.item)
            if made and due.draft.item
            else None
        )
        await self._publisher.commit([*made, replace(due.draft, body=body)], along=along)

    def _plan(self, db: sqlite3.Connection) -> list[UnsignedRecord | _Due]:
        keys, retractions, due = self._env.keys, list[UnsignedRecord](), list[_Due]()
        copies = own_copies(db, keys.author)
        for referral, item in own_referrals(db, keys.author):
            state = state_of(db, item)
            # The trash must not destroy the notes that the asker got, and these go with the referral.
            is_withdrawn = state.is_trashed and not _has_brought_notes(db, referral, item, copies)
            if is_withdrawn or has_ended(db, item, body_of(referral).derived_from):
                retractions.append(retraction_draft(referral.audience, referral.item_id))
            elif referral.by == keys.device and state.heads and (question := current_version(db, item)):
                due += self._due(db, referral, question, copies)
        renewed = {work.body.base[0] for work in due}
        for copy in (copy for copy in copies if copy.name not in renewed):
            if original := get(db, copy.version):
                # Another device of the user is about to copy the edit.
                is_over = (
                    copy.record.by == keys.device and current_remark(db, original).record.id != copy.version
                )
            else:
                is_over = is_retracted(db, copy.name)
            if is_over:
                # Its enclosure then goes too, even if another device stored it.
                along = (
                    partial(ENCLOSED.of(copy.enclosure).put, value=copy.record.item_id)
                    if copy.enclosure
                    else None
                )
                retractions.append(retraction_draft(copy.record.audience, name_of(copy.record), along=along))
        return [*retractions, *due]

    def _due(
        self, db: sqlite3.Connection, referral: Record, question: Held, copies: Sequence[Copy]
    ) -> list[_Due]:
        """Plan the copies of one conversation, in both directions."""
        view, item = self._publisher.people, question.record.item_id
        passed, asker = current_version(db, referral.item_id), state_of(db, item).owner
        if passed is None or asker is None or question.record.audience in view.left or asker in view.blocked:
            return []
        copy_of = {copy.name: copy for copy in copies if copy.record.item in (item, referral.item_id)}
        twins = {name: name_of(copy.record) for name, copy in copy_of.items()}
        twins |= {copy: name for name, copy in twins.items()}
        rows = db.execute(
            "SELECT author FROM record WHERE item = ? AND kind = 'comment' AND shown", (referral.item_id,)
        )
        experts = view.readers(referral.audience or "").intersection(author for (author,) in rows) - {asker}
        answers = {
            name: said
            for person in experts
            if view.steps.get(person) == 1
            for name, said in onward_comments(db, referral.item_id, person).items()
        }
        ways = [(said, passed, question, asker) for said in answers.values()]
        replies = onward_comments(db, item, asker)
        ways += [
            (said, question, passed, answer.author)
            for said in replies.values()
            if (answer := answers.get(twins.get(_answered(said, replies), said.id)))
        ]
        written, due = COPIED_ANSWER.of(referral.item_id, ""), list[_Due]()
        for said, here, there, reader in ways:
            name, speaker = name_of(said), own_name(view, said.author)
            earlier = copy_of.get(name)
            is_copied = (earlier and earlier.version == said.id) or written.of(said.id).exists(db)
            if is_copied or DELETED_ANSWER.of(name).exists(db) or not isinstance(said.body, Comment):
                continue
            parent = said.body.about
            if (
                not earlier
                and (parent in answers or parent in replies)
                and parent not in twins
                and not DELETED_ANSWER.of(parent).exists(db)
            ):
                continue  # The parent's copy wakes this loop again.
            words = clipped(
                with_public_ids(db, here.record, said.body.text, said.author, view.me), ANSWER_BYTES
            )
            body = Comment(
                twins.get(parent, there.record.id),
                speaker + (REPLIES if said.author == asker else ANSWERS) + words,
                base=tuple(dict.fromkeys((name, said.id))),
                mark=PASSED_ON,
                speaker=speaker,
                encloses=said.body.encloses,
                introduces=said.body.introduces,
            )
            draft = UnsignedRecord(
                "comment",
                audience_of_remark(db, there, view),
                there.record.item_id,
                tuple(dict.fromkeys((name_of(earlier.record), earlier.record.id))) if earlier else (),
                # Without this note, a copy that the user deletes would be written again.
                along=partial(written.of(said.id).put, value=said.id),
                premises=[goes_on(state_of(db, item)), same_remarks(db, said.item_id)],
            )
            due.append(_Due(draft, body, said.author, reader, earlier))
        return due[: max(_MOST_COPIES - len(written.members(db)), 0)]

    def _deleted(self, db: sqlite3.Connection) -> list[Cid]:
        """List the current comments whose copies a person has deleted. An edit must not bring them back."""
        copies = own_copies(db, self._env.keys.author)
        gone = set(map(Cid, COPIED_ANSWER.members(db).values())) - {copy.version for copy in copies}
        names = {name_of(held.record) for version in gone if (held := get(db, version)) and held.shown}
        return [
            name for name in names - {copy.name for copy in copies} if not DELETED_ANSWER.of(name).exists(db)
        ]


def _answered(reply: Record, replies: Mapping[Cid, Record]) -> Cid:
    """Find the comment that the asker replies to, above her own replies. Edits could make a circle."""
    about = name_of(reply)
    for _ in replies:
        if (said := replies.get(about)) and isinstance(said.body, Comment):
            about = said.body.about
    return about


def _has_brought_notes(
    db: sqlite3.Connection, referral: Record, question: Cid, copies: Iterable[Copy]
) -> bool:
    """Tell whether a note has come through a referral. A missing original may be such a one."""
    notes = (copy for copy in copies if copy.enclosure and not copy.introduces)
    originals = (get(db, copy.version) for copy in notes if copy.record.item == question)
    return any(original is None or original.record.item == referral.item_id for original in originals)


def _note_deleted(db: sqlite3.Connection, names: Iterable[Cid]) -> None:
    for name in names:
        DELETED_ANSWER.of(name).put(db, b"")
