"""Warnings about the notes of answers: the copies that an act deletes too, and those that it cannot reach."""

import sqlite3
from collections.abc import Collection, Iterator

from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.questions.facts import Side
from pkn_protocol.questions.state import forwarding_reports
from pkn_protocol.questions.thread import ThreadEntry, thread_of
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.referrals import is_enclosure, is_kept_note, stated_speaker
from pknd.items.remarks.answer_notes import (
    can_delete_kept_note,
    display_name,
    find_enclosure,
    is_kept,
    keeper_and_carrier,
    recipient_name,
    speaker_of,
)
from pknd.items.remarks.onward import read_other_side
from pknd.items.remarks.sent_notes import find_answer, list_sent_copies
from pknd.social.trust.audiences import describe_audience
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.discussion.conversations import (
    enclosing_comment,
    has_ended,
    kept_notes,
    read_side,
    relayed_enclosures,
)
from pknd.storage.store.records.discussion.remarks import first_version_id
from pknd.storage.store.records.items.states import current_version, owner_of, state_of
from pknd.storage.store.records.lookup import StoredRecord


def warn_of_sent_copies(db: sqlite3.Connection, view: PeopleView, source: Cid) -> Iterator[str]:
    """Warn that a change or deletion of the user's note does not reach the copies that went with answers."""
    for copy in list_sent_copies(db, view, source):
        title = state_of(db, source).text_merge.title
        yield Notice(
            f"a copy of {title!r} was {copy.fate_in_words}, and stays as it is;"
            f" to take it back, delete your answer to {copy.title!r}",
            NextStep(Step.SHOW_ITEM, {"item": copy.question}),
            NoticeCode.SENT_COPY,
        )


def warn_of_outdated_copies(db: sqlite3.Connection, view: PeopleView, version: Record) -> tuple[str, ...]:
    """Warn the user, who edits a note that they sent with an answer, that its copies keep the old text."""
    if not is_enclosure(version):
        return tuple(warn_of_sent_copies(db, view, version.item_id))
    comment = enclosing_comment(db, version.item_id, view.me)
    if comment is None or not isinstance(comment.body, Comment):
        return ()
    question = current_version(db, comment.item_id)
    other_party = question and read_other_side(db, view, question.record, comment.body.about)
    if other_party and comment.body.onward:
        return (f"{other_party.name} keeps the earlier text until you delete your answer",)
    if comment.body.for_readers:
        return ("a copy for the question's readers keeps the earlier text until you delete your answer",)
    return ()


def warn_of_comment_on_note(db: sqlite3.Connection, version: Record) -> tuple[str, ...]:
    """Warn that a comment on a forwarded note does not reach the note's original writer."""
    speaker = speaker_of(db, version) if version.kind == "note" else None
    return (f"{speaker} does not get it; reply to the answer that brought this note",) if speaker else ()


def warn_of_note_copies(
    db: sqlite3.Connection, view: PeopleView, item: Cid, dropped: Collection[Record] | None = None
) -> Iterator[str]:
    """Say what happens to the notes of answers if `item` is deleted, or gets other readers.

    `item` may be a question, a referral, an enclosure, a kept note, or the note that an enclosure was made
    from. If only some of its versions and comments are being deleted, pass those as `dropped`.
    """
    version = current_version(db, item)
    if version is None:
        return
    if version.record.kind == "question":
        yield from _warn_of_lost_notes(db, view, read_side(db, item), dropped)
    elif dropped is not None and not any(record.is_item for record in dropped):
        return
    elif is_kept_note(version.record):
        yield _describe_unreached_copies(db, view, version.record)
    elif is_enclosure(version.record):
        yield from _warn_of_enclosures_end(db, view, version.record, dropped)
    else:
        yield from warn_of_sent_copies(db, view, item)


def warn_of_trashed_item(db: sqlite3.Connection, view: PeopleView, item: Cid) -> Iterator[str]:
    """Warn that the trash does not reach a note's sent copies, or a referral that has brought a note."""
    if state_of(db, item).kind != "question":
        yield from warn_of_sent_copies(db, view, item)
        return
    side = read_side(db, item)
    if side.referral:
        return
    for answer in thread_of(side).values():
        if answer.enclosure and answer.carrier:
            note = _note_label(db, view, side, answer)
            yield f"the people to whom it was passed on keep the question, since {note} would go with it"
            return


def warn_of_original_answers(view: PeopleView, erased: Collection[Record]) -> Iterator[str]:
    """Warn that erasing the copy of a passed-on comment leaves the original on the other side."""
    copies = (record for record in erased if not record.is_item and stated_speaker(record))
    for speaker, carrier in dict.fromkeys((stated_speaker(copy), copy.author) for copy in copies):
        yield f"the original of {speaker}'s words stays with {speaker} and {display_name(view, carrier)}"


