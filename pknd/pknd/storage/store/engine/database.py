"""Checking, configuring and migrating the database on opening (SPEC, On disk)."""

import contextlib
import sqlite3
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from urllib.parse import quote

from pkn_protocol.control.status import UPGRADE_FILE
from pkn_system import presence, system
from pknd.base import (
    log,
    machine,  # noqa: TID251 - for programs that have no environment
)
from pknd.storage.store.engine.backups import make_backup, newest_backup_up_to
from pknd.storage.store.engine.connections import configure_for_queries
from pknd.storage.store.engine.corruption import check_integrity
from pknd.storage.store.engine.migration import MIGRATIONS, count_applied_migrations, create_schema, migrate
from pknd.storage.store.engine.readers import BUSY_TIMEOUT_MS
from pknd.storage.store.engine.replacement import finish_replacing
from pknd.storage.store.engine.wal import find_log_damage
from pknd.storage.store.errors import (
    ForeignDatabase,
    SqliteTooOld,
    StoreDamaged,
    StoreTooNew,
    translate_error,
)
from pknd.storage.store.settings import OWNER, STARTED_WITHOUT_NAME

DATABASE_NAME = "pkn.db"
APPLICATION_ID = 0x706B6E31
SCHEMA_VERSION = len(MIGRATIONS)
"""The schema version, which is the number of migrations. A database with a higher version is refused."""
OLDEST_SQLITE = (3, 36, 0)
"""The first SQLite version whose RETURNING works on a temporary table. start.py repeats this number."""
ALWAYS_CHECKED_BYTES = 64 * 1024 * 1024
"""Largest database that is checked for damage at every start, which takes about 0.2 s.

A larger database is checked during the start only after a crash. After a clean stop, it is checked in the
background.
"""
_STATEMENT_CACHE_SIZE = 128
"""Number of prepared statements that Python's `sqlite3` caches for each connection by default."""
# Room for one group commit. Beyond it SQLite harmlessly spills into the log.
_WRITER_CACHE_KIB = 16 * 1024
_WAL_AUTOCHECKPOINT_PAGES = 4000
"""Size of the write-ahead log, in pages, at which SQLite checkpoints it: about 16 MiB.

With a log this large, a page that many writes have changed is copied and flushed only once.
"""

# sqlite3 looks for an adapter for these types. A miss raises and discards an AttributeError, which costs more
# than SQLite's work on the value.
sqlite3.register_adapter(bytes, bytes.__bytes__)
sqlite3.register_adapter(bool, int)
sqlite3.register_adapter(type(None), lambda _: None)


def open_database(
    path: Path, *, max_checked_bytes: int = ALWAYS_CHECKED_BYTES, now: Callable[[], int] = machine.now
) -> sqlite3.Connection:
    """Open the database for the writer thread, and return the connection.

    The file is created or migrated as needed. A backup is made before a migration. A file that is damaged, or
    from a newer release, is refused and left unchanged. Raises StoreDamaged, StoreTooNew, StoreUnreadable,
    DiskFull or SqliteTooOld.
    """
    if sqlite3.sqlite_version_info < OLDEST_SQLITE:
        raise SqliteTooOld(sqlite3.sqlite_version)
    try:
        finish_replacing(path)
        if _has_content(path):
            _check_on_opening(path, max_checked_bytes)
        else:
            path.touch(mode=0o600)
        connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
        try:
            configure_for_queries(connection)
            _configure_and_migrate(connection, path, now())
        except BaseException:
            connection.close()
            raise
        finally:
            end_upgrade_report(path.parent)
    except (sqlite3.Error, OSError) as error:
        raise translate_error(error, path) from error
    return connection


def empty_caches(connection: sqlite3.Connection) -> None:
    """Free a connection's cached pages and cached statements.

    The statements matter because each one holds on to the values that it was last run with.
    """
    # sqlite3 has no call for this, so short statements push the others out.
    for number in range(_STATEMENT_CACHE_SIZE):
        connection.execute(f"SELECT {number}").close()
    connection.execute("PRAGMA shrink_memory")


def wal_path(path: Path) -> Path:
    """Return the path of the write-ahead log."""
    return path.with_name(path.name + "-wal")


def read_only_uri(path: Path) -> str:
    """Return a URI that opens a database without changing any file.

    The URI is read-only, because closing a writable connection would checkpoint the write-ahead log. A
    database that has no log is not in use. It is opened as `immutable`, so that SQLite does not create a log.
    """
    return f"file:{quote(bytes(path))}?mode=ro" + ("" if presence.exists(wal_path(path)) else "&immutable=1")


def find_database_problem(path: Path) -> str | None:
    """Check a whole database, even while a daemon runs. Return its problem, if any.

    Raises StoreTooNew, ForeignDatabase or StoreUnreadable.
    """
    try:
        with _open_for_inspection(path) as connection:
            return find_wal_problem(path) or check_integrity(connection)
    except sqlite3.Error as error:
        typed_error = translate_error(error, path)
        if isinstance(typed_error, StoreDamaged):
            return typed_error.problem
        raise typed_error from error


def read_database_owner(path: Path) -> bytes | None:
    """Return the id of the person who owns the database.

    Return None if the database is unreadable, or is from an older release that did not store its owner.
    """
    with contextlib.suppress(sqlite3.Error), _open_for_inspection(path) as connection:
        return OWNER.get(connection)
    return None


