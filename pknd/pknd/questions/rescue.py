"""Whether a sent note has words that its writer would lose with it (SPEC, Pages, Rescued words)."""

import re
import sqlite3

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.hidden import sent_from
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pknd.items.versions.item_text import current_text
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.deleting.drops import drops_of
from pknd.storage.store.records.discussion.conversations import is_retracted
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.hidden_comments import hidden_records
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.settings import ENCLOSING_COMMENT

_MAX_COMPARED_LINES = 200
"""Limit on the changed lines that are compared with each line of the source, which takes quadratic time."""
_LINK_TO_ITEM = re.compile(r"\(pkn:\w+")
_WORD = re.compile(r"[^\W_]+")


def needs_rescue(db: sqlite3.Connection, files: BlockFiles, note: Record) -> bool:
    """Tell whether the user must get a private copy of an enclosure of theirs that a rule deletes."""
    body = body_of(note)
    if body.derived_from:
        # A copy of another person's note has the user's words only if the user has edited it.
        return bool(note.replaces)
    comment = ENCLOSING_COMMENT.of(note.item_id).get(db)
    source = _find_source(db, note.item_id)
    is_invitation = comment is None and source is None
    if is_invitation or _was_deleted_by(db, note.author, body.answers, Cid(comment) if comment else None):
        return False
    return source is None or _has_new_lines(db, files, note.item_id, source)


def _find_source(db: sqlite3.Connection, note: Cid) -> Cid | None:
    """Return the user's note from which an enclosure was made."""
    for hidden in hidden_records(db, note, note):
        if source := sent_from(hidden.record):
            return current_item_id(db, source)
    return None


def _was_deleted_by(db: sqlite3.Connection, me: AuthorId, question: Cid | None, comment: Cid | None) -> bool:
    """Tell whether the user deleted an enclosure's comment or question, and so meant the enclosure to go."""
    if any(is_retracted(db, name, me) for name in (comment, question) if name):
        return True
    drops = drops_of(db, question) if question else []
    return any(drop.ended or comment in drop.record.replaces for drop in drops if drop.record.author == me)


def _has_new_lines(db: sqlite3.Connection, files: BlockFiles, note: Cid, source: Cid) -> bool:
    """Tell whether an enclosure has a line that its source lacks. A text that is missing counts as new."""
    sent_text = current_text(db, files, note)
    source_text = current_text(db, files, source)
    if sent_text is None or source_text is None:
        return True
    source_lines = [state_of(db, source).text_merge.title, *source_text.text.splitlines()]
    known_lines = set(map(_words_of, source_lines))
    changed_lines = set(map(_words_of, sent_text.text.splitlines())) - known_lines
    if len(changed_lines) > _MAX_COMPARED_LINES:
        return True
    # Sending takes links and hidden comments out of a line.
    return not all(any(_is_subsequence(words, known) for known in known_lines) for words in changed_lines)


def _words_of(line: str) -> tuple[str, ...]:
    return tuple(_WORD.findall(_LINK_TO_ITEM.sub("", line)))


def _is_subsequence(words: tuple[str, ...], line: tuple[str, ...]) -> bool:
    remaining = iter(line)
    return all(word in remaining for word in words)
