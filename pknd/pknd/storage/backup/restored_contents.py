"""The check of an unpacked backup's contents, after which its database lists only what is really there.

Each block is held against its hash. A matching copy is taken from the backup, from the user's original file,
or from the home that the backup replaces.
"""

import os
import sqlite3
from contextlib import closing, suppress
from typing import NamedTuple

from pkn_protocol.records.ids import AuthorId, Cid
from pknd.storage.backup.contents import (
    Damage,
    Progress,
    count_own_items,
    find_damage,
    is_intact,
    list_lacks,
    names_of,
    rows_using,
)
from pknd.storage.home import Home
from pknd.storage.store.block_places import IN_BLOCK_FILE
from pknd.storage.store.contents.blocks import adopt_block_files, get_block
from pknd.storage.store.contents.damaged_blocks import forget_blocks, list_lost_files
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.engine.connections import configure_for_queries
from pknd.storage.store.engine.database import read_only_uri
from pknd.storage.store.settings import LEFT_OUT_CONTENT, LOST_CONTENT


class RestoredContents(NamedTuple):
    """The number of the user's items, the names of lacking ones, and the number of others' to fetch again."""

    items: int
    lacking: tuple[str, ...]
    left_out: int


def settle_contents(new_home: Home, old_home: Home, me: AuthorId, progress: Progress) -> RestoredContents:
    """Give each block of an unpacked backup a matching copy, or else mark its content as missing."""
    with (
        closing(sqlite3.connect(new_home.database, isolation_level=None)) as db,
        closing(_ReplacedHome(old_home)) as replaced,
    ):
        configure_for_queries(db)
        db.execute("PRAGMA temp_store = MEMORY")
        db.execute("PRAGMA secure_delete = ON")
        db.execute("BEGIN IMMEDIATE")
        files = BlockFiles(new_home.blocks)
        damage = _mend_database(db, replaced, progress)
        absent_blocks = _find_absent_blocks(db, files, replaced, progress)
        lost_rows = rows_using(db, absent_blocks | _choose_over_originals(db, files, replaced, progress))
        lacks = list_lacks(db, me, lost_rows, damage)
        left_out = _mark_as_missing(db, absent_blocks | damage.blocks, me)
        db.execute("COMMIT")
        return RestoredContents(count_own_items(db, me), names_of(lacks), left_out)


class _ReplacedHome:
    """Source of blocks and records in the earlier home, whose database may be missing, damaged or newer."""

    def __init__(self, home: Home) -> None:
        self.files = BlockFiles(home.blocks)
        self._db: sqlite3.Connection | None = None
        with suppress(sqlite3.Error):
            self._db = sqlite3.connect(read_only_uri(home.database), uri=True)

    def read(self, query: str, cid: Cid) -> bytes | None:
        """Return the bytes that a query finds for a CID, if they match it."""
        with suppress(sqlite3.Error):
            row = self._db.execute(query, (cid,)).fetchone() if self._db else None
            if row and is_intact(cid, row[0]):
                return bytes(row[0])
        return None

    def close(self) -> None:
        if self._db is not None:
            self._db.close()


def _mend_database(db: sqlite3.Connection, replaced: _ReplacedHome, progress: Progress) -> Damage:
    """Replace the damaged records and blocks inside the database. Return those without a good copy."""
    damage = find_damage(db, progress)
    for cid in list(damage.blocks):
        if block := replaced.read("SELECT data FROM block WHERE cid = ?", cid):
            db.execute("UPDATE block SET data = ? WHERE cid = ?", (block, cid))
            damage.blocks.remove(cid)
    for row in list(damage.records):
        (cid,) = db.execute("SELECT id FROM record WHERE rowid = ?", (row,)).fetchone()
        if block := replaced.read("SELECT block FROM record WHERE id = ?", cid):
            db.execute("UPDATE record SET block = ? WHERE rowid = ?", (block, row))
            damage.records.remove(row)
    return damage


def _find_absent_blocks(
    db: sqlite3.Connection, files: BlockFiles, replaced: _ReplacedHome, progress: Progress
) -> set[Cid]:
    absent_blocks = set()
    rows = db.execute(f"SELECT cid FROM block WHERE place = {IN_BLOCK_FILE}").fetchall()  # noqa: S608
    for (cid,) in rows:
        progress(0, 0, "checking")
        if not _provide_file(cid, files, replaced):
            absent_blocks.add(cid)
    return absent_blocks


def _provide_file(cid: Cid, files: BlockFiles, replaced: _ReplacedHome) -> bool:
    """Tell whether the new home has a matching file for a block, after trying the earlier home's."""
    if is_intact(cid, files.read(cid)):
        return True
    path = files.path(cid)
    path.unlink(missing_ok=True)
    block = None
    with suppress(OSError):
        block = replaced.files.read(cid)
    if block is None or not is_intact(cid, block):
        return False
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    try:
        # The earlier home is kept, and a link takes no further room.
        os.link(replaced.files.path(cid), path)
    except OSError:
        path.write_bytes(block)
    return True


def _choose_over_originals(
    db: sqlite3.Connection, files: BlockFiles, replaced: _ReplacedHome, progress: Progress
) -> set[Cid]:
    """Use the backup's blocks in place of the originals that a release up to 0.14 pointed at.

    Return the blocks that have no matching copy, not even in their original.
    """
    lost_blocks = set()
    for (cid,) in db.execute("SELECT cid FROM block WHERE own_file NOT NULL").fetchall():
        progress(0, 0, "checking")
        if _provide_file(cid, files, replaced):
            adopt_block_files(db, [cid])
        elif not _is_in_original(db, files, cid):
            lost_blocks.add(cid)
    return lost_blocks


def _is_in_original(db: sqlite3.Connection, files: BlockFiles, cid: Cid) -> bool:
    try:
        return get_block(db, files, cid) is not None
    except OriginalChanged:
        return False


def settle_earlier_restore(db: sqlite3.Connection, files: BlockFiles, me: AuthorId) -> None:
    """Mark as missing the contents that a release up to 0.12 restored only as rows, without their files."""
    own_query = "SELECT 1 FROM block_use JOIN record ON record.rowid = record WHERE cid = ? AND author = ?"
    lost_blocks = list_lost_files(db, files)
    _mark_as_missing(db, {cid for cid in lost_blocks if not db.execute(own_query, (cid, me)).fetchone()}, me)


def _mark_as_missing(db: sqlite3.Connection, blocks: set[Cid], me: AuthorId) -> int:
    """Forget blocks, and note their versions. Return the number of others' contents that are to be fetched.

    The user's own versions count as lacking in each later backup, so that an earlier one with them is kept.
    """
    left_out = 0
    for row in rows_using(db, blocks):
        versions = db.execute(
            "SELECT id, author, head AND shown AND complete FROM record"
            " JOIN payload ON payload.record = record.rowid WHERE record.rowid = ?",
            (row,),
        )
        for version, author, was_held in versions.fetchall():
            if author == me:
                LOST_CONTENT.of(version).put(db, b"")
            elif was_held:
                LEFT_OUT_CONTENT.of(version).put(db, b"")
                left_out += 1
    forget_blocks(db, blocks)
    return left_out
