"""Lookup of the stored state of items (SPEC, Pages). The module `versions` keeps it up to date."""

import sqlite3
from dataclasses import replace

import cbor2

from pkn_protocol.pages.rules import initial_state
from pkn_protocol.pages.state import ItemState, Position, TextMerge, Trash, TrashSetting
from pkn_protocol.records.ids import AuthorId, Cid
from pknd.storage.store.records.lookup import (
    COLUMNS,
    ITEM_KIND_LIST,
    StoredRecord,
    decode_stored,
    stored_from_row,
)

STATE_KINDS = f"{ITEM_KIND_LIST}, 'drop', 'place'"
"""SQL for the kinds of records that make an item's state."""
_STATE_WITH_RECORD = "item_state CROSS JOIN record ON record.rowid = item_state.record"
STATE_OF_ITEM = f"{_STATE_WITH_RECORD} WHERE item_state.item = ?"
"""SQL for an item's row in `item_state`, joined to the record that represents the item."""
STATE_OF_FOUND_ITEMS = f"found CROSS JOIN {_STATE_WITH_RECORD} WHERE item_state.item = column1"
"""SQL like `STATE_OF_ITEM` for many items at once, for use with `select_from_values`."""


def state_of(db: sqlite3.Connection, item: Cid) -> ItemState:
    """Read an item's state. An unknown item has no owner and no heads."""
    row = db.execute(
        f"SELECT state, iif(state IS NULL, block, NULL) FROM {STATE_OF_ITEM}",  # noqa: S608
        (item,),
    ).fetchone()
    if row is None:
        return ItemState(item)
    return initial_state(decode_stored(row[1])) if row[0] is None else _decode_state(row[0])


def owner_of(db: sqlite3.Connection, item: Cid) -> AuthorId | None:
    row = db.execute("SELECT owner, state FROM item_state WHERE item = ?", (item,)).fetchone()
    if row is None:
        return None
    owner, encoded_state = row
    return owner if encoded_state is None else _decode_state(encoded_state).owner


def current_version(db: sqlite3.Connection, item: Cid) -> StoredRecord | None:
    """Return the current version that represents an item, even if the item is in the trash.

    If the item has no current version, return its newest version.
    """
    row = db.execute(f"SELECT {COLUMNS} FROM {STATE_OF_ITEM}", (item,)).fetchone()  # noqa: S608
    return stored if row is not None and (stored := stored_from_row(row)).record.is_item else None


def state_records_of(db: sqlite3.Connection, item: Cid) -> list[StoredRecord]:
    """Read the records that make an item's state. Those without effect have `understood` false."""
    query = f"SELECT {COLUMNS}, understood FROM record WHERE item = ? AND kind IN ({STATE_KINDS})"  # noqa: S608
    rows = ((stored_from_row(row[:-1]), row[-1]) for row in db.execute(query, (item,)))
    return [
        stored if has_effect else replace(stored, record=replace(stored.record, understood=False))
        for stored, has_effect in rows
    ]


def encode_state(state: ItemState) -> bytes:
    """Encode the column `state`. A change of `ItemState` needs a migration that refreshes all items."""
    return cbor2.dumps(state)


def _decode_state(data: bytes) -> ItemState:
    state = ItemState(*map(_lists_to_tuples, cbor2.loads(data)))  # type: ignore[arg-type]
    trash = TrashSetting(*state.trash)
    return state._replace(
        text_merge=TextMerge(*state.text_merge),
        head_position=Position(*state.head_position),
        placed_position=Position(*state.placed_position),
        trash=trash._replace(kind=Trash(trash.kind)),
    )


def _lists_to_tuples(value: object) -> object:
    return tuple(map(_lists_to_tuples, value)) if isinstance(value, list) else value
