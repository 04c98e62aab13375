"""Items whose file has become another item. Others keep them until the file's folder is retracted."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Sequence
from pathlib import Path

from pkn_protocol.records.ids import Cid
from pknd.storage.store.rows import select_in
from pknd.storage.store.settings import LEFT_ITEM


def note_left(db: sqlite3.Connection, files: Sequence[tuple[Path, Cid]]) -> None:
    """Note the present items of files that become other items. Call this before `source` is changed."""
    items = [(os.fsencode(path), item) for path, item in files]
    rows = select_in(db, "SELECT path, item FROM source WHERE path IN", [name for name, _ in items])
    known: dict[object, object] = dict(rows)  # type: ignore[arg-type]
    for name, item in items:
        before = known.get(name)
        if isinstance(before, bytes) and before != item:
            LEFT_ITEM.of(before).put(db, name)


def left_below(db: sqlite3.Connection, place: Path) -> list[tuple[Cid, Path]]:
    """List (item, file) for former items of files at or below a path, if they have no file now."""
    left = [
        (Cid(bytes.fromhex(key)), path)
        for key, name in LEFT_ITEM.members(db).items()
        if (path := Path(os.fsdecode(name))).is_relative_to(place)
    ]
    has_file = "SELECT 1 FROM source WHERE item = ? LIMIT 1"
    return [one for one in left if db.execute(has_file, (one[0],)).fetchone() is None]


def is_left(db: sqlite3.Connection, item: Cid) -> bool:
    return LEFT_ITEM.of(item).exists(db)


def forget_left(db: sqlite3.Connection, item: Cid) -> None:
    """Forget a retracted item, and with it the path of its file."""
    LEFT_ITEM.of(item).remove(db)
