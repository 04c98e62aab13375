"""The changes in a collection, one for each item or batch, such as an edit or an import."""

# ruff: noqa: S608
from __future__ import annotations

import posixpath
import sqlite3
from collections.abc import Collection, Sequence
from typing import NamedTuple

from pkn_protocol.amounts import pages_and_files
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.pages.state import ItemState
from pkn_protocol.reconciliation.sums import REFUSED_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.places import read_placement
from pknd.library.contents.document_excerpts import excerpt_here
from pknd.library.reading.trash import batch_folder
from pknd.library.remarks.answer_notes import speaker_of
from pknd.library.versions.history import named
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, Filter, decoded, filter_clauses, get, get_row
from pknd.storage.store.records.places import IS_BLANK_FRONT, IS_IMPORTED, is_blank_front
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.trees import outside_of

ADDED, EDITED, MOVED, TRASHED, RESTORED = "added", "edited", "moved", "trashed", "restored"
IMPORTED = "imported"
_MAX_RECORDS_PER_ITEM = 20
"""Maximum number of an item's latest records that are read to find its editors."""
_FEW = 200
"""So many items are sorted sooner than they are found among all records by time."""
_NOT_BLOCKED = "author NOT IN (SELECT author FROM person WHERE trust = 'blocked')"


class Change(NamedTuple):
    id: str
    title: str
    audience: str
    folder: str
    act: str
    people: tuple[Contributor, ...]
    time: int
    is_moved: bool
    excerpt: str
    batched: int = 0
    """The number of items, if it stands for a batch. `title` is then that of a trashed folder."""
    amount: str = ""
    """The pages and files of a batch, in words."""
    blank_fronts: int = 0
    """So many of its items stand for folders, and are no pages."""
    is_question: bool = False
    speaker: str | None = None
    """The person whose words a new item only carries."""


class Changes(NamedTuple):
    found: list[Change]
    has_more: bool


def changes_in(
    db: sqlite3.Connection,
    view: PeopleView,
    collection: Collection[str] | AuthorId,
    *,
    now: int,
    since: int | None,
    skip: int,
    limit: int,
) -> Changes:
    """List each item's last change, newest first. `collection` is the ids of some circles, or of one owner.

    If the time `since` is given, list only changes by other people that arrived on this machine after it.
    They count however long ago they were made. Changes from over a day ahead count as the oldest.
    """
    values: list[object]
    if isinstance(collection, bytes):
        without = view.circles if collection == view.me else ()
        inside, values = f"owner = ? AND folder NOT NULL{outside_of(without)}", [collection, *without]
    else:
        inside, values = f"circle IN ({', '.join('?' * len(collection))})", [*collection]
    # Nobody's key is empty, so without `since` the user's own changes count too.
    news = [-1, b""] if since is None else [since, view.me]
    shown, limits = filter_clauses(Filter(now=now))
    # An edit stays news, even if its folder has been in the trash since.
    apart = f"live AND NOT attached AND {'batch IS NULL' if since is None else f'NOT {IS_IMPORTED}'}"
    # A team's latest texts are near the end of the index by time, so that way is shorter than all its items.
    many = f"SELECT 1 FROM item_state WHERE {inside} AND {apart} LIMIT 1 OFFSET {_FEW}"
    is_by_time = since is None and not isinstance(collection, bytes) and db.execute(many, values).fetchone()
    by_time = "record INDEXED BY record_listed CROSS JOIN item_state"
    usual = by_time if is_by_time else "item_state CROSS JOIN record"
    columns = "record.item, time, record.rowid AS row"
    is_news = f"received > ? AND author <> ? AND {_NOT_BLOCKED}"
    latest = now + REFUSED_AHEAD_MS
    texts = " UNION ALL ".join(
        f"SELECT *, 1 AS pages, NULL AS first, NULL AS last FROM (SELECT {columns} FROM {tables}"
        f" ON record.rowid = item_state.record WHERE {apart} AND {inside} AND received > ?"
        f" AND (author <> ? OR state NOT NULL) AND {shown} AND {stretch}"
        " ORDER BY time DESC, row DESC LIMIT ?)"
        for tables, stretch in ((usual, "+time <= ?"), (by_time, "time > ?"))
    )
    of_texts = (*values, *news, *limits, latest, skip + limit + 1)
    rows = db.execute(
        f"SELECT item, max(row), pages, first, last FROM ({texts}"
        f" UNION ALL SELECT {columns}, 1, NULL, NULL FROM record CROSS JOIN item_state USING (item)"
        f" WHERE kind = '{PLACE}' AND understood AND NOT attached AND batch IS NULL"
        f" AND {inside} AND {is_news}"
        f" UNION ALL SELECT {columns}, pages, first, last FROM (SELECT max(batch_record) AS latest,"
        " count(*) AS pages, min(folder) AS first, max(folder) AS last FROM item_state"
        f" WHERE batch NOT NULL AND NOT attached AND {inside} GROUP BY circle, batch)"
        f" CROSS JOIN record ON record.rowid = latest WHERE {is_news} AND (kind = '{PLACE}' OR {shown}))"
        " GROUP BY item, pages ORDER BY max(iif(time > ?, 0, time)) DESC, max(time) DESC, max(row) DESC"
        " LIMIT ? OFFSET ?",
        (*of_texts, *of_texts, *values, *news, *values, *news, *limits, latest, limit + 1, skip),
    ).fetchall()
    found = (
        _change(db, view, state_of(db, item), since, latest)
        if count == 1
        else _batch(db, view, row, count, posixpath.commonpath([first or TOP, last or TOP]))
        for item, row, count, first, last in rows[:limit]
    )
    ordered = sorted(filter(None, found), key=lambda change: (change.time > latest, -change.time))
    return Changes(ordered, len(rows) > limit)


