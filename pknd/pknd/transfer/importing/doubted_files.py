"""Files that look new, but that the user may have retracted or kept private (SPEC, Recovery).

A retraction names no file, and friends hold no private item. So only the home that imported a file knows.
"""

from __future__ import annotations

import sqlite3
from pathlib import Path

from pkn_protocol.records.ids import AuthorId
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.pause import RECOVERY, Rollback, last_rollback
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.social.own_settings import has_met_other_device
from pknd.storage.store.sources.source_files import SourceFile, is_maybe_retracted, source_paths_below
from pknd.transfer.importing.scan import ImportScan

DOUBTED = "it may have been deleted or private before (this machine cannot tell)"
_NEVER = 2**63 - 1


def find_doubted(db: sqlite3.Connection, scan: ImportScan, me: AuthorId) -> list[SourceFile]:
    """Set `is_doubted` for files that would be shared as new items; blocking. Return lasting doubts."""
    new = [
        one
        for one in scan.files.values()
        if one.source is None
        and not one.is_retracted
        and PRIVATE
        not in (scan.asked or one.readers.stated_in_file or scan.default, one.readers.stated_in_file)
    ]
    if not new or ((rollback := last_rollback(db)) is None and not has_met_other_device(db)):
        return []
    loss = rollback if rollback is not None and _lost_decisions(db, rollback, me) else None
    old_roots = _imported_before(db, scan, loss, me)
    for one in new:
        path = scan.path(one.number)
        is_below = any(place.is_relative_to(root) for root in old_roots for place in (path, one.file.path))
        is_old = is_below or (loss is not None and _is_older(path, loss.time))
        one.is_doubted = is_old or is_maybe_retracted(db, one.file)
    lasting = [one.file for one in new if one.is_doubted]
    # Until the review, lost retractions may be on their way from peers. A follower waits for it anyway.
    if rollback is not None and not scan.keeps and not rollback.reviewed:
        for one in new:
            one.is_doubted = one.is_doubted or _is_older(scan.path(one.number), rollback.time)
    return lasting


def _lost_decisions(db: sqlite3.Connection, rollback: Rollback, me: AuthorId) -> bool:
    """Tell whether a rollback may have lost the user's decision against sharing a file."""
    return rollback.cause == RECOVERY or _has_retracted(db, me, rollback.as_of, rollback.time)


def _imported_before(
    db: sqlite3.Connection, scan: ImportScan, loss: Rollback | None, me: AuthorId
) -> list[Path]:
    """List the folders that a lost state or another machine may know. The time of a copy says nothing."""
    returned = [] if scan.returned is None else scan.returned.matched_sources
    if loss is not None:
        versions = (get_record(db, source.record) for source in returned)
        if any(held is not None and held.record.time <= loss.time for held in versions):
            return list(scan.roots)
    are_on_their_way = loss is not None and loss.cause == RECOVERY and not loss.reviewed
    are_shared = has_met_other_device(db) and _has_retracted(db, me, 0, _NEVER)

    def is_first_import(root: Path) -> bool:
        # After a first import, a file without an item is one that this machine is the first to see.
        known, met = len(source_paths_below(db, root)), sum(one.path.is_relative_to(root) for one in returned)
        return (are_on_their_way and not known) or (are_shared and met > 0 and met >= known)

    return list(filter(is_first_import, scan.roots))


def _has_retracted(db: sqlite3.Connection, me: AuthorId, after: int, until: int) -> bool:
    found = db.execute(
        "SELECT 1 FROM record WHERE kind = 'retraction' AND author = ? AND time BETWEEN ? AND ?"
        " AND item IS NOT NULL",
        (me, after, until),
    )
    return found.fetchone() is not None


def _is_older(path: Path, time: int) -> bool:
    try:
        return path.stat().st_mtime * 1000 <= time
    except OSError:
        return True  # It was read a moment ago, and its text may still be in memory.
