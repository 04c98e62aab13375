"""Restoration of a backup. The whole file is checked before anything changes, and the old home is kept."""

import contextlib
import os
import shutil
import sqlite3
from collections.abc import Callable
from dataclasses import replace as with_fields
from pathlib import Path

from pkn_protocol.control.backups import DOWNLOAD, CheckedBackup
from pkn_protocol.records.ids import did_key
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import value_class
from pkn_system import presence, system
from pknd.base.disk import set_aside
from pknd.base.errors import DomainError
from pknd.formats.capture.files.regular_files import open_regular
from pknd.storage.backup.archive import read_archive, unlock_backup
from pknd.storage.backup.contents import Progress
from pknd.storage.backup.envelope import DecryptingReader, Header, read_header
from pknd.storage.backup.foreign_paths import convert_foreign_paths
from pknd.storage.backup.home_files import LAST_COPIES_FOLDER, list_last_copies
from pknd.storage.backup.last_backup import NO_BACKUP, note_backup, save_last_backup
from pknd.storage.backup.neighbours import find_newer_backups
from pknd.storage.backup.placement import UNPACKING_FOLDER, finish_restore, install_restored_home
from pknd.storage.backup.places import IN_HOME, place_of
from pknd.storage.backup.restored_contents import settle_contents
from pknd.storage.backup.words_state import carry_over_words
from pknd.storage.home import Home
from pknd.storage.keys.secrets import has_author_secret, has_secret_of, read_author_seed, recover_keys
from pknd.storage.keys.words import RECOVERY_WORD_COUNT, seed_from_words
from pknd.storage.store.engine.database import DATABASE_NAME, SCHEMA_VERSION, read_only_uri
from pknd.storage.store.pause import RESTORE, Rollback, save_rollback
from pknd.storage.store.settings import OWNER, RESTORED_AT
from pknd.storage.store.sources.held_back import copy_held_back
from pknd.storage.store.sources.source_files import copy_retraction_marks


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
    """The first of `newer_backups`."""
    dropped: tuple[str, ...]
    """Paths of the followed folders and the backup folder that were removed from the home's setup.

    These paths belong to another operating system.
    """
    lacking: tuple[str, ...] = ()
    """Names of the items whose content is missing or damaged."""
    left_out: int = 0
    """The number of other people's contents that the backup left out, and that the daemon fetches again."""
    newer_backups: tuple[str, ...] = ()
    """Paths of the user's later backups in the same folder, the newest first."""
    brings_secret: bool = False
    """Whether the restore puts the identity's secret on a disk that did not have it."""


def has_home_data(home: Home) -> bool:
    """Tell whether a home has a database or keys that a restore would replace."""
    return presence.exists(home.database) or presence.exists(home.keys)


def restore(
    home: Home,
    source: Path,
    *,
    secret: str,
    replace: bool,
    now: int,
    progress: Progress,
    new_key: Callable[[int], bytes] | None = None,
) -> RestoreReport:
    """Restore a backup into a home whose daemon is not running. The caller holds the home's lock.

    With `new_key`, a source of random bytes, the home gets a device key of its own.

    Raises:
        DomainError: the secret is missing or wrong, the backup is damaged, or the home has data and `replace`
            is false. Nothing was changed.
    """
    finish_restore(home.folder)
    unpacked = home.folder / UNPACKING_FOLDER
    try:
        report = unpack_backup(
            home,
            source,
            unpacked,
            secret=secret,
            replace=replace,
            now=now,
            progress=progress,
            new_key=new_key,
        )
        old_home = install_restored_home(home.folder, now=now)
    except SystemExit:
        # No daemon may ever start here. So delete what is unpacked, or install it if that has begun.
        finish_restore(home.folder)
        raise
    return with_fields(report, aside=None if old_home is None else str(old_home))


