"""Creation of a backup.

A backup has a snapshot of the database, the keys, the settings, the last copies, and the contents that could
not be fetched again.
"""

import contextlib
import io
import os
import sqlite3
import tarfile
import tempfile
from collections.abc import Callable, Collection, Iterator
from pathlib import Path
from typing import IO

from pkn_protocol.amounts import size
from pkn_protocol.control.backups import DOWNLOAD, CheckedBackup
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import value_class
from pkn_system import presence, system
from pknd.base.disk import FileReplacement, set_aside
from pknd.base.errors import DomainError
from pknd.storage.backup.completeness import (
    incomplete_backup_path,
    may_hold_lacking_content,
    may_hold_unique_data,
    record_lacks,
)
from pknd.storage.backup.contents import (
    Lack,
    Progress,
    count_own_items,
    find_damage,
    list_blocks_to_save,
    list_lacks,
    names_of,
    rows_using,
)
from pknd.storage.backup.envelope import MAGIC, BackupDamaged, DecryptingReader, EncryptingWriter, read_header
from pknd.storage.backup.home_files import list_last_copies
from pknd.storage.backup.last_backup import note_backup, read_last_backup, save_last_backup
from pknd.storage.backup.places import FULL_DRIVE_ERRNOS, IN_HOME, explain_drive_error, place_of
from pknd.storage.home import Home
from pknd.storage.keys.secrets import KEY_FILES, read_author_id, read_backup_passphrase, read_device_key
from pknd.storage.store.contents.blocks import get_block
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged, has_own_files
from pknd.storage.store.engine.backups import remove_orphaned_snapshots, snapshot_prefix
from pknd.storage.store.engine.database import DATABASE_NAME
from pknd.storage.store.engine.readers import open_reader
from pknd.storage.store.engine.traces import erase_from_copy
from pknd.storage.store.errors import BackupFailed, DiskFull, translate_error
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.social.people import device_block

_BYTES_PER_ENTRY = 1200
"""Most bytes that the archive and its encryption add to a block."""
_FIXED_OVERHEAD_BYTES = 64 * 1024
"""Allowance for the header, the keys and the settings."""
_BYTES_PER_OVERHEAD_BYTE = 10_000


class DriveFull(DomainError):
    """The drive that should get the backup has no room for it."""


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
    damaged: tuple[str, ...] = ()
    """Those of `lacking` whose stored bytes do not match their hashes."""
    place: str = ""
    """The kind of place where the backup lies, as in `CheckedBackup`, or `home`."""


def make_backup(
    home: Home,
    target: Path,
    *,
    with_files: bool,
    now: int,
    random_bytes: Callable[[int], bytes],
    progress: Progress,
    mark_incomplete: bool = False,
    is_download: bool = False,
    make_room: Callable[[int, Collection[Lack]], None] = lambda needed_bytes, lacks: None,
) -> BackupReport:
    """Write a backup, verify it by reading it back, and only then move it to `target`.

    The daemon may be running meanwhile. After any error, an earlier file at `target` is still there.

    If the backup lacks some contents and `target` exists, the backup gets ".incomplete" in its name. With
    `mark_incomplete`, it gets that name even if `target` does not exist.

    A download is not yet the home's last backup, so its note is written beside `target` instead. `make_room`
    is called before anything is written, with the backup's size and the lacks that are known by then.

    Raises:
        DomainError: there is nothing to back up, the database is damaged, or the drive refuses the file.
            OSError, sqlite3.Error.
    """
    author = read_author_id(home.keys)
    device_key = read_device_key(home.keys)
    if author is None or device_key is None or not presence.exists(home.database):
        raise DomainError(
            "nothing-to-back-up", f"there is no identity in {home.folder}", NextStep(Step.START)
        )
    _check_target(target)
    with _snapshot_database(home, progress) as (db, snapshot_file):
        archive = _Archive(home, db, snapshot_file, author, with_files=with_files, now=now, progress=progress)
        with _explaining_drive_errors(home, target.parent, archive):
            make_room(archive.file_bytes, archive.list_lacks())
            # It is encrypted, so its folder's rights will do.
            with FileReplacement(target, private=system.private_files_are_portable) as replacement:
                key = archive.write(replacement.file, device_key, random_bytes)
                file_bytes = _read_back(replacement, key, progress)
                lacks = archive.list_lacks()
                earlier_backup = None
                if lacks and (mark_incomplete or presence.exists(target)):
                    earlier_backup = target if presence.exists(target) else None
                    target = incomplete_backup_path(target)
                is_unique = may_hold_unique_data(target, author, last_rollback(db), now=now)
                if is_unique or may_hold_lacking_content(target, home.folder, lacks):
                    earlier_backup = set_aside(target)
                replacement.path = target
                replacement.commit()
            place = DOWNLOAD if is_download else place_of(target.parent, home.folder)
        checked = CheckedBackup(now, "" if is_download else str(target), place)
        last_backup = note_backup(read_last_backup(home.folder), checked, db, is_whole=not lacks)
        has_all_files = with_files or not has_own_files(db)
        report = BackupReport(
            file=str(target),
            bytes=file_bytes,
            items=count_own_items(db, author),
            lost=len(rows_using(db, archive.changed_blocks | archive.damage.blocks)),
            lacking=names_of(lacks),
            earlier=None if earlier_backup is None else str(earlier_backup),
            damaged=names_of(lack for lack in lacks if lack.is_damaged),
            place=place,
        )
    if has_all_files or report.damaged:
        record_lacks(
            home.folder, Path(target.name) if is_download else target, lacks, archive.damage.blocks, now=now
        )
    # The daemon could not read the note of an administrator who backs up this home.
    if has_all_files and place != IN_HOME and system.is_own(home.folder):
        save_last_backup(target.parent if is_download else home.folder, last_backup)
    return report


