"""Comments that the search index has not read yet (SPEC, On disk, Postings).

Triggers note them in table `unread_comment` (`pknd.storage.store.migrations.sql_only`).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.control.verdicts import mark_note
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Comment, Item
from pkn_protocol.search.comments import comment_terms
from pkn_protocol.values import value_class
from pknd.storage.store.index.comments import add_comments
from pknd.storage.store.index.postings import IndexedTerms
from pknd.storage.store.records.lookup import get_row, versions
from pknd.storage.store.records.versions import PUBLIC_SCOPE

AT_ONCE = 200
"""Comments that are read together; most have a few dozen words."""
_AT_ONCE_CHARS = 256 * 1024


@value_class
class ReadComment:
    """A comment's id, and its terms by the row of its record."""

    id: Cid
    terms: IndexedTerms


def unread_comments(db: sqlite3.Connection) -> list[ReadComment]:
    """Read the next comments, newest first; it takes the time of an analysis."""
    rows = db.execute("SELECT record FROM unread_comment ORDER BY record DESC LIMIT ?", (AT_ONCE,)).fetchall()
    found: list[ReadComment] = []
    read = 0
    for (rowid,) in rows:
        held = get_row(db, rowid)
        if held is None or not isinstance(held.record.body, Comment):
            continue
        about = next((one.record.body for one in versions(db, held.record.item_id)), None)
        text = mark_note(held.record.body.text, held.record.body.mark)
        terms = comment_terms(text, about if isinstance(about, Item) else None)
        classes = dict.fromkeys(terms.stems, 0)
        public = held.scope == PUBLIC_SCOPE
        found.append(ReadComment(held.record.id, IndexedTerms(rowid, classes, terms.length, public)))
        read += len(text)
        if read >= _AT_ONCE_CHARS:
            break
    return found


def put_comments(db: sqlite3.Connection, comments: Sequence[ReadComment]) -> None:
    """Write what was read, in the caller's transaction, but for comments that have gone meanwhile."""
    due = [one for one in comments if _is_due(db, one)]
    add_comments(db, [one.terms for one in due])
    db.executemany("DELETE FROM unread_comment WHERE record = ?", [(one.terms.doc,) for one in due])


def _is_due(db: sqlite3.Connection, one: ReadComment) -> bool:
    row = db.execute(
        "SELECT record.id FROM unread_comment JOIN record ON record.rowid = unread_comment.record"
        " WHERE record.rowid = ?",
        (one.terms.doc,),
    ).fetchone()
    return row is not None and row[0] == one.id
