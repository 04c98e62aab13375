"""The items of a folder whose readers are to change, and the folders on disk that it stands for."""

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.importing.structure.folder_planning import get_import_root
from pknd.items.publishing.typed_folders import find_folder
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.records.folders.trees import TreeReader
from pknd.storage.store.records.items.places import folder_key
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import ItemFilter
from pknd.storage.store.sources.canonical_paths import canonical_path, is_export_entry
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.gone_files import gone_below
from pknd.storage.store.sources.source_files import path_of, sources_below

_KINDS = ("note", "page", "file", "bookmark")


@value_class
class FolderItem:
    """One of the user's items in a folder."""

    id: Cid
    title: str
    kind: str
    audience: str
    folder: tuple[str, ...]
    is_attached: bool
    has_file_name: bool
    source: Path | None
    """The path by which imports know its file, if this computer has imported it."""

    @property
    def is_from_export(self) -> bool:
        return self.source is not None and is_export_entry(self.source)


@value_class
class FolderContents:
    """The user's own items in and below a folder, outside of teams. Texts come first, the oldest first."""

    items: Sequence[FolderItem]
    depth: int
    """The number of names in the folder's path in the tree."""
    disk_folders: Sequence[Path]


def find_contents(
    db: sqlite3.Connection, me: AuthorId, folder: str | None, path: str | None
) -> FolderContents:
    """List a folder of the tree, or else the imported folder at `path`. Blocking."""
    is_tree_path = folder is not None and (folder == TOP or path is None or not folder.startswith((".", "/")))
    if folder is not None and is_tree_path:
        tree_path = find_folder(TreeReader(db, ItemFilter(), me), folder, by_title=False)
        if items := _list_items(db, me, _items_in_tree(db, me, tree_path)):
            depth = len(_split(tree_path))
            return FolderContents(items, depth, _find_disk_folders(db, items, tree_path))
    if path is not None and Path(path).is_absolute():
        disk_folder = canonical_path(Path(path))
        sources = [*sources_below(db, disk_folder), *gone_below(db, disk_folder)]
        items = _list_items(db, me, (source.item for source in sources))
        is_followed = any(disk_folder.is_relative_to(followed.path) for followed in followed_folders(db))
        if items or (is_followed and not sources):
            levels = zip(*(item.folder for item in items), strict=False)
            depth = len(list(takewhile(lambda names: len(set(names)) == 1, levels)))
            return FolderContents(items, depth, [disk_folder])
    raise DomainError(
        ErrorCode.NO_SUCH_FOLDER,
        f'you have no folder "{folder or path}" outside of teams',
        "for a team's folder, name the team",
    )


def _items_in_tree(db: sqlite3.Connection, me: AuthorId, path: str) -> list[Cid]:
    key = folder_key(path)
    query = "SELECT item FROM item_state WHERE owner = ? AND folder >= ? AND folder < ? AND live"
    return [Cid(item) for (item,) in db.execute(query, (me, key, key[:-1] + "0"))]


def _list_items(db: sqlite3.Connection, me: AuthorId, ids: Iterable[Cid]) -> list[FolderItem]:
    states = [state for item in set(ids) if is_movable(state := state_of(db, item), me)]
    states.sort(key=lambda state: (state.kind == "file", state.created_at, state.item))
    return [describe_item(db, state) for state in states]


def is_movable(state: ItemState, me: AuthorId) -> bool:
    is_live = bool(state.heads) and not state.is_trashed
    return is_live and state.creator == me and state.kind in _KINDS and name_in(state.audience or "") is None


def describe_item(db: sqlite3.Connection, state: ItemState) -> FolderItem:
    query = "SELECT title, attached, name FROM item_state WHERE item = ?"
    title, is_attached, name = db.execute(query, (state.item,)).fetchone()
    return FolderItem(
        state.item,
        title,
        state.kind,
        state.audience or PUBLIC,
        _split(state.path or TOP),
        bool(is_attached),
        name is not None,
        path_of(db, state.item),
    )


def _split(tree_path: str) -> tuple[str, ...]:
    return tuple(filter(None, tree_path.split("/")))


def _find_disk_folders(db: sqlite3.Connection, items: Sequence[FolderItem], tree_path: str) -> list[Path]:
    """Find the outermost folders on disk whose new files an import puts into a folder of the tree.

    The folder of a single file whose item was moved there by hand is none of them.
    """
    ids = {item.id for item in items}
    names = _split(tree_path)

    def list_candidates() -> Iterator[Path]:
        for item in items:
            if item.source is not None and not item.is_from_export:
                yield from item.source.parents[: len(item.folder) - len(names) + 1]

    def is_mirrored(folder: Path) -> bool:
        if (root := get_import_root(db, folder)) and _split(root.destination)[: len(names)] == names:
            return True
        if not names or not any(get_import_root(db, parent) for parent in folder.parents):
            return False
        return folder.name == names[-1] or all(source.item in ids for source in sources_below(db, folder))

    folders = {folder for folder in set(list_candidates()) if is_mirrored(folder)}
    return sorted(folder for folder in folders if folders.isdisjoint(folder.parents))
