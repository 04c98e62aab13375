"""The texts of each item that the user last read on this machine, for "what changed"."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.records.ids import cid_text, parse_cid
from pknd.base import log
from pknd.storage.store.errors import DiskFull, StoreDamaged
from pknd.storage.store.store import Store


class ReadMarks:
    """A text is named by its versions, as in `ItemDetail.shown`. A deleted version takes its marks along.

    Two texts are noted, since a reader opens a page before they ask what changed.
    """

    def __init__(self, store: Store) -> None:
        self._store = store

    async def note(self, item: str, shown: Sequence[str]) -> bool:
        """Note that the user reads a text. Return whether they read another one the last time."""
        texts = await self._store.read(lambda db: read_texts(db, item))
        if texts[:1] == [list(shown)]:
            return False
        try:
            await self._store.write(lambda db: _put(db, item, [shown, *texts[:1]]))
        except (DiskFull, StoreDamaged) as error:
            # Neither must keep the user from reading.
            log.failure("reading.not_noted", error)
        return bool(texts)

    async def before(self, item: str, shown: Sequence[str]) -> tuple[str, ...]:
        """Return the text that the user read before the current one, if any."""
        texts = await self._store.read(lambda db: read_texts(db, item))
        return next((tuple(one) for one in texts if one != list(shown)), ())


def read_texts(db: sqlite3.Connection, item: str) -> list[list[str]]:
    """List the noted texts of an item, the last one first."""
    texts: dict[int, list[str]] = {}
    for age, version in db.execute(
        "SELECT age, id FROM read_mark CROSS JOIN record ON record.rowid = read_mark.record"
        " WHERE read_mark.item = ? ORDER BY age, position",
        (parse_cid(item),),
    ):
        texts.setdefault(age, []).append(cid_text(version))
    return list(texts.values())


def _put(db: sqlite3.Connection, item: str, texts: Sequence[Sequence[str]]) -> None:
    cid = parse_cid(item)
    db.execute("DELETE FROM read_mark WHERE item = ?", (cid,))
    db.executemany(
        "INSERT INTO read_mark SELECT ?, ?, ?, rowid FROM record WHERE id = ?",
        [(cid, age, at, parse_cid(one)) for age, text in enumerate(texts) for at, one in enumerate(text)],
    )
