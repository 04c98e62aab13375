"""The graph of an item's versions, and the text that some of them make (SPEC, Pages, Merging)."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

from pkn_protocol.pages.cycles import components
from pkn_protocol.pages.state import Wording
from pkn_protocol.records.drops import Drop
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.ancestry import Ancestry, MergePlan, plan_merge, versions_in
from pkn_protocol.text.merge import merge_tags, merge_values

MERGED_TEXT_BYTES = 2 * 1024 * 1024
"""A longer text is not merged."""


def authors_of(record: Record) -> tuple[AuthorId, ...]:
    """List the people who count as having written a record: its author, and a version's co-writers."""
    return (record.author, *record.body.writers) if isinstance(record.body, Item) else (record.author,)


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


class VersionHistory(Ancestry[Cid]):
    """The held versions of an item. Drops bridge the gaps that they leave."""

    def __init__(self, versions: Iterable[Record], drops: Iterable[Drop] = ()) -> None:
        self.versions = {one.id: one for one in versions}
        self.dropped = set[Cid]()
        self.parents: dict[Cid, tuple[Cid, ...]] = {cid: one.replaces for cid, one in self.versions.items()}
        super().__init__(self.parents)
        bridges: dict[Cid, list[Cid]] = {}
        for drop in drops:
            self.dropped.update(drop.record.replaces)
            if drop.about is not None:
                bridges.setdefault(drop.about, []).extend((*drop.record.replaces, *drop.over))
        if bridges:
            self._bridge(bridges)

    def _bridge(self, bridges: Mapping[Cid, Sequence[Cid]]) -> None:
        """Add the links that drops state. Those on a cycle are false, since ids are hashes."""
        stated = {
            cid: (*self.parents.get(cid, ()), *bridges.get(cid, ())) for cid in {*self.parents, *bridges}
        }
        component = components(stated)
        for about, earlier in bridges.items():
            valid = (cid for cid in earlier if component.get(cid) != component[about])
            self.parents[about] = (*self.parents.get(about, ()), *valid)

    def age(self, cid: Cid) -> tuple[int, bytes]:
        return self.versions[cid].time if cid in self.versions else 0, bytes(cid)

    def oldest_first(self) -> list[Cid]:
        """List all versions with known parents, each behind these."""
        return self.in_order(self.parents, self.age)

    def before(self, versions: Iterable[Cid]) -> set[Cid]:
        """Return all that some versions follow, directly or not."""
        return self.upto(parent for cid in versions for parent in self.parents.get(cid, ()))

    def shared(self, sides: Sequence[Collection[Cid]]) -> list[Cid]:
        """Find the nearest versions that all sides have or follow."""
        return self.newest(set.intersection(*map(self.upto, sides)))

    def common(self, one: Collection[Cid], other: Collection[Cid]) -> list[Cid]:
        """Find the nearest shared versions. A missing one that no drop names yields to the others."""
        nearest = self.shared([one, other])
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
        return Wording(plan, *self._fields(plan), beside, tuple(sorted(awaited)))

    def _fields(self, plan: MergePlan[Cid]) -> tuple[str, tuple[str, ...]]:
        """Merge titles and tags in the steps of the text. Of two new titles the newer counts."""
        first = body_of(self.versions[plan[0][0]])
        title, tags = first.title, first.tags
        for cid, base in plan[1:]:
            is_based = bool(base) and all(one in self.versions for one, _ in base)
            old_title, old_tags = self._fields(base) if is_based else (None, ())
            body = body_of(self.versions[cid])
            title, _ = merge_values(old_title, [title, body.title])
            tags = merge_tags(old_tags, [tags, body.tags])
        return title, tags

    def base_of(self, versions: Sequence[Cid]) -> Item | None:
        """Find the nearest version that some versions share. None if it is ambiguous or missing."""
        nearest = self.shared([[cid] for cid in versions])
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
