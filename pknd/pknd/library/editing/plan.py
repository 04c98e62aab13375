"""Planning of an edit: finding its base versions, and merging in changes that arrived in the meantime."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.referrals import is_enclosure, is_kept_note, referral_in
from pkn_protocol.text.merge import merge_cleanly, merge_tags, merge_values
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ItemKind
from pknd.library.contents.hidden_comments import stays_hidden
from pknd.library.versions.editors import check_may_edit, check_not_ended, check_not_late, governs
from pknd.library.versions.item_text import ItemText, held_versions, read_wording, text_of
from pknd.library.versions.successors import kind_after, named_versions, replaced_with
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.audience_changes import new_item_of
from pknd.storage.store.records.drops import is_level_proven
from pknd.storage.store.records.lookup import StoredRecord


@value_class
class SharedEdit:
    """Extra data for publishing a shared draft: the versions that it builds on, and the people who typed."""

    bases: tuple[Cid, ...]
    writers: tuple[AuthorId, ...]
    draft: bytes
    is_by_others: bool
    """Whether other people could type in the draft. The author names on their changes are not verified."""


@value_class
class EditPlan:
    """Data needed to publish an edit.

    `held` is the newest version that the edit builds on. `item` and `text` are the content before the edit,
    merged if the edit builds on several concurrent versions.
    """

    state: ItemState
    held: StoredRecord
    item: Item
    text: str | None
    request: EditRequest
    replaces: tuple[Cid, ...]
    kind: ItemKind
    shared: SharedEdit | None = None


def plan_edit(
    db: sqlite3.Connection,
    files: BlockFiles,
    named: StoredRecord,
    state: ItemState,
    request: EditRequest,
    view: PeopleView,
    shared: SharedEdit | None = None,
) -> EditPlan:
    """Plan an edit of the version `named`: find the text that it starts from, and the versions it replaces.

    Raises:
        DomainError: there is no such version, restoring it changes nothing, or the user may not edit it.
    """
    _check(db, named, state, request, view)
    is_current = state.is_current(named.record.id) and not request.restore
    if seen := request.shown or (() if request.base is None else (request.base,)):
        bases = named_versions(db, state.item, seen)
        base = text_of(db, files, bases)
        # A shared draft goes on without the changes from outside, so its next version would undo them.
        if base is not None and request.shown and not request.restore and shared is None:
            request, base = _rebased(db, files, request, base, state, view.me)
        replaced = (
            list(shared.bases) if shared else [one.record.id for one in (base.versions if base else bases)]
        )
    elif is_current:
        base = read_wording(db, files, state.text_merge)
        bases = held_versions(db, state.text_merge.merged[:1] if base is None else base.ids)
        replaced = [one.record.id for one in bases]
    else:
        bases, base = [named], text_of(db, files, [named])
        # An edit of an earlier version replaces the current text. A restore discards the heads beside it too.
        is_beside = named.record.id in state.readable_versions and not request.restore
        current = state.readable_versions if request.restore else state.text_merge.merged
        replaced = [named.record.id] if is_beside or not current else list(current)
    held = bases[0] if base is None else base.versions[0]
    item = body_of(held.record)
    if base is not None:
        item = replace(item, title=base.title, tags=base.tags)
        if len(base.versions) > 1 and request.text is None and request.path is None:
            request = replace(request, text=base.own_text(db, files, view.me))
    kind = ItemKind(request.kind or kind_after(state, held.record))
    return EditPlan(
        state,
        held,
        item,
        None if base is None else base.text,
        request,
        replaced_with(db, replaced),
        kind,
        shared,
    )


def _check(
    db: sqlite3.Connection, named: StoredRecord, state: ItemState, request: EditRequest, view: PeopleView
) -> None:
    if not isinstance(named.record.body, Item):
        raise DomainError(
            ErrorCode.CONFLICT, f"a {named.record.kind} cannot be edited", "name a page or file"
        )
    if not request.restore and (new := new_item_of(db, state.item)) is not None:
        raise DomainError(
            ErrorCode.CONFLICT, "it has moved", NextStep(Step.SHOW_ITEM, {"item": cid_text(new)})
        )
    check_not_ended(state)
    check_may_edit(state, view)
    # A restore is the cure for a level that a writer has made up.
    is_cure = request.restore and governs(state, view) and not is_level_proven(db, state)
    if not is_cure and (request.restore or not (request.shown or request.base)):
        check_not_late(state, named.record)
    if request.kind not in (None, state.kind) and not governs(state, view):
        raise DomainError(ErrorCode.NOT_YOURS, "only the author of a page can change its kind")
    if request.kind not in (None, state.kind) and (is_enclosure(named.record) or is_kept_note(named.record)):
        problem = "the note of an answer stays a note, so that it keeps its credit and goes with the answer"
        raise DomainError(ErrorCode.CONFLICT, problem, "link to it from a page")
    if request.onward and (state.kind != ItemKind.QUESTION or state.owner != view.me):
        raise DomainError(ErrorCode.CONFLICT, "only the person who asks can allow passing a question on")
    if request.onward and referral_in(named.record):
        raise DomainError(ErrorCode.CONFLICT, "a question that you passed on cannot go further")
    if request == EditRequest(restore=True) and not state.is_trashed:
        now = [_said(one) for one in held_versions(db, state.readable_versions)]
        if now == [_said(named)]:
            step = NextStep(Step.SHOW_HISTORY, {"item": cid_text(state.item)})
            raise DomainError(ErrorCode.CONFLICT, "the current version says the same already", step)


def _said(held: StoredRecord) -> Item:
    """Return a version's body without bookkeeping fields, such as the owner, to compare content."""
    return replace(
        body_of(held.record), owner=None, formerly=None, placed=None, writers=(), draft=None, cleaned=None
    )


def _rebased(
    db: sqlite3.Connection,
    files: BlockFiles,
    request: EditRequest,
    then: ItemText,
    state: ItemState,
    me: AuthorId,
) -> tuple[EditRequest, ItemText]:
    """Merge an edit with the changes that arrived while the user was editing. `then` is the text they opened.

    Return the updated request and the current text. On a conflict, return `request` and `then` unchanged.
    The edit then becomes a concurrent version, and readers see both wordings.
    """
    if then.ids == state.text_merge.merged or request.path is not None:
        return request, then
    if not set(state.late_versions).isdisjoint(then.ids):
        # The edit may have copied erased words. It is late too, and becomes a draft.
        return request, then
    if (now := read_wording(db, files, state.text_merge)) is None:
        return request, then
    before = then.own_text(db, files, me)
    sides = (before, now.own_text(db, files, me), before if request.text is None else request.text)
    text = merge_cleanly(*sides)
    if text is None or not stays_hidden(text, sides[1:], now.media_type):
        return request, then
    title, _ = merge_values(then.title, [now.title, request.title or then.title])
    tags = None if request.tags is None else merge_tags(then.tags, [now.tags, request.tags])
    return replace(request, text=text, title=request.title and title, tags=tags), now
