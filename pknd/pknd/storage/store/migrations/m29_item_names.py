"""Migration: the index of titles and file names."""

from __future__ import annotations

from sqlite_utils import Database

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.model import Item
from pknd.storage.store.records.item_names import index_names
from pknd.storage.store.records.lookup import ITEM_KIND_LIST

_AT_ONCE = 1000


def item_names(db: Database) -> None:
    db.execute(
        "CREATE TABLE item_name (name TEXT NOT NULL,"
        " record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,"
        " is_file INTEGER NOT NULL, folder TEXT, PRIMARY KEY (record, name)) WITHOUT ROWID"
    )
    db.execute("CREATE INDEX item_name_name ON item_name(name, folder)")
    found = db.conn.execute(f"SELECT rowid, block FROM record WHERE kind IN ({ITEM_KIND_LIST})")  # noqa: S608
    while rows := found.fetchmany(_AT_ONCE):
        bodies = ((row, decode_record(block).body) for row, block in rows)
        index_names(db.conn, [(row, body) for row, body in bodies if isinstance(body, Item)])
