"""The field `seen` of a retraction, which lists the versions known to the signing device (SPEC, Pages).

From this field, the author's other devices learn which versions the author meant to delete.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Record
from pkn_protocol.text.ancestry import Ancestry
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, decode_stored

SEEN_VERSIONS_FIELD = "seen"


def seen_fields(db: sqlite3.Connection, item: Cid, me: AuthorId) -> dict[str, Value]:
    """Build the field `seen` for the user's retraction of an item.

    The field lists first the newest version that each of the user's devices has written. The retraction of a
    remark gets no such field.
    """
    rows = db.execute(
        f"SELECT block FROM record WHERE item = ? AND +author = ? AND +kind IN ({ITEM_KIND_LIST})"  # noqa: S608
        " ORDER BY time, id",
        (item, me),
    )
    own_versions = [decode_stored(block) for (block,) in rows]
    newest_by_device = {version.by: version.id for version in own_versions}
    ids = [version.id for version in reversed(own_versions) if version.id in newest_by_device.values()]
    if ids and db.execute("SELECT count(*) FROM device WHERE author = ?", (me,)).fetchone()[0] > 1:
        # Another device may get the retraction before a drop of its newest version, or run on a backup.
        ids += [*_dropped_ids(db, item), *(version.id for version in reversed(own_versions))]
    return {SEEN_VERSIONS_FIELD: [CidLink(cid) for cid in list(dict.fromkeys(ids))[:REPLACES]]} if ids else {}


def read_seen(retraction: Record) -> tuple[Cid, ...] | None:
    """Read a retraction's field `seen`. Return None if it is absent or malformed."""
    return Fields(dict(retraction.extra)).added(SEEN_VERSIONS_FIELD, Fields.records, REPLACES) or None


def unseen_versions(retraction: Record, own_versions: Sequence[Record]) -> set[Cid]:
    """Return the ids of the author's versions that were unknown to the device that signed a retraction.

    The author's other devices wrote these versions later than the versions in the retraction's field `seen`.
    """
    if (listed_ids := read_seen(retraction)) is None:
        return set()
    seen_version_ids = Ancestry({version.id: version.replaces for version in own_versions}).upto(listed_ids)
    last_seen_by_device = {
        version.by: version.time
        for version in sorted(own_versions, key=lambda version: version.time)
        if version.id in seen_version_ids
    }
    return {
        version.id
        for version in own_versions
        if version.by != retraction.by and version.time > last_seen_by_device.get(version.by, -1)
    }


def last_remark_time(db: sqlite3.Connection, item: Cid, me: AuthorId) -> int:
    """Return the time of the user's newest comment or share of an item, or 0."""
    query = "SELECT max(time) FROM record WHERE item = ? AND +author = ? AND +kind IN ('comment', 'share')"
    return int(db.execute(query, (item, me)).fetchone()[0] or 0)


def is_later_remark(own_record: Record, retraction: Record) -> bool:
    """Tell whether another device wrote a comment or share too late for an item's retraction to mean it."""
    if own_record.is_item or read_seen(retraction) is None:
        return False
    return own_record.by != retraction.by and own_record.time > retraction.time


def _dropped_ids(db: sqlite3.Connection, item: Cid) -> list[Cid]:
    rows = db.execute(
        "SELECT block FROM record WHERE item = ? AND +kind = ? AND understood ORDER BY time DESC LIMIT ?",
        (item, DROP, REPLACES),
    )
    return [cid for (block,) in rows for cid in decode_stored(block).replaces]
