"""List of the recent changes in a person's or a circle's items, such as edits and imports.

The list has one entry per item. A batch (one action on many items, such as an import) gets a single entry.
"""

# ruff: noqa: S608
import posixpath
import sqlite3
from collections.abc import Collection, Sequence
from functools import partial
from typing import NamedTuple

from pkn_protocol.amounts import pages_and_files
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.pages.history import has_same_content
from pkn_protocol.pages.state import ItemState
from pkn_protocol.reconciliation.sums import REFUSED_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.places import read_placement
from pknd.items.contents.document_excerpts import local_excerpt
from pknd.items.reading.trash import trashed_folder_of
from pknd.items.remarks.answer_notes import shown_speaker_of
from pknd.items.versions.history import identify_person
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.folders.trees import exclude_circles_clause
from pknd.storage.store.records.items.hidden_trash import is_hidden_trash
from pknd.storage.store.records.items.places import IS_IMPORTED, is_blank_front_page
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import (
    ITEM_KIND_LIST,
    ItemFilter,
    decode_stored,
    filter_clauses,
    get_by_rowid,
    get_record,
)
from pknd.storage.store.records.visibility import not_blocked_sql, not_hidden_by_block_sql

_MAX_COMPARED_BYTES = 256 * 1024
"""A longer text whose file was renamed counts as edited, since a list must not read much."""
ADDED = "added"
EDITED = "edited"
MOVED = "moved"
TRASHED = "trashed"
RESTORED = "restored"
IMPORTED = "imported"
_MAX_RECORDS_PER_ITEM = 20
"""Maximum number of an item's latest records that are read to find its editors."""
_BATCH_EDGE = (
    "(SELECT {function}({column}) FROM item_state INDEXED BY {index} WHERE circle IS nullif(total.circle, '')"
    " AND batch = total.batch AND attached = 0 AND {in_collection})"
)
"""SQL for the least or greatest value of a column among the items of the batch `total`."""


class Change(NamedTuple):
    """The last change of one item, or one batch: an action on many items, such as an import."""

    id: str
    title: str
    """The item's title. For a batch, the title of the trashed folder, or "" if none was trashed."""
    audience: str
    folder: str
    action: str
    """What happened: `ADDED`, `EDITED` or one of the other constants of this module."""
    people: tuple[Contributor, ...]
    time: int
    is_moved: bool
    excerpt: str
    batch_size: int = 0
    """The number of items in the batch, or 0 if the change concerns a single item."""
    amount_text: str = ""
    """A phrase for display that says how many pages and files the batch has."""
    blank_front_pages: int = 0
    """The number of changed items that are empty front pages.

    Such an item exists only to create its folder, so it counts as a folder rather than as a page.
    """
    is_question: bool = False
    speaker: str | None = None
    """The name of the original writer, if the new item's author only forwarded that person's words."""


class Changes(NamedTuple):
    """One page of the list of recent changes."""

    entries: list[Change]
    has_more: bool


