"""Lookup of items, versions and comments by what users type: an id or its prefix, a link, or a title."""

import os
import sqlite3
from base64 import b32decode
from contextlib import suppress
from itertools import islice
from pathlib import Path

from pkn_protocol.control.errors import Candidate, ErrorCode
from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.control.references import FIRST_VERSION, VERSION_MARK, split_version, without_address
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import CID_BYTES, AuthorId, BadId, Cid, cid_text, parse_cid
from pkn_protocol.records.model import ABOUT_KINDS, Record
from pkn_protocol.records.reader_sets import is_for_named_people
from pkn_protocol.records.referrals import is_enclosure, referral_in
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.storage.store.records.deleting.drops import items_of_dropped
from pknd.storage.store.records.discussion.remarks import current_remark, find_edited_comment
from pknd.storage.store.records.items.audience_changes import (
    current_item_id,
    redirect_notice_of,
    replacement_in_range,
    replacement_or_trashed,
)
from pknd.storage.store.records.items.hidden_trash import is_hidden_trash
from pknd.storage.store.records.items.item_names import items_with_stem, items_with_title, nearest_names
from pknd.storage.store.records.items.late_versions import is_concealed
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.items.version_list import numbered_versions
from pknd.storage.store.records.lookup import (
    AnyRecord,
    StoredRecord,
    current_record,
    get_record,
    ids_in_range,
)
from pknd.storage.store.records.private_items import visible_rows
from pknd.storage.store.settings import OWNER
from pknd.storage.store.social.people import opinions
from pknd.storage.store.social.reader_sets import reader_sets
from pknd.storage.store.social.teams import known_circle
from pknd.storage.store.sources.source_files import source_at

_CID_PREFIX = "bafyrei"
_MIN_PREFIX_CHARS = 4
"""Minimum length of an id prefix that the user types.

For an ambiguous prefix, the error lists the matches.
"""
_CID_CHARS = 59
_MAX_VERSION_DIGITS = 6
_BASE32_ALPHABET = frozenset("abcdefghijklmnopqrstuvwxyz234567")
MAX_CANDIDATES = 10
_MAX_NEAREST = 3
_SHOWN_CANDIDATE_ID_CHARS = 10
SHORT_ID_CHARS = 8
"""Number of characters of an id that tables show, not counting the common prefix `bafyrei`.

Tables show more characters if two ids would otherwise look the same.
"""


def find_item(db: sqlite3.Connection, ref: str) -> StoredRecord:
    """Find the item that the user means by a typed id, link or title. Raises DomainError if none fits."""
    # An item's id means its newest version. A later version's id means that version; `ID@3`, version 3.
    stored = find_record(db, ref)
    if stored.record.kind not in ABOUT_KINDS:
        return stored
    item = cid_text(stored.record.item_id).removeprefix(_CID_PREFIX)[:SHORT_ID_CHARS]
    raise DomainError(
        ErrorCode.CONFLICT,
        f"{ref!r} is a {stored.record.kind}, not a page or file",
        NextStep(Step.SHOW_ITEM, {"item": item}),
    )


def find_visible_item(db: sqlite3.Connection, ref: str, private_items: PrivateItems) -> StoredRecord:
    """Find an item as `find_item` does, as if the other private items did not exist.

    The trash counts as private.
    """
    if private_items is PrivateItems.ALL:
        return find_item(db, ref)
    if stored := _find_visible(db, ref, private_items):
        return stored
    name, version = split_version(ref)
    if version is not None and (stored := _find_visible(db, name, private_items)):
        return _find_numbered_version(db, stored, _parse_version_number(version, ref, name))
    # A more exact reason, such as a move or a deletion, could tell of a private item.
    nearest = tuple(describe_title_match(db, match) for match in _find_nearest(db, name, private_items))
    raise DomainError(
        ErrorCode.NO_SUCH_ITEM, f"no item matches {ref!r}", "give its id or its exact title", nearest
    )


def _find_visible(db: sqlite3.Connection, ref: str, private_items: PrivateItems) -> StoredRecord | None:
    stored = None
    # A private item might share a shorter prefix, and make it ambiguous.
    if len(split_version(ref)[0].removeprefix("pkn:").removeprefix(_CID_PREFIX)) >= SHORT_ID_CHARS:
        with suppress(DomainError):
            stored = _find_by_id(db, without_address(ref), follow=True)
    is_visible = stored and stored.record.is_item and visible_rows(db, [stored.rowid], private_items)
    # The history of a restored item still names its former readers, but is the user's alone.
    is_history = stored and state_of(db, stored.record.item_id).is_hidden_from_readers
    if stored and is_visible and not (is_history or is_in_trash(db, stored)):
        return stored
    return _find_by_title(db, ref, private_items=private_items)