def unpack_backup(
    home: Home,
    source: Path,
    unpacked: Path,
    *,
    secret: str,
    replace: bool,
    now: int,
    progress: Progress,
    new_key: Callable[[int], bytes] | None,
) -> RestoreReport:
    """Check a backup, and unpack it into the new folder `unpacked`.

    `home` is only read, so its daemon may be running.
    """
    with open_regular(source) as file:
        size = os.fstat(file.fileno()).st_size
        seed = _find_owner_seed(home, read_header(file), secret) if new_key else None
        file.seek(0)
        header, key = unlock_backup(home, file, secret)
        stream_start_offset = file.tell()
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
                DecryptingReader(file, header, key), unpacked, lambda done: progress(done, size, "restoring")
            )
            check_schema_version(unpacked)
            for last_copy in list_last_copies(unpacked):
                # A later time would make it look newer than the backup.
                os.utime(last_copy, (header.time // 1000, header.time // 1000))
            dropped_folders = convert_foreign_paths(Home(unpacked))
            contents = settle_contents(Home(unpacked), home, header.author, progress)
            trusted_names = _pause_sharing(unpacked, header, now)
            _carry_over_retractions(home, unpacked, header)
            carry_over_words(home, Home(unpacked), header.author, secret)
            _note_as_last_backup(home, source, unpacked, header, is_whole=not contents.lacking)
            if seed and new_key:
                recover_keys(Home(unpacked).keys, seed, random_bytes=new_key, in_use=True, new_key=True)
            _flush_folder_to_disk(unpacked)
        except BaseException:
            shutil.rmtree(unpacked, ignore_errors=True)
            raise
    newer_backups = find_newer_backups(source.parent, header)
    return RestoreReport(
        made=header.time,
        items=contents.items,
        aside=None,
        trusted=trusted_names,
        newer=next(iter(newer_backups), None),
        dropped=dropped_folders,
        lacking=contents.lacking,
        left_out=contents.left_out,
        newer_backups=newer_backups,
        brings_secret=has_author_secret(Home(unpacked).keys) and not has_secret_of(home.keys, header.author),
    )


def _find_owner_seed(home: Home, backup: Header, secret: str) -> bytes:
    """Return the owner's key seed, which a new device key needs. It is the home's, or the typed one."""
    seed = read_author_seed(home.keys)
    if seed is not None and Ed25519Key.from_seed(seed).public == backup.author:
        return seed
    if len(secret.split()) <= RECOVERY_WORD_COUNT // 2:
        raise DomainError(
            "wrong-words" if secret else "secret-needed",
            "only your 24 recovery words can make this a new computer",
            "type them, or choose “This same computer” if no other has your pkn",
        )
    seed = seed_from_words(secret)
    if Ed25519Key.from_seed(seed).public != backup.author:
        raise DomainError("wrong-words", "these recovery words belong to another person than the backup")
    return seed


def _unpack(stream: DecryptingReader, folder: Path, progress: Callable[[int], None]) -> None:
    for name, content in read_archive(stream, progress):
        # A last copy's name may come from another system.
        path = folder.joinpath(*map(system.allowed_name, name.split("/")))
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        # Two last copies may have names that differ only in case.
        if name.startswith(f"{LAST_COPIES_FOLDER}/") and presence.exists(path):
            set_aside(path)
        descriptor = system.open_descriptor(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        with os.fdopen(descriptor, "wb") as file:
            shutil.copyfileobj(content, file)


def check_schema_version(folder: Path) -> None:
    """Refuse the unpacked database in `folder` if a newer release wrote it."""
    with contextlib.closing(sqlite3.connect(folder / DATABASE_NAME)) as db:
        if db.execute("PRAGMA user_version").fetchone()[0] > SCHEMA_VERSION:
            problem = "this backup was made by a newer version of pkn"
            raise DomainError("store-too-new", problem, "update pkn, or choose an earlier backup")


def _note_as_last_backup(home: Home, source: Path, folder: Path, header: Header, *, is_whole: bool) -> None:
    place = place_of(source.parent, home.folder)
    # A browser's upload lies in the home, and has come from a file elsewhere.
    backup = (
        CheckedBackup(header.time, "", DOWNLOAD)
        if place == IN_HOME
        else CheckedBackup(header.time, str(source), place)
    )
    with contextlib.closing(sqlite3.connect(folder / DATABASE_NAME)) as db:
        save_last_backup(folder, note_backup(NO_BACKUP, backup, db, is_whole=is_whole))


def _pause_sharing(folder: Path, header: Header, now: int) -> tuple[str, ...]:
    """Record in the restored database that it was rolled back, which pauses automatic sharing.

    Return the names of the trusted people.
    """
    with contextlib.closing(sqlite3.connect(folder / DATABASE_NAME, isolation_level=None)) as db:
        save_rollback(db, Rollback(RESTORE, header.time, now))
        RESTORED_AT.put(db, now)
        people = db.execute("SELECT petname, author FROM person WHERE trust = 'trusted' ORDER BY petname")
        return tuple(petname or did_key(author) for petname, author in people)


def _carry_over_retractions(home: Home, folder: Path, header: Header) -> None:
    """Copy the old home's lists of files that must not be published into the restored database.

    These are the files that the user retracted, and those that pkn held back from sharing. Without the lists,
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
            copy_held_back(old_db, new_db)


def _flush_folder_to_disk(folder: Path) -> None:
    for path in folder.rglob("*"):
        system.sync_path(path)
    system.sync_path(folder)
