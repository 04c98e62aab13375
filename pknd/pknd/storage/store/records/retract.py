"""Deletion and permanent refusal of retracted records (SPEC, Records)."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import about_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.recovery import KIND as RECOVERY
from pkn_protocol.records.relayed import ABOUT_OR_RELAYED_KINDS, open_relayed
from pkn_protocol.records.relayed import KIND as RELAYED
from pkn_protocol.records.rosters import name_in
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.former_members import waiting_retraction
from pknd.storage.store.records.hidden import hidden_of_rows
from pknd.storage.store.records.kept import save_before_retraction, save_signatures
from pknd.storage.store.records.kept_copies import forget_copy
from pknd.storage.store.records.lookup import get
from pknd.storage.store.records.owners import proven_owner
from pknd.storage.store.records.remarks import remarks_named
from pknd.storage.store.records.removal import Removal, remove_records
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.versions import refresh_stale
from pknd.storage.store.settings import OWNER
from pknd.storage.store.sources.source_files import forget_sources


def retraction_against(db: sqlite3.Connection, item: Cid, author: AuthorId) -> Cid | None:
    """Find the author's or owner's retraction that forbids `author`'s versions of `item`."""
    row = db.execute(
        "SELECT retraction FROM retracted WHERE item = ? AND (author = ? OR owner) LIMIT 1", (item, author)
    ).fetchone()
    return None if row is None else Cid(row[0])


def remark_retraction(db: sqlite3.Connection, record: Record) -> Cid | None:
    """Find the author's retraction of a remark or of an earlier version."""
    if record.kind == HIDDEN and (about := about_of(record)) is not None:
        return retraction_of(db, about) or retraction_against(db, about, record.author)
    if record.kind not in ABOUT_OR_RELAYED_KINDS:
        return None
    ids = (record.id, *record.replaces)
    row = db.execute(
        f"SELECT retraction FROM retracted WHERE item IN ({','.join('?' * len(ids))}) AND author = ?"  # noqa: S608
        " ORDER BY retraction LIMIT 1",
        (*ids, record.author),
    ).fetchone()
    return waiting_retraction(db, record) if row is None else Cid(row[0])


def retraction_of(db: sqlite3.Connection, cid: Cid) -> Cid | None:
    """Find the retraction that answers a request for a deleted item or version."""
    row = db.execute(
        "SELECT retraction FROM retracted_record WHERE id = ?1"
        " UNION ALL SELECT retraction FROM retracted WHERE item = ?1 AND owner LIMIT 1",
        (cid,),
    ).fetchone()
    return None if row is None else Cid(row[0])


def apply_retraction(db: sqlite3.Connection, retraction: Record, item: Cid) -> Removal:
    """Apply a retraction, and remember it permanently.

    The item's owner deletes all versions and remarks, and other authors only their own. For a remark, it
    deletes all versions by the retraction's author.
    """
    state = state_of(db, item)
    is_claimed = state.circle is not None and (state.circle, state.owner) == (
        retraction.audience,
        retraction.author,
    )
    owner = is_claimed or proven_owner(db, item) == retraction.author
    db.execute(
        "INSERT INTO retracted (item, author, retraction, owner) VALUES (?, ?, ?, ?)"
        " ON CONFLICT (item, author) DO UPDATE SET owner = max(owner, excluded.owner)",
        (item, retraction.author, retraction.id, owner),
    )
    if OWNER.get(db) == retraction.author:
        rows = db.execute(
            "SELECT rowid FROM record WHERE item = ? AND kind <> 'retraction'", (item,)
        ).fetchall()
        note_erased(db, retraction, [row[0] for row in rows + remarks_named(db, item, retraction.author)])
    return _delete(db, item, retraction.author, retraction.id, owner=owner)


def undo_retraction(db: sqlite3.Connection, retraction: Record) -> None:
    """Lift a deleted retraction's ban, unless its author has written another."""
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
    """Remember the user's records that their own device retracts, with their sealed wrappers.

    If a thief did it, the device's removal must list them so that they can be restored.
    """
    db.executemany(
        "INSERT OR IGNORE INTO erased_record (id, retraction, time, received) SELECT id, ?1, time, received"
        " FROM record WHERE (rowid = ?2 OR inner = ?2) AND signer = ?3",
        [(retraction.id, row, retraction.by) for row in rows],
    )


