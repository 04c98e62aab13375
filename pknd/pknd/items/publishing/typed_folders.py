"""The folder that a typed path means."""

import sqlite3

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.folder_names import comparable_name
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.paths import TOP, names_in, path_problem, typed_path
from pknd.base.errors import DomainError
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.folders.trees import TreeReader
from pknd.storage.store.records.items.places import folder_key
from pknd.storage.store.records.lookup import ItemFilter

_MAX_QUOTED_CHARS = 80


def checked_folder(typed: str) -> str:
    """Turn a typed folder name into a path, or raise DomainError. An empty name means the top folder."""
    path = typed_path(typed)
    if (problem := path_problem(path)) is not None:
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"{typed[:_MAX_QUOTED_CHARS]!r} cannot be a folder: {problem}",
            "name the folders from the top down, such as policies/travel",
        )
    return path


def checked_optional_folder(typed: str | None) -> str | None:
    return None if typed is None else checked_folder(typed)


def shown_tree(
    db: sqlite3.Connection,
    view: PeopleView,
    audience: str | None,
    now: int = 0,
    owner: AuthorId | None = None,
) -> TreeReader:
    """Make a reader of the tree that shows an audience's items: its team's, or else their owner's.

    Without `now`, expired items count too.
    """
    if audience in view.circles:
        return TreeReader(db, ItemFilter(audience=audience, now=now), None)
    return TreeReader(db, ItemFilter(now=now), owner or view.me, view.circles)


def find_folder(tree: TreeReader, typed: str, *, by_title: bool = True) -> str:
    """Return the path of the folder that a tree shows as `typed`, in any letter case.

    New levels stay as typed. Any colleague can set a title, so no act may select its items `by_title`.
    """
    path = TOP
    for name in names_in(checked_folder(typed)):
        parent, path = path, folder_key(path) + name
        if not tree.has_items_in(path):
            folders = tree.folders(parent)
            matches = [folder for folder in folders if comparable_name(folder.name) == comparable_name(name)]
            if by_title:
                matches += [folder for folder in folders if folder.label.casefold() == name.casefold()]
            path = matches[0].path if matches else path
    return checked_folder(path)


def is_new_folder(tree: TreeReader, path: str) -> bool:
    return path != TOP and not tree.has_items_in(path)
