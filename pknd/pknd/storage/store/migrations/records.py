"""Migrations that read the held records again, the oldest first."""

from __future__ import annotations

from sqlite_utils import Database

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.model import Item
from pkn_protocol.records.relayed import KIND as RELAYED
from pknd.base import machine  # noqa: TID251 - a migration gets only the database
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.index.index import remove_document
from pknd.storage.store.records.audience_changes import MAY_BE_NOTICE, index_audience_changes, is_notice
from pknd.storage.store.records.drops import apply_drop
from pknd.storage.store.records.ingest import take_waiting
from pknd.storage.store.records.item_names import index_names
from pknd.storage.store.records.links import index_links
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, of_kind
from pknd.storage.store.records.owners import owner_of
from pknd.storage.store.records.places import refresh_place
from pknd.storage.store.records.remarks import REMARKS, add_remark
from pknd.storage.store.records.removal import remove_records
from pknd.storage.store.records.retract import remark_retraction
from pknd.storage.store.records.versions import refresh_item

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
    """Index held remarks, delete retracted ones that earlier programs kept, and open relayed ones."""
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
    for item in {decode_record(block).item for _, block in passed_on}:
        if item is not None:
            take_waiting(db.conn, item, now=machine.now())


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


def dropped_and_hidden_versions(db: Database) -> None:
    """Apply drops that an earlier program kept unread, and show edits that it hid after a change of kind."""
    create_places(db)
    # Earlier programs mark all records of unknown kinds, and for a drop the mark means a proof.
    db.execute("UPDATE record SET shown = 0 WHERE kind = 'drop'")
    for held in list(of_kind(db.conn, "drop")):
        if held.record.understood:
            apply_drop(db.conn, held.record)
            take_waiting(db.conn, held.record.item_id, now=held.received)
    for (item,) in db.execute(
        "SELECT DISTINCT item FROM record WHERE kind = 'page' AND item <> id"
    ).fetchall():
        refresh_item(db.conn, item)


_PLACES = (
    """CREATE TABLE IF NOT EXISTS place (
        record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,
        owner BLOB NOT NULL, circle TEXT, folder TEXT NOT NULL, position TEXT NOT NULL, title TEXT NOT NULL,
        name TEXT, filed INTEGER NOT NULL, picture INTEGER NOT NULL, attached INTEGER NOT NULL
    )""",
    "CREATE INDEX IF NOT EXISTS place_owner ON place(owner, folder, position) WHERE NOT attached",
    """CREATE INDEX IF NOT EXISTS place_circle ON place(circle, folder, position)
        WHERE circle IS NOT NULL AND NOT attached""",
    "CREATE INDEX IF NOT EXISTS place_attached ON place(owner, circle) WHERE attached",
)


def create_places(db: Database) -> None:
    """Add the table. An earlier migration that refreshes items needs it too."""
    for statement in _PLACES:
        db.execute(statement)


def places(db: Database) -> None:
    """Note the place of each item in the trees of its circle and its owner."""
    create_places(db)
    for (item,) in db.execute("SELECT DISTINCT item FROM record WHERE head AND shown").fetchall():
        refresh_place(db.conn, item)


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
    notices = f"SELECT rowid, block FROM record WHERE head AND {MAY_BE_NOTICE}"  # noqa: S608
    for row, block in db.execute(notices).fetchall():
        if is_notice(record := decode_record(block)) and owner_of(db.conn, record.item_id) == record.author:
            db.execute("UPDATE record SET head = 0 WHERE rowid = ?", (row,))
            db.execute("DELETE FROM place WHERE record = ?", (row,))
            remove_document(db.conn, row)
    # Search for the CBOR encoding of the field name.
    for row, block in db.execute("SELECT rowid, block FROM record WHERE instr(block, ?)", (b"\x63was",)):
        if isinstance(item := decode_record(block).body, Item):
            index_audience_changes(db.conn, [(row, item)])
