"""The graph of an item's versions, and the merge of its heads into one text (SPEC, Pages, Merging)."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

from pkn_protocol.pages.cycles import find_components
from pkn_protocol.pages.state import TextMerge
from pkn_protocol.records.drops import Drop
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.ancestry import Ancestry, MergePlan, plan_merge, versions_in_plan
from pkn_protocol.text.merge import merge_tags, merge_values

MAX_MERGED_TEXT_BYTES = 2 * 1024 * 1024
"""A longer text is not merged."""


def authors_of(record: Record) -> tuple[AuthorId, ...]:
    """List the people who count as having written a record: its author, and a version's co-writers."""
    return (record.author, *record.body.writers) if isinstance(record.body, Item) else (record.author,)


def body_of(version: Record) -> Item:
    if not isinstance(version.body, Item):
        raise TypeError(f"a {version.kind} is no version")
    return version.body


def mergeable_type(version: Record) -> str | None:
    """Return a version's media type if its text can be merged, or else None."""
    payload = body_of(version).payload
    return payload.type if payload and is_text(payload) and payload.size <= MAX_MERGED_TEXT_BYTES else None


def has_same_content(old: Item, new: Item) -> bool:
    """Tell whether two versions say the same, whatever their tags and folders."""
    return (old.payload, old.title, old.url) == (new.payload, new.title, new.url)


def has_same_kind_and_content(old: Record, new: Record) -> bool:
    """Tell whether two records are versions that say the same, and that the same people may edit."""
    if not (isinstance(old.body, Item) and isinstance(new.body, Item)):
        return False
    return old.kind == new.kind and has_same_content(old.body, new.body)


def is_bare_claim(old: Record, new: Record) -> bool:
    """Tell whether `new` follows `old` only to name one more earlier item, as when duplicates are merged."""
    if not (has_same_kind_and_content(old, new) and new.replaces[:1] == (old.id,)):
        return False
    before, after = body_of(old), body_of(new)
    return before.tags == after.tags and before.was != after.was


def is_retagging(old: Record, new: Record) -> bool:
    """Tell whether `new` only gives the version `old` other tags."""
    return has_same_kind_and_content(old, new) and body_of(old).tags != body_of(new).tags


def wording_of(version: Record) -> TextMerge:
    """Return the `TextMerge` of a single version, with nothing merged into it."""
    return TextMerge(((version.id, ()),), body_of(version).title, body_of(version).tags)


