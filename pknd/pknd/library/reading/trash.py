"""The list of the items in the trash."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection
from dataclasses import replace

from pkn_protocol.control.summaries import Contributor, ItemList
from pkn_protocol.pages.state import ItemState
from pknd.library.reading.summaries import Holders, summary_of
from pknd.library.versions.history import named
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import COLUMNS, held_of_row
from pknd.storage.store.records.states import state_of


def trasher(state: ItemState, view: PeopleView) -> Contributor | None:
    person = state.trash.author if state.is_trashed else None
    return None if person is None else Contributor(*named(view, person), own=person == view.me)


def list_trash(
    db: sqlite3.Connection,
    circles: Collection[str],
    view: PeopleView,
    holders: Holders,
    *,
    limit: int,
    before: tuple[int, int] | None,
) -> ItemList:
    """List the trashed items of `circles`, the latest first. `before` is the previous page's cursor."""
    rows = db.execute(
        f"SELECT {COLUMNS} FROM item_state CROSS JOIN record ON record.rowid = item_state.record"  # noqa: S608
        f" WHERE trashed IS NOT NULL AND circle IN ({','.join('?' * len(circles))})"
        " AND (trashed, record.rowid) < (?, ?) ORDER BY trashed DESC, record.rowid DESC LIMIT ?",
        (*circles, *(before or (2**62, 0)), limit + 1),
    ).fetchall()
    items, cursor = [], None
    for held in map(held_of_row, rows[:limit]):
        state = state_of(db, held.record.item_id)
        summary = summary_of(db, held, view, holders)
        items.append(replace(summary, trashed=state.trash.time, trashed_by=trasher(state, view)))
        cursor = f"{state.trash.time}.{held.rowid}"
    return ItemList(tuple(items), cursor if rows[limit:] else None)
