"""Loading and storing of records with payloads of one block, as packs and parcels carry them."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TypeAlias

from pkn_protocol.records.ids import AuthorId, Cid, raw_cid
from pkn_protocol.records.payload import SEALED_CHUNK_BYTES, stored_size
from pknd.network.mailbox.state import MailboxDependencies
from pknd.storage.store.contents.blocks import get_block, put_payloads
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.rows import select_from_values

CarriedRecords: TypeAlias = Mapping[Cid, tuple[bytes, bytes]]
"""A map from the id of a record to the encoded record, and its payload or an empty text."""


def load_records(
    db: sqlite3.Connection,
    files: BlockFiles,
    ids: Sequence[Cid],
    with_payload: Collection[Cid],
    unreadable: set[Cid],
) -> dict[Cid, tuple[bytes, bytes]]:
    """Read records, and the payloads of those in `with_payload`. Add those that fail to `unreadable`."""
    rows = select_from_values(
        db,
        "SELECT id, block, iif(complete AND size <= ?, cid, NULL)"
        " FROM found CROSS JOIN record ON id = column1"
        " LEFT JOIN payload ON payload.record = record.inner",
        [(cid,) for cid in ids],
        SEALED_CHUNK_BYTES,
    )
    records = {}
    for cid, block, payload in rows:
        content = None
        if payload and cid in with_payload:
            with suppress(OriginalChanged):
                content = get_block(db, files, payload)
            if not content:
                unreadable.add(cid)
        records[cid] = block, content or b""
    return records


async def store_payloads(deps: MailboxDependencies, records: CarriedRecords) -> None:
    """Store the payloads that stored records lack. Without room, store only the user's own."""
    store = deps.env.store
    missing = await store.read(partial(_missing_payloads, records=records))
    if missing and not await deps.retention.has_room(sum(len(block) for _, _, block in missing)):
        missing = [payload for payload in missing if payload[1] == deps.env.keys.author]
    if payloads := {cid: block for cid, _, block in missing}:
        await store.write(lambda db: put_payloads(db, store.files, payloads), large=True)


def _missing_payloads(db: sqlite3.Connection, records: CarriedRecords) -> list[tuple[Cid, AuthorId, bytes]]:
    rows = select_from_values(
        db,
        "SELECT sealed.id, record.id, record.author, cid, size FROM found CROSS JOIN record AS sealed"
        " ON sealed.id = column1 CROSS JOIN payload ON payload.record = sealed.inner"
        " CROSS JOIN record ON record.rowid = sealed.inner WHERE NOT +complete AND size <= ?",
        [(cid,) for cid in records],
        SEALED_CHUNK_BYTES,
    )
    return [
        (inner, author, block)
        for outer, inner, author, cid, size in rows
        if raw_cid(block := records[outer][1]) == cid and len(block) == stored_size(size, sealed=True)
    ]
