"""Queries for uploaded files. Such a file has a path on disk only while it is being imported."""

import sqlite3
from pathlib import Path

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.targets import name_key
from pknd.storage.store.records.items.audience_changes import redirect_notice_of
from pknd.storage.store.records.items.item_names import NAMED_RECORDS
from pknd.storage.store.records.items.places import path_of_folder_key
from pknd.storage.store.settings import OWNER_SQL
from pknd.storage.store.sources.former_items import is_former_item
from pknd.storage.store.sources.source_files import path_range_below


def withdrawn_items_outside(db: sqlite3.Connection, audience: str) -> set[tuple[str, str]]:
    """Return (file name, title) for the items that lost readers in an audience change.

    Items whose present audience is `audience` are left out.
    """
    rows = db.execute(
        "SELECT DISTINCT old, item_state.name, item_state.title FROM moved"
        " CROSS JOIN record ON record.rowid = moved.record CROSS JOIN item_state USING (item)"
        " WHERE audience <> ? AND item_state.name NOT NULL",
        (audience,),
    ).fetchall()
    # A notice stays behind only if no reader lost the item.
    return {(name, title) for old_item, name, title in rows if redirect_notice_of(db, old_item) is None}


def file_names_in(db: sqlite3.Connection, audience: str | None) -> set[str]:
    """Return the file names of the items that have this audience. None selects every audience.

    Of the public items only the user's count. The file name is all that remains of an uploaded file's path.
    """
    rows = db.execute(
        "SELECT item_state.name FROM item_state CROSS JOIN record ON record.rowid = item_state.record"  # noqa: S608
        " WHERE (?1 IS NULL OR coalesce(audience, 'public') = ?1) AND live AND item_state.name NOT NULL"
        f" AND (audience NOT NULL OR author = {OWNER_SQL})",
        (audience,),
    )
    return {name for (name,) in rows}


def namesakes_without_file(db: sqlite3.Connection, name: str) -> list[Cid]:
    """List the user's items outside teams that have this file name, and that no file here is known for."""
    rows = db.execute(
        f"SELECT DISTINCT item_state.item FROM {NAMED_RECORDS}"  # noqa: S608
        " CROSS JOIN item_state ON item_state.item = record.item"
        f" WHERE item_name.name = ? AND +item_state.name = ? AND +live AND +owner = {OWNER_SQL}"
        " AND +circle IS NULL AND NOT EXISTS (SELECT 1 FROM source WHERE source.item = item_state.item)",
        (name_key(name), name),
    )
    return [Cid(item) for (item,) in rows.fetchall() if not is_former_item(db, item)]


def items_without_file(db: sqlite3.Connection, audience: str) -> list[tuple[Cid, str, str]]:
    """List the id, folder and file name of the items of an audience that no file here is known for."""
    rows = db.execute(
        "SELECT item_state.item, item_state.folder, item_state.name FROM item_state"  # noqa: S608
        " CROSS JOIN record ON record.rowid = item_state.record"
        " WHERE coalesce(audience, 'public') = ?1 AND live AND ended IS NULL AND item_state.name NOT NULL"
        f" AND (circle NOT NULL OR owner = {OWNER_SQL}) AND item_state.folder NOT NULL"
        " AND NOT EXISTS (SELECT 1 FROM source WHERE source.item = item_state.item)",
        (audience,),
    )
    return [(Cid(item), path_of_folder_key(key), name) for item, key, name in rows]


def forget_uploaded(db: sqlite3.Connection, folder: Path) -> None:
    """Forget the paths of the uploaded files below a folder.

    The files' items stay, and still count as the items of the last import.
    """
    db.execute("DELETE FROM source WHERE path >= ? AND path < ?", path_range_below(folder))
    db.execute("UPDATE import_run SET paths = '[]' WHERE instr(paths, ?)", (folder.name,))
