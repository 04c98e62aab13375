"""Restoration of a backup. The whole file is checked before anything changes, and the old home is kept."""

from __future__ import annotations

import contextlib
import os
import shutil
import sqlite3
import stat
import tarfile
from collections.abc import Callable
from pathlib import Path

from pkn_protocol.records.ids import BadId, Cid, cid_text, did_key, matches, parse_cid
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.base.errors import DomainError
from pknd.formats.capture.files.regular_files import open_regular
from pknd.storage.backup.completeness import incomplete_backup_path
from pknd.storage.backup.create import Progress
from pknd.storage.backup.envelope import (
    BackupDamaged,
    DecryptingReader,
    Header,
    check_origin,
    passphrase_key,
    read_header,
)
from pknd.storage.backup.foreign_paths import convert_foreign_paths
from pknd.storage.backup.placement import UNPACKING_FOLDER, finish_restore, install_restored_home
from pknd.storage.home import Home
from pknd.storage.keys.secrets import KEY_FILES, read_author_id, read_author_seed
from pknd.storage.keys.words import (
    RECOVERY_WORD_COUNT,
    WrongWords,
    mark_words_shown_if_typed,
    seed_from_words,
)
from pknd.storage.store.engine.database import DATABASE_NAME, SCHEMA_VERSION, read_only_uri
from pknd.storage.store.pause import RESTORE, Rollback, save_rollback
from pknd.storage.store.settings import OWNER
from pknd.storage.store.sources.kept_back import copy_kept_back
from pknd.storage.store.sources.source_files import copy_retraction_marks

_BLOCK_IN_SEPARATE_FILE = 1
"""Value of the column `block.place` for a block that is stored as a file of its own."""
_MAX_PASSPHRASE_WORDS = RECOVERY_WORD_COUNT // 2
"""Most words that a typed secret may have to be taken for a passphrase straight away.

A longer secret is tried as recovery words first, so that an error can name the mistyped word.
"""


class SecretNeeded(DomainError):
    """The backup opens only with the recovery words or a passphrase, and neither was given."""

    def __init__(self, *, passphrase: bool) -> None:
        what = "your 24 recovery words, or its passphrase" if passphrase else "your 24 recovery words"
        super().__init__("secret-needed", f"this backup opens with {what}", "give them on standard input")


@value_class
class RestoreReport:
    """Summary of a restored backup."""

    made: int
    """The time at which the backup was made, in ms since 1970."""
    items: int
    aside: str | None
    """The folder into which the home's earlier contents were moved, if there were any."""
    trusted: tuple[str, ...]
    """Names of the people whom the user trusted when the backup was made."""
    newer: str | None
    """Path of a later but incomplete backup in the same folder."""
    dropped: tuple[str, ...]
    """Paths of the followed folders and the backup folder that were removed from the home's setup.

    These paths belong to another operating system.
    """


def has_home_data(home: Home) -> bool:
    """Tell whether a home has a database or keys that a restore would replace."""
    return home.database.exists() or home.keys.exists()


def restore(
    home: Home, source: Path, *, secret: str, replace: bool, now: int, progress: Progress
) -> RestoreReport:
    """Restore a backup into a home whose daemon is not running. The caller holds the home's lock.

    Raises:
        DomainError: the secret is missing or wrong, the backup is damaged, or the home has data and `replace`
            is false. Nothing was changed.
    """
    finish_restore(home.folder)
    unpacked = home.folder / UNPACKING_FOLDER
    report = unpack_backup(home, source, unpacked, secret=secret, replace=replace, now=now, progress=progress)
    old_home = install_restored_home(home.folder, now=now)
    mark_words_shown_if_typed(home.folder, secret, read_author_id(home.keys))
    incomplete = incomplete_backup_path(source)
    newer = (
        str(incomplete) if incomplete.is_file() and incomplete.stat().st_mtime > report.made / 1000 else None
    )
    return RestoreReport(
        report.made,
        report.items,
        None if old_home is None else str(old_home),
        report.trusted,
        newer,
        report.dropped,
    )


