"""The reader's side: fetching a parcel, and storing what she would take from its sender directly."""

import asyncio
import sqlite3
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import NamedTuple

from pkn_protocol.channel import messages as m
from pkn_protocol.control.status import LogLevel
from pkn_protocol.mailbox.files import BadFile
from pkn_protocol.parcels.format import (
    BLOCK_OVERHEAD_BYTES,
    OpenedParcel,
    has_slot,
    open_block,
    open_parcel,
    sign_receipt,
)
from pkn_protocol.parcels.room import SMALL_BYTES
from pkn_protocol.records.car import Section
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import AuthorId, Cid, dag_cbor_cid, raw_cid
from pkn_protocol.records.model import Grant, Sealed
from pkn_protocol.records.payload import SEAL_BYTES
from pkn_protocol.records.signing import Ed25519Key
from pknd.base import log
from pknd.network.contents.awaited_contents import AwaitedContents
from pknd.network.contents.carried_records import CarriedRecords, find_erased_records, store_payloads
from pknd.network.contents.fetcher import BACKGROUND_BYTES, MAX_BACKGROUND_TRUST_DISTANCE
from pknd.network.parcels.dependencies import ParcelDependencies
from pknd.network.parcels.link import FrameReader, HelperLink, ParcelGone
from pknd.network.peers.call_rule import may_meet
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.admission.removed_devices import removed_at
from pknd.storage.store.social.circles import epoch_of
from pknd.storage.store.social.peers import record_hearsay
from pknd.storage.store.social.people import untrust_times

_MAX_IDENTITY_RECORDS = 256
_MAX_TEXT_BYTES = BACKGROUND_BYTES + SEAL_BYTES


class _Contents(NamedTuple):
    identity: list[bytes]
    """The sender's public records that say who she is, and which devices are hers."""
    grants: list[bytes]
    tags: set[bytes]
    """The tags of the grants' keys."""
    records: CarriedRecords
    """All other records, except expired ones."""
    writers: set[AuthorId]
    """The authors of the sealed ones among these."""
    sealing_tags: set[bytes]
    """The tags of their keys."""


async def take_parcel(
    deps: ParcelDependencies,
    link: HelperLink,
    parcel: m.WaitingParcel,
    offer_knock: Callable[[bytes], None] | None,
) -> None:
    """Store a parcel for the user, and confirm it if nothing of it is missing then.

    While knocks or answers are expected, `offer_knock` gets each small parcel that is not taken.
    """
    view = deps.people.view
    is_known = parcel.sender in view.neighbours or parcel.sender in view.all_time_colleagues
    is_shut_out = deps.config.config.hidden and not is_known
    offer_knock = offer_knock if parcel.size <= SMALL_BYTES else None
    if parcel.sender == view.me or parcel.sender in view.blocked or (is_shut_out and not offer_knock):
        return
    frames = FrameReader(link, parcel.sender, parcel.name, parcel.size)
    with _unless_gone_or_bad(parcel.sender):
        file = await frames.read_frame()
        if offer_knock and (
            is_shut_out or not await asyncio.to_thread(has_slot, file, deps.env.keys.device_key)
        ):
            offer_knock(file)
        elif body_key := await _open_and_store(deps, parcel, file, frames):
            signature = sign_receipt(deps.env.keys.device_key, body_key)
            await link.ask(m.Confirm(parcel.sender, parcel.name, signature))


async def take_own_parcel(deps: ParcelDependencies, link: HelperLink, name: bytes, size: int) -> None:
    """Store the records of a parcel that the user has left, such as another device's retraction."""
    parcel = m.WaitingParcel(name, size, deps.env.keys.author)
    frames = FrameReader(link, parcel.sender, name, size)
    with _unless_gone_or_bad(parcel.sender):
        await _open_and_store(deps, parcel, await frames.read_frame(), frames)


def slot_key(env: Environment, file: bytes) -> Ed25519Key:
    """Choose the key for a parcel or label: this device's, or the author key if only that may have a slot."""
    if has_slot(file, env.keys.device_key):
        return env.keys.device_key
    return env.keys.author_key or env.keys.device_key


@contextmanager
def _unless_gone_or_bad(sender: AuthorId) -> Iterator[None]:
    try:
        yield
    except ParcelGone:
        pass  # Its sender has withdrawn it.
    except BadFile as error:
        log.event("parcels.not_opened", LogLevel.WARNING, sender=sender.hex()[:16], error=str(error))


async def _open_and_store(
    deps: ParcelDependencies, parcel: m.WaitingParcel, file: bytes, frames: FrameReader
) -> bytes | None:
    """Return the body key if all of the parcel is stored. `file` is its first frame."""
    opened = await asyncio.to_thread(lambda: open_parcel(file, slot_key(deps.env, file)))
    if opened.cover.author != parcel.sender:
        raise BadFile("another person has signed it")
    is_stored = await _store(deps, opened, frames, parcel.size)
    await _note_sign_of_life(deps, opened, frames.helper)
    return opened.body_key if is_stored else None


