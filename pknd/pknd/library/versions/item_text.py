"""The text of an item as readers see it: its current versions, merged in memory."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence

from pkn_protocol.pages.history import VersionHistory, mergeable_type, wording_of
from pkn_protocol.pages.state import TextMerge
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.text.ancestry import run_merge, versions_in_plan
from pkn_protocol.text.matching import TooDifferent
from pkn_protocol.text.merge import count_conflicts
from pkn_protocol.values import value_class
from pknd.library.contents.hidden_comments import own_text, with_earlier_comments
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.drops import drops_of
from pknd.storage.store.records.lookup import StoredRecord, get
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import has_drops, recent_history
from pknd.storage.store.records.versions import knowledge, records_of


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
        return tuple(one.record.id for one in self.versions)

    @property
    def conflicts(self) -> int:
        """The number of merge conflicts in the text."""
        return count_conflicts(self.text)

    def own_text(self, db: sqlite3.Connection, files: BlockFiles, me: AuthorId) -> str:
        """Return the merged text with the user's hidden comments put back."""
        if len(self.versions) == 1:
            return own_text(db, files, self.versions[0], self.text, me)
        return with_earlier_comments(db, files, self.versions, self.text, me)


def read_wording(db: sqlite3.Connection, files: BlockFiles, wording: TextMerge) -> ItemText | None:
    """Read the versions in the merge plan `wording`, and merge their texts.

    Return None if a version is missing, too long, or not a text.
    """
    held = {
        cid: one
        for cid in versions_in_plan(wording.plan)
        if (one := get(db, cid)) and mergeable_type(one.record)
    }
    texts = {cid: read_text(db, files, one, most=SHOWN_TEXT_BYTES) for cid, one in held.items()}
    if not wording.plan or any(texts.get(cid) is None for cid in wording.merged):
        return None
    merged = tuple(held[cid] for cid in wording.merged)
    try:
        text = run_merge(wording.plan, texts.get).merged.text
    except TooDifferent:
        return read_wording(db, files, wording_of(merged[0].record))
    return ItemText(merged, text, wording.title, wording.tags, mergeable_type(merged[0].record) or "")


def current_text(db: sqlite3.Connection, files: BlockFiles, item: Cid) -> ItemText | None:
    return read_wording(db, files, state_of(db, item).text_merge)


def merged_text(db: sqlite3.Connection, files: BlockFiles, held: StoredRecord) -> ItemText | None:
    """Return an item's merged text, to show in place of the version `held`.

    Return None if `held` is an old version, if the item's text is that of `held` alone, or if the item's
    text cannot be read.
    """
    state = state_of(db, held.record.item_id)
    is_other = state.is_current(held.record.id) and state.text_merge.merged != (held.record.id,)
    return read_wording(db, files, state.text_merge) if is_other else None


def text_of(db: sqlite3.Connection, files: BlockFiles, wanted: Sequence[StoredRecord]) -> ItemText | None:
    """Merge the texts of the `wanted` versions of an item. Return None unless all of them can be merged."""
    wording = wording_for(db, wanted)
    text = read_wording(db, files, wording)
    return text if text is not None and not wording.unmerged and text.ids == wording.merged else None


def wording_for(db: sqlite3.Connection, wanted: Sequence[StoredRecord]) -> TextMerge:
    """Plan how to merge the `wanted` versions of an item. For its current versions, reuse the stored plan."""
    if len(ids := {one.record.id for one in wanted}) < 2:
        return wording_of(wanted[0].record) if wanted else TextMerge()
    item = wanted[0].record.item_id
    if ids == set((current := state_of(db, item).text_merge).merged):
        return current._replace(unmerged=(), awaited=())
    history = _history(db, item, ids)
    heads = sorted(ids & history.versions.keys(), key=history.sort_key, reverse=True)
    return history.merge_heads(heads, heads[0], knowledge(db, item).has_text) if heads else TextMerge()


def _history(db: sqlite3.Connection, item: Cid, versions: Collection[Cid]) -> VersionHistory:
    """Load the item's history as needed to merge `versions`. Load it whole only if records were erased."""
    if not has_drops(db, item):
        recent = recent_history(db, item)
        for cid in versions:
            recent.load_version(cid)
        return recent
    return whole_history(db, item)


def whole_history(db: sqlite3.Connection, item: Cid) -> VersionHistory:
    return VersionHistory(
        [held.record for held in records_of(db, item) if held.record.is_item], drops_of(db, item)
    )


def held_versions(db: sqlite3.Connection, ids: Collection[Cid]) -> list[StoredRecord]:
    return [one for cid in ids if (one := get(db, cid)) is not None]
