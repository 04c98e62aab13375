"""Selecting items in the trash, by all that can have put them there."""

import sqlite3
from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.amounts import count
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.selections import RestoreSelectionRequest
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import cid_text
from pknd.items.deleting.retract import items_from_files
from pknd.items.publishing.typed_folders import checked_folder
from pknd.items.reading.filters import resolve_filters
from pknd.items.reading.trash import select_trashed
from pknd.items.references import find_item, resolve_trashed_title
from pknd.items.sources.files import is_edited_since_file
from pknd.items.versions.item_text import load_versions
from pknd.social.trust.audiences import find_circle
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord
from pknd.storage.store.sources.gone_files import marked_sources


def find_trashed(
    db: sqlite3.Connection,
    people: PeopleView,
    request: RestoreSelectionRequest,
    paths: Sequence[Path],
    now: int,
) -> list[StoredRecord]:
    """Find the items that a request selects. `paths` are its paths in their canonical form."""
    from_files = items_from_files(db, paths, with_last_import=request.last_import, with_trashed=True)
    states = (state_of(db, item) for item in from_files)
    # An attachment returns with its note.
    items = [state.item for state in states if state.is_trashed and not state.trash.is_along]
    if request.conditions:
        item_filter = resolve_filters(db, people, Filters(conditions=request.conditions), now, {})
        items += select_trashed(db, people, item_filter)
    if request.folder is not None:
        item_filter = ItemFilter(folder=checked_folder(request.folder))
        if request.circle is not None:
            item_filter = replace(item_filter, audience=find_circle(people, request.circle).id)
        select = partial(select_trashed, db, people, only_own=request.circle is None)
        # The tree no longer has this folder, so the filter finds its other spellings.
        items += select(item_filter) or select(replace(item_filter, folder_titles=()))
    # A mark or rule has taken these from their readers, and only a name or her yes to the file undoes that.
    selected = [state for item in items if not (state := state_of(db, item)).trash.is_barred]
    # The items of deleted files did not go in with those that she has trashed.
    selected = [state for state in selected if not state.waits_for_file] or selected
    named = (find_item(db, resolve_trashed_title(db, ref)) for ref in request.items)
    return [*named, *filter(None, (current_version(db, state.item) for state in selected))]


def plan_emptying(
    db: sqlite3.Connection, people: PeopleView, named: Collection[str]
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Choose the items that emptying the user's own trash erases, and word the warnings.

    An item that a mark has parted from its file looks like a duplicate of the file's present item. So it
    stays if it holds the only copy of an edit. With `named`, only those ids count.
    """
    marked_items = {source.item for source in marked_sources(db)}
    ids = []
    warnings: list[str] = []
    waiting_count = 0
    for item in select_trashed(db, people, ItemFilter(), only_own=True):
        state, ref = state_of(db, item), cid_text(item)
        heads = load_versions(db, state.heads) if item in marked_items else []
        if edited := next((head.record for head in heads if is_edited_since_file(db, head.record)), None):
            text = f"{body_of(edited).title!r} stays in the trash, since it has edits that its file lacks"
            warnings.append(Notice(text, NextStep(Step.SHOW_HISTORY, {"item": ref})))
        elif ref in named or not named:
            ids.append(ref)
            waiting_count += state.waits_for_file and item not in marked_items
    if waiting_count:
        waiting = count(waiting_count, "item")
        warnings.append(f"this includes {waiting} of missing files, which stay out if they return")
    return tuple(ids), tuple(warnings)