def owner_has_come(db: sqlite3.Connection, item: Cid, author: AuthorId) -> None:
    """Extend a retraction to all versions, once the first version proves its author the owner."""
    changed = db.execute(
        "UPDATE retracted SET owner = 1 WHERE item = ? AND author = ? AND NOT owner", (item, author)
    ).rowcount
    if changed:
        by = db.execute(
            "SELECT retraction FROM retracted WHERE item = ? AND author = ?", (item, author)
        ).fetchone()[0]
        _delete(db, item, author, Cid(by), owner=True)


def doubt_other_owners(db: sqlite3.Connection, first: Record) -> None:
    """Narrow the retractions whose authors only claimed to own an item, once its first version has come."""
    query = "UPDATE retracted SET owner = 0 WHERE item = ? AND owner AND author <> ? RETURNING retraction"
    doubted = db.execute(query, (first.id, first.author)).fetchall()
    db.executemany("DELETE FROM retracted_record WHERE retraction = ?", doubted)


def obey_claimed_owner(db: sqlite3.Connection, record: Record) -> None:
    """Extend a retraction to all versions, once a circle's version or drop names its author as the owner."""
    body, item = record.body, record.item_id
    claim = (
        body.owner
        if isinstance(body, Item)
        else read_drop(record).claimed_owner
        if record.kind == DROP
        else None
    )
    if claim is None or not record.understood or name_in(record.audience or "") is None:
        return
    waiting = db.execute(
        "SELECT 1 FROM retracted CROSS JOIN record ON id = retraction"
        " WHERE retracted.item = ? AND retracted.author = ? AND NOT owner AND audience = ?",
        (item, claim, record.audience),
    ).fetchone()
    if waiting is not None:
        refresh_stale(db)
        if (state := state_of(db, item)).owner in (None, claim) and (
            not state.heads or state.circle == record.audience
        ):
            owner_has_come(db, item, claim)


def _delete(db: sqlite3.Connection, item: Cid, author: AuthorId, by: Cid, *, owner: bool) -> Removal:
    if (retraction := get(db, by)) is not None:
        save_before_retraction(db, retraction.record, is_by_owner=owner)
    rows = db.execute(
        "SELECT rowid, id, kind FROM record WHERE item = ? AND kind <> 'retraction' AND (author = ? OR ?)",
        (item, author, owner),
    ).fetchall()
    if retraction is not None:
        save_signatures(db, retraction.record, {row for row, _, _ in rows})
    remarks = remarks_named(db, item, author)
    rows += remarks + [
        (one.rowid, one.record.id, HIDDEN) for one in hidden_of_rows(db, [row[0] for row in remarks])
    ]
    db.executemany(
        "INSERT OR IGNORE INTO retracted_record (id, retraction) VALUES (?, ?)",
        [(cid, by) for _, cid, _ in rows],
    )
    # A member erases their own page, file or comment in a team by a retraction.
    is_teams = retraction is not None and name_in(retraction.record.audience or "") is not None
    relayed = {_relayed_author(db, cid) for _, cid, kind in rows if kind == RELAYED}
    # The user's retracted comment leaves this disk only with the relay that carries it.
    is_own = OWNER.get(db) in {author, *relayed}
    removal = remove_records(db, [rowid for rowid, _, _ in rows])
    if owner:
        forget_sources(db, item)
        forget_copy(db, item)
    if any(kind != RECOVERY for _, _, kind in rows):
        # Recovery records are retracted because newer ones replace them, and hold no text.
        erasure_needed(db, may_wait=not (is_teams or is_own))
    return removal


def _relayed_author(db: sqlite3.Connection, relay: Cid) -> AuthorId | None:
    held = get(db, relay)
    carried = open_relayed(held.record, is_verified=True) if held else None
    return carried.remark.author if carried else None
