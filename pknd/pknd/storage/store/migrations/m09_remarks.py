"""The schema of remarks, including relayed and retracted ones."""

from __future__ import annotations

from sqlite_utils import Database

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.relayed import KIND as RELAYED
from pknd.base import machine  # noqa: TID251 - a migration gets only the database
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.ingest import take_waiting
from pknd.storage.store.records.remarks import REMARKS, add_remark
from pknd.storage.store.records.removal import remove_records
from pknd.storage.store.records.retract import remark_retraction

_STATEMENTS = (
    # With the kind, the versions of an item are found without reading the remarks on it.
    "DROP INDEX record_item",
    "CREATE INDEX record_item ON record(item, kind) WHERE item IS NOT NULL",
    # These find an author's newest remark on an item, and the remarks that count.
    f"CREATE INDEX record_remark ON record(item, kind, author, time) WHERE {REMARKS}",
    f"CREATE INDEX record_remark_shown ON record(item, kind, author) WHERE {REMARKS} AND shown",
    """CREATE TABLE rating (
        record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,
        item BLOB NOT NULL, author BLOB NOT NULL, time INTEGER NOT NULL, expires INTEGER,
        value INTEGER NOT NULL
    )""",
    # A covering index for all reads of ratings.
    "CREATE INDEX rating_item ON rating(item, time, author, value, expires)",
    "CREATE INDEX rating_author ON rating(author, item)",
    # Earlier programs showed every remark.
    f"UPDATE record SET shown = 0 WHERE {REMARKS}",  # noqa: S608
)


def remarks(db: Database) -> None:
    """Index held remarks, delete retracted ones that earlier programs kept, and open relayed ones."""
    for statement in _STATEMENTS:
        db.execute(statement)
    rows = db.conn.execute(f"SELECT rowid, block FROM record WHERE {REMARKS} AND understood").fetchall()  # noqa: S608
    for rowid, block in rows:
        add_remark(db.conn, rowid, decode_record(block))
    gone = []
    passed_on = db.conn.execute("SELECT rowid, block FROM record WHERE kind = ?", (RELAYED,)).fetchall()
    for rowid, block in (*rows, *passed_on):
        record = decode_record(block)
        by = remark_retraction(db.conn, record)
        if by is not None:
            db.conn.execute(
                "INSERT OR IGNORE INTO retracted_record (id, retraction) VALUES (?, ?)", (record.id, by)
            )
            gone.append(rowid)
    if gone:
        remove_records(db.conn, gone)
        erasure_needed(db.conn)
    for item in {decode_record(block).item for _, block in passed_on}:
        if item is not None:
            take_waiting(db.conn, item, now=machine.now())