def is_in_trash(db: sqlite3.Connection, version: StoredRecord) -> bool:
    """Tell whether a version's item is in the trash, or has moved to an item that is."""
    return state_of(db, current_item_id(db, version.record.item_id)).is_trashed


def find_record(db: sqlite3.Connection, ref: str, *, follow: bool = True) -> StoredRecord:
    """Find a version or comment by a typed id, link or title. Raises DomainError if none fits."""
    try:
        # An item gets a new id when its audience changes. With `follow`, the old id finds the new item.
        return _find_by_id(db, without_address(ref), follow=follow)
    except DomainError as error:
        if error.code not in (ErrorCode.NO_SUCH_ITEM, ErrorCode.BAD_REFERENCE):
            raise
        if (version_by_title := _find_by_title(db, ref)) is not None:
            return version_by_title
        if (path := Path(ref)).is_absolute():
            return _find_by_path(db, path)
        title, version = split_version(ref)
        if version is None or (version_by_title := _find_by_title(db, title)) is None:
            # Only a hint: a script that edits by title must not bring back a trashed page.
            if trashed := items_with_title(db, " ".join(title.split()), trashed=True):
                next_step = NextStep(Step.RESTORE_ITEM, {"item": title})
                candidates = tuple(describe_title_match(db, page) for page in trashed[:MAX_CANDIDATES])
                raise DomainError(
                    ErrorCode.NO_SUCH_ITEM, f"{title!r} is in the trash", next_step, candidates
                ) from None
            nearest = items_with_stem(db, title, MAX_CANDIDATES) or _find_nearest(db, title, PrivateItems.ALL)
            error.candidates = tuple(describe_title_match(db, match) for match in nearest)
            raise
        return _find_numbered_version(db, version_by_title, _parse_version_number(version, ref, title))


def _find_by_path(db: sqlite3.Connection, path: Path) -> StoredRecord:
    source = source_at(db, path) or source_at(db, Path(os.path.realpath(path)))
    if source is None or (version := current_version(db, current_item_id(db, source.item))) is None:
        raise DomainError(ErrorCode.NO_SUCH_ITEM, f"no item was made from {str(path)!r}") from None
    if is_in_trash(db, version):
        # As with a title, a script that edits by path must not bring it back.
        next_step = NextStep(Step.RESTORE_ITEM, {"item": cid_text(version.record.item_id)})
        raise DomainError(ErrorCode.NO_SUCH_ITEM, "that file's item is in the trash", next_step) from None
    return version


def _find_nearest(db: sqlite3.Connection, title: str, private_items: PrivateItems) -> list[StoredRecord]:
    names = nearest_names(db, title) if may_be_title(title) else ()
    matches = (match for name in names for match in items_with_title(db, name, private_items=private_items))
    return list(islice(matches, _MAX_NEAREST))


def resolve_trashed_title(db: sqlite3.Connection, ref: str) -> str:
    """Return a reference to the trashed item whose title or id is `ref`. Return any other `ref` unchanged."""
    version = _find_by_title(db, ref, trashed=True)
    return resolve_trashed_id(db, ref if version is None else cid_text(version.record.item_id))


def resolve_trashed_id(db: sqlite3.Connection, ref: str) -> str:
    """Return a reference that stays with a trashed item, although its id leads on to the copy of a move.

    A moved page can be revived and then put into the trash. Return any other `ref` unchanged.
    """
    try:
        record = _find_by_id(db, without_address(ref), follow=False).record
    except DomainError:
        return ref
    state = state_of(db, record.item_id)
    is_restorable = record.is_item and state.is_trashed and not state.ended
    return exact_ref(record) if is_restorable and replacement_or_trashed(db, state.item) else ref


def exact_ref(version: Record) -> str:
    """Return an id that names exactly this version, for use in commands and links.

    The id of an item's first version is also the id of the item, and by itself stands for the newest version.
    So a first version's id gets a suffix.
    """
    return cid_text(version.id) + (FIRST_VERSION if version.item is None else "")


def parse_item_id(text: str) -> Cid:
    """Parse an item's whole id, which need not be stored here. Raises DomainError."""
    try:
        return parse_cid(text)
    except BadId:
        raise DomainError(ErrorCode.BAD_REFERENCE, f"{text[:80]!r} is not an item's id") from None