def list_recent_changes(
    db: sqlite3.Connection,
    files: BlockFiles,
    view: PeopleView,
    collection: Collection[str] | AuthorId,
    *,
    now: int,
    since: int | None,
    skip: int,
    limit: int,
) -> Changes:
    """List the last change of each item in a collection, newest first.

    `collection` is either a list of circle ids, or the id of the person who owns the items.

    If the time `since` is given, list only other people's changes that arrived on this machine after `since`.
    It does not matter how long ago those changes were made.

    A change that is dated more than a day in the future is sorted as the oldest.
    """
    values: list[object]
    if isinstance(collection, bytes):
        excluded_circles = view.circles if collection == view.me else ()
        in_collection = f"owner = ? AND folder NOT NULL{exclude_circles_clause(excluded_circles)}"
        values = [collection, *excluded_circles]
        index = "state_changed_by_owner" if since is None else "state_owner"
    else:
        in_collection = f"circle NOT NULL AND circle IN ({', '.join('?' * len(collection))})"
        values = [*collection]
        index = "state_changed_in_circle" if since is None else "state_received"
    # No author's key is empty, so without `since` the user's own changes count too.
    newly_received_values = [-1, b""] if since is None else [since, view.me]
    is_visible, visible_values = filter_clauses(ItemFilter(now=now))
    if since is not None:
        is_visible += f" AND {not_blocked_sql()}"
    # An edit stays news, even if its folder has been in the trash since.
    is_single_item = f"live AND NOT attached AND {'batch IS NULL' if since is None else f'NOT {IS_IMPORTED}'}"
    columns = "record.item, time, record.rowid AS row"
    is_news = f"received > ? AND author <> ? AND {not_blocked_sql()}"
    max_time = now + REFUSED_AHEAD_MS
    texts_query = " UNION ALL ".join(
        f"SELECT *, 1 AS pages, NULL AS first, NULL AS last FROM (SELECT {columns} FROM item_state"
        f" INDEXED BY {index} CROSS JOIN record ON record.rowid = item_state.record"
        f" WHERE {is_single_item} AND {in_collection} AND head_received > ?"
        f" AND (author <> ? OR state NOT NULL) AND {is_visible} AND {time_range}"
        " ORDER BY head_time DESC, item_state.record DESC LIMIT ?)"
        for time_range in ("head_time <= ?", "head_time > ?")
    )
    texts_values = (*values, *newly_received_values, *visible_values, max_time, skip + limit + 1)
    rows = db.execute(
        f"SELECT item, max(row), pages, first, last FROM ({texts_query}"
        f" UNION ALL SELECT {columns}, 1, NULL, NULL FROM record CROSS JOIN item_state USING (item)"
        f" WHERE kind = '{PLACE}' AND understood AND NOT attached AND batch IS NULL"
        f" AND {in_collection} AND {is_news}"
        f" UNION ALL SELECT {columns}, pages, first, last FROM ({_batches_query(in_collection)})"
        f" CROSS JOIN record ON record.rowid = latest WHERE {is_news} AND (kind = '{PLACE}' OR {is_visible}))"
        " GROUP BY item, pages ORDER BY max(iif(time > ?, 0, time)) DESC, max(time) DESC, max(row) DESC"
        " LIMIT ? OFFSET ?",
        (
            *texts_values,
            *texts_values,
            *values,
            *newly_received_values,
            *values * 4,
            *newly_received_values,
            *visible_values,
            max_time,
            limit + 1,
            skip,
        ),
    ).fetchall()
    changes = (
        _last_change(db, files, view, state_of(db, item), since, max_time)
        if count == 1
        else _describe_batch(db, view, row, count, posixpath.commonpath([first or TOP, last or TOP]))
        for item, row, count, first, last in rows[:limit]
        if not is_hidden_trash(db, item)
    )
    sorted_changes = sorted(filter(None, changes), key=lambda change: (change.time > max_time, -change.time))
    return Changes(sorted_changes, len(rows) > limit)


def _batches_query(in_collection: str) -> str:
    """Return the query for the batches in a collection. It has the condition `in_collection` four times."""
    edge = partial(_BATCH_EDGE.format, in_collection=in_collection)
    return (
        f"SELECT {edge(function='max', column='batch_record', index='state_batch')} AS latest, pages,"
        f" {edge(function='min', column='folder', index='state_batch_folder')} AS first,"
        f" {edge(function='max', column='folder', index='state_batch_folder')} AS last"
        " FROM (SELECT circle, batch, sum(items) AS pages"
        " FROM (SELECT *, nullif(has_folder, 0) AS folder FROM item_total) AS item_state"
        f" WHERE batch <> x'' AND NOT attached AND {in_collection} GROUP BY circle, batch) AS total"
    )


def _describe_batch(
    db: sqlite3.Connection, view: PeopleView, row: int, count: int, folder: str
) -> Change | None:
    """Describe a batch (one action on many items) as one change.

    `row` is the database row of the batch's record that arrived last.
    """
    if (stored := get_by_rowid(db, row)) is None:
        return None
    record = stored.record
    state = state_of(db, stored.record.item_id)
    if record.is_item:
        action = IMPORTED
    elif state.is_trashed:
        action = TRASHED
    else:
        action = RESTORED
    blank_front_page_count, file_count, listed_file_count = db.execute(
        "SELECT sum(items * is_blank), sum(items * is_file), sum(items * (is_file AND NOT attached))"
        " FROM item_total WHERE circle = ? AND batch = (SELECT batch FROM item_state WHERE item = ?)",
        (state.circle or "", state.item),
    ).fetchone()
    return Change(
        cid_text(state.item),
        trashed_folder_of(db, state).label if state.is_trashed else "",
        audience_label(view, state.audience or PUBLIC),
        folder,
        action,
        (Contributor(*identify_person(view, record.author), own=record.author == view.me),),
        record.time,
        is_moved=False,
        excerpt="",
        batch_size=count,
        blank_front_pages=blank_front_page_count,
        amount_text=pages_and_files(count - blank_front_page_count - listed_file_count, file_count),
    )


