"""Followed feeds with their schedules and entries (SPEC, On disk)."""

import json
import sqlite3
from collections.abc import Collection, Iterable, Mapping, Sequence
from hashlib import blake2b
from itertools import batched
from typing import Any

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.recognised import RECOGNISED_MARK as WORDS
from pkn_protocol.records.sameness import address_of, canonical_address, host_of, page_key_of
from pkn_protocol.values import value_class
from pknd.formats.media.feed_facts import MAX_ENTRIES
from pknd.storage.store.records.item_facts import own_date_sql
from pknd.storage.store.records.lookup import ItemFilter, filter_clauses, stored_versions
from pknd.storage.store.rows import select_in
from pknd.storage.store.settings import OWNER_SQL
from pknd.storage.store.sources.feed_history import forget_history

_FEED_COLUMNS = (
    "number, url, title, site, tags, every, etag, modified, added, looked, due, not_before, failures, problem"
    ", first_url"
)
_ENTRY_COLUMNS = "feed, guid, address, digest, item, record, written, expires, listed"
_BATCH_SIZE = 500
IS_TOUCHED_BY_USER = (
    "EXISTS (SELECT 1 FROM record WHERE item = {}"  # noqa: S608
    f" AND +author = {OWNER_SQL} AND (+kind <> 'bookmark' OR expires IS NULL))"
)
"""SQL for an entry that the user has edited, remarked on or deleted."""
_DAY_MS = 86_400_000
_DOWNLOADS = (
    "(SELECT rowid, item, head, expires, signer FROM record INDEXED BY record_download"  # noqa: S608
    f" WHERE kind = 'file' AND author = {OWNER_SQL} AND audience = 'private' AND expires NOT NULL)"
    " AS file CROSS JOIN link ON link.record = file.rowid"
)
"""SQL for the expiring versions of downloaded files. The column `target` is their feed entry."""
_REMARKED_ITEMS = (
    "SELECT item FROM record WHERE kind IN ('comment', 'rating', 'tagging', 'share')"  # noqa: S608
    f" AND author = {OWNER_SQL} AND rowid NOT IN (SELECT rowid FROM record WHERE mark = '{WORDS}')"
)
_ITEMS_TO_KEEP = (
    f"{_REMARKED_ITEMS} UNION SELECT target FROM {_DOWNLOADS} WHERE file.item IN ({_REMARKED_ITEMS})"  # noqa: S608
    " OR EXISTS (SELECT 1 FROM record WHERE item = file.item AND head AND expires IS NULL)"
)
"""SQL for the items that must not expire.

These are the items that the user has remarked on, and the feed entries whose downloaded file the user has
remarked on or edited.
"""
_IS_BACK_CATALOGUE_SQL = (
    "SELECT 1 FROM feed_entry AS own CROSS JOIN feed ON number = own.feed"  # noqa: S608
    " CROSS JOIN record AS old ON old.id = own.record WHERE own.item = ? AND old.dated <= feed.added"
    " AND EXISTS (SELECT 1 FROM enclosure WHERE enclosure.item = own.item) AND"
    " (SELECT 1 FROM feed_entry AS other LEFT JOIN record AS new ON new.id = other.record"
    "  WHERE other.feed = own.feed AND coalesce(new.dated, other.written) > old.dated"
    f"  LIMIT 1 OFFSET {MAX_ENTRIES - 1})"
)
"""SQL that tells whether an episode belongs to its podcast's back catalogue.

Such an episode is older than the user's subscription, and is not among the feed's newest episodes. When the
newer episodes are counted, a deleted episode counts as newer, since it has lost its date.
"""
_IS_ITEM_MISSING_SQL = "NOT EXISTS (SELECT 1 FROM record WHERE item = own.item)"
_IS_ENTRY_UNREAD_SQL = "EXISTS (SELECT 1 FROM news WHERE about = record.item AND reason = 'feed')"


@value_class
class StoredFeed:
    """A followed feed, as a row of table `feed`. Times are in ms."""

    number: int
    url: str
    title: str = ""
    site: str = ""
    tags: tuple[str, ...] = ()
    every: int | None = None
    """The interval between refreshes, or None for the default."""
    etag: str | None = None
    modified: str | None = None
    added: int = 0
    looked: int | None = None
    """The time of the last refresh."""
    due: int | None = 0
    """The time of the next refresh, or None once the feed has ended."""
    not_before: int = 0
    """The earliest time at which the feed may be fetched again, or 0."""
    failures: int = 0
    problem: str | None = None
    """A message about what is wrong with the feed.

    If `failures` is 0, the message reports a new address of the feed that pkn has not followed.
    """
    first_url: str = ""


