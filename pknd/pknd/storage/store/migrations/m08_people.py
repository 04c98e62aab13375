"""The schema of identity recovery and shared settings."""

from __future__ import annotations

from sqlite_utils import Database


def people(db: Database) -> None:
    """Add the mark of a new or restored database whose friends hold more."""
    # At most one row. began: when the loss was noticed. applied: the time of the recovered state.
    db.execute(
        "CREATE TABLE recovery (one INTEGER PRIMARY KEY CHECK (one = 1), began INTEGER NOT NULL,"
        " applied INTEGER NOT NULL DEFAULT 0)"
    )


def own_settings(db: Database) -> None:
    """Keep the state that the user's devices share."""
    # block: a key's last `setting` record. seen: the local value at the last check. received: when it came
    # from another device.
    db.execute(
        "CREATE TABLE own_setting (key TEXT PRIMARY KEY, block BLOB NOT NULL, seen BLOB NOT NULL,"
        " received INTEGER) WITHOUT ROWID"
    )
