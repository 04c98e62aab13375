"""The schema, as migrations (SPEC, On disk). A migration that was released is never changed.

A new one raises `SCHEMA_VERSION` in `engine/database.py`.
"""

from __future__ import annotations

from typing import cast

from sqlite_utils import Database
from sqlite_utils.migrations import Migrations

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import counted_sketch
from pknd.storage.store.index.index import NewDocument, add_documents, remove_document, tidy_now
from pknd.storage.store.migrations import sql_only
from pknd.storage.store.migrations.m26_author_totals import author_totals
from pknd.storage.store.migrations.m34_item_states import item_states
from pknd.storage.store.migrations.m35_folder_settings import folder_settings
from pknd.storage.store.migrations.m36_kept_words import kept_words
from pknd.storage.store.migrations.m37_old_pages import old_pages
from pknd.storage.store.migrations.m39_change_marks import change_marks
from pknd.storage.store.migrations.m41_watching import watching
from pknd.storage.store.migrations.records import (
    audience_changes,
    handles,
    item_names,
    remarks,
)
from pknd.storage.store.migrations.sign_offs import sign_offs
from pknd.storage.store.migrations.texts import (
    document_texts,
    office_texts,
    term_vectors,
    web_pages,
    whole_texts,
    words,
)
from pknd.storage.store.rows import parts, select_in

MIGRATIONS = Migrations("pkn")

