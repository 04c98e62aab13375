"""Rules for an item's shown versions and heads (SPEC, On disk, Invariants).

Both depend on the held records and the near authors, not on the order of arrival:

- An understood version is shown if the item's owner wrote it. Near authors count too once the owner has made
  it a page. While the owner is unknown, all authors count.
- A shown version is a head unless a shown version replaces it. That one must be by the same author, or by a
  near author who is the owner or continues a page. The owner's redirect notice is no head.

Within a named circle all writers count as near. Only heads are indexed for search.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable, Mapping
from types import MappingProxyType

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.rosters import name_in
from pkn_protocol.text.sketch import Sketch
from pkn_protocol.values import value_class
from pknd.storage.store.index.index import add_document, remove_document
from pknd.storage.store.records.audience_changes import MAY_BE_NOTICE, hand_over_files, is_notice
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, get_row
from pknd.storage.store.records.owners import owner_of
from pknd.storage.store.records.places import refresh_place
from pknd.storage.store.sources.web_pages import reindex_web_pages

PUBLIC_SCOPE = b""
_PAGE = "page"


@value_class
class _Version:
    rowid: int
    cid: bytes
    author: bytes
    kind: str
    understood: bool
    head: bool
    shown: bool
    scope: bytes
    audience: str | None


def refresh_item(
    db: sqlite3.Connection,
    item: Cid,
    near: Collection[AuthorId] = (),
    texts: Mapping[int, Sketch] = MappingProxyType({}),
) -> None:
    """Update `head`, `shown` and the index for all versions of an item.

    `near` adds to the authors in table `near`. `texts` has all stems of available texts, by row.
    """
    versions = [
        _Version(*row)
        for row in db.execute(
            "SELECT rowid, id, author, kind, understood, head, shown, scope, audience FROM record"  # noqa: S608
            f" WHERE item = ? AND kind IN ({ITEM_KIND_LIST})",
            (item,),
        )
    ]
    trusted = _near_of(db, versions, near)
    owner = owner_of(db, item)
    shown = {v.rowid: v for v in _shown(versions, owner, trusted)}
    heads = shown.keys() - _replaced(db, shown, owner, trusted)
    heads -= {row for row in heads if shown[row].author == owner and _is_notice(db, row)}
    for version in versions:
        is_head, is_shown = version.rowid in heads, version.rowid in shown
        if (is_head, is_shown) != (bool(version.head), bool(version.shown)):
            db.execute(
                "UPDATE record SET head = ?, shown = ? WHERE rowid = ?", (is_head, is_shown, version.rowid)
            )
        if is_head != bool(version.head):
            _index(db, version, is_head, texts.get(version.rowid))
    refresh_place(db, item)
    if not heads:
        hand_over_files(db, item)


def head_times(db: sqlite3.Connection, item: Cid) -> list[tuple[Cid, int]]:
    """List the current versions of an item, each with its time."""
    return db.execute("SELECT id, time FROM record WHERE item = ? AND +head", (item,)).fetchall()


def set_near(db: sqlite3.Connection, authors: Iterable[AuthorId]) -> int:
    """Set the authors whose versions of others' pages count, and return the number of refreshed pages.

    Call this whenever trust or a vouch changes.
    """
    wanted = {bytes(author) for author in authors}
    held = {author for (author,) in db.execute("SELECT author FROM near")}
    db.executemany("DELETE FROM near WHERE author = ?", [(author,) for author in held - wanted])
    db.executemany("INSERT INTO near (author) VALUES (?)", [(author,) for author in wanted - held])
    reindex_web_pages(db, wanted ^ held)
    pages = {
        item
        for author in wanted ^ held
        for (item,) in db.execute(
            # An owner's version of any kind can replace another person's version of a page.
            "SELECT DISTINCT item FROM record WHERE author = ? AND item <> id"  # noqa: S608
            f" AND kind IN ({ITEM_KIND_LIST}, 'drop') AND EXISTS (SELECT 1 FROM record AS other"
            " WHERE other.item = record.item AND +other.kind IN ('page', 'drop'))",
            (author,),
        )
    }
    for item in sorted(pages):
        refresh_item(db, Cid(item))
    return len(pages)


def _is_notice(db: sqlite3.Connection, row: int) -> bool:
    found = db.execute(f"SELECT 1 FROM record WHERE rowid = ? AND {MAY_BE_NOTICE}", (row,)).fetchone()  # noqa: S608
    return found is not None and (held := get_row(db, row)) is not None and is_notice(held.record)


def _near_of(
    db: sqlite3.Connection, versions: list[_Version], near: Collection[AuthorId]
) -> frozenset[bytes]:
    authors = {version.author for version in versions}
    if len(authors) < 2:
        return frozenset()
    stored = "SELECT 1 FROM near WHERE author = ?"
    return frozenset(a for a in authors if a in near or db.execute(stored, (a,)).fetchone() is not None)


def _shown(versions: list[_Version], owner: bytes | None, near: frozenset[bytes]) -> Iterable[_Version]:
    pages = {one.audience: one for one in versions if one.author == owner and one.kind == _PAGE}.values()
    for version in versions:
        if version.understood and (
            owner in (None, version.author) or any(_may_follow(page, version, near) for page in pages)
        ):
            yield version


def _replaced(
    db: sqlite3.Connection, shown: dict[int, _Version], owner: bytes | None, near: frozenset[bytes]
) -> set[int]:
    if len(shown) < 2:
        return set()
    rows = {version.cid: version for version in shown.values()}
    found = set()
    for later in shown.values():
        for (old,) in db.execute("SELECT old FROM replaced WHERE record = ?", (later.rowid,)):
            if (earlier := rows.get(old)) is None:
                continue
            if _may_follow(earlier, later, near) or (
                later.author == owner and _is_near(earlier, later, near)
            ):
                found.add(earlier.rowid)
    return found


def _may_follow(earlier: _Version, later: _Version, near: frozenset[bytes]) -> bool:
    """Tell whether a version is by the same author, or by a near one on a page."""
    return later.author == earlier.author or (
        later.kind == earlier.kind == _PAGE and _is_near(earlier, later, near)
    )


def _is_near(earlier: _Version, later: _Version, near: frozenset[bytes]) -> bool:
    in_circle = later.audience == earlier.audience and name_in(later.audience or "") is not None
    return in_circle or later.author in near


def _index(db: sqlite3.Connection, version: _Version, is_head: bool, text: Sketch | None) -> None:
    held = get_row(db, version.rowid)
    if held is None:
        return
    if is_head:
        add_document(db, version.rowid, held.record, public=version.scope == PUBLIC_SCOPE, text=text)
    else:
        remove_document(db, version.rowid)