@value_class
class StoredEntry:
    """A feed entry, with the item that was made from it."""

    feed: int
    guid: bytes
    """The digest of the entry's id in the feed."""
    address: bytes | None
    """The digest of the entry's URL."""
    digest: bytes
    """The digest of the entry's whole content."""
    item: Cid
    record: Cid
    """The id of the item's version that was made from the entry."""
    written_at: int
    expires: int | None
    is_listed: bool = True
    """Whether the feed still has the entry."""


@value_class
class StoredEnclosure:
    """An entry's media file, with its claimed `size` or 0."""

    url: str
    media_type: str
    size: int


def digest_of(text: str) -> bytes:
    return blake2b(text.encode("utf-8", "replace"), digest_size=16).digest()


def all_feeds(db: sqlite3.Connection) -> list[StoredFeed]:
    rows = db.execute(f"SELECT {_FEED_COLUMNS} FROM feed ORDER BY title COLLATE NOCASE, number")  # noqa: S608
    return [_feed_from_row(row) for row in rows]


def feed_by_number(db: sqlite3.Connection, number: int) -> StoredFeed | None:
    row = db.execute(f"SELECT {_FEED_COLUMNS} FROM feed WHERE number = ?", (number,)).fetchone()  # noqa: S608
    return None if row is None else _feed_from_row(row)


def feed_by_url(db: sqlite3.Connection, url: str) -> StoredFeed | None:
    row = db.execute(f"SELECT {_FEED_COLUMNS} FROM feed WHERE url = ?", (url,)).fetchone()  # noqa: S608
    return None if row is None else _feed_from_row(row)


def add_feed(db: sqlite3.Connection, feed: StoredFeed) -> int:
    """Store a new feed, and return its assigned number."""
    columns = _FEED_COLUMNS.partition(", ")[2]
    values = _feed_values(feed)
    placeholders = ", ".join("?" * len(values))
    cursor = db.execute(f"INSERT INTO feed ({columns}) VALUES ({placeholders}) RETURNING number", values)  # noqa: S608
    return int(cursor.fetchone()[0])


def put_feed(db: sqlite3.Connection, feed: StoredFeed) -> None:
    """Update a feed, unless it was removed meanwhile."""
    columns = " = ?, ".join(_FEED_COLUMNS.split(", ")[1:])
    db.execute(
        f"UPDATE OR IGNORE feed SET {columns} = ? WHERE number = ?",  # noqa: S608
        (*_feed_values(feed), feed.number),
    )


def remove_feed(db: sqlite3.Connection, number: int) -> None:
    """Remove a feed and its news. Its entries stay as items."""
    db.execute(
        "DELETE FROM news WHERE reason = 'feed' AND record IN (SELECT rowid FROM record WHERE item IN"
        " (SELECT item FROM feed_entry WHERE feed = ?))",
        (number,),
    )
    db.execute("DELETE FROM feed WHERE number = ?", (number,))
    forget_history(db, number)


def entries_of(db: sqlite3.Connection, feed: int) -> dict[bytes, StoredEntry]:
    """Return a feed's entries by the digest of their id."""
    rows = db.execute(f"SELECT {_ENTRY_COLUMNS} FROM feed_entry WHERE feed = ?", (feed,))  # noqa: S608
    return {entry.guid: entry for entry in map(_entry_from_row, rows)}


