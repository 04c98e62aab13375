"""Copying of temporary files into the store."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.payload import BLOCK_BYTES, SEALED_CHUNK_BYTES
from pknd.storage.store.contents.blocks import OwnFile, put_block, read_own_file_chunk, register_block_files
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.own_pieces import content_length


def write_file_blocks(files: BlockFiles, file: OwnFile) -> None:
    """Write a file's blocks to disk, for a later call of `register_copied_file`.

    This does blocking I/O. Raises OriginalChanged.
    """
    for position in range(len(file.chunks)):
        files.write(file.chunks[position], _read_chunk(file, position))


def register_copied_file(db: sqlite3.Connection, files: BlockFiles, file: OwnFile, *, record: int) -> None:
    """Register the blocks that `write_file_blocks` wrote, as the content of a record."""
    # Another file with this content may go away as well.
    db.executemany(
        "DELETE FROM block WHERE cid = ? AND own_file IS NOT NULL", [(cid,) for cid in file.chunks]
    )
    chunk_bytes = BLOCK_BYTES if file.key is None else SEALED_CHUNK_BYTES
    seal_overhead = BLOCK_BYTES - chunk_bytes
    length = content_length(file.pieces, file.size)
    sizes = [
        (cid, min(chunk_bytes, length - position * chunk_bytes) + seal_overhead)
        for position, cid in enumerate(file.chunks)
    ]
    registered_cids = set(register_block_files(db, files, sizes, record=record))
    for position, cid in enumerate(file.chunks):
        if cid not in registered_cids:
            # It was taken for a stray file and deleted.
            put_block(db, files, cid, _read_chunk(file, position), record=record)


def _read_chunk(file: OwnFile, position: int) -> bytes:
    return read_own_file_chunk(
        file.path, file.size, file.mtime_ns, file.key, position, file.chunks[position], pieces=file.pieces
    )
