"""Merges the edits in an item's source file with the edits made in pkn."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.text.merge import merge_cleanly, merge_values
from pknd.base.errors import DomainError
from pknd.library.editing.merge import merged_draft, plan_merge
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.references import exact_ref
from pknd.library.versions.item_text import ItemText, current_text, held_versions, text_of
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import StoredRecord, get, notices_before
from pknd.storage.store.records.states import state_of

_MERGED = "merged with edits that are not in the file"
_CONFLICT = "its change conflicts with an edit, so readers see both wordings"
_BESIDE = "its change could not be merged with an edit, so both versions are current"


async def merge_with_edits(env: Environment, publisher: Publisher, version: Cid) -> str | None:
    """Merge a newly imported version of a file with the edits made in pkn. Return a message for the user."""
    files, me = env.store.files, env.keys.author

    def plan(db: sqlite3.Connection) -> UnsignedVersion | Notice | None:
        held = get(db, version)
        if held is None or len((state := state_of(db, held.record.item_id)).readable_versions) < 2:
            return None
        item, joined = cid_text(state.item), current_text(db, files, state.item)
        if joined is None or version not in joined.ids or len(joined.ids) < 2:
            joined = _across_audience_change(db, files, held, held_versions(db, state.readable_versions))
        if joined is None or joined.conflicts:
            # Both versions stay current, so the file's next change meets the edit without marks.
            return Notice(
                _BESIDE if joined is None else _CONFLICT, NextStep(Step.MERGE_VERSIONS, {"item": item})
            )
        # The file's unmerged text stays a version too, to serve as the base of the next merge.
        merging = plan_merge(db, item, [exact_ref(one.record) for one in joined.versions], publisher.people)
        return merged_draft(db, merging, joined.own_text(db, files, me), joined.title, lambda _: None)[0]

    try:
        if not isinstance(planned := await env.store.read(plan), UnsignedVersion):
            return planned
        await publisher.publish([replace(planned, is_by_others=True)])
    except DomainError as error:
        return f"its merge with an edit was not published: {error.message}"
    return _MERGED


def _across_audience_change(
    db: sqlite3.Connection, files: BlockFiles, new: StoredRecord, heads: list[StoredRecord]
) -> ItemText | None:
    """Merge `new`, a re-imported file, with the edits made in pkn, if the item's audience changed in between.

    That change gave the item a new id, and the merge base has the old id. Return None if no merge results.
    """
    # The item got other readers, and so a new id. The merge's base is a version under the old id.
    earlier = {one.record.item_id for one in notices_before(db, new.record.item_id)}
    came = next((get(db, cid) for cid in new.record.replaces), None)
    if came is None or came.record.item_id not in earlier or is_move_notice(came.record):
        return None
    others = [one for one in heads if one.record.id != new.record.id]
    base, edits, file = (text_of(db, files, part) for part in ([came], others, [new]))
    if not (base and edits and file) or (text := merge_cleanly(base.text, edits.text, file.text)) is None:
        return None
    title = merge_values(base.title, [edits.title, file.title])[0]
    return replace(file, versions=(new, *edits.versions), text=text, title=title)
