"""Decision which of a feed's entries are new since its last reading.

A stored entry is recognised by `identity`. An entry that was cut at the first reading, or that has expired,
has no row any more, and is recognised here by the feed's history.
"""

import sqlite3
from collections import Counter
from collections.abc import Sequence

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.sameness import EntryFacts, canonical_address, lasting_entry_key
from pkn_protocol.values import value_class
from pknd.formats.media.feed_facts import MAX_ENTRIES, MAX_NEW_ENTRIES, FeedEntry, FeedFacts
from pknd.storage.store.records.lookup import get_records
from pknd.storage.store.sources.feed_history import MARK_BYTES, FeedHistory, history_of
from pknd.storage.store.sources.feeds import StoredEntry, StoredFeed, digest_of, entries_of

_MIN_ROWS_OF_CUT_FEED = MAX_ENTRIES * 9 // 10
"""A feed that was cut has fewer rows than were taken if it lists some entries twice."""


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
        known = _known_positions(facts, marks, history, {row.address for row in all_rows})
        new_positions = _positions_beside(known, entries, history.floor, has_gap=facts.has_gap)
    elif rows := [row for row in all_rows if row.is_listed]:
        history, new_positions = _start_history(db, feed, facts, rows, expired_before)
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


def lacks_stored_entries(db: sqlite3.Connection, feed: StoredFeed, facts: FeedFacts) -> bool:
    """Tell whether `facts` lack an entry that the feed had. A new host may list only the latest entries."""
    entries = (*facts.entries, *facts.rest)
    digests = {digest_of(name) for entry in entries for name in (entry.id, entry.url)}
    titles = {(entry.title, entry.time) for entry in entries}
    since = min((entry.time for entry in facts.entries if entry.time), default=0)
    # After a refused move, the missing entries are no longer listed.
    rows = [row for row in entries_of(db, feed.number).values() if row.is_listed or feed.problem]
    missing = get_records(db, (row.record for row in rows if digests.isdisjoint((row.guid, row.address))))
    return any(
        (body_of(record).title, record.dated) not in titles and (record.dated or since) >= since
        for record in (stored.record for stored in missing.values())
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
        name: tuple[object, ...] = (entry.id, title, entry.time or entry.text)
        if own_url:
            name = (entry.id, canonical_address(own_url))
        elif entry.id != entry.url and id_counts[entry.id] == 1 and entry.time is not None:
            name = (entry.id, entry.time)
        keys = (name, lasting_entry_key(EntryFacts(title, entry.time, own_url)))
        marks.append([digest_of(repr(key))[:MARK_BYTES] for key in keys if key is not None])
    return marks


def _known_positions(
    facts: FeedFacts, marks: Sequence[list[bytes]], history: FeedHistory, stored_addresses: set[bytes | None]
) -> set[int]:
    """Find the entries that the history knows. In doubt `identity` decides, which can compare texts."""
    known_marks = set(history.marks)
    mark_counts = Counter(mark for entry_marks in marks for mark in entry_marks)
    known = set()
    for position, entry in enumerate((*facts.entries, *facts.rest)):
        name_mark, *lasting_marks = marks[position]
        is_name_clear = mark_counts[name_mark] == 1 or position >= len(facts.entries)
        decisive_marks = [name_mark] if is_name_clear else []
        # A new report may have the title and address of the last.
        if digest_of(entry.url) not in stored_addresses:
            decisive_marks += [mark for mark in lasting_marks if mark_counts[mark] == 1]
        if not known_marks.isdisjoint(decisive_marks):
            known.add(position)
    return known


def _positions_beside(
    known: set[int], entries: Sequence[FeedEntry], floor: int, *, has_gap: bool
) -> list[int]:
    # An undated entry between known ones may have moved out of the part that was not parsed.
    enclosed = range(min(known), max(known)) if has_gap and known else range(0)
    return [
        position
        for position, entry in enumerate(entries)
        if position not in known and (position not in enclosed if entry.time is None else entry.time >= floor)
    ]


def _start_history(
    db: sqlite3.Connection,
    feed: StoredFeed,
    facts: FeedFacts,
    rows: Sequence[StoredEntry],
    expired_before: int,
) -> tuple[FeedHistory, list[int]]:
    """Begin the history of a feed that only an earlier release, or another device, has read.

    Also return the positions of the entries that may be new. `rows` are the entries that were listed last.
    """
    records = get_records(db, (row.record for row in rows)).values()
    dates = [stored.record.dated for stored in records if stored.record.dated is not None]
    oldest = min(dates or [row.written_at for row in rows])
    # An entry that has expired may be listed again at any time, and would have no marks.
    lasting_floor = min(oldest, expired_before) if feed.added <= expired_before else 0
    entries = (*facts.entries, *facts.rest)
    floor = lasting_floor
    if len(rows) >= (_MIN_ROWS_OF_CUT_FEED if facts.rest else MAX_ENTRIES):
        floor = oldest
        digests = {digest for row in rows for digest in (row.guid, row.address)}
        stored_positions = [
            position
            for position, entry in enumerate(entries)
            if digest_of(entry.id) in digests or digest_of(entry.url) in digests
        ]
        entries = entries[: max(stored_positions, default=len(entries)) + 1]
    positions = [
        position for position, entry in enumerate(entries) if entry.time is None or entry.time >= floor
    ]
    return FeedHistory(floor=floor if facts.has_gap else lasting_floor), positions
