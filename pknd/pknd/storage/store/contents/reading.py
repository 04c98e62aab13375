"""Reading of an item's content from disk, chunk by chunk. Sealed chunks are decrypted."""

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import lru_cache

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Payload, Record
from pkn_protocol.records.payload import (
    BLOCK_BYTES,
    SEALED_CHUNK_BYTES,
    BadChunk,
    BadManifest,
    open_chunk,
)
from pkn_protocol.records.walk import PayloadWalk, WantedBlock, check_length
from pkn_protocol.search.believed import is_text
from pknd.storage.store.contents.blocks import block_size, get_block, read_unchecked_block
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged

MAX_SHOWN_TEXT_BYTES = 2 * 1024 * 1024
"""Most bytes of a text that `pkn show` shows. `pkn get` gives the whole text."""


def first_missing_block(db: sqlite3.Connection, files: BlockFiles, payload: Payload) -> WantedBlock | None:
    """Return the first block of a payload that is not stored, or None if all blocks are stored.

    The search follows the stored manifests, the blocks that list a payload's other blocks.

    Raises:
        BadManifest: the tree of blocks does not fit the payload's size.
    """
    walk = PayloadWalk(payload)
    while (wanted_block := walk.wanted) is not None:
        if wanted_block.level == 0:
            if (size := block_size(db, wanted_block.cid)) is None or wanted_block.cid in files.damaged_cids:
                return wanted_block
            check_length(wanted_block, size)
            walk.pass_over()
            continue
        block = get_block(db, files, wanted_block.cid)
        if block is None:
            return wanted_block
        walk.chunks_below(block)
    return None


def list_chunk_cids(db: sqlite3.Connection, payload: Payload, files: BlockFiles) -> list[Cid]:
    """List the CIDs of a complete payload's chunks, in order."""
    walk = PayloadWalk(payload)
    cids = []
    while (wanted_block := walk.wanted) is not None:
        if wanted_block.level == 0:
            cids.append(walk.pass_over().cid)
            continue
        block = get_block(db, files, wanted_block.cid)
        if block is None:
            raise LookupError("a manifest of the payload is not here")
        walk.chunks_below(block)
    return cids


def decrypt_chunk(payload: Payload, number: int, block: bytes) -> bytes:
    """Return a chunk's plaintext, decrypting it if the payload has a key. Raises BadChunk if that fails."""
    return block if payload.key is None else open_chunk(payload.key, number, block)


def read_chunk(db: sqlite3.Connection, files: BlockFiles, payload: Payload, number: int, cid: Cid) -> bytes:
    """Read the plaintext of one chunk.

    Raises:
        LookupError: the chunk is not stored.
        BadChunk: the payload's key does not decrypt the chunk.
        OriginalChanged: the user's file that holds the chunk has changed or is gone.
    """
    block = get_block(db, files, cid)
    if block is None:
        raise LookupError("a chunk of the payload is not here")
    return decrypt_chunk(payload, number, block)


def read_payload(db: sqlite3.Connection, files: BlockFiles, payload: Payload) -> bytes:
    """Read a payload's entire plaintext into memory. Use this only for payloads that are not large.

    Raises:
        LookupError: a block of the payload is not stored. BadManifest, BadChunk, OriginalChanged.
    """
    return b"".join(
        read_chunk(db, files, payload, number, cid)
        for number, cid in enumerate(list_chunk_cids(db, payload, files))
    )


def payload_reader(
    db: sqlite3.Connection, files: BlockFiles, payload: Payload
) -> Callable[[int, int], bytes]:
    """Make a `read(offset, count)` function for a payload of any size. Both raise as `read_payload` does."""
    cids = list_chunk_cids(db, payload, files)
    chunk_bytes = BLOCK_BYTES if payload.key is None else SEALED_CHUNK_BYTES

    @lru_cache(maxsize=2)
    def chunk(number: int) -> bytes:
        return read_chunk(db, files, payload, number, cids[number])

    def read(offset: int, count: int) -> bytes:
        end = min(offset + count, payload.size)
        starts = range(offset - offset % chunk_bytes, end, chunk_bytes)
        return b"".join(chunk(start // chunk_bytes)[max(offset - start, 0) : end - start] for start in starts)

    return read


def read_text(db: sqlite3.Connection, files: BlockFiles, version: Record, *, max_bytes: int) -> str | None:
    """Read up to `max_bytes` of an item's text. Return None if there is no text that can be read here."""
    item = version.body
    if not isinstance(item, Item) or item.payload is None or not is_text(item.payload):
        return None
    try:
        data = b"".join(_read_leading_chunks(db, files, item.payload, max_bytes))
    except LookupError, OriginalChanged, BadManifest, BadChunk:
        # An author can sign an inconsistent payload. Such an item has no text, and does no harm.
        return None
    return data[:max_bytes].decode("utf-8", errors="ignore" if len(data) > max_bytes else "replace")


def _read_leading_chunks(
    db: sqlite3.Connection, files: BlockFiles, payload: Payload, max_bytes: int
) -> Iterator[bytes]:
    if (
        payload.key is not None
        and payload.size <= SEALED_CHUNK_BYTES
        and (block := read_unchecked_block(db, files, payload.cid))
    ):
        # The authentication tag detects damage too, and hashing would double the cost.
        with suppress(BadChunk):
            yield open_chunk(payload.key, 0, block)
            return
    length = 0
    for number, cid in enumerate(list_chunk_cids(db, payload, files)):
        part = read_chunk(db, files, payload, number, cid)
        length += len(part)
        yield part
        if length > max_bytes:
            return
