"""How long the user's own trash keeps an item."""

import sqlite3
from collections.abc import Iterable

from pkn_protocol.control.work import TRASH_DAYS
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.places import hides_item
from pknd.items.versions.item_text import load_full_history
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.deleting.seen_versions import last_remark_time
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.settings import TRASHED_SINCE

_TRASH_MS = TRASH_DAYS * 24 * 3_600_000


def is_spared(db: sqlite3.Connection, state: ItemState) -> bool:
    """Tell whether an item stays in the user's own trash until she restores or erases it.

    She has not asked to lose an item whose file is gone, or words that her deletion did not know.
    """
    if state.waits_for_file or any(edit.author == state.owner for edit in missed_edits(db, state)):
        return True
    # A withdrawal that no `place` record precedes has rescued such comments.
    trashing = get_record(db, Cid(state.trash.id))
    if trashing is None or not hides_item(trashing.record):
        return False
    return last_remark_time(db, state.item, trashing.record.author) > state.trash.time


def missed_edits(db: sqlite3.Connection, state: ItemState) -> list[Record]:
    """List the versions of a hidden item that its owner did not know when she put it into the trash."""
    seen_heads = set(state.trash.heads)
    if not state.is_hidden_from_readers or seen_heads.issuperset(state.heads):
        return []
    history = load_full_history(db, state.item)
    unseen = (history.upto(state.heads) - history.upto(seen_heads)) & history.versions.keys()
    # A reader may lack the owner's last versions, which can follow any earlier one.
    since = 0 if seen_heads <= history.versions.keys() | history.dropped else state.trash.time
    return [history.versions[cid] for cid in sorted(unseen) if history.versions[cid].time > since]


def expiry_of(db: sqlite3.Connection, state: ItemState) -> int | None:
    """Return the earliest time at which an item is erased from the user's own trash, or None for never."""
    if not state.is_in_own_trash or is_spared(db, state):
        return None
    return end_of_days(db, state) or state.trash.time + _TRASH_MS


def start_days(db: sqlite3.Connection, states: Iterable[ItemState], now: int) -> None:
    """Count the days of just these items. The date of a deletion may come from a clock that was behind."""
    keys = {_key_of(db, state) for state in states}
    counted_keys = TRASHED_SINCE.members(db).keys()
    for key in counted_keys - keys:
        TRASHED_SINCE.of(key).remove(db)
    for key in keys - counted_keys:
        TRASHED_SINCE.of(key).put(db, now)


def end_of_days(db: sqlite3.Connection, state: ItemState) -> int | None:
    """Return the time at which an item's days are over, or None if they are not counted yet."""
    since = TRASHED_SINCE.of(_key_of(db, state)).get(db)
    return None if since is None else since + _TRASH_MS


def _key_of(db: sqlite3.Connection, state: ItemState) -> str:
    """Name an item's stay in the trash. It begins anew in a backup, which may be restored for its sake."""
    rollback = last_rollback(db)
    return f"{state.trash.id.hex()}:{rollback.time if rollback else 0}"
