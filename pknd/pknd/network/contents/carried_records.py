"""Loading and storing of records as packs and parcels carry them, with their payloads of one block."""

import sqlite3
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial

from pkn_protocol.records.circles import open_sealed
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import AuthorId, Cid, raw_cid
from pkn_protocol.records.payload import SEALED_CHUNK_BYTES, stored_size
from pknd.network.retention import Retention
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import get_block, put_payloads
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.records.admission.ingest import scope_of
from pknd.storage.store.records.admission.rejections import rejection_if_retracted
from pknd.storage.store.records.lookup import StoredRecord, current_record, get_by_rowid
from pknd.storage.store.rows import select_from_values
from pknd.storage.store.social.circles import epoch_of

type CarriedRecords = Mapping[Cid, tuple[bytes, bytes]]
"""A map from the id of a record to the encoded record, and its payload or an empty text."""
_MAX_RECORDS_PER_KIND = 64
"""Most records of one kind about one person that go into a parcel or a letter (a mailbox's membership file).

Without the limit, one member could make everybody's letters too large.
"""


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


async def store_payloads(env: Environment, retention: Retention, records: CarriedRecords) -> None:
    """Store the payloads that stored records lack. Without room, store only the user's own."""
    store = env.store
    missing = await store.read(partial(_missing_payloads, records=records))
    if missing and not await retention.has_room(sum(len(block) for _, _, block in missing)):
        missing = [payload for payload in missing if payload[1] == env.keys.author]
    if payloads := {cid: block for cid, _, block in missing}:
        await store.write(lambda db: put_payloads(db, store.files, payloads), large=True)


def get_inner_record(db: sqlite3.Connection, sealed: Cid) -> StoredRecord | None:
    """Return the decrypted record that is inside a sealed (encrypted) record, or None if it is not stored."""
    row = db.execute("SELECT inner FROM record WHERE id = ?", (sealed,)).fetchone()
    return get_by_rowid(db, row[0]) if row else None


def find_erased_records(db: sqlite3.Connection, records: CarriedRecords) -> list[Cid]:
    """Find the records that the store refuses because they were erased. The store is left unchanged."""
    erased = []
    db.execute("SAVEPOINT asking")
    for cid, (block, _) in records.items():
        if db.execute("SELECT 1 FROM record WHERE id = ?", (cid,)).fetchone():
            continue
        with suppress(ValueError):  # An invalid record stays missing.
            outer = decode_record(block)
            epoch = epoch_of(db, scope_of(outer))
            if epoch and rejection_if_retracted(db, outer, open_sealed(outer, epoch.key)):
                erased.append(cid)
    db.execute("ROLLBACK TO asking")
    db.execute("RELEASE asking")
    return erased


def identity_record_ids(db: sqlite3.Connection, person: AuthorId) -> list[Cid]:
    """List the records that say who a person is: her devices, their removals, and her profile."""
    record_ids = []
    for source in (
        "device AS said JOIN record ON id = said.record",
        "device_retraction AS said JOIN record ON record.rowid = said.record",
    ):
        query = f"SELECT id FROM {source} WHERE said.author = ? ORDER BY record.time DESC, id LIMIT ?"  # noqa: S608
        record_ids += [cid for (cid,) in db.execute(query, (person, _MAX_RECORDS_PER_KIND))]
    profile = current_record(db, person, "profile")
    return [*record_ids, profile.record.id] if profile else record_ids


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
