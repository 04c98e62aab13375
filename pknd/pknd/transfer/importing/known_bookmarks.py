"""Own bookmarks by address: an export continues them, whichever program or command they came from."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Item, Record
from pknd.formats.capture.captured import Captured, ItemKind
from pknd.library.sources.files import ADDED_TO
from pknd.storage.store.records.lookup import NO_FEED_ENTRY, get_row
from pknd.storage.store.sources.source_files import Source, SourceFile


class KnownBookmarks:
    """Index of the own bookmarks. The first question reads them all."""

    def __init__(self, me: AuthorId) -> None:
        self._me = me
        self._by_address: dict[str, Record] | None = None

    def take(self, db: sqlite3.Connection, file: SourceFile, captured: Captured) -> Source | None:
        """Find the item of an address, once. It counts as unchanged if the export adds nothing to it."""
        if captured.kind is not ItemKind.BOOKMARK or captured.url is None:
            return None
        if self._by_address is None:
            self._by_address = self._read(db)
        record = self._by_address.pop(captured.url, None)
        if record is None or not isinstance(record.body, Item):
            return None
        adds = bool(captured.text) or not set(captured.tags) <= set(record.body.tags)
        return Source(replace(file, digest=ADDED_TO) if adds else file, record.item_id, record.id)

    def _read(self, db: sqlite3.Connection) -> dict[str, Record]:
        rows = db.execute(
            "SELECT rowid FROM record WHERE author = ? AND kind = ? AND head AND shown"  # noqa: S608
            f" AND {NO_FEED_ENTRY} ORDER BY time",
            (self._me, ItemKind.BOOKMARK.value),
        ).fetchall()
        held = (get_row(db, row) for (row,) in rows)
        return {
            one.record.body.url: one.record
            for one in held
            if one is not None and isinstance(one.record.body, Item) and one.record.body.url is not None
        }
