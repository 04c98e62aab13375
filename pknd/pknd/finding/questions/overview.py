"""The list of questions, one row a conversation, and the acts that take a question off it."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from pkn_protocol.amounts import count
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.questions import (
    ANSWER,
    GROUP_TITLES,
    HELP,
    OTHERS,
    PASS_ON,
    READ,
    SEND_NOTE,
    WAIT,
    YOURS,
    Question,
    QuestionFilter,
    Questions,
)
from pkn_protocol.control.referrals import Conversation, Passing
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.questions.facts import Side
from pkn_protocol.questions.state import answers_on, closings, state_of
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.referrals import CLOSED
from pknd.base.errors import DomainError
from pknd.base.memo import Memo, Slot
from pknd.library.publishing.gate import retraction_draft
from pknd.library.publishing.publisher import Publisher
from pknd.library.references import find_item
from pknd.library.remarks.answer_notes import warn_of_lost_notes
from pknd.library.remarks.conversation import conversation_of
from pknd.library.remarks.service import Remarks
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records import states
from pknd.storage.store.records.conversations import question_of, read_side
from pknd.storage.store.records.lookup import (
    BY_COLLEAGUE,
    BY_KNOWN,
    COLUMNS,
    Filter,
    StoredRecord,
    filter_clauses,
    held_of_row,
)
from pknd.storage.store.settings import SKIPPED

_HOUR_MS = 3_600_000
QUIET_MS = 30 * 24 * _HOUR_MS
"""Another person's question leaves the list after so long without a version or comment."""
_MAX_HINTS = 200
"""Questions for which one list searches for notes and people, the last active first."""
_MAX_HOME_HINTS = 12
"""The same for a home view, which is opened far more often."""
_MAX_AUDIENCES = 8
_CAUSES = (Topic.CONVERSATIONS, Topic.PEOPLE, Topic.OWN_STATE)
_ACTIVE = (
    "(SELECT max(min(post.time, post.received)) FROM record AS post WHERE post.item = record.item"  # noqa: S608
    " AND post.kind IN ('question', 'comment') AND post.shown AND (post.audience NOT NULL"
    f" OR {BY_KNOWN.replace('record.', 'post.')} OR post.author = record.author))"
)


class _Found(NamedTuple):
    held: StoredRecord
    side: Side
    active: int


