"""Access to a damaged database, as far as SQLite can read it."""

from __future__ import annotations

import contextlib
import shutil
import sqlite3
from collections.abc import Iterator
from pathlib import Path

from pknd.storage.store.engine.database import log_of, log_problem, uri_of
from pknd.storage.store.engine.wal import apply_log

_HEADER_BYTES = 100


@contextlib.contextmanager
def readable(
    database: Path, *, work: Path, backup: Path | None, new: Path
) -> Iterator[sqlite3.Connection | None]:
    """Open a damaged database for reading; None if no table can be found.

    Faults that stop SQLite are mended in a copy in the folder `work`. All intact pages of a damaged log are
    applied. A damaged beginning is replaced by the first page of a `backup`, which has the tables in the same
    places, or by the header of a `new` database.

    Raises:
        OSError: there is no room for the copy.
    """
    if log_problem(database) is not None:
        database = _with_whole_log(database, work)
    connection = _opened(database)
    if connection is None:
        connection = _opened(_with_new_beginning(database, work, backup, new))
    try:
        yield connection
    finally:
        if connection is not None:
            connection.close()


def _opened(database: Path) -> sqlite3.Connection | None:
    connection = sqlite3.connect(uri_of(database), uri=True, isolation_level=None)
    try:
        # With this SQLite reads a truncated file up to its end.
        connection.execute("PRAGMA writable_schema = ON")
        # This reads the schema, and none of the rows.
        connection.execute("EXPLAIN SELECT block FROM record").fetchall()
    except sqlite3.Error:
        connection.close()
        return None
    return connection


def _with_whole_log(database: Path, work: Path) -> Path:
    copy = work / "with-log.db"
    shutil.copyfile(database, copy)
    apply_log(log_of(database), copy)
    return copy


def _with_new_beginning(database: Path, work: Path, backup: Path | None, new: Path) -> Path:
    copy = work / "damaged.db"
    shutil.copyfile(database, copy)
    if log_of(database).exists():
        shutil.copyfile(log_of(database), log_of(copy))
    with (backup or new).open("rb") as file:
        header = file.read(_HEADER_BYTES)
        size = int.from_bytes(header[16:18], "big")
        first = bytearray(header if backup is None else header + file.read(size - _HEADER_BYTES))
    # While these differ, SQLite takes the number of pages from the size of the file.
    first[24:28], first[92:96] = (2).to_bytes(4, "big"), (1).to_bytes(4, "big")
    with copy.open("r+b") as file:
        file.write(first)
    return copy