@contextlib.contextmanager
def _explaining_drive_errors(home: Home, folder: Path, archive: _Archive) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        failed_path = Path(os.fsdecode(error.filename)) if isinstance(error.filename, str | Path) else folder
        if failed_path.is_relative_to(home.folder) and not failed_path.is_relative_to(folder):
            raise
        explained = explain_drive_error(error, folder, archive.file_bytes)
        if error.errno in FULL_DRIVE_ERRNOS:
            raise DriveFull(explained.code, explained.message, explained.hint) from error
        raise explained from error


def _read_back(replacement: FileReplacement, key: bytes, progress: Progress) -> int:
    """Authenticate the written file as the drive returns it, and return its size."""
    file_bytes = replacement.file.tell()
    with replacement.reopen() as file:
        system.drop_cached(file.fileno())
        try:
            stream = DecryptingReader(file, read_header(file), key)
            stream.verify_to_end(lambda done: progress(done, file_bytes, "checking"))
        except BackupDamaged:
            problem = f"the drive of {replacement.path.parent} returned other bytes than were written"
            raise DomainError("backup-damaged", problem, "replace it, or choose another folder") from None
    return file_bytes


@contextlib.contextmanager
def _snapshot_database(home: Home, progress: Progress) -> Iterator[tuple[sqlite3.Connection, IO[bytes]]]:
    """Copy and check the database. Yield a connection to the copy, and the copy as an open file."""
    remove_orphaned_snapshots(home.folder)
    with contextlib.ExitStack() as stack:
        try:
            folder = stack.enter_context(
                tempfile.TemporaryDirectory(prefix=snapshot_prefix(), dir=home.folder)
            )
            path = Path(folder) / DATABASE_NAME
            _copy_database(home, path, progress)
        except (OSError, sqlite3.Error) as error:
            if not isinstance(translate_error(error, home.database), DiskFull):
                raise
            needed = size(home.database.stat().st_size)
            problem = f"the disk of {home.folder} is full, and a backup needs {needed} there while it is made"
            raise DomainError(ErrorCode.NO_ROOM, problem, "free some space on this computer") from error
        with path.open("rb") as file, contextlib.closing(open_reader(path)) as db:
            yield db, file


def _copy_database(home: Home, path: Path, progress: Progress) -> None:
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


