"""Detection of new records that affect a watched page or folder (SPEC, Search, Watching)."""

import sqlite3
from collections.abc import Iterator
from dataclasses import replace

from pkn_protocol.control.news import MOVED_IN, MOVED_OUT, REFILED
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, did_key, parse_did_key
from pkn_protocol.records.model import ITEM_KINDS
from pkn_protocol.records.paths import TOP, trail
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.inbox.folder_moves import FolderMove, moves_since
from pknd.items.versions.item_text import load_versions
from pknd.storage.store.news.arrivals import QueuedArrival
from pknd.storage.store.news.watched import (
    WatchedRow,
    WatchTarget,
    is_watched,
    put_watched,
    remove_watched,
    watched_rows,
)
from pknd.storage.store.records.items.audience_changes import replacement_or_trashed, successor_items
from pknd.storage.store.records.items.hidden_trash import IS_IN_OTHERS_TRASH
from pknd.storage.store.records.items.places import folder_key
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import version_number
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid


@value_class
class WatchEffect:
    """Effect of a new record on the pages and folders that the user watches."""

    is_watched: bool = False
    """Whether the user watches the record's item, directly or through a folder."""
    move_event: str | None = None
    """The event to report if the record moves the item between folders, such as "moved-in"."""
    previous_version: int | None = None
    """Number of the version that the record replaces, or 0 if the record begins a new item."""


NO_EFFECT = WatchEffect()


class WatchedChanges:
    """Checker of a batch of new records against the pages and folders that the user watches.

    If a watched folder has moved, `save` stores a watch for its new path.
    """

    def __init__(self, db: sqlite3.Connection, me: AuthorId) -> None:
        self._me = me
        self._rows = {row.target: row for row in watched_rows(db)}
        self._moved_watches: dict[tuple[WatchTarget, WatchTarget], WatchedRow] = {}

    @property
    def has_moved_watches(self) -> bool:
        return bool(self._moved_watches)

    def find_effect(self, db: sqlite3.Connection, arrival: QueuedArrival) -> WatchEffect:
        """Return how a new record affects the pages and folders that the user watches.

        If the record moves a watched folder, remember the folder's new path for `save`.
        """
        if not self._rows or (stored := get_by_rowid(db, arrival.rowid)) is None:
            return NO_EFFECT
        state = state_of(db, arrival.item)
        is_version = arrival.kind in ITEM_KINDS
        moves = (
            moves_since(db, state, stored.record)
            if arrival.kind == PLACE or (is_version and arrival.is_later_version)
            else []
        )
        for move in moves:
            self._follow_rename(state, move, stored)
        is_first = is_version and not arrival.is_later_version
        # The first version of a watched page only gives it other readers.
        is_page_watched = not is_first and any(
            self._was_watching(target, stored) for target in page_targets(db, state)
        )
        folders_after = self._watched_folders(state, state.path or TOP, stored)
        folders_before = self._watched_folders(state, moves[0].old, stored) if moves else folders_after
        if arrival.kind == PLACE and moves:
            return WatchEffect(
                move_event=self._classify_move(moves, is_page_watched, folders_before, folders_after)
            )
        is_affected = is_page_watched or bool(folders_before or folders_after)
        return WatchEffect(
            is_affected,
            previous_version=_previous_version_number(db, stored) if is_affected and is_version else None,
        )

    def save(self, db: sqlite3.Connection) -> None:
        """Store watches for the new paths of moved folders. An old path stays watched while it has items."""
        for (old, _), row in self._moved_watches.items():
            if is_watched(db, old) and not is_watched(db, row.target):
                put_watched(db, row)
        for old in {old for old, _ in self._moved_watches}:
            if is_watched(db, old) and not has_items(db, old):
                remove_watched(db, old.key)

    def _was_watching(self, target: WatchTarget, stored: StoredRecord) -> bool:
        """Tell whether the user was already watching `target` when the record `stored` appeared.

        Without this check, a new device would report all the old records that it receives as news.
        """
        row = self._rows.get(target)
        return row is not None and (stored.received if row.is_local else stored.record.time) >= row.created_at

    def _watched_folders(self, state: ItemState, path: str, stored: StoredRecord) -> list[WatchTarget]:
        return [
            folder for folder in folder_targets(state, path, self._me) if self._was_watching(folder, stored)
        ]

    def _classify_move(
        self,
        moves: list[FolderMove],
        is_page_watched: bool,
        folders_before: list[WatchTarget],
        folders_after: list[WatchTarget],
    ) -> str | None:
        """Return "moved-in", "moved-out" or "refiled" for an item's move, or None if it is not news.

        `folders_before` are the watched folders that contained the item before its `moves`. `folders_after`
        are those that contain the item now.

        A move is not news if the item only moved along with a watched folder.
        """
        first = moves[0]
        if first.old == moves[-1].new:
            return None
        for move in moves:
            folders_before = [
                replace(folder, path=move.new_path_of(folder.path) or folder.path)
                for folder in folders_before
            ]
        if not set(folders_before) <= set(folders_after):
            return MOVED_OUT
        for folder in set(folders_after).difference(folders_before):
            # The user's other machine may have sent the watch's new path before the move itself arrived.
            former_keys = [
                replace(folder, path=old).key for old in trail(first.old) if first.new_path_of(old)
            ]
            if self._rows[folder].former_key not in former_keys:
                return MOVED_IN
        return REFILED if is_page_watched and first.depth is None else None

    def _follow_rename(self, state: ItemState, move: FolderMove, stored: StoredRecord) -> None:
        for old in self._watched_folders(state, move.old, stored):
            if (path := move.new_path_of(old.path)) is not None:
                new = replace(old, path=path)
                self._rows.setdefault(new, replace(self._rows[old], target=new, former_key=old.key))
                self._moved_watches[old, new] = self._rows[new]


