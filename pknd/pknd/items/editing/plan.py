"""Planning of an edit: finding its base versions, and merging in changes that arrived in the meantime."""

import sqlite3
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.referrals import is_enclosure, is_kept_note, referral_in
from pkn_protocol.text.merge import merge_cleanly, merge_tags, merge_values
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.items.contents.hidden_comments import stays_hidden
from pknd.items.versions.editors import check_may_edit, check_not_ended, check_not_late, controls_item
from pknd.items.versions.item_text import ItemText, load_versions, merge_version_texts, read_merged_text
from pknd.items.versions.successors import (
    check_written_for_present_team,
    find_replaced_ids,
    find_versions_by_id,
    kind_after_edit,
)
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.deleting.drops import is_level_proven
from pknd.storage.store.records.items.audience_changes import replacement_of
from pknd.storage.store.records.lookup import StoredRecord


@value_class
class SharedEdit:
    """Extra data for publishing a shared draft, a text that several people can edit at once."""

    bases: tuple[Cid, ...]
    """The versions that the draft builds on."""
    writers: tuple[AuthorId, ...]
    """The people other than the user whose edits are being published."""
    draft_field: bytes
    """The value of the new version's `draft` field: the draft's id and its vector clock."""
    is_by_others: bool
    """Whether other people were able to type in the draft.

    `writers` cannot tell that, because the author names on a draft's changes are not verified.
    """


@value_class
class EditPlan:
    """Data needed to publish an edit."""

    state: ItemState
    base_version: StoredRecord
    """The newest version that the edit builds on."""
    item: Item
    """The item's fields before the edit. The titles and tags of concurrent versions are merged."""
    text: str | None
    """The item's text before the edit. The texts of concurrent versions are merged."""
    request: EditRequest
    replaces: tuple[Cid, ...]
    kind: Kind
    shared_edit: SharedEdit | None = None


def plan_edit(
    db: sqlite3.Connection,
    files: BlockFiles,
    target: StoredRecord,
    state: ItemState,
    request: EditRequest,
    view: PeopleView,
    shared_edit: SharedEdit | None = None,
) -> EditPlan:
    """Plan an edit of the version `target`: find the edit's starting text and the versions it replaces.

    Unless the request names its base or restores `target`, an earlier version stands for the current text.

    Raises:
        DomainError: the version does not exist, a restore would change nothing, or the user may not edit the
            item.
    """
    _check_edit(db, target, state, request, view)
    is_unmerged = target.record.id in state.text_merge.unmerged
    if base_refs := request.shown or (() if request.base is None else (request.base,)):
        bases = find_versions_by_id(db, state.item, base_refs)
        base = merge_version_texts(db, files, bases)
        # A shared draft continues without the changes from outside, so its next version would undo them.
        if base is not None and request.shown and not request.restore and shared_edit is None:
            request, base = _rebase_edit(db, files, request, base, state, view.me)
        replaced = (
            list(shared_edit.bases)
            if shared_edit
            else [version.record.id for version in (base.versions if base else bases)]
        )
    elif state.text_merge.merged and not (request.restore or is_unmerged):
        base = read_merged_text(db, files, state.text_merge)
        bases = load_versions(db, state.text_merge.merged[:1] if base is None else base.ids)
        replaced = [version.record.id for version in bases]
    else:
        check_written_for_present_team(db, target)
        bases = [target]
        base = merge_version_texts(db, files, [target])
        # Only a restore replaces later versions. It also discards the unmerged heads.
        replaced = list(state.readable_versions if request.restore else ()) or [target.record.id]
    base_version = bases[0] if base is None else base.versions[0]
    item = body_of(base_version.record)
    if base is not None:
        item = replace(item, title=base.title, tags=base.tags)
        if len(base.versions) > 1 and request.text is None and request.path is None:
            request = replace(request, text=base.with_hidden_comments(db, files, view.me))
    kind = Kind(request.kind or kind_after_edit(state, base_version.record))
    return EditPlan(
        state,
        base_version,
        item,
        None if base is None else base.text,
        request,
        find_replaced_ids(db, replaced),
        kind,
        shared_edit,
    )


