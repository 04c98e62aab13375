"""Verdicts: comments that mark a text as still true or out of date, or a question as solved.

See SPEC, Records, Verdicts.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence
from contextlib import closing
from itertools import islice

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.verdicts import OUT_OF_DATE, SOLVED, STILL_TRUE, Verdict, mark_note
from pkn_protocol.questions.state import effective_time_of, solution_choice_of
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key, parse_cid
from pkn_protocol.records.model import Comment, Item
from pknd.base.errors import DomainError
from pknd.library.versions.item_text import held_versions
from pknd.library.versions.suggestions import MARKED
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.conversations import read_side
from pknd.storage.store.records.lookup import (
    COLUMNS,
    Filter,
    StoredRecord,
    filter_clauses,
    get,
    held_of_row,
)
from pknd.storage.store.records.places import folder_moves
from pknd.storage.store.records.remarks import current_remark, name_of
from pknd.storage.store.records.states import owner_of, state_of
from pknd.storage.store.records.supplied import copy_of
from pknd.storage.store.records.version_list import VersionIds

YEAR_MS = 365 * 24 * 3600 * 1000
_MARKED = f"{MARKED} AND shown AND +mark NOT IN ('resolved', 'reopened')"
"""SQL for comments that may be verdicts. It skips resolve and reopen marks, as a page can have hundreds."""


def verdicts_on(
    db: sqlite3.Connection, held: StoredRecord, view: PeopleView, shown: Collection[Cid] = ()
) -> tuple[Verdict, ...]:
    """List who has marked an item as still true, out of date or solved, newest first."""
    item = held.record.item_id
    query = f"SELECT {COLUMNS} FROM record INDEXED BY record_marked WHERE item = ? AND {_MARKED}"  # noqa: S608
    rows = db.execute(query, (item,)).fetchall()
    if not rows:
        return ()
    if held.record.kind == "question":
        return _solved(db, item, view)
    # Only verdicts on the displayed versions count.
    origins = origins_of(db, shown or _read_as_one(db, held))
    copy = copy_of(db, item)
    newest: dict[AuthorId, Verdict] = {}
    for one in sorted(
        map(held_of_row, rows), key=lambda one: (_time(db, one), one.record.time), reverse=True
    ):
        record, body, author = one.record, one.record.body, one.record.author
        if not isinstance(body, Comment) or body.mark is None or author in newest or author in view.blocked:
            continue
        if not (
            body.mark in (STILL_TRUE, OUT_OF_DATE)
            and origins_of(db, body.base) == origins
            and (
                author in view.neighbours or record.audience in view.circles or (copy and copy.covers(record))
            )
        ):
            continue
        newest[author] = Verdict(
            cid_text(name_of(record)),
            did_key(author),
            *view.name(author),
            own=author == view.me,
            time=_time(db, one),
            mark=body.mark,
            note=mark_note(body.text, body.mark),
        )
    return tuple(newest.values())


def origins_of(db: sqlite3.Connection, versions: Collection[Cid]) -> set[Cid]:
    """Trace `versions` back to the versions in which a person last changed the text.

    Automatic merges are skipped, as are the versions that older releases wrote for a folder move.
    """
    found, passed, waiting = set[Cid](), set[Cid](), list(versions)
    while waiting:
        if (cid := waiting.pop()) in passed:
            continue
        passed.add(cid)
        first = next(iter(folder_moves(db, cid)[-1:]), None)
        if first is not None and isinstance(body := first.record.body, Item) and body.joined:
            named = first.record.replaces
            earlier = {old for one in held_versions(db, named) for old in one.record.replaces}
            waiting += [one for one in named if one not in earlier]
        else:
            found.add(cid if first is None else first.record.id)
    return found


def _time(db: sqlite3.Connection, comment: StoredRecord) -> int:
    """Return the time of a comment's first version."""
    first = (comment.record.replaces and get(db, name_of(comment.record))) or comment
    return min(first.record.time, first.received)


def _solved(db: sqlite3.Connection, question: Cid, view: PeopleView) -> tuple[Verdict, ...]:
    side = read_side(db, question)
    choice = solution_choice_of(side)
    if choice is None or choice.answer is None or not choice.is_valid:
        return ()
    mark = choice.mark
    verdict = Verdict(
        cid_text(mark.comment_id),
        did_key(mark.author),
        *view.name(mark.author),
        own=mark.author == view.me,
        time=effective_time_of(side, mark),
        mark=SOLVED,
        note=mark_note(mark.comment.text, SOLVED),
        answer=cid_text(choice.answer.comment_id),
    )
    return (verdict,)


def _read_as_one(db: sqlite3.Connection, held: StoredRecord) -> list[Cid]:
    state = state_of(db, held.record.item_id)
    return list(state.text_merge.merged) if state.is_current(held.record.id) else [held.record.id]


def base_of_mark(
    db: sqlite3.Connection, held: StoredRecord, about: Cid, mark: str, named: Sequence[str], me: AuthorId
) -> tuple[Cid, ...]:
    """Return the ids of the records that a new verdict applies to. Raises DomainError if it is not allowed.

    `mark` is the verdict. "Solved" applies to the answer with the id `about`. "Still true" and "out of date"
    apply to the versions that the user read, whose ids are in `named`.
    """
    is_question, answer = held.record.kind == "question", None if about == held.record.id else get(db, about)
    if mark == SOLVED:
        if not is_question or answer is None:
            raise DomainError(ErrorCode.CONFLICT, "only an answer can solve a question", "name the answer")
        if (owner_of(db, held.record.item_id) or held.record.author) != me:
            raise DomainError(ErrorCode.NOT_YOURS, "only the person who asked can mark the solution")
        return (current_remark(db, answer).record.id,)
    if is_question or answer is not None:
        raise DomainError(ErrorCode.CONFLICT, "this mark is not for questions or comments", "reply instead")
    if not all(_is_version(db, held.record.item_id, one) for one in named):
        raise DomainError(ErrorCode.CONFLICT, "it has no such version", "read it again")
    return tuple(sorted(set(map(parse_cid, named)) or [held.record.id]))


def _is_version(db: sqlite3.Connection, item: Cid, text: str) -> bool:
    try:
        return parse_cid(text) in VersionIds(db, item)
    except ValueError:
        return False


def unconfirmed(
    db: sqlite3.Connection, wanted: Filter, *, view: PeopleView, limit: int, before: tuple[int, int] | None
) -> list[StoredRecord]:
    """List the texts that are marked out of date, or were neither edited nor confirmed for a year."""
    clause, values = filter_clauses(wanted)
    since = wanted.now - YEAR_MS
    if before is not None:
        clause, values = f"{clause} AND (record.time, record.rowid) < (?, ?)", [*values, *before]

    def is_due(held: StoredRecord) -> bool:
        newest = next(iter(verdicts_on(db, held, view)), None)
        if newest is None:
            written = held_versions(db, origins_of(db, _read_as_one(db, held))) or [held]
            return max(one.record.time for one in written) < since
        return newest.mark == OUT_OF_DATE or newest.time < since

    rows = db.execute(
        f"SELECT {COLUMNS} FROM record WHERE {clause}"  # noqa: S608
        f" AND ((kind IN ('note', 'page') AND (time < ? OR id <> item))"
        f" OR item IN (SELECT item FROM record WHERE {_MARKED}))"
        " AND kind <> 'question' AND record.rowid IN (SELECT record FROM item_state)"
        " ORDER BY record.time DESC, record.rowid DESC",
        (*values, since),
    )
    with closing(rows):
        return list(islice(filter(is_due, map(held_of_row, rows)), limit))
