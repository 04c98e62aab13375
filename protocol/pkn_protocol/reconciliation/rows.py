"""Rows, the summaries that two peers compare first, and an incremental hash over them (SPEC, Sync).

A row is a period of one author in one scope, with the count and the digest of its sum. The root of a
connection is the sum modulo 2^2048 of SHAKE-256 over its rows: like the sums of periods it changes by one
subtraction and one addition when a row changes, and does not depend on the order.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from hashlib import blake2b, shake_256
from typing import TypeAlias

import numpy as np

from pkn_protocol.aliases import add_aliases
from pkn_protocol.reconciliation.siphash import ITEM_BYTES, KEY_BYTES, Words
from pkn_protocol.reconciliation.sums import SUM_BYTES

Key: TypeAlias = tuple[bytes, bytes, int]
"""The key of a row: scope, author's hash, period."""
RowSum: TypeAlias = tuple[int, bytes]
"""The value of a row: the number of its records, and the SHA-256 of their sum."""
SumTable: TypeAlias = Mapping[Key, RowSum]
"""Rows by their keys. Rows without records are absent."""
MAX_COMPARED_ROWS = 1_000_000
"""A list of so many row hashes takes 8 MB."""
ROOT_BYTES = 16
"""This length suffices because the digest is keyed, so no collision can be searched for in advance."""
NAME_BYTES = 4
"""The length of a row's name: the prefix of its hash, by which the initiator refers to a peer's row.

Among 100,000 rows, one name in 40,000 also matches another row, whose ids are then sent needlessly.
"""
_MODULUS = 1 << (8 * SUM_BYTES)
_KEY_DOMAIN = b"pkn compare key1"
_ROOT_DOMAIN = b"pkn compare root"
_ROW_DOMAIN = b"pkn compare row1"


def comparison_key(session: bytes, number: int) -> bytes:
    """Derive a comparison's key from the connection's transcript, which includes both sides' nonces."""
    return blake2b(number.to_bytes(8, "big"), key=session, digest_size=KEY_BYTES, person=_KEY_DOMAIN).digest()


def row_bytes(key: Key, row: RowSum) -> bytes:
    """Encode a row for hashing."""
    (scope, author, period), (count, digest) = key, row
    return (
        bytes((len(scope),)) + scope + author + period.to_bytes(8, "big") + count.to_bytes(8, "big") + digest
    )


def row_items(key: bytes, rows: SumTable) -> Words:
    """Hash each row to an 8-byte item for set reconciliation, in the order of the table."""
    hashed = b"".join(
        blake2b(row_bytes(row, row_sum), key=key, digest_size=ITEM_BYTES, person=_ROW_DOMAIN).digest()
        for row, row_sum in rows.items()
    )
    return np.frombuffer(hashed, "<u8").astype(np.uint64)


class ConnectionRoot:
    """An incremental hash over all rows that a connection compares, at the instant `at` in ms.

    The caller reports every change of a record, a floor, a want or the instant. When the instant advances, a
    row changes if it has a record whose time or expiry lies between the two instants. `moved` takes the old
    and new values of these rows.
    """

    __slots__ = ("_hash_sum", "_row_count", "at")

    def __init__(self, at: int, rows: int = 0, value: int = 0) -> None:
        self.at = at
        self._row_count = rows
        self._hash_sum = value

    @property
    def rows(self) -> int:
        """The number of rows."""
        return self._row_count

    def replace_row(self, key: Key, old: RowSum | None, new: RowSum | None) -> None:
        """Replace a row's old value with its new one, in constant time. None or a count of 0 means absent."""
        if old is not None and old[0]:
            self._row_count -= 1
            self._hash_sum = (self._hash_sum - _hash_row(key, old)) % _MODULUS
        if new is not None and new[0]:
            self._row_count += 1
            self._hash_sum = (self._hash_sum + _hash_row(key, new)) % _MODULUS

    def moved(self, at: int, changes: Iterable[tuple[Key, RowSum | None, RowSum | None]]) -> None:
        """Move to the instant `at`. `changes` has the key, old value and new value of each changed row."""
        for key, old, new in changes:
            self.replace_row(key, old, new)
        self.at = at

    def add(self, other: ConnectionRoot) -> None:
        """Add the rows of another root. The two must have no rows in common."""
        self._row_count += other._row_count
        self._hash_sum = (self._hash_sum + other._hash_sum) % _MODULUS

    def take(self, other: ConnectionRoot) -> None:
        """Subtract the rows of another root, which were added before."""
        self._row_count -= other._row_count
        self._hash_sum = (self._hash_sum - other._hash_sum) % _MODULUS

    def digest(self, key: bytes) -> bytes:
        """Return the digest that is sent to the peer, keyed with the key of a comparison."""
        encoded = self._row_count.to_bytes(8, "big") + self._hash_sum.to_bytes(SUM_BYTES, "big")
        return blake2b(encoded, key=key, digest_size=ROOT_BYTES, person=_ROOT_DOMAIN).digest()


def root_of(rows: SumTable, at: int) -> ConnectionRoot:
    """Compute the root of all rows from scratch."""
    value = sum(_hash_row(key, row) for key, row in rows.items() if row[0])
    return ConnectionRoot(at, sum(1 for row in rows.values() if row[0]), value % _MODULUS)


def _hash_row(key: Key, row: RowSum) -> int:
    return int.from_bytes(shake_256(row_bytes(key, row)).digest(SUM_BYTES), "big")


add_aliases(globals())
