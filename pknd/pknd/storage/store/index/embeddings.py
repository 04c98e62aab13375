"""Embedding vectors for search by meaning, and the queue of documents to embed (SPEC, On disk).

Triggers fill the queue while a model is chosen, and delete vectors with their document. The vectors of an
item's previous version wait in table `former_embedding` for the next version, and are deleted with their
record.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable
from typing import cast

from pkn_protocol.values import value_class
from pknd.storage.store.rows import select_in

SUMMARY_STAGE, PASSAGES_STAGE = 0, 1
"""The stages of the queue."""
_ITEM_OF_DOC = "(SELECT item FROM record WHERE rowid = ?1)"
_SELECT_QUEUED = (
    "SELECT doc, stage, record.id, doc IN (SELECT doc FROM whole_document)"
    " FROM unembedded_document CROSS JOIN record ON record.rowid = doc"
)


@value_class
class QueuedDocument:
    """A document that waits to be embedded. `has_full_text` tells whether the index has read its text."""

    doc: int
    stage: int
    id: bytes
    has_full_text: bool


def model_fingerprint(db: sqlite3.Connection) -> str | None:
    """Return the fingerprint of the model that made the vectors."""
    row = db.execute("SELECT fingerprint FROM embedding_model").fetchone()
    return None if row is None else str(row[0])


def choose_model(db: sqlite3.Connection, fingerprint: str | None) -> None:
    """Switch the embedding model. If it differs, delete all vectors and queue all documents again."""
    if model_fingerprint(db) == fingerprint:
        return
    for table in ("embedding_model", "embedding", "former_embedding", "unembedded_document"):
        db.execute(f"DELETE FROM {table}")  # noqa: S608
    if fingerprint is not None:
        db.execute("INSERT INTO embedding_model VALUES (?)", (fingerprint,))
        db.execute("INSERT INTO unembedded_document SELECT doc, ? FROM document", (SUMMARY_STAGE,))


def count_queued(db: sqlite3.Connection) -> int:
    """Count the queued documents, and those that will be queued once the index has read their text."""
    [count] = db.execute(
        "SELECT (SELECT count(*) FROM unembedded_document) + count(*) FROM unread_document"
        " WHERE doc NOT IN (SELECT doc FROM unembedded_document)"
    ).fetchone()
    return int(count)


def has_queued(db: sqlite3.Connection) -> bool:
    return db.execute("SELECT 1 FROM unembedded_document LIMIT 1").fetchone() is not None


def next_queued(db: sqlite3.Connection, limit: int) -> list[QueuedDocument]:
    """Return the head of the queue: summaries before passages, and the newest first."""
    return [
        QueuedDocument(*row)
        for row in db.execute(f"{_SELECT_QUEUED} ORDER BY stage, doc DESC LIMIT ?", (limit,))
    ]


def put_vectors(db: sqlite3.Connection, embedded: Iterable[tuple[QueuedDocument, bytes, bytes]]) -> None:
    """Store (document, vectors, sentences) and advance the queue.

    Documents that have changed meanwhile are skipped.
    """
    for queued, vectors, sentences in embedded:
        row = db.execute(f"{_SELECT_QUEUED} WHERE doc = ?", (queued.doc,)).fetchone()
        if row is None or QueuedDocument(*row) != queued:
            continue
        db.execute(
            "INSERT OR REPLACE INTO embedding VALUES (NULL, ?, ?, ?)", (queued.doc, vectors, sentences)
        )
        if queued.stage == SUMMARY_STAGE and queued.has_full_text:
            db.execute("UPDATE unembedded_document SET stage = ? WHERE doc = ?", (PASSAGES_STAGE, queued.doc))
        else:
            db.execute("DELETE FROM unembedded_document WHERE doc = ?", (queued.doc,))
        if queued.stage == PASSAGES_STAGE:
            db.execute(f"DELETE FROM former_embedding WHERE item = {_ITEM_OF_DOC}", (queued.doc,))  # noqa: S608


def former_embedding(db: sqlite3.Connection, doc: int) -> tuple[int, bytes, bytes] | None:
    """Return the row, vectors and sentences of another version of a document's item."""
    row: tuple[int, bytes, bytes] | None = db.execute(
        f"SELECT record, vectors, sentences FROM former_embedding WHERE item = {_ITEM_OF_DOC}"  # noqa: S608
        " UNION ALL SELECT doc, vectors, sentences FROM record CROSS JOIN embedding ON doc = record.rowid"
        f" WHERE item = {_ITEM_OF_DOC} AND head AND length(sentences)",
        (doc,),
    ).fetchone()
    return row


def vectors_of(db: sqlite3.Connection, docs: Collection[int]) -> dict[int, bytes]:
    rows = select_in(db, "SELECT doc, vectors FROM embedding WHERE doc IN", list(docs))
    return dict(cast("Iterable[tuple[int, bytes]]", rows))


def sentences_of(db: sqlite3.Connection, doc: int) -> bytes:
    """Return the encoded data of a document's embedded sentences, or empty bytes."""
    row = db.execute("SELECT sentences FROM embedding WHERE doc = ?", (doc,)).fetchone()
    return b"" if row is None else bytes(row[0])


def last_embedding_seq(db: sqlite3.Connection) -> int:
    """Return the `seq` of the newest vectors, or 0."""
    return int(db.execute("SELECT coalesce(max(seq), 0) FROM embedding").fetchone()[0])


def vectors_after(db: sqlite3.Connection, seq: int, limit: int) -> list[tuple[int, int, bytes]]:
    """Return (seq, document, vectors) in the order of writing."""
    statement = "SELECT seq, doc, vectors FROM embedding WHERE seq > ? ORDER BY seq LIMIT ?"
    return db.execute(statement, (seq, limit)).fetchall()
