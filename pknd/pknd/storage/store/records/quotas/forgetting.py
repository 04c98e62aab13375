"""Deletion of the data of a blocked person, a stranger or a former lead (SPEC, On disk, Room).

A lead is a second-degree contact whose public records are kept for searches.
"""

import sqlite3

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.trust.quotas import STRANGER_RECORDS
from pknd.storage.store.engine.erasure import release_database_pages
from pknd.storage.store.records.deleting.removal import remove_records
from pknd.storage.store.records.items.own_trash import IS_WITHDRAWAL
from pknd.storage.store.records.sync.marks import outdate_marks
from pknd.storage.store.records.visibility import in_circle_sql, no_hidden_lead_sql
from pknd.storage.store.settings import COMMENTED_AT, LOST_BY_BLOCK, OWNER_SQL

TOMBSTONE_BYTES = 100
"""Size of a retraction's tombstone row."""
_MAX_KEPT_DEVICE_REMOVALS = 32
"""Limit on the devices of one person whose removal records are kept.

The limit is twice the number of devices that a person can have at a time.
"""
_SELECT_DEVICES = (
    "SELECT record.rowid AS row, device FROM device JOIN record ON record.id = device.record"
    " WHERE device.author = ?1 ORDER BY row LIMIT ?2"
)
_SELECT_COMMENTED = (
    "SELECT comment.subject, max(comment.time) FROM record AS comment"  # noqa: S608
    " CROSS JOIN record AS version ON version.id = comment.subject"
    f" WHERE comment.author = ? AND comment.kind = 'comment' AND +version.author = {OWNER_SQL} GROUP BY 1"
)
_SELECT_PAST_COMMENTS = (
    "SELECT rowid FROM record AS outer WHERE author = ? AND wire AND past AND EXISTS (SELECT 1"  # noqa: S608
    " FROM record AS comment WHERE comment.rowid = coalesce(outer.inner, outer.rowid)"
    " AND +kind = 'comment' AND (shown OR NOT understood)"
    " AND (EXISTS (SELECT 1 FROM replaced CROSS JOIN record ON record.rowid = replaced.record"
    f"  WHERE old = comment.id AND +is_bridge AND +author = {OWNER_SQL})"
    f" OR EXISTS (SELECT 1 FROM record WHERE item = comment.item AND {IS_WITHDRAWAL})))"
)
"""Query for a person's comments that the user has made past. Nobody would send them again."""


def forget_blocked(db: sqlite3.Connection, author: AuthorId) -> int:
    """Delete a blocked person's records, and return their number.

    Those stay that a team needs, or that would not return after an unblock.
    """
    if db.execute("SELECT 1 FROM epoch WHERE author = ?", (author,)).fetchone():
        LOST_BY_BLOCK.of(author).put(db, b"")
    # A comment shows that its writer has the version, and a block must hide no such fact.
    for version, time in db.execute(_SELECT_COMMENTED, (author,)).fetchall():
        COMMENTED_AT.of(author, version).put(db, time)
    kept_rows = _rows_needed_by_teams(db, author)
    kept_rows.update(row for (row,) in db.execute(_SELECT_PAST_COMMENTS, (author,)))
    rows = db.execute("SELECT rowid FROM record WHERE author = ? AND wire AND period <> 0", (author,))
    removal = remove_records(db, [row for (row,) in rows.fetchall() if row not in kept_rows])
    deleted_count = removal.records + trim_blocked(db, author)
    # Their keys are gone, so a mark would say that they had never trusted the user.
    outdate_marks(db, author)
    release_database_pages(db)
    return deleted_count


def trim_blocked(db: sqlite3.Connection, author: AuthorId) -> int:
    """Delete a blocked person's standing records (profiles, devices, vouches and retractions).

    The removals of devices stay. So do the newest profile and one device record, which the list of people
    needs, the devices that gave receipts, and whatever a team needs. Return the number of deleted records.
    """
    kept_rows = _device_removal_rows(db, author) | _rows_needed_by_teams(db, author)
    devices = db.execute(_SELECT_DEVICES, (author, _MAX_KEPT_DEVICE_REMOVALS)).fetchall()
    confirming = {device for (device,) in db.execute("SELECT DISTINCT device FROM key_receipt")}
    kept_rows.update(row for row, device in devices if device in confirming or row == devices[0][0])
    rows = db.execute(
        "SELECT rowid, max(time) FROM record WHERE kind = 'profile' AND author = ?1"
        " UNION SELECT rowid, time FROM record WHERE author = ?1 AND period <> 0",
        (author,),
    )
    return _delete_all_except(
        db, author, kept_rows.union(row for row, _ in rows), max_tombstones=STRANGER_RECORDS
    )