def unpack_backup(
    home: Home, source: Path, unpacked: Path, *, secret: str, replace: bool, now: int, progress: Progress
) -> RestoreReport:
    """Check a backup, and unpack it into the new folder `unpacked`.

    `home` is only read, so its daemon may be running.
    """
    with open_regular(source) as file:
        size = os.fstat(file.fileno()).st_size
        header = read_header(file)
        stream_start_offset = file.tell()
        key = _unlock_stream_key(home, header, secret)
        check_origin(header, key)
        DecryptingReader(file, header, key).verify_to_end(lambda done: progress(done, size, "checking"))
        if has_home_data(home) and not replace:
            raise DomainError(
                "home-not-empty",
                f"{home.folder} is not empty",
                "name an empty home with --home, or move its contents aside with --yes",
            )
        unpacked.mkdir(mode=0o700)
        try:
            file.seek(stream_start_offset)
            _unpack(
                DecryptingReader(file, header, key),
                unpacked,
                lambda: progress(file.tell(), size, "restoring"),
            )
            _check_schema_version(unpacked)
            dropped_folders = convert_foreign_paths(Home(unpacked))
            items = _use_blocks_for_changed_files(unpacked, header)
            trusted_names = _pause_sharing(unpacked, header, now)
            _carry_over_retractions(home, unpacked, header)
            _flush_folder_to_disk(unpacked)
        except BaseException:
            shutil.rmtree(unpacked, ignore_errors=True)
            raise
    return RestoreReport(header.time, items, None, trusted_names, None, dropped_folders)


def _unlock_stream_key(home: Home, header: Header, secret: str) -> bytes:
    """Decrypt the backup's key with the home's author key, or else with recovery words or a passphrase."""
    seed = read_author_seed(home.keys)
    if seed is not None and (key := header.decrypt_stream_key(Ed25519Key.from_seed(seed))) is not None:
        return key
    if not secret.strip():
        raise SecretNeeded(passphrase=header.salt is not None)
    words_error: DomainError | None = None
    if header.salt is None or len(secret.split()) > _MAX_PASSPHRASE_WORDS:
        try:
            reader = Ed25519Key.from_seed(seed_from_words(secret))
        except WrongWords as error:
            words_error = error
        else:
            if reader.public != header.author:
                raise _wrong_person_error()
            if (key := header.decrypt_stream_key(reader)) is None:
                raise BackupDamaged("its header was changed")
            return key
    if header.salt is not None:
        key = header.decrypt_stream_key(passphrase_key(secret.strip("\r\n"), header.salt))
        if key is not None:
            return key
    raise words_error or DomainError("wrong-words", "this is not the passphrase of the backup", "try again")


def _wrong_person_error() -> DomainError:
    return DomainError(
        "wrong-words",
        "these recovery words belong to another person than the backup",
        "use your own words",
    )


