"""Marking of an author as doubted.

A sketch is the compact list of a text's words that the author puts into a record. Once one sketch contradicts
its text, the index ignores all sketches of that author.
"""

import sqlite3
from collections.abc import Iterable
from itertools import batched

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import AuthorId, Cid
from pknd.storage.store.index.doubted_authors import is_doubted
from pknd.storage.store.index.index import NewDocument, add_documents
from pknd.storage.store.settings import DOUBTED_AUTHOR

_DOCUMENTS_PER_BATCH = 500


def doubt_author(db: sqlite3.Connection, author: AuthorId, evidence: Cid) -> bool:
    """Make the index ignore an author's sketches (word lists), because the item `evidence` had a false one.

    From now on the author's items are found by titles and tags alone. Return False if the author was already
    doubted.
    """
    if is_doubted(db, author):
        return False
    DOUBTED_AUTHOR.of(author).put(db, evidence)
    reindex_author(db, author)
    return True


def reindex_author(db: sqlite3.Connection, author: AuthorId) -> None:
    """Index all documents of an author again."""
    rows = db.execute(
        "SELECT record.rowid, record.block, record.scope = x'' FROM record JOIN document"
        " ON document.doc = record.rowid WHERE record.author = ?",
        (author,),
    ).fetchall()
    for batch in batched(rows, _DOCUMENTS_PER_BATCH):
        add_documents(db, list(_decode_documents(batch)))


def _decode_documents(rows: Iterable[tuple[int, bytes, int]]) -> Iterable[NewDocument]:
    for rowid, block, public in rows:
        yield NewDocument(rowid, decode_record(block), bool(public))
