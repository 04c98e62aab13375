"""Deletion and permanent rejection of retracted records (SPEC, Records)."""

import sqlite3

from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import about_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.places import read_placement
from pkn_protocol.records.recovery import KIND as RECOVERY
from pkn_protocol.records.relayed import ABOUT_OR_RELAYED_KINDS, open_relayed
from pkn_protocol.records.relayed import KIND as RELAYED
from pkn_protocol.records.rosters import name_in
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.records.admission.former_members import waiting_retraction
from pknd.storage.store.records.deleting.removal import Removal, remove_records
from pknd.storage.store.records.deleting.rescued_copies import forget_copy
from pknd.storage.store.records.deleting.rescued_records import (
    check_old_items_again,
    save_before_retraction,
    save_signatures,
)
from pknd.storage.store.records.discussion.remarks import find_remark_versions
from pknd.storage.store.records.items.hidden_comments import hidden_records_of_rows
from pknd.storage.store.records.items.own_trash import IS_WITHDRAWAL
from pknd.storage.store.records.items.owners import proven_owner
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import writers_of
from pknd.storage.store.records.items.versions import refresh_item, refresh_stale_items
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.settings import OWNER
from pknd.storage.store.sources.source_files import forget_sources, take_sources_back


def retraction_against(db: sqlite3.Connection, item: Cid, author: AuthorId) -> Cid | None:
    """Return the id of a retraction that forbids the versions of `item` by `author`, or None.

    Such a retraction is by `author`, or by the item's owner.
    """
    row = db.execute(
        "SELECT retraction FROM retracted WHERE item = ? AND (author = ? OR owner) LIMIT 1", (item, author)
    ).fetchone()
    return None if row is None else Cid(row[0])


def remark_retraction(db: sqlite3.Connection, record: Record) -> Cid | None:
    """Return the id of the retraction with which a remark's author has deleted the remark, or None.

    The retraction of an earlier version of the remark counts too.
    """
    if record.kind == HIDDEN and (subject_id := about_of(record)) is not None:
        return retraction_of(db, subject_id) or retraction_against(db, subject_id, record.author)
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
    """Find the retraction to send to a peer that asks for a deleted item or version."""
    row = db.execute(
        "SELECT retraction FROM retracted_record WHERE id = ?1"
        " UNION ALL SELECT retraction FROM retracted WHERE item = ?1 AND owner LIMIT 1",
        (cid,),
    ).fetchone()
    return None if row is None else Cid(row[0])


def apply_retraction(db: sqlite3.Connection, retraction: Record, item: Cid) -> Removal:
    """Apply a retraction, and remember it permanently.

    A retraction by the item's owner deletes all the item's versions and remarks. A retraction by another
    author deletes only that author's records.

    If `item` is the id of a remark, all versions of the remark by the retraction's author are deleted.

    The user's restorable retraction deletes nothing here, and puts the item into her trash.
    """
    if is_withdrawal(db, retraction):
        save_before_retraction(db, retraction, is_by_owner=True)
        refresh_item(db, item)
        return Removal()
    state = state_of(db, item)
    is_claimed_owner = state.circle is not None and (state.circle, state.owner) == (
        retraction.audience,
        retraction.author,
    )
    is_owner = is_claimed_owner or proven_owner(db, item) == retraction.author
    db.execute(
        "INSERT INTO retracted (item, author, retraction, owner) VALUES (?, ?, ?, ?)"
        " ON CONFLICT (item, author) DO UPDATE SET owner = max(owner, excluded.owner)",
        (item, retraction.author, retraction.id, is_owner),
    )
    if OWNER.get(db) == retraction.author:
        rows = db.execute(
            "SELECT rowid FROM record WHERE item = ? AND kind <> 'retraction'", (item,)
        ).fetchall()
        remember_erased_records(
            db, retraction, [row[0] for row in rows + find_remark_versions(db, item, retraction.author)]
        )
    # A later reader outside teams knows the owner only by a claim. It may be false, so it forbids nothing.
    is_believed = (state.owner, state.audience) == (retraction.author, retraction.audience)
    deletes_all = is_owner or (is_believed and _may_delete_by_claim(db, item, retraction.author))
    return _delete_retracted(db, item, retraction.author, retraction.id, is_owner=deletes_all)


def is_withdrawal(db: sqlite3.Connection, retraction: Record) -> bool:
    return read_placement(retraction).is_restorable and retraction.author == OWNER.get(db)


def _may_delete_by_claim(db: sqlite3.Connection, item: Cid, claimant: AuthorId) -> bool:
    """Let only a friend's claim delete the user's own edits."""
    friend = db.execute("SELECT 1 FROM person WHERE author = ? AND trust = 'trusted'", (claimant,)).fetchone()
    return friend is not None or OWNER.get(db) not in writers_of(db, item)


def undo_retraction(db: sqlite3.Connection, retraction: Record) -> None:
    """Accept again the records that a retraction forbade, now that the retraction no longer counts.

    The records stay forbidden if the same author has written another retraction of the item.
    """
    other_id = db.execute(
        "SELECT min(id) FROM record WHERE item = ? AND +author = ? AND +kind = 'retraction' AND understood"  # noqa: S608
        f" AND NOT {IS_WITHDRAWAL}",
        (retraction.item, retraction.author),
    ).fetchone()[0]
    item_and_retraction = (retraction.item, retraction.id)
    if other_id is None:
        db.execute("DELETE FROM retracted WHERE item = ? AND retraction = ?", item_and_retraction)
        db.execute("DELETE FROM retracted_record WHERE retraction = ?", (retraction.id,))
    else:
        db.execute(
            "UPDATE retracted SET retraction = ? WHERE item = ? AND retraction = ?",
            (other_id, *item_and_retraction),
        )
        db.execute(
            "UPDATE retracted_record SET retraction = ? WHERE retraction = ?", (other_id, retraction.id)
        )
    if is_withdrawal(db, retraction):
        take_sources_back(db, retraction.item_id)
        refresh_item(db, retraction.item_id)


