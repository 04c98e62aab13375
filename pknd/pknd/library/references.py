"""Lookup of items, versions and comments by what users type: an id or its prefix, a link, or a title."""

from __future__ import annotations

import sqlite3
from base64 import b32decode

from pkn_protocol.control.errors import Candidate, ErrorCode
from pkn_protocol.control.references import FIRST_VERSION, VERSION_MARK, split_version, without_address
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import CID_BYTES, Cid, cid_text
from pkn_protocol.records.model import ABOUT_KINDS, Record
from pkn_protocol.records.referrals import is_enclosure
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.storage.store.records.audience_changes import new_item_within, notice_of, shown_item_of
from pknd.storage.store.records.drops import items_of_dropped
from pknd.storage.store.records.item_names import titled
from pknd.storage.store.records.late_versions import is_concealed
from pknd.storage.store.records.lookup import StoredRecord, current, get, with_prefix
from pknd.storage.store.records.remarks import current_remark, edited_comment
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.version_list import numbered_versions

_BEGINNING = "bafyrei"
_MIN_PREFIX_CHARS = 4
"""Shortest id prefix that is accepted. If it is ambiguous, the error lists the matches."""
_CID_CHARS = 59
_NUMBER_CHARS = 6
_ALPHABET = frozenset("abcdefghijklmnopqrstuvwxyz234567")
_MAX_CANDIDATES = 10
_LISTED_CHARS = 10
SHOWN_CHARS = 8
"""Number of id characters that tables show after the common prefix `bafyrei`, unless two ids would match."""


def find_item(db: sqlite3.Connection, typed: str) -> StoredRecord:
    """Find the item that the user means by a typed id, link or title. Raises DomainError if none fits."""
    # An item's id means its newest version. A later version's id means that version; `ID@3`, version 3.
    held = find_record(db, typed)
    if held.record.kind not in ABOUT_KINDS:
        return held
    item = cid_text(held.record.item_id).removeprefix(_BEGINNING)[:SHOWN_CHARS]
    raise DomainError(
        ErrorCode.CONFLICT,
        f"{typed!r} is a {held.record.kind}, not a page or file",
        NextStep(Step.SHOW_ITEM, {"item": item}),
    )


def find_record(db: sqlite3.Connection, typed: str, *, follow: bool = True) -> StoredRecord:
    """Find a version or comment by a typed id, link or title. Raises DomainError if none fits."""
    try:
        # An item gets a new id when its audience changes. With `follow`, the old id finds the new item.
        return _by_id(db, without_address(typed), follow=follow)
    except DomainError as error:
        if error.code not in (ErrorCode.NO_SUCH_ITEM, ErrorCode.BAD_REFERENCE):
            raise
        if (held := _with_title(db, typed)) is not None:
            return held
        title, version = split_version(typed)
        if version is None or (held := _with_title(db, title)) is None:
            # Only a hint: a script that edits by title must not bring back a trashed page.
            if trashed := titled(db, " ".join(title.split()), trashed=True):
                step = NextStep(Step.RESTORE_ITEM, {"item": title})
                candidates = tuple(_namesake(db, page) for page in trashed[:_MAX_CANDIDATES])
                raise DomainError(error.code, f"{title!r} is in the trash", step, candidates) from None
            raise
        return _numbered(db, held, _number_of(version, typed, title))


def ref_in_trash(db: sqlite3.Connection, typed: str) -> str:
    """Turn the title of an item in the trash into its id. Anything else stays as it was typed."""
    held = _with_title(db, typed, trashed=True)
    return typed if held is None else cid_text(held.record.item_id)


def exact_ref(version: Record) -> str:
    """Return an id that names exactly this version, for use in commands and links.

    A first version gets a suffix, since its id is also the item's id, which means the newest version.
    """
    return cid_text(version.id) + (FIRST_VERSION if version.item is None else "")


def is_old_id(db: sqlite3.Connection, typed: str) -> bool:
    """Tell whether `typed` is an item's former id. An item gets a new id when its audience changes."""
    item = find_record(db, typed).record.item_id
    try:
        return find_record(db, typed, follow=False).record.item_id != item
    except DomainError:
        return True


def check_certain(db: sqlite3.Connection, typed: str) -> None:
    """Guard against deleting the wrong item. Raise DomainError if the typed title is inexact or ambiguous."""
    if not (found := titled(db, " ".join(typed.split()))):
        return
    meant = find_record(db, typed).record
    if not typed.startswith(_BEGINNING) and getattr(meant.body, "title", None) != typed:
        items = dict.fromkeys((meant.item_id, *(one.record.item_id for one in found[:_MAX_CANDIDATES])))
        raise DomainError(
            ErrorCode.AMBIGUOUS,
            f"{typed!r} is both a title and the beginning of an id"
            if len(items) > 1
            else f"{typed!r} is not the exact title",
            "type the reference, since there is no undo",
            tuple(_candidate(db, cid) for cid in items),
        )


