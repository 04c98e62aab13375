"""Notes that are attached to answers: their state, their origin, and warnings before they are deleted.

Such a note, an enclosure, is encrypted for one person. The asker can "keep" it, which publishes a copy for
all readers of the question. A referral is a copy of a question that a go-between has forwarded to other
people.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterator

from pkn_protocol.control.comments import GONE, HERE, PRIVATE, WAITING, AnswerNote
from pkn_protocol.control.referrals import NoteOrigin
from pkn_protocol.pages.history import body_of
from pkn_protocol.questions.crossing import addressee_of
from pkn_protocol.questions.facts import Post, Side
from pkn_protocol.questions.state import forwarding_reports
from pkn_protocol.questions.thread import ThreadEntry, thread_of
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.referrals import audience_kind_of, is_enclosure, is_kept_note, referral_in
from pknd.library.remarks.onward import read_other_side
from pknd.social.circles.read_only import has_reader_role
from pknd.social.trust.audiences import describe_audience
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.conversations import enclosing_comment, has_ended, kept_notes, read_side
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.remarks import first_version_id
from pknd.storage.store.records.states import current_version, owner_of, state_of

KEPT_NOTE_AUDIENCES = ("circle", "trusted")
"""The kinds of audience for which an asker may republish ("keep") a note that came with an answer."""


def describe_answer_note(
    db: sqlite3.Connection, view: PeopleView, side: Side, answer: ThreadEntry
) -> AnswerNote | None:
    """Describe the note that came with an answer: readable, deleted, still on its way, or private."""
    note = answer.enclosure
    post = answer.post
    if note is None:
        return None
    kept_copy = next((copy for copy in kept_notes(db, note, side.owner) if copy.head and copy.shown), None)
    readable_note = _find_enclosure(db, post) or kept_copy
    if readable_note is not None:
        return AnswerNote(
            HERE,
            cid_text(readable_note.record.item_id),
            body_of(readable_note.record).title,
            for_readers=post.comment.for_readers,
            can_keep=not kept_copy and not reason_cannot_keep(db, view, side, answer),
            kept=cid_text(kept_copy.record.item_id) if kept_copy else None,
        )
    if has_ended(db, note):
        return AnswerNote(GONE, notice="The note was deleted")
    sender = view.name(post.author)[0]
    reader = _enclosure_reader(side, post)
    if view.me in (reader, post.author):
        sending_computer = "your other computer" if post.author == view.me else sender
        notice = f"The note arrives when {sending_computer} is online"
        return AnswerNote(WAITING, notice=notice, for_readers=post.comment.for_readers)
    recipient = _recipient_name(view, side, post)
    reader_names = (
        [recipient, sender]
        if answer.carrier
        else list(dict.fromkeys((recipient, _display_name(view, reader))))
    )
    notice = (
        f"{answer.speaker or sender} sent {recipient} a note. Only {' and '.join(reader_names)} can read it"
    )
    return AnswerNote(PRIVATE, notice=notice, for_readers=post.comment.for_readers)


def reason_cannot_keep(db: sqlite3.Connection, view: PeopleView, side: Side, answer: ThreadEntry) -> str:
    """Return why the user cannot republish ("keep") an answer's note for all readers of the question.

    Return "" if the user can.
    """
    audience = side.audience or ""
    if side.owner != view.me or side.referral is not None:
        return "only the person who asked can keep a note"
    if answer.enclosure is None or answer.post.author == view.me:
        return "this answer has brought you no note"
    if audience_kind_of(side.audience) not in KEPT_NOTE_AUDIENCES or audience == "private":
        return "a note can be kept only for a team or for your trusted people"
    if not answer.post.comment.for_readers:
        return f"{answer.speaker or _display_name(view, answer.post.author)} sent this note for you only"
    if not may_write(view, audience):
        return f"you cannot add notes to {describe_audience(view, audience)}"
    if side.has_ended or has_ended(db, answer.enclosure):
        return "the note was deleted"
    if _find_enclosure(db, answer.post) is None:
        return f"the note arrives when {_display_name(view, answer.post.author)} is online"
    return ""


def may_write(view: PeopleView, audience: str | None) -> bool:
    return audience not in view.left_circles and not has_reader_role(view, audience)


def speaker_of(db: sqlite3.Connection, version: Record) -> str | None:
    """Return the name of the original writer of an item whose author only forwarded that person's words.

    Such an item is a forwarded question, a forwarded note, or an asker's copy of a note that came with an
    answer. Return None for any other item.
    """
    item = version.body
    if not isinstance(item, Item) or item.derived_from is None:
        return None
    if referral := referral_in(version):
        return referral.asker
    if not (is_enclosure(version) or is_kept_note(version)):
        return None
    # Release 0.7 named the writer only in the comment.
    comment = None if item.speaker else enclosing_comment(db, version.item_id, version.author)
    return comment.body.speaker if comment and isinstance(comment.body, Comment) else item.speaker


def origin_of(db: sqlite3.Connection, view: PeopleView, version: Record) -> NoteOrigin | None:
    """Find out who wrote a note that came with an answer, and which answer that was.

    `version` is the note itself, or the copy that the asker published for the question's readers. Return None
    for any other item.
    """
    if not (is_enclosure(version) or is_kept_note(version)):
        return None
    item = body_of(version)
    speaker_name = speaker_of(db, version)
    sender = owner_of(db, version.item_id) or version.author
    if is_kept_note(version):
        answer = enclosing_comment(db, item.links[0]) if item.links else None
    else:
        answer = enclosing_comment(db, version.item_id, sender)
    question = current_version(db, answer.item_id) if answer else None
    writer = speaker_name or _display_name(view, sender)
    forwarder_name = _display_name(view, sender) if speaker_name else None
    if answer is None or question is None:
        return NoteOrigin(writer, forwarder_name, kept=is_kept_note(version))
    other_party = read_other_side(db, view, question.record, first_version_id(answer))
    can_reply = answer.author != view.me and not (speaker_name and other_party and other_party.problem)
    return NoteOrigin(
        writer,
        forwarder_name,
        cid_text(answer.item_id),
        cid_text(first_version_id(answer)),
        kept=is_kept_note(version),
        reply_name=writer if can_reply else None,
    )


def warn_of_outdated_copies(db: sqlite3.Connection, view: PeopleView, version: Record) -> tuple[str, ...]:
    """Warn the user, who edits a note that they sent with an answer, that its copies keep the old text."""
    comment = enclosing_comment(db, version.item_id, view.me) if is_enclosure(version) else None
    if comment is None or not isinstance(comment.body, Comment):
        return ()
    question = current_version(db, comment.item_id)
    other_party = question and read_other_side(db, view, question.record, comment.body.about)
    if other_party and comment.body.onward:
        return (f"{other_party.name} keeps the earlier text until you delete your answer",)
    if comment.body.for_readers:
        return ("a copy for the question's readers keeps the earlier text until you delete your answer",)
    return ()


def warn_of_comment_on_note(db: sqlite3.Connection, view: PeopleView, version: Record) -> tuple[str, ...]:
    """Warn that a comment on a forwarded note does not reach the note's original writer."""
    speaker = speaker_of(db, version) if version.kind == "note" else None
    return (f"{speaker} does not get it; reply to the answer that brought this note",) if speaker else ()


