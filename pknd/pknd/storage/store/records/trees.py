"""Reading a collection folder by folder, at a cost that does not grow with the other folders' items."""

# ruff: noqa: S608
from __future__ import annotations

import sqlite3
from typing import NamedTuple

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.rosters import name_in
from pknd.storage.store.records.lookup import Filter, filter_clauses
from pknd.storage.store.records.places import FRONT, folder_key, key_path, name_order


class Entry(NamedTuple):
    item: Cid
    title: str
    kind: str
    name: str | None
    time: int
    owner: AuthorId
    audience: str | None
    is_front: bool


class TreeReader:
    """Reader of the items that match a filter, and that `owner` began if one is given."""

    def __init__(self, db: sqlite3.Connection, wanted: Filter, owner: AuthorId | None) -> None:
        self._db = db
        clause, self._values = filter_clauses(wanted)
        circle = wanted.audience if name_in(wanted.audience or "") is not None else None
        for column, value in (("circle", circle), ("owner", owner)):
            if value is not None:
                clause += f" AND item_state.{column} = ?"
                self._values.append(value)
        self._rows = (
            "item_state CROSS JOIN record ON record.rowid = item_state.record"
            f" WHERE live AND NOT attached AND {clause}"
        )

    def entries(self, folder: str, *, limit: int = -1, skip: int = 0) -> list[Entry]:
        """List a folder's own items: the front page, then the others by title."""
        rows = self._db.execute(
            f"SELECT record.item, title, kind, name, time, owner, audience, position FROM {self._rows}"
            " AND folder = ? ORDER BY position LIMIT ? OFFSET ?",
            (*self._values, folder_key(folder), limit, skip),
        )
        return [
            Entry._make((*row, number == 0 and position.startswith(FRONT)))
            for number, (*row, position) in enumerate(rows, skip)
        ]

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


def _end(key: str) -> str:
    return key[:-1] + "0"  # "0" follows "/" in ASCII
