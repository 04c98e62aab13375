"""The records that stand for a public item at a go-between: choosing them, and storing them.

Only the current state passes. So a long history costs nothing, and erased words leave with their version.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence
from itertools import accumulate
from typing import NamedTuple

from pkn_protocol.control.verdicts import MARK_TEXTS
from pkn_protocol.pages.history import VersionHistory, body_of
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Record
from pkn_protocol.trust.leads import LEADS_BYTES
from pkn_protocol.trust.quotas import SMALL_CAP_BYTES, STRANGER_BYTES, Caps
from pknd.library.versions.item_text import held_versions, whole_history
from pknd.social.trust.view import PeopleView
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.audience_changes import notice_of
from pknd.storage.store.records.batch import Arrival, ingest_many
from pknd.storage.store.records.caps import CapCheck
from pknd.storage.store.records.floors import without_floors
from pknd.storage.store.records.lookup import StoredRecord, current, decoded, travelling, versions
from pknd.storage.store.records.removal import remove_records
from pknd.storage.store.records.states import current_version, owner_of, state_of
from pknd.storage.store.records.supplied import (
    CONFIRMED_MS,
    Copy,
    copy_of,
    is_of_lead,
    is_shared,
    put_copy,
    supplied_records,
)
from pknd.storage.store.records.version_list import writers_of
from pknd.storage.store.records.versions import refresh_item
from pknd.storage.store.social.leads import is_hidden_lead

_PUBLIC = "SELECT block FROM record WHERE +wire AND +scope = x'' AND"
_MAX_RECORDS_PER_KIND = 32
"""Twice the devices that a person can have at a time."""
_ABOUT_ITEM = ("retraction", "place")
_MAX_HEADS, _MAX_BASES, _MAX_COMMENTS, _COMMENT_BYTES = 16, 32, 100, 64 * 1024
"""Bounds of an item's state. They leave room for its pictures in one message."""
_EXACT_MS = 600_000
"""A confirmation within this time is not written. Each write makes open browsers ask again."""


class Source(NamedTuple):
    """The machine that gave an item, and the time at which the item was known to be current."""

    supplier: AuthorId
    device: DeviceId
    confirmed: int
    is_trusted: bool
    """The peer that sent the records is a colleague, or within the horizon."""
    is_whole: bool = False
    """A trusted peer gave the item's whole state."""
    is_opened: bool = False


def is_synced(db: sqlite3.Connection, version: Record, view: PeopleView) -> bool:
    """Tell whether sync keeps an item current. A neighbour's edit of a far page does not make it so."""
    owner = owner_of(db, version.item_id) or (None if version.kind == "page" else version.author)
    return owner in view.neighbours


def lead_copy(db: sqlite3.Connection, version: Record, view: PeopleView, now: int) -> Copy | None:
    """Describe a lead's item as an unopened copy. The first reply of a partner then names the device."""
    partners = view.leads.get(version.author)
    if not partners or version.audience or is_synced(db, version, view):
        return None
    return Copy(version.item_id, version.author, partners[0], DeviceId(b""), now, opened=False)


def item_records(db: sqlite3.Connection, item: Cid, authors: Collection[AuthorId]) -> list[Record]:
    """List a public item's current version, trash and retraction, if it is a copy or by one of `authors`."""
    held, copy = current_version(db, item), copy_of(db, item)
    lead = held.record if held and held.head else notice_of(db, item)
    if lead and (lead.audience or (copy.lapsed if copy else lead.author not in authors)):
        return []
    rows = db.execute(
        f"{_PUBLIC} item = ? AND +kind IN {_ABOUT_ITEM} ORDER BY time DESC LIMIT ?",
        (item, _MAX_RECORDS_PER_KIND),
    )
    return [*filter(None, [lead]), *(decoded(block) for (block,) in rows)]


def state_records(db: sqlite3.Connection, lead: Record, authors: Collection[AuthorId]) -> list[Record]:
    """List the heads, comments and merge bases that go with an item's leading version."""
    item, copy = lead.item_id, copy_of(db, lead.item_id)

    def given(ids: Collection[Cid]) -> list[Record]:
        public = (held.record for held in held_versions(db, ids) if held.shown and not held.scope)
        return [record for record in public if record.author in authors or (copy and copy.covers(record))]

    heads = given(state_of(db, item).heads)[:_MAX_HEADS]
    ids, bases = [head.id for head in heads], [first for first in given([item]) if first.kind == "page"]
    if len(heads) > 1:
        history = whole_history(db, item)
        between = history.upto(ids) - history.before(history.shared([[cid] for cid in ids])) - set(ids)
        if len(between) <= _MAX_BASES:
            bases = given(history.in_order(between, history.age)[::-1]) + bases
    # Behind a gap, an old version would pass for a head.
    followed = VersionHistory(heads + bases).before(ids)
    speakers = authors if lead.kind == "question" else set(writers_of(db, item)).intersection(authors)
    rows = db.execute(
        "SELECT id, author FROM record WHERE item = ? AND kind = 'comment' AND shown AND +wire"  # noqa: S608
        f" AND +scope = x'' ORDER BY coalesce(mark, '') IN {tuple(MARK_TEXTS)} DESC, time DESC, id",
        (item,),
    )
    said = [cid for cid, author in rows if author in speakers or (copy and copy.lists(cid))]
    comments = given(said[:_MAX_COMMENTS])
    fitting = sum(size <= _COMMENT_BYTES for size in accumulate(len(comment.block) for comment in comments))
    return heads + comments[:fitting] + [base for base in bases if base.id in followed]