async def _note_sign_of_life(deps: ParcelDependencies, opened: OpenedParcel, helper: AuthorId) -> None:
    cover = opened.cover
    if cover.device != deps.env.keys.device and may_meet(
        deps.people.view, m.Contact(cover.device, cover.author)
    ):
        time = min(cover.time, deps.env.now())
        await deps.env.store.write(lambda db: record_hearsay(db, cover.device, cover.author, time, helper))


async def _store(deps: ParcelDependencies, opened: OpenedParcel, frames: FrameReader, size: int) -> bool:
    store = deps.env.store
    cover = opened.cover
    contents = await asyncio.to_thread(_sort_contents, opened, deps.env.now())
    blocks = [block for block, _ in contents.records.values()]
    # A removed device's own records stay pending. It introduces nobody, and gives others no key.
    is_removed = await store.read(lambda db: removed_at(db, cover.author, cover.device)) is not None
    if is_removed and cover.author == deps.env.keys.author:
        await deps.sync.take_void_keys(contents.grants, contents.sealing_tags)
    identity, grants = ([], []) if is_removed else (contents.identity, contents.grants)
    await deps.sync.ingest_helper_parcel(identity, grants, blocks, cover.author)
    view = deps.people.view
    takes_contents = _takes_contents(view, cover.author)
    is_own = cover.author == view.me or contents.writers == {view.me}
    if not (takes_contents or is_own):
        # Confirming only the parcels without contents would tell the sender that she is not trusted.
        return False
    # Beyond short texts, only friends and colleagues may use the room for files.
    is_close = view.search_distances.get(cover.author) == 1
    takes_files = is_own or (is_close and size <= await deps.retention.room_for_files())
    taken = {
        cid: pair for cid, pair in contents.records.items() if takes_files or len(pair[1]) <= _MAX_TEXT_BYTES
    }
    await store_payloads(deps.env, deps.retention, taken)
    with_payload = {cid for cid, (_, payload) in contents.records.items() if payload}
    if frames.has_more:
        with_payload = set(contents.records)
        if takes_files:
            await _store_blocks(deps, opened.body_key, frames, with_payload)
    # Receipts that went on for short texts alone would show the sender that the user has untrusted her.
    if not takes_contents or (not is_close and cover.author in await store.read(untrust_times)):
        return False
    return await store.write(partial(_is_all_stored, contents=contents, with_payload=with_payload))


def _takes_contents(view: PeopleView, sender: AuthorId) -> bool:
    """Tell whether this computer would fetch a person's short texts unasked, if the two were connected."""
    is_near = sender in view.distances and view.distances[sender] <= MAX_BACKGROUND_TRUST_DISTANCE
    return is_near or sender in view.all_time_colleagues


def _sort_contents(opened: OpenedParcel, now: int) -> _Contents:
    identity = []
    grants = []
    tags = set()
    records = {}
    writers = set()
    sealing_tags = set()
    for block, payload in opened.records:
        # A record of a later release counts as missing, so that the parcel is not confirmed.
        with suppress(ValueError):
            record = decode_record(block)
            if isinstance(record.body, Grant):
                grants.append(block)
                tags.add(record.body.tag)
                continue
            if not isinstance(record.body, Sealed):
                identity.append(block)
                continue
            if record.expires is not None and record.expires <= now:
                continue
            writers.add(record.author)
            sealing_tags.add(record.body.tag)
        records[dag_cbor_cid(block)] = block, payload
    return _Contents(identity[:_MAX_IDENTITY_RECORDS], grants, tags, records, writers, sealing_tags)


async def _store_blocks(
    deps: ParcelDependencies, body_key: bytes, frames: FrameReader, records: Collection[Cid]
) -> None:
    """Store a large payload, unless its record is gone or has it already. Stored blocks are not fetched."""
    store = deps.env.store
    if not await store.read(partial(_lacks_payload, records=records)):
        return
    awaited = AwaitedContents(deps.env)
    await awaited.expect(list(records))

    def open_section(number: int, frame: bytes) -> Section:
        block = open_block(body_key, number, frame)
        return Section(raw_cid(block) if number else dag_cbor_cid(block), block, 0)

    number = 0
    while frames.has_more:
        section = await store.read(awaited.read_next_stored)
        if section is None:
            section = await asyncio.to_thread(open_section, number, await frames.read_frame())
        else:
            frames.skip_frame(len(section.block) + BLOCK_OVERHEAD_BYTES)
        await awaited.store_blocks([section], has_room=True)
        number += 1


def _lacks_payload(db: sqlite3.Connection, records: Collection[Cid]) -> bool:
    query = "SELECT 1 FROM record JOIN payload ON payload.record = record.inner WHERE id = ? AND NOT complete"
    return any(db.execute(query, (cid,)).fetchone() for cid in records)


def _is_all_stored(db: sqlite3.Connection, contents: _Contents, with_payload: Collection[Cid]) -> bool:
    """Tell whether the store has the keys, and each record with the payload that came, or has erased it."""
    absent = {
        cid
        for cid in contents.records
        if not db.execute("SELECT 1 FROM record WHERE id = ?", (cid,)).fetchone()
    }
    if absent.difference(find_erased_records(db, contents.records)) or _lacks_payload(db, with_payload):
        return False
    return all(epoch_of(db, tag) for tag in contents.tags)
