"""Warnings about the files of a followed folder, which are stored until the user has seen them."""

import sqlite3
from collections.abc import Iterable
from typing import Any

from pkn_protocol.control.steps import NoticeCode, joined
from pkn_protocol.control.work import FileNote
from pknd.storage.store.settings import Setting
from pknd.storage.store.store import Store

_MAX_WARNINGS = 200


class UnseenWarnings:
    """One folder's warnings of one kind, by file."""

    def __init__(self, store: Store, setting: Setting[Any], code: NoticeCode) -> None:
        self._store = store
        self._setting = setting
        self._code = code

    async def add(self, notes: Iterable[FileNote]) -> None:
        """Store those of an import's notes that are of this kind."""
        new = {file.path: file.note for file in notes if self._code.matches(file.note)}

        def add(db: sqlite3.Connection) -> None:
            warnings = (self._setting.get(db) or {}) | new
            self._setting.put(db, dict(list(warnings.items())[-_MAX_WARNINGS:]))

        if new:
            await self._store.write(add)

    async def list_lines(self) -> list[str]:
        warnings = await self._store.read(self._setting.get) or {}
        return [joined(path, warning, ": ") for path, warning in warnings.items()]

    async def take(self) -> dict[str, str]:
        """Return and forget the warnings in one transaction, since a scan may be adding others."""

        def take(db: sqlite3.Connection) -> dict[str, str]:
            warnings: dict[str, str] = self._setting.get(db) or {}
            self._setting.remove(db)
            return warnings

        return await self._store.write(take) if await self._store.read(self._setting.get) else {}
