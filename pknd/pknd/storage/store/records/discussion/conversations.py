"""Database queries for the facts that the rules in `pkn_protocol.questions` need (SPEC, Questions)."""

import sqlite3
from collections.abc import Iterable, Iterator

from pkn_protocol.pages.history import body_of
from pkn_protocol.questions.duties import CarriedQuestion, ReferralCandidate
from pkn_protocol.questions.facts import Side
from pkn_protocol.questions.state import forwarding_reports, kept_reports
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.referrals import SOLVED, is_enclosure, is_kept_note, original_of, referral_in
from pknd.storage.store.records.deleting.drops import dropped_versions
from pknd.storage.store.records.discussion.remarks import IS_REMARK
from pknd.storage.store.records.items.audience_changes import earlier_items, replacement_of
from pknd.storage.store.records.items.states import current_version, owner_of, state_of
from pknd.storage.store.records.lookup import StoredRecord, decode_stored, get_record, stored_versions
from pknd.storage.store.records.visibility import by_colleague_sql, by_known_sql
from pknd.storage.store.settings import COPIED_ANSWER, COPY_NAME, DELETED_ANSWER, OWNER_SQL

_BY_ACCEPTED_ANSWERER_SQL = (
    "author IN (SELECT answer.author FROM record AS mark CROSS JOIN named_id ON named_id.record = mark.rowid"  # noqa: S608
    " CROSS JOIN record AS answer ON answer.id = named"
    f" WHERE mark.item = ?1 AND mark.author = ?2 AND mark.mark = '{SOLVED}')"
)
"""SQL condition for comments by a person whose answer the asker has marked as the solution."""
_SELECT_COMMENTS = (
    f"SELECT block, received FROM record WHERE item = ?1 AND kind = 'comment' AND {IS_REMARK} AND understood"  # noqa: S608
    f" AND (audience NOT NULL OR author = ?2 OR {by_known_sql()}"
    f" OR {by_colleague_sql()} OR {_BY_ACCEPTED_ANSWERER_SQL})"
)
"""SQL that selects the comments that can matter to the conversation on a question.

Strangers' public comments are left out, since strangers can write any number of them.
"""


def read_side(db: sqlite3.Connection, item: Cid, extra_comments: Iterable[Record] = ()) -> Side:
    """Read one side of a conversation: a question or a referral (a forwarded question), with comments.

    Strangers' public comments are left out, except those in `extra_comments`.
    """
    state = state_of(db, item)
    current_item_version = current_version(db, item)
    rows = [
        (decode_stored(block), received_at)
        for block, received_at in db.execute(_SELECT_COMMENTS, (item, state.owner))
    ]
    comments = {record.id: record for record in (*extra_comments, *(record for record, _ in rows))}
    marks = (record.body for record in comments.values() if isinstance(record.body, Comment))
    solution_ids = {cid for mark in marks if mark.mark == SOLVED for cid in (mark.about, *mark.base)}
    return Side(
        item,
        current_item_version.record if current_item_version else None,
        state.owner,
        tuple(comments.values()),
        {record.id: received_at for record, received_at in rows},
        frozenset(dropped_versions(db, item)),
        has_ended=has_ended(db, item),
        is_trashed=state.is_trashed,
        retracted=frozenset(cid for cid in solution_ids.difference(comments) if is_retracted(db, cid)),
    )


def read_referrals(db: sqlite3.Connection, question: Side, me: AuthorId) -> tuple[ReferralCandidate, ...]:
    """Read the user's items that may be referrals (forwarded copies) of a question, the oldest first."""
    reported = [progress.referral for progress in forwarding_reports(question) if progress.carrier == me]
    linking = [item for item in _derived_items(db, question.item, "question") if owner_of(db, item) == me]
    referrals = []
    for item in dict.fromkeys((*linking, *reported)):
        records = [version.record for version in stored_versions(db, item)]
        if item in reported or any(question_of(version) == question.item for version in records):
            own_versions = tuple(version for version in records if version.author == me)
            copied_versions = frozenset(map(Cid, COPIED_ANSWER.of(item, "").members(db).values()))
            referrals.append(ReferralCandidate(read_side(db, item), own_versions, copied_versions))
    return tuple(referrals)


def read_carried_question(db: sqlite3.Connection, item: Cid, me: AuthorId) -> CarriedQuestion:
    """Read a question that the user has forwarded, with all that is needed to relay the answers.

    The result includes the user's referrals, which are the forwarded copies of the question.
    """
    question = read_side(db, item)
    referrals = read_referrals(db, question, me)
    sides = (question, *(referral.side for referral in referrals))
    forwardable_ids = [
        comment_id for side in sides for comment_id, post in side.posts.items() if post.comment.onward
    ]
    return CarriedQuestion(
        question,
        referrals,
        retracted=frozenset(
            comment_id for comment_id in copied_originals(sides, me) if is_retracted(db, comment_id)
        ),
        forbidden=frozenset(
            comment_id for comment_id in forwardable_ids if _is_copy_forbidden(db, comment_id, me)
        ),
        last_copy_ids={
            Cid(bytes.fromhex(original)): Cid(comment_id)
            for side in sides
            for original, comment_id in COPY_NAME.of(side.item, "").members(db).items()
        },
        kept_notes=dict(_find_kept_answers(db, question, me)),
        ended_notes=frozenset(
            report.note
            for referral in referrals
            for report in kept_reports(referral.side)
            if has_ended(db, report.note)
        ),
    )


