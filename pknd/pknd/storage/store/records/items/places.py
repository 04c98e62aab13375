"""The table `item_state`, with each item's state and the columns that trees and lists query.

Folder paths end in "/" here, so that everything below a folder forms one range of keys (SPEC, On disk).
"""

import re
import sqlite3
import unicodedata
from collections.abc import Sequence

from pkn_protocol.file_formats import TRANSCRIPT_SUFFIXES, suffix_of
from pkn_protocol.mails import name_in_mail
from pkn_protocol.pages.history import body_of, has_same_kind_and_content
from pkn_protocol.pages.rules import initial_state
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.batches import BATCH_BYTES, batch_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.places import read_placement
from pkn_protocol.values import value_class
from pknd.storage.store.index.folder_words import put_folder_words
from pknd.storage.store.records.items.states import encode_state, state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.rows import insert_rows, select_from_values

FRONT_PAGE_PREFIX = "\x01"
"""First character of the column `position` for a text that may be its folder's front page.

It makes such texts sort first. The usual sort key from `position_of` comes later in the same value.
"""
RANKED_PREFIX = "\x02"
UNRANKED_PREFIX = "\x03"
FRONT_PAGE_NAMES = ("readme", "index", "_index", "home")
BLANK_FRONT_NAME = "README.md"
"""File name of the empty page that keeps a new folder in existence.

Every release of pkn treats a file of this name as the folder's front page. Users do not see it as a page,
and the column `is_blank` marks it.
"""
_MAX_SORT_KEY_CHARS = 48
_DIGITS_PATTERN = re.compile(r"[0-9]+")
_SORT_IGNORED_CHARS_PATTERN = re.compile("[\x00-\x1f\u0300-\u036f]")
_INSERT_ITEM_STATE_SQL = (
    "INSERT INTO item_state (record, item, owner, circle, live, folder, position, title, name, filed,"
    " picture, attached, trashed, ended, head_author, head_time, head_received, head_is_file, is_blank,"
    " along, trash, batch, batch_record, state)"
)
_COLUMN_COUNT = 24
_IMPORT_ACTION = b"i"
_TRASH_ACTION = b"t"
_RESTORE_ACTION = b"r"
IS_IMPORTED = f"substr(batch, {BATCH_BYTES + 1}, 1) IS x'{_IMPORT_ACTION.hex()}'"
"""SQL condition on `item_state` for an item that is unchanged since its import."""


@value_class
class Place:
    """An item's location: its owner, circle and folder. `path` is None if no version states a folder."""

    owner: AuthorId
    circle: str | None
    path: str | None
    is_attached: bool


def place_of(db: sqlite3.Connection, item: Cid) -> Place | None:
    """Read an item's place in the folder tree, or return None if the item has no place.

    Bookmarks, questions and podcast episodes have no place until they are put into a folder.
    """
    return places_of(db, [item]).get(item)


def places_of(db: sqlite3.Connection, items: Sequence[Cid]) -> dict[Cid, Place]:
    """Read the places of those items that have one."""
    rows = select_from_values(
        db,
        "SELECT item, owner, circle, folder, filed, attached FROM found CROSS JOIN item_state"
        " WHERE item = column1 AND folder NOT NULL",
        [(item,) for item in items],
    )
    return {
        item: Place(owner, circle, path_of_folder_key(folder) if is_filed else None, bool(is_attached))
        for item, owner, circle, folder, is_filed, is_attached in rows
    }


def refilings(db: sqlite3.Connection, version: Cid) -> list[StoredRecord]:
    """List a version and its predecessors, as far back as each step only changed the folder or tags."""
    versions: list[StoredRecord] = []
    stored = get_record(db, version)
    while stored is not None and (not versions or _is_refiling(stored.record, versions[-1].record)):
        versions.append(stored)
        stored = get_record(db, stored.record.replaces[0]) if stored.record.replaces else None
    return versions


def _is_refiling(old: Record, new: Record) -> bool:
    if not has_same_kind_and_content(old, new):
        return False
    return (body_of(old).path, body_of(old).tags) != (body_of(new).path, body_of(new).tags)


def folder_key(path: str) -> str:
    """Return a folder's path with a final "/", as the column `folder` stores it."""
    return path.rstrip("/") + "/"


def path_of_folder_key(key: str) -> str:
    return key[:-1] or TOP


def name_sort_key(name: str) -> str:
    """Make a key that sorts names without regard to case and accents, and 2 before 10."""
    plain = _SORT_IGNORED_CHARS_PATTERN.sub(
        "", unicodedata.normalize("NFKD", name[:_MAX_SORT_KEY_CHARS])
    ).casefold()
    return _DIGITS_PATTERN.sub(lambda number: number[0].zfill(6), plain)


