"""The second part of a database upgrade: derived rows are computed again from the records.

It runs after all migrations, on the newest schema. A migration requests a recomputation by its name.

Each batch commits together with the position reached. So if the daemon is killed, its next start resumes
there. A recomputation must not change rows that are already right.
"""

# ruff: noqa: S608
import json
import sqlite3
from collections.abc import Callable, Sequence
from typing import NamedTuple

from pkn_protocol.control.status import LogLevel
from pkn_protocol.file_formats import LATEX_SUFFIXES, NOTEBOOK, PDF, STRUCTURED_SUFFIXES, suffix_of
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.codec import RecordError
from pkn_protocol.records.ids import parse_cid
from pkn_protocol.records.model import ABOUT_KINDS, Item
from pkn_protocol.records.recognised import RECOGNISED_MARK
from pkn_protocol.records.referrals import status_of
from pkn_protocol.search.believed import document_of
from pkn_protocol.text.inflection import LOCAL_STEMMERS
from pkn_protocol.text.languages import primary
from pknd.base import log
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.index.folder_words import folder_of, put_folder_words
from pknd.storage.store.index.index import NewDocument, add_documents
from pknd.storage.store.records.admission.former_members import is_denied_effect
from pknd.storage.store.records.admission.ingest import store_waiting_remarks
from pknd.storage.store.records.deleting.drops import apply_drop, find_forbidding_drop
from pknd.storage.store.records.deleting.removal import remove_records
from pknd.storage.store.records.deleting.retract import remark_retraction, undo_retraction
from pknd.storage.store.records.discussion.recognised import reindex_words
from pknd.storage.store.records.discussion.remarks import (
    IS_REMARK,
    add_remark,
    is_never_shown,
    remember_copy_or_enclosure,
)
from pknd.storage.store.records.fields import (
    FIELD_COLUMNS,
    FIELD_PLACEHOLDERS,
    fields_of,
    index_named_ids,
)
from pknd.storage.store.records.folders.folder_settings import add_folder_setting
from pknd.storage.store.records.items.audience_changes import index_audience_changes
from pknd.storage.store.records.items.item_names import index_names
from pknd.storage.store.records.items.links import index_links
from pknd.storage.store.records.items.own_trash import IS_WITHDRAWAL
from pknd.storage.store.records.items.places import put_new_items
from pknd.storage.store.records.items.states import STATE_KINDS
from pknd.storage.store.records.items.versions import PUBLIC_SCOPE, refresh_item, refresh_stale_items
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, PENDING, StoredRecord, get_by_rowid
from pknd.storage.store.records.sync import past
from pknd.storage.store.settings import OWNER_SQL
from pknd.storage.store.sources.shared_feeds import adopt_feed_entry
from pknd.storage.store.sources.web_pages import reindex_web_pages

_BATCH_RECORDS = 1000
_BatchFunction = Callable[[sqlite3.Connection, Sequence[StoredRecord]], None]


class Recomputation(NamedTuple):
    """One upgrade step. `rowid_query` selects rowids of `record`, and `apply` gets them in batches."""

    rowid_query: str
    apply: _BatchFunction


def recompute(db: sqlite3.Connection, report: Callable[[str], None] = lambda _: None) -> None:
    """Run the requested recomputations in the order of `RECOMPUTATIONS`, and `report` the progress."""
    progress_by_name = dict(db.execute("SELECT name, done FROM recomputation"))
    for step, name in enumerate(sorted(progress_by_name, key=list(RECOMPUTATIONS).index), 1):
        query, apply = RECOMPUTATIONS[name]
        rowids = sorted(rowid for (rowid,) in db.execute(query) if rowid > progress_by_name[name])
        for done_count in range(0, len(rowids), _BATCH_RECORDS):
            report(f"step {step} of {len(progress_by_name)}, {done_count:,} of {len(rowids):,} records")
            batch = rowids[done_count : done_count + _BATCH_RECORDS]
            with db:
                db.execute("BEGIN IMMEDIATE")
                apply(db, [stored for rowid in batch if (stored := _read_record(db, rowid))])
                refresh_stale_items(db)
                db.execute("UPDATE recomputation SET done = ? WHERE name = ?", (batch[-1], name))
        db.execute("DELETE FROM recomputation WHERE name = ?", (name,))