def _check_edit(
    db: sqlite3.Connection, target: StoredRecord, state: ItemState, request: EditRequest, view: PeopleView
) -> None:
    if not isinstance(target.record.body, Item):
        raise DomainError(
            ErrorCode.CONFLICT, f"a {target.record.kind} cannot be edited", "name a page or file"
        )
    if not request.restore and (successor := replacement_of(db, state.item)) is not None:
        raise DomainError(
            ErrorCode.CONFLICT, "it has moved", NextStep(Step.SHOW_ITEM, {"item": cid_text(successor)})
        )
    check_not_ended(state)
    check_may_edit(state, view)
    # A restore repairs an erasure level that a writer has made up.
    repairs_erasure_level = request.restore and controls_item(state, view) and not is_level_proven(db, state)
    if not repairs_erasure_level and (request.restore or not (request.shown or request.base)):
        check_not_late(state, target.record)
    if request.kind not in (None, state.kind) and not controls_item(state, view):
        raise DomainError(ErrorCode.NOT_YOURS, "only the author of a page can change its kind")
    if request.kind not in (None, state.kind) and (
        is_enclosure(target.record) or is_kept_note(target.record)
    ):
        problem = "the note of an answer stays a note, so that it keeps its credit and goes with the answer"
        raise DomainError(ErrorCode.CONFLICT, problem, "link to it from a page")
    if request.onward and (state.kind != Kind.QUESTION or state.owner != view.me):
        raise DomainError(ErrorCode.CONFLICT, "only the person who asks can allow passing a question on")
    if request.onward and referral_in(target.record):
        raise DomainError(ErrorCode.CONFLICT, "a question that you passed on cannot go further")
    if request == EditRequest(restore=True) and not state.is_trashed:
        current_bodies = [_comparable_body(head) for head in load_versions(db, state.readable_versions)]
        if current_bodies == [_comparable_body(target)]:
            next_step = NextStep(Step.SHOW_HISTORY, {"item": cid_text(state.item)})
            raise DomainError(ErrorCode.CONFLICT, "the current version says the same already", next_step)


def _comparable_body(version: StoredRecord) -> Item:
    """Return a version's body without bookkeeping fields, such as the owner, to compare content."""
    return replace(
        body_of(version.record), owner=None, formerly=None, placed=None, writers=(), draft=None, cleaned=None
    )


def _rebase_edit(
    db: sqlite3.Connection,
    files: BlockFiles,
    request: EditRequest,
    opened: ItemText,
    state: ItemState,
    me: AuthorId,
) -> tuple[EditRequest, ItemText]:
    """Merge an edit with the changes that arrived while the user was editing.

    `opened` is the text that the user opened in the editor. Return the updated request and the item's current
    text.

    On a conflict, return `request` and `opened` unchanged. The edit then becomes a concurrent version, and
    readers see both wordings.
    """
    if opened.ids == state.text_merge.merged or request.path is not None:
        return request, opened
    if not set(state.late_versions).isdisjoint(opened.ids):
        # The edit may have copied erased words. It is late too, and becomes a draft.
        return request, opened
    if (current_item_text := read_merged_text(db, files, state.text_merge)) is None:
        return request, opened
    opened_text = opened.with_hidden_comments(db, files, me)
    merge_inputs = (
        opened_text,
        current_item_text.with_hidden_comments(db, files, me),
        opened_text if request.text is None else request.text,
    )
    text = merge_cleanly(*merge_inputs)
    if text is None or not stays_hidden(text, merge_inputs[1:], current_item_text.syntax):
        return request, opened
    title, _ = merge_values(opened.title, [current_item_text.title, request.title or opened.title])
    tags = None if request.tags is None else merge_tags(opened.tags, [current_item_text.tags, request.tags])
    return replace(request, text=text, title=request.title and title, tags=tags), current_item_text
