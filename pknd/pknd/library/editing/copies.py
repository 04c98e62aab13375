"""Unsigned records (drafts) for changing who can read an item.

The new readers get a copy of the item. The original can become a "This has moved" link to the copy.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import MAX_COPIED_BYTES, EditRequest
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.limits import TITLE_BYTES
from pkn_protocol.records.model import Item
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import link_key, unpack_targets
from pkn_protocol.search.bookmarks import has_page
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.library.editing.edit import edited
from pknd.library.links.tables import handle_of
from pknd.library.links.targets import hrefs_of
from pknd.library.publishing.preconditions import same_heads
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.library.publishing.revisions import draft_next
from pknd.library.references import version_before
from pknd.library.sources.files import digest_of
from pknd.library.versions.item_text import merged_text
from pknd.library.versions.successors import replaced_by
from pknd.social.trust.audiences import widens
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import read_whole
from pknd.storage.store.records.lookup import StoredRecord, get, versions
from pknd.storage.store.records.states import state_of
from pknd.storage.store.settings import DEVICE
from pknd.storage.store.social.people import devices_of
from pknd.storage.store.sources.source_files import sources_of
from pknd.storage.store.sources.web_pages import saved_page
from pknd.storage.store.store import Store

_MARK = " (moved)"


def loses_readers(had: str, now: str, people: PeopleView) -> bool:
    """Tell whether anyone loses access when an item's readers change from `had` to `now`."""
    if had == TRUSTED and name_in(now) is not None and people.trusted:
        return not people.trusted <= people.readers(now)
    return widens(now, had, people)


def body_of(held: StoredRecord) -> Item:
    if not isinstance(held.record.body, Item):
        raise DomainError(ErrorCode.CONFLICT, f"a {held.record.kind} is not a page or file")
    return held.record.body


def stored(store: Store, held: StoredRecord, people: PeopleView) -> ParsedContent:
    """Load an item's title, tags and text from the store, ready to be published again. Blocking."""
    # Binary content is not loaded. Concurrent edits of a text are merged in.
    item, request = body_of(held), EditRequest()
    if joined := store.read_now(lambda db: merged_text(db, store.files, held)):
        text = store.read_now(lambda db: joined.own_text(db, store.files, people.me))
        request = EditRequest(text=text, title=joined.title, tags=joined.tags)
    try:
        return replace(
            edited(store, held, item, request, people), kind=ItemKind(held.record.kind), is_title_given=None
        )
    except (LookupError, OriginalChanged, BadManifest, BadChunk, OSError) as error:
        raise _missing(item) from error


def new_item_draft(store: Store, held: StoredRecord, audience: str, people: PeopleView) -> UnsignedVersion:
    """Draft a copy of an item for a new audience. The content gets a new encryption key. Blocking.

    Raises DomainError if the content is not on this machine, or too large to copy.
    """
    old, parsed = held.record.item_id, stored(store, held, people)
    if store.read_now(lambda db: _awaits_page(db, held, people)):
        problem = f"the saved article of {parsed.title!r} is only on another computer of yours"
        raise DomainError(ErrorCode.UNREACHABLE, problem, "do this there, or update pkn there first")
    try:
        parsed = _with_content(store, held, parsed)
    except (LookupError, OriginalChanged, BadManifest, BadChunk, OSError) as error:
        raise _missing(body_of(held)) from error
    return store.read_now(
        lambda db: UnsignedVersion(
            parsed,
            audience,
            words_from=held.record,
            expires=held.record.expires,
            web_page=saved_page(db, held.record),
        ).with_fields(handle=handle_of(db, old), was=state_of(db, old).lineage)
    )


def _awaits_page(db: sqlite3.Connection, held: StoredRecord, people: PeopleView) -> bool:
    if not has_page(held.record) or saved_page(db, held.record):
        return False
    others = set(devices_of(db, people.me)) - {DEVICE.get(db)}
    return any(one.record.by in others for one in versions(db, held.record.item_id))


def with_ids(parsed: ParsedContent, new: Mapping[Cid, Cid]) -> ParsedContent:
    """Replace old item ids in a text with their new ids."""
    # Earlier releases cannot follow an old id.
    for before, after in ((cid_text(old), cid_text(now)) for old, now in new.items()):
        if parsed.text is not None and before in parsed.text:
            text = parsed.text.replace(before, after)
            links = tuple(href.replace(before, after) for href in parsed.links)
            parsed = replace(parsed, text=text, data=text.encode(), links=links)
    return parsed


def notice_draft(db: sqlite3.Connection, heads: list[StoredRecord], new: Cid) -> UnsignedVersion:
    """Draft the "This has moved" notice that points from an old item to its new copy."""
    # The notice must name neither the copy's readers nor its folder.
    record = heads[0].record
    title = clipped(body_of(heads[0]).title, TITLE_BYTES - len(_MARK)) + _MARK
    text = f"This has moved. [Read it in its new place](pkn:{cid_text(new)}).\n"
    kind = ItemKind.PAGE if record.kind == ItemKind.PAGE else ItemKind.NOTE
    parsed = replace(capture_markdown(text, fallback_title=title), kind=kind, title=title)
    replaces = replaced_by(versions(db, record.item_id), [one.record.id for one in heads])
    draft = draft_next(state := state_of(db, record.item_id), record, parsed, replaces)
    return replace(draft, is_notice=True, preconditions=(same_heads(state),)).with_fields(
        links=(), derived_from=None
    )


def restored_draft(store: Store, notice: StoredRecord, people: PeopleView) -> UnsignedVersion:
    """Draft a version that gives a moved item its content back. Blocking.

    `notice` is the item's current version, which only says "This has moved".
    """
    item = notice.record.item_id
    state, before, found = store.read_now(
        lambda db: (state_of(db, item), version_before(db, notice), versions(db, item))
    )
    parsed, body = stored(store, before, people), body_of(before)
    table = unpack_targets(body.targets)
    return replace(
        draft_next(state, before.record, parsed, replaced_by(found, [notice.record.id]), has_new_text=False),
        # Use the old link targets, because the current targets are about to be deleted.
        targets={href: table[key] for href in hrefs_of(parsed) if (key := link_key(href)) in table},
    )


def _with_content(store: Store, held: StoredRecord, parsed: ParsedContent) -> ParsedContent:
    if parsed.data is not None or (payload := body_of(held).payload) is None:
        return parsed
    if payload.size <= MAX_COPIED_BYTES:
        return replace(parsed, data=store.read_now(lambda db: read_whole(db, store.files, payload)))
    for source in store.read_now(partial(sources_of, item=held.record.item_id)):
        came = store.read_now(partial(get, cid=source.record))
        if came is not None and body_of(came).payload == payload and source.path.is_file():
            found = capture_file(source.path)
            if digest_of(source.path, found) == source.digest:
                return replace(parsed, data=found.data, path=found.path, size=found.size)
    raise DomainError(
        ErrorCode.TOO_LARGE, f"{parsed.title!r} is too large to copy", "download it, and publish the file"
    )


def _missing(item: Item) -> DomainError:
    return DomainError(ErrorCode.UNREACHABLE, f"the content of {item.title!r} is not on this computer")