def is_old_id(db: sqlite3.Connection, ref: str) -> bool:
    """Tell whether `ref` is an item's former id. An item gets a new id when its audience changes."""
    item = find_record(db, ref).record.item_id
    try:
        return find_record(db, ref, follow=False).record.item_id != item
    except DomainError:
        return True


def check_exact_title(db: sqlite3.Connection, ref: str) -> None:
    """Guard against deleting the wrong item. Raise DomainError if the typed title is inexact or ambiguous."""
    if not (matches := items_with_title(db, " ".join(ref.split()))):
        return
    record = find_record(db, ref).record
    if not ref.startswith(_CID_PREFIX) and getattr(record.body, "title", None) != ref:
        items = dict.fromkeys((record.item_id, *(match.record.item_id for match in matches[:MAX_CANDIDATES])))
        raise DomainError(
            ErrorCode.AMBIGUOUS,
            f"{ref!r} is both a title and the beginning of an id"
            if len(items) > 1
            else f"{ref!r} is not the exact title",
            "type the reference, since there is no undo",
            tuple(_describe_id_match(db, cid) for cid in items),
        )


def may_be_title(ref: str) -> bool:
    """Rule out an id, so that an item whose title is the id of a missing item is not found in its place."""
    return not without_address(ref).strip().lower().startswith((_CID_PREFIX, "pkn:"))


def _find_by_title(
    db: sqlite3.Connection, ref: str, *, trashed: bool = False, private_items: PrivateItems = PrivateItems.ALL
) -> StoredRecord | None:
    if not may_be_title(ref):
        return None
    matches = items_with_title(db, " ".join(ref.split()), trashed=trashed, private_items=private_items)
    # An enclosure, the copy of a note that was sent as an answer, has that note's title. So has a referral.
    originals = [match for match in matches if not (is_enclosure(match.record) or referral_in(match.record))]
    matches = originals or matches
    if len(matches) > 1:
        raise DomainError(
            ErrorCode.AMBIGUOUS,
            f"{len(matches)} pages or files have the title {ref!r}",
            "type the reference of one",
            tuple(describe_title_match(db, match) for match in matches[:MAX_CANDIDATES]),
        )
    return current_version(db, matches[0].record.item_id) if matches else None


def _name_addressees(db: sqlite3.Connection, audience: str) -> str:
    """Name the people whom an item is for, or count them if one has no petname."""
    me = AuthorId(OWNER.get(db) or b"")
    names = {person: opinion.petname for person, opinion in opinions(db).items() if opinion.petname}
    names[me] = "you"
    if person := only_member(audience):
        return f"for {names.get(person, 'one person')}"
    reader_set = reader_sets(db, me).get(audience)
    if reader_set is None or not reader_set.readers <= names.keys():
        return "for several people"
    return "for " + " and ".join(sorted(names[reader] for reader in reader_set.readers))


def describe_title_match(
    db: sqlite3.Connection, version: AnyRecord, claimed_name: str | None = None
) -> Candidate:
    """Describe an item by its folder, author and audience, to tell it from others with the same title.

    `claimed_name` names an author whose profile is not stored.
    """
    record = version.record
    audience = record.audience or "public"
    profile = current_record(db, record.author, "profile")
    name = claimed_name if profile is None else getattr(profile.record.body, "name", "")
    circle = known_circle(db, audience) if name_in(audience) else None
    readers = circle.name if circle else name_in(audience) or audience
    distinguishing_details = (
        (state_of(db, record.item_id).path or "").strip("/"),
        f"by {name}" if name else "",
        _name_addressees(db, audience) if is_for_named_people(audience) else readers,
    )
    label = f"{getattr(record.body, 'title', '')} ({', '.join(filter(None, distinguishing_details))})"
    return Candidate(cid_text(record.item_id).removeprefix(_CID_PREFIX)[:_SHOWN_CANDIDATE_ID_CHARS], label)


def _find_by_id(db: sqlite3.Connection, ref: str, *, follow: bool) -> StoredRecord:
    stored = _find_any_by_id(db, ref, follow=follow)
    if not is_hidden_trash(db, stored.record.item_id):
        return stored
    if name_in(stored.record.audience or "") is None:
        raise DomainError(ErrorCode.RETRACTED, f"{ref!r} was deleted by its author, or is no longer shared")
    raise DomainError(ErrorCode.NO_SUCH_ITEM, "it was deleted before you joined its team", "ask an admin")


