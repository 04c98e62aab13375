"""New backup: a snapshot of the database, the keys, the settings, and the contents of own items."""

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
from pknd.base.disk import Replacement, set_aside
from pknd.base.errors import DomainError
from pknd.storage.backup.completeness import incomplete_name, may_hold_more, note_lacking
from pknd.storage.backup.envelope import MAGIC, OpeningReader, SealingWriter, read_header
from pknd.storage.home import Home
from pknd.storage.keys.secrets import KEY_FILES, known_author, read_backup_passphrase, read_device_key
from pknd.storage.store.contents.blocks import get_block
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.engine.backups import remove_left_snapshots, snapshot_prefix
from pknd.storage.store.engine.database import DATABASE_NAME
from pknd.storage.store.engine.readers import open_reader
from pknd.storage.store.engine.traces import erase_from_copy
from pknd.storage.store.errors import BackupFailed
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.kept import can_keep
from pknd.storage.store.records.lookup import decoded
from pknd.storage.store.social.people import device_block

Progress = Callable[[int, int, str], None]
"""Bytes done, bytes in all (0: not known), and what is being done."""
_IN_ROW = 0
_OWN_FILE = 2


@value_class
class MadeBackup:
    """Summary of a new backup. `lost`: own contents that are no longer on this machine, as their files
    changed. `lacking` names the current items whose content is not in it. `earlier` is where a backup was
    kept that this one did not replace."""

    file: str
    bytes: int
    items: int
    lost: int
    lacking: tuple[str, ...] = ()
    earlier: str | None = None


def make_backup(
    home: Home,
    target: Path,
    *,
    with_files: bool,
    now: int,
    random_bytes: Callable[[int], bytes],
    progress: Progress,
    marked: bool = False,
) -> MadeBackup:
    """Write a backup, read it back whole, and only then put it in the place of `target`. The daemon may run.

    One that lacks contents gets another name if `target` exists, or if it is to be `marked` in any case.

    Raises:
        DomainError: there is nothing to back up, or the database is damaged. OSError, sqlite3.Error.
            What was at `target` is still there.
    """
    author, device_key = known_author(home.keys), read_device_key(home.keys)
    if author is None or device_key is None or not home.database.exists():
        raise DomainError(
            "nothing-to-back-up", f"there is no identity in {home.folder}", NextStep(Step.START)
        )
    _check_target(target)
    # It is encrypted, so its folder's rights will do.
    with Replacement(target, private=system.private_files_travel) as new:
        file = new.file
        with _snapshot(home, progress) as (db, copy):
            joined = device_block(db, DeviceId(device_key.public))
            if joined is None:
                raise DomainError(
                    "nothing-to-back-up",
                    "this device does not belong to its author yet",
                    NextStep(Step.START),
                )
            writer = SealingWriter(
                file,
                author=author,
                device_record=joined,
                device_key=device_key,
                time=now,
                passphrase=read_backup_passphrase(home.keys),
                random_bytes=random_bytes,
            )
            lost = _write_all(writer, home, db, copy, author, with_files=with_files, progress=progress)
            writer.finish()
            size = file.tell()
            file.flush()
            system.sync_file(file.fileno())
            system.drop_cached(file.fileno())
            file.seek(0)
            OpeningReader(file, read_header(file), writer.key).check(
                lambda done: progress(done, size, "checking")
            )
            items = _own_items(db, author)
            lacking, rollback = _lacking(db, author, lost), last_rollback(db)
        earlier = None
        if lacking and (marked or target.exists()):
            earlier, target = target if target.exists() else None, incomplete_name(target)
        if may_hold_more(target, author, rollback, now=now):
            earlier = set_aside(target)
        new.path = target
        new.commit()
    if with_files:
        note_lacking(home.folder, target, lacking)
    return MadeBackup(str(target), size, items, len(lost), lacking, None if earlier is None else str(earlier))


