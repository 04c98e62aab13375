"""Feeds and entries that come from the user's other devices (SPEC, Devices, Feeds).

While two devices are not connected, each makes its own item from the same feed entry. After they sync, each
device shows the item that it had first. The other item is a duplicate, is listed in table `feed_twin`, and
expires unseen.

The duplicate is not deleted, since that could destroy a comment on it that has not arrived yet. If the
user has worked on both items, `pknd.feeds.duplicates` merges them.
"""

import sqlite3
from dataclasses import replace

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.feed_entries import read_feed_entry
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pknd.storage.store.news.arrivals import queue_arrivals
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import decode_stored
from pknd.storage.store.settings import OWNER
from pknd.storage.store.sources.feeds import (
    IS_TOUCHED_BY_USER,
    StoredEnclosure,
    StoredEntry,
    StoredFeed,
    add_feed,
    digest_of,
    put_enclosures,
    put_entries,
)


def follow_feed(db: sqlite3.Connection, feed: StoredFeed) -> StoredFeed:
    """Store a new feed, and assign to it the entries that have already arrived from other devices."""
    feed = replace(feed, first_url=feed.first_url or feed.url)
    feed = replace(feed, number=add_feed(db, feed))
    query = "SELECT rowid, block FROM record WHERE feed_url IN (?, ?) ORDER BY time"
    rows = db.execute(query, (feed.first_url, feed.url)).fetchall()
    for _, block in rows:
        adopt_feed_entry(db, decode_stored(block))
    queue_arrivals(db, [row for row, _ in rows])
    return feed


def adopt_feed_entry(db: sqlite3.Connection, record: Record) -> None:
    """Assign a received version to its feed, if the version is a feed entry."""
    if (record.kind, record.audience) != ("bookmark", "private") or record.author != OWNER.get(db):
        return
    item = record.item_id
    mark = read_feed_entry(record)
    if mark is None:
        if record.expires and record.item is None:
            url = body_of(record).url
            title = body_of(record).title
            db.execute(
                "INSERT OR IGNORE INTO feed_twin SELECT ?1, entry.item FROM feed_entry AS entry"
                " CROSS JOIN record ON id = entry.record"
                " CROSS JOIN item_state ON item_state.item = entry.item"
                " WHERE (address = ? OR address IS NULL AND url IS ? AND title = ? AND dated NOT NULL)"
                " AND dated IS ? AND entry.item <> ?1 AND signer <> ?",
                (item, digest_of(url or ""), url, title, record.dated, record.by),
            )
        return
    put_enclosures(db, item, [StoredEnclosure(*enclosure) for enclosure in mark.enclosures])
    if not (
        feed := db.execute("SELECT number FROM feed WHERE ? IN (first_url, url)", (mark.feed,)).fetchone()
    ):
        return
    existing_row = db.execute(
        "SELECT item FROM feed_entry WHERE item = ?1 OR (address = ?2 AND feed <> ?3)"
        " OR (feed = ?3 AND (digest = ?4 OR guid = ?5 AND address IS ?2)) ORDER BY item <> ?1",
        (item, mark.address, feed[0], mark.digest, mark.guid),
    ).fetchone()
    if existing_row is None:
        # Some feeds give one id to all entries.
        same_guid_rows = db.execute(
            "SELECT 1 FROM feed_entry WHERE feed = ? AND guid = ?", (feed[0], mark.guid)
        )
        digests = (mark.digest if same_guid_rows.fetchone() else mark.guid, mark.address, mark.digest)
        put_entries(db, [StoredEntry(feed[0], *digests, item, record.id, record.time, record.expires)])
    elif existing_row[0] == item:
        db.execute(
            "UPDATE feed_entry SET written = ?1, digest = ?, record = ?, expires = ?"
            " WHERE item = ? AND written < ?1",
            (record.time, mark.digest, record.id, record.expires, item),
        )
    else:
        db.execute("INSERT OR IGNORE INTO feed_twin VALUES (?, ?)", (item, existing_row[0]))


def duplicates_both_touched(db: sqlite3.Connection) -> list[tuple[Cid, Cid]]:
    """List the pairs of (duplicate, shown item) of which the user has worked on both."""
    query = (
        f"SELECT twin, kept FROM feed_twin WHERE {IS_TOUCHED_BY_USER.format('twin')}"  # noqa: S608
        f" AND {IS_TOUCHED_BY_USER.format('kept')}"
    )
    return [(Cid(duplicate), Cid(kept)) for duplicate, kept in db.execute(query)]


def preferred_duplicates(db: sqlite3.Connection) -> list[tuple[Cid, Cid]]:
    """List the duplicates that should replace the item that is shown, each in a pair with that item.

    The user has edited, remarked on or deleted only the duplicate, or the shown item was merged into it, or
    only the duplicate is left.
    """
    query = (
        f"SELECT twin, kept, {IS_TOUCHED_BY_USER.format('kept')} FROM feed_twin"  # noqa: S608
        f" WHERE {IS_TOUCHED_BY_USER.format('twin')}"
    )
    return [
        (Cid(duplicate), Cid(kept))
        for duplicate, kept, is_kept_touched in db.execute(query).fetchall()
        if not is_kept_touched or _outlives(db, duplicate, kept)
    ]


def _outlives(db: sqlite3.Connection, duplicate: Cid, kept: Cid) -> bool:
    """Tell whether `kept` was merged into `duplicate`, or was deleted while `duplicate` remains."""
    state = state_of(db, duplicate)
    return kept in state.earlier_items or (bool(state.heads) and current_version(db, kept) is None)


def show_preferred_duplicates(db: sqlite3.Connection) -> None:
    """Show each of the `preferred_duplicates`. The item that was shown so far becomes the duplicate."""
    for pair in preferred_duplicates(db):
        if not db.execute("DELETE FROM feed_twin WHERE twin = ? AND kept = ?", pair).rowcount:
            continue  # A third duplicate has just taken the place.
        db.execute("UPDATE feed_twin SET kept = ?1 WHERE kept = ?2", pair)
        db.execute("REPLACE INTO feed_twin VALUES (?2, ?1)", pair)
        db.execute("DELETE FROM news WHERE about = ?", pair[1:])
        db.execute("UPDATE feed_entry SET item = ?1, record = ?1 WHERE item = ?2", pair)
