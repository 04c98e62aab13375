"""Reading of any byte range of an item's content, so that a parser need not load a whole large file."""

from __future__ import annotations

from collections.abc import Callable

from pkn_protocol.records.model import Payload
from pkn_protocol.records.payload import BLOCK_BYTES, SEALED_CHUNK_BYTES
from pknd.storage.store.contents.reading import chunks, read_chunk
from pknd.storage.store.store import Store


def part_reader(store: Store, payload: Payload) -> Callable[[int, int], bytes]:
    """Make a blocking `read(offset, count)` function for an item's content. Use it in a worker thread.

    Both functions raise LookupError if a block that they need is not downloaded. They raise BadManifest or
    BadChunk for damaged content, and OriginalChanged if the file that it was published from has changed.
    """
    files = store.files
    cids = store.read_now(lambda db: chunks(db, payload, files))
    step = BLOCK_BYTES if payload.key is None else SEALED_CHUNK_BYTES
    last: tuple[int, bytes] = (-1, b"")

    def chunk(number: int) -> bytes:
        nonlocal last
        if last[0] != number:
            found = store.read_now(lambda db: read_chunk(db, files, payload, number, cids[number]))
            last = (number, found)
        return last[1]

    def read(at: int, count: int) -> bytes:
        end = min(at + count, payload.size)
        parts = []
        while at < end:
            number, skipped = divmod(at, step)
            parts.append(chunk(number)[skipped : skipped + end - at])
            if not parts[-1]:
                raise LookupError("the payload is shorter than it says")
            at += len(parts[-1])
        return b"".join(parts)

    return read