class VersionHistory(Ancestry[Cid]):
    """The graph of an item's stored versions.

    Where versions were deleted, the drops (deletion records) supply the links that bridge the gap.
    """

    def __init__(self, versions: Iterable[Record], drops: Iterable[Drop] = ()) -> None:
        self.versions = {version.id: version for version in versions}
        self.dropped = set[Cid]()
        self.parents: dict[Cid, tuple[Cid, ...]] = {
            cid: version.replaces for cid, version in self.versions.items()
        }
        super().__init__(self.parents)
        drop_links: dict[Cid, list[Cid]] = {}
        for drop in drops:
            self.dropped.update(drop.record.replaces)
            if drop.about is not None:
                drop_links.setdefault(drop.about, []).extend((*drop.record.replaces, *drop.over))
        if drop_links:
            self._add_drop_links(drop_links)

    def _add_drop_links(self, drop_links: Mapping[Cid, Sequence[Cid]]) -> None:
        """Add the parent links that drops claim.

        A link that lies on a cycle is ignored. It must be false, since ids are hashes.
        """
        claimed_parents = {
            cid: (*self.parents.get(cid, ()), *drop_links.get(cid, ()))
            for cid in {*self.parents, *drop_links}
        }
        component = find_components(claimed_parents)
        for about, earlier in drop_links.items():
            valid = (cid for cid in earlier if component.get(cid) != component[about])
            self.parents[about] = (*self.parents.get(about, ()), *valid)

    def sort_key(self, cid: Cid) -> tuple[int, bytes]:
        """Return the key that sorts versions oldest first. A missing version has the time 0."""
        return self.versions[cid].time if cid in self.versions else 0, bytes(cid)

    def oldest_first(self) -> list[Cid]:
        """List all versions whose parents are known, oldest first and each after its parents."""
        return self.in_order(self.parents, self.sort_key)

    def ancestors_of(self, versions: Iterable[Cid]) -> set[Cid]:
        """Return all direct and indirect parents of `versions`."""
        return self.upto(parent for cid in versions for parent in self.parents.get(cid, ()))

    def common_ancestors(self, sides: Sequence[Collection[Cid]]) -> list[Cid]:
        """Find the nearest versions that each of `sides` contains or descends from."""
        return self.newest(set.intersection(*map(self.upto, sides)))

    def common(self, first: Collection[Cid], second: Collection[Cid]) -> list[Cid]:
        """Find the nearest common ancestors of two sets of versions.

        An ancestor is left out if it is neither stored nor known to be deleted, unless no ancestor would
        remain.
        """
        nearest = self.common_ancestors([first, second])
        return [cid for cid in nearest if cid in self.versions or cid in self.dropped] or nearest

    def merge_heads(self, heads: Sequence[Cid], leader: Cid, has_text: Callable[[Record], bool]) -> TextMerge:
        """Plan the merge of the head `leader` with the other `heads`, which are given newest first.

        A head is merged only if the texts of its merge bases are available.
        """
        first = self.versions[leader]
        awaited = set[Cid]()
        plan = wording_of(first).plan
        for head in heads[: REPLACES + 1]:
            if head == leader or len(plan) == REPLACES or not _can_merge(first, self.versions[head]):
                continue
            candidate_plan = plan_merge(self, [*(cid for cid, _ in plan), head], self.sort_key)
            text_availability = {
                cid: has_text(version)
                for cid in versions_in_plan(candidate_plan)
                if (version := self._mergeable_version(cid))
            }
            awaited.update(cid for cid, is_available in text_availability.items() if not is_available)
            if _has_all_bases(
                candidate_plan, {cid for cid, is_available in text_availability.items() if is_available}
            ):
                plan = candidate_plan
        merged_heads = [cid for cid, _ in plan]
        unmerged_heads = tuple(cid for cid in heads if cid not in merged_heads)
        return TextMerge(plan, *self._merge_fields(plan), unmerged_heads, tuple(sorted(awaited)))

    def _merge_fields(self, plan: MergePlan[Cid]) -> tuple[str, tuple[str, ...]]:
        """Merge titles and tags in the same steps as the text.

        If both sides have changed the title, the newer title wins.
        """
        first = body_of(self.versions[plan[0][0]])
        title = first.title
        tags = first.tags
        for cid, base in plan[1:]:
            has_base = bool(base) and all(version in self.versions for version, _ in base)
            old_title, old_tags = self._merge_fields(base) if has_base else (None, ())
            body = body_of(self.versions[cid])
            title, _ = merge_values(old_title, [title, body.title])
            tags = merge_tags(old_tags, [tags, body.tags])
        return title, tags

    def base_of(self, versions: Sequence[Cid]) -> Item | None:
        """Return the body of the versions' nearest common ancestor, or None if it is ambiguous or missing."""
        nearest_ancestors = self.common_ancestors([[cid] for cid in versions])
        bodies = [body_of(self.versions[cid]) for cid in nearest_ancestors if cid in self.versions]
        return bodies[0] if len(bodies) == 1 else None

    def _mergeable_version(self, cid: Cid) -> Record | None:
        version = self.versions.get(cid)
        return version if version is not None and mergeable_type(version) is not None else None


def _can_merge(first: Record, second: Record) -> bool:
    return first.audience == second.audience and mergeable_type(first) == mergeable_type(second) is not None


def _has_all_bases(plan: MergePlan[Cid], texts: Collection[Cid]) -> bool:
    needed = [cid for version, base in plan for cid in (version, *(base_version for base_version, _ in base))]
    return all(base for _, base in plan[1:]) and all(cid in texts for cid in needed)