_FIRST = (
    # All held records, as synced (wire = 1) or opened from sealed ones (wire = 0). inner: the row of an
    # opened sealed record's content. head: no version replaces it. shown: it is understood and counts for its
    # item (SPEC, On disk, Invariants).
    """CREATE TABLE record (
        rowid INTEGER PRIMARY KEY,
        id BLOB NOT NULL UNIQUE,
        author BLOB NOT NULL,
        time INTEGER NOT NULL,
        kind TEXT NOT NULL,
        scope BLOB NOT NULL,
        period INTEGER NOT NULL,
        wire INTEGER NOT NULL,
        inner INTEGER REFERENCES record(rowid),
        item BLOB,
        audience TEXT,
        expires INTEGER,
        received INTEGER NOT NULL,
        understood INTEGER NOT NULL,
        head INTEGER NOT NULL DEFAULT 0,
        shown INTEGER NOT NULL DEFAULT 0,
        block BLOB NOT NULL
    )""",
    "CREATE INDEX record_period ON record(scope, author, period, time) WHERE wire",
    "CREATE INDEX record_item ON record(item) WHERE item IS NOT NULL",
    "CREATE INDEX record_listed ON record(time DESC) WHERE head AND shown",
    "CREATE INDEX record_kind ON record(kind, author)",
    "CREATE INDEX record_author ON record(author, time)",
    "CREATE INDEX record_inner ON record(inner) WHERE inner IS NOT NULL",
    "CREATE INDEX record_unopened ON record(scope) WHERE kind = 'sealed' AND inner IS NULL",
    "CREATE INDEX record_expires ON record(author, expires) WHERE expires IS NOT NULL",
    # Ids that a version replaces. Those records may arrive later.
    """CREATE TABLE replaced (
        old BLOB NOT NULL, record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,
        PRIMARY KEY (old, record)
    ) WITHOUT ROWID""",
    "CREATE INDEX replaced_record ON replaced(record)",
    """CREATE TABLE link (
        target BLOB NOT NULL, record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,
        PRIMARY KEY (target, record)
    ) WITHOUT ROWID""",
    "CREATE INDEX link_record ON link(record)",
    """CREATE TABLE tag (
        tag TEXT NOT NULL, record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,
        PRIMARY KEY (tag, record)
    ) WITHOUT ROWID""",
    "CREATE INDEX tag_record ON tag(record)",
    # owner: the author wrote the first version, so the retraction covers all authors' versions.
    """CREATE TABLE retracted (
        item BLOB, author BLOB, retraction BLOB NOT NULL, owner INTEGER NOT NULL, PRIMARY KEY (item, author)
    ) WITHOUT ROWID""",
    # Ids deleted by a retraction. Requests for them get the retraction.
    "CREATE TABLE retracted_record (id BLOB PRIMARY KEY, retraction BLOB NOT NULL) WITHOUT ROWID",
    # Pending erasure of block files or, for an empty CID, of traces in SQLite pages.
    "CREATE TABLE erasure (cid BLOB PRIMARY KEY) WITHOUT ROWID",
    """CREATE TABLE period_sum (
        scope BLOB, author BLOB, period INTEGER, count INTEGER NOT NULL, value BLOB NOT NULL,
        PRIMARY KEY (scope, author, period)
    )""",
    # The lowest (time, id) wanted of an author since quotas made room.
    "CREATE TABLE floor (author BLOB PRIMARY KEY, time INTEGER NOT NULL, id BLOB NOT NULL) WITHOUT ROWID",
    "CREATE TABLE device (device BLOB PRIMARY KEY, author BLOB NOT NULL, record BLOB NOT NULL) WITHOUT ROWID",
    "CREATE INDEX device_author ON device(author)",
    # place: 0 in data, 1 a file named by its CID, 2 part `position` of an own file.
    """CREATE TABLE block (
        cid BLOB PRIMARY KEY, size INTEGER NOT NULL, place INTEGER NOT NULL, data BLOB,
        own_file INTEGER REFERENCES own_file(rowid), position INTEGER
    )""",
    "CREATE INDEX block_own_file ON block(own_file) WHERE own_file IS NOT NULL",
    """CREATE TABLE own_file (
        rowid INTEGER PRIMARY KEY, path BLOB NOT NULL, size INTEGER NOT NULL, mtime_ns INTEGER NOT NULL,
        key BLOB
    )""",
    # The records that use a block. A reader of any of them may have it.
    """CREATE TABLE block_use (
        cid BLOB NOT NULL, record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,
        PRIMARY KEY (cid, record)
    ) WITHOUT ROWID""",
    "CREATE INDEX block_use_record ON block_use(record)",
    """CREATE TABLE payload (
        record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,
        cid BLOB NOT NULL, size INTEGER NOT NULL, complete INTEGER NOT NULL
    )""",
    "CREATE INDEX payload_cid ON payload(cid)",
    "CREATE INDEX payload_missing ON payload(complete) WHERE NOT complete",
    """CREATE TABLE peer (
        device BLOB PRIMARY KEY, author BLOB, addresses TEXT NOT NULL DEFAULT '[]', found TEXT NOT NULL,
        last_seen INTEGER, rtt_ms REAL, version TEXT, problem TEXT,
        bytes_in INTEGER NOT NULL DEFAULT 0, bytes_out INTEGER NOT NULL DEFAULT 0,
        violations INTEGER NOT NULL DEFAULT 0, refused_until INTEGER NOT NULL DEFAULT 0
    ) WITHOUT ROWID""",
    """CREATE TABLE person (
        author BLOB PRIMARY KEY, trust TEXT NOT NULL, petname TEXT UNIQUE COLLATE NOCASE,
        since INTEGER NOT NULL
    ) WITHOUT ROWID""",
    # Authors within the horizon, whose versions of others' pages count.
    "CREATE TABLE near (author BLOB PRIMARY KEY) WITHOUT ROWID",
    """CREATE TABLE epoch (
        tag BLOB PRIMARY KEY, secret BLOB NOT NULL, author BLOB NOT NULL, circle TEXT NOT NULL,
        made INTEGER NOT NULL, current INTEGER NOT NULL
    ) WITHOUT ROWID""",
    # Source files of the user's items, so that a repeated import makes no records.
    """CREATE TABLE source (
        path BLOB PRIMARY KEY, digest BLOB NOT NULL, item BLOB NOT NULL, record BLOB NOT NULL
    ) WITHOUT ROWID""",
    "CREATE INDEX source_digest ON source(digest)",
    "CREATE TABLE setting (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID",
    # The search index: frequency classes of stems by document, a document being a shown head.
    """CREATE TABLE posting (
        stem INTEGER, doc INTEGER, class INTEGER NOT NULL, PRIMARY KEY (stem, doc)
    ) WITHOUT ROWID""",
    # The newest postings, as sorted arrays for the documents from first to last.
    """CREATE TABLE recent_posting (
        rowid INTEGER PRIMARY KEY, first INTEGER NOT NULL, last INTEGER NOT NULL, joined INTEGER NOT NULL,
        entries BLOB NOT NULL
    )""",
    "CREATE INDEX recent_posting_joined ON recent_posting(joined)",
    """CREATE TABLE document (
        doc INTEGER PRIMARY KEY, length INTEGER NOT NULL, public INTEGER NOT NULL, lang TEXT NOT NULL
    )""",
    "CREATE INDEX document_lang ON document(lang)",
)


