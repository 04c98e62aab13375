"""Plans for deleting a circle's items, with messages that tell the user what is deleted and what stays."""

import sqlite3
from collections.abc import Callable
from dataclasses import replace
from enum import StrEnum

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.work import DeletionMode
from pkn_protocol.pages.erasures import PLACEHOLDER_TEXT, PLACEHOLDER_TITLE
from pkn_protocol.pages.history import VersionHistory, body_of, mergeable_type
from pkn_protocol.pages.state import PAGE, ItemState
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import ABOUT_KINDS, ENDED_ERASED, Comment, Record
from pkn_protocol.records.referrals import is_enclosure, referral_in
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.items.deleting.losses import (
    SIGNED_VERSIONS_WARNING,
    all_remarks,
    count_losses,
    deletable_versions,
    describe_losses,
    format_authors,
    protected_versions,
)
from pknd.items.editing.edit import apply_edit
from pknd.items.editing.plan import plan_edit
from pknd.items.publishing.bookmarks import is_feed_entry
from pknd.items.publishing.preconditions import Precondition, same_remarks
from pknd.items.publishing.revisions import draft_next_version
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.sources.file_versions import source_hash_of
from pknd.items.versions.editors import check_not_ended, is_admin, is_own, may_edit
from pknd.social.circles.members.read_only import check_writer
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.deleting.drops import dropped_versions, drops_of
from pknd.storage.store.records.discussion.remarks import first_version_id
from pknd.storage.store.records.items.audience_changes import replacement_of
from pknd.storage.store.records.items.distinct_versions import distinct_records_sql
from pknd.storage.store.records.items.states import state_of, state_records_of
from pknd.storage.store.records.items.version_list import distinct_versions
from pknd.storage.store.records.items.versions import level_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.settings import OWNER
from pknd.storage.store.store import Store

NOT_ERASED_WARNING = (
    "these, and comments that it lacks, are not erased; wait until they arrive, or ask an admin who has them"
)


class DeletionOutcome(StrEnum):
    """Effect that a deletion has on one item."""

    TRASHED = "trashed"
    TAKEN_BACK = "taken-back"
    """Only versions that the user wrote are removed."""
    ERASED = "erased"
    CLEANED = "cleaned"
    """Certain words are removed from the item and its history."""


@value_class
class Erasure:
    """Plan for trashing or erasing an item, or parts of it."""

    state: ItemState
    outcome: DeletionOutcome
    dropped: tuple[Record, ...] = ()
    """The records to erase."""
    draft_survivor: Callable[[Store], UnsignedVersion] | None = None
    """A function that drafts the new version which remains after the erasure.

    If the whole item is erased, that version is only a placeholder.
    """
    survivor_id: Cid | None = None
    """The existing version that remains after the erasure, if any. It is ignored with `draft_survivor`."""
    moves_to_trash: bool = False
    ended: str | None = None
    """Why the whole item ends ("erased" or "moved"), or None if the item goes on existing."""
    notes: tuple[str, ...] = ()
    """Sentences that tell the user what the plan does."""
    warnings: tuple[str, ...] = ()
    redacted_words: tuple[UnsignedRecord, ...] = ()
    """New records for a file's OCR text or transcript, with the erased words taken out.

    They replace the records of that text in `dropped`.
    """
    preconditions: tuple[Precondition, ...] = ()
    """Further checks for the commit, besides the check that the heads of `state` are unchanged."""

    @property
    def erases_whole_item(self) -> bool:
        return self.ended is not None

    @property
    def raises_level(self) -> bool:
        """Whether the plan erases words from the item's versions, and so raises its erasure level.

        The level is a number that tells which erasure of words a version follows. An edit that was written
        without knowing of the erasure has a lower level. It is called late, and is left out of the text.
        """
        versions = (record.id for record in self.dropped if record.is_item)
        cleans_shared_item = self.outcome is DeletionOutcome.CLEANED and self.state.circle is not None
        return cleans_shared_item and not set(self.state.late_versions).issuperset(versions)

    @property
    def lost_records(self) -> list[Record]:
        """The erased records whose content is lost. Versions copied into the new version do not count."""
        copied_ids = (
            () if self.draft_survivor is None or self.erases_whole_item else self.state.readable_versions
        )
        return [record for record in self.dropped if record.id not in copied_ids]

    @property
    def version_count(self) -> int:
        return sum(record.is_item for record in self.dropped)


