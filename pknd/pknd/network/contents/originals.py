"""Reuse of the user's original files whose modification time has changed, but whose bytes have not.

That happens when a file is saved again without changes, or is restored from a backup.
"""

from __future__ import annotations

import asyncio
import os
import sqlite3
import stat
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.storage.store.contents.blocks import read_own_file_chunk
from pknd.storage.store.contents.originals import OriginalChanged, lost_own_files
from pknd.storage.store.contents.own_pieces import Piece, decode_pieces
from pknd.storage.store.store import Store


@value_class
class _TouchedFile:
    """One of the user's own files that has its old size, but a new modification time.

    `blocks` lists the position and CID of each block that is read from it.
    """

    row: int
    path: Path
    size: int
    mtime_ns: int
    key: bytes | None
    pieces: tuple[Piece, ...]
    blocks: tuple[tuple[int, Cid], ...]


async def readopt_own_files(store: Store, record_rows: Sequence[int]) -> None:
    """Make the user's original files serve as the contents of their records again.

    This applies to files that have a new modification time but unchanged bytes. To check that, each file is
    read to its end or to the first difference.
    """
    for file in await store.read(lambda db: _find_touched_files(db, record_rows)):
        if await asyncio.to_thread(_has_same_bytes, file):
            await store.write(partial(_update_mtime, file=file))


def _find_touched_files(db: sqlite3.Connection, record_rows: Sequence[int]) -> list[_TouchedFile]:
    files: dict[int, _TouchedFile] = {}
    for record_row in record_rows:
        for row, _ in lost_own_files(db, record_row):
            if row in files:
                continue
            path_bytes, size, key, pieces = db.execute(
                "SELECT path, size, key, pieces FROM own_file WHERE rowid = ?", (row,)
            ).fetchone()
            path = Path(os.fsdecode(path_bytes))
            try:
                file_stat = path.stat()
            except OSError:
                continue
            if stat.S_ISREG(file_stat.st_mode) and file_stat.st_size == size:
                blocks = db.execute(
                    "SELECT position, cid FROM block WHERE own_file = ? ORDER BY position", (row,)
                ).fetchall()
                files[row] = _TouchedFile(
                    row,
                    path,
                    size,
                    file_stat.st_mtime_ns,
                    key,
                    decode_pieces(pieces),
                    tuple((position, Cid(cid)) for position, cid in blocks),
                )
    return list(files.values())


def _update_mtime(db: sqlite3.Connection, file: _TouchedFile) -> None:
    # The row may have passed to another file while this one was read.
    db.execute(
        "UPDATE own_file SET mtime_ns = ? WHERE rowid = ? AND path = ? AND size = ?",
        (file.mtime_ns, file.row, os.fsencode(file.path), file.size),
    )


def _has_same_bytes(file: _TouchedFile) -> bool:
    try:
        for position, cid in file.blocks:
            read_own_file_chunk(
                file.path, file.size, file.mtime_ns, file.key, position, cid, pieces=file.pieces
            )
    except OriginalChanged:
        return False
    return True