class QuestionList:
    def __init__(
        self,
        env: Environment,
        publisher: Publisher,
        remarks: Remarks,
        passing: Callable[[sqlite3.Connection, StoredRecord], Passing | None],
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._remarks = remarks
        self._passing = passing
        self._waiting = Memo(_MAX_AUDIENCES)

    async def listed(self, wanted: QuestionFilter) -> Questions:
        def work(db: sqlite3.Connection) -> Questions:
            rows = [
                self._row(db, found, with_hints=wanted.hints and number < _MAX_HINTS)
                for number, found in enumerate(self._find(db, wanted))
            ]
            groups = list(GROUP_TITLES)
            rows.sort(key=lambda row: (not row.act, groups.index(row.group)))
            shown = sorted(rows[: wanted.limit], key=lambda row: groups.index(row.group))
            return Questions(tuple(shown), len(rows) - len(shown))

        return await self._env.store.read(work)

    async def waiting(self, audience: str | None = None) -> list[Question]:
        """List the waiting questions without their searches. Open views ask for this after every write."""
        store = self._env.store
        stamp = (store.changes.count(*_CAUSES), self._env.now() // _HOUR_MS)
        slot: Slot[list[Question]] = self._waiting.slot(audience, stamp=stamp)

        def work(db: sqlite3.Connection) -> list[Question]:
            wanted = QuestionFilter(audience=audience)
            return [self._row(db, found, with_hints=False) for found in self._find(db, wanted)]

        return slot.keep(await store.read(work)) if slot.value is None else slot.value

    async def most_urgent(self, audience: str | None, limit: int) -> list[Question]:
        """Choose the user's answered questions, and then those that they can help with."""
        candidates = sorted(await self.waiting(audience), key=_urgency)[:_MAX_HOME_HINTS]

        def with_hints(db: sqlite3.Connection) -> Iterator[Question]:
            for question in candidates:
                item = parse_cid(question.item)
                if held := states.current_version(db, item):
                    yield self._row(db, _Found(held, read_side(db, item), question.active), with_hints=True)

        rows = await self._env.store.read(lambda db: sorted(with_hints(db), key=_urgency))
        # The user has done their part for the others.
        return [row for row in rows if row.conversation.own or row.act != WAIT][:limit]

    async def close(self, ref: str) -> Question:
        """Close the user's question, which tells its readers that no more answers are needed."""
        side = await self._env.store.read(partial(self._own_question, ref=ref))
        if not closings(side):
            await self._remarks.comment(cid_text(side.item), CommentRequest("", mark=CLOSED))
        return await self._described(side.item)

    async def reopen(self, ref: str) -> Question:
        side = await self._env.store.read(partial(self._own_question, ref=ref))
        if marks := closings(side):
            await self._publisher.commit(
                [retraction_draft(mark.record.audience, mark.name) for mark in marks]
            )
            await self._env.store.erase_traces()
        return await self._described(side.item)

    async def skip(self, ref: str, *, wanted: bool = True) -> Question:
        """Hide another person's question from the list, or show it again. Nobody else learns of it."""
        side = await self._env.store.read(partial(self._question, ref=ref))
        if wanted and side.owner == self._env.keys.author and side.referral is None:
            raise DomainError(ErrorCode.CONFLICT, "this question is your own", "close it instead")
        setting = SKIPPED.of(side.item)
        await self._env.store.write(partial(setting.put, value=True) if wanted else setting.remove)
        return await self._described(side.item)

    async def lost_notes(self, ref: str) -> tuple[str, ...]:
        """Name the received and kept notes that would be deleted with a question."""

        def work(db: sqlite3.Connection) -> tuple[str, ...]:
            return tuple(warn_of_lost_notes(db, self._publisher.people, find_item(db, ref).record.item_id))

        return await self._env.store.read(work)

    def _question(self, db: sqlite3.Connection, ref: str) -> Side:
        record = find_item(db, ref).record
        if record.kind != "question":
            raise DomainError(ErrorCode.CONFLICT, f"{ref!r} is a {record.kind}", "name a question")
        return read_side(db, record.item_id)

    def _own_question(self, db: sqlite3.Connection, ref: str) -> Side:
        side = self._question(db, ref)
        if side.owner != self._env.keys.author or side.referral is not None:
            problem = "only the person who asked can close or reopen a question"
            raise DomainError(ErrorCode.NOT_YOURS, problem, "to take it off your list, skip it")
        return side

    async def _described(self, item: Cid) -> Question:
        def work(db: sqlite3.Connection) -> Question:
            held = find_item(db, cid_text(item))
            [active] = db.execute(f"SELECT {_ACTIVE} FROM record WHERE rowid = ?", (held.rowid,)).fetchone()  # noqa: S608
            return self._row(
                db, _Found(held, read_side(db, item), active or held.record.time), with_hints=True
            )

        return await self._env.store.read(work)

    def _find(self, db: sqlite3.Connection, wanted: QuestionFilter) -> Iterator[_Found]:
        """Yield the conversations that the list has, the last active first."""
        view = self._publisher.people
        now = self._env.now()
        audience = None if wanted.audience is None else find_audience(view, wanted.audience)
        clause, values = filter_clauses(Filter(kind="question", audience=audience, now=now, once=True))
        rows = db.execute(
            f"SELECT {COLUMNS}, {_ACTIVE} AS active FROM record INDEXED BY record_kind WHERE {clause}"  # noqa: S608
            f" AND ({BY_KNOWN} OR {BY_COLLEAGUE}) ORDER BY active DESC, record.id",
            values,
        ).fetchall()
        questions = [(held_of_row(row[:-1]), row[-1]) for row in rows]
        items = {held.record.item_id for held, _ in questions}
        for held, active in questions:
            item = held.record.item_id
            passed = question_of(held.record)
            is_own = states.owner_of(db, item) == view.me
            # The question stands for its referrals.
            if passed is not None and (is_own or passed in items):
                continue
            is_hidden = not is_own and (now - active > QUIET_MS or SKIPPED.of(item).exists(db))
            if is_hidden and not wanted.all:
                continue
            side = read_side(db, item)
            if wanted.all or state_of(side, view).waits:
                yield _Found(held, side, active)

    def _row(self, db: sqlite3.Connection, found: _Found, *, with_hints: bool) -> Question:
        view = self._publisher.people
        side = found.side
        conversation = conversation_of(db, view, side)
        waits = state_of(side, view).waits and not conversation.skipped
        passing = self._passing(db, found.held) if waits and with_hints else None
        answers = answers_on(side, view)
        if not waits:
            hint = _outcome(conversation)
            act = ""
        elif conversation.own:
            hint, act = _own_step(conversation, len(answers))
        else:
            has_answered = any(post.author == view.me and not post.comment.speaker for post in answers)
            hint, act = _helping_step(passing or Passing(), conversation, has_answered=has_answered)
        is_for_me = side.referral is not None or only_member(side.audience or "") == view.me
        can_help = act in (SEND_NOTE, PASS_ON) or (is_for_me and act == ANSWER)
        group = HELP if can_help else OTHERS
        owner = view.name(side.owner or found.held.record.author)[0]
        asker = "you" if conversation.own else owner
        state = states.state_of(db, side.item)
        return Question(
            cid_text(side.item),
            state.wording.title,
            conversation.state,
            YOURS if conversation.own else group,
            side.referral.asker if side.referral else asker,
            owner if side.referral else None,
            audience_label(view, side.audience or PUBLIC),
            state.begun,
            found.active,
            len(answers),
            hint,
            act,
            conversation,
            passing,
        )


def _urgency(question: Question) -> tuple[bool, ...]:
    return question.act != READ, question.group != HELP, question.act == WAIT


def _outcome(conversation: Conversation) -> str:
    if conversation.solved_by and conversation.state != CLOSED:
        return f"Solved by {conversation.solved_by}"
    return "You skipped it" if conversation.skipped else ""


def _own_step(conversation: Conversation, answers: int) -> tuple[str, str]:
    if conversation.edited_solution:
        return "The solution was edited, which ended your mark", READ
    if answers:
        return count(answers, "answer"), READ
    return ". ".join(way.words for way in conversation.progress), WAIT


def _helping_step(passing: Passing, conversation: Conversation, *, has_answered: bool) -> tuple[str, str]:
    if has_answered:
        return "You answered", WAIT
    if passing.problem:
        return f"{passing.asker} gets no more answers: {passing.problem}", WAIT
    if passing.notes:
        return (
            f'Your note "{passing.notes[0].title}" may answer it',
            SEND_NOTE if passing.takes_notes else ANSWER,
        )
    if conversation.referrals:
        recipients = f" to {', '.join(passing.recipients)}" if passing.recipients else ""
        return f"You passed it on{recipients}", WAIT
    if passing.may_know:
        names = " and ".join(person.author_name for person in passing.may_know)
        return f"{names} may know", PASS_ON if passing.allowed else ANSWER
    return "", ANSWER