def has_other_authors(db: sqlite3.Connection, view: PeopleView, state: ItemState) -> bool:
    """Tell whether an item is in one of the user's circles and has authors besides the user.

    The authors of erased versions count too.
    """
    other_author_condition = "+author <> ?5 AND +audience = ?6"
    query = (
        f"SELECT 1 FROM {distinct_records_sql('?1')} AND kind IN (?2, ?3) AND {other_author_condition}"  # noqa: S608
        f" UNION ALL SELECT 1 FROM record WHERE item = ?1 AND kind = ?4 AND {other_author_condition}"
    )
    values = (state.item, PAGE, state.kind, DROP, view.me, state.circle)
    return state.circle in view.circles and (
        db.execute(query, values).fetchone() is not None
        or any(
            version.shown and body_of(version.record).writers for version in distinct_versions(db, state.item)
        )
    )


def has_own_trash(db: sqlite3.Connection, stored: StoredRecord) -> bool:
    """Tell whether the user's own trash takes the item of a version.

    It takes no copies that pkn has made: feed entries, passed-on questions and the notes sent with answers.
    """
    record = stored.record
    state = state_of(db, record.item_id)
    is_own_item = (
        record.is_item and bool(state.heads) and (state.circle, state.owner) == (None, OWNER.get(db))
    )
    return is_own_item and not (is_feed_entry(db, stored) or is_enclosure(record) or referral_in(record))


