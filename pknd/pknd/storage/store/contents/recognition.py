"""The queue of files whose words this machine recognises, with the outcome of each."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Collection
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Record
from pkn_protocol.records.recognised import SCAN, kind_of
from pknd.storage.store.index.file_uses import track_use
from pknd.storage.store.records.lookup import COLUMNS, Held, get_row, held_of_row

_AT_ONCE = 500
_WITHOUT_DECODER = ("image/heic", "image/heif", "image/jxl")
_IN_SCOPE = (
    "record.head AND (record.signer = :device AND NOT coalesce(instr(record.audience, '/'), 0)"
    " OR record.audience IN (SELECT value FROM json_each(:teams))"
    " AND (:everybody OR record.signer = :device))"
)
_QUEUE = (
    "FROM recognition CROSS JOIN record ON record.rowid = recognition.record"  # noqa: S608
    f" CROSS JOIN payload ON payload.record = record.rowid WHERE recognition.kind NOT NULL AND {_IN_SCOPE}"
    " AND NOT EXISTS (SELECT 1 FROM file_use WHERE file_use.item = record.item AND is_unlinked)"
)


class Scope(NamedTuple):
    """The files that a device signed. With `everybody`, also all others in the `teams` where it writes."""

    device: bytes
    teams: Collection[str]
    everybody: bool

    @property
    def values(self) -> dict[str, object]:
        return {**self._asdict(), "teams": json.dumps([*self.teams])}


def new_files(db: sqlite3.Connection, scope: Scope) -> list[Held]:
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record INDEXED BY record_kind WHERE kind = 'file'"  # noqa: S608
        f" AND rowid NOT IN (SELECT record FROM recognition) AND {_IN_SCOPE} LIMIT {_AT_ONCE}",
        scope.values,
    )
    return list(map(held_of_row, rows))


def enqueue(db: sqlite3.Connection, files: Collection[Held]) -> None:
    db.executemany(
        "INSERT OR IGNORE INTO recognition (record, kind) SELECT rowid, ? FROM record WHERE id = ?",
        [(_kind(held.record), held.record.id) for held in files],
    )
    for held in files:
        if _kind(held.record):
            track_use(db, held.record.item_id)


def _kind(version: Record) -> str | None:
    payload = body_of(version).payload
    return None if payload is None or payload.type in _WITHOUT_DECODER else kind_of(version)


def next_file(
    db: sqlite3.Connection, scope: Scope, kinds: Collection[str], absent: Collection[int]
) -> Held | None:
    """Choose a waiting file: those that are here first, then the quick scans, then the newest."""
    row = db.execute(
        f"SELECT record.rowid {_QUEUE} AND NOT is_done"  # noqa: S608
        " AND recognition.kind IN (SELECT value FROM json_each(:kinds))"
        " AND (complete OR record.rowid NOT IN (SELECT value FROM json_each(:absent)))"
        f" ORDER BY complete DESC, recognition.kind = '{SCAN}' DESC, record.rowid DESC LIMIT 1",
        {**scope.values, "kinds": json.dumps([*kinds]), "absent": json.dumps([*absent])},
    ).fetchone()
    return None if row is None else get_row(db, row[0])


def is_in_scope(db: sqlite3.Connection, held: Held, scope: Scope) -> bool:
    query = f"SELECT 1 FROM record WHERE id = :id AND {_IN_SCOPE}"  # noqa: S608
    return db.execute(query, {**scope.values, "id": held.record.id}).fetchone() is not None


def note_outcome(db: sqlite3.Connection, held: Held, problem: str | None) -> None:
    db.execute(
        "UPDATE recognition SET is_done = 1, problem = ?"
        " WHERE record = (SELECT rowid FROM record WHERE id = ?)",
        (problem, held.record.id),
    )


def retry_failed(db: sqlite3.Connection) -> None:
    db.execute("DELETE FROM recognition WHERE problem NOT NULL")


def progress(db: sqlite3.Connection, scope: Scope) -> tuple[int, int, int]:
    """Count the files that are done, all files, and the waiting ones whose content is missing."""
    query = f"SELECT total(is_done), count(*), total(NOT (is_done OR complete)) {_QUEUE}"
    done, total, absent = db.execute(query, scope.values).fetchone()
    return int(done), total, int(absent)


def problems(db: sqlite3.Connection, scope: Scope) -> list[tuple[int, str]]:
    """List the rows of the files that lack some words, with the reasons, newest first."""
    query = f"SELECT record.rowid, problem {_QUEUE} AND problem NOT NULL ORDER BY 1 DESC"
    return db.execute(query, scope.values).fetchall()
