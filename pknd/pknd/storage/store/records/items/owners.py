"""Proof of who wrote an item's first version, even after a `drop` record has deleted that version.

A `drop` record names the person whom it claims to be the item's owner. The claim is proven once the drop has
deleted or refused a first version by that person. The drop's column `shown` is then set.
"""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.ids import AuthorId, Cid
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, decode_stored

DROPS = (
    "replaced CROSS JOIN record ON record.rowid = replaced.record"
    f" WHERE record.kind = '{DROP}' AND record.understood"
)
"""SQL that joins the id of each dropped record (`old`) to the `drop` record that names it (`record`)."""


def proven_owner(db: sqlite3.Connection, item: Cid) -> AuthorId | None:
    """Return the author of an item's first version, or None if this machine has never seen that version."""
    row = db.execute(
        f"SELECT author, NULL FROM record WHERE id = ?1 AND kind IN ({ITEM_KIND_LIST})"  # noqa: S608
        f" UNION ALL SELECT NULL, block FROM {DROPS} AND old = ?1 AND item = ?1 AND shown LIMIT 1",
        (item,),
    ).fetchone()
    return None if row is None else row[0] or read_drop(decode_stored(row[1])).claimed_owner
