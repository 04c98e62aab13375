"""Distrust of all sketches by an author, once one contradicts its text."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import AuthorId, Cid
from pknd.storage.store.index.doubted_authors import is_doubted
from pknd.storage.store.index.index import NewDocument, add_documents
from pknd.storage.store.settings import DOUBTED_AUTHOR

_INDEXED_AT_ONCE = 500


def doubt(db: sqlite3.Connection, author: AuthorId, by: Cid) -> bool:
    """Doubt all sketches of an author because of the item `by`, and return whether that is new.

    From now on the author's items are found by titles and tags alone.
    """
    if is_doubted(db, author):
        return False
    DOUBTED_AUTHOR.of(author).put(db, by)
    add_documents_of(db, author)
    return True


def add_documents_of(db: sqlite3.Connection, author: AuthorId) -> None:
    """Index all documents of an author again."""
    found = db.execute(
        "SELECT record.rowid, record.block, record.scope = x'' FROM record JOIN document"
        " ON document.doc = record.rowid WHERE record.author = ?",
        (author,),
    ).fetchall()
    for start in range(0, len(found), _INDEXED_AT_ONCE):
        add_documents(db, list(_documents(found[start : start + _INDEXED_AT_ONCE])))


def _documents(rows: Iterable[tuple[int, bytes, int]]) -> Iterable[NewDocument]:
    for rowid, block, public in rows:
        yield NewDocument(rowid, decode_record(block), bool(public))