@MIGRATIONS(name="0001_first")
def first(db: Database) -> None:
    for statement in _FIRST:
        db.execute(statement)


@MIGRATIONS(name="0002_bytes_of_periods")
def bytes_of_periods(db: Database) -> None:
    """Store each period's size, so that quotas need not recount it."""
    db.execute("ALTER TABLE period_sum ADD COLUMN bytes INTEGER NOT NULL DEFAULT 0")
    db.execute(
        "UPDATE period_sum SET bytes = (SELECT coalesce(sum(length(block)), 0) FROM record WHERE wire"
        " AND record.scope = period_sum.scope AND record.author = period_sum.author"
        " AND record.period = period_sum.period)"
    )


_INDEX = (
    "DROP TABLE posting",
    "DROP TABLE recent_posting",
    "DROP TABLE document",
    """CREATE TABLE document (
        doc INTEGER PRIMARY KEY, length INTEGER NOT NULL, public INTEGER NOT NULL, lang TEXT NOT NULL
    )""",
    # Number and total length of documents by language.
    """CREATE TABLE document_total (
        public INTEGER, lang TEXT, documents INTEGER NOT NULL, length INTEGER NOT NULL,
        PRIMARY KEY (public, lang)
    ) WITHOUT ROWID""",
    # Removed documents that may still have postings.
    "CREATE TABLE forgotten_document (doc INTEGER PRIMARY KEY)",
    """CREATE TABLE recent_posting (
        rowid INTEGER PRIMARY KEY, count INTEGER NOT NULL, stems BLOB NOT NULL, codes BLOB NOT NULL,
        entries BLOB NOT NULL
    )""",
    "CREATE TABLE posting_run (run INTEGER PRIMARY KEY, level INTEGER NOT NULL, target INTEGER)",
    # Large columns come last, so that SQLite can skip them.
    """CREATE TABLE posting (
        rowid INTEGER PRIMARY KEY, run INTEGER NOT NULL, first INTEGER NOT NULL, last INTEGER NOT NULL,
        count INTEGER NOT NULL, stems BLOB NOT NULL, ends BLOB NOT NULL, publics BLOB NOT NULL,
        codes BLOB NOT NULL, entries BLOB NOT NULL
    )""",
    "CREATE UNIQUE INDEX posting_first ON posting(run, first)",
)
_INDEXED_AT_ONCE = 1000


@MIGRATIONS(name="0003_runs_of_postings")
def runs_of_postings(db: Database) -> None:
    """Rebuild the index with postings in sorted arrays instead of rows."""
    for statement in _INDEX:
        db.execute(statement)
    heads = "SELECT rowid, block, scope = x'' FROM record WHERE head AND shown ORDER BY rowid"
    found = db.conn.execute(heads)
    while rows := found.fetchmany(_INDEXED_AT_ONCE):
        add_documents(
            db.conn,
            [
                NewDocument(rowid, decode_record(block), bool(public), plain=True)
                for rowid, block, public in rows
            ],
        )


_NEWS = (
    # Items not yet checked for news. Numbers are never reused.
    """CREATE TABLE arrival (
        seq INTEGER PRIMARY KEY AUTOINCREMENT,
        record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE
    )""",
    "CREATE INDEX arrival_record ON arrival(record)",
    # seq: the arrival's. reason: NULL if it only matches a saved question.
    """CREATE TABLE news (
        seq INTEGER PRIMARY KEY,
        record INTEGER NOT NULL UNIQUE REFERENCES record(rowid) ON DELETE CASCADE, reason TEXT
    )""",
    """CREATE TABLE watch (
        number INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE COLLATE NOCASE,
        query TEXT NOT NULL, tags TEXT NOT NULL, author BLOB, kind TEXT, since INTEGER,
        made INTEGER NOT NULL, after INTEGER NOT NULL
    )""",
    """CREATE TABLE watch_match (
        watch INTEGER NOT NULL REFERENCES watch(number) ON DELETE CASCADE,
        record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE, PRIMARY KEY (watch, record)
    ) WITHOUT ROWID""",
    "CREATE INDEX watch_match_record ON watch_match(record)",
)


@MIGRATIONS(name="0004_news")
def news(db: Database) -> None:
    """Add tables for news and saved questions. Existing items are not news."""
    for statement in _NEWS:
        db.execute(statement)


