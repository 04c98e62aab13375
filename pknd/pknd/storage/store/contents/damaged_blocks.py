"""Handling of blocks that the disk has lost or damaged.

A content with such a block is marked as missing, so that it is fetched again.
"""

import sqlite3
from collections.abc import Iterable

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pknd.base import log
from pknd.storage.store.block_places import IN_BLOCK_FILE
from pknd.storage.store.contents.blocks import MAX_IN_ROW_BYTES, get_block, has_block, is_in_own_file
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.settings import DEVICE, LOST_CONTENT


def mark_damaged_as_missing(
    db: sqlite3.Connection,
    files: BlockFiles,
    *,
    record: int | None = None,
    except_author: AuthorId | None = None,
) -> int:
    """Mark each content that has a lost or damaged block as missing. Return the number of such blocks.

    With `record`, only that record's blocks are considered. With `except_author`, that author's blocks are
    skipped.

    A damaged block's file is not deleted until a good copy replaces it. There may be no copy on any other
    device, and the disk may only be unplugged.
    """
    count = 0
    for cid in tuple(files.damaged_cids):
        if not _block_matches_record_filter(db, cid, record, except_author):
            continue
        if not has_block(db, cid) or is_in_own_file(db, cid):
            files.damaged_cids.discard(cid)
        elif get_block(db, files, cid) is None:
            update = db.execute(
                "UPDATE payload SET complete = 0"
                " WHERE complete AND record IN (SELECT record FROM block_use WHERE cid = ?)",
                (cid,),
            )
            count += 1
            if update.rowcount:
                log.event("store.block_forgotten", LogLevel.WARNING, cid=cid_text(cid))
    return count


def forget_lost_files(db: sqlite3.Connection, files: BlockFiles) -> int:
    """Delete the rows of blocks whose files are gone, and mark the affected contents as missing.

    Return the number of those blocks.
    """
    lost_cids = list_lost_files(db, files)
    forget_blocks(db, lost_cids)
    return len(lost_cids)


def note_lost_own_contents(db: sqlite3.Connection, me: AuthorId | None) -> None:
    """Note the user's missing contents after a repair, so that backups keep an earlier one with them.

    A large content from another of the user's computers may never have been here.
    """
    versions = db.execute(
        "SELECT id FROM payload JOIN record ON record.rowid = payload.record"
        " WHERE NOT complete AND head AND shown AND author = ? AND (signer = ? OR size <= ?)",
        (me, DEVICE.get(db), MAX_IN_ROW_BYTES),
    )
    for (version,) in versions.fetchall():
        LOST_CONTENT.of(version).put(db, b"")


def list_lost_files(db: sqlite3.Connection, files: BlockFiles) -> list[Cid]:
    stored_cids = set(files.stored_cids())
    rows = db.execute(f"SELECT cid FROM block WHERE place = {IN_BLOCK_FILE}")  # noqa: S608
    return [cid for (cid,) in rows if cid not in stored_cids]


def forget_blocks(db: sqlite3.Connection, cids: Iterable[Cid]) -> None:
    """Delete the rows of blocks, and mark the affected contents as missing."""
    lost = [(cid,) for cid in cids]
    db.executemany(
        "UPDATE payload SET complete = 0 WHERE record IN (SELECT record FROM block_use WHERE cid = ?)", lost
    )
    db.executemany("DELETE FROM block_use WHERE cid = ?", lost)
    db.executemany("DELETE FROM block WHERE cid = ?", lost)


def _block_matches_record_filter(
    db: sqlite3.Connection, cid: Cid, record: int | None, except_author: AuthorId | None
) -> bool:
    using_records = db.execute(
        "SELECT record.rowid, record.author FROM block_use JOIN record ON record.rowid = block_use.record"
        " WHERE block_use.cid = ?",
        (cid,),
    ).fetchall()
    if record is not None:
        return any(row == record for row, _ in using_records)
    return all(author != except_author for _, author in using_records)
