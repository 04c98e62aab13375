"""The place of each item in the trees of its circle and its owner."""

from __future__ import annotations

from sqlite_utils import Database

from pknd.storage.store.records.places import refresh_place

_STATEMENTS = (
    """CREATE TABLE IF NOT EXISTS place (
        record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,
        owner BLOB NOT NULL, circle TEXT, folder TEXT NOT NULL, position TEXT NOT NULL, title TEXT NOT NULL,
        name TEXT, filed INTEGER NOT NULL, picture INTEGER NOT NULL, attached INTEGER NOT NULL
    )""",
    "CREATE INDEX IF NOT EXISTS place_owner ON place(owner, folder, position) WHERE NOT attached",
    """CREATE INDEX IF NOT EXISTS place_circle ON place(circle, folder, position)
        WHERE circle IS NOT NULL AND NOT attached""",
    "CREATE INDEX IF NOT EXISTS place_attached ON place(owner, circle) WHERE attached",
)


def create_places(db: Database) -> None:
    """Add the table. An earlier migration that refreshes items needs it too."""
    for statement in _STATEMENTS:
        db.execute(statement)


def places(db: Database) -> None:
    create_places(db)
    for (item,) in db.execute("SELECT DISTINCT item FROM record WHERE head AND shown").fetchall():
        refresh_place(db.conn, item)
