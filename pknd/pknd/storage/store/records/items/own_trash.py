"""Lookup of the user's own trash outside teams (SPEC, Pages, The own trash)."""

# ruff: noqa: S608 (the SQL is put together from constants)
import sqlite3

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.places import read_placement
from pknd.storage.store.records.items.audience_changes import earlier_items
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import backlinks, decode_stored, get_record
from pknd.storage.store.settings import OWNER_SQL

IS_WITHDRAWAL = f"(kind = 'retraction' AND sets_trash AND understood AND +author = {OWNER_SQL})"
"""SQL condition on a record: it is a withdrawal, a retraction that only other people obey by deleting."""
_MAX_LINKING_NOTES = 100


def withdrawal_of(db: sqlite3.Connection, item: Cid) -> Record | None:
    """Find the retraction with which the user has taken an item from its readers into her trash."""
    query = f"SELECT block FROM record WHERE item = ? AND {IS_WITHDRAWAL} ORDER BY +time DESC, +id DESC"
    row = db.execute(query, (item,)).fetchone()
    return None if row is None else decode_stored(row[0])


def is_of_withdrawn_item(db: sqlite3.Connection, record: Record) -> bool:
    """Tell whether a record is for readers who have lost its item, and so must reach none of them."""
    is_for_readers = record.audience != "private" and record.kind != "retraction"
    return record.item is not None and is_for_readers and withdrawal_of(db, record.item) is not None


def waits_for_file(db: sqlite3.Connection, state: ItemState) -> bool:
    """Tell whether an item is in a trash because its file is gone."""
    trashing = get_record(db, Cid(state.trash.id)) if state.is_trashed and not state.ended else None
    return trashing is not None and read_placement(trashing.record).is_fileless


def own_trash(db: sqlite3.Connection) -> list[ItemState]:
    """List the items that are waiting for their erasure, without the attachments that go with them."""
    query = "SELECT item FROM item_state WHERE circle IS NULL AND trashed NOT NULL AND NOT along"
    states = (state_of(db, item) for (item,) in db.execute(query).fetchall())
    return [state for state in states if state.is_in_own_trash and not waits_for_file(db, state)]


def notes_with_trashed_files(db: sqlite3.Connection) -> list[Cid]:
    """List the user's current notes that show a file which went into her trash along with a note."""
    query = "SELECT item, owner FROM item_state WHERE circle IS NULL AND trashed NOT NULL AND along"
    return [
        note.record.item_id
        for file, owner in db.execute(query).fetchall()
        for note in backlinks(db, file, limit=_MAX_LINKING_NOTES)
        if note.head and note.record.is_item and note.record.author == owner
    ]


def items_before_trash(db: sqlite3.Connection, item: Cid) -> list[Cid]:
    """List the items that hold a restored item's versions and comments from before its deletion."""
    states = (state_of(db, old) for old in earlier_items(db, item))
    withdrawn = sorted((old for old in states if old.is_withdrawn), key=lambda old: -old.created_at)
    return [old.item for old in withdrawn]
