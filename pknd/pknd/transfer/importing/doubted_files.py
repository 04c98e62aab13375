"""Files that look new, but that the user may have retracted or kept private (SPEC, Recovery).

A retraction names no file, and friends hold no private item. So only the home that imported a file knows.
"""

from __future__ import annotations

import sqlite3
from pathlib import Path

from pkn_protocol.records.ids import AuthorId
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.pause import RECOVERY, Rollback, last_rollback
from pknd.storage.store.records.lookup import get
from pknd.storage.store.social.own_settings import shares_state
from pknd.storage.store.sources.source_files import places_below, was_doubted
from pknd.transfer.importing.survey import Survey

DOUBTED = "it may have been retracted or private before (this machine cannot tell)"
_NEVER = 2**63 - 1


def find_doubted(db: sqlite3.Connection, survey: Survey, me: AuthorId) -> None:
    """Set `is_doubted` for the files of a survey that would be shared as new items; blocking."""
    new = [
        one
        for one in survey.files.values()
        if one.source is None
        and not one.is_retracted
        and PRIVATE not in (survey.asked or survey.default, one.readers.stated)
    ]
    if not new or ((rollback := last_rollback(db)) is None and not shares_state(db)):
        return
    loss = rollback if rollback is not None and _lost_decisions(db, rollback, me) else None
    all_are_old = _was_imported_before(db, survey, loss, me)
    for one in new:
        is_old = all_are_old or (loss is not None and _is_older(survey.path(one.number), loss.time))
        one.is_doubted = is_old or was_doubted(db, one.file)


def _lost_decisions(db: sqlite3.Connection, rollback: Rollback, me: AuthorId) -> bool:
    """Tell whether a rollback may have lost the user's decision against sharing a file."""
    return rollback.cause == RECOVERY or _has_retracted(db, me, rollback.as_of, rollback.time)


def _was_imported_before(db: sqlite3.Connection, survey: Survey, loss: Rollback | None, me: AuthorId) -> bool:
    """Tell whether a lost state or another machine may know these files. The time of a copy says nothing."""
    returned = [] if survey.returned is None else survey.returned.found
    if loss is not None:
        versions = (get(db, source.record) for source in returned)
        if any(held is not None and held.record.time <= loss.time for held in versions):
            return True
    are_on_their_way = loss is not None and loss.cause == RECOVERY and not loss.reviewed
    are_shared = bool(returned) and shares_state(db) and _has_retracted(db, me, 0, _NEVER)
    # After a first import, a file without an item is one that this machine is the first to see.
    return (are_on_their_way or are_shared) and not any(places_below(db, root) for root in survey.roots)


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