def entries_elsewhere(db: sqlite3.Connection, feed: int, urls: Collection[str]) -> dict[str, StoredEntry]:
    """Find the entries that other feeds than `feed` have at these URLs, in any spelling."""
    entries: dict[str, StoredEntry] = {}
    for host in set(map(host_of, urls)):
        for origin in (f"http{secure}://{www}{host}" for secure in ("", "s") for www in ("", "www.")):
            rows = db.execute(
                "SELECT url, entry.* FROM record INDEXED BY record_url CROSS JOIN"  # noqa: S608
                f" (SELECT {_ENTRY_COLUMNS} FROM feed_entry) AS entry ON entry.item = record.item"
                " WHERE url >= ?1 AND url < ?1 || char(0x10ffff) AND head"
                " AND feed <> ?2 AND address NOT NULL",
                (origin, feed),
            )
            entries |= {canonical_address(url): _entry_from_row(row) for url, *row in rows}
    # A deleted entry has only the digest of its address left.
    url_by_digest = {digest_of(url): url for url in urls}
    for batch in batched(url_by_digest, _BATCH_SIZE):
        for row in select_in(db, f"SELECT {_ENTRY_COLUMNS} FROM feed_entry WHERE address IN", batch):  # noqa: S608
            entry = _entry_from_row(row)
            if entry.feed != feed:
                entries[canonical_address(url_by_digest[entry.address or b""])] = entry
    return {url: entries[address] for url in urls if (address := canonical_address(url)) in entries}


def items_in_other_feeds(db: sqlite3.Connection, feed: int) -> set[Cid]:
    """List the items of a feed's entries that another feed lists too."""
    rows = db.execute(
        "SELECT own.item FROM feed_entry AS own CROSS JOIN feed_entry AS other ON other.item = own.item"
        " WHERE own.feed = ?1 AND other.feed <> ?1",
        (feed,),
    )
    return {Cid(item) for (item,) in rows}


def episode_key(db: sqlite3.Connection, entry: Record) -> bytes | None:
    """Return the key that tells an entry from others of its feed with the same link, if there may be any."""
    row = db.execute(
        "SELECT feed, guid, address, site FROM feed_entry JOIN feed ON number = feed WHERE item = ?"
        " ORDER BY feed",
        (entry.item_id,),
    ).fetchone()
    if row is not None:
        feed, guid, address, site = row
        other_urls = db.execute(
            "SELECT url FROM feed_entry AS other CROSS JOIN record ON id = other.record"
            " WHERE feed = ? AND other.item <> ? AND url NOT NULL",
            (feed, entry.item_id),
        )
        other_addresses = {canonical_address(url) for (url,) in (*other_urls, (site,))}
        return bytes(guid) if address is None or address_of(entry) in other_addresses else None
    # The user no longer follows the feed.
    keys = (page_key_of(version.record) for version in stored_versions(db, entry.item_id))
    return next((key.episode for key in keys if key and key.episode), None)


def entries_to_keep(db: sqlite3.Connection) -> list[Cid]:
    """List the feed entries that would expire, but that the user wants to keep.

    The user has remarked on each such entry, or has remarked on or edited its downloaded file. Entries of
    feeds that are no longer followed are included.
    """
    rows = db.execute(
        f"SELECT DISTINCT item FROM record INDEXED BY record_head WHERE item IN ({_ITEMS_TO_KEEP}) AND head"  # noqa: S608
        f" AND author = {OWNER_SQL} AND kind = 'bookmark' AND audience = 'private' AND expires NOT NULL"
    )
    return [Cid(item) for (item,) in rows]


def downloads_to_prolong(db: sqlite3.Connection, device: bytes, *, now: int) -> list[tuple[Cid, int | None]]:
    """List the downloaded files that would expire before their feed entry, with the entry's expiry time.

    Some entries get a new expiry time every few hours. So a file is listed only if the entry outlasts it by
    more than an eighth of the file's remaining time.

    The device that wrote the file's record lists the file a day earlier than other devices. So two devices
    rarely both write a new version.
    """
    return db.execute(
        f"SELECT file.item, entry.expires FROM {_DOWNLOADS} CROSS JOIN item_state"  # noqa: S608
        " ON item_state.item = coalesce((SELECT kept FROM feed_twin WHERE twin = target), target)"
        " CROSS JOIN record AS entry ON entry.rowid = item_state.record"
        " WHERE file.head AND entry.head AND entry.kind = 'bookmark'"
        " AND (entry.expires IS NULL OR entry.expires - file.expires > max(file.expires - ?1, 0) / 8)"
        " AND (file.signer = ?2 OR min(entry.time + ?3, file.expires - ?3) < ?1) GROUP BY file.item",
        (now, device, _DAY_MS),
    ).fetchall()


def record_entry_version(db: sqlite3.Connection, version: Record) -> None:
    """Point an item's entries in all feeds to its new version, with that version's expiry time."""
    values = (version.id, version.expires, version.item_id)
    db.execute("UPDATE feed_entry SET record = ?, expires = ? WHERE item = ?", values)


