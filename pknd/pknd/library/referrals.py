"""Passes a question on to a friend who may know, and the answers back (SPEC, Records, Referrals)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.referrals import Passing
from pkn_protocol.control.remarks import Remark, ShareRequest
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REFERRAL_NAME_BYTES
from pkn_protocol.records.model import Comment, Record, Referral
from pkn_protocol.records.referrals import (
    ANSWER_BYTES,
    ANSWERS,
    MOST_ANSWERS,
    MOST_RECIPIENTS,
    PASSED_ON,
    may_pass_on,
    readers_of,
    referral_in,
)
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.formats.capture.captured import ItemKind
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.library.contents.reader import ContentReader
from pknd.library.links.mentions import without_petnames
from pknd.library.links.public_ids import with_public_ids
from pknd.library.publishing.gate import UnsignedRecord, retraction_draft
from pknd.library.publishing.premises import goes_on, same_heads, same_remarks
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.references import find_with_state
from pknd.library.remarks.service import Remarks, audience_of_remark, check_secret, checked_text
from pknd.library.search.discovering import Discovering
from pknd.library.versions.history import named
from pknd.social.trust.audiences import find_audience
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.audience_changes import new_item_of
from pknd.storage.store.records.drops import dropped_versions
from pknd.storage.store.records.lookup import COLUMNS, Held, get, held_of_row
from pknd.storage.store.records.remarks import current_remark, name_of, own_remarks
from pknd.storage.store.records.states import current_version, owner_of, state_of
from pknd.storage.store.settings import COPIED_ANSWER, DELETED_ANSWER

_SUGGESTED = 2
_MOST_COPIES = 3 * MOST_ANSWERS
"""For one referral, edits included. Each is news to the asker."""
_FETCH_SECONDS = 5.0
_GATHER_SECONDS = 0.5
"""An import or a first sync changes many items, and none of this is urgent."""


class Referrals:
    """The go-between's part. The asker's and the expert's consents are fields of their own records."""

    def __init__(
        self,
        env: Environment,
        publisher: Publisher,
        remarks: Remarks,
        contents: ContentReader,
        discovering: Discovering,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._remarks = remarks
        self._contents = contents
        self._discovering = discovering

    def passing(self, db: sqlite3.Connection, held: Held) -> Passing | None:
        """Describe where a question came from, or where it may go."""
        view, record = self._publisher.people, held.record
        if record.kind != "question" or not held.head:
            return None
        if (referral := referral_in(record)) is not None:
            return Passing(asker=referral.asker, readers=referral.readers)

        def people(keys: Iterable[AuthorId | None]) -> tuple[Contributor, ...]:
            return tuple(Contributor(*named(view, key), own=False) for key in keys if key and key != view.me)

        owner, passed = owner_of(db, record.item_id), self._passed(db, record.item_id)
        knowing = () if owner == view.me else self._discovering.knowing(db, held)
        suggested = people(one for one in knowing if one not in passed)[:_SUGGESTED]
        return Passing(may_pass_on(record, owner), suggested, people(passed))

    async def share(self, ref: str, request: ShareRequest) -> Remark:
        """Share an item. Another person's question is passed on instead, if it is sealed or the user asks."""
        store, view = self._env.store, self._publisher.people
        held, state = await store.read(lambda db: find_with_state(db, ref))
        record, owner = held.record, state.owner
        is_asked = record.kind == "question" and owner != view.me
        if not (request.onward or (is_asked and record.audience)):
            return await self._remarks.share(ref, request)
        if not is_asked or not held.head:
            raise DomainError(ErrorCode.CONFLICT, "only another person's current question can be passed on")
        if not may_pass_on(record, owner):
            message = "the person who asks has not allowed you to pass this question on"
            raise DomainError(ErrorCode.CONFLICT, message, "ask your friend in your own words")
        audience = find_audience(view, request.audience)
        if (person := only_member(audience)) not in view.trusted - {owner}:
            message = f"a question cannot be passed on to {request.audience!r}"
            raise DomainError(ErrorCode.CONFLICT, message, "name one other person whom you trust")
        passed = await store.read(lambda db: self._passed(db, record.item_id))
        if person in passed:
            return self._remarks.told(passed[person], held, unchanged=True)
        if len(passed) >= MOST_RECIPIENTS:
            message = f"you have passed it on to {MOST_RECIPIENTS} people, the maximum"
            raise DomainError(ErrorCode.TOO_MANY, message, "ask others in your own words")
        if body_of(record).payload is not None:
            await self._contents.need(held, _FETCH_SECONDS)
        draft = await asyncio.to_thread(self._draft, held, audience, request.note)
        [made] = await self._publisher.publish([replace(draft, premises=(same_heads(state),))])
        return self._remarks.told(made.record, held)

    def _draft(self, held: Held, audience: str, note: str) -> UnsignedVersion:
        store, record, item = self._env.store, held.record, body_of(held.record)
        note = note and checked_text(without_petnames(self._publisher.people, note), "note")
        check_secret(note, audience)
        words = store.read_now(lambda db: read_text(db, store.files, held, most=SHOWN_TEXT_BYTES))
        quoted = "".join(f"> {line}\n" for line in (words or item.title).splitlines())
        asker = self._name(record.author)
        captured = capture_markdown(f"{asker} asks:\n\n{quoted}\n{note}".strip(), fallback_title="")
        return UnsignedVersion(
            replace(captured, kind=ItemKind.QUESTION, title=item.title, lang=item.lang),
            audience,
            is_by_others=True,
        ).stating(
            links=(record.item_id,),
            derived_from=record.id,
            referral=Referral(asker, readers_of(record.audience)),
        )

    async def run(self) -> None:
        """Keep copying answers, and retracting the words that their writers took back."""
        store, commit = self._env.store, self._publisher.commit
        changed = store.changes.wakeup(Topic.REMARKS, Topic.STATES, Topic.PEOPLE)
        while True:
            await store.pause.wait()
            if deleted := await store.read(self._deleted):
                await store.write(partial(_note_deleted, names=deleted))
            outdated, due = await store.read(lambda db: (dict(self._outdated(db)), list(self._due(db))))
            for name, audience in outdated.items():
                await commit([retraction_draft(audience, name)])
                await store.erase_traces()
            for copy in due:
                try:
                    await commit([copy])
                except DomainError as error:
                    # A section may wait for a removal. The next change tries again.
                    log.event("answer.not_passed_on", LogLevel.WARNING, reason=error.code)
            await changed.wait(gather=_GATHER_SECONDS)

    def _due(self, db: sqlite3.Connection) -> Iterator[UnsignedRecord]:
        """Yield the copies to write."""
        view = self._publisher.people
        copied = {version for _, _, version in self._copies(db)}
        for referral, item in self._referrals(db):
            person = only_member(referral.audience or "")
            if referral.by != self._env.keys.device or person is None or person not in view.trusted:
                continue
            if (
                (question := current_version(db, item)) is None
                or not question.head
                or question.record.audience in view.left
            ):
                continue
            said = (
                one.record
                for one in reversed(own_remarks(db, referral.item_id, "comment", person))
                if one.shown
            )
            answers = {
                name_of(one): (one.id, one.body.text)
                for one in said
                if isinstance(one.body, Comment) and one.body.onward
            }
            written = COPIED_ANSWER.of(referral.item_id, "")
            if len(written.members(db)) >= _MOST_COPIES:
                continue
            for name, (version, words) in list(answers.items())[:MOST_ANSWERS]:
                if not (
                    version in copied or written.of(version).exists(db) or DELETED_ANSWER.of(name).exists(db)
                ):
                    linked = with_public_ids(db, referral, words, person, view.me)
                    text = self._name(person) + ANSWERS + clipped(linked, ANSWER_BYTES)
                    base = tuple(dict.fromkeys((name, version)))
                    copy = Comment(question.record.id, text, base=base, mark=PASSED_ON)
                    yield UnsignedRecord(
                        "comment",
                        audience_of_remark(db, question, view),
                        item,
                        body=copy,
                        # Without this note, a copy that the user deletes would be written again.
                        along=partial(written.of(version).put, value=version),
                        premises=[goes_on(state_of(db, item)), same_remarks(db, referral.item_id)],
                    )

    def _deleted(self, db: sqlite3.Connection) -> list[Cid]:
        """List the current answers whose copies a person has deleted. An edit must not bring them back."""
        gone = set(map(Cid, COPIED_ANSWER.members(db).values())) - {
            version for *_, version in self._copies(db)
        }
        names = (name_of(held.record) for version in gone if (held := get(db, version)) and held.shown)
        return [name for name in names if not DELETED_ANSWER.of(name).exists(db)]

    def _outdated(self, db: sqlite3.Connection) -> Iterator[tuple[Cid, str | None]]:
        """Yield the referrals and copies to retract, each with its audience."""
        for referral, item in self._referrals(db):
            is_dropped = body_of(referral).derived_from in dropped_versions(db, item)
            if (
                is_dropped
                or state_of(db, item).is_trashed
                or _is_retracted(db, item)
                or new_item_of(db, item)
            ):
                yield referral.item_id, referral.audience
        for copy, name, version in self._copies(db):
            answer = get(db, version)
            if current_remark(db, answer).record.id != version if answer else _is_retracted(db, name):
                yield name_of(copy), copy.audience

    def _referrals(self, db: sqlite3.Connection) -> list[tuple[Record, Cid]]:
        """List the user's referrals, each with its question."""
        found = self._own(db, "record_kind", "kind = 'question' AND head AND is_derived")
        return [(one, item) for one in found if referral_in(one) for item in body_of(one).links[:1]]

    def _passed(self, db: sqlite3.Connection, question: Cid) -> dict[AuthorId | None, Record]:
        return {only_member(one.audience or ""): one for one, item in self._referrals(db) if item == question}

    def _copies(self, db: sqlite3.Connection) -> Iterator[tuple[Record, Cid, Cid]]:
        """Yield the user's copies, each with the name and the version of its answer."""
        for copy in self._own(db, "record_mark", f"mark = '{PASSED_ON}'"):
            if isinstance(copy.body, Comment) and (base := copy.body.base):
                yield copy, base[0], base[-1]

    def _own(self, db: sqlite3.Connection, index: str, condition: str) -> list[Record]:
        query = f"SELECT {COLUMNS} FROM record INDEXED BY {index} WHERE author = ? AND shown AND {condition}"  # noqa: S608
        return [held_of_row(row).record for row in db.execute(query, (self._env.keys.author,))]

    def _name(self, person: AuthorId) -> str:
        """Return a person's own name. The user's name for them is private."""
        name = " ".join(self._publisher.people.names.get(person, "").split())
        return clipped(name, REFERRAL_NAME_BYTES) or "A friend"


def _note_deleted(db: sqlite3.Connection, names: Iterable[Cid]) -> None:
    for name in names:
        DELETED_ANSWER.of(name).put(db, b"")


def _is_retracted(db: sqlite3.Connection, name: Cid) -> bool:
    """Tell whether a record was deleted. After a restore or on a new device it may only be missing."""
    is_named = db.execute("SELECT 1 FROM retracted WHERE item = ?", (name,)).fetchone() is not None
    return is_named and not (get(db, name) or current_version(db, name))
