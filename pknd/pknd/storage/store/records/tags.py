"""The numbers of items with each tag, from the running totals in the table `tag_total`."""

# ruff: noqa: S608 (the SQL comes from the source, never from data)

import json
import sqlite3
from collections import defaultdict
from collections.abc import Collection

from pkn_protocol.records.ids import AuthorId
from pknd.storage.store.records.item_facts import TAGGINGS
from pknd.storage.store.records.visibility import (
    OPENED_OR_SHARED,
    by_known_sql,
    by_near_sql,
    no_feed_duplicate_sql,
    no_feed_entry_sql,
    no_hidden_lead_sql,
    not_carried_copy_sql,
)
from pknd.storage.store.settings import OWNER_SQL

_CHOSEN_AUTHORS = (
    "(SELECT author FROM author_total"
    " WHERE :authors IS NULL OR hex(author) IN (SELECT upper(value) FROM json_each(:authors)))"
)
"""Query for the authors whose keys the parameter `authors` lists in hex, or for all if it is NULL."""
_IS_FEEDS_TAG = "tag.tag IN (SELECT value FROM json_each(:feed_tags))"
_IS_SHOWN = (
    f"record.head AND record.shown AND {no_hidden_lead_sql()} AND {not_carried_copy_sql()}"
    f" AND {no_feed_duplicate_sql()}"
)
_IS_COUNTED = f"{_IS_SHOWN} AND (record.kind <> 'bookmark' OR {no_feed_entry_sql()} OR {_IS_FEEDS_TAG})"
_IS_USUALLY_COUNTED = (
    f"NOT (tag.is_public AND tag.author IN lead) AND (NOT tag.is_feed_entry OR {_IS_FEEDS_TAG})"
)
"""The part of `_IS_COUNTED` that the columns of `tag_total` can decide."""
_UNUSUAL_ITEMS = (
    f"{OPENED_OR_SHARED} UNION SELECT item FROM supplied"
    f" UNION SELECT twin FROM chosen CROSS JOIN feed_twin WHERE chosen.author = {OWNER_SQL}"
    f" UNION SELECT item FROM chosen CROSS JOIN feed_entry WHERE chosen.author = {OWNER_SQL}"
)
"""Query for the only items on which the two conditions can differ. Feed entries are the user's own."""
_TOTALS = (
    f"SELECT author, tag, items, in_circle OR {by_near_sql('tag')} AS known FROM tag_total AS tag"
    f" WHERE author IN chosen AND {_IS_USUALLY_COUNTED}"
)
_CORRECTIONS = (
    f"SELECT record.author, tag, ({_IS_COUNTED}) - ({_IS_USUALLY_COUNTED}), {by_known_sql()}"
    f" FROM ({_UNUSUAL_ITEMS}) CROSS JOIN record INDEXED BY record_head USING (item)"
    " CROSS JOIN counted_tag AS tag ON tag.record = record.rowid"
    " WHERE record.head AND +record.author IN chosen"
)
_GIVEN_BY_OTHERS = (
    "SELECT writer, tag, 1, 1 FROM (SELECT DISTINCT iif(:authors IS NULL, NULL, record.author) AS writer,"
    f" given.tag, given.item FROM (SELECT tag.tag, said.item FROM {TAGGINGS}) AS given"
    f" CROSS JOIN record ON record.item = given.item WHERE {_IS_SHOWN} AND +record.author IN chosen) AS other"
    " WHERE NOT EXISTS (SELECT 1 FROM record JOIN tag ON tag.record = record.rowid"
    f" WHERE record.item = other.item AND {_IS_COUNTED} AND tag.tag = other.tag"
    " AND +record.author = ifnull(writer, record.author))"
)
_LARGEST_TAGS = (
    f"WITH chosen AS {_CHOSEN_AUTHORS}, counts AS ("
    " SELECT iif(:authors IS NULL, NULL, author) AS writer, tag, sum(items) AS n,"
    " total(items * known) > 0 AS is_known"
    f" FROM ({_TOTALS} UNION ALL {_CORRECTIONS} UNION ALL {_GIVEN_BY_OTHERS}) GROUP BY writer, tag HAVING n"
    "), ranked AS ("
    " SELECT *, row_number() OVER (PARTITION BY writer ORDER BY is_known DESC, n DESC, tag) AS place"
    " FROM counts"
    ") SELECT writer, tag, n FROM ranked WHERE place <= :limit ORDER BY place"
)


def tag_counts(db: sqlite3.Connection, author: AuthorId | None, *, limit: int) -> list[tuple[str, int]]:
    """Count the visible items that have each tag. With `author`, count only that author's items.

    The categories of feeds are left out, unlike the tags that the user has given to a feed or an entry.

    A tag counts if it was given by the item's author, the user, a trusted person or a member of the item's
    circle.

    Tags that only strangers use come last.
    """
    return tag_counts_by_author(db, None if author is None else [author], limit=limit)[author]


def tag_counts_by_author(
    db: sqlite3.Connection, authors: Collection[AuthorId] | None, *, limit: int
) -> defaultdict[AuthorId | None, list[tuple[str, int]]]:
    """Find the `tag_counts` of several authors in one query. Without `authors`, the only key is None."""
    feed_tags = {tag.casefold() for (tag,) in db.execute("SELECT value FROM feed, json_each(tags)")}
    values = {
        "authors": None if authors is None else json.dumps([author.hex() for author in authors]),
        "limit": limit,
        "feed_tags": json.dumps(list(feed_tags)),
    }
    counts = defaultdict(list)
    for author, tag, count in db.execute(_LARGEST_TAGS, values):
        counts[author].append((tag, count))
    return counts
