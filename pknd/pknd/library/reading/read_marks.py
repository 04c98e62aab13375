"""The texts of each item that the user last read on this machine, for "what changed"."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Sequence

from pknd.base import log
from pknd.storage.store.errors import DiskFull, StoreDamaged
from pknd.storage.store.settings import get_setting, put_setting
from pknd.storage.store.store import Store


class ReadMarks:
    """A text is named by its versions, as in `ItemDetail.shown`.

    Two texts are noted, since a reader opens a page before they ask what changed.
    """

    def __init__(self, store: Store) -> None:
        self._store = store

    async def note(self, item: str, shown: Sequence[str]) -> bool:
        """Note that the user reads a text. Return whether they read another one the last time."""
        texts = await self._store.read(lambda db: _texts(db, item))
        if texts[:1] == [list(shown)]:
            return False
        value = json.dumps([list(shown), *texts[:1]]).encode()
        try:
            await self._store.write(lambda db: put_setting(db, _key(item), value))
        except (DiskFull, StoreDamaged) as error:
            # Neither must keep the user from reading.
            log.failure("reading.not_noted", error)
        return bool(texts)

    async def before(self, item: str, shown: Sequence[str]) -> tuple[str, ...]:
        """Return the text that the user read before the current one, if any."""
        texts = await self._store.read(lambda db: _texts(db, item))
        return next((tuple(one) for one in texts if one != list(shown)), ())


def _texts(db: sqlite3.Connection, item: str) -> list[list[str]]:
    return list(json.loads(get_setting(db, _key(item)) or b"[]"))


def _key(item: str) -> str:
    return f"read:{item}"
