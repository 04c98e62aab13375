"""`python -m pknd.storage.repair HOME check|run`: look for damage in the database of a home, or repair it.

For `pkn repair` alone: it prints one JSON document. While it repairs it holds the home's lock, so that
neither a daemon nor a second repair begins. The home changes only when the new database is whole and on disk.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import sqlite3
import sys
from collections.abc import Sequence
from dataclasses import asdict, field
from pathlib import Path

from pkn_protocol.control.codec import to_json
from pkn_protocol.control.errors import ErrorCode, ErrorReply
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.recovery import TRUSTED
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import dataclass, value_class
from pkn_system import system
from pkn_system.home import home_folder
from pknd.base import machine  # noqa: TID251 - an entry point
from pknd.base.advice import all_in_words
from pknd.base.errors import DomainError
from pknd.storage.home import open_home
from pknd.storage.keys.device_record import kept_device_record
from pknd.storage.keys.secrets import known_author, read_device_key
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.spoiled_blocks import forget_lost_files
from pknd.storage.store.engine.backups import good_backups, made_at
from pknd.storage.store.engine.damaged_database import readable
from pknd.storage.store.engine.database import DATABASE_NAME, log_problem, open_database, problem_in
from pknd.storage.store.engine.lock import HomeLock
from pknd.storage.store.engine.replacement import (
    REPAIRED_NAME,
    finish_replacing,
    link_or_copy,
    put_in_place,
    save_damaged,
    work_folder,
)
from pknd.storage.store.engine.salvage import Salvaged, salvage
from pknd.storage.store.errors import HomeInUse, translated
from pknd.storage.store.pause import REPAIR, Rollback, note_rollback
from pknd.storage.store.records.ingest import ingest
from pknd.storage.store.records.lookup import counts, get_row
from pknd.storage.store.settings import OWN_STATE
from pknd.storage.store.social.circles import end_epoch
from pknd.storage.store.social.recovery import begin_recovery, put_back_state, recovery_progress
from pknd.storage.store.store import BLOCKS_NAME

_MAX_LISTED_LOSSES = 1000
"""Titles and files that are listed."""
_INTERRUPTED = "a repair was interrupted"


@dataclass(slots=True)
class Repair:
    """What came back, and what did not.

    `backup`: when the backup was made that was used (ms since 1970), `from_backup` its items; `salvaged`:
    records that only the damaged database had; `items`: all that are here now. `missing_own`,
    `missing_others`: records that it counted and that cannot be read; None where that is not known. `texts`:
    titles of own items whose text is lost; `sources`: imported files whose items are lost.
    `set_up_as_of_backup`: whom the user trusts, and the keys of circles, may be as old as the backup.
    `trust_as_of`: the time of the own state that they were taken from instead (ms since 1970).
    """

    problem: str | None = None
    repaired: bool = False
    saved: str | None = None
    backup: int | None = None
    from_backup: int = 0
    salvaged: int = 0
    items: int = 0
    missing_own: int | None = None
    missing_others: int | None = None
    texts: list[str] = field(default_factory=list)
    sources: list[str] = field(default_factory=list)
    set_up_as_of_backup: bool = False
    trust_as_of: int | None = None


@value_class
class _Owner:
    """The person whose home this is, and the device, as their keys say."""

    author: AuthorId
    device_key: Ed25519Key | None
    device_record: Record | None


def check(home: Path) -> Repair:
    """Look for damage, beside a daemon that may run; nothing is changed.

    Raises:
        DomainError: the database cannot be read for another reason.
    """
    database = home / DATABASE_NAME
    if (home / REPAIRED_NAME).exists():
        return Repair(_INTERRUPTED)
    return Repair(problem_in(database) if database.exists() else None)


def repair(home: Path, *, now: int) -> Repair:
    """Repair the database if it is damaged; `now` in ms since 1970. The caller holds the home's lock.

    Raises:
        DomainError, OSError, sqlite3.Error: the database is as it was.
    """
    database = home / DATABASE_NAME
    if finish_replacing(database):
        return Repair(_INTERRUPTED, repaired=True)
    found = check(home)
    if found.problem is None:
        return found
    work = work_folder(home)
    saved: Path | None = None
    try:
        new = work / DATABASE_NAME
        backup = next(good_backups(home), None)
        if backup is not None:
            shutil.copyfile(backup, new)
            found.backup = made_at(backup)
        files = BlockFiles(home / BLOCKS_NAME)
        # SQLite pages of it are missing, of whichever tables.
        found.set_up_as_of_backup = log_problem(database) is not None
        with contextlib.closing(open_database(new)) as target:
            found.from_backup = counts(target).items
            # Its header is on disk, where a damaged one may have to be replaced by it.
            target.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
            with readable(database, work=work, backup=backup, new=new) as source:
                _fill(found, source, target, files, _owner(home), now)
            # Closing does it too, but hides that there was no room.
            target.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
            saved = save_damaged(database, now=now)
            _save_unused_blocks(target, files, saved)
        put_in_place(new, database)
    except BaseException:
        if saved is not None and new.exists():
            shutil.rmtree(saved, ignore_errors=True)
        shutil.rmtree(work, ignore_errors=True)
        raise
    found.repaired, found.saved = True, str(saved)
    return found


def _fill(
    found: Repair,
    source: sqlite3.Connection | None,
    target: sqlite3.Connection,
    files: BlockFiles,
    owner: _Owner | None,
    now: int,
) -> None:
    me = None if owner is None else owner.author
    if owner is not None and owner.device_record is not None:
        # Without it all records that this device signed would be refused.
        with target:
            ingest(target, owner.device_record, now=now)
    done = Salvaged(partly={"person"}) if source is None else salvage(source, target, files, now=now)
    if source is not None:
        found.missing_own, found.missing_others = _missing(source, target, me, done)
    found.salvaged = done.records
    found.set_up_as_of_backup |= bool(done.partly & {"person", "epoch"})
    with target:
        target.execute("BEGIN IMMEDIATE")
        note_rollback(target, Rollback(REPAIR, found.backup or 0, now))
        # A backup has the rows of blocks that lay in files, and not the files.
        forget_lost_files(target, files)
        if found.set_up_as_of_backup:
            if me is not None:
                # The backup's key may be known to somebody who has lost the user's trust since.
                end_epoch(target, me, TRUSTED)
            # So the next start asks friends for a newer own state.
            OWN_STATE.remove(target)
            if owner is not None and owner.device_key is not None:
                found.trust_as_of = _take_own_state(target, owner.author, owner.device_key, now)
                found.set_up_as_of_backup = found.trust_as_of is None
        lost = target.execute(
            "SELECT path FROM source WHERE record NOT IN (SELECT id FROM record)"
            " AND record NOT IN (SELECT id FROM retracted_record)"
        ).fetchall()
        # Else they would count as imported.
        target.executemany("DELETE FROM source WHERE path = ?", lost)
    found.sources = [os.fsdecode(path) for (path,) in lost[:_MAX_LISTED_LOSSES]]
    found.texts = _texts_lost(target, me)[:_MAX_LISTED_LOSSES]
    found.items = counts(target).items


def _take_own_state(target: sqlite3.Connection, me: AuthorId, key: Ed25519Key, now: int) -> int | None:
    """Take trust and keys from the newest recovery records that are here; return the time of that state.

    A backup, or half of a damaged table, does not say whose trust the user has withdrawn since.
    """
    begin_recovery(target, now)
    put_back_state(target, me, [key], now=now, repairing=True)
    back = recovery_progress(target)
    return back.applied or None if back is not None else None


def _missing(
    source: sqlite3.Connection, target: sqlite3.Connection, me: AuthorId | None, done: Salvaged
) -> tuple[int | None, int | None]:
    """How many records the damaged database counted, of the user and of others, that are not here now."""
    query = "SELECT scope, author, period, count FROM period_sum"
    try:
        held = {(scope, author, period): count for scope, author, period, count in target.execute(query)}
        own = others = 0
        for scope, author, period, count in source.execute(query):
            lacking = max(count - held.get((scope, author, period), 0), 0)
            own, others = (own + lacking, others) if author == me else (own, others + lacking)
    except (sqlite3.Error, TypeError, ValueError):
        return None, None
    # What has expired meanwhile was counted too.
    refused = done.refused.get(me or b"", 0)
    return max(own - refused, 0), max(others - (done.refused.total() - refused), 0)


def _texts_lost(target: sqlite3.Connection, me: AuthorId | None) -> list[str]:
    rows = target.execute(
        "SELECT record.rowid FROM payload JOIN record ON record.rowid = payload.record"
        " WHERE NOT payload.complete AND record.author IS ? AND record.head AND record.shown",
        (me,),
    ).fetchall()
    held = [get_row(target, rowid) for (rowid,) in rows]
    return [one.record.body.title for one in held if one is not None and isinstance(one.record.body, Item)]


def _save_unused_blocks(target: sqlite3.Connection, files: BlockFiles, saved: Path) -> None:
    """Keep the files of blocks whose records are lost: the daemon deletes what no record needs."""
    for cid in files.held():
        if target.execute("SELECT 1 FROM block WHERE cid = ?", (cid,)).fetchone() is None:
            (saved / BLOCKS_NAME).mkdir(exist_ok=True)
            path = files.path(cid)
            link_or_copy(path, saved / BLOCKS_NAME / path.name)


def _owner(home: Path) -> _Owner | None:
    folder = home / "keys"
    try:
        author, key = known_author(folder), read_device_key(folder)
    except DomainError:
        return None
    if author is None:
        return None
    record = None if key is None else kept_device_record(folder, author, DeviceId(key.public))
    return _Owner(author, key, record)


def main(arguments: Sequence[str]) -> int:
    """0 with what was found, 1 with an error."""
    system.keep_new_files_private()
    folder, act = arguments
    home = home_folder(folder)
    try:
        if act == "check":
            found = check(home)
        else:
            lock = HomeLock(open_home(home).folder)
            try:
                found = repair(home, now=machine.now())
            finally:
                lock.release()
    except (DomainError, OSError, sqlite3.Error) as error:
        print(json.dumps(all_in_words(to_json(ErrorReply(_told(error, home).body())))))
        return 1
    print(json.dumps(asdict(found)))
    return 0


def _told(error: Exception, home: Path) -> DomainError:
    told = translated(error, home / DATABASE_NAME)
    if isinstance(told, HomeInUse):
        return DomainError(
            ErrorCode.BUSY,
            f"a daemon or another repair (process {told.pid}) uses this home",
            "wait until it has ended",
        )
    if isinstance(told, DomainError):
        return told
    return DomainError("system", f"the repair failed: {error}", "nothing was changed; check the disk")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
