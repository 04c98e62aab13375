"""Embedding vectors for search by meaning, and the queue of documents to embed (SPEC, On disk).

While a model is chosen, triggers add documents to the queue. Triggers also delete a document's vectors when
the document is deleted.

When an item gets a new version, the old version's vectors are kept in the table `former_embedding` for the
new version to reuse. Those vectors are deleted with the old version's record.
"""

import sqlite3
from collections.abc import Collection, Iterable
from typing import cast

from pkn_protocol.values import value_class
from pknd.storage.store.rows import select_in

SUMMARY_STAGE, PASSAGES_STAGE = 0, 1
"""The two stages of embedding a document: first its summary, then the passages of its full text."""
_IS_ENGLISH_SQL = "(SELECT lang = 'en' FROM document WHERE document.doc = embedding.doc)"
_ITEM_OF_DOC = "(SELECT item FROM record WHERE rowid = ?1)"
_SELECT_QUEUED_DOCS_SQL = (
    "SELECT doc, stage, record.id, doc IN (SELECT doc FROM whole_document)"
    " FROM unembedded_document CROSS JOIN record ON record.rowid = doc"
)


@value_class
class QueuedDocument:
    """A document that waits to be embedded."""

    doc: int
    stage: int
    id: bytes
    has_full_text: bool
    """Whether the index has read the document's full text."""


def model_fingerprint(db: sqlite3.Connection) -> str | None:
    """Return the fingerprint of the model that made the vectors."""
    row = db.execute("SELECT fingerprint FROM embedding_model").fetchone()
    return None if row is None else str(row[0])


def choose_model(db: sqlite3.Connection, fingerprint: str | None) -> None:
    """Set the embedding model. If the model changes, delete all vectors and queue all documents again."""
    if model_fingerprint(db) == fingerprint:
        return
    for table in ("embedding_model", "embedding", "former_embedding", "unembedded_document"):
        db.execute(f"DELETE FROM {table}")  # noqa: S608
    if fingerprint is not None:
        db.execute("INSERT INTO embedding_model VALUES (?)", (fingerprint,))
        db.execute("INSERT INTO unembedded_document SELECT doc, ? FROM document", (SUMMARY_STAGE,))


def count_queued(db: sqlite3.Connection) -> int:
    """Count the documents that still need embedding. Two that lack only their passages count as one.

    These are the queued documents, plus the documents that will be queued once the index has read their text.
    """
    [count] = db.execute(
        "SELECT (SELECT (2 * count(*) - total(stage = ?) + 1) / 2 FROM unembedded_document) + count(*)"
        " FROM unread_document WHERE doc NOT IN (SELECT doc FROM unembedded_document)",
        (PASSAGES_STAGE,),
    ).fetchone()
    return int(count)


def has_queued(db: sqlite3.Connection) -> bool:
    return db.execute("SELECT 1 FROM unembedded_document LIMIT 1").fetchone() is not None


def next_queued(db: sqlite3.Connection, limit: int) -> list[QueuedDocument]:
    """Return the head of the queue: summaries before passages, and the newest first."""
    return [
        QueuedDocument(*row)
        for row in db.execute(f"{_SELECT_QUEUED_DOCS_SQL} ORDER BY stage, doc DESC LIMIT ?", (limit,))
    ]


def put_vectors(db: sqlite3.Connection, embedded: Iterable[tuple[QueuedDocument, bytes, bytes]]) -> None:
    """Store the result of embedding, given as (document, vectors, offsets of passages) for each document.

    Each document moves to its next stage, or leaves the queue. A document that has changed meanwhile is
    skipped.
    """
    for queued, vectors, passages in embedded:
        row = db.execute(f"{_SELECT_QUEUED_DOCS_SQL} WHERE doc = ?", (queued.doc,)).fetchone()
        if row is None or QueuedDocument(*row) != queued:
            continue
        db.execute("INSERT OR REPLACE INTO embedding VALUES (NULL, ?, ?, ?)", (queued.doc, vectors, passages))
        if queued.stage == SUMMARY_STAGE and queued.has_full_text:
            db.execute("UPDATE unembedded_document SET stage = ? WHERE doc = ?", (PASSAGES_STAGE, queued.doc))
        else:
            db.execute("DELETE FROM unembedded_document WHERE doc = ?", (queued.doc,))
        if queued.stage == PASSAGES_STAGE:
            db.execute(f"DELETE FROM former_embedding WHERE item = {_ITEM_OF_DOC}", (queued.doc,))  # noqa: S608


def former_embedding(db: sqlite3.Connection, doc: int) -> tuple[int, bytes, bytes] | None:
    """Find the embedding of another version of the item that `doc` belongs to.

    Return (rowid of that version, vectors, offsets of passages), or None if there is no such embedding.
    """
    row: tuple[int, bytes, bytes] | None = db.execute(
        f"SELECT record, vectors, passages FROM former_embedding WHERE item = {_ITEM_OF_DOC}"  # noqa: S608
        " UNION ALL SELECT doc, vectors, passages FROM record CROSS JOIN embedding ON doc = record.rowid"
        f" WHERE item = {_ITEM_OF_DOC} AND head AND length(passages)",
        (doc,),
    ).fetchone()
    return row


def vectors_of(
    db: sqlite3.Connection, docs: Collection[int], *, only_english: bool = False
) -> dict[int, bytes]:
    condition = f"{_IS_ENGLISH_SQL} AND" if only_english else ""
    rows = select_in(db, f"SELECT doc, vectors FROM embedding WHERE {condition} doc IN", list(docs))  # noqa: S608
    return dict(cast("Iterable[tuple[int, bytes]]", rows))


def passages_of(db: sqlite3.Connection, doc: int) -> bytes:
    """Return the encoded offsets of a document's embedded passages, or empty bytes."""
    row = db.execute("SELECT passages FROM embedding WHERE doc = ?", (doc,)).fetchone()
    return b"" if row is None else bytes(row[0])


def last_embedding_seq(db: sqlite3.Connection) -> int:
    """Return the `seq` of the newest vectors, or 0."""
    return int(db.execute("SELECT coalesce(max(seq), 0) FROM embedding").fetchone()[0])


def vectors_after(
    db: sqlite3.Connection, seq: int, limit: int, *, only_english: bool
) -> list[tuple[int, int, bytes]]:
    """Return (seq, document, vectors) for the embeddings that were stored after `seq`, oldest first.

    With `only_english`, the vectors of other documents are empty.
    """
    vectors = f"iif({_IS_ENGLISH_SQL}, vectors, x'')" if only_english else "vectors"
    statement = f"SELECT seq, doc, {vectors} FROM embedding WHERE seq > ? ORDER BY seq LIMIT ?"  # noqa: S608
    return db.execute(statement, (seq, limit)).fetchall()
