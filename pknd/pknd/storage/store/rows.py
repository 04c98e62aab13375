"""Batched statements for many rows.

`executemany` releases the GIL between rows, so each row may wait for a busy thread. A multi-row statement
waits once, and is faster in SQLite too.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any, TypeVar

T = TypeVar("T")
MAX_VARIABLES = 8_000
"""Variables per statement. SQLite allows 32,766, and compiles this many in a millisecond."""
_ROWS_A_STATEMENT = (256, 32, 4, 1)
"""Few batch sizes, since each is compiled separately and cached with its last values."""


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
    """Insert the result of a query that sees `rows` as `found (column1, column2, …)`."""
    select_found(db, f"{into} {select}", rows)


def select_found(
    db: sqlite3.Connection, select: str, rows: Sequence[Sequence[object]], *parameters: object
) -> list[Any]:
    """Run a query that sees `rows` as `found (column1, column2, …)`, in batches."""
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
    """Run a statement that ends in `IN` for all values."""
    for part in parts(values, MAX_VARIABLES):
        yield from db.execute(f"{statement} ({','.join('?' * len(part))})", part)


def _in_few_sizes(rows: Sequence[T]) -> Iterator[Sequence[T]]:
    start = 0
    for size in _ROWS_A_STATEMENT:
        while start + size <= len(rows):
            yield rows[start : start + size]
            start += size


def parts(values: Sequence[T], size: int) -> Iterator[Sequence[T]]:
    """Yield slices of at most `size`."""
    for start in range(0, len(values), size):
        yield values[start : start + size]
