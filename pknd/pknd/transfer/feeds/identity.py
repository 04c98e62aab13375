"""Identity of entries: the key under which each one of a feed is remembered.

An id should name one entry for ever. But sites renumber their entries, and some give one id to all. So
address, title, text and date are compared as well.
"""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import cache

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Item, Record
from pkn_protocol.values import value_class
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.media.feed_facts import FeedEntry, FeedFacts
from pknd.library.sources.existing_items import has_content
from pknd.storage.store.records.lookup import decode_stored, get_record
from pknd.storage.store.settings import OWNER_SQL
from pknd.storage.store.sources.feeds import StoredEntry, digest_of

_DAY_MS = 86_400_000
_TITLE_CHARS = 60
"""A record may have cut a title that is longer."""


@value_class
class ListedEntry:
    """Entry that a feed lists. `guid` is the digest of its id; `spare` is its key if another entry has that.
    `address` is the digest of an address that is its own, and `digest` that of all but its id."""

    entry: FeedEntry
    parsed: ParsedContent
    guid: bytes
    spare: bytes
    address: bytes | None
    digest: bytes


def listed_entries(facts: FeedFacts, capture: Callable[[FeedEntry], ParsedContent]) -> list[ListedEntry]:
    """List the entries of a feed, oldest first, and one that is repeated once."""
    distinct = {_repetition(one, facts.site): one for one in reversed(facts.entries)}
    uses = Counter(one.url for one in distinct.values())
    found = []
    for one in distinct.values():
        # Many podcasts give their home page as the address of each episode.
        is_own = bool(one.url) and uses[one.url] == 1 and one.url != facts.site
        recording = next((part.url for part in one.enclosures), "")
        name = one.id if is_own or one.id != one.url else recording
        words = f"{one.title}\n{one.time}\n{one.text}"
        detail = one.url if is_own else f"{one.title or one.text}\n{one.time}\n{recording}"
        address = digest_of(one.url) if is_own else None
        guid, spare, parsed = digest_of(name or words), digest_of(f"{name}\n{detail}"), capture(one)
        digest = digest_of(repr((replace(one, id=""), parsed.tags)))
        found.append(ListedEntry(one, parsed, guid, spare, address, digest))
    return found


def _repetition(one: FeedEntry, site: str) -> tuple[object, ...]:
    """Select what is equal if a feed lists an entry twice."""
    time = one.time if one.url in ("", site, one.id) else None
    return one.id or one.text, one.url, one.title or one.text, one.enclosures, time


def keyed(
    db: sqlite3.Connection, entries: list[ListedEntry], before: Mapping[bytes, StoredEntry]
) -> dict[bytes, tuple[ListedEntry, StoredEntry | None]]:
    """Give each entry its key, and the remembered entry that it continues, which may have had another key."""

    @cache
    def record(key: bytes) -> Record | None:
        held = get_record(db, before[key].record)
        return None if held is None else held.record

    def same(one: ListedEntry, key: bytes) -> bool:
        return _is_same(one, before[key], record(key))

    uses = Counter(one.guid for one in entries)
    addresses = {one.address for one in entries if one.address}
    free = dict(before)
    recent = [key for key, one in before.items() if one.is_listed or one.address in addresses]
    # The surest signs come first, for all entries.
    rules: tuple[Callable[[ListedEntry], Iterable[bytes]], ...] = (
        lambda one: (key for key in (one.spare,) if key in free),
        lambda one: (key for key in (one.guid,) if key in free and same(one, key)),
        lambda one: (key for key in recent if key in free and same(one, key)),
        lambda one: (
            key
            for key in (one.guid,)
            if key in free and _is_corrected(one, before[key], record(key), is_shared=uses[key] > 1)
        ),
    )
    keys: dict[int, bytes] = {}
    for rule in rules:
        for number, one in enumerate(entries):
            if number not in keys and (key := next(iter(rule(one)), None)) is not None:
                keys[number] = key
                del free[key]
    found = {}
    for number, one in enumerate(entries):
        key = keys.get(number, b"")
        last = before.get(key)
        if key not in (one.guid, one.spare):
            key = one.spare if one.guid in before or uses[one.guid] > 1 else one.guid
        found[key] = one, last
    return found


def held_copy(db: sqlite3.Connection, one: ListedEntry) -> Record | None:
    """Find an item of this entry that no feed here knows. Earlier releases did not name its feed."""
    rows = db.execute(
        f"SELECT block FROM record WHERE url {'=' if one.parsed.url else 'IS'} ? AND dated IS ?"  # noqa: S608
        f" AND kind = 'bookmark' AND +author = {OWNER_SQL}"
        " AND head AND audience = 'private' AND item NOT IN (SELECT item FROM feed_entry)"
        " AND item NOT IN (SELECT twin FROM feed_twin)",
        (one.parsed.url, one.parsed.dated),
    )
    for record in (decode_stored(block) for (block,) in rows.fetchall()):
        if _has_title(body_of(record), one) and (
            (record.expires and one.address) or has_content(record, one.parsed)
        ):
            return record
    return None


def is_unchanged(db: sqlite3.Connection, one: ListedEntry, last: StoredEntry) -> bool:
    """Tell whether the item of an entry says all that the entry says."""
    held, new = get_record(db, last.record), one.parsed
    if held is None or not isinstance(item := held.record.body, Item):
        return False
    fields = (item.title, item.url, item.tags, held.record.dated)
    return fields == (new.title, new.url, new.tags, new.dated) and has_content(held.record, new)


def _is_same(one: ListedEntry, last: StoredEntry, record: Record | None) -> bool:
    """Tell whether two entries are one, whatever their ids."""
    same_address = one.address is not None and one.address == last.address
    if record is None or not isinstance(item := record.body, Item):
        # The user has retracted it, and it must not come again.
        return one.digest == last.digest
    time, same_title = one.entry.time, _has_title(item, one)
    if same_address:
        return same_title + (time is not None and time == record.dated) + has_content(record, one.parsed) >= 2
    if not same_title or time != record.dated:
        return False
    if item.url == one.parsed.url:
        return bool(time and time % _DAY_MS) or has_content(record, one.parsed)
    return bool(one.entry.text or time) and has_content(record, one.parsed)


def _is_corrected(one: ListedEntry, last: StoredEntry, record: Record | None, *, is_shared: bool) -> bool:
    """Tell whether an entry continues the one that had its id. `is_shared`: others have that id too."""
    if one.address is None or last.address is None:
        return not is_shared
    if one.address == last.address:
        return True
    if is_shared or record is None or not isinstance(item := record.body, Item):
        return not is_shared
    same_time = one.entry.time is not None and one.entry.time == record.dated
    return same_time or _has_title(item, one) or (bool(one.entry.text) and has_content(record, one.parsed))


def _has_title(item: Item, one: ListedEntry) -> bool:
    title = one.parsed.title
    return item.title == title or (len(item.title) > _TITLE_CHARS and title.startswith(item.title[:-1]))
