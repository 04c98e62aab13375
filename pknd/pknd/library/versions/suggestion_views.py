"""Conversion of suggestions and edit rights into the reply types of the control API."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.control.comments import Comment, SuggestedChange
from pkn_protocol.control.items import THROUGH_AUTHOR, ItemDetail, TextState, WaitingEdits
from pkn_protocol.records.ids import cid_text
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.suggestions import HEADING
from pknd.library.versions.editors import accepting_device, governs, is_admin, way_to_edit
from pknd.library.versions.item_text import ItemText
from pknd.library.versions.suggestions import OPEN, edits_by, suggestions_among, with_edits
from pknd.social.circles.read_only import only_reads
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.states import state_of


def with_suggestions(
    db: sqlite3.Connection, held: Sequence[StoredRecord], shown: Sequence[Comment]
) -> list[Comment]:
    """Add to each comment the change that it suggests, if any."""
    found = {cid_text(one.record.id): one for one in suggestions_among(db, held)}

    def described(comment: Comment) -> Comment:
        if (one := found.get(comment.id)) is None or comment.edited is not None:
            return comment
        change = SuggestedChange(
            state=one.state,
            diff=one.patch.diff and f"--- before\n+++ suggested\n{one.patch.diff}",
            message=f"\n{comment.text}".rpartition(f"\n{HEADING}\n")[0].strip(),
            title=one.patch.title,
            tags_added=one.patch.tags_added,
            tags_removed=one.patch.tags_removed,
            is_edit=one.patch.is_edit,
            decision=None if one.decision is None else cid_text(one.decision.id),
        )
        return replace(comment, suggestion=change)

    return [described(comment) for comment in shown]


def with_editors(
    db: sqlite3.Connection, held: StoredRecord, detail: ItemDetail, view: PeopleView
) -> ItemDetail:
    """Add to `detail` how the user can edit the item."""
    state = state_of(db, held.record.item_id)
    way = way_to_edit(db, state, view)
    return replace(
        detail,
        editing=way,
        waiting=_waiting(db, held, detail, view) if way == THROUGH_AUTHOR and held.head else None,
        decides=governs(state, view),
        admin=is_admin(state, view),
        reader=only_reads(view, state.circle),
        friends_edit=accepting_device(db, state) is not None,
    )


def _waiting(
    db: sqlite3.Connection, held: StoredRecord, detail: ItemDetail, view: PeopleView
) -> WaitingEdits | None:
    if detail.text is None or detail.text_state is not TextState.WHOLE:
        return None
    page, shown = (
        ItemText((held,), detail.text, detail.title, detail.tags, detail.media_type or ""),
        detail.shown,
    )
    for cid, one in edits_by(db, held.record.item_id, view.me).items():
        if one.state == OPEN and len(shown) < REPLACES and (changed := with_edits(page, [one])):
            page, shown = changed, (*shown, cid_text(cid))
    return None if shown == detail.shown else WaitingEdits(page.text, page.title, page.tags, shown)