def page_targets(db: sqlite3.Connection, state: ItemState) -> Iterator[WatchTarget]:
    """Yield every id under which the user may be watching an item.

    There can be several, because an item gets a new id when its audience changes.
    """
    yield WatchTarget(state.item)
    for old in state.earlier_items:
        if state.item in successor_items(db, old) or state.item == replacement_or_trashed(db, old):
            yield WatchTarget(old)


def folder_targets(state: ItemState, path: str, me: AuthorId) -> list[WatchTarget]:
    """List the folders whose watchers are notified of an item in the folder `path`.

    These are `path` and all folders above it. Each circle and each person has a separate folder tree. The
    folders are listed for the tree of the item's circle, and again for the tree of the item's creator.

    If the user created the item in a circle, only the circle's tree is used.
    """
    trees = [state.circle] if state.circle else []
    if state.creator is not None and not (state.circle and state.creator == me):
        trees.append(did_key(state.creator))
    return [WatchTarget(None, tree, folder_path) for tree in trees for folder_path in trail(path)]


def has_items(db: sqlite3.Connection, folder: WatchTarget, *, also_trashed: bool = False) -> bool:
    """Tell whether any item is in a folder or its subfolders. Erased items do not count."""
    key = folder_key(folder.path)
    is_circle = name_in(folder.tree) is not None
    tree = folder.tree if is_circle else parse_did_key(folder.tree)
    query = (
        f"SELECT 1 FROM item_state WHERE {'circle' if is_circle else 'owner'} = ?"  # noqa: S608
        " AND folder >= ? AND folder < ? AND NOT attached AND "
    )
    values = (tree, key, key[:-1] + "0")
    if db.execute(query + "live", values).fetchone():
        return True
    query += f"trashed NOT NULL AND NOT {IS_IN_OTHERS_TRASH}"
    return also_trashed and db.execute(query, values).fetchone() is not None


def _previous_version_number(db: sqlite3.Connection, version: StoredRecord) -> int:
    if version.record.item is None:
        return 0
    parents = load_versions(db, version.record.replaces)
    return max(
        (version_number(db, parent.record) for parent in parents),
        default=max(version_number(db, version.record) - 1, 1),
    )
