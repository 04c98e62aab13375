"""Index of the place of each item: its folder, or that it is an attachment (SPEC, On disk).

An item has one row, at its newest head. Folders end in "/" here, so that all below one form a range.
"""

from __future__ import annotations

import re
import sqlite3
import unicodedata
from collections.abc import Sequence

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.storage.store.records.lasting import lasting_fields
from pknd.storage.store.records.lookup import COLUMNS, Held, get, held_of_row
from pknd.storage.store.records.owners import owner_of
from pknd.storage.store.rows import insert_rows, select_found

ATTACHED = "attached"
"""Field of a file's first version: it was published because a note shows it (SPEC, Records, Links)."""
FRONT = "\x01"
"""Beginning of the `position` of a text that may be a front page."""
_FRONT_NAMES = ("readme", "index", "_index", "home")
_ORDERED_CHARS = 48
_NUMBER = re.compile(r"[0-9]+")
_UNORDERED = re.compile("[\x00-\x1f\u0300-\u036f]")
_INSERT = "INSERT INTO place (record, owner, circle, folder, position, title, name, filed, picture, attached)"
_WIDTH = 10


@value_class
class Place:
    """`path` is None if no version states one."""

    owner: AuthorId
    circle: str | None
    path: str | None
    is_attached: bool


def place_of(db: sqlite3.Connection, item: Cid) -> Place | None:
    """Read an item's place. Bookmarks and questions have none until they are put into a folder."""
    row = db.execute(
        "SELECT owner, circle, folder, filed, attached FROM record"
        " CROSS JOIN place ON place.record = record.rowid WHERE item = ?",
        (item,),
    ).fetchone()
    return None if row is None else Place(row[0], row[1], key_path(row[2]) if row[3] else None, bool(row[4]))


def folder_moves(db: sqlite3.Connection, version: Cid) -> list[Held]:
    """List a version, and those before it that differ from it in their folder alone."""
    found: list[Held] = []
    held = get(db, version)
    while held is not None and (not found or _is_move(held.record.body, found[-1].record.body)):
        found.append(held)
        held = get(db, held.record.replaces[0]) if held.record.replaces else None
    return found


def _is_move(old: object, new: object) -> bool:
    if not (isinstance(old, Item) and isinstance(new, Item)):
        return False
    return old.path != new.path and (old.payload, old.title, old.url) == (new.payload, new.title, new.url)


def folder_key(path: str) -> str:
    return path.rstrip("/") + "/"


def key_path(key: str) -> str:
    return key[:-1] or TOP


def name_order(name: str) -> str:
    """Make a key that sorts names without regard to case and accents, and 2 before 10."""
    plain = _UNORDERED.sub("", unicodedata.normalize("NFKD", name[:_ORDERED_CHARS])).casefold()
    return _NUMBER.sub(lambda number: number[0].zfill(6), plain)


def place_new_items(db: sqlite3.Connection, items: Sequence[tuple[int, Record, Item]]) -> None:
    """Note first versions that are the only ones of their items, each with its row."""
    rows = (_row(row, record, item, record.author, item.path, record) for row, record, item in items)
    insert_rows(db, _INSERT, _WIDTH, list(filter(None, rows)))
    _attach_pictures(db, [cid for _, record, item in items for cid in _pictures_about(record, item)])


def refresh_place(db: sqlite3.Connection, cid: Cid) -> None:
    """Note an item's place after its versions have changed."""
    db.execute("DELETE FROM place WHERE record IN (SELECT rowid FROM record WHERE item = ?)", (cid,))
    heads = db.execute(
        f"SELECT {COLUMNS} FROM record WHERE item = ? AND +head ORDER BY time DESC, id DESC LIMIT 2",  # noqa: S608
        (cid,),
    ).fetchall()
    if not heads or not isinstance(item := (held := held_of_row(heads[0])).record.body, Item):
        return
    record = held.record
    is_stated = len(heads) == 1 and (item.path or not record.replaces)
    path = item.path if is_stated else _inherited_path(db, cid)
    first = record if record.id == cid else (get(db, cid) or held).record
    if row := _row(held.rowid, record, item, owner_of(db, cid) or record.author, path, first):
        insert_rows(db, _INSERT, _WIDTH, [row])
    _attach_pictures(db, _pictures_about(record, item))


