"""Next version of an item: who may write it, and which versions it replaces."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Sequence

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.text.ancestry import Ancestry
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.captured import ItemKind
from pknd.library.references import find_item, version_numbers
from pknd.library.versions.joined import join
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.audience_changes import new_item_of
from pknd.storage.store.records.lookup import Held, get, versions
from pknd.storage.store.records.owners import owner_of


@value_class
class Continued:
    """Starting point of an edit: the edited version, and the versions that the new one replaces."""

    held: Held
    item: Item
    replaces: tuple[Cid, ...]
    kind: ItemKind


def continued(db: sqlite3.Connection, ref: str, request: EditRequest, me: AuthorId) -> Continued:
    """Find the version that an edit starts from, and the versions that the new one will replace.

    Raises:
        DomainError: there is no such version, restoring it changes nothing, or the user may not edit it.
    """
    held = find_item(db, ref)
    if not request.restore and (new := new_item_of(db, held.record.item_id)) is not None:
        raise DomainError(
            ErrorCode.CONFLICT, "it has moved", NextStep(Step.SHOW_ITEM, {"item": cid_text(new)})
        )
    item = check_may_continue(db, held, me)
    found = versions(db, held.record.item_id)
    heads = [one.record.id for one in found if one.head]
    kind = kind_after(db, held)
    if named := request.shown or (() if request.base is None else (request.base,)):
        bases = named_versions(db, held.record.item_id, named)
        held, heads = bases[0], [one.record.id for one in bases]
        item = check_may_continue(db, held, me)
    elif request == EditRequest(restore=True) and [one.record.body for one in found if one.head] == [item]:
        raise DomainError(
            ErrorCode.CONFLICT,
            "the current version says the same already",
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(held.record.item_id)}),
        )
    elif held.head and not request.restore:
        heads = [held.record.id]
    if request.kind not in (None, str(kind)) and not is_own(db, held, me):
        raise DomainError(ErrorCode.NOT_YOURS, "only the author of a page can make it another kind of item")
    return Continued(
        held, item, replaced_by(found, heads or [held.record.id]), ItemKind(request.kind or kind)
    )


def named_versions(db: sqlite3.Connection, item: Cid, ids: Sequence[str]) -> list[Held]:
    """Find the versions of an item that have these ids, newest first.

    Raises:
        DomainError: one of them is not stored.
    """
    found = [one for one in versions(db, item) if cid_text(one.record.id) in ids]
    if len(found) < len(set(ids)):
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM, "the version that was edited has gone", "edit the item again"
        )
    return found


def kind_after(db: sqlite3.Connection, held: Held) -> ItemKind:
    """Decide the kind of an item's next version, such as note or wiki page."""
    item = held.record.item_id
    owner, found = owner_of(db, item), versions(db, item)
    numbers = version_numbers(found, item)
    by_owner = (one.record for one in found if one.record.author == owner)
    last = max(by_owner, key=lambda record: numbers[record.id], default=held.record)
    # Only the owner can turn an item into a page, or a page into another kind.
    return ItemKind(last.kind if ItemKind.PAGE in (last.kind, held.record.kind) else held.record.kind)


def check_may_continue(db: sqlite3.Connection, held: Held, me: AuthorId) -> Item:
    """Check that the user may edit an item, and return its fields.

    Users may edit their own items, and wiki pages that are public or belong to a circle.

    Raises:
        DomainError: the user may not, or the record is not an item.
    """
    record = held.record
    if not isinstance(record.body, Item):
        raise DomainError(ErrorCode.CONFLICT, f"a {record.kind} cannot be edited", "name an item")
    if may_continue(db, held, me):
        return record.body
    raise refusal(kind_after(db, held), cid_text(record.item_id))


def refusal(kind: str, item: str) -> DomainError:
    """Build the error for editing an item that only its author may edit."""
    problem = f"this {kind} is not yours, and only its author can edit it"
    return DomainError(ErrorCode.NOT_YOURS, problem, NextStep(Step.SUGGEST_CHANGE, {"item": item}))


def may_continue(db: sqlite3.Connection, held: Held, me: AuthorId) -> bool:
    audience = held.record.audience
    is_open = audience is None or name_in(audience) is not None
    return is_own(db, held, me) or (is_open and kind_after(db, held) == ItemKind.PAGE)


def is_own(db: sqlite3.Connection, held: Held, me: AuthorId) -> bool:
    """Tell whether the user created an item."""
    # If the creator is unknown, go by the author of this version.
    return (owner_of(db, held.record.item_id) or held.record.author) == me


def replaced_by_next(db: sqlite3.Connection, item: Cid, author: AuthorId) -> tuple[Cid, ...]:
    """List the versions of an item that an author's next version will replace."""
    found = versions(db, item)
    return replaced_by(found, [one.record.id for one in found if one.record.author == author])


def replaced_by(held: Sequence[Held], bases: Iterable[Cid]) -> tuple[Cid, ...]:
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
    """Return a warning if an item now has concurrent versions that cannot be merged automatically."""
    heads = [one for one in versions(db, written.item_id) if one.head]
    if len(heads) < 2 or join(db, files, heads) is not None:
        return ()
    step = NextStep(Step.MERGE_VERSIONS, {"item": cid_text(written.item_id)})
    behind = (
        "" if heads[0].record.id == written.id else ", and readers see another one first: it is dated later"
    )
    return (Notice(f"it has {len(heads)} current versions now{behind}", step),)


def notes_on_past(db: sqlite3.Connection, written: Record) -> tuple[str, ...]:
    """Warn the user that older pkn releases hide co-authors' edits to an item that became a wiki page."""
    first = get(db, written.item_id)
    if (
        written.audience != PRIVATE
        and first is not None
        and first.record.kind != written.kind == ItemKind.PAGE
    ):
        return (f"it began as a {first.record.kind}, so an older pkn shows only its first author's edits",)
    return ()
