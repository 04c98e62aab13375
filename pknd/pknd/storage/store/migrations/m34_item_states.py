"""One stored state for each item. Drops and `place` records that earlier programs kept unread take effect."""

from __future__ import annotations

from sqlite_utils import Database

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.model import Item
from pknd.storage.store.migrations.m37_old_pages import VERSION_LIST
from pknd.storage.store.records.drops import apply_drop
from pknd.storage.store.records.ingest import take_waiting
from pknd.storage.store.records.item_names import index_names
from pknd.storage.store.records.places import put_new_items
from pknd.storage.store.records.versions import STATE_KINDS, refresh_stale

_AT_ONCE = 1000
_STATEMENTS = (
    "DROP TABLE IF EXISTS place",
    # record: the head that stands for the item. live: it has heads, and is not in the trash. state: NULL
    # while the first version is the item's only record. The other columns are copies, for queries.
    """CREATE TABLE item_state (
        record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, item BLOB NOT NULL UNIQUE,
        owner BLOB, circle TEXT, live INTEGER NOT NULL, folder TEXT, position TEXT NOT NULL,
        title TEXT NOT NULL, name TEXT, filed INTEGER NOT NULL, picture INTEGER NOT NULL,
        attached INTEGER NOT NULL, trashed INTEGER, state BLOB
    )""",
    "CREATE INDEX state_owner ON item_state(owner, folder, position) WHERE live AND NOT attached",
    """CREATE INDEX state_circle ON item_state(circle, folder, position)
        WHERE circle IS NOT NULL AND live AND NOT attached""",
    "CREATE INDEX state_attached ON item_state(owner, circle) WHERE attached",
    "CREATE INDEX state_trashed ON item_state(circle, trashed) WHERE trashed IS NOT NULL",
    # Items whose state is refreshed before the commit. by_records: more than their texts has changed.
    "CREATE TABLE stale_item (item BLOB PRIMARY KEY, by_records INTEGER NOT NULL) WITHOUT ROWID",
    """CREATE TRIGGER state_text_changed AFTER UPDATE OF complete ON payload WHEN new.complete <> old.complete
    BEGIN
        INSERT INTO stale_item SELECT item, 0 FROM record CROSS JOIN item_state USING (item)
        WHERE record.rowid = new.record AND state IS NOT NULL AND item NOT IN (SELECT item FROM stale_item);
    END""",
    # lists: NULL for a present admin, and the digest of the departures of a former one.
    "CREATE TABLE admin (circle TEXT, author BLOB, lists BLOB, PRIMARY KEY (circle, author)) WITHOUT ROWID",
    # The sealed records of former admins that keep admin right.
    """CREATE TABLE admin_record (
        circle TEXT, author BLOB, id BLOB, PRIMARY KEY (circle, author, id)
    ) WITHOUT ROWID""",
    f"""INSERT INTO stale_item SELECT DISTINCT item, 1 FROM record
        WHERE kind IN ({STATE_KINDS}) AND item IS NOT NULL AND (item <> id OR NOT head)""",  # noqa: S608
)


def item_states(db: Database) -> None:
    for statement in (*_STATEMENTS, *VERSION_LIST):
        db.execute(statement)
    conn = db.conn
    plain = conn.execute(
        "SELECT rowid, block FROM record WHERE head AND item NOT IN (SELECT item FROM stale_item)"
    )
    while rows := plain.fetchmany(_AT_ONCE):
        records = ((row, decode_record(block)) for row, block in rows)
        put_new_items(conn, [(row, one, one.body) for row, one in records if isinstance(one.body, Item)])
    refresh_stale(conn)
    renamed = "SELECT rowid, block FROM record WHERE item <> id AND instr(block, CAST('hformerly' AS BLOB))"
    bodies = ((row, decode_record(block).body) for row, block in conn.execute(renamed).fetchall())
    index_names(conn, [(row, body) for row, body in bodies if isinstance(body, Item)])
    for (block,) in conn.execute("SELECT block FROM record WHERE kind = 'drop' AND understood").fetchall():
        apply_drop(conn, decode_record(block))
    waiting = "SELECT item, max(received) FROM record WHERE kind = 'relayed' AND inner IS NULL GROUP BY item"
    for item, received in conn.execute(waiting).fetchall():
        take_waiting(conn, item, now=received)
