"""The list of the user's drafts."""

from __future__ import annotations

import sqlite3
from contextlib import suppress

from pkn_protocol.control.drafts import Draft
from pkn_protocol.live.drafts import DraftContent
from pkn_protocol.records.ids import cid_text
from pkn_protocol.text.differences import unified_diff
from pkn_protocol.text.matching import TooDifferent
from pknd.formats.capture.parsed_content import first_line
from pknd.library.live.page import Page
from pknd.library.live.point import needed_trees, point_of
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.drafts import DraftRow
from pknd.storage.store.private_drafts import Cause, PrivateDraft, draft_files, private_drafts

STEPS = "steps-"
"""The beginning of the id of a draft that is stored only as a tree of steps."""


def difference(before: str, after: str) -> str:
    names = "published", "draft"
    with suppress(TooDifferent):
        return unified_diff(before, after, names)
    return unified_diff("", after, names)


def described(db: sqlite3.Connection, draft: PrivateDraft, page: Page | None, view: PeopleView) -> Draft:
    start, present = (draft.base and draft.base.content) or DraftContent(), draft.present
    writers = point_of(draft).writers(view.me, page.published if page else {})
    return Draft(
        draft.id,
        cid_text(page.state.item) if page else None,
        present.title or start.title or first_line(present.text) or "Untitled",
        _audience(page, view) if page else draft.fields.get("to", ""),
        draft.time,
        draft.cause.value,
        present.text,
        difference(start.text, present.text),
        present.tags,
        tuple(one.name for one in draft_files(db, draft.id)),
        tuple(view.name(one)[0] for one in writers),
        point_of(draft).has_company,
    )


def unsaved_trees(db: sqlite3.Connection, page: Page) -> list[DraftRow]:
    """List the trees of which no tab has saved a text, such as those of release 0.4."""
    tabs = {tab for one in private_drafts(db, page.state.item) for tab in point_of(one).clock}
    return [row for row in needed_trees(db, page) if tabs.isdisjoint(row.own)]


def described_tree(row: DraftRow, page: Page, view: PeopleView) -> Draft:
    title, audience = page.state.text_merge.title, _audience(page, view)
    return Draft(f"{STEPS}{row.number}", cid_text(row.item), title, audience, row.time, Cause.TYPED.value)


def _audience(page: Page, view: PeopleView) -> str:
    return audience_label(view, page.state.audience or PUBLIC) if page.state.heads else ""
