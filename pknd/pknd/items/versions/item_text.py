"""The text of an item as readers see it: its current versions, merged in memory."""

import sqlite3
from collections.abc import Collection, Sequence

from pkn_protocol.pages.history import VersionHistory, body_of, mergeable_type, wording_of
from pkn_protocol.pages.state import TextMerge
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item
from pkn_protocol.text.ancestry import Ancestry, run_merge, versions_in_plan
from pkn_protocol.text.matching import TooDifferent
from pkn_protocol.text.merge import count_conflicts
from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.org import text_syntax
from pknd.items.contents.hidden_comments import restore_own_comments, with_earlier_comments
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.deleting.drops import drops_of
from pknd.storage.store.records.items.states import state_of, state_records_of
from pknd.storage.store.records.items.version_list import has_drops, recent_history
from pknd.storage.store.records.items.versions import gather_knowledge
from pknd.storage.store.records.lookup import StoredRecord, get_record


@value_class
class ItemText:
    """Merged text, title and tags of one or more versions. `versions` are newest first."""

    versions: tuple[StoredRecord, ...]
    text: str
    title: str
    tags: tuple[str, ...]
    media_type: str

    @property
    def ids(self) -> tuple[Cid, ...]:
        return tuple(version.record.id for version in self.versions)

    @property
    def syntax(self) -> str | None:
        item = self.versions[0].record.body
        return text_syntax(self.media_type, item.name if isinstance(item, Item) else None)

    @property
    def conflicts(self) -> int:
        """The number of merge conflicts in the text."""
        return count_conflicts(self.text)

    def with_hidden_comments(self, db: sqlite3.Connection, files: BlockFiles, me: AuthorId) -> str:
        """Return the merged text with the user's hidden comments put back."""
        if len(self.versions) == 1:
            return restore_own_comments(db, files, self.versions[0], self.text, me)
        return with_earlier_comments(db, files, self.versions, self.text, me)


def read_merged_text(db: sqlite3.Connection, files: BlockFiles, wording: TextMerge) -> ItemText | None:
    """Read the versions in the merge plan `wording`, and merge their texts.

    Return None if a version is missing, too long, or not a text.
    """
    versions = {
        cid: stored
        for cid in versions_in_plan(wording.plan)
        if (stored := get_record(db, cid)) and mergeable_type(stored.record)
    }
    texts = {
        cid: read_text(db, files, version.record, max_bytes=MAX_SHOWN_TEXT_BYTES)
        for cid, version in versions.items()
    }
    if not wording.plan or any(texts.get(cid) is None for cid in wording.merged):
        return None
    merged = tuple(versions[cid] for cid in wording.merged)
    try:
        result = run_merge(wording.plan, texts.get).merged
    except TooDifferent:
        return read_merged_text(db, files, wording_of(merged[0].record))
    media_type = mergeable_type(merged[0].record) or ""
    return ItemText(merged, result.text, wording.title, wording.tags, media_type)


def current_text(db: sqlite3.Connection, files: BlockFiles, item: Cid) -> ItemText | None:
    return read_merged_text(db, files, state_of(db, item).text_merge)


def merged_text(db: sqlite3.Connection, files: BlockFiles, version: StoredRecord) -> ItemText | None:
    """Return an item's merged text, to show in place of `version`.

    Return None if `version` is not a current version. Also return None if `version` is the only version in
    the item's text, or if the merged text cannot be read.
    """
    state = state_of(db, version.record.item_id)
    differs_from_version = state.is_current(version.record.id) and state.text_merge.merged != (
        version.record.id,
    )
    return read_merged_text(db, files, state.text_merge) if differs_from_version else None


def versions_behind(db: sqlite3.Connection, shown: Sequence[Cid]) -> list[Cid]:
    """List the versions whose wordings a text has, newest first. A merge version only repeats others."""
    versions = [version.record for version in load_versions(db, shown)]
    if not versions or not all(body_of(version).joined for version in versions):
        return list(shown)
    parents = {each.record.id: each.record.replaces for each in load_versions(db, versions[0].replaces)}
    return Ancestry(parents).newest(cid for cid in versions[0].replaces if cid in parents)


def merge_version_texts(
    db: sqlite3.Connection, files: BlockFiles, versions: Sequence[StoredRecord]
) -> ItemText | None:
    """Merge the texts of some versions of an item. Return None unless all of them can be merged."""
    merge_plan = plan_version_merge(db, versions)
    text = read_merged_text(db, files, merge_plan)
    return text if text is not None and not merge_plan.unmerged and text.ids == merge_plan.merged else None


def plan_version_merge(db: sqlite3.Connection, versions: Sequence[StoredRecord]) -> TextMerge:
    """Plan how to merge some versions of an item.

    If these are the item's current versions, the plan that is already stored is reused.
    """
    if len(ids := {version.record.id for version in versions}) < 2:
        return wording_of(versions[0].record) if versions else TextMerge()
    item = versions[0].record.item_id
    if ids == set((current := state_of(db, item).text_merge).merged):
        return current._replace(unmerged=(), awaited=())
    history = _load_merge_history(db, item, ids)
    heads = sorted(ids & history.versions.keys(), key=history.sort_key, reverse=True)
    return history.merge_heads(heads, heads[0], gather_knowledge(db, item).has_text) if heads else TextMerge()


def _load_merge_history(db: sqlite3.Connection, item: Cid, versions: Collection[Cid]) -> VersionHistory:
    """Load as much of an item's history as is needed to merge `versions`.

    The whole history is loaded only if some of the item's records were erased.
    """
    if not has_drops(db, item):
        recent = recent_history(db, item)
        for cid in versions:
            recent.load_version(cid)
        return recent
    return load_full_history(db, item)


def load_full_history(db: sqlite3.Connection, item: Cid) -> VersionHistory:
    return VersionHistory(
        [stored.record for stored in state_records_of(db, item) if stored.record.is_item],
        drops_of(db, item, ancestry_records=True),
    )


def load_versions(db: sqlite3.Connection, ids: Collection[Cid]) -> list[StoredRecord]:
    """Load the records with these ids, skipping those that are not stored."""
    return [stored for cid in ids if (stored := get_record(db, cid)) is not None]
