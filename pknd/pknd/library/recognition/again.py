"""Rules for recognising a file again: erasures forbid it or need a yes, and corrections stay."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from hashlib import blake2b

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import Drop, read_drop
from pkn_protocol.records.model import Record
from pkn_protocol.records.recognised import PAGE_PLACES, SCAN, Recognised, kind_of
from pkn_protocol.teams.sections import followed_team
from pknd.library.links.joined_files import is_transcript, joined_files
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.audience_changes import earlier_items
from pknd.storage.store.records.drops import drops_of
from pknd.storage.store.records.lookup import COLUMNS, Held, get, held_of_row
from pknd.storage.store.records.recognised import has_content_of
from pknd.storage.store.records.versions import records_of

ERASED = "an admin has erased words or comments of it, so only a new upload is recognised"


def _may_erase_words(drop: Drop) -> bool:
    """An erasure of words from comments alone looks like that of whole comments."""
    return drop.about is None or bool(drop.cleaned)


def has_lost_words(db: sqlite3.Connection, version: Record) -> bool:
    """Tell whether recognised words of a content may have been erased. No record says which were."""
    drops = list(filter(_may_erase_words, drops_of(db, version.item_id)))
    versions = (held.record for held in records_of(db, version.item_id)) if drops else ()
    same = {record.id: record.time for record in versions if has_content_of(db, record.id, version)}
    return any(drop.about in same or drop.record.time >= min(same.values(), default=0) for drop in drops)


def has_erasure(db: sqlite3.Connection, version: Record, words: Recognised) -> bool:
    """Tell the same of all versions of a file, also before a move. No clock decides this."""
    items = (version.item_id, *earlier_items(db, version.item_id))
    drops = (drop for item in items for drop in drops_of(db, item))
    return any(part.cleaned for part in words.parts) or any(map(_may_erase_words, drops))


def refusal_of(db: sqlite3.Connection, held: Held, words: Recognised) -> str | None:
    if has_erasure(db, held.record, words):
        return ERASED
    if not any(uncorrected(words, kind_of(held.record))):
        return "a new reading would undo the corrections of its words"
    return "it has a transcript" if any(map(is_transcript, joined_files(db, held))) else None


class TeamErasures:
    """The erasures of words in all teams. A better reading of an older file may find those words."""

    def __init__(self, db: sqlite3.Connection, view: PeopleView) -> None:
        self._db, self._view = db, view
        query = f"SELECT {COLUMNS} FROM record WHERE kind = ? AND understood AND instr(audience, '/')"  # noqa: S608
        drops = map(held_of_row, db.execute(query, (DROP,)))
        self._drops = [held for held in drops if _may_erase_words(read_drop(held.record))]

    def after(self, version: Record) -> bytes:
        """Make a digest of the erasures that may be later than a file; empty if there are none."""
        first, team = get(self._db, version.item_id), self._team(version)
        # A moved file does not tell its age, or the team that it came from.
        is_moved = bool(body_of(first.record if first else version).was)
        ids = sorted(
            drop.record.id
            for drop in self._drops
            if is_moved or self._team(drop.record) == team
            # Either clock may be wrong, so the order of arrival counts too.
            if is_moved or first is None or first.record.time <= drop.record.time or first.rowid < drop.rowid
        )
        return blake2b(b"".join(ids), digest_size=16).digest() if ids else b""

    def _team(self, record: Record) -> str | None:
        return followed_team(self._view.circles.get(record.audience or "")) or record.audience


def uncorrected(words: Recognised, kind: str | None) -> Iterator[tuple[int, int | None]]:
    """Yield the stretches without corrections. Two readings number a page's paragraphs differently."""
    unit, start = PAGE_PLACES if kind == SCAN else 1, 0
    for part in words.parts:
        if part.edits:
            if start < (stop := part.start // unit * unit):
                yield start, stop
            if part.is_last:
                return
            start = -(-part.end // unit) * unit
    yield start, None