def has_missing_versions(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an item has versions that this machine neither holds nor knows to be erased."""
    stored_versions = [stored.record for stored in state_records_of(db, item) if stored.record.is_item]
    referenced_ids = {
        item,
        *(cid for version in stored_versions for cid in version.replaces),
        *state_of(db, item).missing_replaced,
    }
    return bool(referenced_ids - {version.id for version in stored_versions} - dropped_versions(db, item))


def plan_deletion(
    db: sqlite3.Connection, target: StoredRecord, state: ItemState, view: PeopleView, mode: DeletionMode
) -> Erasure | None:
    """Plan how to delete `target`, an item or a remark in a circle, such as by trashing or erasing it.

    Return None if an ordinary retraction applies, as for an item that only the user wrote.
    """
    in_circle = state.circle in view.circles
    erases_others_work = mode is DeletionMode.ERASE and is_admin(state, view)
    if target.record.kind in ABOUT_KINDS:
        if mode is DeletionMode.TRASH:
            raise DomainError(
                ErrorCode.CONFLICT, f"a {target.record.kind} cannot go into the trash", "delete it"
            )
        is_foreign_remark = target.record.author != view.me and target.record.audience == state.circle
        return (
            _plan_remark_erasure(db, target.record, state, view)
            if erases_others_work and is_foreign_remark
            else None
        )
    check_writer(view, state.circle)
    if not erases_others_work:
        check_not_ended(state)
    if mode is DeletionMode.TRASH and not has_own_trash(db, target):
        return _plan_trash(state, view)
    if not in_circle or (is_own(state, view.me) and not has_other_authors(db, view, state)):
        if not protected_versions(db, state, view):
            return None
        if not state.heads:
            raise DomainError(ErrorCode.NOT_YOURS, SIGNED_VERSIONS_WARNING)
        plan = _plan_trash(state, view)
        return replace(plan, warnings=(SIGNED_VERSIONS_WARNING,))
    if erases_others_work:
        return plan_item_erasure(db, state, view)
    if is_own(state, view.me) and mode is DeletionMode.RETRACT:
        return _plan_trash(state, view)
    if is_own(state, view.me) or (mode is DeletionMode.ERASE and may_edit(state, view)):
        return _plan_trash_and_drop(db, state, view)
    return _plan_withdrawal(db, state, view)


def plan_item_erasure(db: sqlite3.Connection, state: ItemState, view: PeopleView | None = None) -> Erasure:
    """Plan an admin's erasure of a whole item. With `view`, add a message naming the affected authors."""
    versions = _circle_versions(db, state)
    remarks = circle_remarks(db, state)
    kind = Kind.PAGE if state.kind == PAGE else Kind.NOTE
    parsed = replace(
        capture_markdown(PLACEHOLDER_TEXT, fallback_title=PLACEHOLDER_TITLE),
        kind=kind,
        title=PLACEHOLDER_TITLE,
    )
    replaced_ids = (state.heads or tuple(version.id for version in reversed(versions)))[:REPLACES]
    # Unlike a next version, the placeholder keeps no field of the erased ones but the hash of their file.
    draft = UnsignedVersion(parsed, state.audience or PUBLIC, state.item, replaced_ids).with_fields(
        source=source_hash_of(db, state)
    )
    notes: tuple[str, ...] = ()
    if view is not None:
        notes = (f"erases {describe_losses(db, (*versions, *remarks), view)}, for all members",)
        if has_missing_versions(db, state.item):
            notes += (f"this computer lacks earlier versions; {NOT_ERASED_WARNING}",)
    return Erasure(
        state,
        DeletionOutcome.ERASED,
        (*versions, *remarks),
        lambda _: draft,
        moves_to_trash=True,
        ended=ENDED_ERASED,
        preconditions=(same_remarks(db, state.item),),
        notes=notes,
    )


def plan_version_erasure(
    db: sqlite3.Connection, version: Record, state: ItemState, view: PeopleView
) -> Erasure:
    """Plan an admin's erasure of one version that is not part of the current text."""
    if not is_admin(state, view) or version.audience != state.circle:
        raise DomainError(ErrorCode.NOT_YOURS, "only an admin of its team can erase one version", "ask one")
    if state.is_current(version.id):
        raise DomainError(ErrorCode.CONFLICT, "this version is the current text", "edit it first")
    note = f"erases {describe_losses(db, [version], view)}, for all members; the other versions stay"
    notes = (note, *_warn_of_quotes(db, state, view))
    return with_survivor(db, Erasure(state, DeletionOutcome.ERASED, (version,), notes=notes), view)


def with_survivor(db: sqlite3.Connection, plan: Erasure, view: PeopleView) -> Erasure:
    """Extend a deletion plan so that the item's current text survives the deletion.

    If the text is merged from concurrent versions, it is saved as a new version. The merge needs their common
    ancestor, which the plan may delete.
    """
    state = plan.state
    if plan.raises_level and len(state.text_merge.merged) == 1 and _has_editable_text(db, state):
        # A colleague may have merged the current version with one that has the words. That merge must count
        # as late.
        make_copy = prepare_rewrite(db, state, view, EditRequest())
        return replace(plan, draft_survivor=lambda store: make_copy(store).with_fields(joined=True))
    if len(state.text_merge.merged) < 2:
        return replace(plan, survivor_id=next(iter(state.text_merge.merged), None))
    return replace(plan, draft_survivor=prepare_rewrite(db, state, view, EditRequest()))


def _has_editable_text(db: sqlite3.Connection, state: ItemState) -> bool:
    """Tell whether an item's text is on this machine, and can get a next version."""
    head = get_record(db, state.text_merge.merged[0])
    if head is None or state.ended or replacement_of(db, state.item):
        return False
    return mergeable_type(head.record) is not None and is_complete(db, head.rowid)


def prepare_rewrite(
    db: sqlite3.Connection, state: ItemState, view: PeopleView, request: EditRequest
) -> Callable[[Store], UnsignedVersion]:
    """Prepare an edit of the item's current text. Return a function that builds the new version's draft."""
    main_version = None if state.main_head is None else get_record(db, state.main_head)
    if main_version is None:
        raise DomainError(ErrorCode.CONFLICT, "it has no current version")

    def draft(store: Store) -> UnsignedVersion:
        plan = store.read_blocking(lambda db: plan_edit(db, store.files, main_version, state, request, view))
        parsed = apply_edit(store, plan.base_version, plan.item, plan.request, view, plan.text)
        parsed = replace(parsed, kind=plan.kind, is_title_given=None)
        has_new_text = plan.request.text is not None
        new_draft = draft_next_version(
            state, plan.base_version.record, parsed, plan.replaces, has_new_text=has_new_text
        )
        return replace(new_draft, is_attached=state.is_attached, is_by_others=True)

    return draft


def circle_remarks(db: sqlite3.Connection, state: ItemState) -> list[Record]:
    """List the remarks on an item that were shared with the item's circle, including their old versions."""
    return [
        remark for remark in all_remarks(db, state.item) if state.circle and remark.audience == state.circle
    ]


def history_of(db: sqlite3.Connection, state: ItemState) -> VersionHistory:
    return VersionHistory(_circle_versions(db, state), drops_of(db, state.item))


def _circle_versions(db: sqlite3.Connection, state: ItemState) -> list[Record]:
    state_records = (stored.record for stored in state_records_of(db, state.item))
    return sorted(
        (record for record in state_records if record.is_item and record.audience == state.circle),
        key=lambda version: version.time,
    )


def _plan_trash(state: ItemState, view: PeopleView) -> Erasure:
    if state.circle not in view.circles:
        raise DomainError(
            ErrorCode.CONFLICT,
            "only what you or your teams wrote has a trash",
            "delete it for good",
        )
    if not may_edit(state, view):
        raise DomainError(
            ErrorCode.NOT_YOURS, f"only its author or an admin can trash this {state.kind}", "ask one"
        )
    if not state.heads:
        raise DomainError(ErrorCode.CONFLICT, "it has moved, so nothing is left to trash")
    note = "it goes into the trash for all members; nothing is erased, and any writer can bring it back"
    return Erasure(state, DeletionOutcome.TRASHED, moves_to_trash=True, notes=(note,))


def _plan_trash_and_drop(db: sqlite3.Connection, state: ItemState, view: PeopleView) -> Erasure:
    """Plan to trash an item and erase the user's own old versions, which is all that a non-admin may do."""
    versions = _circle_versions(db, state)
    merged = state.text_merge.merged
    old_ids = history_of(db, state).upto(merged).difference(merged if len(merged) == 1 else ())
    own_versions, warnings = deletable_versions(
        db,
        state,
        view,
        [version for version in versions if version.author == view.me and version.id in old_ids],
    )
    other_authors = view.join_names({version.author for version in versions} - {view.me})
    lost_versions_phrase = (
        f", and loses {count_losses(db, own_versions).words('old version')} of yours" if own_versions else ""
    )
    notes = (
        f"it goes into the trash for all members{lost_versions_phrase}",
        "the current text, the "
        f"comments{f' and the versions by {other_authors}' if other_authors else ''} stay;"
        " only an admin can erase these",
        *(_warn_of_quotes(db, state, view) if own_versions else ()),
    )
    plan = replace(_plan_trash(state, view), dropped=own_versions, notes=notes, warnings=warnings)
    return with_survivor(db, plan, view) if own_versions else plan


def _plan_withdrawal(db: sqlite3.Connection, state: ItemState, view: PeopleView) -> Erasure | None:
    """Plan to erase the user's versions of another person's item. Return None if the user wrote none.

    Unlike a retraction, this lets the user edit the item again later.
    """
    versions = _circle_versions(db, state)
    own_versions = tuple(version for version in versions if version.author == view.me)
    if own_versions and len(own_versions) == len(versions) and dropped_versions(db, state.item):
        # The other versions were erased, so the user's own hold all that is left of their writers' text.
        return _plan_trash(state, view)
    if own_versions and state.level > level_of(
        db, state, [version.id for version in versions if version not in own_versions]
    ):
        # Without the user's versions, the edits that missed an erasure would be shown.
        return _plan_trash(state, view)
    own_versions, warnings = deletable_versions(db, state, view, own_versions)
    if warnings and not own_versions:
        raise DomainError(ErrorCode.NOT_YOURS, SIGNED_VERSIONS_WARNING)
    notes = [
        f"takes back only your {count_losses(db, own_versions).words()} for good, for all members;"
        " the rest stays"
    ]
    if any(version.id in state.readable_versions for version in own_versions):
        notes.append("its text goes back to an earlier version, with any words that you took out")
    notes += _warn_of_quotes(db, state, view)
    return (
        Erasure(state, DeletionOutcome.TAKEN_BACK, own_versions, notes=tuple(notes), warnings=warnings)
        if own_versions
        else None
    )


def _warn_of_quotes(db: sqlite3.Connection, state: ItemState, view: PeopleView) -> list[str]:
    """Warn that comments stay, and may still quote text from the deleted versions."""
    quoting_comments = [
        remark
        for remark in circle_remarks(db, state)
        if isinstance(remark.body, Comment) and remark.body.quote
    ]
    if not quoting_comments:
        return []
    return [
        f"comments by {format_authors(quoting_comments, view)} stay, and may quote what is deleted;"
        " an admin's erasure of words covers them"
    ]


def _plan_remark_erasure(
    db: sqlite3.Connection, remark: Record, state: ItemState, view: PeopleView
) -> Erasure:
    remark_versions = tuple(
        candidate
        for candidate in circle_remarks(db, state)
        if first_version_id(candidate) == first_version_id(remark)
    )
    note = f"erases the {remark.kind} by {format_authors([remark], view)}, for all members"
    return Erasure(
        state,
        DeletionOutcome.ERASED,
        remark_versions,
        notes=(note,),
        preconditions=(same_remarks(db, state.item),),
    )
