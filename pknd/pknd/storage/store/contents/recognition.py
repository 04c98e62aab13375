"""The queue of scans and recordings for text recognition on this machine, with the outcome of each."""

import json
import sqlite3
from collections.abc import Collection, Mapping
from typing import NamedTuple

from pkn_protocol.file_formats import suffix_of
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.recognised import RECOGNISED_MARK, SCAN, SPEECH, read_part, recognition_kind_of
from pknd.formats.capture.files.media_types import OCTET_STREAM, RECORDING_SIGNATURES
from pknd.storage.store.index.file_uses import queue_link_check
from pknd.storage.store.records.items.states import state_records_of
from pknd.storage.store.records.lookup import (
    COLUMNS,
    StoredRecord,
    decode_stored,
    get_by_rowid,
    stored_from_row,
)
from pknd.storage.store.settings import RECOGNISED_WITH

_BATCH_SIZE = 500
_IN_SCOPE_SQL = (
    "record.head AND (record.signer = :device AND NOT coalesce(instr(record.audience, '/'), 0)"
    " OR record.audience IN (SELECT value FROM json_each(:teams))"
    " AND (:everybody OR record.signer = :device))"
)
_FROM_QUEUE_SQL = (
    "FROM recognition CROSS JOIN record ON record.rowid = recognition.record"  # noqa: S608
    " CROSS JOIN payload ON payload.record = record.rowid WHERE recognition.kind NOT NULL AND "
    f"{_IN_SCOPE_SQL} AND (:speech OR recognition.kind != '{SPEECH}')"
    " AND NOT EXISTS (SELECT 1 FROM file_use WHERE file_use.item = record.item AND is_unlinked)"
)


class RecognitionScope(NamedTuple):
    """The selection of files in which a device recognises words (by OCR or transcription)."""

    device: bytes
    """This device. The files that it has signed outside any team are always selected."""
    teams: Collection[str]
    """The teams in which this device may write. The files that it has signed there are selected too."""
    everybody: bool
    """Whether other devices' files in `teams` are selected too."""
    speech: bool
    """Whether recordings are taken from the queue. They enter it in any case."""

    @property
    def sql_parameters(self) -> dict[str, object]:
        return {**self._asdict(), "teams": json.dumps([*self.teams])}


class RecognitionJob(NamedTuple):
    """The state of one file's recognition, as stored in the table `recognition`."""

    is_done: bool = False
    problem: str | None = None
    no_words: str | None = None
    """The reason why no words were recognised in the file, if none were."""
    asked: int = 0
    """Number of the user's pending requests to recognise the file again."""
    agreed: bytes | None = None
    """A digest of the erasures that the user was warned of before the file was recognised again.

    The value is None until the first attempt has ended.
    """


_JOB_COLUMNS = ", ".join(RecognitionJob._fields)


def read_job(db: sqlite3.Connection, version: StoredRecord) -> RecognitionJob:
    query = f"SELECT {_JOB_COLUMNS} FROM recognition WHERE record = ?"  # noqa: S608
    return RecognitionJob(*db.execute(query, (version.rowid,)).fetchone() or ())


def list_unqueued_files(db: sqlite3.Connection, scope: RecognitionScope) -> list[StoredRecord]:
    """List one batch of the files in the scope that have no row in the queue yet."""
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record INDEXED BY record_kind WHERE kind = 'file'"  # noqa: S608
        f" AND rowid NOT IN (SELECT record FROM recognition) AND {_IN_SCOPE_SQL} LIMIT {_BATCH_SIZE}",
        scope.sql_parameters,
    )
    return list(map(stored_from_row, rows))


