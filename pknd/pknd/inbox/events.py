"""News events about an item, such as that it was trashed, restored or erased.

A further event is that the user's own text in an erased or moved item was saved as a copy.
"""

import sqlite3
from collections.abc import Sequence
from typing import NamedTuple

from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.control.news import (
    ERASED,
    ERASURE_LATE,
    KEPT,
    KEPT_AFTER_MOVE,
    KEPT_AFTER_WITHDRAWAL,
    LATE,
    MISSED_TRASH,
    MOVED,
    MOVED_AWAY,
    OWN_LATE,
    OWN_REVIVED,
    PARTLY_ERASED,
    RESTORED,
    REVIVED,
    TRASHED,
)
from pkn_protocol.pages.history import authors_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import Drop
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import ENDED_MOVED, ITEM_KINDS, Record
from pkn_protocol.records.places import KIND as PLACE
from pknd.items.reading.trash_days import missed_edits
from pknd.items.versions.item_text import load_full_history, load_versions
from pknd.storage.store.news.arrivals import QueuedArrival
from pknd.storage.store.records.deleting.drops import drops_of
from pknd.storage.store.records.deleting.rescued_copies import rescued_copy_of
from pknd.storage.store.records.items.audience_changes import replacement_or_trashed
from pknd.storage.store.records.items.hidden_trash import is_hidden_trash
from pknd.storage.store.records.items.late_versions import is_concealed, is_late
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import version_number
from pknd.storage.store.records.lookup import get_by_rowid
from pknd.storage.store.records.private_items import is_item_visible


class NewsEvent(NamedTuple):
    """An event that happened to an item, such as "trashed", and the person who caused it."""

    name: str
    actor: AuthorId


def detect_event(db: sqlite3.Connection, arrival: QueuedArrival, me: AuthorId) -> NewsEvent | None:
    """Return what a newly stored record did to its item, such as "trashed" or "erased". None if no event.

    An erasure reaches this function only if it erased other people's work.
    """
    if arrival.kind == DROP:
        return NewsEvent(ERASED, arrival.author)
    if arrival.kind != PLACE and arrival.kind not in ITEM_KINDS:
        return None
    if not arrival.is_later_version:
        copy = rescued_copy_of(db, arrival.item) if arrival.author == me else None
        if copy is None:
            return None
        if copy.was_withdrawn:
            return NewsEvent(KEPT_AFTER_WITHDRAWAL, me)
        return NewsEvent(KEPT_AFTER_MOVE if copy.has_moved else KEPT, copy.eraser)
    if arrival.is_merge_version or (stored := get_by_rowid(db, arrival.rowid)) is None:
        return None
    record = stored.record
    state = state_of(db, arrival.item)
    if record.is_item and _edits_erased_text(db, record, me):
        return NewsEvent(LATE, record.author)
    if not record.is_item and record.id != state.trash.id:
        return None
    if state.is_hidden_from_readers:
        own_edits = [edit for edit in missed_edits(db, state) if edit.author == me]
        is_news = bool(own_edits) and (not record.is_item or record in own_edits)
        return NewsEvent(MISSED_TRASH, state.trash.author or record.author) if is_news else None
    if state.trash.heads and not state.is_trashed and (revival := _detect_revival(db, record, state, me)):
        return revival
    if record.is_item or record.author == me or is_hidden_trash(db, state.item):
        return None
    if state.circle is None and not state.trash.heads:
        return None  # Its readers were not told that it had gone.
    return NewsEvent(TRASHED if state.trash.heads else RESTORED, record.author)


