"""Tracking of the versions of an item that were imported from a file, as opposed to edited in pkn."""

import sqlite3
from operator import itemgetter
from pathlib import Path

from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.sources import source_hash
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.sources.carry_over import parse_stored_text
from pknd.items.sources.files import digest_of_content
from pknd.items.versions.item_text import load_versions
from pknd.items.versions.successors import find_replaced_ids
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.deleting.drops import dropped_versions
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import earlier_notices, get_record, stored_versions
from pknd.storage.store.sources.former_items import former_rows_below
from pknd.storage.store.sources.source_files import Source, SourceFile


def own_heads(db: sqlite3.Connection, state: ItemState, me: AuthorId) -> list[Record]:
    """List the user's current versions of an item, newest first."""
    return [head.record for head in load_versions(db, state.heads) if head.record.author == me]


def versions_replaced_by_file(
    db: sqlite3.Connection, files: BlockFiles, state: ItemState, source: Source, me: AuthorId
) -> tuple[Cid, ...]:
    """List the versions that the new version of a changed file replaces.

    Versions whose text was edited in pkn are not listed. They stay current, and are merged with the file's
    new version.
    """
    if source.record in state.late_versions:
        last_imported = last_imported_version(db, source.item)
        return find_replaced_ids(db, state.text_merge.merged if last_imported is None else [last_imported.id])
    if (file_version := get_record(db, source.record)) is None:
        last_imported = last_imported_version(db, source.item)
        return (source.record,) if last_imported is None else find_replaced_ids(db, [last_imported.id])
    if (stored_content := parse_stored_text(db, files, file_version.record)) is None:
        return find_replaced_ids(db, [source.record])
    # After a drop or an audience change, the source's version may have edits that the file lacks.
    dropped = dropped_versions(db, source.item)
    if (dropped or state.earlier_items) and digest_of_content(
        stored_content.data or b""
    ) != source.file.content:
        if (last_imported := last_imported_version(db, source.item)) is not None:
            return find_replaced_ids(db, [last_imported.id])
        return (_base_before_audience_change(db, files, source) or min(dropped or state.earlier_items),)
    # The user's own changes of metadata alone are carried over, and need no merge.
    same_text_ids = [
        head.id for head in own_heads(db, state, me) if parse_stored_text(db, files, head) == stored_content
    ]
    return find_replaced_ids(db, [source.record, *same_text_ids])


def find_former_source(db: sqlite3.Connection, path: Path, audience: str) -> Source | None:
    """Find the newest item that a file had for this very audience, before it went to other readers."""
    found = []
    for row in former_rows_below(db, path):
        item = current_item_id(db, row.item)
        state = state_of(db, item)
        version = current_version(db, item)
        if version is None or state.is_trashed or state.ended or not state.heads:
            continue
        if (version.record.audience or PUBLIC) != audience:
            continue
        if row.record and item == row.item:
            base = Cid(row.record)
        elif state.circle is None:
            base = version.record.id
        else:
            # Colleagues' edits must stay current.
            base = imported.id if (imported := last_imported_version(db, item)) else item
        found.append((state.created_at, Source(SourceFile(path, row.digest, row.content), item, base)))
    return max(found, key=itemgetter(0))[1] if found else None


def last_imported_version(db: sqlite3.Connection, item: Cid) -> Record | None:
    """Find an item's newest stored version that anyone imported from a file. Only circles record this."""
    return next(
        (
            version.record
            for version in stored_versions(db, item)
            if version.shown and body_of(version.record).source
        ),
        None,
    )


def source_hash_of(db: sqlite3.Connection, state: ItemState) -> bytes | None:
    """Return the hash of the file path that an import would match to this item.

    Return None if the item is not in a circle.
    """
    if state.circle is None:
        return None
    if (version := last_imported_version(db, state.item)) is not None:
        return body_of(version).source
    file_names = (body_of(head.record).name for head in load_versions(db, state.heads))
    return next((source_hash(state.path or TOP, name) for name in file_names if name), None)


def with_source_hash(draft: UnsignedVersion) -> UnsignedVersion:
    """Add the hash of the source file's path to a draft that goes to a circle.

    Other machines use the hash to match their copy of the file to the item. The hashed path includes the
    draft's folder, so set the folder before calling this.
    """
    name = draft.parsed.name
    if draft.source is None or not name or name_in(draft.audience) is None:
        return draft.with_fields(source=None) if draft.fields.source else draft
    if draft.fields.path is None and draft.fields.source is not None:
        return draft
    return draft.with_fields(source=source_hash(draft.fields.path or TOP, name))


def stable_source_hash(
    db: sqlite3.Connection, state: ItemState, file_version: Record, name: str | None
) -> bytes | None:
    """Return the hash of a file's import path, to be stored in the file's next version.

    Return None if the item is not in a circle. `file_version` is the version last published from the file.

    The file is assumed to stay in its folder on disk. Moving the item to another folder in pkn therefore does
    not change the hash.
    """
    if state.circle is None or not name:
        return None
    previous_body = body_of(
        file_version
        if body_of(file_version).source
        else last_imported_version(db, state.item) or file_version
    )
    if previous_body.source is not None and previous_body.name == name:
        return previous_body.source
    return source_hash(state.path or TOP, name)


def _base_before_audience_change(db: sqlite3.Connection, files: BlockFiles, source: Source) -> Cid | None:
    """Find the version on which to base the merge of a changed file, after a change of audience.

    A change of audience replaces an item by a new item. The base is therefore looked for among the versions
    of the old items.
    """
    notices = earlier_notices(db, source.item)
    for version in (
        old_version for notice in notices for old_version in stored_versions(db, notice.record.item_id)
    ):
        stored_content = parse_stored_text(db, files, version.record)
        if (
            stored_content is not None
            and digest_of_content(stored_content.data or b"") == source.file.content
        ):
            return version.record.id
    # No old item has the text last published from the file, so use its "This has moved" notice.
    return notices[0].record.id if notices else None
