"""Table of the private items that preserve the user's text from an erased page.

Two of the user's devices may each make such a copy of the same text. Both copies then have the same `handle`,
which is a short identifier in their records.
"""

import sqlite3
from typing import NamedTuple

from pkn_protocol.pages.rules import RESCUED_FIELD
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.targets import name_key
from pknd.storage.store.records.items.item_names import NAMED_RECORDS
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.settings import OWNER_SQL


class RescuedCopy(NamedTuple):
    """The facts about a private item that preserves the user's text from an erased page."""

    handle: bytes
    """An identifier that is the same in equal copies made by different devices of the user."""
    title: str
    eraser: AuthorId
    """The person who erased or moved the page."""
    has_moved: bool
    """Whether the page was moved to another audience, and not simply erased."""
    was_withdrawn: bool = False
    """Whether the computer of `eraser` deleted the page by a rule, without an act of that person."""


def canonical_copy(db: sqlite3.Connection, handle: bytes, title: str) -> Cid | None:
    """Return the copy to keep among several equal copies: the one with the lowest id."""
    query = (
        f"SELECT min(id) FROM {NAMED_RECORDS} WHERE name = ? AND item = id AND +audience = 'private'"  # noqa: S608
        f" AND +author = {OWNER_SQL} AND record.rowid IN (SELECT record FROM handle WHERE handle = ?)"
    )
    item: Cid | None = db.execute(query, (name_key(title), handle)).fetchone()[0]
    return item


def register_copy(db: sqlite3.Connection, item: Cid, copy: RescuedCopy) -> None:
    """Remember a copy, and queue it for the inbox."""
    if db.execute("INSERT OR IGNORE INTO kept_copy VALUES (?, ?, ?, ?, ?, ?)", (item, *copy)).rowcount:
        db.execute("INSERT INTO arrival (record) SELECT rowid FROM record WHERE id = ?", (item,))


def duplicate_copies(db: sqlite3.Connection) -> list[tuple[Cid, Cid]]:
    """List (duplicate, canonical copy) for each duplicate that the user has not touched."""
    rows = db.execute(
        "SELECT item, handle, title FROM kept_copy"
        " WHERE (SELECT count(*) = 1 AND max(head) FROM record WHERE record.item = kept_copy.item)"
    )
    pairs = ((item, canonical_copy(db, handle, title)) for item, handle, title in rows.fetchall())
    return [(item, canonical) for item, canonical in pairs if canonical is not None and canonical != item]


def rescued_copy_of(db: sqlite3.Connection, item: Cid) -> RescuedCopy | None:
    query = "SELECT handle, title, eraser, moved, withdrawn FROM kept_copy WHERE item = ?"
    row = db.execute(query, (item,)).fetchone()
    return None if row is None else RescuedCopy(*row)


def is_rescued(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an item has words that were saved from a deletion, on this device or another."""
    first_version = get_record(db, item)
    if first_version and first_version.record.extra.get(RESCUED_FIELD) is True:
        return True
    # Releases up to 0.9 wrote no field.
    return rescued_copy_of(db, item) is not None


def forget_copy(db: sqlite3.Connection, item: Cid) -> None:
    db.execute("DELETE FROM kept_copy WHERE item = ?", (item,))
