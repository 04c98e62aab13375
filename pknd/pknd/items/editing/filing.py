"""Moving of items between folders, and saving of folder titles and sort order.

Each change is published as a `place` record. Such a record holds an item's or folder's position or a folder's
title, so it neither changes nor reveals an item's text.
"""

import sqlite3
from collections.abc import AsyncGenerator, Mapping, Sequence
from dataclasses import field, replace
from functools import partial
from itertools import batched

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.work import Progress
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.places import KIND, Placement, placement_fields
from pkn_protocol.values import dataclass
from pknd.items.editing.placing import draft_placement
from pknd.items.editing.ranks import EntryKey
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.typed_folders import checked_folder
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.versions.editors import may_edit
from pknd.social.circles.members.read_only import has_reader_role
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.folders.folder_settings import folder_setting_of
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.store import Store

_BATCH_SIZE = 100
"""Number of records stored in one transaction."""
CLOCK_AHEAD_REASON = (
    "its last change is dated ahead of this computer's clock; check the clocks, or try again later"
)


@dataclass(slots=True)
class FolderChanges:
    """Unsaved changes to folder trees: moves of items, new sort order, and new folder titles.

    Each circle (team) has one folder tree, and the user has one of their own.
    """

    items: dict[Cid, Placement] = field(default_factory=dict)
    """The new folder and sort key of each item, by item id."""
    folders: dict[tuple[str, str], Placement] = field(default_factory=dict)
    """The new title and sort key of each folder, by (tree id, folder path)."""

    def set_folder(self, tree: str, path: str, **settings: str | None) -> None:
        self.folders[tree, path] = replace(self.folders.get((tree, path), Placement(folder=path)), **settings)  # type: ignore[arg-type]

    def set_ranks(self, tree: str | None, parent: str, ranks: Mapping[EntryKey, str]) -> None:
        for key, rank in ranks.items():
            if isinstance(key, bytes):
                self.items[key] = Placement(path=parent, rank=rank)
            elif tree is not None:
                self.set_folder(tree, key, rank=rank)


def reason_not_movable(state: ItemState, view: PeopleView) -> str | None:
    """Return the reason why the user cannot move an item, or None if they can."""
    if state.circle is not None and state.circle not in view.circles:
        return "you are no longer in its team"
    if has_reader_role(view, state.circle):
        return "you are a reader in its team"
    if may_edit(state, view):
        return None
    return "only its author or an admin can move it" if state.circle else "only its author can move it"


def move_to_folders(
    store: Store, publisher: Publisher, folders: Mapping[Cid, str], batch: bytes | None = None
) -> AsyncGenerator[Progress | UnmovedItem]:
    """Move items into folders, in the default sort order. `folders` maps each item's id to a folder path."""
    return place_items(
        store,
        publisher,
        {item: Placement(path=checked_folder(path), batch=batch) for item, path in folders.items()},
    )


async def place_items(
    store: Store, publisher: Publisher, placements: Mapping[Cid, Placement]
) -> AsyncGenerator[Progress | UnmovedItem]:
    """Set each item's folder and rank (sort key). Yield progress, and each item that could not be moved."""

    def plan(db: sqlite3.Connection, items: Sequence[Cid]) -> list[UnsignedRecord]:
        states = (state_of(db, cid) for cid in items)
        return [
            draft_placement(db, state, placements[state.item])
            for state in states
            if not reason_not_movable(state, publisher.people)
        ]

    def find_unmoved(db: sqlite3.Connection, items: Sequence[Cid]) -> list[UnmovedItem]:
        return [
            UnmovedItem(
                cid_text(state.item),
                state.text_merge.title,
                reason_not_movable(state, publisher.people) or CLOCK_AHEAD_REASON,
            )
            for state in (state_of(db, cid) for cid in items)
            if (state.path, state.position.rank) != (placements[state.item].path, placements[state.item].rank)
        ]

    placed_count = 0
    for batch in batched(placements, _BATCH_SIZE):
        await publisher.commit_plan(partial(plan, items=batch))
        for unmoved_item in await store.read(partial(find_unmoved, items=batch)):
            yield unmoved_item
        placed_count += len(batch)
        yield Progress(placed_count, len(placements), "folders")


async def save_folder_settings(
    store: Store, publisher: Publisher, folders: Mapping[tuple[str, str], Placement]
) -> list[str]:
    """Save changed folder titles and ranks (sort keys). Return a warning for each folder that failed."""

    def plan(
        db: sqlite3.Connection, keys: Sequence[tuple[str, str]]
    ) -> dict[tuple[str, str], UnsignedRecord]:
        drafts = {}
        for tree, path in keys:
            current_setting = folder_setting_of(db, tree, path)
            new_setting = folders[tree, path]
            title = None if new_setting.title == current_setting.title else new_setting.title
            rank = None if new_setting.rank == current_setting.rank else new_setting.rank
            if previous_setting_times := [
                time
                for setting, time in ((title, current_setting.title_time), (rank, current_setting.rank_time))
                if setting is not None
            ]:
                fields = placement_fields(Placement(folder=path, title=title, rank=rank))
                drafts[tree, path] = UnsignedRecord(
                    KIND, tree, extra=fields, after=max(previous_setting_times), preconditions=()
                )
        return drafts

    warnings = []
    for batch in batched(folders, _BATCH_SIZE):
        if drafts := await store.read(partial(plan, keys=batch)):
            await publisher.commit(list(drafts.values()))
            for _, path in await store.read(partial(plan, keys=list(drafts))):
                warnings.append(f'the folder "{path[1:]}" keeps its title or position: {CLOCK_AHEAD_REASON}')
    return warnings


async def save_renamings(publisher: Publisher, renamings: Mapping[str, Placement]) -> None:
    """State in each tree that a folder was renamed, for its old address and for items that arrive late."""
    drafts = [
        UnsignedRecord(KIND, tree, extra=placement_fields(renaming), preconditions=())
        for tree, renaming in renamings.items()
    ]
    if drafts:
        await publisher.commit(drafts)
