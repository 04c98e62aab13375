"""Plans what to copy and delete when the user changes who can read an item."""

from __future__ import annotations

import sqlite3
from enum import Enum, auto

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import Cid, cid_text, short_id
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import ITSELF, NOWHERE, name_key, wanted_target
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.captured import CaptureError, ItemKind
from pknd.formats.capture.files.reading import capture_file, shown
from pknd.library.audience_changes.drafts import body_of, loses_readers
from pknd.library.editing.erasing_plans import is_joint
from pknd.library.links.tables import targets_in
from pknd.library.links.titles import name_in_link, names_file
from pknd.library.publishing.attachments import MARKUP, attachments_of
from pknd.library.publishing.bookmarks import is_feed_entry
from pknd.library.publishing.stated_circles import with_circle
from pknd.library.publishing.typed_folders import given_folder
from pknd.library.references import find_item
from pknd.library.sources.files import file_of
from pknd.library.versions.editors import is_own
from pknd.library.versions.item_text import held_versions, merged_text
from pknd.social.trust.audiences import audience_of, find_audience, readers_in_words, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.audience_changes import later_items, present_id
from pknd.storage.store.records.links import linked_ids
from pknd.storage.store.records.lookup import Held, get, notices_before
from pknd.storage.store.records.states import current_version, owner_of, state_of

_EMBEDDED = ("image/", "audio/", "video/")
_TEXT_KINDS = {ItemKind.NOTE, ItemKind.PAGE}


class Ending(Enum):
    """What happens to an old item after it is copied for new readers."""

    STAYS = auto()
    NOTICE = auto()  # It becomes a link to the copy.
    RETRACTED = auto()  # It is deleted.


@value_class
class ReplacedItem:
    """Item that will be copied for new readers."""

    heads: list[Held]
    ending: Ending
    done: Held | None  # The copy, if an earlier attempt already made it.

    @property
    def held(self) -> Held:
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
    unreadable: list[Held]  # linked items that the new readers cannot open
    retracted: list[Cid]  # items to delete, including those left by earlier audience changes


def own_item(db: sqlite3.Connection, ref: str, people: PeopleView) -> Held:
    """Find the current version of an item. Raises DomainError unless the user may change its audience."""
    if split_version(ref)[1] is not None:
        raise DomainError(ErrorCode.BAD_REQUEST, f"{ref!r} is one version", "name the item without the @")
    named = find_item(db, ref)
    held = current_version(db, present_id(db, named.record.item_id)) or named
    state = state_of(db, held.record.item_id)
    if not is_own(state, people.me):
        raise DomainError(ErrorCode.NOT_YOURS, "only its first author can change who reads it", "ask them")
    if is_feed_entry(db, held):
        raise DomainError(ErrorCode.NOT_YOURS, "this text is from a feed", "share its address instead")
    if state.is_trashed:
        raise DomainError(ErrorCode.CONFLICT, "it is in the trash", "restore it first")
    if not held.head:
        raise DomainError(ErrorCode.CONFLICT, "it has moved, and the new item is not on this machine")
    return held