def enqueue(db: sqlite3.Connection, files: Collection[StoredRecord]) -> None:
    """Add files to the queue.

    If a file's version has the same payload as an earlier version, it takes over the earlier version's
    result.
    """
    # A new title is no reason to read a file again.
    db.executemany(
        f"INSERT OR IGNORE INTO recognition (record, kind, is_offered, {_JOB_COLUMNS})"  # noqa: S608
        f" SELECT new.rowid, ?, is_offered, {_JOB_COLUMNS} FROM record AS new CROSS JOIN record AS old"
        " CROSS JOIN recognition ON record = old.rowid WHERE new.id = ? AND old.id = ?",
        [
            (_recognition_kind(version.record), version.record.id, old.record.id)
            for version in files
            if version.record.item
            for old in sorted(state_records_of(db, version.record.item), key=lambda old: -old.rowid)
            if old.record.is_item and body_of(old.record).payload == body_of(version.record).payload
        ],
    )
    db.executemany(
        "INSERT OR IGNORE INTO recognition (record, kind) SELECT rowid, ? FROM record WHERE id = ?",
        [(_recognition_kind(version.record), version.record.id) for version in files],
    )
    for version in files:
        if _recognition_kind(version.record):
            queue_link_check(db, version.record.item_id)


def _recognition_kind(version: Record) -> str | None:
    item = body_of(version)
    is_untyped_recording = (
        item.payload
        and item.payload.type == OCTET_STREAM
        and suffix_of(item.name or "") in RECORDING_SIGNATURES
    )
    return SPEECH if is_untyped_recording else recognition_kind_of(version)


def next_file(
    db: sqlite3.Connection,
    scope: RecognitionScope,
    kinds: Collection[str],
    absent: Collection[int],
    paused: Collection[int],
) -> StoredRecord | None:
    """Choose the next waiting file to recognise.

    The criteria are, in this order: files whose content is stored, first attempts before repeated ones, scans
    before recordings, and newer files.

    A rowid in `absent` is skipped until the file's content has arrived. A rowid in `paused` is always
    skipped.
    """
    row = db.execute(
        f"SELECT record.rowid {_FROM_QUEUE_SQL} AND NOT is_done"  # noqa: S608
        " AND recognition.kind IN (SELECT value FROM json_each(:kinds))"
        " AND (complete OR record.rowid NOT IN (SELECT value FROM json_each(:absent)))"
        " AND record.rowid NOT IN (SELECT value FROM json_each(:paused))"
        f" ORDER BY complete DESC, asked, recognition.kind = '{SCAN}' DESC, record.rowid DESC LIMIT 1",
        {
            **scope.sql_parameters,
            "kinds": json.dumps([*kinds]),
            "absent": json.dumps([*absent]),
            "paused": json.dumps([*paused]),
        },
    ).fetchone()
    return None if row is None else get_by_rowid(db, row[0])


def is_in_scope(db: sqlite3.Connection, version: StoredRecord, scope: RecognitionScope) -> bool:
    query = f"SELECT 1 FROM record WHERE id = :id AND {_IN_SCOPE_SQL}"  # noqa: S608
    return db.execute(query, {**scope.sql_parameters, "id": version.record.id}).fetchone() is not None


def finish_job(db: sqlite3.Connection, version: StoredRecord, job: RecognitionJob, *, offer: bool) -> None:
    """Mark a job as done, unless the user has meanwhile asked to recognise the file again.

    With `offer`, the user is offered another attempt.
    """
    db.execute(
        "UPDATE recognition SET is_done = 1, problem = ?, no_words = ?, asked = 0, agreed = ?,"
        " is_offered = is_offered OR ? WHERE record = (SELECT rowid FROM record WHERE id = ?) AND asked = ?",
        (job.problem, job.no_words, job.agreed or b"", offer, version.record.id, job.asked),
    )


def record_engines(db: sqlite3.Connection, names: Mapping[str, str], missing_packs: Collection[str]) -> bool:
    """Store which engine (language packs or speech model) recognises each kind of file.

    Return whether any engine has changed. The result is also True if none was stored yet, as after an
    upgrade.

    When the engine for a kind of file changes, the user is offered to recognise the finished files of that
    kind again. No offer is made if the earlier engine had one of the `missing_packs`, the packs that are
    wanted but not installed. Losing a pack promises no better result.
    """
    stored_engines_by_kind = {kind: RECOGNISED_WITH.of(kind).get(db) for kind in names}
    for kind, name in names.items():
        earlier_engine = stored_engines_by_kind[kind] or name
        if earlier_engine != name and set(earlier_engine.split("+")).isdisjoint(missing_packs):
            db.execute("UPDATE recognition SET is_offered = 1 WHERE is_done AND kind = ?", (kind,))
        RECOGNISED_WITH.of(kind).put(db, name)
    return stored_engines_by_kind != names