def position_of(rank: str | None, name: str) -> str:
    """Make the sort key of an item or subfolder: by rank and then name, with unranked ones last."""
    return (UNRANKED_PREFIX if rank is None else f"{RANKED_PREFIX}{rank} ") + name_sort_key(name)


def put_new_items(db: sqlite3.Connection, items: Sequence[tuple[int, Record, int]]) -> None:
    """Store the states of items that have only a first version, given as (rowid, record, time received)."""
    rows = [
        (
            *_state_columns(rowid, initial_state(record, with_names=False), record, received),
            *_bulk_action_columns(_IMPORT_ACTION, rowid, record),
            None,
        )
        for rowid, record, received in items
    ]
    insert_rows(db, _INSERT_ITEM_STATE_SQL, _COLUMN_COUNT, rows)
    bodies = [(rowid, record, _item_of(record)) for rowid, record, _ in items]
    put_folder_words(db, ((rowid, item.path, item) for rowid, _, item in bodies))
    _attach_pictures(db, [cid for _, record, item in bodies for cid in _candidate_picture_ids(record, item)])


def _item_of(record: Record) -> Item:
    return record.body if isinstance(record.body, Item) else Item("")


def put_state(db: sqlite3.Connection, state: ItemState, lead: StoredRecord | None) -> None:
    """Store an item's state in the row of `lead`, the record that represents the item.

    If `lead` is None, delete the state.
    """
    db.execute("DELETE FROM item_state WHERE item = ?", (state.item,))
    if lead is not None:
        item = _item_of(lead.record)
        batch = _find_last_bulk_action(db, state, lead)
        insert_rows(
            db,
            _INSERT_ITEM_STATE_SQL,
            _COLUMN_COUNT,
            [(*_state_columns(lead.rowid, state, lead.record, lead.received), *batch, encode_state(state))],
        )
        if len(state.heads) > 1:
            db.execute("UPDATE item_state SET is_forked = 1 WHERE record = ?", (lead.rowid,))
        put_folder_words(db, [(lead.rowid, state.path, item)])
        _attach_pictures(db, _candidate_picture_ids(lead.record, item))


def _find_last_bulk_action(
    db: sqlite3.Connection, state: ItemState, lead: StoredRecord
) -> tuple[bytes | None, int | None]:
    """Return the columns `batch` and `batch_record` for the bulk action that last changed an item.

    Such an action imports, trashes or restores many items. Both values are None if the item was edited or
    moved later.
    """
    version = lead.record
    trash = state.trash
    if state.ended:
        return None, None
    if state.is_trashed or (not trash.heads and trash.time > max(version.time, state.position.time)):
        trash_record = get_record(db, Cid(trash.id))
        if trash_record and state.is_in_own_trash and read_placement(trash_record.record).below is None:
            return None, None  # It went there without its folder.
        action = _TRASH_ACTION if state.is_trashed else _RESTORE_ACTION
        return (
            _bulk_action_columns(action, trash_record.rowid, trash_record.record)
            if trash_record
            else (None, None)
        )
    if state.heads != (state.item,):
        return None, None
    batch, rowid = _bulk_action_columns(_IMPORT_ACTION, lead.rowid, version)
    if batch and isinstance(version.body, Item) and (version.body.path or TOP) != (state.path or TOP):
        # The import itself may have moved it, as a site's menu says.
        move = get_record(db, Cid(state.position.id))
        if move is None or _bulk_action_columns(_IMPORT_ACTION, move.rowid, move.record)[0] != batch:
            return None, None
    return batch, rowid


def _bulk_action_columns(action: bytes, rowid: int, record: Record) -> tuple[bytes | None, int | None]:
    """Return the columns `batch` and `batch_record` for a record, or two Nones if it is in no batch."""
    # The key includes action and author, so no change can hide in a colleague's batch or in one of another
    # kind.
    return (batch + action + record.author, rowid) if (batch := batch_of(record)) else (None, None)


def pictures_attached_by(db: sqlite3.Connection, rowid: int) -> list[Cid]:
    """List the attached pictures that the version in a row links to.

    Once that version is deleted, the pictures may stop being attachments, and be listed on their own.
    """
    rows = db.execute(
        "SELECT item FROM link CROSS JOIN item_state ON item = target"
        " WHERE link.record = ? AND picture AND attached",
        (rowid,),
    )
    return [item for (item,) in rows]


