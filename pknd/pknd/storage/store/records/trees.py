"""Reading a collection folder by folder, at a cost that does not grow with the other folders' items."""

# ruff: noqa: S608
from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple, TypeAlias

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.paths import FRONT_PAGE_RANK, TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.sync.facts import PUBLIC_SCOPE
from pknd.storage.store.records.folder_names import readable_name
from pknd.storage.store.records.folder_settings import OWN_TREE, setting_of, settings_in, split_path
from pknd.storage.store.records.lookup import VISIBLE, Filter, filter_clauses
from pknd.storage.store.records.places import (
    FRONT,
    FRONT_NAMES,
    RANKED,
    folder_key,
    key_path,
    name_order,
    position_of,
)
from pknd.storage.store.settings import OWNER

AFTER_FRONTS = f"{RANKED}{FRONT_PAGE_RANK}!"
"""All possible front pages have a lesser `position`."""


class Entry(NamedTuple):
    item: Cid
    title: str
    kind: str
    name: str | None
    time: int
    owner: AuthorId
    audience: str | None
    is_front: bool
    rank: str | None = None
    dated: int | None = None

    @property
    def key(self) -> Cid:
        return self.item


class Folder(NamedTuple):
    """`title` is the one that was set, else that of its front page, else empty."""

    path: str
    title: str = ""
    rank: str | None = None

    @property
    def key(self) -> str:
        return self.path

    @property
    def name(self) -> str:
        return split_path(self.path)[1]

    @property
    def label(self) -> str:
        return self.title or readable_name(self.name)


Child: TypeAlias = Entry | Folder


class Used(NamedTuple):
    """The lists beside the user's own tree that have anything in them."""

    bookmarks: bool = False
    feeds: bool = False
    public_notes: bool = False


def used_by(db: sqlite3.Connection, me: AuthorId) -> Used:
    query = (
        f"SELECT EXISTS (SELECT 1 FROM record WHERE kind = 'bookmark' AND {VISIBLE}),"
        " EXISTS (SELECT 1 FROM feed), EXISTS (SELECT 1 FROM record INDEXED BY record_period"
        " WHERE wire AND scope = ? AND author = ? AND head AND shown)"
    )
    return Used(*map(bool, db.execute(query, (PUBLIC_SCOPE, me)).fetchone()))


def in_order(children: Iterable[Child]) -> list[Child]:
    """Sort a folder's contents: the front page, then items and subfolders together."""
    return sorted(children, key=_sort_key)


