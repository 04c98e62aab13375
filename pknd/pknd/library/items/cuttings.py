"""Cuttings of an item, and the item that a cutting was made of."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.control.items import Cutting
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.model import Item
from pknd.library.authoring.references import current_version
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import Held, backlinks, get

_MOST_CUTTINGS = 50


def cuttings_of(db: sqlite3.Connection, held: Sequence[Held], view: PeopleView) -> tuple[Cutting, ...]:
    """The cuttings of an item by people within the horizon, newest first; `held`: its versions."""
    if not held:
        return ()
    item = held[0].record.item_id
    names = {item, *(cid for one in held for cid in (one.record.id, *one.record.replaces))}
    return tuple(
        _shape(other.record.item_id, other.record.body.title, other.record.author, view)
        for other in backlinks(db, item, most=_MOST_CUTTINGS)
        if isinstance(other.record.body, Item)
        and (other.record.body.derived_from in names or _is_first_link(other.record.body, item))
        and view.distance(other.record.author, other.record.audience) is not None
    )


def origin_of(db: sqlite3.Connection, item: Item, view: PeopleView) -> Cutting | None:
    """The item that a cutting was made of; None where it is no cutting, or its origin is not here."""
    if item.derived_from is None:
        return None
    # The version that was cut may be missing; then another one names the item.
    held = get(db, item.derived_from) or current_version(db, (*item.links, item.derived_from)[0])
    if held is None or not isinstance(held.record.body, Item):
        return None
    return _shape(held.record.item_id, held.record.body.title, held.record.author, view)


def _is_first_link(item: Item, origin: Cid) -> bool:
    return item.derived_from is not None and item.links[:1] == (origin,)


def _shape(item: Cid, title: str, author: AuthorId, view: PeopleView) -> Cutting:
    name, claimed = view.name(author)
    return Cutting(cid_text(item), title, did_key(author), name, claimed, own=author == view.me)
