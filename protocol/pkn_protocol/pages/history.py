"""The graph of an item's versions, and the text that some of them make (SPEC, Pages, Merging)."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence

from pkn_protocol.pages.state import Wording
from pkn_protocol.records.drops import Drop
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.ancestry import Ancestry, MergePlan, plan_merge, versions_in
from pkn_protocol.text.merge import merge_tags, merge_values

MERGED_TEXT_BYTES = 2 * 1024 * 1024
"""A longer text is not merged."""


def body_of(version: Record) -> Item:
    if not isinstance(version.body, Item):
        raise TypeError(f"a {version.kind} is no version")
    return version.body


def merged_type(version: Record) -> str | None:
    """Return the media type of a version that can be merged."""
    payload = body_of(version).payload
    return payload.type if payload and is_text(payload) and payload.size <= MERGED_TEXT_BYTES else None


def wording_of(version: Record) -> Wording:
    """Return the wording of one version alone."""
    return Wording(((version.id, ()),), body_of(version).title, body_of(version).tags)


class History(Ancestry[Cid]):
    """The held versions of an item. Drops bridge the gaps that they leave."""

    def __init__(self, versions: Iterable[Record], drops: Iterable[Drop] = ()) -> None:
        self.versions = {one.id: one for one in versions}
        self.dropped = set[Cid]()
        self.parents: dict[Cid, tuple[Cid, ...]] = {cid: one.replaces for cid, one in self.versions.items()}
        for drop in drops:
            self.dropped.update(drop.record.replaces)
            if drop.about is not None:
                self.parents[drop.about] = (
                    *self.parents.get(drop.about, ()),
                    *drop.record.replaces,
                    *drop.over,
                )
        super().__init__(self.parents)

    def age(self, cid: Cid) -> tuple[int, bytes]:
        return self.versions[cid].time if cid in self.versions else 0, bytes(cid)

    def oldest_first(self) -> list[Cid]:
        """List all versions with known parents, each behind these. Those in or after a cycle come last."""
        ordered = self.in_order(self.parents, self.age)
        return ordered + sorted(self.parents.keys() - ordered, key=self.age)

    def before(self, versions: Iterable[Cid]) -> set[Cid]:
        """Return all that some versions follow, directly or not."""
        return self.upto(parent for cid in versions for parent in self.parents.get(cid, ()))

    def heads(self, versions: Collection[Cid], replaced: Collection[Cid]) -> list[Cid]:
        """Pick the versions that are not replaced, newest first. A cycle leaves its newest."""
        heads = [cid for cid in versions if cid not in replaced]
        while left := set(versions) - self.upto(heads):
            heads.append(max(left, key=self.age))
        return sorted(heads, key=self.age, reverse=True)

    def common(self, one: Collection[Cid], other: Collection[Cid]) -> list[Cid]:
        """Find the nearest shared versions. A missing one that no drop names yields to the others."""
        nearest = super().common(one, other)
        return [cid for cid in nearest if cid in self.versions or cid in self.dropped] or nearest

    def wording(self, heads: Sequence[Cid], leader: Cid, has_text: Callable[[Record], bool]) -> Wording:
        """Merge into `leader` each other head whose bases are there. `heads` are newest first."""
        first, awaited = self.versions[leader], set[Cid]()
        plan = wording_of(first).plan
        for head in heads[: REPLACES + 1]:
            if head == leader or len(plan) == REPLACES or not _are_alike(first, self.versions[head]):
                continue
            tried = plan_merge(self, [*(cid for cid, _ in plan), head], self.age)
            texts = {cid: has_text(one) for cid in versions_in(tried) if (one := self._mergeable(cid))}
            awaited.update(cid for cid, is_there in texts.items() if not is_there)
            if _is_based(tried, {cid for cid, is_there in texts.items() if is_there}):
                plan = tried
        merged = [cid for cid, _ in plan]
        beside = tuple(cid for cid in heads if cid not in merged)
        return Wording(plan, *self.fields(merged), beside, tuple(sorted(awaited)))

    def fields(self, versions: Sequence[Cid]) -> tuple[str, tuple[str, ...]]:
        """Merge the titles and tags of versions, oldest first. Of two new titles the newer counts."""
        bodies = [body_of(self.versions[cid]) for cid in versions]
        if len(bodies) == 1:
            return bodies[0].title, bodies[0].tags
        base = self.base_of(versions)
        title, _ = merge_values(None if base is None else base.title, [one.title for one in bodies])
        return title, merge_tags(() if base is None else base.tags, [one.tags for one in bodies])

    def base_of(self, versions: Sequence[Cid]) -> Item | None:
        """Find the nearest version that some versions share. None if it is ambiguous or missing."""
        nearest = self.newest(set.intersection(*(self.upto([cid]) for cid in versions)))
        held = [body_of(self.versions[cid]) for cid in nearest if cid in self.versions]
        return held[0] if len(held) == 1 else None

    def _mergeable(self, cid: Cid) -> Record | None:
        version = self.versions.get(cid)
        return version if version is not None and merged_type(version) is not None else None


def _are_alike(one: Record, other: Record) -> bool:
    return one.audience == other.audience and merged_type(one) == merged_type(other) is not None


def _is_based(plan: MergePlan[Cid], texts: Collection[Cid]) -> bool:
    needed = [cid for version, base in plan for cid in (version, *(one for one, _ in base))]
    return all(base for _, base in plan[1:]) and all(cid in texts for cid in needed)
