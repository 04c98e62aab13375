"""Next version of an item: its kind, and the versions that it replaces."""

import sqlite3
from collections.abc import Iterable, Sequence

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.state import PAGE, ItemState
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Record
from pkn_protocol.text.ancestry import Ancestry
from pknd.base.errors import DomainError
from pknd.items.versions.item_text import load_versions, read_merged_text
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.audience_changes import replacement_in_range, replacement_or_trashed
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.social.teams import rival_epoch_tags


def find_versions_by_id(db: sqlite3.Connection, item: Cid, ids: Sequence[str]) -> list[StoredRecord]:
    """Find the versions of an item that have these ids, newest first.

    Raises:
        DomainError: a version is not stored, or was written for other readers than the item now has.
    """
    versions = []
    for version_id in set(ids):
        try:
            cid = parse_cid(version_id)
        except ValueError:
            raise DomainError(
                ErrorCode.NO_SUCH_ITEM, f"{version_id!r} is no version", "edit it again"
            ) from None
        stored = get_record(db, cid)
        if stored is None or not stored.record.is_item or stored.record.item_id != item:
            if replacement_in_range(db, cid, cid) == item or (
                stored and replacement_or_trashed(db, stored.record.item_id) == item
            ):
                next_step = NextStep(Step.SHOW_ITEM, {"item": cid_text(item)})
                problem = "its readers were changed while you wrote, so nothing was saved"
                raise DomainError(ErrorCode.NO_SUCH_ITEM, problem, Notice("see who reads it now", next_step))
            raise DomainError(ErrorCode.NO_SUCH_ITEM, "the version that was edited has gone", "edit it again")
        check_written_for_present_team(db, stored)
        versions.append(stored)
    return sorted(versions, key=lambda version: (version.record.time, version.record.id), reverse=True)


def check_written_for_present_team(db: sqlite3.Connection, version: StoredRecord) -> None:
    """Raise DomainError if an edit of this version would pass it on to the other side of a split team."""
    if version.scope in rival_epoch_tags(db, version.record.audience or ""):
        problem = "this version was written for an earlier team of this name"
        raise DomainError(ErrorCode.CONFLICT, problem, "copy the words that its present members may read")


def kind_after_edit(state: ItemState, edited: Record) -> Kind:
    """Decide the kind (note, page, ...) of the version that results from editing the version `edited`.

    Editing an old version never changes whether the item is a page.
    """
    return Kind(state.kind if state.kind and PAGE in (state.kind, edited.kind) else edited.kind)


def find_replaced_ids(db: sqlite3.Connection, bases: Iterable[Cid]) -> tuple[Cid, ...]:
    """List the versions that a new version replaces: the edited ones (`bases`) and their ancestors.

    The whole history is not read, because each edited version already lists the ancestors that are needed.
    """
    base_versions = load_versions(db, list(bases))
    parents = load_versions(db, {cid for version in base_versions for cid in version.record.replaces})
    item_versions = [
        version
        for version in (*base_versions, *parents)
        if version.record.item_id == base_versions[0].record.item_id
    ]
    item_versions.sort(key=lambda version: (version.record.time, version.record.id), reverse=True)
    return order_replaced_ids(item_versions, [version.record.id for version in base_versions])


def order_replaced_ids(versions: Sequence[StoredRecord], bases: Iterable[Cid]) -> tuple[Cid, ...]:
    """List the versions that an edit replaces: the edited versions and their ancestors."""
    ancestry = Ancestry({version.record.id: version.record.replaces for version in versions})
    newest_bases = ancestry.newest(bases)
    ancestor_ids = ancestry.upto(newest_bases)
    ancestors = [version.record for version in versions if version.record.id in ancestor_ids]
    # Find each author's newest version from what they replaced, since clocks may be wrong.
    outdated = {(record.author, cid) for record in ancestors for cid in record.replaces}
    newest_per_author = [record.id for record in ancestors if (record.author, record.id) not in outdated]
    # The list is cut at a limit, so each author's newest version goes near the front. If it were cut off,
    # a reader who lacks the later versions would think that it is still current.
    ordered_ids = dict.fromkeys((*newest_bases, *newest_per_author, *(record.id for record in ancestors)))
    return tuple(ordered_ids)[:REPLACES]


def warn_of_concurrent_versions(
    db: sqlite3.Connection, files: BlockFiles, new_version: Record
) -> tuple[str, ...]:
    """Return a warning if an item's concurrent versions conflict, or cannot be merged."""
    state = state_of(db, new_version.item_id)
    if new_version.id in state.late_versions:
        return ("an admin has erased words of it meanwhile, so your edit is not shown; it becomes a draft",)
    if len(state.readable_versions) < 2:
        return ()
    step = NextStep(Step.MERGE_VERSIONS, {"item": cid_text(new_version.item_id)})
    text = read_merged_text(db, files, state.text_merge)
    shown_ids = state.text_merge.merged if text is None else text.ids
    if len(shown_ids) < len(state.readable_versions):
        order_phrase = "" if new_version.id in shown_ids else "; readers see that one first"
        return (Notice(f"it has another edit too, which could not be merged{order_phrase}", step),)
    if text is not None and text.conflicts:
        conflict_phrase = "one place" if text.conflicts == 1 else f"{text.conflicts} places"
        return (Notice(f"it has another edit too, and shows both wordings in {conflict_phrase}", step),)
    return ()
