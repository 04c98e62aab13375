"""The owner of an item: the author of its first version, also after that was dropped.

A `drop` record is `shown` once it has deleted or kept out the first version here. Until then it is a claim.
"""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import AuthorId, Cid
from pknd.storage.store.records.lookup import BY_KNOWN, ITEM_KIND_LIST, OWNER
from pknd.storage.store.settings import get_setting

DROPS = (
    "replaced CROSS JOIN record ON record.rowid = replaced.record"
    f" WHERE record.kind = '{DROP}' AND record.understood"
)
"""SQL for dropped versions (`old`), each with the `record` that names it."""


def proven_owner(db: sqlite3.Connection, item: Cid) -> AuthorId | None:
    """Return the author of a first version that this machine has seen. Only they delete others' records."""
    row = db.execute(
        f"SELECT author FROM record WHERE id = ?1 AND kind IN ({ITEM_KIND_LIST})"  # noqa: S608
        f" UNION ALL SELECT author FROM {DROPS} AND old = ?1 AND item = ?1 AND shown LIMIT 1",
        (item,),
    ).fetchone()
    return None if row is None else AuthorId(row[0])


def owner_of(db: sqlite3.Connection, item: Cid) -> AuthorId | None:
    """Return the proven owner, else the only author who claims to have dropped the first version.

    A stranger's claim does not count against people near, and no claim against the user's own.
    """
    if (owner := proven_owner(db, item)) is not None:
        return owner
    claims = db.execute(
        f"SELECT DISTINCT author FROM {DROPS} AND old = ?1 AND item = ?1 AND ({BY_KNOWN} OR NOT EXISTS"  # noqa: S608
        f" (SELECT 1 FROM record WHERE item = ?1 AND +kind IN ({ITEM_KIND_LIST}) AND {BY_KNOWN}))",
        (item,),
    ).fetchall()
    if len(claims) > 1 and (own := (get_setting(db, OWNER),)) in claims:
        claims = [own]
    return AuthorId(claims[0][0]) if len(claims) == 1 else None
