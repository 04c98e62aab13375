"""Copying of temporary files into the store."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.payload import BLOCK_BYTES, SEALED_CHUNK_BYTES
from pknd.storage.store.contents.blocks import OwnFile, put_block, put_files, read_own_file
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.own_pieces import length_of


def write_copy(files: BlockFiles, file: OwnFile) -> None:
    """Write a file's blocks to disk for a later `put_copy`. This blocks, and raises OriginalChanged."""
    for position in range(len(file.chunks)):
        files.write(file.chunks[position], _block(file, position))


def put_copy(db: sqlite3.Connection, files: BlockFiles, file: OwnFile, *, record: int) -> None:
    """Keep the blocks that `write_copy` wrote for a record."""
    # Another file with this content may go away as well.
    db.executemany(
        "DELETE FROM block WHERE cid = ? AND own_file IS NOT NULL", [(cid,) for cid in file.chunks]
    )
    step = BLOCK_BYTES if file.key is None else SEALED_CHUNK_BYTES
    seal = BLOCK_BYTES - step
    length = length_of(file.pieces, file.size)
    sizes = [(cid, min(step, length - at * step) + seal) for at, cid in enumerate(file.chunks)]
    kept = set(put_files(db, files, sizes, record=record))
    for position, cid in enumerate(file.chunks):
        if cid not in kept:
            # It was taken for a stray file and deleted.
            put_block(db, files, cid, _block(file, position), record=record)


def _block(file: OwnFile, position: int) -> bytes:
    return read_own_file(
        file.path, file.size, file.mtime_ns, file.key, position, file.chunks[position], pieces=file.pieces
    )