def warn_of_lost_notes(
    db: sqlite3.Connection, view: PeopleView, item: Cid, dropped: Collection[Record] | None = None
) -> Iterator[str]:
    """Yield a warning for each note from an answer that would be deleted together with the question `item`.

    The asker's republished copies of such notes get warnings too. `item` may also be a forwarded copy of a
    question.

    The notes are deleted when the question is deleted or its audience changes. If only some of the question's
    versions and comments are being deleted, pass those as `dropped`.
    """
    if state_of(db, item).kind != "question":
        return
    side = read_side(db, item)
    for answer in thread_of(side).values():
        if answer.enclosure is None or has_ended(db, answer.enclosure):
            continue
        deletion_text = "is deleted too" if dropped is None else _describe_deletion(side, answer, dropped)
        if not deletion_text:
            continue
        is_for_me = side.owner == view.me and side.referral is None and answer.post.author != view.me
        advice = "; to keep it, make a private copy first" if is_for_me else ""
        yield f"{_note_label(db, view, side, answer)} {deletion_text}{advice}"
        for kept_copy in kept_notes(db, answer.enclosure, side.owner):
            yield _describe_kept_copy_deletion(view, side, kept_copy, deletion_text)


def warn_of_remaining_referral(db: sqlite3.Connection, view: PeopleView, item: Cid) -> Iterator[str]:
    """Warn that the people to whom a friend forwarded a question still have it after it is trashed."""
    if state_of(db, item).kind != "question" or (conversation_side := read_side(db, item)).referral:
        return
    for answer in thread_of(conversation_side).values():
        if answer.enclosure and answer.carrier:
            note = _note_label(db, view, conversation_side, answer)
            yield f"the people to whom it was passed on keep the question, since {note} would go with it"
            return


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
    view: PeopleView, side: Side, kept_copy: StoredRecord, deletion_text: str
) -> str:
    audience = kept_copy.record.audience or ""
    note = (
        f"the note {body_of(kept_copy.record).title!r} that was kept for {describe_audience(view, audience)}"
    )
    if side.owner == view.me and not may_write(view, audience):
        return f"{note} stays, since you can no longer write there; ask an admin to erase it"
    return f"{note} {deletion_text}"


def _note_label(db: sqlite3.Connection, view: PeopleView, side: Side, answer: ThreadEntry) -> str:
    """Name an answer's note for a message, with its writer and its recipient."""
    enclosure = _find_enclosure(db, answer.post)
    note = f"the note {body_of(enclosure.record).title!r}" if enclosure else "a note"
    writer = answer.speaker or _display_name(view, answer.post.author)
    recipient = _recipient_name(view, side, answer.post)
    return f"{note} from {writer}" if recipient == "you" else f"{note} that {writer} sent {recipient}"


def _find_enclosure(db: sqlite3.Connection, post: Post) -> StoredRecord | None:
    enclosure = current_version(db, post.comment.encloses) if post.comment.encloses else None
    is_from_author = (
        enclosure is not None
        and enclosure.record.author == post.author
        and only_member(enclosure.record.audience or "")
    )
    return enclosure if is_from_author else None


def _enclosure_reader(side: Side, post: Post) -> AuthorId | None:
    """Find the one person for whom the note attached to a comment is encrypted."""
    if post.comment.speaker:
        return addressee_of(side, post)
    if post.author != side.owner:
        return side.owner
    parent = side.posts.get(post.comment.about)
    while parent and parent.author == side.owner and parent.time < post.time:
        post = parent
        parent = side.posts.get(parent.comment.about)
    return parent.author if parent else None


def _recipient_name(view: PeopleView, side: Side, post: Post) -> str:
    """Return the name of the final recipient of a comment's note."""
    if not post.comment.onward:
        return _display_name(view, _enclosure_reader(side, post))
    if side.referral:
        return side.referral.asker
    parent = side.posts.get(post.comment.about)
    return (parent and parent.comment.speaker) or "the answer's writer"


def _display_name(view: PeopleView, person: AuthorId | None) -> str:
    if person is None:
        return "the answer's writer"
    return "you" if person == view.me else view.name(person)[0]