def _with_title(db: sqlite3.Connection, typed: str, *, trashed: bool = False) -> StoredRecord | None:
    # Nobody can take the place of a missing item by a title that is its id.
    is_id = without_address(typed).strip().lower().startswith((_BEGINNING, "pkn:"))
    found = [] if is_id else titled(db, " ".join(typed.split()), trashed=trashed)
    # The copy that went with an answer has its note's title.
    found = [held for held in found if not is_enclosure(held.record)] or found
    if len(found) > 1:
        raise DomainError(
            ErrorCode.AMBIGUOUS,
            f"{len(found)} pages or files have the title {typed!r}",
            "type the reference of one",
            tuple(_namesake(db, one) for one in found[:_MAX_CANDIDATES]),
        )
    return current_version(db, found[0].record.item_id) if found else None


def _namesake(db: sqlite3.Connection, held: StoredRecord) -> Candidate:
    record = held.record
    audience = record.audience or "public"
    profile = current(db, record.author, "profile")
    facts = (
        (state_of(db, record.item_id).path or "").strip("/"),
        "" if profile is None else f"by {getattr(profile.record.body, 'name', '')}",
        name_in(audience) or (audience if audience.isalpha() else "for one person"),
    )
    label = f"{getattr(record.body, 'title', '')} ({', '.join(filter(None, facts))})"
    return Candidate(cid_text(record.item_id).removeprefix(_BEGINNING)[:_LISTED_CHARS], label)


def _by_id(db: sqlite3.Connection, typed: str, *, follow: bool) -> StoredRecord:
    reference, version = split_version(typed)
    number = None if version is None else _number_of(version, typed, reference)
    low, high = id_range(reference)
    found = with_prefix(db, low, high, most=_MAX_CANDIDATES + 1)
    if number is None and follow and (replacement := _new_item(db, found, low, high)) is not None:
        return replacement
    retracted = db.execute(
        "SELECT item FROM retracted WHERE item >= ? AND item <= ? LIMIT 2", (low, high)
    ).fetchall()
    if not found and (later := _without_first(db, low, high)) is not None:
        return later if number is None else _numbered(db, later, number)
    if not found and retracted and (new := new_item_within(db, low, high)) is not None:
        step = NextStep(Step.SHOW_ITEM, {"item": cid_text(new)})
        raise DomainError(ErrorCode.RETRACTED, f"{typed!r} was deleted, and a new copy took its place", step)
    if not found and retracted:
        raise DomainError(ErrorCode.RETRACTED, f"{typed!r} was deleted by its author")
    if not found and (comment := edited_comment(db, low, high)) is not None:
        return comment
    if not found:
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM,
            f"nothing matches {typed!r}",
            "it has not arrived yet, or it is not shared with you"
            if len(reference) == _CID_CHARS
            else _by_title(typed),
        )
    if len(found) > 1:
        several = f"more than {_MAX_CANDIDATES}" if len(found) > _MAX_CANDIDATES else len(found)
        raise DomainError(
            ErrorCode.AMBIGUOUS,
            f"{typed!r} is the beginning of {several} ids",
            "type more of it",
            tuple(_candidate(db, cid) for cid in found[:_MAX_CANDIDATES]),
        )
    held = get(db, found[0])
    if held is None:
        raise DomainError(ErrorCode.NO_SUCH_ITEM, f"{typed!r} was removed just now")
    if held.record.kind in ABOUT_KINDS:
        return current_remark(db, held)
    return _unconcealed(db, _newest(db, held)) if number is None else _numbered(db, held, number)


def find_version(db: sqlite3.Connection, held: StoredRecord, typed: str) -> StoredRecord:
    """Find a version of the same item as `held`, by its number or id. Raises DomainError if there is none."""
    number = typed.strip().removeprefix(VERSION_MARK)
    if number.isdecimal():
        return _numbered(db, held, _number_of(number, typed, cid_text(held.record.item_id)))
    found = find_item(db, typed)
    if found.record.item_id != held.record.item_id:
        raise DomainError(
            ErrorCode.CONFLICT,
            f"{typed} is a version of something else",
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(held.record.item_id)}),
        )
    return found


def version_before(db: sqlite3.Connection, held: StoredRecord) -> StoredRecord:
    """Return the version that `held` replaces. Raises DomainError if this machine has none."""
    found = (get(db, cid) for cid in held.record.replaces)
    before = next((one for one in found if one is not None), None)
    if before is None:
        raise DomainError(
            ErrorCode.CONFLICT,
            "there is no version before it to compare it with",
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(held.record.item_id)}),
        )
    return _unconcealed(db, before)


