"""The missing contents that the user has tried to open, which are fetched when a peer next has them."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import Cid
from pknd.storage.store.settings import REQUESTED_CONTENT

_MAX_REQUESTS = 500
_REQUEST_LIFETIME_MS = 30 * 24 * 3_600_000


def requested_versions(db: sqlite3.Connection, now: int) -> set[Cid]:
    times = REQUESTED_CONTENT.members(db)
    return {Cid(bytes.fromhex(key)) for key, time in times.items() if now - time < _REQUEST_LIFETIME_MS}


def remember_request(db: sqlite3.Connection, version: Cid, now: int) -> None:
    """Note a request, and forget the oldest ones beyond the limit."""
    REQUESTED_CONTENT.of(version).put(db, now)
    times = REQUESTED_CONTENT.members(db)
    for key in sorted(times, key=times.__getitem__)[:-_MAX_REQUESTS]:
        REQUESTED_CONTENT.of(key).remove(db)


def forget_ended_requests(db: sqlite3.Connection, now: int) -> None:
    """Forget the requests that have expired, whose contents have arrived, or whose versions are gone."""
    query = "SELECT 1 FROM record JOIN payload ON payload.record = record.rowid WHERE id = ? AND NOT complete"
    for key, time in REQUESTED_CONTENT.members(db).items():
        if now - time >= _REQUEST_LIFETIME_MS or not db.execute(query, (bytes.fromhex(key),)).fetchone():
            REQUESTED_CONTENT.of(key).remove(db)