def author_blocks(db: sqlite3.Connection, author: AuthorId, *, named: bool) -> list[bytes]:
    """List an author's devices and their removals, and if `named` the profile."""
    rows = db.execute(
        f"{_PUBLIC} (id IN (SELECT record FROM device WHERE author = ?1 LIMIT ?2)"  # noqa: S608
        " OR rowid IN (SELECT record FROM device_retraction WHERE author = ?1 LIMIT ?2))",
        (author, _MAX_RECORDS_PER_KIND),
    ).fetchall()
    profile = current(db, author, "profile") if named else None
    return [block for (block,) in rows] + ([profile.record.block] if profile and not profile.scope else [])


def belonging(records: Sequence[Record], item: Cid, held: Record | None, source: Source) -> list[Record]:
    """Keep those records of a reply that belong to the item, to the items that it links, or to their authors.

    Anybody may write a public page's next version, but only a trusted supplier can say that it counts.
    """
    public = [one for one in records if one.audience is None]
    is_open = source.is_trusted and (held is None or held.kind == "page")
    state = [
        record
        for record in public
        if record.item_id == item
        and (
            is_open or (held and record.author == held.author)
            if record.is_item or record.kind in _ABOUT_ITEM
            else record.kind == "comment" and source.is_whole
        )
    ]
    authors = {record.author for record in state}
    links = {cid for record in state if record.is_item for cid in body_of(record).links}
    # A link by handle names no id, but always an item of the same author.
    kept = state + [
        one
        for one in public
        if (one.is_item or (one.kind in _ABOUT_ITEM and one.item))
        and one.item_id != item
        and (one.author in authors or (source.is_trusted and one.item_id in links))
    ]
    authors |= {one.author for one in kept}
    about_authors = ("device", "profile", "retraction")
    return [
        one for one in public if one.kind in about_authors and not one.item and one.author in authors
    ] + kept


def store_strangers(db: sqlite3.Connection, records: Sequence[Record], view: PeopleView, now: int) -> None:
    """Store verified records that sync does not bring, within a stranger's caps."""

    def caps(author: AuthorId) -> Caps:
        if author in view.known:
            return Caps(SMALL_CAP_BYTES)
        # The summaries that sync brings of a lead must leave room for copies.
        return Caps(SMALL_CAP_BYTES, STRANGER_BYTES + (LEADS_BYTES if author in view.leads else 0))

    check = CapCheck(db, caps)
    ordered = sorted(records, key=lambda one: (one.kind != "device", one.is_item))
    admitted = [Arrival(one) for one in ordered if one.author not in view.blocked and check.admits(one)]
    with without_floors(db, view.leads.keys() & {record.author for record in ordered}):
        ingest_many(db, admitted, now=now, near=view.near)


def is_news(
    db: sqlite3.Connection, item: Cid, records: Sequence[Record], source: Source, view: PeopleView
) -> bool:
    """Tell whether a supplier's records are worth a write."""
    copy, state = copy_of(db, item), _state_in(records, item)
    if any(travelling(db, record.id) is None for record in records if not (copy and copy.lists(record.id))):
        return True
    if not state:
        return _is_ended(records, item) and bool(_ended_records(db, item, source, view))
    if copy is None:
        return any(record.author not in view.neighbours for record in state)
    is_noted = copy.device == source.device and copy.confirmed > source.confirmed - _EXACT_MS
    is_other = source.is_whole and copy.records != _far_ids(state, view)
    return not is_noted or is_other or current_version(db, item) is None


def store_copies(
    db: sqlite3.Connection, item: Cid, records: Sequence[Record], source: Source, view: PeopleView, now: int
) -> None:
    """Store a supplier's records of an item, and of the items that it links."""
    store_strangers(
        db, [record for record in records if not record.is_item and record.kind != "comment"], view, now
    )
    for other in dict.fromkeys(record.item_id for record in records if record.is_item):
        way = source if other == item else source._replace(is_whole=False, is_opened=False)
        _store_copy(db, _state_in(records, other)[: None if way.is_whole else 1], way, view, now)
    if _is_ended(records, item):
        _erase(db, _ended_records(db, item, source, view))


