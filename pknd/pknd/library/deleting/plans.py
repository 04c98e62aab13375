"""Plans for deleting a circle's items, with messages that tell the user what is deleted and what stays."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable
from dataclasses import replace
from enum import Enum, StrEnum, auto

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.work import RetractRequest
from pkn_protocol.pages.erasures import PLACEHOLDER_TEXT, PLACEHOLDER_TITLE
from pkn_protocol.pages.history import VersionHistory, body_of, mergeable_type
from pkn_protocol.pages.state import PAGE, ItemState
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import ABOUT_KINDS, ENDED_ERASED, Comment, Record
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.parsed_content import ItemKind
from pknd.library.deleting.losses import (
    SIGNED_STAYS,
    all_remarks,
    described,
    losses_of,
    protected_versions,
    unsigned,
    writers,
)
from pknd.library.editing.edit import edited
from pknd.library.editing.plan import plan_edit
from pknd.library.publishing.gate import UnsignedRecord
from pknd.library.publishing.preconditions import Precondition, same_remarks
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.library.publishing.revisions import draft_next
from pknd.library.sources.file_versions import source_hash_of
from pknd.library.versions.editors import check_not_ended, is_admin, is_own, may_edit
from pknd.social.circles.read_only import check_writer
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.audience_changes import new_item_of
from pknd.storage.store.records.distinct import distinct_records
from pknd.storage.store.records.drops import dropped_versions, drops_of
from pknd.storage.store.records.lookup import StoredRecord, get
from pknd.storage.store.records.remarks import name_of
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import distinct_versions
from pknd.storage.store.records.versions import level_of, records_of
from pknd.storage.store.store import Store

NOT_ERASED = (
    "these, and comments that it lacks, are not erased; wait until they arrive, or ask an admin who has them"
)


class Order(Enum):
    """The deletion that a user asks for. An `Act` is what comes of it for one item."""

    TRASH = auto()
    ARCHIVE = auto()
    """Retract the user's work, but only trash an own page that others wrote on."""
    RETRACT = auto()
    ERASE = auto()
    """Delete other people's work too, as far as the user may."""


def order_of(request: RetractRequest, *, is_remark: bool = False) -> Order:
    """Read the flags of the control API. A remark cannot be archived."""
    if request.words is not None:
        return Order.ERASE
    if request.trash:
        return Order.TRASH
    if request.archive and not is_remark:
        return Order.ARCHIVE
    return Order.ERASE if request.others else Order.RETRACT


class Act(StrEnum):
    TRASHED = "trashed"
    TAKEN_BACK = "taken-back"
    ERASED = "erased"
    CLEANED = "cleaned"


@value_class
class Erasure:
    """Plan for trashing or erasing an item, or parts of it. `dropped` lists the records to erase.

    `version` builds a new version that stays, which is only a placeholder if the whole item is erased.
    Otherwise `about` may name an existing version that stays.
    """

    state: ItemState
    act: Act
    dropped: tuple[Record, ...] = ()
    version: Callable[[Store], UnsignedVersion] | None = None
    about: Cid | None = None
    trashes: bool = False
    ended: str | None = None
    notes: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    cleaned_words: tuple[UnsignedRecord, ...] = ()
    """The recognised words that take the place of dropped ones."""
    preconditions: tuple[Precondition, ...] = ()
    """What must not change until it is stored, beside the heads of `state`."""

    @property
    def is_whole(self) -> bool:
        return self.ended is not None

    @property
    def raises_level(self) -> bool:
        """Whether it erases words from the history, so that the edits which miss it are late."""
        versions = (record.id for record in self.dropped if record.is_item)
        return self.act is Act.CLEANED and not set(self.state.late_versions).issuperset(versions)

    @property
    def lost(self) -> list[Record]:
        """The records whose content is lost: all erased ones, except versions copied into the new version."""
        taken = () if self.version is None or self.is_whole else self.state.readable_versions
        return [one for one in self.dropped if one.id not in taken]

    @property
    def versions(self) -> int:
        return sum(one.is_item for one in self.dropped)


def is_joint(db: sqlite3.Connection, view: PeopleView, state: ItemState) -> bool:
    """Tell whether an item is in one of the user's circles and has other authors. Erased versions count."""
    by_others = "+author <> ?5 AND +audience = ?6"
    query = (
        f"SELECT 1 FROM {distinct_records('?1')} AND kind IN (?2, ?3) AND {by_others}"  # noqa: S608
        f" UNION ALL SELECT 1 FROM record WHERE item = ?1 AND kind = ?4 AND {by_others}"
    )
    values = (state.item, PAGE, state.kind, DROP, view.me, state.circle)
    return state.circle in view.circles and (
        db.execute(query, values).fetchone() is not None
        or any(one.shown and body_of(one.record).writers for one in distinct_versions(db, state.item))
    )