def _read_record(db: sqlite3.Connection, rowid: int) -> StoredRecord | None:
    try:
        return get_by_rowid(db, rowid)
    except (RecordError, BadEncoding) as error:
        # SQLite's check does not see a spoiled value. One such record must not lock the user out.
        log.event("store.record_unreadable", LogLevel.WARNING, row=rowid, error=error)
        return None


def _for_each_record(apply: Callable[[sqlite3.Connection, StoredRecord], object]) -> _BatchFunction:
    """Turn a function for one record into a function for a batch of records.

    The returned function logs and skips unreadable items.
    """

    def apply_to_all(db: sqlite3.Connection, batch: Sequence[StoredRecord]) -> None:
        for stored in batch:
            try:
                apply(db, stored)
            except (RecordError, BadEncoding) as error:
                # Another record of its item is spoiled.
                log.event("store.item_unreadable", LogLevel.WARNING, row=stored.rowid, error=error)

    return apply_to_all


def _refill_field_columns(db: sqlite3.Connection, batch: Sequence[StoredRecord]) -> None:
    db.executemany(
        f"UPDATE record SET ({FIELD_COLUMNS}) = ({FIELD_PLACEHOLDERS}) WHERE rowid = ?",
        [(*fields_of(stored.record), stored.rowid) for stored in batch],
    )
    index_named_ids(db, [(stored.rowid, stored.record) for stored in batch])


def _queue_for_indexing(db: sqlite3.Connection, version: StoredRecord, *, outdated: bool = False) -> None:
    """Queue a version for the background indexer."""
    insert_verb = "REPLACE INTO" if outdated else "INSERT OR IGNORE INTO"
    db.execute(f"{insert_verb} unread_document (doc, outdated) VALUES (?, ?)", (version.rowid, outdated))


def _reread_document(db: sqlite3.Connection, version: StoredRecord) -> None:
    if document_of(version.record) is not None:
        _queue_for_indexing(db, version)


def _reread_pdf(db: sqlite3.Connection, version: StoredRecord) -> None:
    if (kind := document_of(version.record)) and kind.media_type == PDF:
        _queue_for_indexing(db, version)


def _reread_office_file(db: sqlite3.Connection, version: StoredRecord) -> None:
    kind = document_of(version.record)
    body = version.record.body
    # A mail may have such a file attached.
    if kind and kind.suffixes[0] in (*STRUCTURED_SUFFIXES, ".eml"):
        db.execute("DELETE FROM document_text WHERE doc = ?", (version.rowid,))
        _queue_for_indexing(db, version)
    elif isinstance(body, Item) and body.payload and body.payload.type == "text/html":
        _queue_for_indexing(db, version, outdated=True)


def _reread_tables(db: sqlite3.Connection, version: StoredRecord) -> None:
    """Read heads, links and charts, and the workbooks that had no reader. The old text serves meanwhile."""
    if (kind := document_of(version.record)) and kind.suffixes[0] in STRUCTURED_SUFFIXES:
        _queue_for_indexing(db, version)


def _reread_transcript(db: sqlite3.Connection, version: StoredRecord) -> None:
    body = version.record.body
    if isinstance(body, Item) and ("->" in body.excerpt or "WEBVTT" in body.excerpt):
        _queue_for_indexing(db, version, outdated=True)


def _reread_research_file(db: sqlite3.Connection, version: StoredRecord) -> None:
    """Read forms' values, notebooks' tables and LaTeX's accents, and forget notebooks' removed cells."""
    kind = document_of(version.record)
    body = version.record.body
    if kind and kind.media_type in (PDF, NOTEBOOK):
        _queue_for_indexing(db, version)
    elif isinstance(body, Item) and suffix_of(body.name or "") in LATEX_SUFFIXES:
        _queue_for_indexing(db, version, outdated=True)


