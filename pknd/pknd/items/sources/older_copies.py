"""Warnings about the earlier items of a published file, whose readers do not get its changes."""

import sqlite3
from collections.abc import Iterator
from pathlib import Path

from pkn_protocol.control.items import NOT_AT_ALL
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import cid_text
from pknd.formats.capture.files.reading import format_path
from pknd.items.versions.editors import editing_mode
from pknd.social.trust.audiences import audience_label, describe_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.sources.former_items import former_items_below


def list_shared_copies(
    db: sqlite3.Connection, view: PeopleView, version: StoredRecord, path: Path
) -> list[StoredRecord]:
    """List the other items that were published from the file at `path`, and still have readers.

    Those of the user's former teams are left out, since she can neither update nor retract them.
    """
    items = {current_item_id(db, item) for item, _ in former_items_below(db, path)}
    return [
        copy
        for item in sorted(items - {version.record.item_id})
        if (copy := current_version(db, item)) is not None
        if copy.record.audience != PRIVATE and not (state := state_of(db, item)).is_trashed
        if editing_mode(db, state, view) != NOT_AT_ALL
    ]


def warn_of_older_copies(
    db: sqlite3.Connection, files: BlockFiles, view: PeopleView, version: StoredRecord, path: Path
) -> Iterator[str]:
    """Name the readers who keep another content of the file at `path` than the new `version` has."""
    if version.record.audience == PRIVATE:
        return  # The advice would share what the user has just kept to herself.
    for copy in list_shared_copies(db, view, version, path):
        if _differs(db, files, copy, version):
            audience = copy.record.audience or PUBLIC
            readers = describe_audience(view, audience)
            facts = {"item": cid_text(copy.record.item_id), "file": format_path(path)}
            step = NextStep(Step.UPDATE_COPY, facts | {"audience": audience_label(view, audience)})
            yield Notice(f"the copy for {readers} still has an older content", step)


def _differs(db: sqlite3.Connection, files: BlockFiles, copy: StoredRecord, published: StoredRecord) -> bool:
    """Compare texts by their words. Each copy of another file has its own key, so its id tells nothing."""
    old, new = body_of(copy.record).payload, body_of(published.record).payload
    if old is None or new is None or old.size != new.size:
        return old != new
    if new.type.startswith("text/") and new.size <= MAX_SHOWN_TEXT_BYTES:
        old_text, new_text = (
            read_text(db, files, stored.record, max_bytes=new.size) for stored in (copy, published)
        )
        return old_text != new_text
    return published.record.item is not None