class TreeReader:
    """Reader of the items that match a filter, and that `owner` began if one is given.

    `tree` has the titles and ranks of its folders. Those of another person's folders are not known.
    The items of the circles in `without` are left out.
    """

    def __init__(
        self, db: sqlite3.Connection, wanted: Filter, owner: AuthorId | None, without: Collection[str] = ()
    ) -> None:
        self._db = db
        circle = wanted.audience if name_in(wanted.audience or "") is not None else None
        is_own = wanted.private and owner is not None and owner == OWNER.get(db)
        self.tree = circle or (OWN_TREE if is_own else None)
        members = {column: one for column, one in (("circle", circle), ("owner", owner)) if one is not None}
        self._members = (*members.values(), *without)
        self._is_member = "".join(f" AND item_state.{column} = ?" for column in members) + outside_of(without)
        clause, values = filter_clauses(wanted)
        self._values = (*values, *self._members)
        self._rows = (
            "item_state CROSS JOIN record ON record.rowid = item_state.record"
            f" WHERE live AND NOT attached AND {clause}{self._is_member}"
        )

    def children(self, folder: str, *, limit: int = -1, skip: int = 0) -> list[Child]:
        """List a folder's own items and subfolders in their order."""
        end = None if limit < 0 else skip + limit
        found = in_order([*self._folders(folder), *self.entries(folder, limit=-1 if end is None else end)])
        return [self._titled(one) if isinstance(one, Folder) else one for one in found[skip:end]]

    def entries(self, folder: str, *, limit: int = -1) -> list[Entry]:
        """List a folder's own items in their order."""
        found = self._entries(folder, "<", -1)
        front = _front_among(found)
        found = [one._replace(is_front=one is front) for one in found]
        found += self._entries(folder, ">=", limit)
        return sorted(found, key=_sort_key)[: None if limit < 0 else limit]

    def front(self, folder: str) -> Entry | None:
        """Find a folder's front page."""
        return _front_among(self._entries(folder, "<", -1))

    def folders(self, folder: str) -> list[Folder]:
        """List a folder's own subfolders in their order."""
        return sorted(map(self._titled, self._folders(folder)), key=_sort_key)

    def folder(self, path: str) -> Folder:
        setting = setting_of(self._db, self.tree, path)
        return Folder(TOP) if path == TOP else self._titled(Folder(path, setting.title, setting.rank))

    def has(self, folder: str) -> bool:
        """Tell whether any item is in or below a folder."""
        key = folder_key(folder)
        query = f"SELECT 1 FROM {self._rows} AND folder >= ? AND folder < ? LIMIT 1"
        return self._db.execute(query, (*self._values, key, _end(key))).fetchone() is not None

    def items_below(self, folder: str) -> list[Cid]:
        """List the items in and below a folder, with those in the trash."""
        key = folder_key(folder)
        rows = self._db.execute(
            f"SELECT record.item FROM {self._rows} AND folder >= ? AND folder < ? UNION ALL SELECT item"
            f" FROM item_state WHERE trashed IS NOT NULL{self._is_member} AND folder >= ? AND folder < ?",
            (*self._values, key, _end(key), *self._members, key, _end(key)),
        )
        return [item for (item,) in rows]

    def subfolders(self, folder: str) -> list[str]:
        """List the names of a folder's own subfolders. Each step of the query skips all below one."""
        key = folder_key(folder)
        rows = self._db.execute(
            "WITH RECURSIVE child (base, called) AS (SELECT ?, '' UNION ALL SELECT base,"
            " (SELECT substr(folder, length(base) + 1, instr(substr(folder, length(base) + 1), '/') - 1)"
            f" FROM {self._rows} AND folder >= base || called || iif(called = '', ' ', '0') AND folder < ?"
            " ORDER BY folder LIMIT 1) FROM child WHERE called IS NOT NULL)"
            " SELECT called FROM child WHERE called <> ''",
            (key, *self._values, _end(key)),
        )
        return sorted((name for (name,) in rows), key=name_order)

    def counts(self, folder: str) -> dict[str, int]:
        """Count the own items of a folder and of each one below it."""
        key = folder_key(folder)
        rows = self._db.execute(
            f"SELECT folder, count(*) FROM {self._rows} AND folder >= ? AND folder < ? GROUP BY folder",
            (*self._values, key, _end(key)),
        )
        return {key_path(found): count for found, count in rows}

    def _entries(self, folder: str, side: str, limit: int) -> list[Entry]:
        """Read the possible front pages, each marked as one, or the items after them."""
        rows = self._db.execute(
            f"SELECT record.item, title, kind, name, time, owner, audience, position, dated FROM {self._rows}"
            f" AND folder = ? AND position {side} ? ORDER BY position, item_state.item LIMIT ?",
            (*self._values, folder_key(folder), AFTER_FRONTS, limit),
        )
        return [
            Entry._make((*row, rank == FRONT_PAGE_RANK or position.startswith(FRONT), rank or None, dated))
            for *row, position, dated in rows
            for rank in [position.partition(RANKED)[2].partition(" ")[0]]
        ]

    def _folders(self, folder: str) -> Iterator[Folder]:
        settings = settings_in(self._db, self.tree, folder)
        for name in self.subfolders(folder):
            path, one = folder_key(folder) + name, settings.get(name)
            yield Folder(path) if one is None else Folder(path, one.title, one.rank)

    def _titled(self, folder: Folder) -> Folder:
        """Give an untitled folder its front page's title, unless that is "Home" or "README"."""
        front = None if folder.title else self.front(folder.path)
        if front and front.title.casefold() not in (*FRONT_NAMES, (front.name or "").casefold()):
            return folder._replace(title=front.title)
        return folder


def outside_of(circles: Collection[str]) -> str:
    """Return a further SQL condition on `item_state`, whose parameters are these circles."""
    return f" AND coalesce(item_state.circle, '') NOT IN ({', '.join('?' * len(circles))})" if circles else ""


def whole_tree(db: sqlite3.Connection, tree: str, me: AuthorId, now: int) -> TreeReader:
    """Make a reader of all that is in a circle's tree, or in the user's own."""
    if tree == OWN_TREE:
        return TreeReader(db, Filter(now=now), me)
    return TreeReader(db, Filter(audience=tree, now=now), None)


def _front_among(entries: Iterable[Entry]) -> Entry | None:
    """Choose the item that is ranked as the front page, else the first that is named like one."""
    return min(
        (one for one in entries if one.is_front), key=lambda one: one.rank != FRONT_PAGE_RANK, default=None
    )


def _sort_key(one: Child) -> tuple[str, bytes]:
    if isinstance(one, Folder):
        return position_of(one.rank, one.name), one.path.encode()
    return FRONT if one.is_front else position_of(one.rank, one.title), one.item


def _end(key: str) -> str:
    return key[:-1] + "0"  # "0" follows "/" in ASCII
