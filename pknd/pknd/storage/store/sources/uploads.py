"""Queries for uploaded files, whose paths exist only while they are imported."""

from __future__ import annotations

import sqlite3
from pathlib import Path

from pknd.storage.store.records.audience_changes import redirect_notice_of
from pknd.storage.store.sources.source_files import source_paths_below


def withdrawn_items_outside(db: sqlite3.Connection, audience: str) -> set[tuple[str, str]]:
    """Return the (file name, title) of the items outside `audience` that earlier readers have lost."""
    rows = db.execute(
        "SELECT DISTINCT old, item_state.name, item_state.title FROM moved"
        " CROSS JOIN record ON record.rowid = moved.record CROSS JOIN item_state USING (item)"
        " WHERE audience <> ? AND item_state.name NOT NULL",
        (audience,),
    ).fetchall()
    # A notice stays behind only if no reader lost the item.
    return {(name, title) for old_item, name, title in rows if redirect_notice_of(db, old_item) is None}


def file_names_in(db: sqlite3.Connection, audience: str | None) -> set[str]:
    """Return the file names of an audience's items, or of all audiences if None.

    Nothing else is left of an upload's paths.
    """
    rows = db.execute(
        "SELECT item_state.name FROM item_state CROSS JOIN record ON record.rowid = item_state.record"
        " WHERE audience = coalesce(?, audience) AND live AND item_state.name NOT NULL",
        (audience,),
    )
    return {name for (name,) in rows}


def forget_uploaded(db: sqlite3.Connection, folder: Path) -> None:
    """Forget the files below a folder. Their items stay, also as those of the last import."""
    db.executemany("DELETE FROM source WHERE path = ?", [(path,) for path in source_paths_below(db, folder)])
    db.execute("UPDATE import_run SET paths = '[]' WHERE instr(paths, ?)", (folder.name,))