def is_marked_attached(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an item's first version says that it was published as an attachment."""
    return state_of(db, item).is_attached


def count_notes_by_author(db: sqlite3.Connection) -> dict[AuthorId, int]:
    """Count the current items that each author began, except attachments and items in the trash.

    An edit by another person changes no count.
    """
    return dict(
        db.execute("SELECT owner, sum(items) FROM item_total WHERE live AND NOT attached GROUP BY owner")
    )


def count_items_outside_circles(db: sqlite3.Connection, author: AuthorId) -> int:
    """Count those of the items of `count_notes_by_author` that belong to no team."""
    query = "SELECT total(items) FROM item_total WHERE live AND NOT attached AND owner = ? AND circle = ''"
    return int(db.execute(query, (author,)).fetchone()[0])


def count_in_circle(db: sqlite3.Connection, circle: str) -> tuple[int, int, int]:
    """Return three counts for a circle: the entries of its folder tree, its pages, and its files.

    The count of files includes attachments, which are not entries of the tree.
    """
    entries, pages, files = db.execute(
        "SELECT total(items * NOT attached), total(items * NOT (attached OR is_blank OR is_file)),"
        " total(items * is_file) FROM item_total WHERE circle = ? AND live",
        (circle,),
    ).fetchone()
    return int(entries), int(pages), int(files)


def is_blank_front_page(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an item is the empty page that keeps a new folder in existence."""
    query = "SELECT 1 FROM item_state WHERE item = ? AND is_blank"
    return db.execute(query, (item,)).fetchone() is not None


def _state_columns(rowid: int, state: ItemState, lead: Record, received: int) -> tuple[object, ...]:
    item = _item_of(lead)
    title = state.text_merge.title
    path = state.path
    base_name = (item.name.rsplit(".", 1)[0] if item.name else title).casefold()
    is_front_page = base_name in FRONT_PAGE_NAMES and state.kind in ("note", "page")
    # A person's own front page comes before that of a circle, and an older one before its copy.
    front_page_sort_prefix = (
        f"{FRONT_PAGE_PREFIX}{bool(state.circle):d}{FRONT_PAGE_NAMES.index(base_name)}{state.created_at:015}"
        if is_front_page
        else ""
    )
    is_outside_tree = state.kind in ("bookmark", "question") or _is_feed_entry_download(state, item)
    has_folder = bool(state.heads) and (path is not None or not is_outside_tree)
    folder = folder_key(path or TOP) if has_folder else None
    is_empty = item.payload is not None and item.payload.size <= 1
    return (
        rowid,
        state.item,
        state.creator,
        state.circle,
        bool(state.heads) and not state.is_trashed,
        folder,
        front_page_sort_prefix + position_of(state.position.rank, title),
        title,
        item.name,
        path is not None,
        _has_media_type(item, "image/"),
        state.is_attached and not _is_page_of_site(item),
        state.trash.time if state.is_trashed and not state.ended else None,
        state.ended,
        lead.author,
        lead.time,
        received,
        lead.kind == "file",
        item.name == BLANK_FRONT_NAME and folder not in (None, TOP) and is_empty,
        state.trash.is_along,
        state.trash.kind,
    )


def _is_page_of_site(item: Item) -> bool:
    """Tell whether an attached file may be a page of an imported site. These all link to each other."""
    name = item.name or ""
    return _has_media_type(item, "text/html") and name_in_mail(name) == name


def _is_feed_entry_download(state: ItemState, item: Item) -> bool:
    """Tell whether a file is a recording or transcript that was downloaded for a feed entry.

    Such a file links to its entry. Other recordings link to nothing.
    """
    if (state.kind, state.audience, len(item.links)) != ("file", "private", 1):
        return False
    is_playable = _has_media_type(item, "audio/") or _has_media_type(item, "video/")
    return is_playable or suffix_of(item.name or "") in TRANSCRIPT_SUFFIXES


def _has_media_type(item: Item, prefix: str) -> bool:
    return item.payload is not None and item.payload.type.startswith(prefix)


def _candidate_picture_ids(record: Record, item: Item) -> Sequence[Cid]:
    """Return the item itself if it is a picture, and otherwise the items that it links to."""
    return (record.item_id,) if _has_media_type(item, "image/") else item.links


def _attach_pictures(db: sqlite3.Connection, items: Sequence[Cid]) -> None:
    """Mark as attached each picture that its owner links to from an item with the same audience.

    This is needed because a picture's own record does not always say that the picture is an attachment.
    """
    select_from_values(
        db,
        "UPDATE item_state SET attached = 1 WHERE record IN (SELECT file.rowid FROM found"
        " CROSS JOIN item_state ON item_state.item = column1"
        " CROSS JOIN record AS file ON file.rowid = item_state.record"
        " WHERE picture AND NOT attached AND EXISTS (SELECT 1 FROM link"
        " CROSS JOIN record AS note ON note.rowid = link.record"
        " WHERE target = file.item AND note.author = owner AND note.audience IS file.audience))",
        [(cid,) for cid in set(items)],
    )
