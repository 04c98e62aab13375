"""Former items: items whose source file has since been published as a different item.

Other people keep a former item until the user retracts the file's folder.
"""

import os
import sqlite3
from binascii import hexlify, unhexlify
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.records.ids import Cid
from pknd.storage.store.records.items.links import LINKS_TO_ITEM
from pknd.storage.store.rows import select_in
from pknd.storage.store.settings import LEFT_ITEM


class FormerRow(NamedTuple):
    """What a former item last had from its file. Earlier releases stored only the path."""

    item: Cid
    path: Path
    record: bytes = b""
    digest: bytes = b""
    content: bytes = b""


def remember_former_items(db: sqlite3.Connection, files: Sequence[tuple[Path, Cid]]) -> None:
    """Remember the present item of each file that is about to be published as a different item.

    `files` has (path, new item) pairs. Call this before table `source` changes.
    """
    items = [(os.fsencode(path), item) for path, item in files]
    rows = select_in(
        db,
        "SELECT path, item, record, digest, content FROM source WHERE gone = 0 AND path IN",
        [encoded_path for encoded_path, _ in items],
    )
    new_items = dict(items)
    for encoded_path, old_item, *details in rows:
        if old_item != new_items[encoded_path]:
            fields = (encoded_path, *(hexlify(detail or b"") for detail in details))
            LEFT_ITEM.of(old_item).put(db, b"\0".join(fields))
            forget_former_item(db, new_items[encoded_path])


def former_items_below(db: sqlite3.Connection, root: Path) -> list[tuple[Cid, Path]]:
    """List (item, path) for the former items of the files at or below `root`."""
    return [(row.item, row.path) for row in former_rows_below(db, root)]


def former_rows_below(db: sqlite3.Connection, root: Path) -> list[FormerRow]:
    """List the former items of the files at or below `root`, except those that have a file again."""
    rows = []
    for key, value in LEFT_ITEM.members(db).items():
        encoded_path, *details = value.split(b"\0")
        if (path := Path(os.fsdecode(encoded_path))).is_relative_to(root):
            rows.append(FormerRow(Cid(bytes.fromhex(key)), path, *map(unhexlify, details)))
    has_file_query = "SELECT 1 FROM source WHERE item = ? LIMIT 1"
    return [row for row in rows if db.execute(has_file_query, (row.item,)).fetchone() is None]


def is_shown_to_others(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether a current item that is not private links to this one."""
    query = f"SELECT 1 FROM record NOT INDEXED WHERE {LINKS_TO_ITEM} AND head AND audience IS NOT 'private'"  # noqa: S608
    return db.execute(query, (item,)).fetchone() is not None


def is_former_item(db: sqlite3.Connection, item: Cid) -> bool:
    return LEFT_ITEM.of(item).exists(db)


def forget_former_item(db: sqlite3.Connection, item: Cid) -> None:
    """Forget a retracted item, and with it the path of its file."""
    LEFT_ITEM.of(item).remove(db)
