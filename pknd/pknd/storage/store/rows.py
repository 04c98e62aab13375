"""Batched statements for many rows.

`executemany` releases the GIL between rows, so each row may wait for a busy thread. A multi-row statement
waits once, and is faster in SQLite too.
"""

import sqlite3
from collections.abc import Iterator, Sequence
from itertools import batched, chain
from typing import Any

MAX_SQL_VARIABLES = 8_000
"""Variables per statement. SQLite allows 32,766, and compiles this many in a millisecond."""
_BATCH_SIZES = (256, 32, 4, 1)
"""The numbers of rows that one statement may have.

There are only a few sizes, since SQLite compiles a statement for each size, and caches it with its last
values.
"""


def insert_rows(
    db: sqlite3.Connection, into: str, width: int, rows: Sequence[Sequence[object]], *, suffix: str = ""
) -> None:
    """Insert rows of `width` values each.

    `into` is the SQL before the keyword VALUES, such as `INSERT OR IGNORE INTO tag (tag, record)`. `suffix`
    is the SQL after the values.
    """
    row_placeholders = f"({','.join('?' * width)})"
    for batch in _fixed_size_batches(rows):
        values = list(chain.from_iterable(batch))
        db.execute(f"{into} VALUES {','.join([row_placeholders] * len(batch))} {suffix}", values)


def insert_from_values(
    db: sqlite3.Connection, into: str, select: str, rows: Sequence[Sequence[object]]
) -> None:
    """Insert the result of a query that reads `rows` as the table `found (column1, column2, …)`."""
    select_from_values(db, f"{into} {select}", rows)


def select_from_values(
    db: sqlite3.Connection, select: str, rows: Sequence[Sequence[object]], *parameters: object
) -> list[Any]:
    """Run a query that reads `rows` as the table `found (column1, column2, …)`, in batches."""
    selected = []
    for batch in _fixed_size_batches(rows):
        row_placeholders = f"({','.join('?' * len(batch[0]))})"
        values = [*chain.from_iterable(batch), *parameters]
        selected += db.execute(
            f"WITH found AS (VALUES {','.join([row_placeholders] * len(batch))}) {select}", values
        ).fetchall()
    return selected


def select_in(db: sqlite3.Connection, statement: str, values: Sequence[object]) -> Iterator[tuple[Any, ...]]:
    """Append the list of `values` to a statement that ends in `IN`, run it in batches, and yield its rows."""
    for batch in batched(values, MAX_SQL_VARIABLES):
        yield from db.execute(f"{statement} ({','.join('?' * len(batch))})", batch)


def _fixed_size_batches[T](rows: Sequence[T]) -> Iterator[Sequence[T]]:
    start = 0
    for size in _BATCH_SIZES:
        while start + size <= len(rows):
            yield rows[start : start + size]
            start += size