def lacks_versions(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an item has versions that this machine neither holds nor knows to be erased."""
    held = [one.record for one in records_of(db, item) if one.record.is_item]
    named = {item, *(cid for one in held for cid in one.replaces), *state_of(db, item).missing_replaced}
    return bool(named - {one.id for one in held} - dropped_versions(db, item))


def plan_deletion(
    db: sqlite3.Connection, held: StoredRecord, state: ItemState, view: PeopleView, order: Order
) -> Erasure | None:
    """Plan how to delete `held`, an item or a remark in a circle, such as by trashing or erasing it.

    Return None if an ordinary retraction applies, as for an item that only the user wrote.
    """
    in_circle, erases_others = state.circle in view.circles, order is Order.ERASE and is_admin(state, view)
    if held.record.kind in ABOUT_KINDS:
        if order is Order.TRASH:
            raise DomainError(
                ErrorCode.CONFLICT, f"a {held.record.kind} cannot go into the trash", "delete it"
            )
        is_others = held.record.author != view.me and held.record.audience == state.circle
        return _erase_remark(db, held.record, state, view) if erases_others and is_others else None
    check_writer(view, state.circle)
    if not erases_others:
        check_not_ended(state)
    if order is Order.TRASH:
        return _trash(state, view)
    if not in_circle or (is_own(state, view.me) and not is_joint(db, view, state)):
        if not protected_versions(db, state, view):
            return None
        if not state.heads:
            raise DomainError(ErrorCode.NOT_YOURS, SIGNED_STAYS)
        plan = _trash(state, view)
        return replace(plan, warnings=(SIGNED_STAYS,))
    if erases_others:
        return erase_item(db, state, view)
    if is_own(state, view.me) and order is Order.ARCHIVE:
        return _trash(state, view)
    if is_own(state, view.me) or (order is Order.ERASE and may_edit(state, view)):
        return _trash_and_drop(db, state, view)
    return _take_back(db, state, view)


def erase_item(db: sqlite3.Connection, state: ItemState, view: PeopleView | None = None) -> Erasure:
    """Plan an admin's erasure of a whole item. With `view`, add a message naming the affected authors."""
    versions, remarks = _versions(db, state), remarks_in(db, state)
    kind = ItemKind.PAGE if state.kind == PAGE else ItemKind.NOTE
    parsed = replace(
        capture_markdown(PLACEHOLDER_TEXT, fallback_title=PLACEHOLDER_TITLE),
        kind=kind,
        title=PLACEHOLDER_TITLE,
    )
    replaces = (state.heads or tuple(one.id for one in reversed(versions)))[:REPLACES]
    # Unlike a next version, the placeholder keeps no field of the erased ones but the hash of their file.
    draft = UnsignedVersion(parsed, state.audience or PUBLIC, state.item, replaces).with_fields(
        source=source_hash_of(db, state)
    )
    notes: tuple[str, ...] = ()
    if view is not None:
        notes = (f"erases {described(db, (*versions, *remarks), view)}, for all members",)
        if lacks_versions(db, state.item):
            notes += (f"this computer lacks earlier versions; {NOT_ERASED}",)
    return Erasure(
        state,
        Act.ERASED,
        (*versions, *remarks),
        lambda _: draft,
        trashes=True,
        ended=ENDED_ERASED,
        preconditions=(same_remarks(db, state.item),),
        notes=notes,
    )


def erase_version(db: sqlite3.Connection, version: Record, state: ItemState, view: PeopleView) -> Erasure:
    """Plan an admin's erasure of one version that is not part of the current text."""
    if not is_admin(state, view) or version.audience != state.circle:
        raise DomainError(ErrorCode.NOT_YOURS, "only an admin of its team can erase one version", "ask one")
    if state.is_current(version.id):
        raise DomainError(ErrorCode.CONFLICT, "this version is the current text", "edit it first")
    note = f"erases {described(db, [version], view)}, for all members; the other versions stay"
    notes = (note, *_note_on_quotes(db, state, view))
    return with_survivor(db, Erasure(state, Act.ERASED, (version,), notes=notes), view)


def with_survivor(db: sqlite3.Connection, plan: Erasure, view: PeopleView) -> Erasure:
    """Extend a deletion plan so that the item's current text survives the deletion.

    A text merged from concurrent versions is saved as a new version, since their ancestor may get deleted.
    """
    state = plan.state
    if plan.raises_level and len(state.text_merge.merged) == 1 and _has_own_text(db, state):
        # A colleague may have merged the current version with one that has the words. That must be late.
        copy = rewritten(db, state, view, EditRequest())
        return replace(plan, version=lambda store: copy(store).with_fields(joined=True))
    if len(state.text_merge.merged) < 2:
        return replace(plan, about=next(iter(state.text_merge.merged), None))
    return replace(plan, version=rewritten(db, state, view, EditRequest()))


def _has_own_text(db: sqlite3.Connection, state: ItemState) -> bool:
    """Tell whether an item's text is on this machine, and can get a next version."""
    held = get(db, state.text_merge.merged[0])
    if held is None or state.ended or new_item_of(db, state.item):
        return False
    return mergeable_type(held.record) is not None and is_complete(db, held.rowid)


def rewritten(
    db: sqlite3.Connection, state: ItemState, view: PeopleView, request: EditRequest
) -> Callable[[Store], UnsignedVersion]:
    """Prepare an edit of the item's current text. Return a function that builds the new version's draft."""
    lead = None if state.main_head is None else get(db, state.main_head)
    if lead is None:
        raise DomainError(ErrorCode.CONFLICT, "it has no current version")

    def draft(store: Store) -> UnsignedVersion:
        plan = store.read_now(lambda db: plan_edit(db, store.files, lead, state, request, view))
        parsed = edited(store, plan.held, plan.item, plan.request, view, plan.text)
        parsed, has_new_text = (
            replace(parsed, kind=plan.kind, is_title_given=None),
            plan.request.text is not None,
        )
        made = draft_next(state, plan.held.record, parsed, plan.replaces, has_new_text=has_new_text)
        return replace(made, is_attached=state.is_attached, is_by_others=True)

    return draft


def remarks_in(db: sqlite3.Connection, state: ItemState) -> list[Record]:
    """List the remarks on an item that were shared with the item's circle, including their old versions."""
    return [one for one in all_remarks(db, state.item) if state.circle and one.audience == state.circle]


def history_of(db: sqlite3.Connection, state: ItemState) -> VersionHistory:
    return VersionHistory(_versions(db, state), drops_of(db, state.item))


def _versions(db: sqlite3.Connection, state: ItemState) -> list[Record]:
    found = (one.record for one in records_of(db, state.item))
    return sorted(
        (one for one in found if one.is_item and one.audience == state.circle), key=lambda one: one.time
    )


def _trash(state: ItemState, view: PeopleView) -> Erasure:
    if state.circle not in view.circles:
        raise DomainError(
            ErrorCode.CONFLICT, "only the pages and files of your teams have a trash", "delete it for good"
        )
    if not may_edit(state, view):
        raise DomainError(
            ErrorCode.NOT_YOURS, f"only its author or an admin can trash this {state.kind}", "ask one"
        )
    if not state.heads:
        raise DomainError(ErrorCode.CONFLICT, "it has moved, so nothing is left to trash")
    note = "goes into the trash for all members; nothing is erased, and any writer can bring it back"
    return Erasure(state, Act.TRASHED, trashes=True, notes=(note,))


def _trash_and_drop(db: sqlite3.Connection, state: ItemState, view: PeopleView) -> Erasure:
    """Plan to trash an item and erase the user's own old versions, which is all that a non-admin may do."""
    versions, merged = _versions(db, state), state.text_merge.merged
    past = history_of(db, state).upto(merged).difference(merged if len(merged) == 1 else ())
    own, spared = unsigned(
        db, state, view, [one for one in versions if one.author == view.me and one.id in past]
    )
    others = view.listed({one.author for one in versions} - {view.me})
    loss = f", and loses {losses_of(db, own).words('old version')} of yours" if own else ""
    notes = (
        f"goes into the trash for all members{loss}",
        f"the current text, the comments{f' and the versions by {others}' if others else ''} stay;"
        " only an admin can erase these",
        *(_note_on_quotes(db, state, view) if own else ()),
    )
    plan = replace(_trash(state, view), dropped=own, notes=notes, warnings=spared)
    return with_survivor(db, plan, view) if own else plan


def _take_back(db: sqlite3.Connection, state: ItemState, view: PeopleView) -> Erasure | None:
    """Plan to erase the versions that the user wrote of another person's item. Return None if there are none.

    Unlike a retraction, this lets the user edit the item again later.
    """
    versions = _versions(db, state)
    own = tuple(one for one in versions if one.author == view.me)
    if own and len(own) == len(versions) and dropped_versions(db, state.item):
        # The other versions were erased, so the user's own hold all that is left of their writers' text.
        return _trash(state, view)
    if own and state.level > level_of(db, state, [one.id for one in versions if one not in own]):
        # Without the user's versions, the edits that missed an erasure would be shown.
        return _trash(state, view)
    own, spared = unsigned(db, state, view, own)
    if spared and not own:
        raise DomainError(ErrorCode.NOT_YOURS, SIGNED_STAYS)
    notes = [f"takes back only your {losses_of(db, own).words()}, for all members; the rest stays"]
    if any(one.id in state.readable_versions for one in own):
        notes.append("its text goes back to an earlier version, with any words that you took out")
    notes += _note_on_quotes(db, state, view)
    return Erasure(state, Act.TAKEN_BACK, own, notes=tuple(notes), warnings=spared) if own else None


def _note_on_quotes(db: sqlite3.Connection, state: ItemState, view: PeopleView) -> list[str]:
    """Warn that comments stay, and may still quote text from the deleted versions."""
    found = [one for one in remarks_in(db, state) if isinstance(one.body, Comment) and one.body.quote]
    if not found:
        return []
    return [
        f"comments by {writers(found, view)} stay, and may quote what is deleted;"
        " an admin's erasure of words covers them"
    ]


def _erase_remark(db: sqlite3.Connection, remark: Record, state: ItemState, view: PeopleView) -> Erasure:
    same = tuple(one for one in remarks_in(db, state) if name_of(one) == name_of(remark))
    note = f"erases the {remark.kind} by {writers([remark], view)}, for all members"
    return Erasure(state, Act.ERASED, same, notes=(note,), preconditions=(same_remarks(db, state.item),))
