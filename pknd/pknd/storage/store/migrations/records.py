"""Migrations that read the held records again, the oldest first."""

from __future__ import annotations

from sqlite_utils import Database

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.model import Item
from pkn_protocol.records.relayed import KIND as RELAYED
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.audience_changes import index_audience_changes
from pknd.storage.store.records.item_names import index_names
from pknd.storage.store.records.links import index_links
from pknd.storage.store.records.lookup import ITEM_KIND_LIST
from pknd.storage.store.records.remarks import REMARKS, add_remark
from pknd.storage.store.records.removal import remove_records
from pknd.storage.store.records.retract import remark_retraction

_REMARKS = (
    # With the kind, the versions of an item are found without reading the remarks on it.
    "DROP INDEX record_item",
    "CREATE INDEX record_item ON record(item, kind) WHERE item IS NOT NULL",
    # These find an author's newest remark on an item, and the remarks that count.
    f"CREATE INDEX record_remark ON record(item, kind, author, time) WHERE {REMARKS}",
    f"CREATE INDEX record_remark_shown ON record(item, kind, author) WHERE {REMARKS} AND shown",
    """CREATE TABLE rating (
        record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,
        item BLOB NOT NULL, author BLOB NOT NULL, time INTEGER NOT NULL, expires INTEGER,
        value INTEGER NOT NULL
    )""",
    # A covering index for all reads of ratings.
    "CREATE INDEX rating_item ON rating(item, time, author, value, expires)",
    "CREATE INDEX rating_author ON rating(author, item)",
    # Earlier programs showed every remark.
    f"UPDATE record SET shown = 0 WHERE {REMARKS}",  # noqa: S608
)


def remarks(db: Database) -> None:
    """Index held remarks, and delete retracted ones that earlier programs kept."""
    for statement in _REMARKS:
        db.execute(statement)
    rows = db.conn.execute(f"SELECT rowid, block FROM record WHERE {REMARKS} AND understood").fetchall()  # noqa: S608
    for rowid, block in rows:
        add_remark(db.conn, rowid, decode_record(block))
    gone = []
    passed_on = db.conn.execute("SELECT rowid, block FROM record WHERE kind = ?", (RELAYED,)).fetchall()
    for rowid, block in (*rows, *passed_on):
        record = decode_record(block)
        by = remark_retraction(db.conn, record)
        if by is not None:
            db.conn.execute(
                "INSERT OR IGNORE INTO retracted_record (id, retraction) VALUES (?, ?)", (record.id, by)
            )
            gone.append(rowid)
    if gone:
        remove_records(db.conn, gone)
        erasure_needed(db.conn)


def handles(db: Database) -> None:
    """Index the records that newer peers sent while this program did not know their fields."""
    # By a handle, links name an item that had no id yet.
    db.execute(
        "CREATE TABLE handle (record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,"
        " handle BLOB NOT NULL)"
    )
    db.execute("CREATE INDEX handle_value ON handle(handle)")
    # Search for the CBOR encodings of the field names.
    found = "SELECT rowid, block FROM record WHERE instr(block, ?) OR instr(block, ?)"
    for row, block in db.conn.execute(found, (b"\x67targets", b"\x66handle")):
        if isinstance(item := decode_record(block).body, Item):
            index_links(db.conn, [(row, item)])


_AT_ONCE = 1000


def item_names(db: Database) -> None:
    """Index titles and file names."""
    db.execute(
        "CREATE TABLE item_name (name TEXT NOT NULL,"
        " record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,"
        " is_file INTEGER NOT NULL, folder TEXT, PRIMARY KEY (record, name)) WITHOUT ROWID"
    )
    db.execute("CREATE INDEX item_name_name ON item_name(name, folder)")
    found = db.conn.execute(f"SELECT rowid, block FROM record WHERE kind IN ({ITEM_KIND_LIST})")  # noqa: S608
    while rows := found.fetchmany(_AT_ONCE):
        bodies = ((row, decode_record(block).body) for row, block in rows)
        index_names(db.conn, [(row, body) for row, body in bodies if isinstance(body, Item)])


def audience_changes(db: Database) -> None:
    """Index the records that newer peers sent while this program did not know their fields."""
    # Items that take the place of earlier ones.
    db.execute(
        "CREATE TABLE moved (old BLOB, record INTEGER REFERENCES record(rowid) ON DELETE CASCADE,"
        " PRIMARY KEY (old, record)) WITHOUT ROWID"
    )
    db.execute("CREATE INDEX moved_record ON moved(record)")
    # Search for the CBOR encoding of the field name.
    for row, block in db.execute("SELECT rowid, block FROM record WHERE instr(block, ?)", (b"\x63was",)):
        if isinstance(item := decode_record(block).body, Item):
            index_audience_changes(db.conn, [(row, item)])
