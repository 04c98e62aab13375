"""Choice of ranks, the sort keys of items and folders. A reordering changes as few of them as possible."""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from string import ascii_lowercase, digits
from typing import TypeAlias

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import MAX_RANK_BYTES

Key: TypeAlias = Cid | str
"""An item's id, or a folder's path."""
_DIGITS = digits + ascii_lowercase
_BASE = len(_DIGITS)


def new_ranks(
    order: Sequence[Key],
    ranks: Mapping[Key, str | None],
    moved: Container[Key],
    may_rank: Callable[[Key], bool],
) -> dict[Key, str] | None:
    """Compute new sort keys (ranks) so that a folder's entries sort as in `order`. Return the changed ranks.

    `moved` are the entries that the user moved. Unranked entries sort last, so those before them get a rank.
    `may_rank` tells whether an entry's rank may change. Return None if no rank fits between two fixed ones.
    """
    now = {key: None if key in moved else ranks.get(key) for key in order}
    last = max((at for at, key in enumerate(order) if key in moved), default=-1)
    row = [key for at, key in enumerate(order) if now[key] or (at <= last and may_rank(key))]
    found: dict[Key, str] = {}
    for at, key in enumerate(row):
        start = end = at
        while now[key] is None:
            while end < len(row) and now[row[end]] is None:
                end += 1
            low, high = now[row[start - 1]] if start else None, now[row[end]] if end < len(row) else None
            if spread := ranks_between(low, high, end - start):
                fresh = dict(zip(row[start:end], spread, strict=True))
                found.update(fresh)
                now.update(fresh)
            elif end < len(row) and may_rank(row[end]):
                end += 1
            elif start and may_rank(row[start - 1]):
                start -= 1
            else:
                return None
    return {key: rank for key, rank in found.items() if rank != ranks.get(key)}


def ranks_between(low: str | None, high: str | None, count: int) -> list[str]:
    """Return `count` short sort keys, evenly spaced between `low` and `high`, or [] if they do not fit.

    A key is the digits of a base-36 fraction, so "i" is 0.5. A bound of None means no limit on that side.
    """
    for width in range(1, MAX_RANK_BYTES + 1):
        first = _number(low or "", width)
        end = _BASE**width if high is None else _number(high, width) + (len(high) > width)
        if end - first > count:
            return [_rank(first + (end - first) * at // (count + 1), width) for at in range(1, count + 1)]
    return []


def _number(rank: str, width: int) -> int:
    return int(rank[:width].ljust(width, "0"), _BASE)


def _rank(number: int, width: int) -> str:
    return "".join(_DIGITS[number // _BASE**place % _BASE] for place in reversed(range(width))).rstrip("0")
