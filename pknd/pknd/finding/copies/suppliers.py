"""The people who may be asked for a far item. Each has named it, or it was shared in public."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record, Share
from pknd.finding.copies.records import is_synced
from pknd.library.versions.item_text import held_versions
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import BY_KNOWN, ITEM_KIND_LIST, decoded, get
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.supplied import all_copies, copy_of
from pknd.storage.store.records.version_list import writers_of

_COMMENT_LINKS = (
    "FROM record JOIN named_id ON named_id.record = record.rowid WHERE kind = 'comment' AND shown"
)
_HELD_OR_DELETED = "SELECT 1 FROM record WHERE id = ?1 UNION ALL SELECT 1 FROM retracted WHERE item = ?1"
_MAX_TEXTS = 200
"""Texts that are read for their links, or shares for their items."""


class Wanted(NamedTuple):
    """An item, the version that is known of it, and the people to ask in order."""

    item: Cid
    version: Cid
    people: tuple[AuthorId, ...]


def wanted_update(db: sqlite3.Connection, item: Cid, view: PeopleView) -> Wanted | None:
    """Find the people who can update a held item. None if sync does that."""
    held = current_version(db, item)
    if held is None or held.record.audience or is_synced(db, held.record, view):
        return None
    people = [copy.supplier, copy.author] if (copy := copy_of(db, item)) else []
    people += view.leads.get(held.record.author, ())
    if held.record.kind == "page":
        people += [writer for writer in writers_of(db, item) if writer in view.neighbours]
    people += [share.people[0] for share in wanted_shares(db, "item = ?", item)]
    return Wanted(item, held.record.id, tuple(people))


def wanted_shares(db: sqlite3.Connection, condition: str = "1", *values: object) -> list[Wanted]:
    """List known people's shares of far items, the newest first."""
    rows = db.execute(
        f"SELECT block FROM record WHERE kind = 'share' AND shown AND {BY_KNOWN} AND {condition}"  # noqa: S608
        " AND NOT EXISTS (SELECT 1 FROM record AS held WHERE held.item = record.item"
        f" AND held.kind IN ({ITEM_KIND_LIST}) AND +held.author IN near) ORDER BY time DESC LIMIT ?",
        (*values, _MAX_TEXTS),
    )
    return [
        Wanted(share.item_id, share.body.about, (share.author,))
        for (block,) in rows
        if isinstance((share := decoded(block)).body, Share)
    ]


def missing_shares(db: sqlite3.Connection, sent: Collection[Cid]) -> list[Wanted]:
    """List the missing items to ask a sender of shares for. Others' sealed shares must stay secret."""
    shares = [share for item in sent for share in wanted_shares(db, "item = ?", item)]
    if shares:
        # This reads all shares, so a share of a near item must not cause it.
        shares += wanted_shares(db, "+scope = x''")
    return [share for share in dict.fromkeys(shares) if not current_version(db, share.item)]


def wanted_from(db: sqlite3.Connection, people: set[AuthorId]) -> tuple[list[Wanted], list[Wanted]]:
    """List the copies that some people supplied or wrote, and the items that they shared."""
    shares = {share.item: share for person in people for share in wanted_shares(db, "author = ?", person)}
    items = [copy.item for copy in all_copies(db) if people & {copy.supplier, copy.author}]
    return [Wanted(item, item, ()) for item in items if item not in shares], list(shares.values())


def wanted_target(db: sqlite3.Connection, item: Cid, view: PeopleView) -> Wanted:
    """Find the people whose texts link to a missing item."""
    rows = db.execute(
        "SELECT block FROM link CROSS JOIN record ON record.rowid = link.record WHERE target = ?1 AND shown"  # noqa: S608
        f" UNION ALL SELECT block {_COMMENT_LINKS} AND named = ?1 LIMIT ?2",
        (item, _MAX_TEXTS),
    )
    return Wanted(item, item, _suppliers(db, [decoded(block) for (block,) in rows], view))


def wanted_links(db: sqlite3.Connection, item: Cid, view: PeopleView) -> list[Wanted]:
    """List the missing items that an item's text and comments link."""
    heads = [held.record for held in held_versions(db, state_of(db, item).heads)]
    rows = db.execute(f"SELECT named, id {_COMMENT_LINKS} AND item = ? LIMIT ?", (item, _MAX_TEXTS))
    links = dict(rows.fetchall()) | {cid: head.id for head in heads for cid in body_of(head).links}
    return [
        Wanted(cid, cid, _suppliers(db, [held.record], view))
        for cid, text in links.items()
        if not (db.execute(_HELD_OR_DELETED, (cid,)).fetchone() or current_version(db, cid))
        and (held := get(db, text))
    ]


def _suppliers(db: sqlite3.Connection, texts: Iterable[Record], view: PeopleView) -> tuple[AuthorId, ...]:
    """List the neighbours who wrote or supplied some texts."""
    people = (
        copy.supplier if (copy := copy_of(db, text.item_id)) and copy.covers(text) else text.author
        for text in texts
    )
    return tuple(person for person in people if person in view.neighbours)