def removable_entries(db: sqlite3.Connection, feed: int) -> list[Cid]:
    """List the items of a feed's entries that can be deleted together with the feed.

    The user has not edited or remarked on these entries, and no other feed has them.
    """
    rows = db.execute(
        "SELECT item FROM feed_entry AS one WHERE feed = ?1 AND expires IS NOT NULL"  # noqa: S608
        " AND EXISTS (SELECT 1 FROM record WHERE id = one.record AND head)"
        " AND NOT EXISTS (SELECT 1 FROM feed_entry AS other WHERE other.item = one.item AND other.feed <> ?1)"
        f" AND item NOT IN ({_ITEMS_TO_KEEP})",
        (feed,),
    )
    items = [Cid(item) for (item,) in rows]
    duplicates_query = (
        f"SELECT twin FROM feed_twin WHERE NOT {IS_TOUCHED_BY_USER.format('twin')} AND kept = ?"  # noqa: S608
    )
    return items + [
        Cid(duplicate) for item in items for (duplicate,) in db.execute(duplicates_query, (item,))
    ]


def put_entries(db: sqlite3.Connection, entries: Iterable[StoredEntry]) -> None:
    """Store entries, unless their feed was removed meanwhile."""
    for entry in entries:
        db.execute(
            f"INSERT OR REPLACE INTO feed_entry ({_ENTRY_COLUMNS}) SELECT ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9"  # noqa: S608
            " WHERE EXISTS (SELECT 1 FROM feed WHERE number = ?1) AND ?5 NOT IN (SELECT twin FROM feed_twin)",
            (
                entry.feed,
                entry.guid,
                entry.address,
                entry.digest,
                entry.item,
                entry.record,
                entry.written_at,
                entry.expires,
                entry.is_listed,
            ),
        )


def rename_entries(db: sqlite3.Connection, feed: int, keys: Iterable[tuple[bytes, bytes]]) -> None:
    """Replace the `guid` keys of a feed's entries, given as (old, new) pairs."""
    db.executemany(
        "UPDATE OR IGNORE feed_entry SET guid = ? WHERE feed = ? AND guid = ?",
        [(new, feed, old) for old, new in keys],
    )


def update_listed_entries(db: sqlite3.Connection, feed: int, guids: Collection[bytes], *, now: int) -> None:
    """Record which entries a feed still has.

    An entry that the feed no longer has is forgotten once its item has expired.
    """
    db.execute("UPDATE feed_entry SET listed = 0 WHERE feed = ?", (feed,))
    db.executemany(
        "UPDATE feed_entry SET listed = 1 WHERE feed = ? AND guid = ?", [(feed, guid) for guid in guids]
    )
    db.execute("DELETE FROM feed_entry WHERE feed = ? AND NOT listed AND expires <= ?", (feed, now))


def entry_counts(db: sqlite3.Connection, *, now: int) -> dict[int, tuple[int, int]]:
    """Map each feed to the number of its unexpired entries and the number of unread ones."""
    rows = db.execute(
        f"SELECT feed, count(*), sum({_IS_ENTRY_UNREAD_SQL}) FROM feed_entry AS record"  # noqa: S608
        " WHERE EXISTS (SELECT 1 FROM item_state CROSS JOIN record AS head ON head.rowid = item_state.record"
        " WHERE item_state.item = record.item AND live AND (head.expires IS NULL OR head.expires > ?))"
        " GROUP BY feed",
        (now,),
    )
    return {feed: (total, unread) for feed, total, unread in rows}


def entry_rows(db: sqlite3.Connection, feed: int | None, *, now: int) -> list[tuple[int, Cid, bool]]:
    """List feed entries as (rowid, item, is unread), newest first. If `feed` is None, list all feeds."""
    clause, values = filter_clauses(ItemFilter(now=now, one_per_item=True))
    return db.execute(
        f"SELECT record.rowid, record.item, {_IS_ENTRY_UNREAD_SQL} FROM"  # noqa: S608
        " (SELECT DISTINCT item FROM feed_entry WHERE coalesce(feed = ?, 1)) AS entry"
        f" CROSS JOIN record ON record.item = entry.item WHERE {clause}"
        f" ORDER BY min({own_date_sql()}, record.time) DESC, record.rowid DESC",
        (feed, *values),
    ).fetchall()


