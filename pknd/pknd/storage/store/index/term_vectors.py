"""Term vectors of documents whose whole text is in the index. A trigger deletes each with its document."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Iterable, Sequence

from pkn_protocol.text.indexed import IndexedText
from pkn_protocol.text.sketch import Sketch
from pkn_protocol.text.term_vector import TermVector, packed_stems
from pknd.storage.store.records.lookup import Held
from pknd.storage.store.rows import insert_rows


def put(db: sqlite3.Connection, texts: Iterable[tuple[int, Sketch | None]]) -> None:
    """Keep the vectors of texts, given by document."""
    rows = [(doc, *text.vector) for doc, text in texts if isinstance(text, IndexedText)]
    insert_rows(db, "INSERT OR REPLACE INTO term_vector (doc, length, tokens, stems, sizes)", 5, rows)


def with_stems_in_a_row(
    db: sqlite3.Connection, docs: Sequence[int], stems: Sequence[int], *, most: int
) -> list[int]:
    """Pick the newest of some documents in which nothing but stop words stands between the stems."""
    rows = db.execute(
        "SELECT doc FROM term_vector WHERE doc IN (SELECT value FROM json_each(?)) AND instr(stems, ?)"
        " ORDER BY doc DESC LIMIT ?",
        (json.dumps(docs), packed_stems(stems), most),
    )
    return [doc for (doc,) in rows]


def vector_of(db: sqlite3.Connection, held: Held) -> TermVector | None:
    """Read the vector of a record's text; None until the index has read that text."""
    row = db.execute(
        # The record may be from an earlier snapshot, and SQLite reuses rowids.
        "SELECT length, tokens, stems, sizes FROM term_vector JOIN record ON record.rowid = doc"
        " WHERE doc = ? AND +id = ?",
        (held.rowid, held.record.id),
    ).fetchone()
    return None if row is None else TermVector(*row)
