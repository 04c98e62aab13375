"""The titles of folders, and their ranks in the sort order (SPEC, Pages, The tree).

Each record that sets a title or rank has its own row, and reading picks the latest by (time, id). So nothing
needs undoing when such a record is pending or deleted.
"""

import sqlite3
from collections.abc import Iterator
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.places import KIND, Placement, read_placement
from pkn_protocol.records.rosters import name_in
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, decode_stored
from pknd.storage.store.settings import OWNER_SQL

OWN_TREE = "private"
"""The audience of the records that set folder titles and ranks in the user's own folder tree.

In a circle's tree, such records have the circle's audience.
"""


class FolderSetting(NamedTuple):
    """A folder's title and rank, each with the time of its record."""

    title: str = ""
    title_time: int = -1
    rank: str | None = None
    rank_time: int = -1


def add_folder_setting(db: sqlite3.Connection, row: int, record: Record) -> None:
    """Store the title and rank from a `place` record that is about a folder, and not about an item.

    The row of a renaming has neither.
    """
    placement = read_placement(record)
    tree = record.audience or ""
    if placement.folder not in (None, TOP) and (tree == OWN_TREE or name_in(tree) is not None):
        db.execute(
            "INSERT OR IGNORE INTO folder_setting VALUES (?, ?, ?, ?, ?, ?)",
            (row, tree, *split_path(placement.folder or TOP), placement.title, placement.rank),
        )


def subfolder_settings(
    db: sqlite3.Connection, tree: str | None, parent: str, name: str | None = None
) -> dict[str, FolderSetting]:
    """Read the titles and ranks of the subfolders of `parent`, as a dict by subfolder name.

    If `name` is given, read only that subfolder.
    """
    rows = db.execute(
        "SELECT name, title, rank, time FROM folder_setting"  # noqa: S608
        " CROSS JOIN record ON record.rowid = folder_setting.record"
        f" WHERE tree = ?1 AND parent = ?2 AND {'?3 IS NULL' if name is None else 'name = ?3'} AND understood"
        f" AND (tree <> '{OWN_TREE}' OR author = {OWNER_SQL})"
        " ORDER BY time, id",
        (tree, parent, name),
    )
    settings: dict[str, FolderSetting] = {}
    for folder_name, title, rank, time in rows:
        setting = settings.get(folder_name, FolderSetting())
        setting = setting if title is None else setting._replace(title=title, title_time=time)
        settings[folder_name] = setting if rank is None else setting._replace(rank=rank, rank_time=time)
    return settings


def folder_setting_of(db: sqlite3.Connection, tree: str | None, path: str) -> FolderSetting:
    parent, name = split_path(path)
    return subfolder_settings(db, tree, parent, name).get(name, FolderSetting())


def stated_placements(db: sqlite3.Connection, circle: str) -> Iterator[Placement]:
    """Yield what each version and `place` record of a circle says about folders, also if it is outdated."""
    query = f"SELECT block FROM record WHERE audience = ? AND understood AND kind IN (?, {ITEM_KIND_LIST})"  # noqa: S608
    for (block,) in db.execute(query, (circle, KIND)):
        record = decode_stored(block)
        yield Placement(path=body_of(record).path) if record.is_item else read_placement(record)


def split_path(path: str) -> tuple[str, str]:
    """Split a path into its parent and its name."""
    parent, _, name = path.rpartition("/")
    return parent or TOP, name