def _unconcealed(db: sqlite3.Connection, held: StoredRecord) -> StoredRecord:
    if is_concealed(db, held):
        step = NextStep(Step.SHOW_ITEM, {"item": cid_text(held.record.item_id)})
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM,
            "this version missed an erasure, so only its writer and admins see it",
            step,
        )
    return held


def _number_of(version: str, typed: str, reference: str) -> int:
    if version.isascii() and version.isdigit() and len(version) <= _NUMBER_CHARS and int(version):
        return int(version)
    raise DomainError(
        ErrorCode.BAD_REFERENCE,
        f"{typed!r} names no version: versions have numbers from 1",
        NextStep(Step.SHOW_HISTORY, {"item": reference}),
    )


def _numbered(db: sqlite3.Connection, held: StoredRecord, number: int) -> StoredRecord:
    if number == 1:
        return _first(db, held)
    item = held.record.item_id
    found = numbered_versions(db, item, before=number + 1, limit=1)
    newest = found[0][0] if found else 1
    if newest == number:
        return _unconcealed(db, found[0][1])
    raise DomainError(
        ErrorCode.NO_SUCH_ITEM,
        f"there is no version {number} of it: the newest is {newest}",
        NextStep(Step.SHOW_HISTORY, {"item": cid_text(item)}),
    )


def _new_item(db: sqlite3.Connection, found: list[Cid], low: bytes, high: bytes) -> StoredRecord | None:
    if len(found) > 1:
        return None
    new = shown_item_of(db, found[0]) if found else new_item_within(db, low, high)
    return None if new is None else current_version(db, new)


def _without_first(db: sqlite3.Connection, low: bytes, high: bytes) -> StoredRecord | None:
    """Return the current version of the item with an id from `low` to `high`; None unless just one fits."""
    # This works even if the item's first version is gone.
    items = db.execute(
        "SELECT DISTINCT item FROM record WHERE item >= ? AND item <= ? LIMIT 2", (low, high)
    ).fetchall() or [(item,) for item in items_of_dropped(db, low, high)]
    return current_version(db, Cid(items[0][0])) if len(items) == 1 else None


def _first(db: sqlite3.Connection, held: StoredRecord) -> StoredRecord:
    first = get(db, held.record.item_id)
    if first is None:
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM,
            "its first version is not on this computer; its author may have dropped it",
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(held.record.id)}),
        )
    return _unconcealed(db, first)


def _newest(db: sqlite3.Connection, held: StoredRecord) -> StoredRecord:
    if not held.record.is_item or held.record.item is not None:
        return held
    state = state_of(db, held.record.id)
    notice = None if state.heads else notice_of(db, state.item)
    return get(db, state.main_head or (held.record if notice is None else notice).id) or held


def _candidate(db: sqlite3.Connection, cid: Cid) -> Candidate:
    held = get(db, cid)
    title = getattr(held.record.body, "title", held.record.kind) if held is not None else ""
    return Candidate(cid_text(cid), str(title))


def id_range(typed: str) -> tuple[bytes, bytes]:
    text = typed.strip().removeprefix("pkn:").lower()
    if not all(char in _ALPHABET for char in text):
        raise DomainError(
            ErrorCode.BAD_REFERENCE,
            f"{typed!r} is not a reference or title",
            Notice("references have only the letters a to z and the digits 2 to 7", _by_title(typed)),
        )
    if not text.startswith(_BEGINNING):
        text = _BEGINNING + text
    if len(text) < len(_BEGINNING) + _MIN_PREFIX_CHARS and len(text) != _CID_CHARS:
        raise DomainError(
            ErrorCode.BAD_REFERENCE,
            f"{typed!r} is not a reference, or it is too short",
            Notice(f"type {_MIN_PREFIX_CHARS} or more characters of a reference", _by_title(typed)),
        )
    if len(text) > _CID_CHARS:
        raise DomainError(ErrorCode.BAD_REFERENCE, f"{typed!r} is too long for a reference")
    return _decoded(text.ljust(_CID_CHARS, "a")), _decoded(text.ljust(_CID_CHARS, "7"))


def _by_title(typed: str) -> NextStep:
    return NextStep(Step.SEARCH, {"words": typed})


def _decoded(text: str) -> bytes:
    data = text[1:].upper()
    return b32decode(data + "=" * (-len(data) % 8))[:CID_BYTES]


def find_with_state(db: sqlite3.Connection, typed: str) -> tuple[StoredRecord, ItemState]:
    held = find_item(db, typed)
    return held, state_of(db, held.record.item_id)