def feed_of(db: sqlite3.Connection, item: Cid) -> tuple[int, str] | None:
    """Return the number and title of an item's feed."""
    row = db.execute(
        "SELECT number, title FROM feed_entry JOIN feed ON number = feed WHERE item = ?"
        " ORDER BY number LIMIT 1",
        (item,),
    ).fetchone()
    return None if row is None else (int(row[0]), str(row[1]))


def feed_title(db: sqlite3.Connection, record: Record) -> str | None:
    """Return the title of the feed that an entry is from, or None for other items."""
    if record.audience != "private" or not record.is_item:
        return None
    row = feed_of(db, record.item_id)
    expiring_query = "SELECT 1 FROM record WHERE item = ? AND expires NOT NULL"
    is_entry = row or (record.kind == "bookmark" and db.execute(expiring_query, (record.item_id,)).fetchone())
    return (row[1] if row else "") or body_of(record).feed or ("a feed" if is_entry else None)


def is_feed_news(db: sqlite3.Connection, item: Cid, *, is_later_version: bool) -> bool:
    """Tell whether an item is a feed entry that should appear in the news.

    A later version of an entry appears only if the user has not yet seen the news of an earlier version.
    """
    if db.execute("SELECT 1 FROM feed_entry WHERE item = ? LIMIT 1", (item,)).fetchone() is None:
        return False
    if db.execute(_IS_BACK_CATALOGUE_SQL, (item,)).fetchone():
        return False
    unseen_query = (
        "SELECT 1 FROM news JOIN record ON record.rowid = news.record WHERE record.item = ? LIMIT 1"
    )
    return not is_later_version or db.execute(unseen_query, (item,)).fetchone() is not None


def put_enclosures(db: sqlite3.Connection, item: Cid, enclosures: Sequence[StoredEnclosure]) -> None:
    db.execute("DELETE FROM enclosure WHERE item = ?", (item,))
    db.executemany(
        "INSERT INTO enclosure (item, position, url, type, size) VALUES (?, ?, ?, ?, ?)",
        [
            (item, position, enclosure.url, enclosure.media_type, enclosure.size)
            for position, enclosure in enumerate(enclosures)
        ],
    )


def enclosures_of(db: sqlite3.Connection, item: Cid) -> list[StoredEnclosure]:
    rows = db.execute("SELECT url, type, size FROM enclosure WHERE item = ? ORDER BY position", (item,))
    return [StoredEnclosure(*row) for row in rows]


def put_transcript_addresses(
    db: sqlite3.Connection, feed: int, urls_by_guid: Mapping[bytes, Sequence[str]]
) -> None:
    """Store the transcript URLs of a feed's entries, given by each entry's `guid`."""
    db.executemany(
        "REPLACE INTO feed_transcript SELECT item, ? FROM feed_entry WHERE feed = ? AND guid = ?",
        [(json.dumps(urls), feed, guid) for guid, urls in urls_by_guid.items() if urls],
    )


def transcript_addresses(db: sqlite3.Connection, item: Cid) -> list[str]:
    row = db.execute("SELECT urls FROM feed_transcript WHERE item = ?", (item,)).fetchone()
    return [] if row is None else list(json.loads(row[0]))


def forget_orphaned_entry_data(db: sqlite3.Connection) -> None:
    """Forget the enclosures, transcript URLs and duplicate marks of items that are no longer stored."""
    db.execute("DELETE FROM feed_twin WHERE NOT EXISTS (SELECT 1 FROM record WHERE item = twin)")
    for table in ("enclosure", "feed_transcript"):
        db.execute(f"DELETE FROM {table} AS own WHERE {_IS_ITEM_MISSING_SQL}")  # noqa: S608


def _feed_from_row(row: Any) -> StoredFeed:
    number, url, title, site, tags, *rest = row
    return StoredFeed(number, url, title, site, tuple(json.loads(tags)), *rest)


def _feed_values(feed: StoredFeed) -> tuple[object, ...]:
    values = [getattr(feed, name) for name in _FEED_COLUMNS.split(", ")[1:]]
    values[3] = json.dumps(feed.tags, ensure_ascii=False)
    return tuple(values)


def _entry_from_row(row: Any) -> StoredEntry:
    feed, guid, address, digest, item, record, written, expires, listed = row
    return StoredEntry(feed, guid, address, digest, Cid(item), Cid(record), written, expires, bool(listed))
