"""Detection of new records that affect a watched page or folder (SPEC, Search, Watching)."""

from __future__ import annotations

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
from pknd.finding.news.folder_moves import FolderMove, moves_since
from pknd.library.versions.item_text import held_versions
from pknd.storage.store.news.arrivals import Came
from pknd.storage.store.news.watched import (
    Target,
    WatchedRow,
    is_watched,
    put_watched,
    remove_watched,
    watched_rows,
)
from pknd.storage.store.records.audience_changes import later_items, shown_item_of
from pknd.storage.store.records.lookup import StoredRecord, get_row
from pknd.storage.store.records.places import folder_key
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import number_of


@value_class
class Concern:
    """Effect of a new record on the pages and folders that the user watches.

    `is_watched`: the record's item is watched. `move`: the event, such as "moved-in", if a move is news.
    `since`: the number of the version before this edit, or 0 for a new item.
    """

    is_watched: bool = False
    move: str | None = None
    since: int | None = None


NO_CONCERN = Concern()


class WatchedChanges:
    """Checks a batch of new records against the pages and folders that the user watches.

    If a watched folder has moved, `save` stores a watch for its new path.
    """

    def __init__(self, db: sqlite3.Connection, me: AuthorId) -> None:
        self._me = me
        self._rows = {one.target: one for one in watched_rows(db)}
        self._followed: dict[tuple[Target, Target], WatchedRow] = {}

    @property
    def has_followed(self) -> bool:
        return bool(self._followed)

    def concern(self, db: sqlite3.Connection, came: Came) -> Concern:
        if not self._rows or (held := get_row(db, came.rowid)) is None:
            return NO_CONCERN
        state, is_version = state_of(db, came.item), came.kind in ITEM_KINDS
        moves = (
            moves_since(db, state, held.record) if came.kind == PLACE or (is_version and came.later) else []
        )
        for move in moves:
            self._follow_rename(state, move, held)
        is_first = is_version and not came.later
        # The first version of a watched page only gives it other readers.
        page = not is_first and any(self._counts(one, held) for one in page_targets(db, state))
        inside = self._folders(state, state.path or TOP, held)
        before = self._folders(state, moves[0].old, held) if moves else inside
        if came.kind == PLACE and moves:
            return Concern(move=self._event(moves, page, before, inside))
        is_concerned = page or bool(before or inside)
        return Concern(is_concerned, since=_since(db, held) if is_concerned and is_version else None)

    def save(self, db: sqlite3.Connection) -> None:
        """Store watches for the new paths of moved folders. An old path stays watched while it has items."""
        for (old, _), row in self._followed.items():
            if is_watched(db, old) and not is_watched(db, row.target):
                put_watched(db, row)
        for old in {old for old, _ in self._followed}:
            if is_watched(db, old) and not has_items(db, old):
                remove_watched(db, old.key)

    def _counts(self, target: Target, held: StoredRecord) -> bool:
        """Tell whether the user was already watching `target` when the record `held` appeared.

        Without this check, a new device would report all the old records that it receives as news.
        """
        row = self._rows.get(target)
        return row is not None and (held.received if row.is_local else held.record.time) >= row.made

    def _folders(self, state: ItemState, path: str, held: StoredRecord) -> list[Target]:
        return [one for one in folder_targets(state, path, self._me) if self._counts(one, held)]

    def _event(
        self, moves: list[FolderMove], page: bool, before: list[Target], inside: list[Target]
    ) -> str | None:
        """Return "moved-in", "moved-out" or "refiled" for an item's move, or None if the move is not news.

        `before` and `inside` are the watched folders that contain the item before and after its `moves`.
        `page` says that the item itself is watched. Moving together with a watched folder is not news.
        """
        first = moves[0]
        if first.old == moves[-1].new:
            return None
        for move in moves:
            before = [replace(one, path=move.carried(one.path) or one.path) for one in before]
        if not set(before) <= set(inside):
            return MOVED_OUT
        for one in set(inside).difference(before):
            # The user's other machine may have told of the new path before the move itself came.
            former = [replace(one, path=old).key for old in trail(first.old) if first.carried(old)]
            if self._rows[one].was not in former:
                return MOVED_IN
        return REFILED if page and first.below is None else None

    def _follow_rename(self, state: ItemState, move: FolderMove, held: StoredRecord) -> None:
        for old in self._folders(state, move.old, held):
            if (path := move.carried(old.path)) is not None:
                new = replace(old, path=path)
                self._rows.setdefault(new, replace(self._rows[old], target=new, was=old.key))
                self._followed[old, new] = self._rows[new]


def page_targets(db: sqlite3.Connection, state: ItemState) -> Iterator[Target]:
    """Yield every id under which the user may be watching an item. A change of audience gives it a new id."""
    yield Target(state.item)
    for old in state.was:
        if state.item in later_items(db, old) or state.item == shown_item_of(db, old):
            yield Target(old)


def folder_targets(state: ItemState, path: str, me: AuthorId) -> list[Target]:
    """List the folders whose watchers hear of an item in folder `path`: that folder and all above it.

    Each is listed for the tree of the item's circle and for that of the person who began it. An item that the
    user began in a circle is listed only for the circle.
    """
    trees = [state.circle] if state.circle else []
    if state.begun_by is not None and not (state.circle and state.begun_by == me):
        trees.append(did_key(state.begun_by))
    return [Target(None, tree, one) for tree in trees for one in trail(path)]


def has_items(db: sqlite3.Connection, folder: Target, *, also_trashed: bool = False) -> bool:
    """Tell whether any item is in or below a folder. The erased ones do not count."""
    key, is_circle = folder_key(folder.path), name_in(folder.tree) is not None
    tree = folder.tree if is_circle else parse_did_key(folder.tree)
    query = (
        f"SELECT 1 FROM item_state WHERE {'circle' if is_circle else 'owner'} = ?"  # noqa: S608
        " AND folder >= ? AND folder < ? AND NOT attached AND "
    )
    values = (tree, key, key[:-1] + "0")
    if db.execute(query + "live", values).fetchone():
        return True
    return also_trashed and db.execute(query + "trashed NOT NULL", values).fetchone() is not None


def _since(db: sqlite3.Connection, version: StoredRecord) -> int:
    if version.record.item is None:
        return 0
    parents = held_versions(db, version.record.replaces)
    return max(
        (number_of(db, one.record) for one in parents), default=max(number_of(db, version.record) - 1, 1)
    )