def _batch(db: sqlite3.Connection, view: PeopleView, row: int, count: int, folder: str) -> Change | None:
    """Describe a batch by the last of its records to arrive."""
    if (held := get_row(db, row)) is None:
        return None
    record, state = held.record, state_of(db, held.record.item_id)
    act = IMPORTED if record.is_item else TRASHED if state.is_trashed else RESTORED
    fronts, files, listed = db.execute(
        f"SELECT count(*) FILTER (WHERE {IS_BLANK_FRONT}), sum(kind = 'file'),"
        " sum(kind = 'file' AND NOT attached)"
        " FROM item_state CROSS JOIN record ON record.rowid = item_state.record"
        " WHERE circle IS ? AND batch = (SELECT batch FROM item_state WHERE item = ?)",
        (state.circle, state.item),
    ).fetchone()
    return Change(
        cid_text(state.item),
        batch_folder(db, state).label if state.is_trashed else "",
        audience_label(view, state.audience or PUBLIC),
        folder,
        act,
        (Contributor(*named(view, record.author), own=record.author == view.me),),
        record.time,
        is_moved=False,
        excerpt="",
        batched=count,
        blank_fronts=fronts,
        amount=pages_and_files(count - fronts - listed, files),
    )


def _change(
    db: sqlite3.Connection, view: PeopleView, state: ItemState, since: int | None, latest: int
) -> Change | None:
    if not state.heads or state.ended:
        return None
    if since is not None:
        new = [
            record
            for record in _records(db, state.item, latest, "received > ?", since)
            if record.author != view.me
        ]
        return _told(db, view, state, new, _records(db, state.item, latest, "received <= ?", since, limit=1))
    records = _records(db, state.item, latest, "received > ?", -1)
    # A new position within the folder is no change, so the record before it may be the last one.
    told = (_told(db, view, state, [one], records[at + 1 : at + 2]) for at, one in enumerate(records))
    return next(filter(None, told), None)


def _records(
    db: sqlite3.Connection,
    item: Cid,
    latest: int,
    condition: str,
    value: int,
    limit: int = _MAX_RECORDS_PER_ITEM,
) -> list[Record]:
    rows = db.execute(
        "SELECT block FROM record WHERE rowid IN (SELECT rowid FROM record WHERE item = ?"
        f" AND +kind IN ({ITEM_KIND_LIST}, '{PLACE}') AND understood AND {_NOT_BLOCKED} AND {condition}"
        " ORDER BY time > ?, time DESC, id DESC LIMIT ?) ORDER BY time > ?, time DESC, id DESC",
        (item, value, latest, limit, latest),
    )
    return [decoded(block) for (block,) in rows]


def _told(
    db: sqlite3.Connection, view: PeopleView, state: ItemState, new: Sequence[Record], old: Sequence[Record]
) -> Change | None:
    """Summarise an item's `new` records as one change, such as "edited". Return None if nothing changed.

    `old` has the record just before `new`, if any. It tells which folder the item was in.
    """
    folder = state.path or TOP
    was_in = next(filter(None, map(_folder, old)), folder)
    moves = [one for one in new if was_in != folder and _folder(one) == folder]
    edits = [one for one in new if _is_edit(db, one)]
    trashing = [one for one in new if one.id == state.trash.id]
    if state.is_trashed:
        act, acts = TRASHED, trashing
    elif any(one.id == state.item for one in new):
        act, acts = ADDED, [one for one in new if one.id == state.item]
    elif edits:
        # A daemon joins two edits by itself, under its user's name.
        act, acts = EDITED, [one for one in edits if len(one.replaces) < 2] or edits
    elif trashing and not state.trash.heads:
        act, acts = RESTORED, trashing
    else:
        act, acts = MOVED, moves
    if not acts:
        return None
    lead = get(db, state.main_head) if act == ADDED and state.main_head else None
    people = dict.fromkeys(one.author for one in acts)
    return Change(
        cid_text(state.item),
        state.text_merge.title,
        audience_label(view, state.audience or PUBLIC),
        folder,
        act,
        tuple(Contributor(*named(view, one), own=one == view.me) for one in people),
        acts[0].time,
        bool(moves),
        excerpt_here(db, lead) if lead else "",
        blank_fronts=int(is_blank_front(db, state.item)),
        is_question=state.kind == "question",
        speaker=speaker_of(db, lead.record) if lead else None,
    )


def _folder(record: Record) -> str | None:
    return record.body.path or TOP if isinstance(record.body, Item) else read_placement(record).path


def _is_edit(db: sqlite3.Connection, record: Record) -> bool:
    """Tell whether a record is an edit. Older releases also wrote a version for a move, which is no edit."""
    if not isinstance(new := record.body, Item):
        return False
    before = get(db, record.replaces[0]) if record.replaces else None
    old = before and before.record.body
    if not isinstance(old, Item) or old.path == new.path:
        return True
    return (old.payload, old.title, old.tags) != (new.payload, new.title, new.tags)
