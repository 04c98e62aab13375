"""Retraction: what its author takes back is deleted here, and never let in again (SPEC, Records)."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import about_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.recovery import KIND as RECOVERY
from pkn_protocol.records.relayed import SAID_KINDS
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.hidden import hidden_of_rows
from pknd.storage.store.records.lookup import OWNER
from pknd.storage.store.records.owners import proven_owner
from pknd.storage.store.records.remarks import remarks_named
from pknd.storage.store.records.removal import Removal, remove_records
from pknd.storage.store.settings import get_setting
from pknd.storage.store.sources.source_files import forget_sources


def retraction_against(db: sqlite3.Connection, item: Cid, author: AuthorId) -> Cid | None:
    """The retraction that forbids a version of `item` by `author`: the author's own, or the owner's."""
    row = db.execute(
        "SELECT retraction FROM retracted WHERE item = ? AND (author = ? OR owner) LIMIT 1", (item, author)
    ).fetchone()
    return None if row is None else Cid(row[0])


def remark_retraction(db: sqlite3.Connection, record: Record) -> Cid | None:
    """The retraction by which a remark's author took it back, by its own id or that of an earlier version."""
    if record.kind == HIDDEN and (about := about_of(record)) is not None:
        return retraction_of(db, about) or retraction_against(db, about, record.author)
    if record.kind not in SAID_KINDS:
        return None
    ids = (record.id, *record.replaces)
    row = db.execute(
        f"SELECT retraction FROM retracted WHERE item IN ({','.join('?' * len(ids))}) AND author = ?"  # noqa: S608
        " ORDER BY retraction LIMIT 1",
        (*ids, record.author),
    ).fetchone()
    return None if row is None else Cid(row[0])


def retraction_of(db: sqlite3.Connection, cid: Cid) -> Cid | None:
    """The retraction that is the answer to whoever asks for an id: of an item, or of a deleted version."""
    row = db.execute(
        "SELECT retraction FROM retracted_record WHERE id = ?1"
        " UNION ALL SELECT retraction FROM retracted WHERE item = ?1 AND owner LIMIT 1",
        (cid,),
    ).fetchone()
    return None if row is None else Cid(row[0])


def apply_retraction(db: sqlite3.Connection, retraction: Record, item: Cid) -> Removal:
    """Delete what a retraction names: by the item's owner all versions and all that is about the item, by
    anybody else only what is their own. Of a remark, all versions by the author of the retraction. Remembered
    for good."""
    owner = proven_owner(db, item) == retraction.author
    db.execute(
        "INSERT INTO retracted (item, author, retraction, owner) VALUES (?, ?, ?, ?)"
        " ON CONFLICT (item, author) DO UPDATE SET owner = max(owner, excluded.owner)",
        (item, retraction.author, retraction.id, owner),
    )
    if get_setting(db, OWNER) == retraction.author:
        rows = db.execute(
            "SELECT rowid FROM record WHERE item = ? AND kind <> 'retraction'", (item,)
        ).fetchall()
        note_erased(db, retraction, [row[0] for row in rows + remarks_named(db, item, retraction.author)])
    return _delete(db, item, retraction.author, retraction.id, owner=owner)


def undo_retraction(db: sqlite3.Connection, retraction: Record) -> None:
    """Let in again what a deleted retraction forbade, unless its author has written another one."""
    other = db.execute(
        "SELECT min(id) FROM record WHERE item = ? AND +author = ? AND +kind = 'retraction' AND understood",
        (retraction.item, retraction.author),
    ).fetchone()[0]
    said = (retraction.item, retraction.id)
    if other is None:
        db.execute("DELETE FROM retracted WHERE item = ? AND retraction = ?", said)
        db.execute("DELETE FROM retracted_record WHERE retraction = ?", (retraction.id,))
    else:
        db.execute("UPDATE retracted SET retraction = ? WHERE item = ? AND retraction = ?", (other, *said))
        db.execute("UPDATE retracted_record SET retraction = ? WHERE retraction = ?", (other, retraction.id))


def note_erased(db: sqlite3.Connection, retraction: Record, rows: list[int]) -> None:
    """Remember the own records that a device takes back of itself, with the sealed ones around them.

    If a thief did it, the removal of the device has to list them, or nobody could bring them back.
    """
    db.executemany(
        "INSERT OR IGNORE INTO erased_record (id, retraction, time, received) SELECT id, ?1, time, received"
        " FROM record WHERE (rowid = ?2 OR inner = ?2) AND instr(block, ?3)",
        [(retraction.id, row, retraction.by) for row in rows],
    )


def owner_has_come(db: sqlite3.Connection, item: Cid, author: AuthorId) -> None:
    """The first version of a retracted item was met: the retraction is its owner's, so others' versions of
    the item go as well."""
    changed = db.execute(
        "UPDATE retracted SET owner = 1 WHERE item = ? AND author = ? AND NOT owner", (item, author)
    ).rowcount
    if changed:
        by = db.execute(
            "SELECT retraction FROM retracted WHERE item = ? AND author = ?", (item, author)
        ).fetchone()[0]
        _delete(db, item, author, Cid(by), owner=True)


def _delete(db: sqlite3.Connection, item: Cid, author: AuthorId, by: Cid, *, owner: bool) -> Removal:
    rows = db.execute(
        "SELECT rowid, id, kind FROM record WHERE item = ? AND kind <> 'retraction' AND (author = ? OR ?)",
        (item, author, owner),
    ).fetchall()
    remarks = remarks_named(db, item, author)
    rows += remarks + [
        (one.rowid, one.record.id, HIDDEN) for one in hidden_of_rows(db, [row[0] for row in remarks])
    ]
    db.executemany(
        "INSERT OR IGNORE INTO retracted_record (id, retraction) VALUES (?, ?)",
        [(cid, by) for _, cid, _ in rows],
    )
    removal = remove_records(db, [rowid for rowid, _, _ in rows])
    if owner:
        forget_sources(db, item)
    if any(kind != RECOVERY for _, _, kind in rows):
        # Recovery records are retracted because newer ones replace them, and hold no text.
        erasure_needed(db)
    return removal
