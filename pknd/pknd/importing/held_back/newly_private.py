"""Shared files that a newer pkn keeps private, although the user has changed nothing.

The user may have meant to share such a file, so imports name it only once.
"""

import sqlite3
from collections.abc import Sequence

from pkn_protocol.records.ids import cid_text
from pknd.importing.scan import ImportScan
from pknd.storage.store.settings import IGNORED_ITEM


def find_unnamed_items(db: sqlite3.Connection, scan: ImportScan) -> dict[int, str]:
    """Find the shared files with a notice that the user has not seen. Return their item ids by number."""
    items = {
        number: cid_text(file.source.item)
        for number, file in scan.files.items()
        if file.source is not None and scan.verdict(number).notice is not None
    }
    return {number: item for number, item in items.items() if not IGNORED_ITEM.of(item).exists(db)}


def mark_newly_private(db: sqlite3.Connection, named_items: Sequence[str]) -> None:
    """Record that the user knows of these items."""
    for item in named_items:
        IGNORED_ITEM.of(item).put(db, b"")
