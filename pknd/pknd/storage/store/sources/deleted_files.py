"""Items whose files are missing from a followed folder."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Set as AbstractSet
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.records.ids import Cid
from pknd.storage.store.sources.folders import followed_folders


class SharedWithoutFile(NamedTuple):
    """An item that other people can still read, although its file was found missing at `noticed`."""

    item: Cid
    path: Path
    is_in_circle: bool
    noticed: int


def items_without_files(db: sqlite3.Connection, folder: Path) -> set[Cid]:
    """Return the listed items that were published from a folder."""
    rows = db.execute("SELECT item, path FROM deleted_file CROSS JOIN source USING (item)")
    return {item for item, path in rows if Path(os.fsdecode(path)).is_relative_to(folder)}


def set_items_without_files(db: sqlite3.Connection, folder: Path, items: AbstractSet[Cid], now: int) -> None:
    """Replace a folder's part of the list. An item that is listed already keeps its time."""
    returned_items = items_without_files(db, folder) - items
    db.executemany("DELETE FROM deleted_file WHERE item = ?", [(item,) for item in returned_items])
    db.executemany("INSERT OR IGNORE INTO deleted_file VALUES (?, ?)", [(item, now) for item in items])
    db.execute(
        "DELETE FROM deleted_file WHERE NOT EXISTS (SELECT 1 FROM source WHERE item = deleted_file.item)"
    )


def forget_deleted_file(db: sqlite3.Connection, item: Cid) -> None:
    db.execute("DELETE FROM deleted_file WHERE item = ?", (item,))


def shared_without_files(db: sqlite3.Connection, *, after: int = 0) -> list[SharedWithoutFile]:
    """List the items of followed folders that are neither private nor deleted, notes before attachments."""
    rows = db.execute(
        "SELECT deleted_file.item, path, circle NOT NULL, noticed FROM deleted_file"
        " CROSS JOIN item_state ON item_state.item = deleted_file.item"
        " CROSS JOIN record ON record.rowid = item_state.record"
        " CROSS JOIN source ON source.item = deleted_file.item"
        " WHERE noticed > ? AND live AND trashed IS NULL AND audience IS NOT 'private'"
        " ORDER BY attached, path",
        (after,),
    ).fetchall()
    folders = [folder.path for folder in followed_folders(db)] if rows else []
    files: dict[Cid, SharedWithoutFile] = {}
    for item, encoded_path, is_in_circle, noticed in rows:
        path = Path(os.fsdecode(encoded_path))
        if any(map(path.is_relative_to, folders)):
            files.setdefault(item, SharedWithoutFile(item, path, bool(is_in_circle), noticed))
    return list(files.values())