@contextlib.contextmanager
def _snapshot(home: Home, progress: Progress) -> Iterator[tuple[sqlite3.Connection, IO[bytes]]]:
    """The database as it is now: a connection to a copy of it, and the copy as a file."""
    remove_left_snapshots(home.folder)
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
            found = str(copy.execute("PRAGMA quick_check(1)").fetchone()[0])
            if found != "ok":
                raise DomainError(
                    ErrorCode.STORE_DAMAGED,
                    f"the database {home.database} is damaged, and was not backed up",
                    NextStep(Step.REPAIR, {"home": str(home.folder)}),
                )
        if problem := erase_from_copy(path):
            raise BackupFailed(home.folder, problem)
        with path.open("rb") as file, contextlib.closing(open_reader(path)) as db:
            yield db, file


def _write_all(
    writer: SealingWriter,
    home: Home,
    db: sqlite3.Connection,
    copy: IO[bytes],
    author: AuthorId,
    *,
    with_files: bool,
    progress: Progress,
) -> set[int]:
    """Write everything; return the rows of the records whose contents are lost."""
    blocks = _own_blocks(db, author, with_files=with_files)
    database = os.fstat(copy.fileno()).st_size
    total, done, lost = database + sum(size for _, size in blocks), database, set[int]()
    files = BlockFiles(home.blocks)
    # As a stream: memory stays what it is, however much there is.
    with tarfile.open(fileobj=writer, mode="w|", bufsize=64 * 1024) as archive:
        for path in (*(home.keys / name for name in KEY_FILES), home.config):
            if path.exists():
                _add(archive, path.relative_to(home.folder).as_posix(), path.read_bytes())
        about = tarfile.TarInfo(DATABASE_NAME)
        about.size, about.mode = database, 0o600
        archive.addfile(about, _Counted(copy, lambda read: progress(read, total, "saving")))
        for cid, size in blocks:
            try:
                block = get_block(db, files, cid)
            except OriginalChanged:
                block = None
            if block is None:
                lost.update(
                    row for (row,) in db.execute("SELECT record FROM block_use WHERE cid = ?", (cid,))
                )
            else:
                _add(archive, files.path(cid).relative_to(home.folder).as_posix(), block)
            done += size
            progress(done, total, "saving")
    return lost


def _lacking(db: sqlite3.Connection, author: AuthorId, lost: set[int]) -> tuple[str, ...]:
    """Name the current items without their content, by their files where they have one.

    A content that is on another machine of the user and never was on this one does not count.
    """
    rows = db.execute(
        "SELECT record.rowid, record.block, payload.complete, source.path FROM record"
        " JOIN payload ON payload.record = record.rowid LEFT JOIN source ON source.item = record.item"
        " WHERE record.author = ? AND record.head AND record.shown",
        (author,),
    )
    (devices,) = db.execute(
        "SELECT count(*) FROM record WHERE kind = 'device' AND author = ?", (author,)
    ).fetchone()
    names = []
    for row, block, complete, path in rows:
        if row in lost or (not complete and (path is not None or devices == 1)):
            if path is not None:
                names.append(path.decode("utf-8", "replace"))
            elif isinstance(item := decoded(block).body, Item):
                names.append(item.title)
    return tuple(sorted(names))


class _Counted(io.RawIOBase):
    """A file that tells how far it was read."""

    def __init__(self, file: IO[bytes], told: Callable[[int], None]) -> None:
        self._file = file
        self._told = told

    def read(self, size: int = -1, /) -> bytes:
        data = self._file.read(size)
        self._told(self._file.tell())
        return data


def _add(archive: tarfile.TarFile, name: str, content: bytes) -> None:
    about = tarfile.TarInfo(name)
    about.size, about.mode = len(content), 0o600
    archive.addfile(about, io.BytesIO(content))


def _own_blocks(db: sqlite3.Connection, author: AuthorId, *, with_files: bool) -> list[tuple[Cid, int]]:
    """(block, bytes) of own items, those left out that lie in the database."""
    # The command may read a database that an earlier program wrote.
    kept = "UNION SELECT cid FROM kept_block" if can_keep(db) else ""
    found = db.execute(
        "SELECT cid, size FROM block WHERE cid IN"  # noqa: S608
        " (SELECT cid FROM record JOIN block_use ON block_use.record = record.rowid WHERE author = ?"
        f" {kept}) AND place <> ? AND (? OR place <> ?)",
        (author, _IN_ROW, with_files, _OWN_FILE),
    )
    return [(Cid(cid), size) for cid, size in found]


def _own_items(db: sqlite3.Connection, author: AuthorId) -> int:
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
