"""The field `seen` of a retraction, which tells the author's other devices what was meant (SPEC, Pages)."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Record
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, decoded

SEEN = "seen"


def seen_fields(db: sqlite3.Connection, item: Cid, me: AuthorId) -> dict[str, Value]:
    """List the newest version of an item by each of the user's devices. A remark gets no such field."""
    rows = db.execute(
        f"SELECT block FROM record WHERE item = ? AND +author = ? AND +kind IN ({ITEM_KIND_LIST})"  # noqa: S608
        " ORDER BY time, id",
        (item, me),
    )
    newest = {(one := decoded(block)).by: one for (block,) in rows}
    ids = [one.id for one in sorted(newest.values(), key=lambda one: one.time, reverse=True)]
    # A device may get the retraction before the drop of its newest version.
    ids += _dropped(db, item) if ids else []
    return {SEEN: [CidLink(cid) for cid in list(dict.fromkeys(ids))[:REPLACES]]} if ids else {}


def read_seen(retraction: Record) -> tuple[Cid, ...] | None:
    """Read the field. A malformed one counts as absent."""
    return Fields(dict(retraction.extra)).added(SEEN, Fields.records, REPLACES) or None


def _dropped(db: sqlite3.Connection, item: Cid) -> list[Cid]:
    rows = db.execute(
        "SELECT block FROM record WHERE item = ? AND +kind = ? AND understood ORDER BY time DESC LIMIT ?",
        (item, DROP, REPLACES),
    )
    return [cid for (block,) in rows for cid in decoded(block).replaces]
