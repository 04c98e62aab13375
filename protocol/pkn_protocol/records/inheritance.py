"""Fields that a version takes from those it replaces, because earlier programs drop them in an edit."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from graphlib import TopologicalSorter
from typing import TypeVar

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record

T = TypeVar("T")


def inherited(
    versions: Sequence[Record], heads: Iterable[Cid], field: Callable[[Item], T], *, by: bytes | None = None
) -> T | None:
    """Find a field's value at some versions. `by`: only this author's values count.

    Of concurrent values the one that was set last wins, so that an edit does not undo a move beside it.
    """
    records = {record.id: record for record in versions}
    settings: dict[Cid, tuple[int, Cid, T]] = {}

    def latest(ids: Iterable[Cid]) -> tuple[int, Cid, T] | None:
        return max((settings[cid] for cid in ids if cid in settings), key=lambda one: one[:2], default=None)

    for cid in TopologicalSorter({cid: one.replaces for cid, one in records.items()}).static_order():
        if (record := records.get(cid)) is None or not isinstance(record.body, Item):
            continue
        before = latest(record.replaces)
        value = field(record.body) if by in (None, record.author) else None
        if value and (before is None or before[2] != value):
            settings[cid] = (record.time if before is None else max(record.time, before[0] + 1), cid, value)
        elif before is not None:
            settings[cid] = before
    found = latest(heads)
    return None if found is None else found[2]