class _Archive:
    """The files of one backup, with the contents that turn out to be damaged or changed."""

    def __init__(
        self,
        home: Home,
        db: sqlite3.Connection,
        snapshot_file: IO[bytes],
        author: AuthorId,
        *,
        with_files: bool,
        now: int,
        progress: Progress,
    ) -> None:
        self._home = home
        self._db = db
        self._snapshot_file = snapshot_file
        self._author = author
        self._now = now
        self._progress = progress
        self._blocks = list_blocks_to_save(db, author, with_files=with_files, now=now)
        self._last_copies = list_last_copies(home.folder)
        self._saved_bytes = 0
        self.damage = find_damage(db, progress)
        self.changed_blocks = set[Cid]()
        """The blocks in the user's original files that have changed or are gone."""
        sizes = [
            os.fstat(snapshot_file.fileno()).st_size,
            *(block_bytes for _, block_bytes in self._blocks),
            *(path.stat().st_size for path in self._last_copies),
        ]
        self._content_bytes = sum(sizes)
        overhead = len(sizes) * _BYTES_PER_ENTRY + self._content_bytes // _BYTES_PER_OVERHEAD_BYTE
        self.file_bytes = self._content_bytes + overhead + _FIXED_OVERHEAD_BYTES
        """An upper estimate of the backup's size."""

    def list_lacks(self) -> list[Lack]:
        return list_lacks(self._db, self._author, rows_using(self._db, self.changed_blocks), self.damage)

    def write(self, file: IO[bytes], device_key: Ed25519Key, random_bytes: Callable[[int], bytes]) -> bytes:
        """Write the encrypted backup, and return its stream's key."""
        home = self._home
        device_record = device_block(self._db, DeviceId(device_key.public))
        if device_record is None:
            raise DomainError(
                "nothing-to-back-up", "this device does not belong to its author yet", NextStep(Step.START)
            )
        # macOS keeps only those bytes out of its cache that are written afterwards.
        system.drop_cached(file.fileno())
        writer = EncryptingWriter(
            file,
            author=self._author,
            device_record=device_record,
            device_key=device_key,
            time=self._now,
            passphrase=read_backup_passphrase(home.keys),
            random_bytes=random_bytes,
        )
        # Streaming keeps memory constant, however large the backup is.
        with tarfile.open(fileobj=writer, mode="w|", bufsize=64 * 1024) as archive:
            for path in (*(home.keys / name for name in KEY_FILES), home.config):
                if presence.exists(path):
                    _add_to_archive(archive, path.relative_to(home.folder).as_posix(), path.read_bytes())
            self._add_file(archive, DATABASE_NAME, self._snapshot_file)
            self._add_blocks(archive)
            for path in self._last_copies:
                with path.open("rb") as last_copy:
                    self._add_file(archive, path.relative_to(home.folder).as_posix(), last_copy)
        writer.finish()
        return writer.key

    def _add_file(self, archive: tarfile.TarFile, name: str, file: IO[bytes]) -> None:
        tar_info = tarfile.TarInfo(name)
        tar_info.size = os.fstat(file.fileno()).st_size
        tar_info.mode = 0o600
        archive.addfile(tar_info, _ProgressReader(file, self._count_saved))

    def _add_blocks(self, archive: tarfile.TarFile) -> None:
        files = BlockFiles(self._home.blocks)
        for cid, block_bytes in self._blocks:
            self._count_saved(block_bytes)
            try:
                block = get_block(self._db, files, cid)
            except OriginalChanged:
                self.changed_blocks.add(cid)
                continue
            if block is None:
                self.damage.blocks.add(cid)
            else:
                _add_to_archive(archive, files.path(cid).relative_to(self._home.folder).as_posix(), block)

    def _count_saved(self, byte_count: int) -> None:
        self._saved_bytes += byte_count
        self._progress(self._saved_bytes, self._content_bytes, "saving")


class _ProgressReader(io.RawIOBase):
    """A file wrapper that reports the number of bytes of each read."""

    def __init__(self, file: IO[bytes], on_progress: Callable[[int], None]) -> None:
        self._file = file
        self._on_progress = on_progress

    def read(self, size: int = -1, /) -> bytes:
        data = self._file.read(size)
        self._on_progress(len(data))
        return data


def _add_to_archive(archive: tarfile.TarFile, name: str, content: bytes) -> None:
    tar_info = tarfile.TarInfo(name)
    tar_info.size = len(content)
    tar_info.mode = 0o600
    archive.addfile(tar_info, io.BytesIO(content))


def _check_target(target: Path) -> None:
    """Refuse to replace anything but a backup or an empty file."""
    if presence.is_dir(target):
        raise DomainError("bad-request", f"{target} is a folder", "name a file")
    if presence.is_file(target):
        with target.open("rb") as file:
            if MAGIC.startswith(file.read(len(MAGIC))):
                return
    if presence.exists(target):
        raise DomainError("conflict", f"{target} exists, and is not a backup", "choose another name")