def _store_copy(
    db: sqlite3.Connection, state: Sequence[Record], source: Source, view: PeopleView, now: int
) -> None:
    lead, item, given = state[0], state[0].item_id, {record.id for record in state}
    before, copy = versions(db, item), copy_of(db, item)
    vouched = copy if copy and copy.supplier in view.neighbours else None
    if others := [held.record for held in before if held.record.author != lead.author]:
        is_open = not vouched or all(other.kind == "page" for other in others if vouched.covers(other))
        if not (source.is_trusted and is_open):
            return
    absent = [held for held in before if held.record.id not in given and not held.scope]
    # A supplier may take back the versions that it gave.
    may_revoke = copy and source.is_whole and copy.device == source.device
    if any(
        _is_older(lead, held.record) and not (copy and may_revoke and copy.lists(held.record.id))
        for held in absent
        if (copy.covers(held.record) if copy else held.record.author == lead.author)
    ):
        return
    store_strangers(db, [record for record in state if record.is_item], view, now)
    stored = versions(db, item)
    far = (record.author for record in state if record.author not in view.neighbours)
    author = next(far, copy.author if copy else None)
    is_own_way = not copy and any(held.scope or is_synced(db, held.record, view) for held in stored)
    if author is None or is_own_way or travelling(db, lead.id) is None:
        return
    store_strangers(db, [record for record in state if not record.is_item], view, now)
    gone = [held for held in absent if held.record.author not in view.known and len(stored) > len(before)]
    if source.is_whole:
        gone += [held for held in _supplied(db, item, view) if held.record.id not in given]
    gone = [held for held in gone if not is_of_lead(db, held.record, view.leads)]
    # Erasure reads the whole database and renews the backups, which is too much for each edit.
    edited = {held.rowid for held in absent if held.head and len(stored) > len(before)}
    remove_records(db, [held.rowid for held in gone if held.rowid in edited])
    _erase(db, [held for held in gone if held.rowid not in edited])
    kept = [] if source.is_whole else [held.record for held in supplied_records(db, item)]
    ids = _far_ids([*state, *kept] if source.is_trusted or vouched else kept, view)
    latest = max(source.confirmed, min(now, copy.confirmed) if copy else 0)
    was_listed = any(not is_hidden_lead(db, held.record.author) for held in before)
    opened = source.is_opened or (copy.opened if copy else was_listed)
    lapsed = latest <= now - CONFIRMED_MS and not is_shared(db, item)
    way = vouched if vouched and not source.is_trusted else source
    put_copy(db, Copy(item, author, way.supplier, way.device, latest, opened, lapsed, ids))
    if len(stored) > 1:
        refresh_item(db, item, view.near)


def _state_in(records: Sequence[Record], item: Cid) -> list[Record]:
    """Pick an item's versions, and then its comments. Without a version there is no state."""
    found = [record for record in records if record.is_item and record.item_id == item]
    return found and found + [record for record in records if (record.kind, record.item) == ("comment", item)]


def _far_ids(records: Sequence[Record], view: PeopleView) -> bytes:
    return b"".join(sorted({record.id for record in records if record.author not in view.near}))


def _supplied(db: sqlite3.Connection, item: Cid, view: PeopleView) -> list[StoredRecord]:
    return [held for held in supplied_records(db, item) if held.record.author not in view.neighbours]


def _is_ended(records: Sequence[Record], item: Cid) -> bool:
    """Tell whether a reply has an item's retraction in place of a version."""
    about = [one for one in records if one.item_id == item]
    return any(one.kind == "retraction" for one in about) and not any(one.is_item for one in about)


def _ended_records(db: sqlite3.Connection, item: Cid, source: Source, view: PeopleView) -> list[StoredRecord]:
    """List the records that go on a supplier's word. Without the first version, no owner is proven."""
    spared = (view.known - {source.supplier}) | {view.me}
    pages = [held for held in versions(db, item) if held.record.kind == "page" and not held.scope]
    ended = _supplied(db, item, view) + [held for held in pages if held.record.author not in spared]
    ended = [held for held in ended if not is_of_lead(db, held.record, view.leads)]
    return ended if source.is_trusted else []


def _erase(db: sqlite3.Connection, records: Sequence[StoredRecord]) -> None:
    if remove_records(db, [held.rowid for held in records]).records:
        erasure_needed(db, may_wait=True)


def _is_older(record: Record, held: Record) -> bool:
    return record.id in held.replaces or (record.time < held.time and held.id not in record.replaces)
