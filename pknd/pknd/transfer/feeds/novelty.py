"""Decision which of a feed's entries are new since its last reading.

A stored entry is recognised by `identity`. An entry that was cut at the first reading, or that has expired,
has no row any more, and is recognised here by the feed's history.
"""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Sequence

from pkn_protocol.records.sameness import EntryFacts, canonical_address, lasting_entry_key
from pkn_protocol.values import value_class
from pknd.formats.media.feed_facts import MAX_ENTRIES, MAX_NEW_ENTRIES, FeedEntry, FeedFacts
from pknd.storage.store.records.lookup import get_records
from pknd.storage.store.sources.feed_history import MARK_BYTES, FeedHistory, history_of
from pknd.storage.store.sources.feeds import StoredEntry, StoredFeed, digest_of, entries_of


@value_class
class Novelty:
    """The result of comparing a reading of a feed with the earlier ones."""

    history: FeedHistory
    """The feed's history with this reading added."""
    past_entries: frozenset[FeedEntry]
    """Those of the newest entries that must not become new items."""
    wanted: tuple[int, ...]
    """The positions in `FeedFacts.rest` of the entries that are new."""
    new_count: int
    is_first_reading: bool

    @property
    def is_over_limit(self) -> bool:
        return self.new_count > MAX_NEW_ENTRIES


def find_new_entries(
    db: sqlite3.Connection, feed: StoredFeed, facts: FeedFacts, *, expired_before: int
) -> Novelty:
    """Find the entries to take. Those that arrived before `expired_before` (ms) may have expired."""
    entries = (*facts.entries, *facts.rest)
    marks = _marks_of(entries, facts.site)
    history = history_of(db, feed.number)
    all_rows = entries_of(db, feed.number).values()
    is_first_reading = False
    if history is not None:
        stored_addresses = {row.address for row in all_rows}
        new_positions = _unmarked_positions(entries, marks, history, stored_addresses, has_gap=facts.has_gap)
    elif rows := [row for row in all_rows if row.is_listed]:
        history = FeedHistory(floor=_floor_below(db, rows, feed, expired_before))
        new_positions = _positions_after_upgrade(entries, rows, history.floor)
    else:
        history = FeedHistory()
        is_first_reading = True
        new_positions = list(range(len(facts.entries)))
    taken = set(new_positions[:MAX_NEW_ENTRIES])
    floor = 0
    if facts.has_gap and (is_first_reading or len(taken) < len(new_positions)):
        # The entries that were cut in the gap get no marks.
        floor = min((entries[position].time or 0 for position in taken), default=0)
    return Novelty(
        history.with_listed([mark for entry_marks in marks for mark in entry_marks], floor=floor),
        frozenset(facts.entries) - {entries[position] for position in taken},
        tuple(position - len(facts.entries) for position in sorted(taken) if position >= len(facts.entries)),
        len(new_positions),
        is_first_reading,
    )


def _marks_of(entries: Sequence[FeedEntry], site: str) -> list[list[bytes]]:
    """Give each entry one mark that outlasts a correction, and one that outlasts a move of the site."""
    url_counts = Counter(entry.url for entry in entries)
    id_counts = Counter(entry.id for entry in entries)
    marks = []
    for entry in entries:
        own_url = entry.url if url_counts[entry.url] == 1 and entry.url != site else ""
        title = entry.title or entry.text
        # Some feeds number their entries by position, so an id counts only beside another fact.
        name: tuple[object, ...] = (entry.id, title, entry.time)
        if own_url:
            name = (entry.id, canonical_address(own_url))
        elif entry.id != entry.url and id_counts[entry.id] == 1 and entry.time is not None:
            name = (entry.id, entry.time)
        keys = (name, lasting_entry_key(EntryFacts(title, entry.time, own_url)))
        marks.append([digest_of(repr(key))[:MARK_BYTES] for key in keys if key is not None])
    return marks


def _unmarked_positions(
    entries: Sequence[FeedEntry],
    marks: Sequence[list[bytes]],
    history: FeedHistory,
    stored_addresses: set[bytes | None],
    *,
    has_gap: bool,
) -> list[int]:
    known_marks = set(history.marks)
    known = set()
    for position, (entry, entry_marks) in enumerate(zip(entries, marks, strict=True)):
        # A new report may have the title and address of the last, and only `identity` can compare texts.
        decisive_marks = entry_marks[:1] if digest_of(entry.url) in stored_addresses else entry_marks
        if not known_marks.isdisjoint(decisive_marks):
            known.add(position)
    # An undated entry between known ones may have moved out of the part that was not parsed.
    enclosed = range(min(known), max(known)) if has_gap and known else range(0)
    return [
        position
        for position, entry in enumerate(entries)
        if position not in known
        and (position not in enclosed if entry.time is None else entry.time >= history.floor)
    ]


def _floor_below(
    db: sqlite3.Connection, rows: Sequence[StoredEntry], feed: StoredFeed, expired_before: int
) -> int:
    """Return the time before which a reader that kept no history may have cut entries, or let them expire."""
    records = get_records(db, (row.record for row in rows)).values()
    dates = [stored.record.dated for stored in records if stored.record.dated is not None]
    oldest = min(dates or [row.written_at for row in rows])
    if len(rows) >= MAX_ENTRIES:
        return oldest
    return min(oldest, expired_before) if feed.added <= expired_before else 0


def _positions_after_upgrade(
    entries: Sequence[FeedEntry], rows: Sequence[StoredEntry], floor: int
) -> list[int]:
    """Find what may be new in a feed that only an earlier release, or another device, has read."""
    digests = {digest for row in rows for digest in (row.guid, row.address)}
    stored_positions = [
        position
        for position, entry in enumerate(entries)
        if digest_of(entry.id) in digests or digest_of(entry.url) in digests
    ]
    end = len(entries)
    if len(rows) >= MAX_ENTRIES and stored_positions:
        end = stored_positions[-1] + 1
    return [
        position for position, entry in enumerate(entries[:end]) if entry.time is None or entry.time >= floor
    ]
