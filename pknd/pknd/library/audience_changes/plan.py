"""Plans what to copy and delete when the user changes who can read an item."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence
from enum import Enum, auto

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text, short_id
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.sources import source_hash_of_copy
from pkn_protocol.records.targets import ITSELF, NOWHERE, name_key, wanted_target
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file, shown
from pknd.formats.capture.files.unreadable import UNREADABLE
from pknd.formats.capture.parsed_content import CaptureError, ItemKind
from pknd.library.audience_changes.circle_folders import CircleFolder
from pknd.library.audience_changes.signatures import AnnexPlan, plan_annexes
from pknd.library.deleting.losses import protected_versions
from pknd.library.deleting.plans import is_joint
from pknd.library.editing.copies import body_of, loses_readers
from pknd.library.links.tables import targets_in
from pknd.library.links.titles import name_in_link, names_file
from pknd.library.publishing.attachments import MARKUP, attachments_of, is_only_attached, orphaned_attachments
from pknd.library.publishing.bookmarks import is_feed_entry
from pknd.library.publishing.preconditions import Precondition
from pknd.library.publishing.stated_circles import with_circle
from pknd.library.publishing.typed_folders import checked_folder, given_folder
from pknd.library.references import find_item
from pknd.library.sources.files import file_of
from pknd.library.versions.editors import governs, is_admin, is_own, is_own_version
from pknd.library.versions.item_text import held_versions, merged_text
from pknd.social.circles.read_only import check_writer
from pknd.social.trust.audiences import audience_of, find_audience, readers_in_words, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.audience_changes import later_items, present_id
from pknd.storage.store.records.links import linked_ids
from pknd.storage.store.records.lookup import StoredRecord, get, notices_before, versions
from pknd.storage.store.records.places import place_of
from pknd.storage.store.records.states import current_version, state_of

_EMBEDDED = ("image/", "audio/", "video/")
_TEXT_KINDS = {ItemKind.NOTE, ItemKind.PAGE}


class Ending(Enum):
    """Action to take on the original item once its new readers have a copy, such as deleting it."""

    STAYS = auto()
    NOTICE = auto()  # It becomes a link to the copy.
    RETRACTED = auto()  # It is deleted.
    ERASED = auto()  # An admin erases it, with the work of other people.


@value_class
class ReplacedItem:
    """Item that will be copied for new readers."""

    heads: list[StoredRecord]
    ending: Ending
    done: StoredRecord | None  # The copy, if an earlier attempt already made it.
    outdated: StoredRecord | None = None  # The copy of an interrupted move, if the item was edited since.

    @property
    def held(self) -> StoredRecord:
        return self.heads[0]

    @property
    def id(self) -> Cid:
        return self.held.record.item_id

    @property
    def audience(self) -> str:
        return self.held.record.audience or PUBLIC


@value_class
class AudienceChangePlan:
    """Everything that giving one item a new audience will copy and delete."""

    item: ReplacedItem
    audience: str
    kind: ItemKind
    path: str | None
    attachments: list[ReplacedItem]
    targets: dict[str, bytes]  # where each link in the new text leads
    unreadable: list[StoredRecord]  # linked items that the new readers cannot open
    retracted: list[Cid]  # items to delete, including those left by earlier audience changes
    rank: str | None = None
    erased: tuple[Cid, ...] = ()  # items that an admin erases: attachments first, and the item itself last
    annexes: AnnexPlan | None = None
    source: bytes | None = None  # names the original in a folder's copy
    base: StoredRecord | None = None  # the version of an earlier copy that this one updates
    preconditions: tuple[Precondition, ...] = ()


def changeable_item(db: sqlite3.Connection, ref: str, people: PeopleView) -> StoredRecord:
    """Find the current version of an item. Raises DomainError unless the user may change its audience."""
    if split_version(ref)[1] is not None:
        raise DomainError(ErrorCode.BAD_REQUEST, f"{ref!r} is one version", "name it without the @")
    named = find_item(db, ref)
    held = current_version(db, present_id(db, named.record.item_id)) or named
    state = state_of(db, held.record.item_id)
    check_writer(people, state.circle)
    if not governs(state, people):
        hint = "ask them, or an admin of its team" if state.circle else "ask them"
        raise DomainError(ErrorCode.NOT_YOURS, "only its first author can change who reads it", hint)
    if is_feed_entry(db, held):
        raise DomainError(ErrorCode.NOT_YOURS, "this text is from a feed", "share its address instead")
    if state.is_trashed:
        raise DomainError(ErrorCode.CONFLICT, "it is in the trash", "restore it first")
    if not held.head:
        raise DomainError(ErrorCode.CONFLICT, "it has moved, and its new copy is not on this computer")
    return held


def plan_audience_change(
    db: sqlite3.Connection,
    files: BlockFiles,
    held: StoredRecord,
    text: str,
    asked: ReadersRequest,
    people: PeopleView,
    folder: CircleFolder | None = None,
) -> AudienceChangePlan:
    """Plan what to copy and delete so that the item `held` gets the readers that `asked` names.

    `folder` is given when the item moves to another circle as part of a whole folder.
    """
    old, had, now = held.record.item_id, held.record.audience or PUBLIC, find_audience(people, asked.audience)
    check_writer(people, now)
    kind, is_wider = ItemKind(asked.kind or held.record.kind), widens(had, now, people)
    if kind != held.record.kind and not {kind, ItemKind(held.record.kind)} <= _TEXT_KINDS:
        raise DomainError(ErrorCode.CONFLICT, f"a {held.record.kind} cannot become a {kind} here", "edit it")
    state, merged = state_of(db, old), merged_text(db, files, held)
    by_admin = _is_by_admin(db, state, now, asked, people)
    if state.text_merge.awaited and state.readable_versions != state.heads:
        raise DomainError(
            ErrorCode.CONFLICT, "its newest text has not arrived", "try again when its writer is connected"
        )
    if len(state.heads) > 1 and (merged is None or merged.conflicts or len(merged.ids) < len(state.heads)):
        step = NextStep(Step.MERGE_VERSIONS, {"item": cid_text(old)})
        raise DomainError(ErrorCode.CONFLICT, "it has several current versions", step)
    if is_wider:
        _check_origin(db, held, now, people)
    ending = Ending.ERASED if by_admin else _ending(db, held, now, people)
    item = _replaced_item(db, held, now, Ending.STAYS if asked.keep else ending)
    if item.ending is not Ending.STAYS:
        _check_file(db, old, now, people, is_wider=is_wider)
        if (now, kind) != (had, held.record.kind) and protected_versions(db, state, people):
            problem = "others have signed, approved or asked to read it, so only an admin can move it"
            raise DomainError(ErrorCode.NOT_YOURS, problem, "ask one, or share a copy")
    # `text` is the item's text without the comments that are hidden from readers.
    linked = {
        href: cid for one in reversed(item.heads) for href, cid in targets_in(db, one.record, text).items()
    }
    erased = _erased(db, item)
    attachments = [] if by_admin else _attachments(db, item, set(linked.values()), now, people)
    if by_admin or folder is not None:
        others = [cid for cid in linked.values() if cid not in {old, *(one.id for one in attachments)}]
        attachments += _circle_attachments(db, state, others, now, erased)
    following = {one.item for one in folder.items} if folder is not None and not asked.keep else set()
    attachment_ids = {one.id for one in attachments}
    # The others were found by name among the user's items, perhaps for a link that a colleague wrote.
    stated = {cid for one in item.heads for cid in linked_ids(db, one.record)}
    targets: dict[str, bytes] = {}
    unreadable: dict[Cid, StoredRecord] = {}
    team = followed_team(people.circles.get(now))  # A section's people are in its team too.
    for href, cid in linked.items():
        targets[href] = ITSELF if cid == old else cid
        if cid == old or cid in attachment_ids or (cid in stated and not is_wider):
            continue
        if cid in following:
            targets[href] = short_id(cid)
        elif (target := current_version(db, cid)) is None:
            targets[href] = _by_name(href)
        elif (readers := target.record.audience or PUBLIC) != team and loses_readers(now, readers, people):
            unreadable[cid] = target
            # An own draft may follow later. Of a circle's items the new readers get not even an id.
            is_draft = is_own(other := state_of(db, cid), people.me) and other.circle is None
            targets[href] = short_id(cid) if is_draft and cid in stated else _by_name(href)
    # The names of a circle's folders are the circle's.
    path = None if is_wider and name_in(had) is not None else state.path
    path = (
        (given_folder(asked.folder) or path) if folder is None else checked_folder(folder.moved(state.path))
    )
    rank = state.position.rank if folder is not None or path == state.path else None
    retracted = [cid for one in (item, *attachments) for cid in _retracted(db, one, now, people)]
    is_deleted = item.ending in (Ending.RETRACTED, Ending.ERASED)
    annexes = plan_annexes(db, state, now, people, is_agreed=asked.signatures) if is_deleted else None
    copy = None if folder is None else folder.copies.get(old)
    return AudienceChangePlan(
        item,
        now,
        kind if copy is None else ItemKind(copy.state.kind),
        path,
        attachments,
        targets,
        list(unreadable.values()),
        retracted,
        rank,
        erased,
        annexes,
        source_hash_of_copy(old) if folder is not None and asked.keep else None,
        None if copy is None else copy.base,
    )


def _is_by_admin(
    db: sqlite3.Connection, state: ItemState, now: str, asked: ReadersRequest, people: PeopleView
) -> bool:
    """Tell whether a move to the audience `now` needs admin rights, because others wrote in the item.

    Raises DomainError if the user may not make that move, or has not confirmed it.
    """
    is_allowed = is_admin(state, people) and now in people.circles and now != state.circle
    if is_own(state, people.me):
        # Without `others` the owner of a single item gets what earlier releases did.
        if not (is_allowed and (asked.others or asked.circle) and is_joint(db, people, state)):
            return False
    elif now == state.circle and asked.kind in (None, state.kind):
        return False  # Nothing changes.
    elif not is_allowed:
        raise DomainError(
            ErrorCode.NOT_YOURS,
            "only its first author can change who reads it",
            "as an admin you can move it into another of your teams",
        )
    if not (asked.others or asked.keep):
        raise DomainError(
            ErrorCode.UNCONFIRMED,
            f"moving {state.text_merge.title!r} erases other people's work in its team",
            "answer on a terminal, or add --others; --keep makes a copy instead",
        )
    return True


def _erased(db: sqlite3.Connection, item: ReplacedItem) -> tuple[Cid, ...]:
    """List the ids to erase from the old circle when an admin moves an item to another circle.

    The attachments that no other item embeds come first, and the item itself last.
    """
    if item.ending is not Ending.ERASED:
        return ()
    orphans = orphaned_attachments(db, [one.record for one in versions(db, item.id)])
    # An interrupted move may have erased some.
    left = (one for one in orphans if not one.ended)
    return (*(one.item for one in left if is_only_attached(db, one)), item.id)


def _circle_attachments(
    db: sqlite3.Connection, note: ItemState, linked: Sequence[Cid], now: str, erased: Collection[Cid]
) -> list[ReplacedItem]:
    """Choose the attachments to copy when a note moves to the circle `now`, including other members'."""
    found = []
    for cid in dict.fromkeys(linked):
        held, place = current_version(db, cid), place_of(db, cid)
        if held is None or place is None or not held.head or place.circle != note.circle:
            continue
        payload = body_of(held).payload
        if place.is_attached or (payload is not None and payload.type.startswith(_EMBEDDED)):
            ending = Ending.ERASED if cid in erased else Ending.STAYS
            found.append(_replaced_item(db, held, now, ending, is_attachment=True))
    return found


