"""Drops that an earlier program kept unread, and edits that it hid after a change of kind."""

from __future__ import annotations

from sqlite_utils import Database

from pknd.storage.store.migrations.m28_places import create_places
from pknd.storage.store.records.drops import apply_drop
from pknd.storage.store.records.ingest import take_waiting
from pknd.storage.store.records.lookup import of_kind
from pknd.storage.store.records.versions import refresh_item


def dropped_and_hidden_versions(db: Database) -> None:
    create_places(db)
    # Earlier programs mark all records of unknown kinds, and for a drop the mark means a proof.
    db.execute("UPDATE record SET shown = 0 WHERE kind = 'drop'")
    for held in list(of_kind(db.conn, "drop")):
        if held.record.understood:
            apply_drop(db.conn, held.record)
            take_waiting(db.conn, held.record.item_id, now=held.received)
    for (item,) in db.execute(
        "SELECT DISTINCT item FROM record WHERE kind = 'page' AND item <> id"
    ).fetchall():
        refresh_item(db.conn, item)