def plan_audience_change(
    db: sqlite3.Connection,
    files: BlockFiles,
    held: Held,
    text: str,
    asked: ReadersRequest,
    people: PeopleView,
) -> AudienceChangePlan:
    """Work out what must be copied and deleted to give an item new readers."""
    old, had, now = held.record.item_id, held.record.audience or PUBLIC, find_audience(people, asked.audience)
    kind, is_wider = ItemKind(asked.kind or held.record.kind), widens(had, now, people)
    if kind != held.record.kind and not {kind, ItemKind(held.record.kind)} <= _TEXT_KINDS:
        raise DomainError(ErrorCode.CONFLICT, f"a {held.record.kind} cannot become a {kind} here", "edit it")
    state, merged = state_of(db, old), merged_text(db, files, held)
    if state.wording.awaited and state.readable != state.heads:
        raise DomainError(
            ErrorCode.CONFLICT, "its newest text has not arrived", "try again when its writer is connected"
        )
    if len(state.heads) > 1 and (merged is None or merged.conflicts or len(merged.ids) < len(state.heads)):
        step = NextStep(Step.MERGE_VERSIONS, {"item": cid_text(old)})
        raise DomainError(ErrorCode.CONFLICT, "it has several current versions", step)
    if is_wider:
        _check_origin(db, held, now, people)
    item = _replaced_item(db, held, now, people, stays=asked.keep)
    if item.ending is not Ending.STAYS:
        _check_file(db, old, now, people)
    # `text` is the item's text without the comments that are hidden from readers.
    linked = {
        href: cid for one in reversed(item.heads) for href, cid in targets_in(db, one.record, text).items()
    }
    attachments = _attachments(db, item, set(linked.values()), now, people)
    along = {one.id for one in attachments}
    # The others were found by name among the user's items, perhaps for a link that a colleague wrote.
    stated = {cid for one in item.heads for cid in linked_ids(db, one.record)}
    targets: dict[str, bytes] = {}
    unreadable: dict[Cid, Held] = {}
    for href, cid in linked.items():
        targets[href] = ITSELF if cid == old else cid
        if cid == old or cid in along or (cid in stated and not is_wider):
            continue
        if (target := current_version(db, cid)) is None:
            targets[href] = _by_name(href)
        elif loses_readers(now, target.record.audience or PUBLIC, people):
            unreadable[cid] = target
            # An own draft may follow later. Of a circle's items the new readers get not even an id.
            is_own = owner_of(db, cid) == people.me and name_in(target.record.audience or "") is None
            targets[href] = short_id(cid) if is_own and cid in stated else _by_name(href)
    # The names of a circle's folders are the circle's.
    path = None if is_wider and name_in(had) is not None else state_of(db, old).path
    retracted = [cid for one in (item, *attachments) for cid in _retracted(db, one, now, people)]
    path = given_folder(asked.folder) or path
    return AudienceChangePlan(
        item, now, kind, path, attachments, targets, list(unreadable.values()), retracted
    )


def _by_name(href: str) -> bytes:
    return wanted_target(name_key(name)) if (name := name_in_link(href)) and not names_file(href) else NOWHERE


def _replaced_item(
    db: sqlite3.Connection, held: Held, now: str, people: PeopleView, *, stays: bool
) -> ReplacedItem:
    later = (current_version(db, cid) for cid in later_items(db, held.record.item_id))
    done = next((one for one in later if one and _is_copy(one, held, now)), None)
    return ReplacedItem(
        held_versions(db, state_of(db, held.record.item_id).heads) or [held],
        Ending.STAYS if stays else _ending(db, held, now, people),
        done,
    )


def _is_copy(later: Held, held: Held, now: str) -> bool:
    """Tell whether an existing copy of an item can be reused for the new readers."""
    # The copy must have the audience `now`, and the original must be unedited.
    return (later.record.audience or PUBLIC) == now and held.record.item is None


def _ending(db: sqlite3.Connection, held: Held, now: str, people: PeopleView) -> Ending:
    had = held.record.audience or PUBLIC
    if name_in(had) is not None and had not in people.circles:
        return Ending.STAYS
    if not loses_readers(had, now, people):
        return Ending.NOTICE
    return Ending.STAYS if is_joint(db, people, state_of(db, held.record.item_id)) else Ending.RETRACTED


def _retracted(db: sqlite3.Connection, one: ReplacedItem, now: str, people: PeopleView) -> list[Cid]:
    found = [] if one.ending is Ending.STAYS else [one.held, *notices_before(db, one.id)]
    return [held.record.item_id for held in found if _ending(db, held, now, people) is Ending.RETRACTED]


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
            found.append(_replaced_item(db, one.held, now, people, stays=stays))
    return found


def _check_origin(db: sqlite3.Connection, held: Held, now: str, people: PeopleView) -> None:
    """Refuse to share an excerpt more widely if it may quote another person's non-public text."""
    while (source := body_of(held).derived_from) is not None:
        origin = get(db, source)
        if origin is not None and origin.record.audience in (None, now if name_in(now) else None):
            return
        if origin is None or origin.record.author != people.me:
            raise DomainError(
                ErrorCode.CONFLICT,
                "it was copied from a text whose author chose other readers",
                "ask that author to share the original",
            )
        held = origin


def _check_file(db: sqlite3.Connection, item: Cid, now: str, people: PeopleView) -> None:
    """Refuse to give an item new readers if its source file names different readers."""
    path = file_of(db, item)
    if path is None or not path.name.lower().endswith(MARKUP):
        return
    try:
        stated = with_circle(capture_file(path), people, now).audience
    except CaptureError:
        return  # An import cannot read it either.
    # The next import of the file would undo the change.
    if stated is not None and audience_of(now, stated, now) != now:
        raise DomainError(
            ErrorCode.CONFLICT,
            f"its file {shown(path)} says that it is for {readers_in_words(people, stated)}",
            "change that in the file first",
        )
