"""The records that stand for a public item at a go-between: choosing them, and storing them.

Only the current version passes. So a long history costs nothing, and erased words leave with their version.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Record
from pkn_protocol.trust.quotas import SMALL_CAP_BYTES, STRANGER_BYTES, Caps
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.audience_changes import notice_of
from pknd.storage.store.records.batch import Arrival, ingest_many
from pknd.storage.store.records.caps import CapCheck
from pknd.storage.store.records.lookup import current, decoded, versions
from pknd.storage.store.records.removal import remove_records
from pknd.storage.store.records.states import current_version
from pknd.storage.store.records.supplied import CONFIRMED_MS, Copy, copy_of, put_copy

_PUBLIC = "SELECT block FROM record WHERE +wire AND +scope = x'' AND"
_MOST_OF_KIND = 32
"""Twice the devices that a person can have at a time."""
_ABOUT_ITEM = ("retraction", "place")


class Source(NamedTuple):
    """The machine that gave an item, and the time at which the item was known to be current."""

    supplier: AuthorId
    device: DeviceId
    confirmed: int
    is_trusted: bool
    """The peer that sent the records is a colleague, or within the horizon."""


def item_records(db: sqlite3.Connection, item: Cid, authors: Collection[AuthorId]) -> list[Record]:
    """List a public item's current version, trash and retraction, if it is a copy or by one of `authors`."""
    held, copy = current_version(db, item), copy_of(db, item)
    lead = held.record if held and held.head else notice_of(db, item)
    if lead and (lead.audience or (copy.lapsed if copy else lead.author not in authors)):
        return []
    rows = db.execute(
        f"{_PUBLIC} item = ? AND +kind IN {_ABOUT_ITEM} ORDER BY time DESC LIMIT ?", (item, _MOST_OF_KIND)
    )
    return [*filter(None, [lead]), *(decoded(block) for (block,) in rows)]


def author_blocks(db: sqlite3.Connection, author: AuthorId, *, named: bool) -> list[bytes]:
    """List an author's devices and their removals, and if `named` the profile."""
    rows = db.execute(
        f"{_PUBLIC} (id IN (SELECT record FROM device WHERE author = ?1 LIMIT ?2)"  # noqa: S608
        " OR rowid IN (SELECT record FROM device_retraction WHERE author = ?1 LIMIT ?2))",
        (author, _MOST_OF_KIND),
    ).fetchall()
    profile = current(db, author, "profile") if named else None
    return [block for (block,) in rows] + ([profile.record.block] if profile and not profile.scope else [])


def belonging(records: Sequence[Record], asked: Record, *, is_trusted: bool) -> list[Record]:
    """Keep those records of a reply that belong to the item, to the items that it links, or to their authors.

    Anybody may write a public page's next version, but only a trusted supplier can say that it counts.
    """
    public = [one for one in records if one.audience is None]
    is_open = is_trusted and asked.kind == "page"
    leads = [
        one
        for one in public
        if one.is_item and one.item_id == asked.item_id and (one.author == asked.author or is_open)
    ]
    authors = {asked.author, *(one.author for one in leads)}
    links = {cid for one in leads for cid in body_of(one).links}
    # A link by handle names no id, but always an item of the same author.
    kept = [
        one
        for one in public
        if (one.is_item or (one.kind in _ABOUT_ITEM and one.item))
        and (one.author in authors or (is_trusted and one.item_id in links))
    ]
    authors |= {one.author for one in kept}
    about_authors = ("device", "profile", "retraction")
    return [
        one for one in public if one.kind in about_authors and not one.item and one.author in authors
    ] + kept


def store_strangers(db: sqlite3.Connection, records: Sequence[Record], view: PeopleView, now: int) -> None:
    """Store verified records that sync does not bring, within a stranger's caps."""
    check = CapCheck(
        db, lambda author: Caps(SMALL_CAP_BYTES, None if author in view.known else STRANGER_BYTES)
    )
    ordered = sorted(records, key=lambda one: (one.kind != "device", one.is_item))
    admitted = [Arrival(one) for one in ordered if one.author not in view.blocked and check.admits(one)]
    ingest_many(db, admitted, now=now, near=view.near)


def store_copies(
    db: sqlite3.Connection, records: Sequence[Record], source: Source, view: PeopleView, now: int
) -> None:
    """Store a supplier's records. Each version takes the place of the earlier ones of its item."""
    store_strangers(db, [one for one in records if not one.is_item], view, now)
    for record in (one for one in records if one.is_item):
        held, copy = versions(db, record.item_id), copy_of(db, record.item_id)
        is_vouched = copy is not None and copy.supplier in view.neighbours
        if others := [one.record for one in held if one.record.author != record.author]:
            is_open = not is_vouched or all(one.kind == "page" for one in others)
            if not (source.is_trusted and is_open):
                continue
        if copy and any(_is_older(record, one.record) for one in held if one.record.author == copy.author):
            continue
        store_strangers(db, [record], view, now)
        stored = versions(db, record.item_id)
        is_synced = not copy and any(one.record.author in view.neighbours or one.scope for one in stored)
        if is_synced or record.id not in {one.record.id for one in stored}:
            continue
        if copy and len(stored) > len(held):
            remove_records(db, [one.rowid for one in held if one.record.author not in view.known])
        latest = max(source.confirmed, min(now, copy.confirmed) if copy else 0)
        opened, lapsed = copy.opened if copy else bool(held), latest <= now - CONFIRMED_MS
        way = copy if copy and is_vouched and not source.is_trusted else source
        put_copy(db, Copy(record.item_id, record.author, way.supplier, way.device, latest, opened, lapsed))


def is_ended(records: Sequence[Record], item: Cid) -> bool:
    """Tell whether a reply has an item's retraction in place of a version."""
    about = [one for one in records if one.item_id == item]
    return any(one.kind == "retraction" for one in about) and not any(one.is_item for one in about)


def _is_older(record: Record, held: Record) -> bool:
    return record.id in held.replaces or (record.time < held.time and held.id not in record.replaces)
