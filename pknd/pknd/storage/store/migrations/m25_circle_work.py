"""The schema of former members of circles, and of texts that have a copy."""

from __future__ import annotations

from sqlite_utils import Database

_STATEMENTS = (
    # parts: digest of the departure records that were applied. listed_from: absent until one is complete.
    """CREATE TABLE former_member (
        author BLOB, circle TEXT, parts BLOB NOT NULL, listed_from INTEGER, PRIMARY KEY (author, circle)
    ) WITHOUT ROWID""",
    """CREATE TABLE listed_record (
        author BLOB, id BLOB, circle TEXT, PRIMARY KEY (author, id, circle)
    ) WITHOUT ROWID""",
    "CREATE INDEX record_without_effect ON record(author) WHERE NOT understood",
    "CREATE TABLE copied_text (record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE)",
)


def circle_work(db: Database) -> None:
    """Prepare the tables. The daemon fills them when it starts."""
    for statement in _STATEMENTS:
        db.execute(statement)
