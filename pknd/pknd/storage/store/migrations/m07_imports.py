"""The schema of what imports remember."""

from __future__ import annotations

from sqlite_utils import Database

_STATEMENTS = (
    # content: a digest of the content alone, by which a renamed file is known. names: a JSON list of the
    # aliases and titles that links may call it by. Both are absent until the file is imported again.
    "ALTER TABLE source ADD COLUMN content BLOB",
    "ALTER TABLE source ADD COLUMN names TEXT",
    "CREATE INDEX source_content ON source(content) WHERE content IS NOT NULL",
    "CREATE INDEX source_item ON source(item)",
    # The last imports that brought in new items. paths: a JSON list of what was imported.
    """CREATE TABLE import_run (
        number INTEGER PRIMARY KEY AUTOINCREMENT, began INTEGER NOT NULL, paths TEXT NOT NULL
    )""",
    """CREATE TABLE import_item (
        run INTEGER NOT NULL REFERENCES import_run(number) ON DELETE CASCADE, item BLOB NOT NULL,
        PRIMARY KEY (run, item)
    ) WITHOUT ROWID""",
)


def imports(db: Database) -> None:
    """Prepare the tables."""
    for statement in _STATEMENTS:
        db.execute(statement)
