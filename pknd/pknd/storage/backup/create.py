"""Creation of a backup.

A backup has a snapshot of the database, the keys, the settings, and the contents of the user's own items.
"""

from __future__ import annotations

import contextlib
import io
import os
import sqlite3
import tarfile
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Item
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.base.disk import FileReplacement, set_aside
from pknd.base.errors import DomainError
from pknd.storage.backup.completeness import (
    incomplete_backup_path,
    may_hold_unique_data,
    record_missing_contents,
)
from pknd.storage.backup.envelope import MAGIC, DecryptingReader, EncryptingWriter, read_header
from pknd.storage.home import Home
from pknd.storage.keys.secrets import KEY_FILES, read_author_id, read_backup_passphrase, read_device_key
from pknd.storage.store.contents.blocks import get_block
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.engine.backups import remove_orphaned_snapshots, snapshot_prefix
from pknd.storage.store.engine.database import DATABASE_NAME
from pknd.storage.store.engine.readers import open_reader
from pknd.storage.store.engine.traces import erase_from_copy
from pknd.storage.store.errors import BackupFailed
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.deleting.kept_records import has_kept_tables
from pknd.storage.store.records.lookup import decode_stored
from pknd.storage.store.social.people import device_block

Progress = Callable[[int, int, str], None]
"""Callback that gets the bytes done, the total bytes (0 if unknown), and the name of the current step."""
_BLOCK_IN_DATABASE_ROW = 0
"""Value of the column `block.place` for a block that is stored inside the database."""
_BLOCK_IN_USERS_FILE = 2
"""Value of the column `block.place` for a block that is read from the user's original file."""


@value_class
class BackupReport:
    """Summary of a new backup."""

    file: str
    bytes: int
    items: int
    lost: int
    """Number of the user's contents that are no longer on this machine, because their files changed."""
    lacking: tuple[str, ...] = ()
    """Names of the current items whose content is not in the backup."""
    earlier: str | None = None
    """Path of an earlier backup that was kept instead of being replaced."""


def make_backup(
    home: Home,
    target: Path,
    *,
    with_files: bool,
    now: int,
    random_bytes: Callable[[int], bytes],
    progress: Progress,
    mark_incomplete: bool = False,
) -> BackupReport:
    """Write a backup, verify it by reading it back, and only then move it to `target`.

    The daemon may be running meanwhile. After any error, an earlier file at `target` is still there.

    If the backup lacks some contents and `target` exists, the backup gets ".incomplete" in its name. With
    `mark_incomplete`, it gets that name even if `target` does not exist.

    Raises:
        DomainError: there is nothing to back up, or the database is damaged. OSError, sqlite3.Error.
    """
    author = read_author_id(home.keys)
    device_key = read_device_key(home.keys)
    if author is None or device_key is None or not home.database.exists():
        raise DomainError(
            "nothing-to-back-up", f"there is no identity in {home.folder}", NextStep(Step.START)
        )
    _check_target(target)
    # It is encrypted, so its folder's rights will do.
    with FileReplacement(target, private=system.private_files_are_portable) as file_replacement:
        file = file_replacement.file
        with _snapshot_database(home, progress) as (db, snapshot_file):
            device_record = device_block(db, DeviceId(device_key.public))
            if device_record is None:
                raise DomainError(
                    "nothing-to-back-up",
                    "this device does not belong to its author yet",
                    NextStep(Step.START),
                )
            writer = EncryptingWriter(
                file,
                author=author,
                device_record=device_record,
                device_key=device_key,
                time=now,
                passphrase=read_backup_passphrase(home.keys),
                random_bytes=random_bytes,
            )
            lost_rows = _write_archive(
                writer, home, db, snapshot_file, author, with_files=with_files, progress=progress
            )
            writer.finish()
            size = file.tell()
            file.flush()
            system.sync_file(file.fileno())
            system.drop_cached(file.fileno())
            file.seek(0)
            DecryptingReader(file, read_header(file), writer.key).verify_to_end(
                lambda done: progress(done, size, "checking")
            )
            items = _count_own_items(db, author)
            missing_names = _name_missing_items(db, author, lost_rows)
            rollback = last_rollback(db)
        earlier_backup = None
        if missing_names and (mark_incomplete or target.exists()):
            earlier_backup = target if target.exists() else None
            target = incomplete_backup_path(target)
        if may_hold_unique_data(target, author, rollback, now=now):
            earlier_backup = set_aside(target)
        file_replacement.path = target
        file_replacement.commit()
    if with_files:
        record_missing_contents(home.folder, target, missing_names)
    return BackupReport(
        str(target),
        size,
        items,
        len(lost_rows),
        missing_names,
        None if earlier_backup is None else str(earlier_backup),
    )


@contextlib.contextmanager
def _snapshot_database(home: Home, progress: Progress) -> Iterator[tuple[sqlite3.Connection, IO[bytes]]]:
    """Copy and check the database. Yield a connection to the copy, and the copy as an open file."""
    remove_orphaned_snapshots(home.folder)
    with tempfile.TemporaryDirectory(prefix=snapshot_prefix(), dir=home.folder) as folder:
        path = Path(folder) / DATABASE_NAME
        path.touch(mode=0o600)
        progress(0, 0, "reading the database")
        with (
            contextlib.closing(open_reader(home.database)) as source,
            contextlib.closing(sqlite3.connect(path, isolation_level=None)) as copy,
        ):
            source.backup(copy, pages=-1)
            copy.execute("PRAGMA journal_mode = DELETE").fetchall()
            progress(0, 0, "checking the database")
            check_result = str(copy.execute("PRAGMA quick_check(1)").fetchone()[0])
            if check_result != "ok":
                raise DomainError(
                    ErrorCode.STORE_DAMAGED,
                    f"the database {home.database} is damaged, and was not backed up",
                    NextStep(Step.REPAIR, {"home": str(home.folder)}),
                )
        if problem := erase_from_copy(path):
            raise BackupFailed(home.folder, problem)
        with path.open("rb") as file, contextlib.closing(open_reader(path)) as db:
            yield db, file


