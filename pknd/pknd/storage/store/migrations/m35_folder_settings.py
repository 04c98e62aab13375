"""The titles and ranks of folders, from the `place` records that earlier programs kept unread."""

from __future__ import annotations

from sqlite_utils import Database

from pkn_protocol.records.codec import decode_record
from pknd.storage.store.records.folder_settings import add_folder_setting


def folder_settings(db: Database) -> None:
    # tree: a circle, or "private". title, rank: NULL if the record leaves that setting alone.
    db.execute(
        """CREATE TABLE folder_setting (
            record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, tree TEXT NOT NULL,
            parent TEXT NOT NULL, name TEXT NOT NULL, title TEXT, rank TEXT
        )"""
    )
    db.execute("CREATE INDEX folder_setting_parent ON folder_setting(tree, parent, name)")
    held = db.execute("SELECT rowid, block FROM record WHERE kind = 'place' AND item IS NULL AND understood")
    for row, block in held.fetchall():
        add_folder_setting(db.conn, row, decode_record(block))
