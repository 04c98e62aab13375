"""Access to a damaged database, as far as SQLite can read it."""

import contextlib
import shutil
import sqlite3
from collections.abc import Iterator
from pathlib import Path

from pkn_system import presence
from pknd.storage.store.engine.database import find_wal_problem, read_only_uri, wal_path
from pknd.storage.store.engine.wal import apply_log

_HEADER_BYTES = 100


@contextlib.contextmanager
def open_damaged_database(
    database: Path, *, work_dir: Path, backup: Path | None, new_database: Path
) -> Iterator[sqlite3.Connection | None]:
    """Open a damaged database for reading. Yield None if no table can be found.

    Faults that would stop SQLite are mended in a copy in `work_dir`. If the write-ahead log is damaged, all
    its intact pages are applied to the copy.

    If the beginning of the file is damaged, the first page of `backup` replaces it. That works because a
    backup has its tables in the same places. Without a backup, the header of `new_database` is used.

    Raises:
        OSError: there is no room for the copy.
    """
    if find_wal_problem(database) is not None:
        database = _copy_with_log_applied(database, work_dir)
    connection = _try_open(database)
    if connection is None:
        connection = _try_open(_copy_with_new_header(database, work_dir, backup, new_database))
    try:
        yield connection
    finally:
        if connection is not None:
            connection.close()


def _try_open(database: Path) -> sqlite3.Connection | None:
    connection = sqlite3.connect(read_only_uri(database), uri=True, isolation_level=None)
    try:
        # With this SQLite reads a truncated file up to its end.
        connection.execute("PRAGMA writable_schema = ON")
        # This reads the schema, and none of the rows.
        connection.execute("EXPLAIN SELECT block FROM record").fetchall()
    except sqlite3.Error:
        connection.close()
        return None
    return connection


def _copy_with_log_applied(database: Path, work_dir: Path) -> Path:
    copy = work_dir / "with-log.db"
    shutil.copyfile(database, copy)
    apply_log(wal_path(database), copy)
    return copy


def _copy_with_new_header(database: Path, work_dir: Path, backup: Path | None, new_database: Path) -> Path:
    copy = work_dir / "damaged.db"
    shutil.copyfile(database, copy)
    if presence.exists(wal_path(database)):
        shutil.copyfile(wal_path(database), wal_path(copy))
    with (backup or new_database).open("rb") as file:
        header = file.read(_HEADER_BYTES)
        page_size = int.from_bytes(header[16:18], "big")
        beginning = bytearray(header if backup is None else header + file.read(page_size - _HEADER_BYTES))
    # While these differ, SQLite takes the number of pages from the size of the file.
    beginning[24:28], beginning[92:96] = (2).to_bytes(4, "big"), (1).to_bytes(4, "big")
    with copy.open("r+b") as file:
        file.write(beginning)
    return copy
