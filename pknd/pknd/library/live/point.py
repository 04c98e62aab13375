"""The point of a shared draft that a private one has reached, and which stored trees are still needed."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import field, replace

from pkn_protocol.live.batches import MAX_SEQ, NAME_BYTES, TAB_BYTES, Clock, clock_covers, merge_clocks
from pkn_protocol.records.ids import AuthorId, Cid, parse_did_key
from pkn_protocol.values import value_class
from pknd.library.live.page import Page
from pknd.storage.store.drafts import DraftRow, draft_rows
from pknd.storage.store.private_drafts import PrivateDraft, delete_private_draft, private_drafts


@value_class
class Point:
    """The editor's `Note`. A text that was never in a shared draft has the defaults."""

    key: bytes = b""
    clock: Clock = field(default_factory=dict)
    authors: Mapping[bytes, AuthorId] = field(default_factory=dict)
    is_ahead: bool = True
    """The text has changes beside the batches."""
    has_company: bool = False
    since: str | None = None
    """The text of the batches alone."""

    def own(self, me: AuthorId) -> Clock:
        return {tab: seq for tab, seq in self.clock.items() if self.authors.get(tab) == me}

    def writers(self, me: AuthorId, published: Clock) -> list[AuthorId]:
        """List the other people whose unpublished typing the text has."""
        unpublished = (tab for tab, seq in self.clock.items() if seq > published.get(tab, 0))
        return sorted({self.authors.get(tab, me) for tab in unpublished} - {me})


def note_of(draft: PrivateDraft) -> dict[str, object]:
    with suppress(ValueError, RecursionError):
        if isinstance(note := json.loads(draft.fields.get("live", "")), dict):
            return note
    return {}


def with_note(draft: PrivateDraft, **changes: object) -> PrivateDraft:
    """Change the editor's note, if the draft has one."""
    if not (note := note_of(draft)):
        return draft
    return replace(draft, fields={**draft.fields, "live": json.dumps(note | changes, ensure_ascii=False)})


def point_of(draft: PrivateDraft) -> Point:
    with suppress(ValueError, TypeError):
        match note := note_of(draft):
            case {"key": str(key), "clock": dict(given), "authors": dict(authors), "ahead": bool(ahead)}:
                clock = {bytes.fromhex(tab): int(seq) for tab, seq in given.items()}
                people = {bytes.fromhex(tab): parse_did_key(str(one)) for tab, one in authors.items()}
                since = text if isinstance(text := note.get("since"), str) else None
                is_sound = all(len(tab) == TAB_BYTES and 0 < seq <= MAX_SEQ for tab, seq in clock.items())
                if is_sound and len(key) == 2 * NAME_BYTES:
                    return Point(bytes.fromhex(key), clock, people, ahead, bool(note.get("company")), since)
    return Point()


def forget_texts_of(db: sqlite3.Connection, item: Cid, clock: Clock) -> None:
    """Delete the saved texts that have nothing but the batches of a discarded tree."""
    for draft in private_drafts(db, item):
        if (
            not ((point := point_of(draft)).is_ahead or draft.late)
            and point.clock
            and clock_covers(clock, point.clock)
        ):
            delete_private_draft(db, draft.id)


def needed_trees(db: sqlite3.Connection, page: Page) -> list[DraftRow]:
    """List a page's stored trees with batches of the user that neither a version nor a saved text has.

    A tree stays beside a text that was written in company. It lets the colleagues' copies join only once.
    """
    item = page.state.item
    saved = (one.clock for one in map(point_of, private_drafts(db, item)) if not one.has_company)
    known = merge_clocks((page.published, *saved))
    return [
        row for row in draft_rows(db, item) if not clock_covers(merge_clocks((known, row.published)), row.own)
    ]
