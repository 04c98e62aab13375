"""Keys for the audiences that the user alone controls, such as `trusted`.

An epoch is the period of one key. A grant is a record that gives the key to the readers' devices.
"""

import sqlite3
from collections.abc import Collection
from dataclasses import replace

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records.bodies import KEY_BYTES, NONCE_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.circles import CIRCLE_FIELD, EpochKey, grant_bodies, grant_boxes
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Profile, Record
from pkn_protocol.records.reader_sets import (
    READERS_FIELD,
    ReaderSet,
    checked_key,
    is_reader_set,
    is_stray_key,
    seal_readers,
)
from pkn_protocol.records.recovery import BLOCKED
from pknd.storage.environment import Environment
from pknd.storage.own_records import OwnRecords, sign_own
from pknd.storage.store.records.lookup import current_record
from pknd.storage.store.settings import GRANTED_DEVICES
from pknd.storage.store.social.circles import Epoch, add_epoch, end_epoch, epochs_of, latest_grants
from pknd.storage.store.social.people import devices_of, opinions
from pknd.storage.store.social.reader_sets import own_reader_sets, save_own_set

TRUSTED = "trusted"
PRIVATE = "private"
PUBLIC = "public"


def read_current_key(db: sqlite3.Connection, author: AuthorId, circle: str) -> EpochKey | None:
    """Read an audience's current key.

    Return None if the audience has no key yet, or if its last key was retired because a reader was removed.
    """
    epochs = grantable_epochs(db, author, circle)
    return epochs[0].key if epochs and epochs[0].current else None


def grantable_epochs(db: sqlite3.Connection, author: AuthorId, circle: str) -> list[Epoch]:
    """List the keys of a circle that may be given to its readers, newest first."""
    return [epoch for epoch in epochs_of(db, author, circle) if not is_stray_key(circle, epoch.key)]


def ensure_current_key(
    db: sqlite3.Connection, env: Environment, circle: str, members: Collection[AuthorId]
) -> tuple[EpochKey, list[Record]]:
    """Return an audience's current key, and create the key if there is none.

    Also return the grants (records that give the key to the members) that were written for a new key.
    """
    current_key = read_current_key(db, env.keys.author, circle)
    if current_key is not None:
        return current_key, []
    epoch = begin_epoch(db, env, circle)
    return epoch, write_grants(db, env, circle, members)


def begin_epoch(db: sqlite3.Connection, env: Environment, circle: str) -> EpochKey:
    """Create the key that encrypts an audience's items from now on."""
    seed = env.random_bytes(KEY_BYTES)
    epoch = checked_key(circle, seed) if is_reader_set(circle) else EpochKey(seed)
    add_epoch(db, epoch, env.keys.author, circle, now=env.now(), current=True)
    return epoch


def write_grants(
    db: sqlite3.Connection, env: Environment, circle: str, members: Collection[AuthorId]
) -> list[Record]:
    """Give an audience's current key to all devices of its members. Return the grant records.

    Nothing is written for an audience that never had a key. If the last key was retired, a new key is created
    first. The grants also carry the audience's earlier keys.
    """
    epochs = grantable_epochs(db, env.keys.author, circle)
    reader_set = own_reader_sets(db, env.keys.author).get(circle) if is_reader_set(circle) else None
    if not epochs or (is_reader_set(circle) and reader_set is None):
        return []
    if not epochs[0].current:
        begin_epoch(db, env, circle)
        epochs = grantable_epochs(db, env.keys.author, circle)
    if circle == TRUSTED:
        # The caller's list may be a moment older than the store.
        members = set(members) & {
            author for author, opinion in opinions(db).items() if opinion.trust == TRUSTED
        }
    earlier_keys = [epoch.key for epoch in epochs[1:]]
    extra_fields: dict[str, Value] = {} if circle == TRUSTED else {CIRCLE_FIELD: circle}
    if reader_set is not None:
        # A block must find the set of each current key, whatever becomes of the grants.
        save_own_set(db, reader_set)
        blocked = {author for author, opinion in opinions(db).items() if opinion.trust == BLOCKED}
        members = reader_set.readers - blocked
        nonce = env.random_bytes(NONCE_BYTES)
        extra_fields[READERS_FIELD] = seal_readers(_with_profile_names(db, reader_set), epochs[0].key, nonce)
    return sign_grants(db, env, epochs[0].key, members, earlier=earlier_keys, extra=extra_fields)


def _with_profile_names(db: sqlite3.Connection, reader_set: ReaderSet) -> ReaderSet:
    """Add the names that a set lacks. A listed name stays, since its loss would announce a block."""
    names = dict(reader_set.names)
    for reader in reader_set.readers - names.keys():
        profile = current_record(db, reader, "profile")
        if profile and isinstance(profile.record.body, Profile):
            names[reader] = profile.record.body.name or ""
    return replace(reader_set, names=names)


def sign_grants(
    db: sqlite3.Connection,
    env: Environment,
    epoch: EpochKey,
    members: Collection[AuthorId],
    *,
    earlier: list[EpochKey],
    extra: dict[str, Value],
) -> list[Record]:
    """Sign and store the records that give a key to the members' devices."""
    devices = member_devices(db, env, members)
    bodies = grant_bodies(
        epoch,
        members=devices,
        earlier=earlier,
        seeds=env.random_bytes(KEY_BYTES * grant_boxes(len(devices))),
        nonce=env.random_bytes(NONCE_BYTES),
    )
    replaced = tuple(grant.id for grant in latest_grants(db, env.keys.author, epoch.tag))[-REPLACES:]
    time = env.now()
    own_records = OwnRecords(db, env)
    for body in bodies:
        own_records.store(sign_own(env, "grant", body, time=time, replaces=replaced, extra=extra))
    GRANTED_DEVICES.of(epoch.tag).put(db, b"".join(devices))
    return own_records.to_announce


def granted_devices(db: sqlite3.Connection, tag: bytes) -> frozenset[DeviceId]:
    """Read the devices that the key with this tag was last given to."""
    packed_ids = GRANTED_DEVICES.of(tag).get(db) or b""
    return frozenset(map(DeviceId, split_bytes(packed_ids, KEY_BYTES)))


def member_devices(db: sqlite3.Connection, env: Environment, members: Collection[AuthorId]) -> list[DeviceId]:
    """List the devices of the members and of the user, sorted."""
    return sorted({device for author in {*members, env.keys.author} for device in devices_of(db, author)})


def retire_trusted_key(db: sqlite3.Connection, env: Environment) -> None:
    """Retire the key for `trusted`, because a person lost the user's trust."""
    end_epoch(db, env.keys.author, TRUSTED)
