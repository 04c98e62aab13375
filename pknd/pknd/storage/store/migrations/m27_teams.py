"""The schema of circles with several admins."""

from __future__ import annotations

from sqlite_utils import Database

_STATEMENTS = (
    # device: the signer's `device` record. stamp tells a row from one that had its number before a rollback.
    # root: the first change of the continuation that the row belongs to.
    """CREATE TABLE circle_change (
        number INTEGER PRIMARY KEY,
        id BLOB NOT NULL UNIQUE, circle TEXT NOT NULL, block BLOB NOT NULL, device BLOB NOT NULL,
        received INTEGER NOT NULL, stamp INTEGER NOT NULL DEFAULT (random()), root BLOB NOT NULL DEFAULT x''
    )""",
    "CREATE INDEX circle_change_by_circle ON circle_change(circle, root)",
    "CREATE TABLE circle_key (change BLOB PRIMARY KEY, tag BLOB NOT NULL, secret BLOB NOT NULL)",
)


def teams(db: Database) -> None:
    """Keep changes apart from records: no sum, floor, block or removed device may touch them."""
    for statement in _STATEMENTS:
        db.execute(statement)
