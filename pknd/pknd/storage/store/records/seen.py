"""The field `seen` of a retraction, which tells the author's other devices what was meant (SPEC, Pages)."""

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
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, decoded

SEEN = "seen"


def seen_fields(db: sqlite3.Connection, item: Cid, me: AuthorId) -> dict[str, Value]:
    """List the newest version of an item by each of the user's devices. A remark gets no such field."""
    rows = db.execute(
        f"SELECT block FROM record WHERE item = ? AND +author = ? AND +kind IN ({ITEM_KIND_LIST})"  # noqa: S608
        " ORDER BY time, id",
        (item, me),
    )
    own = [decoded(block) for (block,) in rows]
    newest = {one.by: one.id for one in own}
    ids = [one.id for one in reversed(own) if one.id in newest.values()]
    if ids and db.execute("SELECT count(*) FROM device WHERE author = ?", (me,)).fetchone()[0] > 1:
        # Another device may get the retraction before a drop of its newest version, or run on a backup.
        ids += [*_dropped(db, item), *(one.id for one in reversed(own))]
    return {SEEN: [CidLink(cid) for cid in list(dict.fromkeys(ids))[:REPLACES]]} if ids else {}


def read_seen(retraction: Record) -> tuple[Cid, ...] | None:
    """Read the field. A malformed one counts as absent."""
    return Fields(dict(retraction.extra)).added(SEEN, Fields.records, REPLACES) or None


def unseen_versions(retraction: Record, own: Sequence[Record]) -> set[Cid]:
    """Pick the versions that other devices of a retraction's author wrote after those that it has seen."""
    if (listed := read_seen(retraction)) is None:
        return set()
    seen = Ancestry({one.id: one.replaces for one in own}).upto(listed)
    last = {one.by: one.time for one in sorted(own, key=lambda one: one.time) if one.id in seen}
    return {one.id for one in own if one.by != retraction.by and one.time > last.get(one.by, -1)}


def _dropped(db: sqlite3.Connection, item: Cid) -> list[Cid]:
    rows = db.execute(
        "SELECT block FROM record WHERE item = ? AND +kind = ? AND understood ORDER BY time DESC LIMIT ?",
        (item, DROP, REPLACES),
    )
    return [cid for (block,) in rows for cid in decoded(block).replaces]
