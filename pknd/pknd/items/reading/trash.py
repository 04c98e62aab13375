"""The list of the items in the trash."""

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.control.summaries import Contributor, ItemList
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState, Trash
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.paths import TOP, trail
from pkn_protocol.records.places import read_placement
from pkn_protocol.search.query import Query
from pkn_protocol.text.sketch import decode_sketch
from pknd.items.reading.summaries import SourceDevices, summary_of
from pknd.items.reading.trash_days import expiry_of
from pknd.items.versions.history import identify_person
from pknd.social.trust.audiences import find_circle, match_left_circles
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.folders.folder_settings import OWN_TREE, folder_setting_of
from pknd.storage.store.records.folders.trees import AFTER_FRONT_PAGES, Folder
from pknd.storage.store.records.items.hidden_trash import no_earlier_trash_sql
from pknd.storage.store.records.items.places import FRONT_PAGE_NAMES, folder_key
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import COLUMNS, ItemFilter, chosen_clause, get_record, stored_from_row

_MAX_SEARCHED_ITEMS = 2000
"""Limit on the trashed items that a search looks at, since they have no index."""
_HAS_COPY = (
    f"(trash = {Trash.WITHDRAWN:d} AND EXISTS (SELECT 1 FROM record AS notice"  # noqa: S608
    " WHERE notice.item = item_state.item AND notice.is_notice AND +notice.audience = 'private'))"
)
"""SQL condition: an item has come back as a copy. A late edit may have given the old one a head again."""


def who_trashed(state: ItemState, view: PeopleView) -> Contributor | None:
    """Return the person who moved an item to the trash, or None if the item is not in the trash."""
    person = state.trash.author if state.is_trashed else None
    return None if person is None else Contributor(*identify_person(view, person), own=person == view.me)


def trash_condition(
    db: sqlite3.Connection, view: PeopleView, circles: Sequence[str]
) -> tuple[str, list[object]]:
    """Build an SQL condition on the table `item_state` that selects some circles' trashed items.

    Return the condition and its parameter values. If `circles` is empty, the condition selects the trashed
    items of all circles, also of those that the user is no longer in, and the user's own trashed items.
    """
    is_shown = f"trashed IS NOT NULL AND NOT along AND NOT {_HAS_COPY} AND {no_earlier_trash_sql(db)}"
    if circles:
        return f"{is_shown} AND circle IN ({', '.join('?' * len(circles))})", [*circles]
    return f"{is_shown} AND (circle IS NOT NULL OR owner = ?)", [view.me]


def select_trashed(
    db: sqlite3.Connection, view: PeopleView, item_filter: ItemFilter, *, only_own: bool = False
) -> list[Cid]:
    """List the items of the trash that pass a filter, in the order in which they went there."""
    condition, values = trash_condition(db, view, ())
    chosen, chosen_values = chosen_clause(item_filter)
    rows = db.execute(
        "SELECT item FROM item_state WHERE"  # noqa: S608
        f" {condition} AND (circle IS NULL OR NOT ?) AND record IN (SELECT rowid FROM record"
        f" WHERE rowid = item_state.record AND {chosen}) ORDER BY trashed, record",
        (*values, only_own, *chosen_values),
    )
    return [item for (item,) in rows]


def count_trashed_matches(
    db: sqlite3.Connection, view: PeopleView, query: Query, item_filter: ItemFilter
) -> int:
    """Count the latest items of the user's own trash whose summaries have all the words of a query."""
    terms = query.content_terms or query.terms
    items = select_trashed(db, view, item_filter, only_own=True)[-_MAX_SEARCHED_ITEMS:] if terms else ()
    versions = filter(None, (current_version(db, item) for item in items))
    sketches = (decode_sketch(sketch) for version in versions if (sketch := body_of(version.record).sketch))
    return sum(all(not term.stems.isdisjoint(sketch.classes) for term in terms) for sketch in sketches)


def find_trash(view: PeopleView, name: str | None) -> list[str]:
    """Return the ids of the circles whose trash the user names. A former member keeps their copies of it.

    Several deleted teams may have one label.
    """
    if name is None:
        return []
    return [circle.id for circle in match_left_circles(view, name) or [find_circle(view, name)]]


def trashed_folder_of(db: sqlite3.Connection, state: ItemState) -> Folder:
    """Return the path and title of the folder that an item was trashed with.

    A folder without a title of its own gets the title of its front page, which is looked up in the trash.
    """
    trash_record = get_record(db, Cid(state.trash.id))
    ancestors = trail(state.path or TOP)
    depth = (read_placement(trash_record.record).below if trash_record else 0) or 0
    path = ancestors[max(len(ancestors) - 1 - depth, 0)]
    front_page_titles = db.execute(
        "SELECT title FROM item_state WHERE circle IS ? AND folder = ? AND position < ?"
        " AND batch = (SELECT batch FROM item_state WHERE item = ?) ORDER BY position",
        (state.circle, folder_key(path), AFTER_FRONT_PAGES, state.item),
    )
    title = next((title for (title,) in front_page_titles if title.casefold() not in FRONT_PAGE_NAMES), "")
    return Folder(path, folder_setting_of(db, state.circle or OWN_TREE, path).title or title)


def list_trash(
    db: sqlite3.Connection,
    circles: Sequence[str],
    view: PeopleView,
    holders: SourceDevices,
    *,
    limit: int,
    before: tuple[int, int] | None,
    with_folders: bool,
) -> ItemList:
    """List the trashed items, the latest first. `before` is the previous page's cursor."""
    condition, values = trash_condition(db, view, circles)
    rows = db.execute(
        f"SELECT {COLUMNS} FROM item_state CROSS JOIN record ON record.rowid = item_state.record"  # noqa: S608
        f" WHERE {condition} AND (? OR batch IS NULL)"
        " AND (trashed, record.rowid) < (?, ?) ORDER BY trashed DESC, record.rowid DESC LIMIT ?",
        (*values, with_folders, *(before or (2**62, 0)), limit + 1),
    ).fetchall()
    items = []
    cursor = None
    for stored in map(stored_from_row, rows[:limit]):
        state = state_of(db, stored.record.item_id)
        summary = summary_of(db, stored, view, holders)
        summary = replace(summary, erased_after=expiry_of(db, state), waits_for_file=state.waits_for_file)
        items.append(replace(summary, trashed=state.trash.time, trashed_by=who_trashed(state, view)))
        cursor = f"{state.trash.time}.{stored.rowid}"
    return ItemList(tuple(items), cursor if rows[limit:] else None)