def _find_kept_answers(db: sqlite3.Connection, question: Side, me: AuthorId) -> Iterator[tuple[Cid, Cid]]:
    """Yield the id of each answer that the user has copied and whose note was kept, with the kept note's."""
    for post in question.posts.values():
        original = original_of(post.record)
        if original and post.author == me and post.comment.encloses and post.comment.for_readers:
            for note in kept_notes(db, post.comment.encloses, question.owner)[:1]:
                yield original, note.record.item_id


def copied_originals(sides: Iterable[Side], carrier: AuthorId) -> set[Cid]:
    """Return the ids of the original comments that `carrier` has copied to any of the `sides`.

    `carrier` is the go-between, who forwards the question. A side is the question or one forwarded copy of
    it.
    """
    copies = (record for side in sides for record in side.comments if record.author == carrier)
    return set(filter(None, map(original_of, copies)))


def question_of(version: Record) -> Cid | None:
    """Return the id of the original question, if `version` belongs to a forwarded question."""
    return next(iter(body_of(version).links), None) if referral_in(version) else None


def enclosing_comment(db: sqlite3.Connection, note: Cid, author: AuthorId | None = None) -> Record | None:
    """Find the comment to which a note is attached.

    Any author can claim that a note is attached to their comment. So pass `author` if the true author is
    known.
    """
    rows = db.execute(
        "SELECT block FROM record WHERE rowid IN (SELECT rowid FROM record WHERE brings = ?1"
        " UNION SELECT record FROM named_id WHERE named = ?1)"
        " AND +kind = 'comment' AND +shown AND +author = coalesce(?2, author) ORDER BY +time, +id",
        (note, author),
    )
    comments = (decode_stored(block) for (block,) in rows.fetchall())
    return next(
        (
            comment
            for comment in comments
            if isinstance(comment.body, Comment) and comment.body.encloses == note
        ),
        None,
    )


def kept_notes(db: sqlite3.Connection, note: Cid, asker: AuthorId | None) -> list[StoredRecord]:
    """List the asker's copies of a note that was attached to an answer, oldest first.

    Some of the copies may be in the trash.
    """
    items = (item for item in _derived_items(db, note, "note") if owner_of(db, item) == asker)
    notes = (stored for item in items if not has_ended(db, item) and (stored := current_version(db, item)))
    return [
        stored
        for stored in notes
        if is_kept_note(stored.record) and body_of(stored.record).links[:1] == (note,)
    ]


def relayed_enclosures(db: sqlite3.Connection, note: Cid, me: AuthorId) -> list[StoredRecord]:
    """List the copies that the user, as a go-between, has made of an enclosure."""
    items = (item for item in _derived_items(db, note, "note") if owner_of(db, item) == me)
    versions = (current_version(db, item) for item in items)
    return [version for version in versions if version and is_enclosure(version.record)]


def sent_enclosures(db: sqlite3.Connection, source: Cid, *, has_moved: bool = True) -> list[Cid]:
    """List the enclosures that the user has made from the note `source`, oldest first.

    A caller who knows that the note never got other readers saves a query by clearing `has_moved`.
    """
    ids = [source, *earlier_items(db, source)] if has_moved else [source]
    rows = db.execute(
        "SELECT item FROM named_id CROSS JOIN record ON record.rowid = named_id.record"  # noqa: S608
        f" WHERE named IN ({', '.join('?' * len(ids))}) AND +kind = 'hidden' AND +audience = 'private'"
        f" AND +author = {OWNER_SQL} ORDER BY time",
        ids,
    )
    return [Cid(item) for (item,) in rows]


def is_retracted(db: sqlite3.Connection, name: Cid, by: AuthorId | None = None) -> bool:
    """Tell whether the record with the id `name` was deleted by a retraction.

    Absence alone is no proof: after a restore or on a new device, a record may just be missing.
    """
    query = "SELECT 1 FROM retracted WHERE item = ? AND author = coalesce(?, author)"
    return bool(db.execute(query, (name, by)).fetchone()) and not (
        get_record(db, name) or current_version(db, name)
    )


def is_deleted(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an item was retracted or erased, and so its readers have lost its comments."""
    return (
        is_retracted(db, item)
        or (state := state_of(db, item)).is_hidden_from_readers
        or state.ended is not None
    )


def has_ended(db: sqlite3.Connection, item: Cid, version: Cid | None = None) -> bool:
    """Tell whether an item, or one version of it, was permanently taken from its readers.

    Moving an item to a team's trash does not end it.
    """
    is_dropped = version is not None and version in dropped_versions(db, item)
    return is_dropped or is_deleted(db, item) or replacement_of(db, item) is not None


def _derived_items(db: sqlite3.Connection, target: Cid, kind: str) -> list[Cid]:
    rows = db.execute(
        "SELECT item FROM link CROSS JOIN record ON record.rowid = link.record"
        " WHERE target = ? AND +kind = ? AND is_derived GROUP BY item ORDER BY min(time), item",
        (target, kind),
    )
    return [Cid(item) for (item,) in rows]


def _is_copy_forbidden(db: sqlite3.Connection, original: Cid, me: AuthorId) -> bool:
    """Tell whether the user must not forward a comment again, because a person deleted the forwarded copy."""
    query = (
        "SELECT 1 FROM named_id CROSS JOIN record ON record.rowid = named_id.record"
        " WHERE named = ? AND +kind = 'retraction' AND +author = ?"
    )
    return DELETED_ANSWER.of(original).exists(db) or bool(db.execute(query, (original, me)).fetchone())
