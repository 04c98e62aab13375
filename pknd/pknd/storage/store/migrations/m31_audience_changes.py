"""Migration: items that take the place of earlier ones."""

from __future__ import annotations

from sqlite_utils import Database

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.model import Item
from pknd.storage.store.index.index import remove_document
from pknd.storage.store.records.audience_changes import MAY_BE_NOTICE, index_audience_changes, is_notice
from pknd.storage.store.records.owners import owner_of


def audience_changes(db: Database) -> None:
    """Index the records that newer peers sent while this program did not know their fields."""
    db.execute(
        "CREATE TABLE moved (old BLOB, record INTEGER REFERENCES record(rowid) ON DELETE CASCADE,"
        " PRIMARY KEY (old, record)) WITHOUT ROWID"
    )
    db.execute("CREATE INDEX moved_record ON moved(record)")
    notices = f"SELECT rowid, block FROM record WHERE head AND {MAY_BE_NOTICE}"  # noqa: S608
    for row, block in db.execute(notices).fetchall():
        if is_notice(record := decode_record(block)) and owner_of(db.conn, record.item_id) == record.author:
            db.execute("UPDATE record SET head = 0 WHERE rowid = ?", (row,))
            db.execute("DELETE FROM place WHERE record = ?", (row,))
            remove_document(db.conn, row)
    # Search for the CBOR encoding of the field name.
    for row, block in db.execute("SELECT rowid, block FROM record WHERE instr(block, ?)", (b"\x63was",)):
        if isinstance(item := decode_record(block).body, Item):
            index_audience_changes(db.conn, [(row, item)])