def _rows_needed_by_teams(db: sqlite3.Connection, author: AuthorId) -> set[int]:
    """Return the rows of a person's records in teams, and of the standing records that these depend on."""
    rows = db.execute(
        "SELECT rowid FROM record AS outer WHERE author = ?1 AND wire"  # noqa: S608
        f" AND (EXISTS (SELECT 1 FROM record WHERE rowid = outer.inner AND {in_circle_sql()})"
        " OR (kind = 'grant' AND scope IN (SELECT tag FROM epoch WHERE instr(circle, '/'))))",
        (author,),
    ).fetchall()
    if rows:
        query = "SELECT rowid FROM record WHERE author = ? AND wire AND period = 0 AND scope = x''"
        rows += db.execute(query, (author,))
    return {row for (row,) in rows}


def forget_stranger(db: sqlite3.Connection, author: AuthorId, *, wholly: bool) -> int:
    """Delete a stranger's records and eviction floor, and return the number of deleted records.

    Device removals and retractions stay in force unless `wholly` is set.
    """
    db.execute("DELETE FROM floor WHERE author = ?", (author,))
    if wholly:
        return _delete_all_except(db, author, set(), max_tombstones=0)
    return _delete_all_except(db, author, _device_removal_rows(db, author), max_tombstones=STRANGER_RECORDS)


def forget_lead(db: sqlite3.Connection, author: AuthorId, *, with_retractions: bool) -> int:
    """Delete the records of a former lead (a second-degree contact), and return how many were deleted.

    The records of cached copies and of shared items stay, and so does the profile with their author's name.

    The retraction of a cached copy stays too. Friends who opened the copy through the user have yet to learn
    of that retraction.

    Sealed records stay, since they were not fetched because their author was a lead.
    """
    rows = db.execute(
        "SELECT rowid FROM record WHERE author = ? AND wire AND (scope <> x''"  # noqa: S608
        f" OR item IN (SELECT item FROM supplied) OR {no_hidden_lead_sql()}"
        " OR (is_deletion AND NOT is_bridge AND NOT ?))",
        (author, with_retractions),
    )
    if not (kept_rows := {row for (row,) in rows}):
        return forget_stranger(db, author, wholly=True)
    query = "SELECT rowid FROM record WHERE author = ? AND wire AND kind IN ('device', 'profile')"
    kept_rows.update(row for (row,) in db.execute(query, (author,)))
    return _delete_all_except(
        db, author, kept_rows | _device_removal_rows(db, author), max_tombstones=STRANGER_RECORDS
    )


def tombstone_bytes(db: sqlite3.Connection) -> dict[AuthorId, int]:
    """Return the size of the tombstone rows that each author's retractions have left."""
    rows = db.execute(
        "SELECT author, sum(1 + (SELECT count(*) FROM retracted_record AS deleted"
        " WHERE deleted.retraction = retracted.retraction)) FROM retracted GROUP BY author"
    )
    return {author: count * TOMBSTONE_BYTES for author, count in rows}


def trim_tombstones(db: sqlite3.Connection, author: AuthorId, *, limit: int = STRANGER_RECORDS) -> None:
    """Delete most of the tombstone rows that an author's retractions have left.

    All rows with the ids of retracted versions are deleted. An item's tombstone is deleted if the retraction
    record itself is not stored.

    As an exception, up to `limit` tombstones stay for items that were once stored here.
    """
    db.execute(
        "DELETE FROM retracted_record"
        " WHERE retraction IN (SELECT retraction FROM retracted WHERE author = ?)",
        (author,),
    )
    db.execute(
        "DELETE FROM retracted WHERE author = ?1 AND NOT EXISTS (SELECT 1 FROM record WHERE id = retraction)"
        " AND item NOT IN (SELECT item FROM retracted WHERE author = ?1 AND owner LIMIT ?2)",
        (author, limit),
    )


def _device_removal_rows(db: sqlite3.Connection, author: AuthorId) -> set[int]:
    """Return the rowids of the records that are needed to keep refusing an author's removed devices.

    For each removed device these are its `device` record, and the smallest record that retracts the device.
    """
    rows = db.execute(
        f"SELECT known.row, said.record, min(length(block)) FROM ({_SELECT_DEVICES}) AS known"  # noqa: S608
        " JOIN device_retraction AS said ON said.author = ?1 AND said.device = known.device"
        " JOIN record ON record.rowid = said.record GROUP BY known.row",
        (author, _MAX_KEPT_DEVICE_REMOVALS),
    )
    return {row for device, removal, _ in rows for row in (device, removal)}


def _delete_all_except(
    db: sqlite3.Connection, author: AuthorId, kept_rows: set[int], *, max_tombstones: int
) -> int:
    rows = db.execute("SELECT rowid FROM record WHERE author = ? AND wire", (author,)).fetchall()
    removal = remove_records(db, [row for (row,) in rows if row not in kept_rows])
    db.execute(
        "DELETE FROM device WHERE author = ? AND NOT EXISTS (SELECT 1 FROM record WHERE id = device.record)",
        (author,),
    )
    db.execute(
        "DELETE FROM epoch WHERE author = ? AND NOT EXISTS (SELECT 1 FROM record WHERE wire AND scope = tag)"
        " AND circle NOT IN (SELECT circle FROM circle_change)",
        (author,),
    )
    trim_tombstones(db, author, limit=max_tombstones)
    return removal.records
