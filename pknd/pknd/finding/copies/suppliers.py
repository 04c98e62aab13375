"""Choice of the peers to ask for a remote item. Each has named the item, or it was shared in public."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record, Share
from pknd.finding.copies.records import is_synced
from pknd.library.versions.item_text import load_versions
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import BY_KNOWN, ITEM_KIND_LIST, decode_stored, get_record
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.supplied import all_copies, copy_of
from pknd.storage.store.records.version_list import writers_of

_FROM_COMMENT_LINKS = (
    "FROM record JOIN named_id ON named_id.record = record.rowid WHERE kind = 'comment' AND shown"
)
_IS_STORED_OR_DELETED = "SELECT 1 FROM record WHERE id = ?1 UNION ALL SELECT 1 FROM retracted WHERE item = ?1"
_MAX_TEXTS = 200
"""Limit on the texts that are read for their links, and on the shares that are read for their items."""


class FetchPlan(NamedTuple):
    """An item to fetch, its known version, and the people to ask in order."""

    item: Cid
    version: Cid
    people: tuple[AuthorId, ...]


def plan_update(db: sqlite3.Connection, item: Cid, view: PeopleView) -> FetchPlan | None:
    """Plan whom to ask for a stored public item's current state. Return None if sync keeps it current."""
    stored = current_version(db, item)
    if stored is None or stored.record.audience or is_synced(db, stored.record, view):
        return None
    people = [copy.supplier, copy.author] if (copy := copy_of(db, item)) else []
    people += view.leads.get(stored.record.author, ())
    if stored.record.kind == "page":
        people += [writer for writer in writers_of(db, item) if writer in view.neighbours]
    people += [share.people[0] for share in plan_shared_items(db, "item = ?", item)]
    return FetchPlan(item, stored.record.id, tuple(people))


def plan_shared_items(db: sqlite3.Connection, condition: str = "1", *values: object) -> list[FetchPlan]:
    """Plan the fetches of remote items that known people shared, the newest share first.

    `condition` is an SQL test of the share's row, with `values` as its parameters.
    """
    rows = db.execute(
        f"SELECT block FROM record WHERE kind = 'share' AND shown AND {BY_KNOWN} AND {condition}"  # noqa: S608
        " AND NOT EXISTS (SELECT 1 FROM record AS held WHERE held.item = record.item"
        f" AND held.kind IN ({ITEM_KIND_LIST}) AND +held.author IN near) ORDER BY time DESC LIMIT ?",
        (*values, _MAX_TEXTS),
    )
    return [
        FetchPlan(share.item_id, share.body.about, (share.author,))
        for (block,) in rows
        if isinstance((share := decode_stored(block)).body, Share)
    ]


def plan_missing_shares(db: sqlite3.Connection, shared_items: Collection[Cid]) -> list[FetchPlan]:
    """Plan the fetches of missing items from a peer that has just sent shares of `shared_items`.

    Of all other shares only the public ones count, since sealed shares must stay secret.
    """
    shares = [share for item in shared_items for share in plan_shared_items(db, "item = ?", item)]
    if shares:
        # This reads all shares, so a share of a near item must not cause it.
        shares += plan_shared_items(db, "+scope = x''")
    return [share for share in dict.fromkeys(shares) if not current_version(db, share.item)]


def plan_refreshes(db: sqlite3.Connection, people: set[AuthorId]) -> tuple[list[FetchPlan], list[FetchPlan]]:
    """Return fetch plans for the copies that `people` supplied or wrote, and for the items they shared."""
    shares = {share.item: share for person in people for share in plan_shared_items(db, "author = ?", person)}
    items = [copy.item for copy in all_copies(db) if people & {copy.supplier, copy.author}]
    return [FetchPlan(item, item, ()) for item in items if item not in shares], list(shares.values())


def plan_link_target(db: sqlite3.Connection, item: Cid, view: PeopleView) -> FetchPlan:
    """Plan the fetch of a missing item from the people who wrote or supplied texts that link to it."""
    rows = db.execute(
        "SELECT block FROM link CROSS JOIN record ON record.rowid = link.record WHERE target = ?1 AND shown"  # noqa: S608
        f" UNION ALL SELECT block {_FROM_COMMENT_LINKS} AND named = ?1 LIMIT ?2",
        (item, _MAX_TEXTS),
    )
    return FetchPlan(item, item, _find_suppliers(db, [decode_stored(block) for (block,) in rows], view))


def plan_missing_links(db: sqlite3.Connection, item: Cid, view: PeopleView) -> list[FetchPlan]:
    """Plan the fetches of the missing items that an item's text and comments link to."""
    heads = [head.record for head in load_versions(db, state_of(db, item).heads)]
    rows = db.execute(f"SELECT named, id {_FROM_COMMENT_LINKS} AND item = ? LIMIT ?", (item, _MAX_TEXTS))
    links = dict(rows.fetchall()) | {cid: head.id for head in heads for cid in body_of(head).links}
    return [
        FetchPlan(cid, cid, _find_suppliers(db, [linking_text.record], view))
        for cid, text_id in links.items()
        if not (db.execute(_IS_STORED_OR_DELETED, (cid,)).fetchone() or current_version(db, cid))
        and (linking_text := get_record(db, text_id))
    ]


def _find_suppliers(
    db: sqlite3.Connection, texts: Iterable[Record], view: PeopleView
) -> tuple[AuthorId, ...]:
    """List the neighbours who wrote or supplied any of `texts`."""
    people = (
        copy.supplier if (copy := copy_of(db, text.item_id)) and copy.covers(text) else text.author
        for text in texts
    )
    return tuple(person for person in people if person in view.neighbours)
