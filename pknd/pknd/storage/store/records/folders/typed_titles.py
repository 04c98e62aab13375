"""Finding the folders whose titles the user has typed in a filter."""

import sqlite3
from collections.abc import Iterator
from dataclasses import replace

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.paths import TOP
from pkn_protocol.search.filter_functions import FolderTitle, comparable_path
from pknd.storage.store.records.folders.folder_settings import OWN_TREE
from pknd.storage.store.records.folders.trees import AFTER_FRONT_PAGES, TreeReader
from pknd.storage.store.records.items.places import folder_key, path_of_folder_key
from pknd.storage.store.records.lookup import ItemFilter
from pknd.storage.store.settings import OWNER


def with_folder_titles(db: sqlite3.Connection, item_filter: ItemFilter) -> ItemFilter:
    """Give a filter the titles that it names, as the trees show them now to a reader with its rights.

    Any colleague can set a title, so it must never add items to an act.
    """
    typed = [value for entry in item_filter.conditions if entry.name == "folder" for value in entry.values]
    if item_filter.folder:
        typed.append(item_filter.folder)
    if not typed:
        return item_filter
    typed_paths = "".join(f"{comparable_path(path)}/" for path in typed)
    visible = ItemFilter(now=item_filter.now, private_items=item_filter.private_items)
    titles = []
    for tree, path, title in dict.fromkeys(_possible_titles(db)):
        if path == TOP or f"{comparable_path(title)}/" not in typed_paths:
            continue
        if _tree_reader(db, tree, visible).folder(path).title == title:
            titles.append(FolderTitle(tree if isinstance(tree, str) else tree.hex(), path, title))
    return replace(item_filter, folder_titles=tuple(titles))


def _tree_reader(db: sqlite3.Connection, tree: str | AuthorId, item_filter: ItemFilter) -> TreeReader:
    """Make a reader of a circle's or a person's tree."""
    if isinstance(tree, str):
        return TreeReader(db, replace(item_filter, audience=tree), None)
    return TreeReader(db, item_filter, tree)


def _possible_titles(db: sqlite3.Connection) -> Iterator[tuple[str | AuthorId, str, str]]:
    """Yield the tree, path and text of each title that was ever set, or that a front page may give."""
    me = AuthorId(OWNER.get(db) or b"")
    settings = db.execute("SELECT tree, parent, name, title FROM folder_setting WHERE title <> ''")
    for tree, parent, name, title in settings:
        yield me if tree == OWN_TREE else tree, folder_key(parent) + name, title
    front_pages = db.execute(
        "SELECT coalesce(circle, owner), folder, title FROM item_state INDEXED BY state_owner"
        " WHERE live AND NOT attached AND position < ? AND folder NOT NULL AND owner NOT NULL",
        (AFTER_FRONT_PAGES,),
    )
    for tree, folder, title in front_pages:
        yield tree, path_of_folder_key(folder), title
