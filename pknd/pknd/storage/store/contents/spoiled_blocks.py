"""Blocks that the disk has lost or damaged. Their contents count as missing, so they are fetched again."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pknd.base import log
from pknd.storage.store.contents.blocks import get_block, has_block, is_own_file
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.engine.erasure import IN_FILE


def let_go_of_spoiled(
    db: sqlite3.Connection, files: BlockFiles, *, record: int | None = None, unless_of: AuthorId | None = None
) -> int:
    """Mark contents with a lost or damaged block as missing, and count those blocks.

    `record` limits this to one record, and `unless_of` spares an author's blocks. Damaged files stay until
    replaced, since no other device may have them and the disk may only be unplugged.
    """
    found = 0
    for cid in tuple(files.spoiled):
        if not _is_meant(db, cid, record, unless_of):
            continue
        if not has_block(db, cid) or is_own_file(db, cid):
            files.spoiled.discard(cid)
        elif get_block(db, files, cid) is None:
            let_go = db.execute(
                "UPDATE payload SET complete = 0"
                " WHERE complete AND record IN (SELECT record FROM block_use WHERE cid = ?)",
                (cid,),
            )
            found += 1
            if let_go.rowcount:
                log.event("store.block_forgotten", LogLevel.WARNING, cid=cid_text(cid))
    return found


def forget_lost_files(db: sqlite3.Connection, files: BlockFiles) -> int:
    """Forget blocks whose files are gone, and mark their contents as missing; return how many."""
    held = set(files.held())
    lost = [
        (cid,)
        for (cid,) in db.execute("SELECT cid FROM block WHERE place = ?", (IN_FILE,))
        if cid not in held
    ]
    db.executemany(
        "UPDATE payload SET complete = 0 WHERE record IN (SELECT record FROM block_use WHERE cid = ?)", lost
    )
    db.executemany("DELETE FROM block_use WHERE cid = ?", lost)
    db.executemany("DELETE FROM block WHERE cid = ?", lost)
    return len(lost)


def _is_meant(db: sqlite3.Connection, cid: Cid, record: int | None, unless_of: AuthorId | None) -> bool:
    users = db.execute(
        "SELECT record.rowid, record.author FROM block_use JOIN record ON record.rowid = block_use.record"
        " WHERE block_use.cid = ?",
        (cid,),
    ).fetchall()
    if record is not None:
        return any(row == record for row, _ in users)
    return all(author != unless_of for _, author in users)
