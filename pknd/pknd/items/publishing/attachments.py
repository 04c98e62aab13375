"""Attachments: pictures and files embedded in the user's notes, and shared with those notes' readers."""

import sqlite3
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from types import MappingProxyType

from pkn_protocol.control.kinds import Kind
from pkn_protocol.file_formats import NOTE_SUFFIXES, document_format
from pkn_protocol.pages.rules import LINKED_FIELD
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.formats.capture.notes.drawings import MARKDOWN_DRAWING_SUFFIX
from pknd.items.publishing.preconditions import Precondition, no_new_links, same_heads
from pknd.social.trust.audiences import clamp_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.audience_changes import current_item_id, earlier_items
from pknd.storage.store.records.items.links import LINKS_TO_ITEM, linked_ids
from pknd.storage.store.records.items.places import is_marked_attached, place_of
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.items.version_list import distinct_versions
from pknd.storage.store.records.lookup import (
    COLUMNS,
    StoredRecord,
    backlinks,
    get_record,
    stored_from_row,
    stored_versions,
)
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.imports import were_imported_together
from pknd.storage.store.sources.source_files import sources_of
from pknd.storage.store.sources.standalone import is_standalone

MARKUP_SUFFIXES = tuple(suffix for suffix in NOTE_SUFFIXES if suffix not in (".txt", ".html", ".htm"))
"""Suffixes of files that count as notes, never as attachments. Drawings are the exception."""
_MAX_LINKING_NOTES = 10_000


def is_note_name(path: str) -> bool:
    """Tell whether a file's name is that of a note, and not that of a picture, document or drawing."""
    name = path.lower()
    return name.endswith(MARKUP_SUFFIXES) and not name.endswith(MARKDOWN_DRAWING_SUFFIX)


def is_document_or_text(media_type: str, name: str | None) -> bool:
    """Tell whether people read a file by itself, so that a mere link does not make it an attachment."""
    return media_type.startswith("text/") or document_format(media_type, name) is not None


@value_class
class AttachmentPlan:
    """Plan for an attached file whose note is being deleted.

    The file is deleted too, or stays as it is, or gets a narrower audience.
    """

    stored: StoredRecord
    item: Item
    new_audience: str | None  # the future audience; None if the file is deleted too
    notes: tuple[StoredRecord, ...] = ()  # the notes that still embed the file
    is_standalone: bool = False  # the file may be an item in its own right, so it is left alone
    deleted_pages: frozenset[Cid] = frozenset()  # the deleted items that show it
    preconditions: tuple[Precondition, ...] = ()
    to_trash: bool = False  # the file is deleted, but an item in the user's trash still needs it
    is_spared: bool = False  # no note links to the file any more, but it stands in a folder

    @property
    def audience(self) -> str:
        return self.stored.record.audience or PUBLIC


def plan_attachments(
    db: sqlite3.Connection,
    retracted: Collection[Cid],
    people: PeopleView,
    ending: Collection[Cid] = (),
    copy_audiences: Mapping[bytes, str] = MappingProxyType({}),
    *,
    trashed: Collection[Cid] = (),
    keeps_documents: bool = False,
) -> list[AttachmentPlan]:
    """Decide what happens to the attachments of deleted (`retracted`) items, and to their attachments.

    `trashed` are those of them that go into the user's trash. With `keeps_documents`, a document that stands
    in its own folder is not deleted.

    The two other arguments are for an audience change, which replaces an item by a copy. `ending` are the
    old items that are replaced without being retracted. The copy is not stored yet, so `copy_audiences` maps
    each file that the copy embeds to the copy's audience.
    """
    deleted = {*retracted, *ending}
    queue = list(retracted)
    plans: dict[Cid, AttachmentPlan] = {}
    while queue:
        own_versions = [
            version.record
            for version in stored_versions(db, queue.pop())
            if version.record.author == people.me
        ]
        for stored, item in _attached_files(db, own_versions, deleted):
            cid = stored.record.item_id
            audience = stored.record.audience or PUBLIC
            # All given items are in `deleted` from the start, so only a retracted attachment changes a plan.
            if cid in plans and not plans[cid].is_standalone and own_versions[0].item_id not in plans:
                continue
            if not _was_attached_to(db, cid, item, own_versions[0].item_id):
                plans[cid] = AttachmentPlan(stored, item, audience, is_standalone=True)
                continue
            linking_notes = _linking_notes(db, cid)
            staying_notes = [note for note in linking_notes if note.record.item_id not in deleted]
            notes = _protecting_notes(db, staying_notes, audience, people)
            note_audiences = {note.record.audience or PUBLIC for note in notes} | (
                {copy_audiences[cid]} if cid in copy_audiences else set()
            )
            new_audience = narrow_audience(audience, note_audiences, people) if note_audiences else None
            is_spared = new_audience is None and keeps_documents and is_listed_document(db, cid, item)
            if is_spared:
                new_audience = audience
            pages = frozenset(
                {own_versions[0].item_id, *(note.record.item_id for note in linking_notes)} & deleted
            )
            pages = pages.union(*(plans[page].deleted_pages for page in pages if page in plans))
            preconditions = (same_heads(state_of(db, cid)), no_new_links(db, cid))
            to_trash = new_audience is None and (
                not pages.isdisjoint(trashed)
                or any(state_of(db, note.record.item_id).is_in_own_trash for note in staying_notes)
            )
            plans[cid] = AttachmentPlan(
                stored,
                item,
                new_audience,
                notes,
                deleted_pages=pages,
                preconditions=preconditions,
                to_trash=to_trash,
                is_spared=is_spared,
            )
            if new_audience is None:
                deleted.add(cid)
                queue.append(cid)
    return list(plans.values())


