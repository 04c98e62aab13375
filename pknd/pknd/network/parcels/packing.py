"""Packing of due records, with their keys and payloads, into a parcel for one reader."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncGenerator, Collection, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from pkn_protocol.channel.messages import PARCEL_NAME_BYTES, PIECE_BYTES
from pkn_protocol.mailbox.files import FileSigner
from pkn_protocol.parcels.format import BLOCK_OVERHEAD_BYTES, Label, seal_block, seal_first_frame, seal_label
from pkn_protocol.parcels.sending import Due, DueRecord
from pkn_protocol.records.circles import open_grant
from pkn_protocol.records.ids import KEY_BYTES, AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.payload import decode_manifest, stored_size
from pknd.network.contents.carried_records import get_inner_record, identity_record_ids, load_records
from pknd.network.parcels.dependencies import ParcelDependencies
from pknd.network.parcels.due import slot_devices
from pknd.social.trust.own_circles import TRUSTED, read_current_key
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import get_block
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.social.circles import latest_grants
from pknd.storage.store.social.people import device_block


class UnreadablePayload(Exception):
    """A block of a large payload is no longer in the store."""


class _Keys(NamedTuple):
    """A circle's newest grants, and the tags of all keys that they give."""

    grants: Sequence[Record]
    tags: frozenset[bytes]


class Packed(NamedTuple):
    """A sealed parcel, apart from the blocks of its large payload, which are read as they are sent."""

    name: bytes
    size: int
    label: Label
    sealed_label: bytes
    first_frame: bytes
    body_key: bytes
    blocks: Sequence[Cid]


async def pack(
    deps: ParcelDependencies, reader: AuthorId, due: Due, records: Sequence[DueRecord], unreadable: set[Cid]
) -> Packed | None:
    """Seal a parcel, or without records one with the keys of `trusted`. Return None if it would be empty.

    A record whose payload cannot be read is left out, and added to `unreadable`.
    """
    keys = {}
    for circle in sorted({record.circle for record in records} or {TRUSTED}):
        tags = {record.tag for record in records if record.circle == circle} or due.keys
        keys[circle] = await _prepare_keys(deps, circle, due, tags)
    records = [record for record in records if record.tag in keys[record.circle].tags]
    is_useful = records or (TRUSTED in keys and keys[TRUSTED].tags & due.keys)
    if not is_useful:
        return None
    seeds = [deps.env.random_bytes(KEY_BYTES) for _ in ("parcel", "label")]
    name = deps.env.random_bytes(PARCEL_NAME_BYTES)
    return await deps.env.store.read(
        lambda db: _seal(db, deps.env, reader, records, keys, unreadable, name=name, seeds=seeds)
    )


async def read_pieces(env: Environment, packed: Packed) -> AsyncGenerator[bytes, None]:
    """Yield the bytes of a parcel, each piece for one message. Raises UnreadablePayload."""

    def read_frame(db: sqlite3.Connection, number: int) -> bytes:
        return seal_block(packed.body_key, number, _read_block(db, env, packed.blocks[number]))

    frame = packed.first_frame
    for number in range(len(packed.blocks) + 1):
        for offset in range(0, len(frame), PIECE_BYTES):
            yield frame[offset : offset + PIECE_BYTES]
        if number < len(packed.blocks):
            frame = await env.store.read(partial(read_frame, number=number))


async def _prepare_keys(deps: ParcelDependencies, circle: str, due: Due, tags: Collection[bytes]) -> _Keys:
    """Return a circle's grants. Renew them first, unless they give `tags` to all the reader's devices."""
    read_keys = partial(_read_keys, env=deps.env, circle=circle)
    await deps.sync.grant_to_devices(circle, due.devices)
    keys = await deps.env.store.read(read_keys)
    if not keys.tags.issuperset(tags):
        # Another device of the user has begun a key since these grants were written.
        await deps.people.grant_current_key(circle)
        keys = await deps.env.store.read(read_keys)
    return keys


def _read_keys(db: sqlite3.Connection, env: Environment, circle: str) -> _Keys:
    key = read_current_key(db, env.keys.author, circle)
    grants = [] if key is None else latest_grants(db, env.keys.author, key.tag)
    return _Keys(
        grants, frozenset(key.tag for grant in grants for key in open_grant(grant, env.keys.device_key))
    )


def _seal(
    db: sqlite3.Connection,
    env: Environment,
    reader: AuthorId,
    records: Sequence[DueRecord],
    keys: Mapping[str, _Keys],
    unreadable: set[Cid],
    *,
    name: bytes,
    seeds: Sequence[bytes],
) -> Packed | None:
    me = env.keys.author
    with_payload = {record.id for record in records if record.has_payload}
    loaded = load_records(db, env.store.files, [record.id for record in records], with_payload, unreadable)
    blocks: list[Cid] = []
    block_bytes = 0
    if records and records[0].is_large:
        try:
            blocks, block_bytes = _list_blocks(db, env, records[0].id)
        except UnreadablePayload:
            unreadable.add(records[0].id)
    tags = {record.id: record.tag for record in records if record.id in loaded.keys() - unreadable}
    if records and not tags:
        return None
    identity = load_records(db, env.store.files, identity_record_ids(db, me), (), unreadable)
    grants = [(grant.block, b"") for circle_keys in keys.values() for grant in circle_keys.grants]
    own_devices = slot_devices(db, me)
    devices = frozenset([*slot_devices(db, reader), *own_devices])
    signer = FileSigner(env.keys.device_key, device_block(db, env.keys.device) or b"")
    body = [*identity.values(), *grants, *(loaded[cid] for cid in tags)]
    now = env.now()
    parcel = seal_first_frame(body, devices, author=me, signer=signer, now=now, seed=seeds[0])
    trusted_tags = keys[TRUSTED].tags if TRUSTED in keys else frozenset()
    label = Label(reader, devices, tags, trusted_tags, parcel.confirmation)
    label_readers = sorted({env.keys.device, *own_devices})
    sealed_label = seal_label(label, label_readers, author=me, signer=signer, now=now, seed=seeds[1])
    size = len(parcel.first_frame) + block_bytes
    return Packed(name, size, label, sealed_label, parcel.first_frame, parcel.body_key, blocks)


def _list_blocks(db: sqlite3.Connection, env: Environment, sealed: Cid) -> tuple[list[Cid], int]:
    """List the blocks of a large payload, the manifest first, and count the bytes of their frames."""
    stored = get_inner_record(db, sealed)
    payload = stored.record.body.payload if stored and isinstance(stored.record.body, Item) else None
    if payload is None:
        raise UnreadablePayload
    manifest = _read_block(db, env, payload.cid)
    chunk_bytes = stored_size(payload.size, sealed=payload.key is not None)
    blocks = [payload.cid, *(chunk.cid for chunk in decode_manifest(manifest, stored=chunk_bytes, level=1))]
    return blocks, len(manifest) + chunk_bytes + len(blocks) * BLOCK_OVERHEAD_BYTES


def _read_block(db: sqlite3.Connection, env: Environment, cid: Cid) -> bytes:
    try:
        block = get_block(db, env.store.files, cid)
    except OriginalChanged as error:
        raise UnreadablePayload from error
    if block is None:
        raise UnreadablePayload
    return block
