"""The contents that belong in a backup, their check against their hashes, and the names of lacking ones.

The command may read a database that an earlier release wrote, so the queries allow for older schemas.
"""

import sqlite3
from collections.abc import Callable, Collection, Iterable
from typing import NamedTuple

from pkn_protocol.records.codec import BadEncoding, RecordError
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, matches
from pkn_protocol.records.model import Item
from pkn_protocol.records.rosters import name_in
from pknd.storage.store.block_places import IN_BLOCK_FILE, IN_DATABASE, IN_USERS_FILE
from pknd.storage.store.contents.circle_contents import read_copy_holders
from pknd.storage.store.records.admission.removed_devices import removed_devices
from pknd.storage.store.records.deleting.rescued_records import has_rescue_tables
from pknd.storage.store.records.lookup import decode_stored
from pknd.storage.store.settings import LOST_CONTENT

Progress = Callable[[int, int, str], None]
"""Callback that gets the bytes done, the total bytes (0 if unknown), and the name of the current step."""

_OLDEST_FULLY_READ_SCHEMA = 90


class Damage(NamedTuple):
    """The blocks and the rowids of the records whose bytes do not match their hashes."""

    blocks: set[Cid]
    records: set[int]


class Lack(NamedTuple):
    """A version whose content a backup lacks. `received` is the time at which this computer stored it."""

    name: str
    received: int
    is_damaged: bool


def is_old_schema(db: sqlite3.Connection) -> bool:
    """Tell whether a database may lack the tables of members, copies, drafts and serials."""
    return int(db.execute("PRAGMA user_version").fetchone()[0]) < _OLDEST_FULLY_READ_SCHEMA


def list_blocks_to_save(
    db: sqlite3.Connection, me: AuthorId, *, with_files: bool, now: int
) -> list[tuple[Cid, int]]:
    """List (CID, size) for the blocks outside the database that a backup needs.

    These belong to the user's items, and to other people's items that could not be fetched again.
    """
    rescued_blocks_sql = "UNION SELECT cid FROM kept_block" if has_rescue_tables(db) else ""
    sizes = dict(
        db.execute(
            "SELECT cid, size FROM block WHERE cid IN"  # noqa: S608
            " (SELECT cid FROM record JOIN block_use ON block_use.record = record.rowid WHERE author = ?"
            f" {rescued_blocks_sql}) AND place <> ? AND (? OR place <> ?)",
            (me, IN_DATABASE, with_files, IN_USERS_FILE),
        )
    )
    for row in _rows_without_holder(db, me, now):
        sizes.update(
            db.execute(
                "SELECT cid, size FROM block_use JOIN block USING (cid) WHERE record = ? AND place = ?",
                (row, IN_BLOCK_FILE),
            )
        )
    return list(sizes.items())


def _rows_without_holder(db: sqlite3.Connection, me: AuthorId, now: int) -> list[int]:
    """List others' large contents for teams or for the user that no present reader is known to hold."""
    versions = db.execute(
        "SELECT rowid, id, author, audience FROM record WHERE author <> ? AND audience NOT NULL AND rowid IN"
        " (SELECT record FROM block CROSS JOIN block_use USING (cid) WHERE place = ?)",
        (me, IN_BLOCK_FILE),
    ).fetchall()
    if not versions or is_old_schema(db):
        return [row for row, *_ in versions]
    members = set(db.execute("SELECT circle, person FROM circle_member WHERE present"))
    copies = read_copy_holders(db, now=now)
    removed = removed_devices(db)

    def has_holder(row: int, version: Cid, author: AuthorId, audience: str) -> bool:
        (signer,) = db.execute("SELECT signer FROM record WHERE rowid = ?", (row,)).fetchone()
        devices = {(author, signer), *copies.get(version, ())} - removed
        holders = {person for person, _ in devices} - {me}
        if name_in(audience) is None:
            return bool(holders)
        # The members serve nothing to a person who has left.
        return (audience, me) in members and any((audience, holder) in members for holder in holders)

    return [version[0] for version in versions if not has_holder(*version)]


def find_damage(db: sqlite3.Connection, progress: Progress) -> Damage:
    """Hold every record, and every block inside the database, against its hash."""
    damage = Damage(set(), set())
    for cid, block in db.execute("SELECT cid, data FROM block WHERE place = ?", (IN_DATABASE,)):
        progress(0, 0, "checking")
        if not is_intact(cid, block):
            damage.blocks.add(cid)
    for row, cid, block in db.execute("SELECT rowid, id, block FROM record"):
        progress(0, 0, "checking")
        if not is_intact(cid, block):
            damage.records.add(row)
    return damage


def is_intact(cid: Cid, block: object) -> bool:
    # A changed bit may also change the type of a column's value.
    return isinstance(block, bytes) and matches(cid, block)


def rows_using(db: sqlite3.Connection, blocks: Iterable[Cid]) -> set[int]:
    query = "SELECT record FROM block_use WHERE cid = ?"
    return {row for cid in blocks for (row,) in db.execute(query, (cid,))}


def list_lacks(
    db: sqlite3.Connection, me: AuthorId, lost_rows: Collection[int], damage: Damage
) -> list[Lack]:
    """List the damaged versions, and the user's current items whose content is in `lost_rows` or missing.

    An item is not listed if its content is on another of the user's machines and never was on this machine.
    Nor is another person's public item, since the user could do nothing about it.
    """
    damaged_rows = damage.records | rows_using(db, damage.blocks)
    lost_query = (
        "SELECT record FROM record JOIN payload ON record = record.rowid WHERE id = ? AND NOT complete"
    )
    for key in LOST_CONTENT.members(db):
        damaged_rows.update(row for (row,) in db.execute(lost_query, (bytes.fromhex(key),)))
    (device_count,) = db.execute(
        "SELECT count(*) FROM record WHERE kind = 'device' AND author = ?", (me,)
    ).fetchone()
    own_contents = db.execute(
        "SELECT record.rowid, complete, EXISTS (SELECT 1 FROM source WHERE source.item = record.item)"
        " FROM record JOIN payload ON payload.record = record.rowid WHERE author = ? AND head AND shown",
        (me,),
    )
    missing_rows = {
        row
        for row, is_complete, is_imported in own_contents
        if row in lost_rows or (not is_complete and (is_imported or device_count == 1))
    }
    lacks = []
    for row in damaged_rows | missing_rows:
        found = db.execute(
            "SELECT id, block, received, source.path FROM record LEFT JOIN source USING (item)"
            " WHERE record.rowid = ? AND (author = ? OR audience NOT NULL)",
            (row, me),
        ).fetchone()
        if found is not None:
            cid, block, received, path = found
            name = _name_record(cid, block) if path is None else path.decode("utf-8", "replace")
            lacks.append(Lack(name, received, row in damaged_rows))
    return sorted(lacks)


def _name_record(cid: Cid, block: object) -> str:
    try:
        body = decode_stored(block).body if isinstance(block, bytes) else None
    except BadEncoding, RecordError:
        body = None
    return body.title if isinstance(body, Item) and body.title else f"the record {cid_text(cid)}"


def names_of(lacks: Iterable[Lack]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(lack.name for lack in lacks))


def count_own_items(db: sqlite3.Connection, me: AuthorId) -> int:
    row = db.execute("SELECT count(*) FROM record WHERE author = ? AND head AND shown", (me,)).fetchone()
    return int(row[0])
