"""Tracking of the versions of an item that were imported from a file, as opposed to edited in pkn."""

from __future__ import annotations

import sqlite3

from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.sources import source_hash
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.library.sources.carry_over import stored_text
from pknd.library.sources.files import digest_of_content
from pknd.library.versions.item_text import held_versions
from pknd.library.versions.successors import replaced_with
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.drops import dropped_versions
from pknd.storage.store.records.lookup import get, notices_before, versions
from pknd.storage.store.sources.source_files import Source


def own_heads(db: sqlite3.Connection, state: ItemState, me: AuthorId) -> list[Record]:
    """List the user's current versions of an item, newest first."""
    return [one.record for one in held_versions(db, state.heads) if one.record.author == me]


def replaced_by_file(
    db: sqlite3.Connection, files: BlockFiles, state: ItemState, source: Source, me: AuthorId
) -> tuple[Cid, ...]:
    """List the versions that a changed file replaces. Text edits made in pkn are left out, to be merged."""
    if source.record in state.late_versions:
        earlier = last_from_file(db, source.item)
        return replaced_with(db, state.text_merge.merged if earlier is None else [earlier.id])
    if (came := get(db, source.record)) is None:
        earlier = last_from_file(db, source.item)
        return (source.record,) if earlier is None else replaced_with(db, [earlier.id])
    if (stored := stored_text(db, files, came.record)) is None:
        return replaced_with(db, [source.record])
    # After a drop or an audience change, the source's version may have edits that the file lacks.
    dropped = dropped_versions(db, source.item)
    if (dropped or state.earlier_items) and digest_of_content(stored.data or b"") != source.file.content:
        if (earlier := last_from_file(db, source.item)) is not None:
            return replaced_with(db, [earlier.id])
        return (_base_before_audience_change(db, files, source) or min(dropped or state.earlier_items),)
    # Own changes of fields alone are carried over, and need no merge.
    same = [one.id for one in own_heads(db, state, me) if stored_text(db, files, one) == stored]
    return replaced_with(db, [source.record, *same])


def last_from_file(db: sqlite3.Connection, item: Cid) -> Record | None:
    """Find an item's newest stored version that anyone imported from a file. Only circles record this."""
    return next((one.record for one in versions(db, item) if one.shown and body_of(one.record).source), None)


def source_hash_of(db: sqlite3.Connection, state: ItemState) -> bytes | None:
    """Return the hash by which an import would find a circle's item."""
    if state.circle is None:
        return None
    if (version := last_from_file(db, state.item)) is not None:
        return body_of(version).source
    names = (body_of(held.record).name for held in held_versions(db, state.heads))
    return next((source_hash(state.path or TOP, name) for name in names if name), None)


def with_source_hash(draft: UnsignedVersion) -> UnsignedVersion:
    """Add the hash of its file's path to a draft for a circle, so that other machines can match the file.

    The draft's folder is part of that path, so set the folder first.
    """
    name = draft.parsed.name
    if draft.source is None or not name or name_in(draft.audience) is None:
        return draft.with_fields(source=None) if draft.fields.source else draft
    if draft.fields.path is None and draft.fields.source is not None:
        return draft
    return draft.with_fields(source=source_hash(draft.fields.path or TOP, name))


def lasting_source_hash(
    db: sqlite3.Connection, state: ItemState, came: Record, name: str | None
) -> bytes | None:
    """Return the hash of a file's import path, to store in its next version. None outside a circle.

    This assumes that the file stays in its folder. The hash stays the same when the item is moved in pkn.
    `came` is the version last published from the file.
    """
    if state.circle is None or not name:
        return None
    before = body_of(came if body_of(came).source else last_from_file(db, state.item) or came)
    if before.source is not None and before.name == name:
        return before.source
    return source_hash(state.path or TOP, name)


def _base_before_audience_change(db: sqlite3.Connection, files: BlockFiles, source: Source) -> Cid | None:
    """Find the merge base for a changed file, if a change of audience has replaced its item by a new one."""
    notices = notices_before(db, source.item)
    for one in (one for notice in notices for one in versions(db, notice.record.item_id)):
        stored = stored_text(db, files, one.record)
        if stored is not None and digest_of_content(stored.data or b"") == source.file.content:
            return one.record.id
    # No old item has the text last published from the file, so use its "This has moved" notice.
    return notices[0].record.id if notices else None