def _write_archive(
    writer: EncryptingWriter,
    home: Home,
    db: sqlite3.Connection,
    copy: IO[bytes],
    author: AuthorId,
    *,
    with_files: bool,
    progress: Progress,
) -> set[int]:
    """Write the keys, the settings, the database and the blocks of the user's items to the archive.

    Return the rowids of the records for which a block could not be read.
    """
    blocks = _own_blocks(db, author, with_files=with_files)
    database_size = os.fstat(copy.fileno()).st_size
    total_bytes = database_size + sum(size for _, size in blocks)
    written_bytes = database_size
    lost_rows = set[int]()
    files = BlockFiles(home.blocks)
    # Streaming keeps memory constant, however large the backup is.
    with tarfile.open(fileobj=writer, mode="w|", bufsize=64 * 1024) as archive:
        for path in (*(home.keys / name for name in KEY_FILES), home.config):
            if path.exists():
                _add_to_archive(archive, path.relative_to(home.folder).as_posix(), path.read_bytes())
        tar_info = tarfile.TarInfo(DATABASE_NAME)
        tar_info.size = database_size
        tar_info.mode = 0o600
        archive.addfile(tar_info, _ProgressReader(copy, lambda read: progress(read, total_bytes, "saving")))
        for cid, size in blocks:
            try:
                block = get_block(db, files, cid)
            except OriginalChanged:
                block = None
            if block is None:
                lost_rows.update(
                    row for (row,) in db.execute("SELECT record FROM block_use WHERE cid = ?", (cid,))
                )
            else:
                _add_to_archive(archive, files.path(cid).relative_to(home.folder).as_posix(), block)
            written_bytes += size
            progress(written_bytes, total_bytes, "saving")
    return lost_rows


def _name_missing_items(db: sqlite3.Connection, author: AuthorId, lost_rows: set[int]) -> tuple[str, ...]:
    """List the user's current items whose content is missing from the backup.

    An item is named by the path that it was imported from, or else by its title. An item is not listed if its
    content is on another of the user's machines and never was on this machine.
    """
    rows = db.execute(
        "SELECT record.rowid, record.block, payload.complete, source.path FROM record"
        " JOIN payload ON payload.record = record.rowid LEFT JOIN source ON source.item = record.item"
        " WHERE record.author = ? AND record.head AND record.shown",
        (author,),
    )
    (device_count,) = db.execute(
        "SELECT count(*) FROM record WHERE kind = 'device' AND author = ?", (author,)
    ).fetchone()
    names = []
    for row, block, is_payload_complete, path in rows:
        if row in lost_rows or (not is_payload_complete and (path is not None or device_count == 1)):
            if path is not None:
                names.append(path.decode("utf-8", "replace"))
            elif isinstance(item := decode_stored(block).body, Item):
                names.append(item.title)
    return tuple(sorted(names))


class _ProgressReader(io.RawIOBase):
    """A file wrapper that reports its position after each read."""

    def __init__(self, file: IO[bytes], on_progress: Callable[[int], None]) -> None:
        self._file = file
        self._on_progress = on_progress

    def read(self, size: int = -1, /) -> bytes:
        data = self._file.read(size)
        self._on_progress(self._file.tell())
        return data


def _add_to_archive(archive: tarfile.TarFile, name: str, content: bytes) -> None:
    tar_info = tarfile.TarInfo(name)
    tar_info.size = len(content)
    tar_info.mode = 0o600
    archive.addfile(tar_info, io.BytesIO(content))


def _own_blocks(db: sqlite3.Connection, author: AuthorId, *, with_files: bool) -> list[tuple[Cid, int]]:
    """List (CID, size) for the blocks of the user's items, except the blocks stored inside the database."""
    # The command may read a database that an earlier program wrote.
    kept_blocks_sql = "UNION SELECT cid FROM kept_block" if has_kept_tables(db) else ""
    rows = db.execute(
        "SELECT cid, size FROM block WHERE cid IN"  # noqa: S608
        " (SELECT cid FROM record JOIN block_use ON block_use.record = record.rowid WHERE author = ?"
        f" {kept_blocks_sql}) AND place <> ? AND (? OR place <> ?)",
        (author, _BLOCK_IN_DATABASE_ROW, with_files, _BLOCK_IN_USERS_FILE),
    )
    return [(Cid(cid), size) for cid, size in rows]


def _count_own_items(db: sqlite3.Connection, author: AuthorId) -> int:
    row = db.execute("SELECT count(*) FROM record WHERE author = ? AND head AND shown", (author,)).fetchone()
    return int(row[0])


def _check_target(target: Path) -> None:
    """Refuse to replace anything but a backup or an empty file."""
    if target.is_dir():
        raise DomainError("bad-request", f"{target} is a folder", "name a file")
    if target.is_file():
        with target.open("rb") as file:
            if MAGIC.startswith(file.read(len(MAGIC))):
                return
    if target.exists():
        raise DomainError("conflict", f"{target} exists, and is not a backup", "choose another name")
