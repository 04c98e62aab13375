"""Versions and what they were written from, and the merge of several versions over their common ancestors."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from heapq import heapify, heappop, heappush
from typing import Generic, TypeVar

from pkn_protocol.text.merge import MergedText, merge_bases, merge_texts
from pkn_protocol.values import value_class

MOST_BASES = 16
"""Earlier versions that one merge reads. A page that needs more was written by a program to need them."""

V = TypeVar("V", bound=Hashable)


class Ancestry(Generic[V]):
    """The versions of a text. `parents` has those that each was written from, with any earlier ones."""

    def __init__(self, parents: Mapping[V, Collection[V]]) -> None:
        self._parents = parents

    def upto(self, versions: Iterable[V]) -> set[V]:
        """Return the versions and all that they were written from."""
        found = set[V]()
        waiting = list(versions)
        while waiting:
            version = waiting.pop()
            if version not in found:
                found.add(version)
                waiting += self._parents.get(version, ())
        return found

    def newest(self, versions: Iterable[V]) -> list[V]:
        """Return those of the versions that no other of them was written from, in the given order."""
        wanted = list(dict.fromkeys(versions))
        old = self.upto(parent for version in wanted for parent in self._parents.get(version, ()))
        return [version for version in wanted if version not in old]

    def in_order(self, versions: Collection[V], age: Callable[[V], tuple[int, bytes]]) -> list[V]:
        """Return the versions oldest first, each behind those that it was written from."""
        known = set(versions)
        lacking = {version: known.intersection(self._parents.get(version, ())) for version in versions}
        later: dict[V, list[V]] = {version: [] for version in versions}
        for version, parents in lacking.items():
            for parent in parents:
                later[parent].append(version)
        ready = [(age(version), version) for version, parents in lacking.items() if not parents]
        heapify(ready)
        found = []
        while ready:
            _, version = heappop(ready)
            found.append(version)
            for one in later[version]:
                lacking[one].discard(version)
                if not lacking[one]:
                    heappush(ready, (age(one), one))
        return found

    def common(self, one: Collection[V], other: Collection[V]) -> list[V]:
        """Return the nearest versions that both sides were written from."""
        return self.newest(self.upto(one) & self.upto(other))


@value_class
class MergedVersions:
    """`is_based`: the text of each common ancestor was there. Else whatever differs has marks."""

    merged: MergedText
    is_based: bool


def merge_versions(
    ancestry: Ancestry[V],
    versions: Sequence[V],
    text_of: Callable[[V], str | None],
    *,
    age: Callable[[V], tuple[int, bytes]],
    name: Callable[[V], str],
) -> MergedVersions:
    """Merge two or more versions in the order of their age, so that every machine gets the same text.

    `text_of` gives None for an ancestor whose text is missing.

    Raises:
        TooDifferent: comparing them would take too long.
    """
    bases = _Bases(ancestry, text_of, age)
    first, *others = sorted(versions, key=age)
    text, done, conflicts, is_based = text_of(first) or "", [first], 0, True
    for version in others:
        base = bases.between(done, [version])
        is_based = is_based and base is not None
        names = (", ".join(map(name, done)), name(version))
        merged = merge_texts(base, text, text_of(version) or "", names)
        text, conflicts = merged.text, conflicts + merged.conflicts
        done.append(version)
    return MergedVersions(MergedText(text, conflicts), is_based)


class _Bases(Generic[V]):
    """The texts that merges start from. Where two people merged the same versions, there are several nearest
    ancestors, and their own merge is the base."""

    def __init__(
        self, ancestry: Ancestry[V], text_of: Callable[[V], str | None], age: Callable[[V], tuple[int, bytes]]
    ) -> None:
        self._ancestry = ancestry
        self._text_of = text_of
        self._age = age
        self._left = MOST_BASES

    def between(self, one: Collection[V], other: Collection[V]) -> str | None:
        nearest = sorted(self._ancestry.common(one, other), key=self._age)
        self._left -= len(nearest)
        if not nearest or self._left < 0:
            return None
        first, *others = nearest
        text, done = self._text_of(first), [first]
        for version in others:
            further = self._text_of(version)
            if text is None or further is None:
                return None
            text = merge_bases(self.between(done, [version]), text, further)
            done.append(version)
        return text