def _unpack(stream: DecryptingReader, folder: Path, progress: Callable[[], None]) -> None:
    """Extract a backup's files into a folder. Refuse any file that does not belong in a home."""
    with tarfile.open(fileobj=stream, mode="r|", bufsize=64 * 1024) as archive:
        for tar_info in archive:
            content = archive.extractfile(tar_info) if tar_info.isreg() else None
            if content is None or not _is_allowed_name(tar_info.name):
                raise BackupDamaged(f"it holds {tar_info.name!r}, which belongs into no home")
            path = folder / tar_info.name
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            descriptor = system.open_descriptor(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
            with os.fdopen(descriptor, "wb") as file:
                shutil.copyfileobj(content, file)
            progress()


def _is_allowed_name(name: str) -> bool:
    if name in (DATABASE_NAME, "config.toml", *(f"keys/{key_file}" for key_file in KEY_FILES)):
        return True
    parts = name.split("/")
    with contextlib.suppress(BadId):
        return (
            len(parts) == 3
            and parts[0] == "blocks"
            and parts[1] == parts[2][-2:]
            and bool(parse_cid(parts[2]))
        )
    return False


def _check_schema_version(folder: Path) -> None:
    with contextlib.closing(sqlite3.connect(folder / DATABASE_NAME)) as db:
        if db.execute("PRAGMA user_version").fetchone()[0] > SCHEMA_VERSION:
            problem = "this backup was made by a newer version of pkn"
            raise DomainError("store-too-new", problem, "update pkn, or choose an earlier backup")


def _use_blocks_for_changed_files(folder: Path, header: Header) -> int:
    """Use the backup's blocks in place of the user's original files that have changed or disappeared.

    The unpacked blocks of unchanged files are deleted, since pkn reads those files directly. Return the
    number of the user's items.
    """
    with contextlib.closing(sqlite3.connect(folder / DATABASE_NAME, isolation_level=None)) as db:
        db.execute("PRAGMA temp_store = MEMORY")
        db.execute("BEGIN IMMEDIATE")
        for own_file, path, size, mtime_ns in db.execute(
            "SELECT rowid, path, size, mtime_ns FROM own_file"
        ).fetchall():
            is_intact = _is_unchanged(Path(os.fsdecode(path)), size, mtime_ns)
            cids = db.execute("SELECT cid FROM block WHERE own_file = ?", (own_file,)).fetchall()
            for (cid,) in cids:
                block = folder / "blocks" / _block_relative_path(cid)
                if is_intact:
                    block.unlink(missing_ok=True)
                elif block.exists() and matches(cid, block.read_bytes()):
                    db.execute(
                        "UPDATE block SET place = ?, own_file = NULL, position = NULL WHERE cid = ?",
                        (_BLOCK_IN_SEPARATE_FILE, cid),
                    )
        db.execute(
            "DELETE FROM own_file"
            " WHERE NOT EXISTS (SELECT 1 FROM block WHERE block.own_file = own_file.rowid)"
        )
        db.execute("COMMIT")
        row = db.execute(
            "SELECT count(*) FROM record WHERE author = ? AND head AND shown", (header.author,)
        ).fetchone()
    return int(row[0])


def _pause_sharing(folder: Path, header: Header, now: int) -> tuple[str, ...]:
    """Record in the restored database that it was rolled back, which pauses automatic sharing.

    Return the names of the trusted people.
    """
    with contextlib.closing(sqlite3.connect(folder / DATABASE_NAME, isolation_level=None)) as db:
        save_rollback(db, Rollback(RESTORE, header.time, now))
        people = db.execute("SELECT petname, author FROM person WHERE trust = 'trusted' ORDER BY petname")
        return tuple(petname or did_key(author) for petname, author in people)


def _carry_over_retractions(home: Home, folder: Path, header: Header) -> None:
    """Copy the old home's lists of files that must not be published into the restored database.

    These are the files that the user retracted, and those that pkn kept back from sharing. Without the lists,
    an import would take those files for new ones.
    """
    # The old database may be missing, damaged or newer. The review warns of such files in any case.
    with (
        contextlib.suppress(sqlite3.DatabaseError),
        contextlib.closing(sqlite3.connect(read_only_uri(home.database), uri=True)) as old_db,
        contextlib.closing(sqlite3.connect(folder / DATABASE_NAME)) as new_db,
        new_db,
    ):
        if OWNER.get(old_db) == header.author:
            copy_retraction_marks(old_db, new_db)
            copy_kept_back(old_db, new_db)


def _block_relative_path(cid: bytes) -> str:
    name = cid_text(Cid(cid))
    return f"{name[-2:]}/{name}"


def _is_unchanged(path: Path, size: int, mtime_ns: int) -> bool:
    try:
        file_stat = path.stat()
    except OSError:
        return False
    return stat.S_ISREG(file_stat.st_mode) and (file_stat.st_size, file_stat.st_mtime_ns) == (size, mtime_ns)


def _flush_folder_to_disk(folder: Path) -> None:
    for path in folder.rglob("*"):
        system.sync_path(path)
    system.sync_path(folder)