def _find_any_by_id(db: sqlite3.Connection, ref: str, *, follow: bool) -> StoredRecord:
    id_prefix, version = split_version(ref)
    number = None if version is None else _parse_version_number(version, ref, id_prefix)
    low, high = id_range(id_prefix)
    ids = ids_in_range(db, low, high, limit=MAX_CANDIDATES + 1)
    if number is None and follow and (replacement := _find_replacement(db, ids, low, high)) is not None:
        return replacement
    retracted_rows = db.execute(
        "SELECT item FROM retracted WHERE item >= ? AND item <= ? LIMIT 2", (low, high)
    ).fetchall()
    if not ids and (current_head := _find_by_item_id(db, low, high)) is not None:
        return current_head if number is None else _find_numbered_version(db, current_head, number)
    if not ids and retracted_rows and (new_id := replacement_in_range(db, low, high)) is not None:
        step = NextStep(Step.SHOW_ITEM, {"item": cid_text(new_id)})
        raise DomainError(ErrorCode.RETRACTED, f"{ref!r} was deleted, and a new copy took its place", step)
    if not ids and retracted_rows:
        raise DomainError(ErrorCode.RETRACTED, f"{ref!r} was deleted by its author, or is no longer shared")
    if not ids and (comment := find_edited_comment(db, low, high)) is not None:
        return comment
    if not ids:
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM,
            f"nothing matches {ref!r}",
            "it has not arrived yet, or it is not shared with you"
            if len(id_prefix) == _CID_CHARS
            else _suggest_search(ref),
        )
    if len(ids) > 1:
        count_text = f"more than {MAX_CANDIDATES}" if len(ids) > MAX_CANDIDATES else len(ids)
        raise DomainError(
            ErrorCode.AMBIGUOUS,
            f"{ref!r} is the beginning of {count_text} ids",
            "type more of it",
            tuple(_describe_id_match(db, cid) for cid in ids[:MAX_CANDIDATES]),
        )
    stored = get_record(db, ids[0])
    if stored is None:
        raise DomainError(ErrorCode.NO_SUCH_ITEM, f"{ref!r} was removed just now")
    if stored.record.kind in ABOUT_KINDS:
        return current_remark(db, stored)
    return (
        _require_visible(db, _resolve_item_id(db, stored))
        if number is None
        else _find_numbered_version(db, stored, number)
    )


def find_version(db: sqlite3.Connection, any_version: StoredRecord, ref: str) -> StoredRecord:
    """Find a version of the same item as `any_version`, by number or id, or raise DomainError."""
    number = ref.strip().removeprefix(VERSION_MARK)
    if number.isdecimal():
        return _find_numbered_version(
            db, any_version, _parse_version_number(number, ref, cid_text(any_version.record.item_id))
        )
    version = find_item(db, ref)
    if version.record.item_id != any_version.record.item_id:
        raise DomainError(
            ErrorCode.CONFLICT,
            f"{ref} is a version of something else",
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(any_version.record.item_id)}),
        )
    return version


class NoPreviousVersionError(DomainError):
    """The earlier versions were dropped, or are from before the user could read the item."""


def find_previous_version(db: sqlite3.Connection, version: StoredRecord) -> StoredRecord:
    """Return the predecessor that a version replaces."""
    parents = (get_record(db, cid) for cid in version.record.replaces)
    previous = next((parent for parent in parents if parent is not None), None)
    if previous is None:
        raise NoPreviousVersionError(
            ErrorCode.CONFLICT,
            "this computer has no version before it to compare it with",
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(version.record.item_id)}),
        )
    return _require_visible(db, previous)


def _require_visible(db: sqlite3.Connection, version: StoredRecord) -> StoredRecord:
    if is_concealed(db, version):
        next_step = NextStep(Step.SHOW_ITEM, {"item": cid_text(version.record.item_id)})
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM,
            "this version missed an erasure, so only its writer and admins see it",
            next_step,
        )
    return version


def _parse_version_number(version: str, ref: str, item_ref: str) -> int:
    if version.isascii() and version.isdigit() and len(version) <= _MAX_VERSION_DIGITS and int(version):
        return int(version)
    raise DomainError(
        ErrorCode.BAD_REFERENCE,
        f"{ref!r} names no version: versions have numbers from 1",
        NextStep(Step.SHOW_HISTORY, {"item": item_ref}),
    )