def _queue_for_restemming(db: sqlite3.Connection, version: StoredRecord) -> None:
    if isinstance(body := version.record.body, Item) and primary(body.lang or "") in LOCAL_STEMMERS:
        _queue_for_indexing(db, version, outdated=True)
        comments = db.execute(
            "INSERT OR IGNORE INTO unread_comment (record) SELECT rowid FROM record"
            " WHERE kind = 'comment' AND shown AND item = ? RETURNING record",
            (version.record.item_id,),
        ).fetchall()
        db.executemany("INSERT OR IGNORE INTO forgotten_document (doc) VALUES (?)", comments)


def _index_documents(db: sqlite3.Connection, batch: Sequence[StoredRecord]) -> None:
    add_documents(
        db, [NewDocument(version.rowid, version.record, version.scope == PUBLIC_SCOPE) for version in batch]
    )


def _index_item_fields(db: sqlite3.Connection, batch: Sequence[StoredRecord]) -> None:
    items = [(version.rowid, body) for version in batch if isinstance(body := version.record.body, Item)]
    for index in (index_links, index_names, index_audience_changes):
        index(db, items)


def _put_first_states(db: sqlite3.Connection, batch: Sequence[StoredRecord]) -> None:
    db.executemany("DELETE FROM item_state WHERE record = ?", [(version.rowid,) for version in batch])
    items = [
        (version.rowid, version.record, version.received)
        for version in batch
        if isinstance(version.record.body, Item)
    ]
    put_new_items(db, items)


def _index_folders(db: sqlite3.Connection, batch: Sequence[StoredRecord]) -> None:
    items = [
        (version.rowid, folder_of(db, version.rowid), body)
        for version in batch
        if isinstance(body := version.record.body, Item)
    ]
    put_folder_words(db, items)


def _index_remark(db: sqlite3.Connection, remark: StoredRecord) -> None:
    """Index a remark. If an earlier release kept the remark after its retraction, delete it instead."""
    if (retraction := remark_retraction(db, remark.record)) is not None:
        db.execute("INSERT OR IGNORE INTO retracted_record VALUES (?, ?)", (remark.record.id, retraction))
        remove_records(db, [remark.rowid])
        schedule_erasure(db)
    elif remark.record.kind in ABOUT_KINDS:
        add_remark(db, remark.rowid, remark.record)


def _hide_if_never_shown(db: sqlite3.Connection, comment: StoredRecord) -> None:
    if is_never_shown(comment.record):
        db.execute("UPDATE record SET shown = 0 WHERE rowid = ?", (comment.rowid,))
        db.execute("DELETE FROM news WHERE record = ?", (comment.rowid,))


def _convert_recognised_part(db: sqlite3.Connection, part: StoredRecord) -> None:
    """Convert a piece of OCR or transcript text that an earlier release stored as an ordinary comment."""
    _hide_if_never_shown(db, part)
    reindex_words(db, part.record)
    if find_forbidding_drop(db, part.record) is not None:
        remove_records(db, [part.rowid])
        schedule_erasure(db)
    elif is_denied_effect(db, part.record):
        db.execute("UPDATE record SET understood = 0 WHERE rowid = ?", (part.rowid,))


def _index_conversations(db: sqlite3.Connection, batch: Sequence[StoredRecord]) -> None:
    """Index the comments, retractions and attached notes that belong to forwarded questions.

    Also give effect to the forwarders' status reports, which earlier releases stored without effect.
    """
    _refill_field_columns(db, batch)
    for stored in batch:
        record = stored.record
        remember_copy_or_enclosure(db, record)
        if status_of(record) and record.understood and not is_denied_effect(db, record):
            db.execute("UPDATE record SET understood = 1 WHERE rowid = ?", (stored.rowid,))


def _convert_read_marks(db: sqlite3.Connection, _: Sequence[StoredRecord]) -> None:
    marks = db.execute("DELETE FROM setting WHERE key GLOB 'read:*' RETURNING value").fetchall()
    db.executemany(
        "INSERT OR IGNORE INTO read_mark (item, age, position, record)"
        " SELECT item, ?, ?, rowid FROM record WHERE id = ?",
        [
            (age, position, parse_cid(version))
            for (value,) in marks
            for age, text in enumerate(json.loads(value))
            for position, version in enumerate(text)
        ],
    )


