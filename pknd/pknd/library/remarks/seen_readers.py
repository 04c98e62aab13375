"""Check that an item's audience has not changed while the user wrote a remark on it (SPEC, Pages)."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import Cid, cid_text
from pknd.base.errors import DomainError
from pknd.library.links.targets import named_item
from pknd.social.trust.audiences import readers_in_words, widens
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.audience_changes import earlier_items, first_held, present_id
from pknd.storage.store.records.drops import dropped_versions
from pknd.storage.store.records.lookup import get
from pknd.storage.store.records.states import state_of

_WRITING_MS = 12 * 3600 * 1000
"""Longest time that an editor is assumed to stay open."""


class ReadersChangedError(DomainError):
    """Error that a remark was not sent, because the item's audience changed after the user opened it."""

    def __init__(self, code: ErrorCode, item: Cid, readers: str) -> None:
        self.item = cid_text(item)
        super().__init__(
            code,
            f"it has other readers now, so nothing was sent: it is for {readers}",
            Notice(
                "to reach them, send it again with the new reference",
                NextStep(Step.SHOW_ITEM, {"item": self.item}),
            ),
        )


def check_readers(
    db: sqlite3.Connection,
    view: PeopleView,
    item: Cid,
    shown: Sequence[str],
    *,
    typed: str = "",
    now: int = 0,
) -> None:
    """Raise ReadersChangedError if an item's audience has changed since the user read the versions `shown`.

    Older clients leave `shown` empty. The check then goes by `typed`, the id or title that the user entered.
    """
    state = state_of(db, present_id(db, item))
    seen = [cid for one in shown if (cid := named_item(f"pkn:{one}"))]
    if state.item != item or (seen and state.earlier_items and not _has_any(db, item, seen)):
        code = ErrorCode.CONFLICT
    elif (
        typed
        and not seen
        and state.earlier_items
        and not _names(db, typed, item)
        and _just_widened(db, view, item, now)
    ):
        code = ErrorCode.WIDENS
    else:
        return
    raise ReadersChangedError(code, state.item, readers_in_words(view, state.audience or PUBLIC))


def _has_any(db: sqlite3.Connection, item: Cid, versions: Sequence[Cid]) -> bool:
    held = (one.record.item_id for cid in versions if (one := get(db, cid)))
    return item in versions or item in held or not dropped_versions(db, item).isdisjoint(versions)


def _names(db: sqlite3.Connection, typed: str, item: Cid) -> bool:
    """Tell whether the user's input `typed` is the id, or an id prefix, of `item` or one of its records.

    An item gets a new id when its audience changes, so a match shows that the user means the new audience.
    """
    start = "bafyrei" + split_version(typed)[0].lower().removeprefix("pkn:").removeprefix("bafyrei")
    rows = db.execute("SELECT ?1 UNION ALL SELECT id FROM record WHERE item = ?1", (item,)).fetchall()
    return any(cid_text(cid).startswith(start) for (cid,) in rows)


def _just_widened(db: sqlite3.Connection, view: PeopleView, item: Cid, now: int) -> bool:
    """Tell whether another person widened an item's audience recently, maybe as the user wrote a remark."""
    audience = state_of(db, item).audience or PUBLIC
    earlier = [state_of(db, old) for old in earlier_items(db, item)]
    # A retracted item has no audience left. An item that was never held had no reader on this machine.
    is_wider = any(
        widens(one.audience or PUBLIC, audience, view) if one.kind else _is_retracted(db, one.item)
        for one in earlier
    )
    first = get(db, first_held(db, item)) if is_wider else None
    return first is not None and first.record.author != view.me and now - first.received < _WRITING_MS


def _is_retracted(db: sqlite3.Connection, item: Cid) -> bool:
    return db.execute("SELECT 1 FROM retracted WHERE item = ?", (item,)).fetchone() is not None
