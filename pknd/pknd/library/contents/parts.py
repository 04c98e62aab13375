"""Random access to an item's large content, for parsers that seek."""

from __future__ import annotations

from collections.abc import Callable

from pkn_protocol.records.model import Payload
from pkn_protocol.records.payload import BLOCK_BYTES, SEALED_CHUNK_BYTES
from pknd.storage.store.contents.reading import chunks, read_chunk
from pknd.storage.store.store import Store


def part_reader(store: Store, payload: Payload) -> Callable[[int, int], bytes]:
    """Return a blocking `read(offset, count)` function for fully downloaded content. Use it in a thread.

    This function and the returned one raise LookupError if the content is not on this machine.
    They may also raise BadManifest, BadChunk or OriginalChanged.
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
