"""The stored mark of each device, and the user's records that marks are held against (SPEC, Sync, Marks)."""

import sqlite3
from typing import NamedTuple

from pkn_protocol.reconciliation.sums import STANDING_PERIOD
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.sync.marks import Mark, OwnRecord
from pknd.storage.store.records.items.own_trash import last_restoration_sql
from pknd.storage.store.settings import LAST_COMPARED

_WIRE_COLUMNS = (
    f"wire.rowid, wire.id, wire.scope, wire.time, wire.expires, wire.period = {STANDING_PERIOD},"  # noqa: S608
    f" {last_restoration_sql('(SELECT item FROM record WHERE id = ?1)')}"
)


class MetDevice(NamedTuple):
    """A device that this computer has been connected to. `mark` is None until a comparison has matched."""

    device: DeviceId
    author: AuthorId
    last_connected: int
    mark: Mark | None


class OwnDeletion(NamedTuple):
    """A record by which the user deletes `item`, or some of its versions. `audience` is None if public."""

    serial: int
    id: Cid
    time: int
    item: Cid
    audience: str | None
    scope: bytes


def last_serial(db: sqlite3.Connection) -> int:
    """Return the highest rowid that a record has ever had. A record's rowid is its serial."""
    query = "SELECT max(coalesce((SELECT max(rowid) FROM record), 0), serial) FROM last_deleted_record"
    return int(db.execute(query).fetchone()[0])


def save_mark(db: sqlite3.Connection, device: DeviceId, mark: Mark, *, time: int) -> None:
    """Replace the mark of a known device. `time` is when the comparison ended."""
    _keep_ended_scopes(db, device, mark)
    floor_time, floor_id = mark.floor or (None, None)
    db.execute(
        "REPLACE INTO sync_mark SELECT device, ?, ?, ?, ?, ?, ?, ? FROM peer WHERE device = ?",
        (
            time,
            mark.serial,
            mark.instant,
            _pack(mark.scopes),
            floor_time,
            floor_id,
            _pack(mark.refused),
            device,
        ),
    )


def _keep_ended_scopes(db: sqlite3.Connection, device: DeviceId, new_mark: Mark) -> None:
    """Remember how far a device had got in the scopes that are no longer compared, as after a removal."""
    query = "SELECT serial, scopes FROM sync_mark WHERE device = ? AND floor_id IS NULL AND refused = x''"
    for serial, scopes in db.execute(query, (device,)).fetchall():
        for scope in _unpack(scopes) - new_mark.scopes:
            LAST_COMPARED.of(device, scope).put(db, serial)


def had_record(db: sqlite3.Connection, device: DeviceId, record: OwnRecord) -> bool:
    """Tell whether a device had a record when its scope was last compared, which it no longer is."""
    return record.serial <= (LAST_COMPARED.of(device, record.scope).get(db) or 0)


def outdate_marks(db: sqlite3.Connection, person: AuthorId) -> None:
    """Let a person's marks tell only what she has, and no longer whether she is in step or has trusted."""
    db.execute(
        "UPDATE sync_mark SET time = 0 WHERE device IN (SELECT device FROM peer WHERE author = ?)", (person,)
    )


def match_times(db: sqlite3.Connection) -> dict[DeviceId, int]:
    """Map each device to the last time at which it was in step with this computer."""
    return dict(db.execute("SELECT device, time FROM sync_mark WHERE time"))


def met_devices(db: sqlite3.Connection) -> list[MetDevice]:
    rows = db.execute(
        "SELECT device, author, max(last_seen, coalesce(time, 0)), serial, instant, scopes, floor_time,"
        " floor_id, refused FROM peer LEFT JOIN sync_mark USING (device)"
        # A device that is known only from a mailbox has sent no bytes.
        " WHERE author NOT NULL AND last_seen AND (bytes_in OR serial NOT NULL)"
    )
    devices = []
    for device, author, last_connected, serial, instant, scopes, floor_time, floor_id, refused in rows:
        mark = None
        if serial is not None:
            floor = None if floor_id is None else (floor_time, floor_id)
            mark = Mark(serial, instant, _unpack(scopes), floor, frozenset(map(Cid, _unpack(refused))))
        devices.append(MetDevice(device, author, last_connected, mark))
    return devices


def trust_shown(db: sqlite3.Connection, me: AuthorId) -> dict[AuthorId, bool]:
    """Tell of each person whether they have ever trusted the user. People for whom that is open are missing.

    A person's computer sends the key for trusted people as soon as it connects. So a mark without that key
    shows that the person had not trusted the user by then.
    """
    compared = db.execute(
        "SELECT author FROM sync_mark CROSS JOIN peer USING (device) WHERE time AND author <> ?", (me,)
    )
    trusters = db.execute("SELECT author FROM epoch WHERE circle = 'trusted' AND author <> ?", (me,))
    return {author: False for (author,) in compared} | {author: True for (author,) in trusters}


def wire_forms(db: sqlite3.Connection, record: Cid) -> list[OwnRecord]:
    """List the forms in which a record travels: itself if it is public, else its sealed records."""
    rows = db.execute(
        f"SELECT {_WIRE_COLUMNS} FROM record AS wire WHERE id = ?1 AND wire.wire UNION ALL"  # noqa: S608
        f" SELECT {_WIRE_COLUMNS} FROM record AS wire WHERE inner = (SELECT rowid FROM record WHERE id = ?1)",
        (record,),
    )
    return [OwnRecord(*row) for row in rows]


def audience_of(db: sqlite3.Connection, record: Cid) -> str | None:
    """Return a record's audience, or None if it is public. A record that is gone has no readers."""
    row = db.execute("SELECT audience FROM record WHERE id = ?", (record,)).fetchone()
    return "private" if row is None else row[0]


def own_deletions(db: sqlite3.Connection, *, since: int) -> list[OwnDeletion]:
    """List the wire forms of the deletions that the user has written since a time."""
    rows = db.execute(
        "SELECT coalesce(sealed.rowid, record.rowid), coalesce(sealed.id, record.id),"
        " record.time, coalesce(record.item, record.id), record.audience, coalesce(sealed.scope, x'')"
        " FROM own_deletion CROSS JOIN record ON record.rowid = own_deletion.record"
        " LEFT JOIN record AS sealed ON sealed.inner = record.rowid WHERE record.time >= ?",
        (since,),
    )
    return [OwnDeletion(*row) for row in rows]


def forget_own_deletion(db: sqlite3.Connection, retraction: Cid) -> None:
    """Leave a retraction out of `own_deletions`, since it deletes nothing that the user wrote."""
    query = "DELETE FROM own_deletion WHERE record = (SELECT rowid FROM record WHERE id = ?)"
    db.execute(query, (retraction,))


def _pack(values: frozenset[bytes]) -> bytes:
    """Join short byte strings, each after a byte with its length."""
    return b"".join(bytes([len(value)]) + value for value in sorted(values))


def _unpack(packed: bytes) -> frozenset[bytes]:
    values = []
    start = 0
    while start < len(packed):
        end = start + 1 + packed[start]
        values.append(packed[start + 1 : end])
        start = end
    return frozenset(values)