_ROWIDS_WHERE = "SELECT rowid FROM record WHERE"
_SINGLE_EMPTY_BATCH_SQL = "SELECT 1 << 62"
"""SQL that yields one empty batch, for work that needs no records."""
_FROM_ITEMS_WITH_HISTORY = (
    f"FROM record WHERE kind IN ({STATE_KINDS}) AND item NOT NULL AND (item <> id OR NOT head)"
)
_MAY_BECOME_PAST = past.may_become_past_sql()
RECOMPUTATIONS = {
    "fields": Recomputation(f"{_ROWIDS_WHERE} kind <> '{PENDING}'", _refill_field_columns),
    "bridges": Recomputation(f"{_ROWIDS_WHERE} kind = 'drop'", _refill_field_columns),
    "comment_links": Recomputation(f"{_ROWIDS_WHERE} kind = 'comment'", _refill_field_columns),
    # These mark texts for the background reader.
    "web_pages": Recomputation(
        _SINGLE_EMPTY_BATCH_SQL,
        lambda db, _: reindex_web_pages(db, [near for (near,) in db.execute("SELECT * FROM near")]),
    ),
    "document_texts": Recomputation("SELECT doc FROM document", _for_each_record(_reread_document)),
    "local_stems": Recomputation(
        "SELECT doc FROM document WHERE lang <> ''", _for_each_record(_queue_for_restemming)
    ),
    "office_texts": Recomputation(
        "SELECT doc FROM document_text UNION SELECT doc FROM whole_document",
        _for_each_record(_reread_office_file),
    ),
    "transcripts": Recomputation("SELECT doc FROM whole_document", _for_each_record(_reread_transcript)),
    "research_files": Recomputation(
        "SELECT doc FROM document_text UNION SELECT doc FROM whole_document",
        _for_each_record(_reread_research_file),
    ),
    "stamped_scans": Recomputation(
        "SELECT doc FROM document_text WHERE problem IS NULL", _for_each_record(_reread_pdf)
    ),
    "tables": Recomputation(
        "SELECT doc FROM record CROSS JOIN document ON doc = record.rowid WHERE kind = 'file'"
        " UNION SELECT doc FROM document_text",
        _for_each_record(_reread_tables),
    ),
    "documents": Recomputation(f"{_ROWIDS_WHERE} head AND shown", _index_documents),
    "item_parts": Recomputation(
        f"{_ROWIDS_WHERE} kind IN ({ITEM_KIND_LIST}) EXCEPT SELECT record FROM version WHERE NOT is_distinct",
        _index_item_fields,
    ),
    "first_states": Recomputation(
        f"{_ROWIDS_WHERE} head AND item NOT IN (SELECT item {_FROM_ITEMS_WITH_HISTORY})", _put_first_states
    ),
    "item_states": Recomputation(
        f"SELECT max(rowid) {_FROM_ITEMS_WITH_HISTORY} GROUP BY item",
        _for_each_record(lambda db, stored: refresh_item(db, stored.record.item_id)),
    ),
    "attached_pages": Recomputation(
        f"{_ROWIDS_WHERE} kind = 'page' AND head AND item IN (SELECT item FROM item_state WHERE attached)",
        _for_each_record(lambda db, page: refresh_item(db, page.record.item_id)),
    ),
    "episode_files": Recomputation(
        f"{_ROWIDS_WHERE} kind = 'file' AND audience = 'private' AND head AND rowid IN (SELECT "
        "record FROM link)",
        _for_each_record(lambda db, version: refresh_item(db, version.record.item_id)),
    ),
    "remarks": Recomputation(
        f"{_ROWIDS_WHERE} {IS_REMARK} AND understood OR kind = 'relayed'", _for_each_record(_index_remark)
    ),
    "sign_offs": Recomputation(
        f"{_ROWIDS_WHERE} mark NOT NULL AND shown", _for_each_record(_hide_if_never_shown)
    ),
    "recognised_words": Recomputation(
        f"{_ROWIDS_WHERE} mark = '{RECOGNISED_MARK}'", _for_each_record(_convert_recognised_part)
    ),
    "drops": Recomputation(
        f"{_ROWIDS_WHERE} kind = 'drop' AND understood",
        _for_each_record(lambda db, drop: apply_drop(db, drop.record)),
    ),
    "endings": Recomputation(
        f"{_ROWIDS_WHERE} kind = 'drop' AND understood"
        " AND item IN (SELECT item FROM item_state WHERE ended NOT NULL)",
        _for_each_record(lambda db, drop: apply_drop(db, drop.record)),
    ),
    "relayed_remarks": Recomputation(
        "SELECT max(rowid) FROM record WHERE kind = 'relayed' AND inner IS NULL GROUP BY item",
        _for_each_record(
            lambda db, relay: store_waiting_remarks(db, relay.record.item_id, now=relay.received)
        ),
    ),
    "folder_settings": Recomputation(
        f"{_ROWIDS_WHERE} kind = 'place' AND item IS NULL AND understood",
        _for_each_record(lambda db, setting: add_folder_setting(db, setting.rowid, setting.record)),
    ),
    "feed_twins": Recomputation(
        f"{_ROWIDS_WHERE} kind = 'bookmark' AND expires NOT NULL AND item NOT IN (SELECT item FROM "
        "feed_entry)",
        _for_each_record(lambda db, bookmark: adopt_feed_entry(db, bookmark.record)),
    ),
    "conversations": Recomputation(
        f"{_ROWIDS_WHERE} kind IN ('comment', 'retraction') UNION ALL"
        f" {_ROWIDS_WHERE} kind = 'note' AND audience GLOB 'did:*' AND NOT instr(audience, '/')",
        _index_conversations,
    ),
    "speakers": Recomputation(
        f"{_ROWIDS_WHERE} is_derived OR mark = 'passed-on' OR kind = 'hidden'", _refill_field_columns
    ),
    "tells": Recomputation(f"{_ROWIDS_WHERE} kind = 'comment' AND audience IS NULL", _refill_field_columns),
    "read_marks": Recomputation(_SINGLE_EMPTY_BATCH_SQL, _convert_read_marks),
    "folder_words": Recomputation(
        "SELECT record FROM item_state WHERE filed AND folder <> '/'", _index_folders
    ),
    "past_versions": Recomputation(
        f"SELECT max(rowid) {_FROM_ITEMS_WITH_HISTORY} AND {_MAY_BECOME_PAST} GROUP BY item",
        _for_each_record(lambda db, stored: refresh_item(db, stored.record.item_id)),
    ),
    "past_remarks": Recomputation(
        f"{_ROWIDS_WHERE} {IS_REMARK} AND {_MAY_BECOME_PAST} AND rowid IN (SELECT record FROM replaced)",
        _for_each_record(lambda db, remark: past.after_remark(db, remark.record)),
    ),
    # 0.14.0 has taken the withdrawals by the user's upgraded computers for final deletions.
    "withdrawal_fields": Recomputation(
        f"{_ROWIDS_WHERE} kind = 'retraction' AND author = {OWNER_SQL}", _refill_field_columns
    ),
    "withdrawals": Recomputation(
        f"{_ROWIDS_WHERE} {IS_WITHDRAWAL}",
        _for_each_record(lambda db, withdrawal: undo_retraction(db, withdrawal.record)),
    ),
    "private_trash": Recomputation(
        "SELECT record FROM item_state WHERE circle IS NULL AND trashed NOT NULL",
        _for_each_record(lambda db, stored: refresh_item(db, stored.record.item_id)),
    ),
    "trash_fields": Recomputation(f"{_ROWIDS_WHERE} kind = 'place' AND sets_trash", _refill_field_columns),
    "trash_states": Recomputation(
        "SELECT max(rowid) FROM record WHERE kind IN ('place', 'retraction') AND sets_trash"
        " AND item NOT NULL GROUP BY item",
        _for_each_record(lambda db, stored: refresh_item(db, stored.record.item_id)),
    ),
}
"""All recomputations, in the order in which they run. Each may rely on the rows of earlier ones."""