def pictures_attached_by(db: sqlite3.Connection, row: int) -> list[Cid]:
    """List the attached pictures that a version links to. Without it they may be items of their own."""
    rows = db.execute(
        "SELECT item FROM link CROSS JOIN record ON item = target"
        " CROSS JOIN place ON place.record = record.rowid WHERE link.record = ? AND picture AND attached",
        (row,),
    )
    return [item for (item,) in rows]


def is_marked_attached(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an item's first version says that it was published as an attachment."""
    first = get(db, item)
    return first is not None and first.record.extra.get(ATTACHED) is True


def notes_by_author(db: sqlite3.Connection) -> dict[AuthorId, int]:
    """Count the shown items that each author began, without attachments. Others' edits change no count."""
    return dict(
        db.execute(
            "SELECT owner, sum(items) FROM ("
            "SELECT owner, count(*) AS items FROM place WHERE NOT attached GROUP BY owner"
            " UNION ALL SELECT author, count(DISTINCT item) FROM record"
            " WHERE kind IN ('bookmark', 'question') AND +head AND rowid NOT IN (SELECT record FROM place)"
            " GROUP BY +author"
            ") WHERE owner NOT IN (SELECT author FROM person WHERE trust = 'blocked') GROUP BY owner"
        )
    )


def notes_in_circle(db: sqlite3.Connection, circle: str) -> int:
    """Count a circle's items, without attachments."""
    (count,) = db.execute(
        "SELECT (SELECT count(*) FROM place WHERE circle = ?1 AND NOT attached) + count(DISTINCT item)"
        " FROM record WHERE kind IN ('bookmark', 'question') AND audience = ?1 AND +head"
        " AND rowid NOT IN (SELECT record FROM place)",
        (circle,),
    ).fetchone()
    return int(count)


def _inherited_path(db: sqlite3.Connection, item: Cid) -> str | None:
    # Most histories without a path never had one. A search for the field's name in CBOR spares decoding them.
    query = "SELECT 1 FROM record WHERE item = ? AND instr(block, CAST('dpath' AS BLOB)) LIMIT 1"
    return lasting_fields(db, item).path if db.execute(query, (item,)).fetchone() else None


def _row(
    row: int, record: Record, item: Item, owner: AuthorId, path: str | None, first: Record
) -> tuple[object, ...] | None:
    if path is None and record.kind in ("bookmark", "question"):
        return None
    called = (item.name.rsplit(".", 1)[0] if item.name else item.title).casefold()
    is_front = called in _FRONT_NAMES and record.kind in ("note", "page")
    circle = record.audience if name_in(record.audience or "") is not None else None
    # A person's own front page comes before that of a circle, and an older one before its copy.
    position = (
        f"{FRONT}{bool(circle):d}{_FRONT_NAMES.index(called)}{first.time:015}"
        if is_front
        else name_order(item.title)
    )
    return (
        row,
        owner,
        circle,
        folder_key(path or TOP),
        position,
        item.title,
        item.name,
        path is not None,
        _has_type(item, "image/"),
        # The web pages of an imported site all link to each other.
        first.extra.get(ATTACHED) is True and not _has_type(item, "text/html"),
    )


def _has_type(item: Item, beginning: str) -> bool:
    return item.payload is not None and item.payload.type.startswith(beginning)


def _pictures_about(record: Record, item: Item) -> Sequence[Cid]:
    return (record.item_id,) if _has_type(item, "image/") else item.links


def _attach_pictures(db: sqlite3.Connection, items: Sequence[Cid]) -> None:
    """Count a picture as attached if its author shows it to the same readers: not all have the field."""
    select_found(
        db,
        "UPDATE place SET attached = 1 WHERE record IN (SELECT file.rowid FROM found"
        " CROSS JOIN record AS file ON file.item = column1 CROSS JOIN place ON place.record = file.rowid"
        " WHERE picture AND NOT attached AND EXISTS (SELECT 1 FROM link"
        " CROSS JOIN record AS note ON note.rowid = link.record"
        " WHERE target = file.item AND note.author = owner AND note.audience IS file.audience))",
        [(cid,) for cid in set(items)],
    )