def remember_erased_records(db: sqlite3.Connection, retraction: Record, rowids: list[int]) -> None:
    """Remember the ids of the user's records that `retraction` deletes, and of their sealed wrappers.

    Only records that were signed by the same device as the retraction are remembered.

    A thief may have used that device to retract them. The record that removes the device must then list the
    ids, so that the records can be restored.
    """
    db.executemany(
        "INSERT OR IGNORE INTO erased_record (id, retraction, time, received) SELECT id, ?1, time, received"
        " FROM record WHERE (rowid = ?2 OR inner = ?2) AND signer = ?3",
        [(retraction.id, row, retraction.by) for row in rowids],
    )


def extend_to_all_versions(db: sqlite3.Connection, item: Cid, author: AuthorId) -> None:
    """Make `author`'s retraction of an item delete everybody's versions.

    Call this once `author` is known to own the item.
    """
    updated_row_count = db.execute(
        "UPDATE retracted SET owner = 1 WHERE item = ? AND author = ? AND NOT owner", (item, author)
    ).rowcount
    if updated_row_count:
        retraction_id = db.execute(
            "SELECT retraction FROM retracted WHERE item = ? AND author = ?", (item, author)
        ).fetchone()[0]
        _delete_retracted(db, item, author, Cid(retraction_id), is_owner=True)


def revoke_false_ownership(db: sqlite3.Connection, first_version: Record) -> None:
    """Correct the retractions that were wrongly taken to be by an item's owner.

    `first_version` has arrived, and proves who the owner is. Until then, other authors could claim to own the
    item. From now on, the retraction by any other author covers only that author's versions.
    """
    query = "UPDATE retracted SET owner = 0 WHERE item = ? AND owner AND author <> ? RETURNING retraction"
    retraction_ids = db.execute(query, (first_version.id, first_version.author)).fetchall()
    db.executemany("DELETE FROM retracted_record WHERE retraction = ?", retraction_ids)


def accept_claimed_owner(db: sqlite3.Connection, record: Record) -> None:
    """Make a stored retraction delete all versions, if `record` names its author as the item's owner.

    `record` is a version or a `drop` record in a circle.
    """
    item = record.item_id
    claimed_owner = _read_claimed_owner(record)
    if claimed_owner is None or not record.understood or name_in(record.audience or "") is None:
        return
    pending_retraction = db.execute(
        "SELECT 1 FROM retracted CROSS JOIN record ON id = retraction"
        " WHERE retracted.item = ? AND retracted.author = ? AND NOT owner AND audience = ?",
        (item, claimed_owner, record.audience),
    ).fetchone()
    if pending_retraction is not None:
        refresh_stale_items(db)
        if (state := state_of(db, item)).owner in (None, claimed_owner) and (
            not state.heads or state.circle == record.audience
        ):
            extend_to_all_versions(db, item, claimed_owner)


def _read_claimed_owner(record: Record) -> AuthorId | None:
    if isinstance(record.body, Item):
        return record.body.owner
    return read_drop(record).claimed_owner if record.kind == DROP else None


def _delete_retracted(
    db: sqlite3.Connection, item: Cid, author: AuthorId, retraction_id: Cid, *, is_owner: bool
) -> Removal:
    if (retraction := get_record(db, retraction_id)) is not None:
        save_before_retraction(db, retraction.record, is_by_owner=is_owner)
    if is_owner and author != OWNER.get(db):
        check_old_items_again(db, item)
    rows = db.execute(
        "SELECT rowid, id, kind FROM record WHERE item = ? AND kind <> 'retraction' AND (author = ? OR ?)",
        (item, author, is_owner),
    ).fetchall()
    if retraction is not None:
        save_signatures(db, retraction.record, {row for row, _, _ in rows})
    remarks = find_remark_versions(db, item, author)
    rows += remarks + [
        (hidden_record.rowid, hidden_record.record.id, HIDDEN)
        for hidden_record in hidden_records_of_rows(db, [row[0] for row in remarks])
    ]
    db.executemany(
        "INSERT OR IGNORE INTO retracted_record (id, retraction) VALUES (?, ?)",
        [(cid, retraction_id) for _, cid, _ in rows],
    )
    # A member erases their own page, file or comment in a team by a retraction.
    is_in_team = retraction is not None and name_in(retraction.record.audience or "") is not None
    relayed_authors = {_relayed_author(db, cid) for _, cid, kind in rows if kind == RELAYED}
    # The user's retracted comment leaves this disk only with the relay that carries it.
    is_own = OWNER.get(db) in {author, *relayed_authors}
    removal = remove_records(db, [rowid for rowid, _, _ in rows])
    if is_owner:
        forget_sources(db, item)
        forget_copy(db, item)
    if any(kind != RECOVERY for _, _, kind in rows):
        # Recovery records are retracted because newer ones replace them, and hold no text.
        schedule_erasure(db, may_wait=not (is_in_team or is_own))
    return removal


def _relayed_author(db: sqlite3.Connection, relay: Cid) -> AuthorId | None:
    stored = get_record(db, relay)
    opened_relay = open_relayed(stored.record, is_verified=True) if stored else None
    return opened_relay.remark.author if opened_relay else None
