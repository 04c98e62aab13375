"""Many rows in few statements.

Between the rows of `executemany` Python lets other threads run; with a busy one, each row can wait for it.
One statement of many rows waits once, and SQLite does the same work in less time.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any, TypeVar

T = TypeVar("T")
MOST_VARIABLES = 8_000
"""In one statement; SQLite itself allows 32,766, and compiles a statement of these in a millisecond."""
_ROWS_A_STATEMENT = (256, 32, 4, 1)
"""Each number of rows is another statement, which is compiled and then cached with its last values."""


def insert_rows(
    db: sqlite3.Connection, into: str, width: int, rows: Sequence[Sequence[object]], *, then: str = ""
) -> None:
    """Insert rows of `width` values each.

    `into` is the statement up to its values (`INSERT OR IGNORE INTO tag (tag, record)`), `then` what follows
    them.
    """
    one = f"({','.join('?' * width)})"
    for part in _in_few_sizes(rows):
        values = list(chain.from_iterable(part))
        db.execute(f"{into} VALUES {','.join([one] * len(part))} {then}", values)


def insert_found(db: sqlite3.Connection, into: str, select: str, rows: Sequence[Sequence[object]]) -> None:
    """Insert what a query makes of rows, which it has as `found (column1, column2, …)`."""
    select_found(db, f"{into} {select}", rows)


def select_found(
    db: sqlite3.Connection, select: str, rows: Sequence[Sequence[object]], *parameters: object
) -> list[Any]:
    """Run a query over rows, which it has as `found (column1, column2, …)`, a part of them at a time."""
    selected = []
    for part in _in_few_sizes(rows):
        one = f"({','.join('?' * len(part[0]))})"
        values = [*chain.from_iterable(part), *parameters]
        selected += db.execute(
            f"WITH found AS (VALUES {','.join([one] * len(part))}) {select}", values
        ).fetchall()
    return selected


def select_in(
    db: sqlite3.Connection, statement: str, values: Sequence[object]
) -> Iterator[tuple[object, ...]]:
    """The rows of a statement that ends in `IN`, for all values."""
    for part in parts(values, MOST_VARIABLES):
        yield from db.execute(f"{statement} ({','.join('?' * len(part))})", part)


def _in_few_sizes(rows: Sequence[T]) -> Iterator[Sequence[T]]:
    start = 0
    for size in _ROWS_A_STATEMENT:
        while start + size <= len(rows):
            yield rows[start : start + size]
            start += size


def parts(values: Sequence[T], size: int) -> Iterator[Sequence[T]]:
    """Slices of at most `size`."""
    for start in range(0, len(values), size):
        yield values[start : start + size]