def _find_numbered_version(db: sqlite3.Connection, any_version: StoredRecord, number: int) -> StoredRecord:
    if number == 1:
        return _find_first_version(db, any_version)
    item = any_version.record.item_id
    number_version_pairs = numbered_versions(db, item, before=number + 1, limit=1)
    newest = number_version_pairs[0][0] if number_version_pairs else 1
    if newest == number:
        return _require_visible(db, number_version_pairs[0][1])
    raise DomainError(
        ErrorCode.NO_SUCH_ITEM,
        f"there is no version {number} of it: the newest is {newest}",
        NextStep(Step.SHOW_HISTORY, {"item": cid_text(item)}),
    )


def _find_replacement(db: sqlite3.Connection, ids: list[Cid], low: bytes, high: bytes) -> StoredRecord | None:
    if len(ids) > 1:
        return None
    new_id = replacement_or_trashed(db, ids[0]) if ids else replacement_in_range(db, low, high)
    return None if new_id is None else current_version(db, new_id)


def _find_by_item_id(db: sqlite3.Connection, low: bytes, high: bytes) -> StoredRecord | None:
    """Return the current version of the item whose id lies between `low` and `high`.

    Return None if no item, or more than one item, has an id in that range.
    """
    # This works even if the item's first version is gone.
    items = db.execute(
        "SELECT DISTINCT item FROM record WHERE item >= ? AND item <= ? LIMIT 2", (low, high)
    ).fetchall() or [(item,) for item in items_of_dropped(db, low, high)]
    return current_version(db, Cid(items[0][0])) if len(items) == 1 else None


def _find_first_version(db: sqlite3.Connection, any_version: StoredRecord) -> StoredRecord:
    first = get_record(db, any_version.record.item_id)
    if first is None:
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM,
            "its first version is not on this computer; its author may have dropped it, "
            "or it is from before you could read the item",
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(any_version.record.id)}),
        )
    return _require_visible(db, first)


def _resolve_item_id(db: sqlite3.Connection, version: StoredRecord) -> StoredRecord:
    """If `version` is an item's first version, return the item's current version instead.

    The first version's id is also the item's id, so a user who types that id means the item as it is now.
    """
    if not version.record.is_item or version.record.item is not None:
        return version
    state = state_of(db, version.record.id)
    notice = None if state.heads else redirect_notice_of(db, state.item)
    return get_record(db, state.main_head or (version.record if notice is None else notice).id) or version


def _describe_id_match(db: sqlite3.Connection, cid: Cid) -> Candidate:
    stored = get_record(db, cid)
    if stored is None or is_hidden_trash(db, stored.record.item_id):
        return Candidate(cid_text(cid), "")
    title = getattr(stored.record.body, "title", stored.record.kind)
    return Candidate(cid_text(cid), str(title))


def id_range(ref: str) -> tuple[bytes, bytes]:
    """Return the lowest and the highest id that begin with the prefix `ref`.

    Raises DomainError if the prefix is invalid.
    """
    text = ref.strip().removeprefix("pkn:").lower()
    if not all(char in _BASE32_ALPHABET for char in text):
        raise DomainError(
            ErrorCode.BAD_REFERENCE,
            f"nothing here has the whole title {ref!r}",
            _suggest_search(ref),
        )
    if not text.startswith(_CID_PREFIX):
        text = _CID_PREFIX + text
    if len(text) < len(_CID_PREFIX) + _MIN_PREFIX_CHARS and len(text) != _CID_CHARS:
        raise DomainError(
            ErrorCode.BAD_REFERENCE,
            f"{ref!r} is not a reference, or it is too short",
            Notice(f"type {_MIN_PREFIX_CHARS} or more characters of a reference", _suggest_search(ref)),
        )
    if len(text) > _CID_CHARS:
        raise DomainError(ErrorCode.BAD_REFERENCE, f"{ref!r} is too long for a reference")
    return _decode_cid(text.ljust(_CID_CHARS, "a")), _decode_cid(text.ljust(_CID_CHARS, "7"))


def _suggest_search(ref: str) -> NextStep:
    return NextStep(Step.SEARCH, {"words": ref})


def _decode_cid(text: str) -> bytes:
    data = text[1:].upper()
    return b32decode(data + "=" * (-len(data) % 8))[:CID_BYTES]


def find_with_state(db: sqlite3.Connection, ref: str) -> tuple[StoredRecord, ItemState]:
    version = find_item(db, ref)
    return version, state_of(db, version.record.item_id)
