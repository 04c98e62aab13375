"""Planning of a folder's move to another circle (team): its items, and its subfolders' titles and order."""

import sqlite3
from collections.abc import Collection, Mapping
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.places import Placement
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.items.audience_changes.earlier_copies import EarlierCopy, find_copies
from pknd.items.publishing.typed_folders import find_folder, shown_tree
from pknd.social.circles.membership import find_managed_circle
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.folders.folder_settings import folder_setting_of, split_path
from pknd.storage.store.records.items.places import folder_key
from pknd.storage.store.records.items.states import state_of


@value_class
class FolderMove:
    """Folder to be moved from `path` in the circle `source` to `new_path` in the circle `target`."""

    source: str
    target: str
    path: str
    new_path: str
    items: tuple[ItemState, ...]
    copies: Mapping[Cid, EarlierCopy]
    """Copies of the items that the target circle already has, by the id of each original.

    This is filled only when the folder is copied. It is empty when the folder is moved.
    """

    def target_path(self, path: str | None) -> str:
        """Return the path that this folder, or one of its subfolders, will have in the target circle."""
        relative_path = folder_key(path or TOP).removeprefix(folder_key(self.path))
        return (folder_key(self.new_path) + relative_path)[:-1] or TOP


def plan_folder_move(
    db: sqlite3.Connection, typed_path: str, request: ReadersRequest, view: PeopleView
) -> FolderMove:
    """Plan the move of the folder at `typed_path`, with its items. Raise DomainError if it cannot move."""
    source = find_managed_circle(view, request.circle or "").id
    target = find_audience(view, request.audience)
    if target not in view.circles or target == source:
        raise DomainError(ErrorCode.BAD_REQUEST, "a folder can only go to another team", "name one of yours")
    if request.kind is not None:
        raise DomainError(
            ErrorCode.BAD_REQUEST, "everything in a folder keeps its kind", "leave the kind out"
        )
    path = find_folder(shown_tree(db, view, source), typed_path, by_title=False)
    # The names of its parent folders belong to the old circle, so they are not copied.
    typed = TOP + split_path(path)[1] if request.folder is None else request.folder
    new_path = find_folder(shown_tree(db, view, target), typed, by_title=request.folder is not None)
    folder = FolderMove(source, target, path, new_path, (), {})
    source_items = _list_folder_items(db, source, path)
    target_items = _list_folder_items(db, target, folder.new_path)
    if not source_items and not target_items:
        raise DomainError(ErrorCode.NO_SUCH_ITEM, f'the team has no folder "{path[1:]}"')
    target_paths = {state.item: folder.target_path(state.path) for state in source_items}
    copies = (
        find_copies(db, target_paths, target, new_path if request.folder else TOP, view)
        if request.keep
        else {}
    )
    # Files go first, so that the texts that show them find them in the new circle.
    source_items.sort(key=lambda state: (state.kind != "file", state.created_at))
    return replace(folder, items=tuple(source_items), copies=copies)


def plan_folder_settings(
    db: sqlite3.Connection, folder: FolderMove, moving_items: Collection[Cid]
) -> dict[tuple[str, str], Placement]:
    """Work out the titles and sort positions that moved folders get in their new circle.

    Only the folders that contain one of `moving_items` are included. A title or position that the new circle
    has already set is kept.
    """
    paths = set[str]()
    for path in (state.path or TOP for state in folder.items if state.item in moving_items):
        while path != TOP and folder_key(path).startswith(folder_key(folder.path)):
            paths.add(path)
            path = split_path(path)[0]
    settings = {}
    for path in sorted(paths):
        if (new_path := folder.target_path(path)) != TOP:
            source_setting = folder_setting_of(db, folder.source, path)
            target_setting = folder_setting_of(db, folder.target, new_path)
            # The moved folder gets new siblings, so its old sort position does not apply.
            rank = None if path == folder.path or target_setting.rank else source_setting.rank
            settings[folder.target, new_path] = Placement(
                folder=new_path, title=target_setting.title or source_setting.title, rank=rank
            )
    return settings


def count_trashed_items(db: sqlite3.Connection, folder: FolderMove) -> int:
    """Count the items from a folder and its subfolders that are in the trash and can still be restored."""
    key = folder_key(folder.path)
    query = (
        "SELECT count(*) FROM item_state WHERE circle = ? AND trashed NOT NULL"
        " AND folder >= ? AND folder < ? AND NOT attached"
    )
    return int(db.execute(query, (folder.source, key, key[:-1] + "0")).fetchone()[0])


def _list_folder_items(db: sqlite3.Connection, circle: str, path: str) -> list[ItemState]:
    key = folder_key(path)
    rows = db.execute(
        "SELECT item FROM item_state WHERE circle = ? AND folder >= ? AND folder < ?"
        " AND live AND NOT attached",
        (circle, key, key[:-1] + "0"),
    )
    return [state_of(db, Cid(item)) for (item,) in rows.fetchall()]
