"""The way from an item back to its file in a followed folder, for `pkn open` and `pkn edit`."""

import sqlite3
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.folders import ItemFile
from pkn_protocol.control.items import Published
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.file_formats import suffix_of
from pkn_protocol.pages.history import MAX_MERGED_TEXT_BYTES, body_of, mergeable_type
from pkn_protocol.records.model import Item, Record
from pknd.base.errors import DomainError
from pknd.followed_folders.own_thread import run_in_own_thread
from pknd.followed_folders.service import FollowedFolderService
from pknd.formats.capture.files.reading import format_path
from pknd.items.references import find_record
from pknd.items.service import Items
from pknd.items.sources.converted_files import is_converted
from pknd.items.sources.files import find_source_path, is_edited_since_file
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.sources.source_files import source_at
from pknd.storage.store.store import Store


class ItemFiles:
    """Service that finds an item's followed file, and imports it once the user has edited it."""

    def __init__(self, store: Store, items: Items, folders: FollowedFolderService) -> None:
        self._store = store
        self._items = items
        self._folders = folders

    async def find(self, ref: str) -> ItemFile:
        version, path = await self._store.read(lambda db: _find_version_and_file(db, ref))
        # A name that is no valid Unicode cannot be told to a client.
        if path is None or self._folders.follower_of(path) is None or format_path(path) != str(path):
            return ItemFile()
        file = await self._store.read(lambda db: _describe(db, version, path))
        if file.is_plain_text and not await run_in_own_thread(partial(_is_utf_8, path)):
            return replace(file, is_plain_text=False)
        return file

    async def import_now(self, ref: str) -> Published:
        """Import an item's file as its folder would after the rest period."""
        before, path = await self._store.read(lambda db: _find_version_and_file(db, ref))
        if path is None or (follower := self._folders.follower_of(path)) is None:
            problem = "this item has no file in a followed folder"
            raise DomainError(ErrorCode.CONFLICT, problem, NextStep(Step.LIST_FOLDERS))
        reason = await follower.import_now(path)
        after = await self._store.read(lambda db: _find_version_of_file(db, path))
        if after is None or reason:
            problem = f"{format_path(path)} was not published: {reason or 'it has no item now'!s}"
            raise DomainError(ErrorCode.CONFLICT, problem, NextStep(Step.LIST_FOLDERS))
        notes = tuple(filter(None, [follower.file_notes.get(format_path(path))]))
        return await self._items.build_publish_reply(after, notes, unchanged=after.id == before.id)


def _find_version_and_file(db: sqlite3.Connection, ref: str) -> tuple[Record, Path | None]:
    """Comments and old versions have no file."""
    version = find_record(db, ref).record
    is_current = isinstance(version.body, Item) and state_of(db, version.item_id).is_current(version.id)
    return version, find_source_path(db, version.item_id) if is_current else None


def _find_version_of_file(db: sqlite3.Connection, path: Path) -> Record | None:
    source = source_at(db, path)
    version = source and current_version(db, source.item)
    return version.record if version else None


def _describe(db: sqlite3.Connection, version: Record, path: Path) -> ItemFile:
    has_own_format = suffix_of(body_of(version).name or "") == suffix_of(path.name)
    is_text = mergeable_type(version) is not None and has_own_format and not is_converted(db, path)
    return ItemFile(
        str(path),
        is_plain_text=is_text,
        lacks_changes=len(state_of(db, version.item_id).heads) > 1 or is_edited_since_file(db, version),
    )


def _is_utf_8(path: Path) -> bool:
    try:
        with path.open(encoding="utf-8") as file:
            file.read(MAX_MERGED_TEXT_BYTES)
    except UnicodeDecodeError:
        return False
    return True
