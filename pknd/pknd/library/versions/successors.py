"""Next version of an item: its kind, and the versions that it replaces."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Sequence

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.state import PAGE, ItemState
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Record
from pkn_protocol.text.ancestry import Ancestry
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ItemKind
from pknd.library.versions.item_text import held_versions, read_wording
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.audience_changes import new_item_within, shown_item_of
from pknd.storage.store.records.lookup import StoredRecord, get
from pknd.storage.store.records.states import state_of


def named_versions(db: sqlite3.Connection, item: Cid, ids: Sequence[str]) -> list[StoredRecord]:
    """Find the versions of an item that have these ids, newest first.

    Raises:
        DomainError: a version is not stored, or the item's audience has changed since it was written.
    """
    found = []
    for text in set(ids):
        try:
            cid = parse_cid(text)
        except ValueError:
            raise DomainError(ErrorCode.NO_SUCH_ITEM, f"{text!r} is no version", "edit it again") from None
        held = get(db, cid)
        if held is None or not held.record.is_item or held.record.item_id != item:
            if new_item_within(db, cid, cid) == item or (
                held and shown_item_of(db, held.record.item_id) == item
            ):
                step = NextStep(Step.SHOW_ITEM, {"item": cid_text(item)})
                problem = "its readers were changed while you wrote, so nothing was saved"
                raise DomainError(ErrorCode.NO_SUCH_ITEM, problem, Notice("see who reads it now", step))
            raise DomainError(ErrorCode.NO_SUCH_ITEM, "the version that was edited has gone", "edit it again")
        found.append(held)
    return sorted(found, key=lambda one: (one.record.time, one.record.id), reverse=True)


def kind_after(state: ItemState, edited: Record) -> ItemKind:
    """Decide the kind (note, page, ...) of the version that results from editing the version `edited`.

    Editing an old version never changes whether the item is a page.
    """
    return ItemKind(state.kind if state.kind and PAGE in (state.kind, edited.kind) else edited.kind)


def replaced_with(db: sqlite3.Connection, bases: Iterable[Cid]) -> tuple[Cid, ...]:
    """List the versions that a new version replaces: the edited ones (`bases`) and their ancestors.

    The whole history is not read, because each edited version already lists the ancestors that are needed.
    """
    held = held_versions(db, list(bases))
    older = held_versions(db, {cid for one in held for cid in one.record.replaces})
    own = [one for one in (*held, *older) if one.record.item_id == held[0].record.item_id]
    own.sort(key=lambda one: (one.record.time, one.record.id), reverse=True)
    return replaced_by(own, [one.record.id for one in held])


def replaced_by(held: Sequence[StoredRecord], bases: Iterable[Cid]) -> tuple[Cid, ...]:
    """List the versions that an edit replaces: the edited versions and their ancestors."""
    ancestry = Ancestry({one.record.id: one.record.replaces for one in held})
    first = ancestry.newest(bases)
    before = ancestry.upto(first)
    older = [one.record for one in held if one.record.id in before]
    # By what each author replaced, since clocks may be wrong.
    outdated = {(record.author, cid) for record in older for cid in record.replaces}
    last = [record.id for record in older if (record.author, record.id) not in outdated]
    # The list is cut at a limit, so each author's newest version goes near the front. If it were cut off,
    # a reader who lacks the later versions would think that it is still current.
    ordered = dict.fromkeys((*first, *last, *(record.id for record in older)))
    return tuple(ordered)[:REPLACES]


def note_on_others(db: sqlite3.Connection, files: BlockFiles, written: Record) -> tuple[str, ...]:
    """Return a warning if an item's concurrent versions conflict, or cannot be merged."""
    state = state_of(db, written.item_id)
    if written.id in state.late_versions:
        return ("an admin has erased words of it meanwhile, so your edit is not shown; it becomes a draft",)
    if len(state.readable_versions) < 2:
        return ()
    step = NextStep(Step.MERGE_VERSIONS, {"item": cid_text(written.item_id)})
    text = read_wording(db, files, state.text_merge)
    shown = state.text_merge.merged if text is None else text.ids
    if len(shown) < len(state.readable_versions):
        behind = "" if written.id in shown else ", and readers see another one first"
        return (Notice(f"it has {len(state.readable_versions)} current versions now{behind}", step),)
    if text is not None and text.conflicts:
        places = "one place" if text.conflicts == 1 else f"{text.conflicts} places"
        return (
            Notice(f"it has {len(shown)} current versions now, and shows both wordings in {places}", step),
        )
    return ()


def notes_on_past(db: sqlite3.Connection, written: Record) -> tuple[str, ...]:
    """Return a warning if a note or other item has become a wiki page: older pkn hides co-authors' edits."""
    first = get(db, written.item_id)
    if (
        written.audience != PRIVATE
        and first is not None
        and first.record.kind != written.kind == ItemKind.PAGE
    ):
        return (f"it began as a {first.record.kind}, so an older pkn shows only its first author's edits",)
    return ()
