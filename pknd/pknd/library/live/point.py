"""Position of a private draft in its page's shared draft, and the stored edit trees that are still needed."""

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
    """Position in a shared draft up to which a private draft has the edits.

    It mirrors `Note` in the browser's editor. A text that was never in a shared draft has the defaults.
    """

    key: bytes = b""
    clock: Clock = field(default_factory=dict)
    authors: Mapping[bytes, AuthorId] = field(default_factory=dict)
    is_ahead: bool = True
    """Whether the text has changes that are not among the shared draft's batches of edits."""
    has_cowriters: bool = False
    shared_text: str | None = None
    """The text that the shared batches alone produce."""

    def own_clock(self, me: AuthorId) -> Clock:
        """Return the part of the vector clock that covers the user's own tabs."""
        return {tab: seq for tab, seq in self.clock.items() if self.authors.get(tab) == me}

    def other_writers(self, me: AuthorId, published: Clock) -> list[AuthorId]:
        """List the other people whose unpublished edits are in the text."""
        unpublished = (tab for tab, seq in self.clock.items() if seq > published.get(tab, 0))
        return sorted({self.authors.get(tab, me) for tab in unpublished} - {me})


def read_live_state(draft: PrivateDraft) -> dict[str, object]:
    """Parse the JSON that the editor saved in a private draft's `live` field. Return {} if it is invalid."""
    with suppress(ValueError, RecursionError):
        if isinstance(live_state := json.loads(draft.fields.get("live", "")), dict):
            return live_state
    return {}


def with_live_state(draft: PrivateDraft, **changes: object) -> PrivateDraft:
    """Return the draft with `changes` applied to its `live` field, if it has one."""
    if not (live_state := read_live_state(draft)):
        return draft
    return replace(
        draft, fields={**draft.fields, "live": json.dumps(live_state | changes, ensure_ascii=False)}
    )


def draft_point_of(draft: PrivateDraft) -> DraftPoint:
    """Read a private draft's position in the shared draft. Return the defaults if it has no valid one."""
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
    """Delete the private drafts that contain only edits of a discarded shared draft, given its `clock`."""
    for draft in private_drafts(db, item):
        if (
            not ((point := draft_point_of(draft)).is_ahead or draft.late_versions)
            and point.clock
            and clock_covers(clock, point.clock)
        ):
            delete_private_draft(db, draft.id)


def trees_to_keep(db: sqlite3.Connection, page: Page) -> list[DraftRow]:
    """List a page's stored shared drafts with edits of the user that no version or private draft has.

    A private draft written together with others does not count. Its edit tree stays, so that the colleagues'
    copies are merged only once.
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
