"""Fields that a version takes from those it replaces, because earlier programs drop them in an edit."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from graphlib import TopologicalSorter
from typing import TypeVar

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record

T = TypeVar("T")


def inherited(
    versions: Sequence[Record],
    heads: Iterable[Cid],
    field: Callable[[Item], T],
    *,
    by: bytes | None = None,
    parents: Mapping[Cid, Sequence[Cid]] | None = None,
) -> T | None:
    """Find a field's value at some versions. `by`: only this author's values count.

    Of concurrent values the one that was set last wins. `parents` is an ancestry that has further versions.
    """
    stated = {
        one.id: (one.time, value)
        for one in versions
        if isinstance(one.body, Item) and by in (None, one.author) and (value := field(one.body))
    }
    parents = parents or {one.id: one.replaces for one in versions}
    settings: dict[Cid, tuple[int, Cid, T]] = {}

    def latest(ids: Iterable[Cid]) -> tuple[int, Cid, T] | None:
        return max((settings[cid] for cid in ids if cid in settings), key=lambda one: one[:2], default=None)

    for cid in TopologicalSorter(parents).static_order() if stated else ():
        before = latest(parents.get(cid, ()))
        if cid in stated and (before is None or before[2] != stated[cid][1]):
            time, value = stated[cid]
            settings[cid] = (time if before is None else max(time, before[0] + 1), cid, value)
        elif before is not None:
            settings[cid] = before
    found = latest(heads)
    return None if found is None else found[2]
