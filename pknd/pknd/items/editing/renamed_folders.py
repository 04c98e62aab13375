"""Background task that moves the items which the user put into a folder while somebody else renamed it."""

import sqlite3
from functools import partial

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.status import LogLevel
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import DeviceId
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP, trail
from pkn_protocol.records.places import Placement
from pknd.base import log
from pknd.items.editing.filing import (
    CLOCK_AHEAD_REASON,
    FolderChanges,
    place_items,
    reason_not_movable,
    save_folder_settings,
)
from pknd.items.publishing.publisher import Publisher
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.folders.folder_settings import OWN_TREE, folder_setting_of
from pknd.storage.store.records.folders.renamings import (
    path_after,
    renamings_in,
    row_written_at,
    trees_with_renamings,
)
from pknd.storage.store.records.folders.trees import whole_tree_reader
from pknd.storage.store.records.items.states import state_of


class RenamingFollower:
    """Repair that moves the items which this computer put under a folder's old name."""

    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher

    async def is_due(self) -> bool:
        return bool((await self._env.store.read(self._plan)).items)

    async def repair(self) -> None:
        store = self._env.store
        changes = await store.read(self._plan)
        for _ in await save_folder_settings(store, self._publisher, changes.folders):
            log.event("folder.not_followed", LogLevel.WARNING, error=CLOCK_AHEAD_REASON)
        async for step in place_items(store, self._publisher, changes.items):
            if isinstance(step, UnmovedItem):
                log.event("folder.not_followed", LogLevel.WARNING, item=step.id, error=step.reason)

    def _plan(self, db: sqlite3.Connection) -> FolderChanges:
        changes = FolderChanges()
        for tree in trees_with_renamings(db):
            _plan_tree(db, changes, tree, self._publisher.people, self._env.keys.device, self._env.now())
        return changes


def _plan_tree(
    db: sqlite3.Connection, changes: FolderChanges, tree: str, view: PeopleView, device: DeviceId, now: int
) -> None:
    reader = whole_tree_reader(db, tree, view.me, now)
    renamings = [
        renaming
        for renaming in renamings_in(db, tree, reader.has_items_in)
        if renaming.stored.record.by != device
    ]
    items = {item for old in {renaming.old for renaming in renamings} for item in reader.items_below(old)}
    for state in map(partial(state_of, db), items):
        placed_row = _row_of_own_placement(db, state, device)
        if placed_row is None or (state.circle or OWN_TREE) != tree or reason_not_movable(state, view):
            continue
        # Rows are in the order of arrival, which says what this computer knew, whatever the clocks say.
        missed = [renaming for renaming in renamings if renaming.stored.rowid > placed_row]
        # A name that only the user's private notes have must not reach this item's readers.
        missed = [renaming for renaming in missed if not _is_for_fewer(renaming.stored.record, state, view)]
        path = state.path or TOP
        if (new_path := path_after(missed, path)) == path:
            continue
        first = next(renaming for renaming in missed if renaming.applied_to(path) != path)
        subfolders = trail(path)[len(trail(first.old)) :]
        changes.items[state.item] = Placement(path=new_path, rank=state.position.rank, below=len(subfolders))
        for folder in subfolders:
            if not reader.has_items_in(target := path_after(missed, folder)):
                setting = folder_setting_of(db, tree, folder)
                changes.set_folder(tree, target, title=setting.title, rank=setting.rank)


def _is_for_fewer(renaming: Record, state: ItemState, view: PeopleView) -> bool:
    return widens_audience(renaming.audience or PUBLIC, state.audience or PUBLIC, view)


def _row_of_own_placement(db: sqlite3.Connection, state: ItemState, device: DeviceId) -> int | None:
    """Find the row of the record that put an item into its folder, if this computer wrote it."""
    # The folder of a first version has the time 0.
    placed_at = max(state.position.time, state.created_at)
    rollback = last_rollback(db)
    if rollback is not None and rollback.as_of < placed_at <= rollback.time:
        return None  # Peers have returned it, in any order.
    # Later versions repeat the folder with its time.
    return row_written_at(db, state.item, placed_at, device)
