"""Triggers that tell when the unread news or the rosters in memory are outdated."""

from __future__ import annotations

from sqlite_utils import Database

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
        (f"{act} ON {table} WHEN EXISTS (SELECT 1 FROM news)", "NULL")  # noqa: S608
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
_ROSTER_CHANGES = (
    "INSERT ON record WHEN new.kind = 'grant'",
    "DELETE ON record WHEN old.kind = 'grant'",
    "INSERT ON epoch",
    "DELETE ON epoch",
    "UPDATE OF author, secret ON epoch",
)
_ROSTERS = (
    # One row. A counter would repeat itself after a rollback.
    "CREATE TABLE roster_stamp (stamp BLOB NOT NULL)",
    "INSERT INTO roster_stamp VALUES (randomblob(16))",
    *(
        f"CREATE TRIGGER roster_change_{number} AFTER {write}"  # noqa: S608
        " BEGIN UPDATE roster_stamp SET stamp = randomblob(16); END"
        for number, write in enumerate(_ROSTER_CHANGES)
    ),
    "CREATE INDEX record_grant ON record(scope, author, time, id) WHERE kind = 'grant'",
    "DROP INDEX record_head",
    "CREATE INDEX record_head ON record(item, author) WHERE head",
)


def change_marks(db: Database) -> None:
    for statement in (*_NEWS_LOG, *_ROSTERS):
        db.execute(statement)