def plan_narrowing(db: sqlite3.Connection, file: Cid, people: PeopleView) -> AttachmentPlan | None:
    """Plan to give a file the readers of the notes that show it now. Return None if nothing is to change."""
    head = next((version for version in distinct_versions(db, file) if version.head), None)
    if head is None or not isinstance(item := head.record.body, Item) or is_standalone(db, file):
        return None
    audience = head.record.audience or PUBLIC
    notes = _protecting_notes(db, _linking_notes(db, file), audience, people)
    # The user has not agreed to the file's deletion, so it stays even if no note shows it any more.
    note_audiences = {note.record.audience or PUBLIC for note in notes} or {PRIVATE}
    new_audience = narrow_audience(audience, note_audiences, people)
    preconditions = (same_heads(state_of(db, file)), no_new_links(db, file))
    plan = AttachmentPlan(head, item, new_audience, notes, preconditions=preconditions)
    return None if new_audience == audience else plan


def _linking_notes(db: sqlite3.Connection, file: Cid) -> tuple[StoredRecord, ...]:
    trashed = (note for cid in (file, *earlier_items(db, file)) for note in _trashed_notes(db, cid))
    return (*backlinks(db, file, limit=_MAX_LINKING_NOTES), *trashed)


def _protecting_notes(
    db: sqlite3.Connection, notes: Iterable[StoredRecord], audience: str, people: PeopleView
) -> tuple[StoredRecord, ...]:
    """Select the notes whose readers still need a file. A note in the user's own trash has no readers."""
    return tuple(
        note
        for note in notes
        if _does_note_protect_file(note.record, audience, people)
        and (note.head or not state_of(db, note.record.item_id).is_in_own_trash)
    )


def trashed_attachments(db: sqlite3.Connection, items: Iterable[Cid]) -> list[ItemState]:
    """List the files that have gone into the user's trash with these items."""
    found: dict[Cid, ItemState] = {}
    queue = list(items)
    while queue:
        for cid in {cid for old in stored_versions(db, queue.pop()) for cid in linked_ids(db, old.record)}:
            state = state_of(db, current_item_id(db, cid))
            if state.item not in found and _is_trashed_along(state):
                found[state.item] = state
                queue.append(state.item)
    return list(found.values())


def _is_trashed_along(state: ItemState) -> bool:
    return state.is_trashed and state.trash.is_along


def orphaned_attachments(db: sqlite3.Connection, dropped: Collection[Record]) -> list[ItemState]:
    """Find the attachments that no version links to, apart from the deleted versions `dropped`.

    A link from any other version keeps an attachment, even if that version is old or in the trash.
    """
    ids = {version.id for version in dropped}
    linked_from = {
        cid: version for version in dropped for cid in linked_ids(db, version) if cid != version.item_id
    }
    return [
        state
        for cid, note in linked_from.items()
        if (state := state_of(db, cid)).audience == note.audience
        and (item_location := place_of(db, cid)) is not None
        and item_location.is_attached
        and ids.issuperset(_linking_versions(db, cid))
    ]


def _linking_versions(db: sqlite3.Connection, file: Cid) -> Iterator[Cid]:
    """Yield the versions that link to any id of a file, except the notices that its own moves have left."""
    ids = (file, *earlier_items(db, file))
    query = f"SELECT id, item FROM record NOT INDEXED WHERE {LINKS_TO_ITEM} AND shown"  # noqa: S608
    return (version for cid in ids for version, item in db.execute(query, (cid,)) if item not in ids)