def _by_name(href: str) -> bytes:
    return wanted_target(name_key(name)) if (name := name_in_link(href)) and not names_file(href) else NOWHERE


def _replaced_item(
    db: sqlite3.Connection, held: StoredRecord, now: str, ending: Ending, *, is_attachment: bool = False
) -> ReplacedItem:
    """Plan to copy one item for the audience `now`. `ending` says what happens to the original.

    If an earlier attempt already made that copy, the plan reuses it.
    """
    state = state_of(db, held.record.item_id)
    heads = held_versions(db, state.heads) or [held]
    for later in (state_of(db, cid) for cid in later_items(db, state.item)):
        if (later.audience or PUBLIC) != now or (
            later.is_attached and not (is_attachment or state.is_attached)
        ):
            continue
        # Up to 0.5 a move took several commits, and an edit could follow the copy.
        # Rows are numbered in the order of arrival, whatever the clocks say.
        first = get(db, later.item)
        if held.record.item is None or (first and all(one.rowid < first.rowid for one in heads)):
            return ReplacedItem(heads, ending, current_version(db, later.item))
        if ending is Ending.ERASED and not is_attachment:
            return ReplacedItem(heads, ending, None, first)
    return ReplacedItem(heads, ending, None)


def _ending(db: sqlite3.Connection, held: StoredRecord, now: str, people: PeopleView) -> Ending:
    had = held.record.audience or PUBLIC
    if name_in(had) is not None and had not in people.circles:
        return Ending.STAYS
    if not loses_readers(had, now, people):
        return Ending.NOTICE
    return Ending.STAYS if is_joint(db, people, state_of(db, held.record.item_id)) else Ending.RETRACTED


