"""Lookup of the user's own trash outside teams (SPEC, Pages, The own trash)."""

# ruff: noqa: S608 (the SQL is put together from constants)
import sqlite3

from pkn_protocol.pages.state import ItemState, Trash
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pknd.storage.store.records.items.audience_changes import earlier_items
from pknd.storage.store.records.items.hidden_trash import is_hidden_trash
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import backlinks, decode_stored
from pknd.storage.store.settings import OWNER_SQL

IS_WITHDRAWAL = f"(kind = 'retraction' AND sets_trash AND understood AND +author = {OWNER_SQL})"
"""SQL condition on a record: it is a withdrawal, a retraction that only other people obey by deleting."""
IS_RESTORATION = (
    "{0}.kind = 'place' AND {0}.sets_trash AND NOT {0}.is_deletion"
    " AND {0}.audience IS NOT 'private' AND NOT instr(ifnull({0}.audience, ''), '/')"
)
"""SQL condition on a record, to format with its alias: it may give a hidden item back to its readers."""
_FROM_OWN_TRASH = (
    f"FROM item_state WHERE circle IS NULL AND trashed NOT NULL AND trash AND +owner = {OWNER_SQL}"
)
_MAX_LINKING_NOTES = 100


def withdrawal_of(db: sqlite3.Connection, item: Cid) -> Record | None:
    """Find the retraction with which the user has taken an item from its readers into her trash."""
    query = f"SELECT block FROM record WHERE item = ? AND {IS_WITHDRAWAL} ORDER BY +time DESC, +id DESC"
    row = db.execute(query, (item,)).fetchone()
    return None if row is None else decode_stored(row[0])


def trash_holding(db: sqlite3.Connection, item: Cid) -> Trash:
    """Return `ItemState.trash.kind` without decoding the state."""
    row = db.execute("SELECT trash FROM item_state WHERE item = ?", (item,)).fetchone()
    return Trash(row[0] if row else Trash.TEAM)


def hiding_record_of(db: sqlite3.Connection, item: Cid, author: AuthorId) -> Cid | None:
    """Find the `place` record by which an author hides an item, unless a later one of hers restores it.

    This needs none of the item's versions.
    """
    row = db.execute(
        "SELECT id, is_deletion FROM record WHERE item = ? AND kind = 'place' AND sets_trash"
        " AND +author = ? AND understood ORDER BY +time DESC, +id DESC",
        (item, author),
    ).fetchone()
    return Cid(row[0]) if row and row[1] else None


def own_trash(db: sqlite3.Connection) -> list[ItemState]:
    """List the items in the user's own trash, without the attachments that go with them."""
    rows = db.execute(f"SELECT item {_FROM_OWN_TRASH} AND NOT along").fetchall()
    return [state_of(db, item) for (item,) in rows]


def notes_with_trashed_files(db: sqlite3.Connection) -> list[Cid]:
    """List the user's current notes that show a file which went into her trash along with a note."""
    return [
        note.record.item_id
        for file, owner in db.execute(f"SELECT item, owner {_FROM_OWN_TRASH} AND along").fetchall()
        for note in backlinks(db, file, limit=_MAX_LINKING_NOTES)
        if note.head and note.record.is_item and note.record.author == owner
    ]


def last_restoration_sql(item: str) -> str:
    """Return SQL for the serial of the record that last restored an item for its readers, or else 0."""
    return (
        f"(SELECT ifnull(max(restoration.rowid), 0) FROM record AS restoration"
        f" WHERE restoration.item = {item} AND {IS_RESTORATION.format('restoration')})"
    )


def items_before_trash(db: sqlite3.Connection, item: Cid) -> list[Cid]:
    """List the items that hold the versions and comments from before an item got its id, newest first."""
    states = (state_of(db, old) for old in earlier_items(db, item) if not is_hidden_trash(db, old))
    shown = (old for old in states if old.owner is not None and not old.ended)
    return [old.item for old in sorted(shown, key=lambda old: -old.created_at)]