def is_only_attached(db: sqlite3.Connection, state: ItemState) -> bool:
    """Tell whether a file was published only as an attachment, and so may be deleted without asking."""
    return state.is_attached and not is_standalone(db, state.item)


def with_annex_link(body: Item) -> Item:
    """If `body` is an annex, return it with a link to its page. Return any other body unchanged.

    An annex is a file that holds a page's signatures or comments from before the page's audience changed.
    """
    # The link lets the page find it.
    return replace(body, links=tuple(dict.fromkeys((body.annex, *body.links)))) if body.annex else body


def _trashed_notes(db: sqlite3.Connection, file: Cid) -> list[StoredRecord]:
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record NOT INDEXED WHERE {LINKS_TO_ITEM} AND EXISTS"  # noqa: S608
        " (SELECT 1 FROM item_state WHERE item_state.record = record.rowid AND trashed NOT NULL)",
        (file,),
    )
    return [stored_from_row(row) for row in rows]


def narrow_audience(audience: str, note_audiences: Collection[str], people: PeopleView) -> str:
    """Restrict an attached file's audience to the people who can read the notes that embed the file."""
    narrower = clamp_audience(audience, note_audiences)
    covers_all_readers = not any(
        widens_audience(narrower, note_audience, people) for note_audience in note_audiences
    )
    # Change nothing if no smaller audience covers the audiences of all those notes.
    return narrower if covers_all_readers and not widens_audience(audience, narrower, people) else audience


def _attached_files(
    db: sqlite3.Connection, note_versions: list[Record], excluded: Collection[Cid]
) -> Iterator[tuple[StoredRecord, Item]]:
    """Yield the files attached to any version of a note. Skip files whose id is in `excluded`."""
    targets: dict[Cid, str] = {}
    for record in note_versions:
        if isinstance(body := record.body, Item) and body.payload is not None:
            origin = () if body.derived_from is None else body.links[:1]
            targets |= {cid: body.payload.type for cid in linked_ids(db, record) if cid not in origin}
    for cid, note_type in targets.items():
        head = None if cid in excluded else _find_head(db, cid, excluded)
        if (
            head is None
            or head.record.kind == Kind.PAGE
            or head.record.author != note_versions[0].author
            or not isinstance(item := head.record.body, Item)
        ):
            continue
        if (
            item.payload is not None
            and item.payload.type not in ("text/markdown", note_type)
            and item.name
            and not item.name.lower().endswith(MARKUP_SUFFIXES)
        ):
            yield head, item


def _find_head(db: sqlite3.Connection, file: Cid, excluded: Collection[Cid]) -> StoredRecord | None:
    """Find a file's current version, also if the file is in the trash with a note."""
    if head := next((version for version in distinct_versions(db, file) if version.head), None):
        return head
    state = state_of(db, current_item_id(db, file))
    is_found = state.item not in excluded and _is_trashed_along(state)
    return current_version(db, state.item) if is_found else None


def is_listed_document(db: sqlite3.Connection, file: Cid, item: Item) -> bool:
    """Tell whether a file is a document or text that is no attachment, although notes may link to it."""
    state = state_of(db, file)
    if item.payload is None or state.is_attached or _is_trashed_along(state):
        return False
    return is_document_or_text(item.payload.type, item.name)


def is_marked_linked(db: sqlite3.Connection, file: Cid) -> bool:
    first = get_record(db, file)
    return first is not None and first.record.extra.get(LINKED_FIELD) is True


def _was_attached_to(db: sqlite3.Connection, file: Cid, item: Item, note: Cid) -> bool:
    """Tell whether a file was published only as an attachment of this note."""
    # In doubt say no: the file would be deleted with the note, and that is final.
    if is_standalone(db, file):
        return False
    if is_marked_attached(db, file) or is_marked_linked(db, file) or _is_trashed_along(state_of(db, file)):
        return True
    # Earlier programs wrote no such field.
    if were_imported_together(db, file, note):
        return True
    # In a followed folder, a pasted picture stops changing, and is imported, before its note.
    is_picture = item.payload is not None and item.payload.type.startswith("image/")
    return is_picture and any(
        all(
            any(source.path.is_relative_to(folder.path) for source in sources_of(db, cid))
            for cid in (file, note)
        )
        for folder in followed_folders(db)
    )


def _does_note_protect_file(note: Record, audience: str, people: PeopleView) -> bool:
    """Tell whether a note that embeds a file is a reason not to delete the file.

    Any note by the user is a reason. Another person's note is a reason only if the note is in the same circle
    as the file. `audience` is the file's audience.
    """
    return note.author == people.me or (note.audience == audience and name_in(audience) is not None)
