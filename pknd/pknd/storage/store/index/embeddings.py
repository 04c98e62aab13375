"""Vectors of documents for search by meaning, and the queue of those that lack some (SPEC, On disk).

Triggers fill the queue while a model is chosen, and delete vectors with their document. Those of an item's
last version wait in `former_embedding` for the next one, and go with their record.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable
from typing import cast

from pkn_protocol.values import value_class
from pknd.storage.store.rows import select_in

SUMMARY, PASSAGES = 0, 1
"""The stages of the queue."""
_ITEM = "(SELECT item FROM record WHERE rowid = ?1)"
_WAITING = (
    "SELECT doc, stage, record.id, doc IN (SELECT doc FROM whole_document)"
    " FROM unembedded_document CROSS JOIN record ON record.rowid = doc"
)


@value_class
class QueuedDocument:
    """A document in the queue. `is_whole`: the index has read its text."""

    doc: int
    stage: int
    id: bytes
    is_whole: bool


def model_of(db: sqlite3.Connection) -> str | None:
    """Return the fingerprint of the model that made the vectors."""
    row = db.execute("SELECT fingerprint FROM embedding_model").fetchone()
    return None if row is None else str(row[0])


def choose_model(db: sqlite3.Connection, fingerprint: str | None) -> None:
    """Delete the vectors of another model, and queue all documents for this one."""
    if model_of(db) == fingerprint:
        return
    for table in ("embedding_model", "embedding", "former_embedding", "unembedded_document"):
        db.execute(f"DELETE FROM {table}")  # noqa: S608
    if fingerprint is not None:
        db.execute("INSERT INTO embedding_model VALUES (?)", (fingerprint,))
        db.execute("INSERT INTO unembedded_document SELECT doc, ? FROM document", (SUMMARY,))


def count_waiting(db: sqlite3.Connection) -> int:
    """Count the queue, and the texts that will enter it once the index has read them."""
    [count] = db.execute(
        "SELECT (SELECT count(*) FROM unembedded_document) + count(*) FROM unread_document"
        " WHERE doc NOT IN (SELECT doc FROM unembedded_document)"
    ).fetchone()
    return int(count)


def has_waiting(db: sqlite3.Connection) -> bool:
    return db.execute("SELECT 1 FROM unembedded_document LIMIT 1").fetchone() is not None


def waiting(db: sqlite3.Connection, limit: int) -> list[QueuedDocument]:
    """Return the head of the queue: summaries before passages, and the newest first."""
    return [
        QueuedDocument(*row) for row in db.execute(f"{_WAITING} ORDER BY stage, doc DESC LIMIT ?", (limit,))
    ]


def put(db: sqlite3.Connection, made: Iterable[tuple[QueuedDocument, bytes, bytes]]) -> None:
    """Store vectors and sentences, except for documents that have changed meanwhile."""
    for one, vectors, sentences in made:
        row = db.execute(f"{_WAITING} WHERE doc = ?", (one.doc,)).fetchone()
        if row is None or QueuedDocument(*row) != one:
            continue
        db.execute("INSERT OR REPLACE INTO embedding VALUES (NULL, ?, ?, ?)", (one.doc, vectors, sentences))
        if one.stage == SUMMARY and one.is_whole:
            db.execute("UPDATE unembedded_document SET stage = ? WHERE doc = ?", (PASSAGES, one.doc))
        else:
            db.execute("DELETE FROM unembedded_document WHERE doc = ?", (one.doc,))
        if one.stage == PASSAGES:
            db.execute(f"DELETE FROM former_embedding WHERE item = {_ITEM}", (one.doc,))  # noqa: S608


def former_of(db: sqlite3.Connection, doc: int) -> tuple[int, bytes, bytes] | None:
    """Return the row, vectors and sentences of another version of a document's item."""
    found: tuple[int, bytes, bytes] | None = db.execute(
        f"SELECT record, vectors, sentences FROM former_embedding WHERE item = {_ITEM}"  # noqa: S608
        " UNION ALL SELECT doc, vectors, sentences FROM record CROSS JOIN embedding ON doc = record.rowid"
        f" WHERE item = {_ITEM} AND head AND length(sentences)",
        (doc,),
    ).fetchone()
    return found


def vectors_of(db: sqlite3.Connection, docs: Collection[int]) -> dict[int, bytes]:
    rows = select_in(db, "SELECT doc, vectors FROM embedding WHERE doc IN", list(docs))
    return dict(cast("Iterable[tuple[int, bytes]]", rows))


def sentences_of(db: sqlite3.Connection, doc: int) -> bytes:
    row = db.execute("SELECT sentences FROM embedding WHERE doc = ?", (doc,)).fetchone()
    return b"" if row is None else bytes(row[0])


def last_written(db: sqlite3.Connection) -> int:
    """Return the `seq` of the newest vectors, or 0."""
    return int(db.execute("SELECT coalesce(max(seq), 0) FROM embedding").fetchone()[0])


def vectors_after(db: sqlite3.Connection, seq: int, limit: int) -> list[tuple[int, int, bytes]]:
    """Return (seq, document, vectors) in the order of writing."""
    statement = "SELECT seq, doc, vectors FROM embedding WHERE seq > ? ORDER BY seq LIMIT ?"
    return db.execute(statement, (seq, limit)).fetchall()