def _last_change(
    db: sqlite3.Connection,
    files: BlockFiles,
    view: PeopleView,
    state: ItemState,
    since: int | None,
    max_time: int,
) -> Change | None:
    if not state.heads or state.ended:
        return None
    if since is not None:
        new_records = [
            record
            for record in _latest_records(db, state.item, max_time, "received > ?", since)
            if record.author != view.me
        ]
        return _summarise_records(
            db,
            files,
            view,
            state,
            new_records,
            _latest_records(db, state.item, max_time, "received <= ?", since, limit=1),
        )
    records = _latest_records(db, state.item, max_time, "received > ?", -1)
    # A new position within the folder is no change, so the record before it may be the last one.
    changes = (
        _summarise_records(db, files, view, state, [record], records[index + 1 : index + 2])
        for index, record in enumerate(records)
    )
    return next(filter(None, changes), None)


def _latest_records(
    db: sqlite3.Connection,
    item: Cid,
    max_time: int,
    condition: str,
    value: int,
    limit: int = _MAX_RECORDS_PER_ITEM,
) -> list[Record]:
    rows = db.execute(
        "SELECT block FROM record WHERE rowid IN (SELECT rowid FROM record WHERE item = ?"
        f" AND +kind IN ({ITEM_KIND_LIST}, '{PLACE}') AND understood AND {condition}"
        f" AND {not_hidden_by_block_sql()}"
        " ORDER BY time > ?, time DESC, id DESC LIMIT ?) ORDER BY time > ?, time DESC, id DESC",
        (item, value, max_time, limit, max_time),
    )
    return [decode_stored(block) for (block,) in rows]


def _summarise_records(
    db: sqlite3.Connection,
    files: BlockFiles,
    view: PeopleView,
    state: ItemState,
    new_records: Sequence[Record],
    old_records: Sequence[Record],
) -> Change | None:
    """Summarise an item's new records as one change, such as "edited". Return None if nothing changed.

    `old_records` has the item's last record before `new_records`, if there is one. That record shows which
    folder the item was in before.
    """
    folder = state.path or TOP
    old_folder = next(filter(None, map(_folder_in_record, old_records)), folder)
    moves = [record for record in new_records if old_folder != folder and _folder_in_record(record) == folder]
    edits = [record for record in new_records if _is_edit(db, files, record)]
    trash_records = [record for record in new_records if record.id == state.trash.id]
    if state.is_trashed:
        action = TRASHED
        action_records = trash_records
    elif any(record.id == state.item for record in new_records):
        action = ADDED
        action_records = [record for record in new_records if record.id == state.item]
    elif edits:
        # A daemon merges two edits by itself, under its user's name.
        action = EDITED
        action_records = [record for record in edits if len(record.replaces) < 2] or edits
    elif trash_records and not state.trash.heads:
        action = RESTORED
        action_records = trash_records
    else:
        action = MOVED
        action_records = moves
    if not action_records:
        return None
    main_version = get_record(db, state.main_head) if action == ADDED and state.main_head else None
    people = dict.fromkeys(record.author for record in action_records)
    return Change(
        cid_text(state.item),
        state.text_merge.title,
        audience_label(view, state.audience or PUBLIC),
        folder,
        action,
        tuple(Contributor(*identify_person(view, author), own=author == view.me) for author in people),
        action_records[0].time,
        bool(moves),
        local_excerpt(db, main_version) if main_version else "",
        blank_front_pages=int(is_blank_front_page(db, state.item)),
        is_question=state.kind == "question",
        speaker=shown_speaker_of(db, view, main_version.record) if main_version else None,
    )


def _folder_in_record(record: Record) -> str | None:
    return record.body.path or TOP if isinstance(record.body, Item) else read_placement(record).path


def _is_edit(db: sqlite3.Connection, files: BlockFiles, record: Record) -> bool:
    """Tell whether a record is an edit of an item.

    Older releases wrote a new version to move an item to another folder. Such a version is not an edit, and
    neither is a change of tags or of its file's name.
    """
    if not isinstance(new := record.body, Item):
        return False
    previous_version = get_record(db, record.replaces[0]) if record.replaces else None
    old = previous_version and previous_version.record.body
    if not isinstance(old, Item) or (old.path, old.tags, old.name) == (new.path, new.tags, new.name):
        return True
    if previous_version is None or previous_version.record.kind != record.kind:
        return True
    if old.name == new.name or old.title != new.title:
        return not has_same_content(old, new)
    # A renamed file is encrypted anew, so only its text tells.
    old_text, new_text = (
        read_text(db, files, version, max_bytes=_MAX_COMPARED_BYTES)
        for version in (previous_version.record, record)
    )
    is_whole = new.payload is not None and new.payload.size < _MAX_COMPARED_BYTES
    return not (has_same_content(old, new) or (is_whole and old_text is not None and old_text == new_text))
