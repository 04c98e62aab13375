"""The line in which a text mentions the user. It is read from the present text, and never stored."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.records.model import Comment, Item
from pknd.base.memo import Memo, Slot
from pknd.formats.capture.syntax.marks import plain_prose
from pknd.library.links.mention_names import MentionIndex
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.lookup import StoredRecord

LINE_CHARS = 200
_BEFORE_CHARS = 60
"""Of a longer line, so much stays before the name."""
_SOURCE_CHARS = 2000
"""Markdown read on each side of the name. Links make it much longer than its words."""
_LINES = Memo(2000)
"""By version. Home and the inbox would read and parse each whole page at every view."""


def line_in_page(
    db: sqlite3.Connection, files: BlockFiles, view: PeopleView, heads: Sequence[StoredRecord]
) -> str:
    """Return the line from the first of these versions that has it; empty if none does."""
    return next((line for held in heads if (line := _line_in_version(db, files, view, held))), "")


def _line_in_version(db: sqlite3.Connection, files: BlockFiles, view: PeopleView, held: StoredRecord) -> str:
    own_name = MentionIndex(view, (), held.record.audience or "").public(view.me)
    slot: Slot[str] = _LINES.slot((view.me, held.record.id), stamp=own_name)
    if slot.value is not None:
        return slot.value
    text = read_text(db, files, held, most=SHOWN_TEXT_BYTES)
    return "" if text is None else slot.keep(line_in(view, held, text))


def line_in(view: PeopleView, held: StoredRecord, text: str) -> str:
    """Return the first line of a record's text that mentions the user, without the marks of Markdown."""
    if not isinstance(body := held.record.body, Item | Comment) or view.me not in body.mentions:
        return ""
    names = MentionIndex(view, body.mentions, held.record.audience or "").in_text(text)
    if (name := next((one for one in names if one.people == (view.me,)), None)) is None:
        return ""
    end = name.start + len(name.written)
    before = text[max(0, name.start - _SOURCE_CHARS) : name.start].rpartition("\n")[2]
    after = text[end : end + _SOURCE_CHARS].partition("\n")[0]
    line = " ".join(plain_prose(before + name.written + after).split())
    if len(line) > LINE_CHARS and (start := line.find(" ".join(name.written.split())) - _BEFORE_CHARS) > 0:
        line = "…" + line[max(start, line.find(" ", start, start + _BEFORE_CHARS) + 1) :]
    return line if len(line) <= LINE_CHARS else line[: LINE_CHARS - 1] + "…"
