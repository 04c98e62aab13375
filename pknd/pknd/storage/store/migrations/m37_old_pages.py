"""Tables and indexes that keep costs level for pages with many versions, comments or unread entries."""

from __future__ import annotations

from sqlite_utils import Database

from pknd.storage.store.records.versions import refresh_stale

VERSION_LIST = (
    # facts: a hash of all that makes a version distinct.
    """CREATE TABLE IF NOT EXISTS version (
        record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, item BLOB NOT NULL,
        number INTEGER NOT NULL, facts BLOB NOT NULL, is_distinct INTEGER NOT NULL
    )""",
    "CREATE INDEX IF NOT EXISTS version_number ON version(item, number)",
    "CREATE INDEX IF NOT EXISTS version_distinct ON version(item, facts, is_distinct) WHERE is_distinct",
)
"""Migration 34 needs these too, since it computes states."""
_STATEMENTS = (
    "CREATE INDEX record_head ON record(item) WHERE head",
    """CREATE INDEX record_comment ON record(item, time, id, author, audience, expires, kind, shown)
        WHERE kind = 'comment' AND shown""",
    """CREATE INDEX record_marked ON record(item)
        WHERE kind = 'comment' AND instr(block, CAST('dmark' AS BLOB))""",
    """CREATE INDEX record_patch ON record(item)
        WHERE kind = 'comment' AND instr(block, CAST('epatch' AS BLOB))""",
    "ALTER TABLE news ADD COLUMN about BLOB",
    "UPDATE news SET about = (SELECT item FROM record WHERE record.rowid = news.record)",
    "CREATE INDEX news_about ON news(about, reason)",
    # The vectors of a version that was current, until those of the next one are made from them.
    """CREATE TABLE former_embedding (
        record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, item BLOB NOT NULL UNIQUE,
        vectors BLOB NOT NULL, sentences BLOB NOT NULL
    )""",
    # A summary alone does not displace passages.
    """CREATE TRIGGER embedding_outdated BEFORE DELETE ON document BEGIN
        INSERT OR REPLACE INTO former_embedding SELECT doc, item, vectors, sentences
        FROM embedding CROSS JOIN record ON record.rowid = doc WHERE doc = old.doc
        AND (length(sentences) OR item NOT IN (SELECT item FROM former_embedding));
    END""",
    """INSERT OR REPLACE INTO stale_item SELECT item, 1 FROM item_state
        WHERE state IS NOT NULL AND item NOT IN (SELECT item FROM version)""",
)
_ACTS = (("INSERT", "new"), ("UPDATE", "new"), ("DELETE", "old"))
_HAS_NEWS = "WHEN EXISTS (SELECT 1 FROM news WHERE about = {}.item)"
_NEWS_CHANGES = (
    *((f"{act} ON news", f"{row}.about") for act, row in _ACTS),
    *(
        (f"{act} ON {table} {_HAS_NEWS.format(row)}", f"{row}.item")
        for table in ("record", "item_state", "feed_entry")
        for act, row in _ACTS
    ),
    ("INSERT ON watch_match", "(SELECT about FROM news WHERE record = new.record)"),
    *(
        (f"{act} ON {table} WHEN EXISTS (SELECT 1 FROM news)", "NULL")
        for table in ("person", "near", "circle_member", "watch")
        for act, _ in _ACTS
    ),
)
"""The writes that can change what is unread, each with the item. NULL stands for all items."""
_NEWS_LOG = (
    "CREATE TABLE news_change (seq INTEGER PRIMARY KEY, item BLOB)",
    """CREATE TRIGGER news_change_added AFTER INSERT ON news_change
        BEGIN DELETE FROM news_change WHERE seq <= new.seq - 1000; END""",
    *(
        f"CREATE TRIGGER news_change_{number} AFTER {write}"  # noqa: S608
        f" BEGIN INSERT INTO news_change (item) VALUES ({item}); END"
        for number, (write, item) in enumerate(_NEWS_CHANGES)
    ),
)


def old_pages(db: Database) -> None:
    for statement in (*VERSION_LIST, *_STATEMENTS, *_NEWS_LOG):
        db.execute(statement)
    refresh_stale(db.conn)
