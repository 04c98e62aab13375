"""The present schema as SQL, read from a database that took all migrations."""

from __future__ import annotations

import re
import sqlite3
from contextlib import closing

from pknd.storage.store.engine.migration import migrate

_HEAD = """-- The schema of pkn.db. disk.md explains the tables.
-- Written by tools/docs/generate.py from pknd/pknd/storage/store/migrations.
"""


def schema_file() -> str:
    """List each table with its indexes and triggers."""
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as db:
        migrate(db)
        rows = db.execute(
            "SELECT type, sql FROM sqlite_schema WHERE sql NOT NULL AND tbl_name NOT GLOB '*sqlite_*'"
            " ORDER BY tbl_name, type <> 'table', type, name"
        ).fetchall()
    return _HEAD + "".join(f"\n{_table(sql)};\n" if kind == "table" else f"{sql};\n" for kind, sql in rows)


def _table(sql: str) -> str:
    """Give each column a line, also those that a later migration appended."""
    head, _, rest = " ".join(re.sub(r"--.*", "", sql).split()).partition("(")
    body, _, tail = rest.rpartition(")")
    columns = ",\n".join(f"    {column.strip()}" for column in re.split(r",(?![^(]*\))", body))
    return f"{head}(\n{columns}\n){tail}"
