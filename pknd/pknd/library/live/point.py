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
class DraftPoint:
    """The editor's `Note`. A text that was never in a shared draft has the defaults."""

    key: bytes = b""
    clock: Clock = field(default_factory=dict)
    authors: Mapping[bytes, AuthorId] = field(default_factory=dict)
    is_ahead: bool = True
    """The text has changes beside the batches."""
    has_cowriters: bool = False
    shared_text: str | None = None
    """The text of the batches alone."""

    def own_clock(self, me: AuthorId) -> Clock:
        return {tab: seq for tab, seq in self.clock.items() if self.authors.get(tab) == me}

    def other_writers(self, me: AuthorId, published: Clock) -> list[AuthorId]:
        """List the other people whose unpublished typing the text has."""
        unpublished = (tab for tab, seq in self.clock.items() if seq > published.get(tab, 0))
        return sorted({self.authors.get(tab, me) for tab in unpublished} - {me})


def read_live_state(draft: PrivateDraft) -> dict[str, object]:
    with suppress(ValueError, RecursionError):
        if isinstance(live_state := json.loads(draft.fields.get("live", "")), dict):
            return live_state
    return {}


def with_live_state(draft: PrivateDraft, **changes: object) -> PrivateDraft:
    """Change the editor's note, if the draft has one."""
    if not (live_state := read_live_state(draft)):
        return draft
    return replace(
        draft, fields={**draft.fields, "live": json.dumps(live_state | changes, ensure_ascii=False)}
    )


def draft_point_of(draft: PrivateDraft) -> DraftPoint:
    with suppress(ValueError, TypeError):
        match live_state := read_live_state(draft):
            case {"key": str(key), "clock": dict(raw_clock), "authors": dict(authors), "ahead": bool(ahead)}:
                clock = {bytes.fromhex(tab): int(seq) for tab, seq in raw_clock.items()}
                people = {bytes.fromhex(tab): parse_did_key(str(author)) for tab, author in authors.items()}
                shared_text = text if isinstance(text := live_state.get("since"), str) else None
                is_valid = all(len(tab) == TAB_BYTES and 0 < seq <= MAX_SEQ for tab, seq in clock.items())
                if is_valid and len(key) == 2 * NAME_BYTES:
                    return DraftPoint(
                        bytes.fromhex(key), clock, people, ahead, bool(live_state.get("company")), shared_text
                    )
    return DraftPoint()


def delete_discarded_texts(db: sqlite3.Connection, item: Cid, clock: Clock) -> None:
    """Delete the saved texts that have nothing but the batches of a discarded tree."""
    for draft in private_drafts(db, item):
        if (
            not ((point := draft_point_of(draft)).is_ahead or draft.late_versions)
            and point.clock
            and clock_covers(clock, point.clock)
        ):
            delete_private_draft(db, draft.id)


def trees_to_keep(db: sqlite3.Connection, page: Page) -> list[DraftRow]:
    """List a page's stored trees with batches of the user that neither a version nor a saved text has.

    A tree stays beside a text that was written in company. It lets the colleagues' copies join only once.
    """
    item = page.state.item
    saved_clocks = (
        point.clock for point in map(draft_point_of, private_drafts(db, item)) if not point.has_cowriters
    )
    covered = merge_clocks((page.published_clock, *saved_clocks))
    return [
        row
        for row in draft_rows(db, item)
        if not clock_covers(merge_clocks((covered, row.published_clock)), row.own_clock)
    ]