def _retracted(db: sqlite3.Connection, one: ReplacedItem, now: str, people: PeopleView) -> list[Cid]:
    found = [] if one.ending is Ending.STAYS else [one.held, *notices_before(db, one.id)]
    return [
        held.record.item_id
        for held in found[one.ending is Ending.ERASED :]
        if is_own(state_of(db, held.record.item_id), people.me)
        and _ending(db, held, now, people) is Ending.RETRACTED
        and not protected_versions(db, state_of(db, held.record.item_id), people)
    ]


def _attachments(
    db: sqlite3.Connection, note: ReplacedItem, linked: set[Cid], now: str, people: PeopleView
) -> list[ReplacedItem]:
    """Choose which attachments to copy when a note gets new readers."""
    found = []
    for one in attachments_of(db, [note.id], people):
        is_embedded = one.item.payload is not None and one.item.payload.type.startswith(_EMBEDDED)
        if (
            one.held.record.item_id not in linked
            or one.audience == now
            or (one.is_standalone and not is_embedded)
        ):
            continue
        # Private notes can show the shared one, and only that one can follow its file.
        is_needed = one.now is not None and (one.is_standalone or one.audience != PRIVATE)
        stays = note.ending is Ending.STAYS or is_needed
        if not stays or widens(one.audience, now, people):
            ending = Ending.STAYS if stays else _ending(db, one.held, now, people)
            found.append(_replaced_item(db, one.held, now, ending, is_attachment=True))
    return found


