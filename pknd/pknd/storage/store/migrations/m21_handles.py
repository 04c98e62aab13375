"""Migration: handles, by which links name an item that had no id yet."""

from __future__ import annotations

from sqlite_utils import Database

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.model import Item
from pknd.storage.store.records.links import index_links


def handles(db: Database) -> None:
    """Index the records that newer peers sent while this program did not know their fields."""
    db.execute(
        "CREATE TABLE handle (record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,"
        " handle BLOB NOT NULL)"
    )
    db.execute("CREATE INDEX handle_value ON handle(handle)")
    # Search for the CBOR encodings of the field names.
    found = "SELECT rowid, block FROM record WHERE instr(block, ?) OR instr(block, ?)"
    for row, block in db.conn.execute(found, (b"\x67targets", b"\x66handle")):
        if isinstance(item := decode_record(block).body, Item):
            index_links(db.conn, [(row, item)])