def detect_late_version(db: sqlite3.Connection, arrival: QueuedArrival, me: AuthorId) -> NewsEvent | None:
    """Return the news event for a late version, or None.

    A late version is an edit that was made without knowing that words of the item had been erased. Only that
    version's writers and the circle's admins get the event. There is no event if the version's author has
    written a later version.
    """
    stored = get_by_rowid(db, arrival.rowid) if arrival.kind in ITEM_KINDS else None
    if stored is None or not is_late(db, stored) or is_concealed(db, stored):
        return None
    version = stored.record
    state = state_of(db, arrival.item)
    erasures = [drop for drop in drops_of(db, arrival.item, by_admins=True) if drop.cleaned]
    if any(drop.about == version.id and drop.record.author == version.author for drop in erasures):
        return NewsEvent(ERASURE_LATE, version.author)
    later_versions = (
        stored.record
        for stored in load_versions(
            db, state.late_versions[: state.late_versions.index(version.id)][-REPLACES:]
        )
    )
    if any(
        successor.author == version.author and version.id in successor.replaces
        for successor in later_versions
    ):
        return None
    if me not in authors_of(version):
        return NewsEvent(LATE, version.author)
    # The drops may still be on their way.
    erasers = [drop.record for drop in erasures] or [head.record for head in load_versions(db, state.heads)]
    return NewsEvent(OWN_LATE, erasers[-1].author)


def correct_event(
    db: sqlite3.Connection, event: str, state: ItemState, private_items: PrivateItems = PrivateItems.ALL
) -> tuple[str, Cid]:
    """Update a stored news event to fit the item's current state. Return the event's name and an item id.

    For example, a move to another audience erases an item, and creates a copy with a new id. Once that copy
    has arrived, "erased" becomes "moved", and the copy's id is returned.
    """
    new_item = replacement_or_trashed(db, state.item) if event in (ERASED, TRASHED) else None
    if new_item is not None and is_item_visible(db, new_item, private_items):
        return MOVED, new_item
    if event == ERASED and state.ended == ENDED_MOVED:
        return MOVED_AWAY, state.item
    return PARTLY_ERASED if event == ERASED and not state.ended else event, state.item


def _edits_erased_text(db: sqlite3.Connection, version: Record, me: AuthorId) -> bool:
    """Tell whether a version is an edit of text that the user erased, and so may bring that text back.

    An edit does not count if it also builds on the version that survived the erasure.
    """
    own_version_drops = [drop for drop in drops_of(db, version.item_id) if drop.record.author == me]
    if not own_version_drops:
        return False
    history = load_full_history(db, version.item_id)
    ancestor_ids = history.upto([version.id])

    def is_missed(drop: Drop) -> bool:
        if drop.about is None or drop.about in ancestor_ids or ancestor_ids.isdisjoint(drop.record.replaces):
            return False
        return version.id not in history.upto([drop.about])

    return any(map(is_missed, own_version_drops))


def _detect_revival(
    db: sqlite3.Connection, record: Record, state: ItemState, me: AuthorId
) -> NewsEvent | None:
    """Return a news event if an edit has brought an item back from the trash, or else None.

    The user gets the event only if they put the item in the trash, or made the edit.

    The records involved arrive in any order. Only the last record to arrive gives the event, so the event is
    reported once.
    """
    trash_state = state.trash
    if record.is_item and _follows_later_edit(db, record, trash_state.heads):
        return None
    history = load_full_history(db, state.item)
    if trash_state.author is None or not set(trash_state.heads) <= history.versions.keys() | history.dropped:
        return None
    trashed = history.upto(trash_state.heads)
    later_versions = [
        history.versions[cid] for cid in history.upto(state.heads) - trashed if cid in history.versions
    ]
    first_edits = [version for version in later_versions if trashed.issuperset(version.replaces)]
    if record.id != trash_state.id and record.id not in trash_state.heads and record not in first_edits:
        return None
    editors = [edit.author for edit in first_edits if edit.author != trash_state.author]
    if editors and trash_state.author == me:
        return NewsEvent(
            REVIVED, record.author if record in first_edits and record.author != me else min(editors)
        )
    if me in editors:
        return NewsEvent(OWN_REVIVED, trash_state.author)
    return None


def _follows_later_edit(db: sqlite3.Connection, version: Record, trashed: Sequence[Cid]) -> bool:
    """Tell whether `version` is based on a version newer than those that were put in the trash (`trashed`).

    This recognises most edits of a page that came back from the trash, without loading its history.
    """
    heads = load_versions(db, trashed)
    last_number = max((version_number(db, head.record) for head in heads), default=0)
    parents = load_versions(db, version.replaces[:1])
    return len(heads) == len(trashed) and any(
        version_number(db, parent.record) > last_number for parent in parents
    )