def _check_origin(db: sqlite3.Connection, held: StoredRecord, now: str, people: PeopleView) -> None:
    """Refuse to share an excerpt more widely if it may quote another person's non-public text."""
    while (source := body_of(held).derived_from) is not None:
        origin = get(db, source)
        if origin is not None and origin.record.audience in (None, now if name_in(now) else None):
            return
        if origin is None or not is_own_version(
            state_of(db, origin.record.item_id), origin.record, people.me
        ):
            raise DomainError(
                ErrorCode.CONFLICT,
                "it was copied from a text whose author chose other readers",
                "ask that author to share the original",
            )
        held = origin


def _check_file(db: sqlite3.Connection, item: Cid, now: str, people: PeopleView, *, is_wider: bool) -> None:
    """Raise DomainError if an item was imported from a file that names an audience other than `now`.

    The next import of that file would undo the change of audience.
    """
    path = file_of(db, item)
    if path is None or not path.name.lower().endswith(MARKUP):
        return
    try:
        stated = with_circle(capture_file(path), people, now).audience
    except CaptureError as error:
        if is_wider and error.code == UNREADABLE:
            advice = "the file may name fewer readers; try again when it can be read"
            raise DomainError(ErrorCode.CONFLICT, error.message, advice) from error
        return
    # The next import of the file would undo the change.
    if stated is not None and audience_of(now, stated, now) != now:
        raise DomainError(
            ErrorCode.CONFLICT,
            f"its file {shown(path)} says that it is for {readers_in_words(people, stated)}",
            "change that in the file first",
        )
