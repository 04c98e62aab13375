"""News about files that were deleted from a followed folder, and are still shared."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.news import DeletedFile
from pkn_protocol.records.ids import cid_text
from pknd.formats.capture.files.reading import format_path
from pknd.storage.store.sources.deleted_files import shared_without_files


def deleted_files(db: sqlite3.Connection, *, after: int) -> tuple[DeletedFile, ...]:
    return tuple(
        DeletedFile(format_path(file.path), cid_text(file.item), file.noticed, file.is_in_circle)
        for file in shared_without_files(db, after=after)
    )