def _warn_of_lost_notes(
    db: sqlite3.Connection, view: PeopleView, side: Side, dropped: Collection[Record] | None
) -> Iterator[str]:
    for answer in thread_of(side).values():
        if answer.enclosure is None or has_ended(db, answer.enclosure):
            continue
        deletion_text = "is deleted too" if dropped is None else _describe_deletion(side, answer, dropped)
        if not deletion_text:
            continue
        is_for_me = side.owner == view.me and side.referral is None and answer.post.author != view.me
        advice = "; to keep it, make a private copy first" if is_for_me else ""
        yield f"{_note_label(db, view, side, answer)} {deletion_text}{advice}"
        yield from _warn_of_kept_notes(db, view, side, answer, deletion_text)


def _warn_of_enclosures_end(
    db: sqlite3.Connection, view: PeopleView, enclosure: Record, dropped: Collection[Record] | None
) -> Iterator[str]:
    """Warn that the copies of an enclosure end with its first version."""
    if dropped is not None and all(record.id != enclosure.item_id for record in dropped):
        return
    if found := find_answer(db, enclosure):
        side, answer = found
        if answer.post.comment.onward:
            yield f"the copy for {recipient_name(view, side, answer.post)} is deleted too"
        yield from _warn_of_kept_notes(db, view, side, answer, "is deleted too")


def _warn_of_kept_notes(
    db: sqlite3.Connection, view: PeopleView, side: Side, answer: ThreadEntry, deletion_text: str
) -> Iterator[str]:
    """Name the kept notes that end with an answer's note. The writer behind a go-between holds none."""
    notes = _find_kept_notes(db, view, side, answer)
    for note in notes:
        yield _describe_kept_copy_deletion(db, view, note, deletion_text)
    if not notes and side.referral and is_kept(db, side, answer.post):
        asker = side.referral.asker
        yield (
            f"the copy that {asker} kept for the readers of the question {deletion_text};"
            f" if {asker} can no longer delete it, their admins are told"
        )


def _find_kept_notes(
    db: sqlite3.Connection, view: PeopleView, side: Side, answer: ThreadEntry
) -> list[StoredRecord]:
    if answer.enclosure is None:
        return []
    if side.referral is None:
        return kept_notes(db, answer.enclosure, side.owner)
    notes = []
    for relayed in relayed_enclosures(db, answer.enclosure, view.me):
        if question := body_of(relayed.record).answers:
            notes += kept_notes(db, relayed.record.item_id, owner_of(db, question))
    return notes


def _describe_unreached_copies(db: sqlite3.Connection, view: PeopleView, kept_note: Record) -> str:
    """Name the people who hold the enclosures behind a kept note. Its title may have the erased words."""
    keeper, carrier = keeper_and_carrier(db, view, kept_note)
    holders = [name for name in (speaker_of(db, kept_note), carrier) if name]
    return (
        f"the kept note pkn:{cid_text(kept_note.item_id)} came with an answer, and this does not reach"
        f" the copies that {', '.join(holders)} and {keeper} have; its writer can take them back"
    )


def _describe_deletion(side: Side, answer: ThreadEntry, dropped: Collection[Record]) -> str:
    """Return a phrase such as "is deleted too" if deleting the records `dropped` affects an answer's note.

    Return "" if the note stays. The note goes if its answer is deleted. If the answer replies to a forwarded
    question, the note also goes when the forwarded version of the question is deleted.
    """
    if answer.post.comment_id in map(first_version_id, (record for record in dropped if not record.is_item)):
        return "is deleted too"
    versions = {record.id for record in dropped if record.is_item}
    if not versions or answer.carrier is None or side.referral is not None:
        return ""
    for progress in forwarding_reports(side):
        if (progress.carrier, progress.referral) == (answer.carrier, answer.post.comment.via):
            return "is deleted too" if progress.quoted_version in versions else ""
    # Only the asker learns which version was quoted, and not from release 0.7.
    return "may be deleted too"


def _describe_kept_copy_deletion(
    db: sqlite3.Connection, view: PeopleView, kept_note: StoredRecord, deletion_text: str
) -> str:
    record = kept_note.record
    readers = describe_audience(view, record.audience or "")
    note = f"the note {body_of(record).title!r} that was kept for {readers}"
    keeper = owner_of(db, record.item_id) or record.author
    if can_delete_kept_note(view, keeper, record.audience or ""):
        return f"{note} {deletion_text}"
    return f"{note} stays, since {display_name(view, keeper)} can no longer write there; its admins are told"


def _note_label(db: sqlite3.Connection, view: PeopleView, side: Side, answer: ThreadEntry) -> str:
    """Name an answer's note for a message, with its writer and its recipient."""
    enclosure = find_enclosure(db, answer.post)
    note = f"the note {body_of(enclosure.record).title!r}" if enclosure else "a note"
    writer = answer.speaker or display_name(view, answer.post.author)
    recipient = recipient_name(view, side, answer.post)
    return f"{note} from {writer}" if recipient == "you" else f"{note} that {writer} sent {recipient}"
