"""The schema of what makes a person themselves again."""

from __future__ import annotations

from sqlite_utils import Database


def people(db: Database) -> None:
    """Remember that this database began anew, or from an old state, while friends hold more."""
    # One row at most. began: when that was noticed; applied: the time of the own state that came back since.
    db.execute(
        "CREATE TABLE recovery (one INTEGER PRIMARY KEY CHECK (one = 1), began INTEGER NOT NULL,"
        " applied INTEGER NOT NULL DEFAULT 0)"
    )


def own_settings(db: Database) -> None:
    """Keep the state that the user's devices share."""
    # block: the last `setting` record of a key. seen: the value that this machine had when it last looked.
    # received: when it came from another device.
    db.execute(
        "CREATE TABLE own_setting (key TEXT PRIMARY KEY, block BLOB NOT NULL, seen BLOB NOT NULL,"
        " received INTEGER) WITHOUT ROWID"
    )
