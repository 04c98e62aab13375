"""Edit rights: whether a person edits an item directly, through its author, or by suggestion."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.items import BY_SUGGESTION, DIRECTLY, NOT_AT_ALL, THROUGH_AUTHOR
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.rosters import name_in
from pknd.formats.capture.captured import ItemKind
from pknd.library.references import current_version
from pknd.library.versions.successors import kind_after, may_continue
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lasting import lasting_fields
from pknd.storage.store.records.lookup import Held
from pknd.storage.store.records.removed_devices import removed_devices


def way_to_edit(db: sqlite3.Connection, held: Held, view: PeopleView) -> str:
    """Return how the user may edit an item: DIRECTLY, THROUGH_AUTHOR, BY_SUGGESTION or NOT_AT_ALL."""
    audience = held.record.audience or ""
    if name_in(audience) is not None and audience not in view.circles:
        return NOT_AT_ALL
    if may_continue(db, held, view.me):
        return DIRECTLY
    return BY_SUGGESTION if accepting_device(db, held) is None else THROUGH_AUTHOR


def accepting_device(db: sqlite3.Connection, held: Held) -> str | None:
    """Find the device that accepts friends' edits to a wiki page on behalf of the page's owner."""
    record = held.record
    if record.audience != TRUSTED or kind_after(db, held) is not ItemKind.PAGE:
        return None
    chosen = lasting_fields(db, record.item_id).editors
    removed = {device.hex() for author, device in removed_devices(db) if author == record.author}
    return None if chosen in removed else chosen


def becomes_page(db: sqlite3.Connection, item: Cid | None) -> bool:
    """Tell whether publishing to `item` would create a wiki page: the item is new, or not yet a page."""
    held = None if item is None else current_version(db, item)
    return held is None or kind_after(db, held) is not ItemKind.PAGE
