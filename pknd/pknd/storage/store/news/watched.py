"""The pages and folders that the user watches, as rows of `setting` (SPEC, Search, Watching)."""

from __future__ import annotations

import sqlite3
from hashlib import blake2b

from pkn_protocol.records import limits
from pkn_protocol.records.bodies import read_path
from pkn_protocol.records.cbor import CidLink, Value, decode, encode
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import Cid, parse_did_key
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.settings import WATCHED

_KEY_BYTES = 16
_LATEST = 2**48


@value_class
class Target:
    """An item, or else a folder of a tree. `tree` is a circle's audience or a person's did:key."""

    item: Cid | None = None
    tree: str = ""
    path: str = TOP

    @property
    def key(self) -> str:
        """A digest, since the user's machines keep the key of an ended watch."""
        return blake2b(encode(_fields(self)), digest_size=_KEY_BYTES).hexdigest()


@value_class
class WatchedRow:
    """`made` is in ms. `was` is the key of the folder before it moved. `is_local`: it was made here."""

    target: Target
    made: int
    was: str | None = None
    is_local: bool = False


def watched_rows(db: sqlite3.Connection) -> list[WatchedRow]:
    """List all watches, the oldest first."""
    return sorted(map(unpacked, WATCHED.members(db).values()), key=lambda one: one.made)


def is_watched(db: sqlite3.Connection, target: Target) -> bool:
    return WATCHED.of(target.key).exists(db)


def put_watched(db: sqlite3.Connection, row: WatchedRow) -> None:
    WATCHED.of(row.target.key).put(db, packed(row))


def remove_watched(db: sqlite3.Connection, key: str) -> None:
    WATCHED.of(key).remove(db)
    # Watches are private, so erase this one from SQLite's pages and backups too.
    erasure_needed(db)


def packed(row: WatchedRow) -> bytes:
    more: dict[str, Value | None] = {"made": row.made, "was": row.was, "local": row.is_local or None}
    return encode(_fields(row.target) | {name: one for name, one in more.items() if one is not None})


def unpacked(value: bytes) -> WatchedRow:
    """Read a watch, or raise ValueError."""
    f = Fields(decode(value, most_bytes=limits.RECORD_BYTES))
    target = Target(f.optional_record("item"))
    if target.item is None:
        if (path := read_path(f, "path", limits.PATH_BYTES)) is None:
            raise ValueError("not a folder")
        target = Target(None, f.text("tree", limits.RECORD_BYTES), path)
        if name_in(target.tree) is None:
            parse_did_key(target.tree)
    made, was = f.integer("made", 0, _LATEST), f.optional_text("was", 2 * _KEY_BYTES)
    return WatchedRow(target, made, was, f.rest.get("local") is True)


def _fields(target: Target) -> dict[str, Value]:
    if target.item is not None:
        return {"item": CidLink(target.item)}
    return {"tree": target.tree, "path": target.path}
