"""The fields `seen` and `heard` of a retraction: what its signing device knew (SPEC, Pages).

From them, the author's other devices learn which versions and comments the author meant to delete.
"""

import sqlite3
from collections.abc import Sequence

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Record
from pkn_protocol.text.ancestry import Ancestry
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, decode_stored
from pknd.storage.store.settings import DEVICE

SEEN_VERSIONS_FIELD = "seen"
SEEN_REMARKS_FIELD = "heard"
_ID_END_BYTES = 8
_MAX_SEEN_REMARKS = 1024
"""They fill half of a record. With more, the field is left out."""


def seen_fields(db: sqlite3.Connection, item: Cid, me: AuthorId) -> dict[str, Value]:
    """Build both fields for the user's retraction of an item.

    `seen` lists first the newest version that each of the user's devices has written. The retraction of a
    remark gets neither field.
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
        ids += [*_dropped_ids(db, item, REPLACES), *(version.id for version in reversed(own_versions))]
    if not ids:
        return {}
    fields: dict[str, Value] = {
        SEEN_VERSIONS_FIELD: [CidLink(cid) for cid in list(dict.fromkeys(ids))[:REPLACES]]
    }
    id_ends = {cid[-_ID_END_BYTES:] for cid in _known_remarks(db, item, me, own_versions[-1].audience)}
    if len(id_ends) <= _MAX_SEEN_REMARKS:
        fields[SEEN_REMARKS_FIELD] = b"".join(sorted(id_ends))
    return fields


def _known_remarks(db: sqlite3.Connection, item: Cid, me: AuthorId, audience: str | None) -> set[Cid]:
    """Collect the remarks of the user's other devices that this one holds, has edited or has erased.

    Remarks for another audience are left out, since the retraction's readers must not learn of them.
    """
    rows = db.execute(
        "SELECT block FROM record WHERE item = ? AND +author = ? AND +kind IN ('comment', 'share')",
        (item, me),
    )
    all_remarks = (decode_stored(block) for (block,) in rows)
    remarks = [remark for remark in all_remarks if remark.audience == audience]
    this_device = DEVICE.get(db)
    ids = {remark.id for remark in remarks if remark.by != this_device}
    return ids.union(_dropped_ids(db, item, _MAX_SEEN_REMARKS), *(remark.replaces for remark in remarks))


def read_seen_remarks(retraction: Record) -> set[bytes] | None:
    """Read the ends of the ids in a retraction's field `heard`. Return None if it is absent or malformed."""
    value = retraction.extra.get(SEEN_REMARKS_FIELD)
    if not isinstance(value, bytes) or len(value) % _ID_END_BYTES:
        return None
    return set(split_bytes(value, _ID_END_BYTES))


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


def is_unseen_remark(own_record: Record, retraction: Record) -> bool:
    """Tell whether a comment or share was unknown to the device that signed its item's retraction."""
    if own_record.is_item or own_record.by == retraction.by or read_seen(retraction) is None:
        return False
    id_ends = read_seen_remarks(retraction)
    if id_ends is None or own_record.audience != retraction.audience:
        # Releases up to 0.12 name no remarks, and none names another audience's. Only the time can tell.
        return own_record.time > retraction.time
    return own_record.id[-_ID_END_BYTES:] not in id_ends


def _dropped_ids(db: sqlite3.Connection, item: Cid, max_drops: int) -> list[Cid]:
    rows = db.execute(
        "SELECT block FROM record WHERE item = ? AND +kind = ? AND understood AND NOT is_bridge"
        " ORDER BY time DESC LIMIT ?",
        (item, DROP, max_drops),
    )
    return [cid for (block,) in rows for cid in decode_stored(block).replaces]