def is_unused(path: Path) -> bool:
    """Tell whether a database has only what a first start writes: no name, item, friend or the like."""
    with contextlib.suppress(sqlite3.Error), _open_for_inspection(path) as connection:
        # Strangers may have connected and left records, as the inviter does who dials this computer.
        statement = (
            "SELECT 1 FROM record WHERE author = ? AND kind NOT IN ('device', 'recovery', 'retraction')"
            " UNION ALL SELECT 1 FROM person UNION ALL SELECT 1 FROM circle_member"
            " UNION ALL SELECT 1 FROM private_draft UNION ALL SELECT 1 FROM followed_folder"
            " UNION ALL SELECT 1 FROM feed UNION ALL SELECT 1 FROM watch"
        )
        is_empty = connection.execute(statement, (OWNER.get(connection),)).fetchone() is None
        return is_empty and STARTED_WITHOUT_NAME.get(connection) is not None
    return False


def find_wal_problem(path: Path) -> str | None:
    """Describe any damage in the write-ahead log that would make SQLite drop commits. Raises OSError."""
    damage = None if was_closed_cleanly(path) else find_log_damage(wal_path(path), path)
    return None if damage is None else str(damage)


def was_closed_cleanly(path: Path) -> bool:
    """Tell whether the database was closed cleanly, which removes its log."""
    return not (presence.exists(wal_path(path)) and wal_path(path).stat().st_size)


def _has_content(path: Path) -> bool:
    return presence.exists(path) and (path.stat().st_size > 0 or presence.exists(wal_path(path)))


def _check_on_opening(path: Path, max_checked_bytes: int) -> None:
    closed_cleanly = was_closed_cleanly(path)
    with _open_for_inspection(path) as connection:
        if (problem := find_wal_problem(path)) is not None:
            raise StoreDamaged(path, problem)
        if path.stat().st_size <= max_checked_bytes or not closed_cleanly:
            problem = check_integrity(connection)
            if problem is not None:
                raise StoreDamaged(path, problem)


@contextlib.contextmanager
def _open_for_inspection(path: Path) -> Iterator[sqlite3.Connection]:
    with contextlib.closing(
        sqlite3.connect(read_only_uri(path), uri=True, isolation_level=None)
    ) as connection:
        connection.execute(f"PRAGMA busy_timeout = {BUSY_TIMEOUT_MS}")
        if connection.execute("PRAGMA application_id").fetchone()[0] not in (0, APPLICATION_ID):
            raise ForeignDatabase(path)
        if connection.execute("PRAGMA user_version").fetchone()[0] > SCHEMA_VERSION:
            raise StoreTooNew(path, newest_backup_up_to(path.parent, SCHEMA_VERSION))
        yield connection


def _configure_and_migrate(connection: sqlite3.Connection, path: Path, now: int) -> None:
    connection.execute(f"PRAGMA busy_timeout = {BUSY_TIMEOUT_MS}")
    connection.execute(f"PRAGMA cache_size = -{_WRITER_CACHE_KIB}")
    is_new = connection.execute("PRAGMA page_count").fetchone()[0] == 0
    if is_new:
        # Effective only before the first page is written.
        connection.execute("PRAGMA auto_vacuum = INCREMENTAL")
    connection.execute("PRAGMA journal_mode = WAL").fetchall()
    connection.execute("PRAGMA synchronous = FULL")
    # macOS: fsync leaves data in the drive's cache. Elsewhere these change nothing.
    connection.execute("PRAGMA fullfsync = ON")
    connection.execute("PRAGMA checkpoint_fullfsync = ON")
    connection.execute(f"PRAGMA wal_autocheckpoint = {_WAL_AUTOCHECKPOINT_PAGES}")
    connection.execute("PRAGMA secure_delete = ON").fetchall()
    connection.execute("PRAGMA foreign_keys = ON")
    # Without it, a row that REPLACE deletes fires no trigger.
    connection.execute("PRAGMA recursive_triggers = ON")
    # Statement journals and sorters hold texts, so keep them off the disk.
    connection.execute("PRAGMA temp_store = MEMORY")
    applied_migration_count = count_applied_migrations(connection)
    # An interrupted migration already has a backup. Another would displace the last consistent state.
    is_migration_begun = connection.execute("PRAGMA user_version").fetchone()[0] == SCHEMA_VERSION
    if not is_migration_begun and 0 < applied_migration_count < SCHEMA_VERSION:
        report_upgrade(path.parent, "making a backup")
        make_backup(connection, path.parent, now=now)
    # Set this first, so that an older pkn cannot write to a half-migrated schema.
    connection.execute(f"PRAGMA user_version = {SCHEMA_VERSION}")
    if 0 < applied_migration_count < SCHEMA_VERSION:
        report_upgrade(path.parent, "changing the tables")
    if not connection.execute("SELECT 1 FROM sqlite_master LIMIT 1").fetchall():
        create_schema(connection)
    migrate(connection, MIGRATIONS)
    if connection.execute("SELECT 1 FROM recomputation").fetchall():
        # Programs that only check a database do not need the code of records and search.
        from pknd.storage.store.records.recomputation import recompute

        recompute(connection, partial(report_upgrade, path.parent))
    connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")


def report_upgrade(home: Path, progress: str) -> None:
    """Tell the commands that wait for this start how far the upgrade is."""
    log.event("store.upgrading", progress=progress)
    with contextlib.suppress(OSError):  # The log has it, and a full disk fails the next commit.
        (home / UPGRADE_FILE).write_text(progress, "ascii")


def end_upgrade_report(home: Path) -> None:
    system.delete(home / UPGRADE_FILE)