def withdraw_offers(db: sqlite3.Connection, versions: Mapping[Cid, bool]) -> None:
    """Stop offering the user another recognition of the given versions.

    `versions` maps each version to whether it has a transcript. For a version that has one, `no_words` is
    cleared.
    """
    db.executemany(
        "UPDATE recognition SET is_offered = 0, no_words = CASE WHEN NOT ?2 THEN no_words END"
        " WHERE record = (SELECT rowid FROM record WHERE id = ?1)",
        versions.items(),
    )


def is_queued(db: sqlite3.Connection, version: StoredRecord, scope: RecognitionScope) -> bool:
    query = f"SELECT 1 {_FROM_QUEUE_SQL} AND recognition.record = :row"
    return db.execute(query, {**scope.sql_parameters, "row": version.rowid}).fetchone() is not None


def queued_rows(db: sqlite3.Connection, scope: RecognitionScope, *, offered: bool = False) -> list[int]:
    return [
        row
        for (row,) in db.execute(
            f"SELECT record.rowid {_FROM_QUEUE_SQL} AND is_offered >= {offered:d}", scope.sql_parameters
        )
    ]


def requeue_versions(db: sqlite3.Connection, agreed: Mapping[Cid, bytes], answered: Collection[Cid]) -> None:
    """Queue the versions in `agreed` for another recognition.

    `agreed` maps each version to its new `RecognitionJob.agreed`. The offer of another attempt is withdrawn
    for these versions, and also for the versions in `answered`.
    """
    where_version = "WHERE record = (SELECT rowid FROM record WHERE id = ?1)"
    db.executemany(f"UPDATE recognition SET is_offered = 0 {where_version}", zip((*agreed, *answered)))  # noqa: S608
    db.executemany(
        f"UPDATE recognition SET is_done = 0, asked = asked + 1, agreed = ?2 {where_version}",  # noqa: S608
        agreed.items(),
    )


def count_progress(db: sqlite3.Connection, scope: RecognitionScope) -> list[int]:
    """Count the queue's files as [done, all, waiting for content, without words, offered for another try]."""
    sums = "total(is_done), count(*), total(NOT (is_done OR complete)), total(is_done AND no_words NOT NULL)"
    return list(
        map(
            int,
            db.execute(
                f"SELECT {sums}, total(is_offered) {_FROM_QUEUE_SQL}", scope.sql_parameters
            ).fetchone(),
        )
    )


def list_problems(db: sqlite3.Connection, scope: RecognitionScope) -> list[tuple[int, str]]:
    """List (row, problem) for the finished files whose recognition had a problem, newest first."""
    query = f"SELECT record.rowid, problem {_FROM_QUEUE_SQL} AND is_done AND problem NOT NULL ORDER BY 1 DESC"
    return db.execute(query, scope.sql_parameters).fetchall()


def has_recognised_speech(db: sqlite3.Connection, device: bytes) -> bool:
    """Tell whether a device has written the words of a recording, and not merely corrected them.

    A finished job would prove nothing, since a transcript or a colleague's words finish it too.
    """
    rows = db.execute(
        "SELECT part.block FROM recognition CROSS JOIN record AS file ON file.rowid = recognition.record"
        " CROSS JOIN record AS part ON part.item = file.item AND part.mark = ?"
        " WHERE recognition.kind = ? AND part.signer = ?",
        (RECOGNISED_MARK, SPEECH, device),
    ).fetchall()
    parts = (read_part(decode_stored(block)) for (block,) in rows)
    return any(part and not (part.edits or part.erasures) for part in parts)
