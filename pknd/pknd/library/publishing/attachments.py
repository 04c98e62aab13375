"""Attachments: pictures and files embedded in the user's notes, and shared with those notes' readers."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from types import MappingProxyType

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.library.publishing.preconditions import Precondition, no_new_links, same_heads
from pknd.social.trust.audiences import at_most, widens
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.links import LINKING, linked_ids
from pknd.storage.store.records.lookup import COLUMNS, StoredRecord, backlinks, held_of_row, versions
from pknd.storage.store.records.places import is_marked_attached, place_of
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import distinct_versions
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.imports import imported_together
from pknd.storage.store.sources.source_files import sources_of
from pknd.storage.store.sources.standalone import is_standalone

MARKUP = tuple(suffix for suffix in NOTE_SUFFIXES if suffix not in (".txt", ".html", ".htm"))
"""Suffixes of files that count as notes, never as attachments."""
_MAX_LINKING_NOTES = 10_000


@value_class
class Attachment:
    """Plan for an attached file whose note is being deleted: delete it, keep it, or narrow its audience."""

    held: StoredRecord
    item: Item
    now: str | None  # the future audience; None if the file is deleted too
    notes: tuple[StoredRecord, ...] = ()  # the notes that still embed the file
    is_standalone: bool = False  # the file may be an item in its own right, so it is left alone
    pages: frozenset[Cid] = frozenset()  # the deleted items that show it
    preconditions: tuple[Precondition, ...] = ()

    @property
    def audience(self) -> str:
        return self.held.record.audience or PUBLIC


def attachments_of(
    db: sqlite3.Connection,
    retracted: Collection[Cid],
    people: PeopleView,
    ending: Collection[Cid] = (),
    needed: Mapping[bytes, str] = MappingProxyType({}),
) -> list[Attachment]:
    """Decide what happens to the attachments of retracted items, including attachments of attachments.

    In an audience change, the items `ending` end in other ways. `needed` maps the files that the unstored
    copy shows to its audience.
    """
    gone, waiting = {*retracted, *ending}, list(retracted)
    found: dict[Cid, Attachment] = {}
    while waiting:
        own = [one.record for one in versions(db, waiting.pop()) if one.record.author == people.me]
        for held, item in _shown_by(db, own, gone):
            cid, audience = held.record.item_id, held.record.audience or PUBLIC
            # All named items are in `gone` from the start, so only a retracted attachment changes an answer.
            if cid in found and not found[cid].is_standalone and own[0].item_id not in found:
                continue
            if not _came_with(db, cid, item, own[0].item_id):
                found[cid] = Attachment(held, item, audience, is_standalone=True)
                continue
            linking = (*backlinks(db, cid, most=_MAX_LINKING_NOTES), *_trashed_notes(db, cid))
            notes = tuple(
                one
                for one in linking
                if one.record.item_id not in gone and _counts(one.record, audience, people)
            )
            showing = {one.record.audience or PUBLIC for one in notes} | (
                {needed[cid]} if cid in needed else set()
            )
            now = _narrowed(audience, showing, people) if showing else None
            pages = frozenset({own[0].item_id, *(one.record.item_id for one in linking)} & gone)
            pages = pages.union(*(found[one].pages for one in pages if one in found))
            preconditions = (same_heads(state_of(db, cid)), no_new_links(db, cid))
            found[cid] = Attachment(held, item, now, notes, pages=pages, preconditions=preconditions)
            if now is None:
                gone.add(cid)
                waiting.append(cid)
    return list(found.values())


def orphaned_attachments(db: sqlite3.Connection, dropped: Collection[Record]) -> list[ItemState]:
    """Find the attachments that only the `dropped` versions link to.

    A link from any other version keeps an attachment, even from an old or trashed one.
    """
    ids = {one.id for one in dropped}
    shown = {cid: one for one in dropped for cid in linked_ids(db, one) if cid != one.item_id}
    linking = f"SELECT id FROM record NOT INDEXED WHERE {LINKING} AND shown AND item <> ?1"  # noqa: S608
    return [
        state
        for cid, note in shown.items()
        if (state := state_of(db, cid)).audience == note.audience
        and (place := place_of(db, cid)) is not None
        and place.is_attached
        and ids.issuperset(one for (one,) in db.execute(linking, (cid,)))
    ]


def is_only_attached(db: sqlite3.Connection, state: ItemState) -> bool:
    """Tell whether a file was published only as an attachment, and so may be deleted without asking."""
    return state.is_attached and not is_standalone(db, state.item)


def as_annex(body: Item) -> Item:
    # The link lets the page find it, also in earlier releases.
    return replace(body, links=tuple(dict.fromkeys((body.annex, *body.links)))) if body.annex else body


def _trashed_notes(db: sqlite3.Connection, file: Cid) -> list[StoredRecord]:
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record NOT INDEXED WHERE {LINKING} AND EXISTS"  # noqa: S608
        " (SELECT 1 FROM item_state WHERE item_state.record = record.rowid AND trashed NOT NULL)",
        (file,),
    )
    return [held_of_row(row) for row in rows]


def _narrowed(audience: str, showing: Collection[str], people: PeopleView) -> str:
    """Restrict an attached file's audience to the people who can read the notes that embed the file."""
    now = at_most(audience, showing)
    serves_all = not any(widens(now, one, people) for one in showing)
    # `showing` has those notes' audiences. Change nothing if no smaller audience covers them all.
    return now if serves_all and not widens(audience, now, people) else audience


def _shown_by(
    db: sqlite3.Connection, note: list[Record], but: Collection[Cid]
) -> Iterator[tuple[StoredRecord, Item]]:
    """Yield the files attached to a note, given its versions in `note`. Skip files whose id is in `but`."""
    targets: dict[Cid, str] = {}
    for record in note:
        if isinstance(body := record.body, Item) and body.payload is not None:
            origin = () if body.derived_from is None else body.links[:1]
            targets |= {cid: body.payload.type for cid in linked_ids(db, record) if cid not in origin}
    for cid, note_type in targets.items():
        held = None if cid in but else next((one for one in distinct_versions(db, cid) if one.head), None)
        if (
            held is None
            or held.record.author != note[0].author
            or not isinstance(item := held.record.body, Item)
        ):
            continue
        if (
            item.payload is not None
            and item.payload.type not in ("text/markdown", note_type)
            and item.name
            and not item.name.lower().endswith(MARKUP)
        ):
            yield held, item


def _came_with(db: sqlite3.Connection, file: Cid, item: Item, note: Cid) -> bool:
    """Tell whether a file was published only as an attachment of this note."""
    # In doubt say no: the file would be deleted with the note, and that is final.
    if is_standalone(db, file):
        return False
    if is_marked_attached(db, file):
        return True
    # Earlier programs wrote no such field.
    if imported_together(db, file, note):
        return True
    # In a followed folder, a pasted picture stops changing, and is imported, before its note.
    is_picture = item.payload is not None and item.payload.type.startswith("image/")
    return is_picture and any(
        all(any(one.path.is_relative_to(folder.path) for one in sources_of(db, cid)) for cid in (file, note))
        for folder in followed_folders(db)
    )


def _counts(note: Record, audience: str, people: PeopleView) -> bool:
    """Tell whether `note`, which embeds a file shared with `audience`, keeps that file from being deleted.

    The user's own notes do, and so do other people's notes in the file's circle.
    """
    return note.author == people.me or (note.audience == audience and name_in(audience) is not None)
