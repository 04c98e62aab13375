"""Fields of an item that last from version to version."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.inheritance import inherited
from pkn_protocol.records.limits import EARLIER_ITEMS
from pkn_protocol.values import value_class
from pknd.storage.store.records.lookup import versions
from pknd.storage.store.records.owners import owner_of


@value_class
class Lasting:
    path: str | None = None
    was: tuple[Cid, ...] = ()
    editors: str | None = None


def lasting_fields(db: sqlite3.Connection, item: Cid) -> Lasting:
    """Read the fields that hold for an item now. Only its owner sets `was` and `editors`."""
    shown = [held for held in versions(db, item) if held.shown]
    records, owner = [held.record for held in shown], owner_of(db, item) or b""
    heads = [held.record.id for held in shown if held.head]
    return Lasting(
        inherited(records, heads, lambda body: body.path),
        inherited(records, heads, lambda body: body.was, by=owner) or (),
        inherited(records, heads, lambda body: body.editors, by=owner),
    )


def lineage(db: sqlite3.Connection, item: Cid) -> tuple[Cid, ...]:
    """Make the `was` of the item that takes this one's place. Of too many, the first and the latest stay."""
    ids = tuple(dict.fromkeys((item, *lasting_fields(db, item).was)))
    return ids if len(ids) <= EARLIER_ITEMS else (*ids[: EARLIER_ITEMS - 1], ids[-1])