@MIGRATIONS(name="0005_sketches_that_no_text_could_show")
def sketches_that_no_text_could_show(db: Database) -> None:
    """Reindex documents whose sketch fails `counted_sketch`."""
    rows = db.conn.execute("SELECT record.rowid, block FROM document JOIN record ON record.rowid = doc")
    # Collect only rowids, to save memory and rewrite the runs once.
    found = [
        rowid
        for rowid, block in rows
        if isinstance(item := decode_record(block).body, Item)
        and item.sketch is not None
        and counted_sketch(item) is None
    ]
    for rowid in found:
        remove_document(db.conn, rowid)
    tidy_now(db.conn)
    for part in parts(found, _INDEXED_AT_ONCE):
        again = select_in(db.conn, "SELECT rowid, block, scope = x'' FROM record WHERE rowid IN", part)
        add_documents(
            db.conn,
            [
                NewDocument(cast(int, rowid), decode_record(cast(bytes, block)), bool(public), plain=True)
                for rowid, block, public in again
            ],
        )


def _add_sql(name: str, statements: tuple[str, ...]) -> None:
    @MIGRATIONS(name=name)
    def migrate(db: Database) -> None:
        for statement in statements:
            db.execute(statement)


MIGRATIONS(name="0006_whole_texts")(whole_texts)
_add_sql("0007_imports", sql_only.IMPORTS)
_add_sql("0008_people", sql_only.PEOPLE)
MIGRATIONS(name="0009_remarks")(remarks)
_add_sql("0010_comment_words", sql_only.COMMENT_WORDS)


@MIGRATIONS(name="0011_media")
def media(db: Database) -> None:
    """Add pieces of own files, and schedule the reading of PDFs."""
    db.execute("ALTER TABLE own_file ADD COLUMN pieces TEXT")
    db.execute(
        "INSERT OR IGNORE INTO unread_document (doc) SELECT doc FROM document"
        " WHERE doc NOT IN (SELECT doc FROM whole_document)"
        " AND EXISTS (SELECT 1 FROM payload WHERE record = doc AND complete)"
    )


_add_sql("0012_invitations", sql_only.INVITATIONS)
_add_sql("0013_feeds", sql_only.FEEDS)
_add_sql("0014_folders", sql_only.FOLDERS)
_add_sql("0015_served_feeds", sql_only.SERVED_FEEDS)
MIGRATIONS(name="0016_web_pages")(web_pages)
_add_sql("0017_removed_devices", sql_only.REMOVED_DEVICES)
_add_sql("0018_own_settings", sql_only.OWN_SETTINGS)
_add_sql("0019_large_homes", sql_only.LARGE_HOMES)
MIGRATIONS(name="0020_term_vectors")(term_vectors)
MIGRATIONS(name="0021_handles")(handles)
MIGRATIONS(name="0022_document_texts")(document_texts)
# Earlier programs mark all records of unknown kinds, and for a drop the mark means a proof.
_add_sql("0023_versions", ("UPDATE record SET shown = 0 WHERE kind = 'drop'",))
_add_sql("0024_circle_links", sql_only.CIRCLE_INVITATIONS)
_add_sql("0025_circle_work", sql_only.CIRCLE_WORK)
MIGRATIONS(name="0026_author_totals")(author_totals)
_add_sql("0027_teams", sql_only.TEAMS)
_add_sql("0028_places", ())  # Its table was replaced by 0034.
MIGRATIONS(name="0029_item_names")(item_names)
MIGRATIONS(name="0030_words")(words)
MIGRATIONS(name="0031_moves")(audience_changes)
_add_sql("0032_seen_news", sql_only.SEEN_NEWS)
_add_sql("0033_embeddings", sql_only.EMBEDDINGS)
MIGRATIONS(name="0034_item_states")(item_states)
MIGRATIONS(name="0035_folder_settings")(folder_settings)
MIGRATIONS(name="0036_kept_words")(kept_words)
MIGRATIONS(name="0037_old_pages")(old_pages)
MIGRATIONS(name="0038_office_texts")(office_texts)
MIGRATIONS(name="0039_change_marks")(change_marks)
_add_sql("0040_threads", sql_only.THREADS)
MIGRATIONS(name="0041_watching")(watching)
_add_sql("0042_live_drafts", sql_only.LIVE_DRAFTS)
MIGRATIONS(name="0043_sign_offs")(sign_offs)
_add_sql("0044_marks_by_author", sql_only.MARKS_BY_AUTHOR)
