"""Index of items' titles and file names.

An old version with another name stays in the index, so an old name still resolves.

The names of deleted versions survive as hashes in a later version's field `formerly`. The column `name`
stores these hashes as blobs.
"""

import sqlite3
from collections.abc import Iterable, Sequence
from contextlib import closing
from difflib import get_close_matches
from typing import NamedTuple
from unicodedata import normalize

from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.referrals import is_enclosure
from pkn_protocol.records.targets import name_key, split_former_names
from pknd.storage.store.records.items.hidden_trash import no_earlier_trash_sql
from pknd.storage.store.records.lookup import COLUMNS, AnyRecord, StoredRecord, stored_from_row
from pknd.storage.store.records.visibility import (
    by_colleague_sql,
    by_known_sql,
    copy_row_sql,
    introduced_sql,
    not_carried_copy_sql,
    not_in_transit_sql,
    private_items_sql,
    shown_head_sql,
    visible_sql,
)
from pknd.storage.store.rows import insert_rows
from pknd.storage.store.settings import OWNER_SQL

_MAX_COMPARED_CHARS = 100
NAMED_RECORDS = "item_name CROSS JOIN record ON record.rowid = item_name.record"
CURRENT_FOLDER = "(SELECT item_state.folder FROM item_state WHERE item_state.item = record.item AND filed)"
"""SQL for the current folder of a record's item, as the user spelled it.

The folder comes from table `item_state`, since moving an item to another folder writes no version.
"""
HISTORY_TITLE_PREFIX = "History of "
"""The beginning of the titles of the private notes in which a move saves old versions and comments."""
MAX_NAMESAKES = 2000
"""Limit on the versions with the same name that a lookup compares.

There can be many, since each folder may have its own README.
"""
_IS_IN_TRASH_SQL = (
    "EXISTS (SELECT 1 FROM item_state AS own WHERE own.record = record.rowid AND own.trashed NOT NULL"  # noqa: S608
    f" AND iif(own.circle IS NULL, own.owner = {OWNER_SQL}, own.circle IN"
    f" (SELECT circle FROM circle_member WHERE present AND person = {OWNER_SQL})) AND {{}})"
)


def index_names(db: sqlite3.Connection, items: Sequence[tuple[int, Item]]) -> None:
    """Index the title, file name and former names of each (row, item)."""
    rows: list[tuple[str | bytes, int, bool, str | None]] = []
    for row, item in items:
        # A file without a path was imported from a folder that readers do not know.
        folder = None if item.name and not item.path else folder_key(item.path)
        names = {name_key(item.title): False, name_key(item.name or ""): True}
        rows += [(name, row, is_file, folder) for name, is_file in names.items() if name]
        rows += [(name, row, False, folder) for name in split_former_names(item.formerly)]
    insert_rows(db, "INSERT INTO item_name", 4, rows, suffix="ON CONFLICT DO NOTHING")


def sibling_files(db: sqlite3.Connection, item: Cid, prefix: str, *, is_last: bool) -> list[StoredRecord]:
    """List the current files that have the same folder and audience as `item`.

    Only files whose `name_key` begins with `prefix` are listed.

    Outside a circle, the files must also have the item's owner. So one person cannot put a file next to
    another person's item. For an item in the trash, the files are those that went there with it or later.
    With `is_last`, they are those that went with it or earlier.
    """
    order = "<=" if is_last else ">="
    are_live = f"own.live AND other.live AND {visible_sql()}"
    rows = db.execute(
        f"SELECT {COLUMNS} FROM item_state AS own CROSS JOIN record AS lead ON lead.rowid = own.record"  # noqa: S608
        f" CROSS JOIN {NAMED_RECORDS} CROSS JOIN item_state AS other ON other.record = record.rowid"
        " WHERE own.item = ? AND item_name.name > ?2 AND item_name.name < ?2 || char(1114111)"
        f" AND is_file AND (({are_live}) OR other.trashed {order} own.trashed)"
        " AND other.folder = own.folder AND record.audience IS lead.audience"
        " AND (own.circle NOT NULL OR other.owner = own.owner) LIMIT ?3",
        (item, prefix, MAX_NAMESAKES),
    )
    return [stored_from_row(row) for row in rows]


def folder_key(path: str | None) -> str:
    """Return a folder's path in the form that the index uses, with a slash at both ends."""
    return name_key((path or "").rstrip("/") + "/")


def history_notes(db: sqlite3.Connection) -> list[StoredRecord]:
    """List the versions of the private notes that are titled like the histories which a move saves."""
    rows = db.execute(
        f"SELECT {COLUMNS} FROM {NAMED_RECORDS} WHERE name >= ?1 AND name < ?1 || char(0x10ffff)"  # noqa: S608
        " AND audience = 'private' AND kind = 'note' AND understood",
        (name_key(HISTORY_TITLE_PREFIX),),
    )
    return [stored_from_row(row) for row in rows]


def items_with_title(
    db: sqlite3.Connection,
    title: str,
    *,
    trashed: bool = False,
    private_items: PrivateItems = PrivateItems.ALL,
) -> list[StoredRecord]:
    """List the items with this current title. Exact matches of letter case are preferred.

    Colleagues' items outside teams count only if no other has the title, so that they cannot take it over.
    """
    rows = db.execute(
        f"SELECT {by_known_sql()} AS is_known, {COLUMNS} FROM {NAMED_RECORDS}"  # noqa: S608
        f" WHERE name = ? AND {_found_by_title_sql(db, trashed=trashed)}"
        f" AND {private_items_sql(private_items)} ORDER BY is_known DESC, time, id LIMIT ?",
        (name_key(title), MAX_NAMESAKES),
    ).fetchall()
    by_known = [stored_from_row(row[1:]) for row in rows if row[0]]
    by_others = (stored_from_row(row[1:]) for row in rows if not row[0])
    return select_by_title(by_known, title) or select_by_title(by_others, title)


