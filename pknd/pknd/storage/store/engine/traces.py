"""Markers in table `erasure` for traces of deleted data, and their erasure from a copy of the database."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

from pknd.storage.store.engine.corruption import check_integrity
from pknd.storage.store.engine.page_file import PageFile

PAGE_TRACES = b""
"""Pseudo-CID for deleted data in unused page space."""
STRAY_FILES = b"\x00"
"""Pseudo-CID for partial blocks and files without a row."""
BACKUP_TRACES = b"\x01"
"""Pseudo-CID for deleted data that only the backups still hold."""
PASS_IN_PROGRESS = b"\x02"
"""Pseudo-CID that replaces `PAGE_TRACES` while an erasure pass runs.

A retraction during the pass adds `PAGE_TRACES` again, and so gets another pass.
"""
DEFERRED_TRACES = b"\x03"
"""Pseudo-CID for other people's deletions. It later turns into `PAGE_TRACES` and `STRAY_FILES`."""
_MIN_SCHEMA_VERSION = 59
"""Oldest schema whose copies are erased, since older databases may have another index.

They are copied only before an upgrade, and an erasure pass follows that.
"""


def erase_from_copy(path: Path) -> str | None:
    """Erase the traces of deleted data from an intact copy of the database.

    Return the integrity problem if erasing has damaged the copy, else None. No connection to the copy may
    write afterwards.
    """
    with closing(sqlite3.connect(path)) as db, db:
        if db.execute("PRAGMA user_version").fetchone()[0] < _MIN_SCHEMA_VERSION:
            return None
        if not db.execute(
            "SELECT 1 FROM erasure WHERE cid IN (?, ?, ?)", (PAGE_TRACES, PASS_IN_PROGRESS, DEFERRED_TRACES)
        ).fetchall():
            return None
        # Most backups do not need the code of search.
        from pknd.storage.store.index.index import purge_removed_documents

        db.executescript("PRAGMA secure_delete = ON; PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF")
        purge_removed_documents(db)
    with closing(PageFile(path)) as page_file:
        position = 0
        while position < page_file.size:
            position = page_file.erase_unused(position)
    with closing(sqlite3.connect(path)) as db:
        return check_integrity(db)
