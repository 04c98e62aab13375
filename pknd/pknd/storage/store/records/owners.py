"""Proof of an item's first author, also after that version was dropped.

A `drop` record is `shown` once it has deleted or kept out a first version by the owner that it claims.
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
"""SQL for dropped records (`old`), each with the `record` that names it."""


def proven_owner(db: sqlite3.Connection, item: Cid) -> AuthorId | None:
    """Return the author of a first version that this machine has seen."""
    row = db.execute(
        f"SELECT author, NULL FROM record WHERE id = ?1 AND kind IN ({ITEM_KIND_LIST})"  # noqa: S608
        f" UNION ALL SELECT NULL, block FROM {DROPS} AND old = ?1 AND item = ?1 AND shown LIMIT 1",
        (item,),
    ).fetchone()
    return None if row is None else row[0] or read_drop(decode_stored(row[1])).claimed_owner