def items_with_stem(db: sqlite3.Connection, stem: str, limit: int) -> list[StoredRecord]:
    """List the items whose title is `stem` with a file's ending, as "budget.xlsx" is for "budget"."""
    sql = "SELECT DISTINCT name FROM item_name WHERE name > ?1 || '.' AND name < ?1 || '/' LIMIT ?2"
    names = db.execute(sql, (name_key(stem), limit)).fetchall()
    return [item for (name,) in names for item in items_with_title(db, name)][:limit]


def nearest_names(db: sqlite3.Connection, typed: str) -> list[str]:
    """List the titles and file names that are most like a typed one, whoever may see their items."""
    key = name_key(typed)[:_MAX_COMPARED_CHARS]
    # One typing error leaves one end of a word intact.
    ends = {end for word in sorted(key.split(), key=len)[-2:] for end in (word[:3], word[-3:])}
    shared_ends = " + ".join(["(instr(name, ?) > 0)"] * len(ends)) or "0"
    rows = db.execute(
        f"SELECT DISTINCT name, {shared_ends} AS shared FROM item_name"  # noqa: S608
        " WHERE typeof(name) = 'text' AND shared ORDER BY shared DESC, abs(length(name) - ?) LIMIT 200",
        (*ends, len(key)),
    )
    names = [name for name, _ in rows]
    containing = [name for name in names if key in name]
    return list(dict.fromkeys((*get_close_matches(key, names, n=10), *containing[:10])))


def _found_by_title_sql(db: sqlite3.Connection, *, trashed: bool) -> str:
    """Select the versions that a typed title can mean: known people's and colleagues', never strangers'."""
    if trashed:
        return _IS_IN_TRASH_SQL.format(no_earlier_trash_sql(db, "own"))
    is_listed_colleagues = f"{by_colleague_sql()} AND {not_carried_copy_sql()} AND {not_in_transit_sql()}"
    return f"{visible_sql()} AND ({by_known_sql()} OR ({is_listed_colleagues}))"


class FarItems(NamedTuple):
    """Current public versions by people beyond the horizon."""

    all: list[StoredRecord]
    listed: list[StoredRecord]
    """Those that a known person has shared, or has supplied when the user opened them."""
    late_results: list[StoredRecord]
    """Those that a search which keeps looking has brought through a known person."""


def far_items_named(db: sqlite3.Connection, name: str) -> FarItems:
    """List the items from beyond the horizon that the index has under this name. See `select_by_title`."""
    rows = db.execute(
        f"SELECT {introduced_sql()} AS is_introduced, {visible_sql(for_few_rows=True)}"  # noqa: S608
        f" AND {not_carried_copy_sql()}, EXISTS (SELECT 1 FROM {copy_row_sql()} AND reserved_for NOT NULL),"
        f" {COLUMNS} FROM {NAMED_RECORDS} WHERE name = ? AND audience IS NULL AND {shown_head_sql()}"
        f" AND NOT {by_known_sql()} ORDER BY is_introduced DESC, time, id LIMIT ?",
        (name_key(name), MAX_NAMESAKES),
    )
    items = FarItems([], [], [])
    for is_introduced, is_listed, is_reserved, *columns in rows:
        stored = stored_from_row(columns)
        items.all.append(stored)
        if is_introduced and is_listed:
            items.listed.append(stored)
        elif is_introduced and is_reserved:
            items.late_results.append(stored)
    return items


def select_by_title[V: AnyRecord](versions: Iterable[V], title: str) -> list[V]:
    """Keep one version of each item with this title. Exact matches of letter case are preferred."""
    candidates = [
        (stored, stored.record.body.title) for stored in versions if isinstance(stored.record.body, Item)
    ]
    normalised_title = normalize("NFC", title)
    matches = [
        stored for stored, stored_title in candidates if normalize("NFC", stored_title) == normalised_title
    ] or [
        stored
        for stored, stored_title in candidates
        if normalize("NFC", stored_title).casefold() == normalised_title.casefold()
    ]
    return list({stored.record.item_id: stored for stored in matches}.values())


def titles_with_prefix(db: sqlite3.Connection, prefix: str, *, trashed: bool, limit: int) -> list[str]:
    """List the current titles that begin with `prefix`, ignoring case.

    Only the items that `items_with_title` can find are searched.
    """
    condition = _found_by_title_sql(db, trashed=trashed)
    rows = db.execute(
        f"SELECT {COLUMNS} FROM {NAMED_RECORDS} WHERE name >= ?1 AND name < ?1 || char(1114111) "  # noqa: S608
        f"AND {condition}"
        " ORDER BY name LIMIT ?2",
        (name_key(prefix), MAX_NAMESAKES),
    )
    titles: dict[str, None] = {}
    with closing(rows):
        while len(titles) < limit and (row := rows.fetchone()):
            record = stored_from_row(row).record
            if not isinstance(record.body, Item) or is_enclosure(record):
                continue
            if record.body.title.casefold().startswith(prefix.casefold()):
                titles[record.body.title] = None
    return list(titles)
