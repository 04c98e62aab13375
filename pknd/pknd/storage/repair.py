"""`python -m pknd.storage.repair HOME check|run`: the program that checks or repairs a home's database.

Only `pkn repair` runs this program. The program prints one JSON document. It holds the home's lock during a
repair, so that no daemon and no second repair can start. The home changes only when the new database is
complete and on disk.
"""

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
from pkn_system import presence, system
from pkn_system.home import home_folder
from pknd.base import machine  # noqa: TID251 - an entry point
from pknd.base.advice import with_advice_in_json
from pknd.base.errors import DomainError
from pknd.storage.home import open_home
from pknd.storage.keys.device_record import read_device_record
from pknd.storage.keys.secrets import read_author_id, read_device_key
from pknd.storage.store.contents.damaged_blocks import forget_lost_files, note_lost_own_contents
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.engine.backups import backup_time, intact_backups
from pknd.storage.store.engine.damaged_database import open_damaged_database
from pknd.storage.store.engine.database import (
    DATABASE_NAME,
    find_database_problem,
    find_wal_problem,
    open_database,
)
from pknd.storage.store.engine.lock import HomeLock
from pknd.storage.store.engine.replacement import (
    REPAIRED_DATABASE_NAME,
    finish_replacing,
    install_repaired_database,
    link_or_copy,
    make_work_folder,
    save_damaged_database,
)
from pknd.storage.store.engine.salvage import SalvageResult, salvage
from pknd.storage.store.errors import HomeInUse, translate_error
from pknd.storage.store.pause import REPAIR, Rollback, save_rollback
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.records.lookup import get_by_rowid, store_counts
from pknd.storage.store.settings import OWN_STATE
from pknd.storage.store.social.circles import end_epoch
from pknd.storage.store.social.reader_sets import end_set_epochs
from pknd.storage.store.social.recovery import begin_recovery, recovery_progress, restore_state
from pknd.storage.store.store import BLOCKS_NAME

_MAX_LISTED_LOSSES = 1000
"""Maximum number of lost titles, and of lost files, that the report lists."""
_INTERRUPTED_REPAIR_MESSAGE = "a repair was interrupted"


@dataclass(slots=True)
class RepairReport:
    """The result of a check or repair: the damage, the recovered data and the lost data."""

    problem: str | None = None
    """A description of the damage, or None if the database is intact."""
    repaired: bool = False
    saved: str | None = None
    """The folder in which the damaged files were saved."""
    backup: int | None = None
    """The time of the backup that the repair started from, in ms since 1970."""
    from_backup: int = 0
    """Number of items in that backup."""
    salvaged: int = 0
    """Number of records that the backup lacked and that were rescued from the damaged database."""
    items: int = 0
    """Number of all items after the repair."""
    missing_own: int | None = None
    """Number of the user's records that cannot be read, judged by the damaged database's own totals.

    None means that the number is unknown.
    """
    missing_others: int | None = None
    """The same as `missing_own`, for other people's records."""
    texts: list[str] = field(default_factory=list)
    """Titles of the user's items whose text is lost."""
    sources: list[str] = field(default_factory=list)
    """Paths of the imported files whose items are lost."""
    set_up_as_of_backup: bool = False
    """Whether the user's trust and the keys of circles may be as old as the backup."""
    trust_as_of: int | None = None
    """If trust and keys were restored from the user's recovery records, the time of that saved state.

    The time is in ms since 1970.
    """


@value_class
class _Owner:
    """The home's owner and this device, as read from the key files."""

    author: AuthorId
    device_key: Ed25519Key | None
    device_record: Record | None


def check(home: Path) -> RepairReport:
    """Check the database for damage without changing anything. The daemon may be running.

    Raises:
        DomainError: the database cannot be read, for a reason other than damage.
    """
    database = home / DATABASE_NAME
    if presence.exists(home / REPAIRED_DATABASE_NAME):
        return RepairReport(_INTERRUPTED_REPAIR_MESSAGE)
    return RepairReport(find_database_problem(database) if presence.exists(database) else None)


def repair(home: Path, *, now: int) -> RepairReport:
    """Repair the database if it is damaged. `now` is in ms since 1970. The caller holds the home's lock.

    Raises:
        DomainError, OSError, sqlite3.Error: the repair failed, and the database was left unchanged.
    """
    database = home / DATABASE_NAME
    if finish_replacing(database):
        return RepairReport(_INTERRUPTED_REPAIR_MESSAGE, repaired=True)
    report = check(home)
    if report.problem is None:
        return report
    work_dir = make_work_folder(home)
    saved_folder: Path | None = None
    try:
        new_database = work_dir / DATABASE_NAME
        backup = next(intact_backups(home), None)
        if backup is not None:
            shutil.copyfile(backup, new_database)
            report.backup = backup_time(backup)
        files = BlockFiles(home / BLOCKS_NAME)
        # A damaged log means that pages are missing, and they may belong to any table.
        report.set_up_as_of_backup = find_wal_problem(database) is not None
        with contextlib.closing(open_database(new_database)) as target:
            report.from_backup = store_counts(target).items
            # Write the new database's header to disk, since it may have to replace the damaged header.
            target.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
            with open_damaged_database(
                database, work_dir=work_dir, backup=backup, new_database=new_database
            ) as source:
                _fill_new_database(report, source, target, files, _read_owner(home), now)
            # Closing would checkpoint too, but would hide a full disk.
            target.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
            saved_folder = save_damaged_database(database, now=now)
            _save_unused_blocks(target, files, saved_folder)
        install_repaired_database(new_database, database)
    except BaseException:
        if saved_folder is not None and presence.exists(new_database):
            shutil.rmtree(saved_folder, ignore_errors=True)
        shutil.rmtree(work_dir, ignore_errors=True)
        raise
    report.repaired, report.saved = True, str(saved_folder)
    return report


def _fill_new_database(
    report: RepairReport,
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
    salvage_result = (
        SalvageResult(damaged_tables={"person"})
        if source is None
        else salvage(source, target, files, now=now)
    )
    if source is not None:
        report.missing_own, report.missing_others = _count_missing_records(source, target, me, salvage_result)
    report.salvaged = salvage_result.records
    report.set_up_as_of_backup |= bool(salvage_result.damaged_tables & {"person", "epoch"})
    with target:
        target.execute("BEGIN IMMEDIATE")
        save_rollback(target, Rollback(REPAIR, report.backup or 0, now))
        # A backup has the rows of blocks that lay in files, and not the files.
        forget_lost_files(target, files)
        note_lost_own_contents(target, me)
        if report.set_up_as_of_backup:
            if me is not None:
                # The backup's key may be known to a person whom the user no longer trusts.
                end_epoch(target, me, TRUSTED)
                end_set_epochs(target, me)
            # So the next start asks friends for a newer own state.
            OWN_STATE.remove(target)
            if owner is not None and owner.device_key is not None:
                report.trust_as_of = _restore_own_state(target, owner.author, owner.device_key, now)
                report.set_up_as_of_backup = report.trust_as_of is None
        lost_sources = target.execute(
            "SELECT path, gone FROM source WHERE record NOT IN (SELECT id FROM record)"
            " AND record NOT IN (SELECT id FROM retracted_record)"
        ).fetchall()
        # Otherwise these files would count as imported.
        target.executemany("DELETE FROM source WHERE path = ? AND gone = ?", lost_sources)
    report.sources = [os.fsdecode(path) for path, _ in lost_sources[:_MAX_LISTED_LOSSES]]
    report.texts = _titles_of_lost_texts(target, me)[:_MAX_LISTED_LOSSES]
    report.items = store_counts(target).items


def _restore_own_state(target: sqlite3.Connection, me: AuthorId, key: Ed25519Key, now: int) -> int | None:
    """Restore trust and keys from the newest stored recovery records. Return when that state was saved.

    A backup or a partly readable table is not enough. It may still list people whom the user has since
    stopped trusting.
    """
    begin_recovery(target, now)
    restore_state(target, me, [key], now=now, repairing=True)
    progress = recovery_progress(target)
    return progress.applied_state_time or None if progress is not None else None


def _count_missing_records(
    source: sqlite3.Connection, target: sqlite3.Connection, me: AuthorId | None, salvaged: SalvageResult
) -> tuple[int | None, int | None]:
    """Count the records that the damaged database had and the new database lacks.

    Return two counts: the user's records, and other people's records. Both are None if they are unknown.
    """
    query = "SELECT scope, author, period, count FROM period_sum"
    try:
        target_counts = {
            (scope, author, period): count for scope, author, period, count in target.execute(query)
        }
        own = others = 0
        for scope, author, period, count in source.execute(query):
            missing = max(count - target_counts.get((scope, author, period), 0), 0)
            own, others = (own + missing, others) if author == me else (own, others + missing)
    except sqlite3.Error, TypeError, ValueError:
        return None, None
    # Records that have expired meanwhile were counted too.
    refused = salvaged.refused.get(me or b"", 0)
    return max(own - refused, 0), max(others - (salvaged.refused.total() - refused), 0)


def _titles_of_lost_texts(target: sqlite3.Connection, me: AuthorId | None) -> list[str]:
    rows = target.execute(
        "SELECT record.rowid FROM payload JOIN record ON record.rowid = payload.record"
        " WHERE NOT payload.complete AND record.author IS ? AND record.head AND record.shown",
        (me,),
    ).fetchall()
    versions = [get_by_rowid(target, rowid) for (rowid,) in rows]
    return [
        version.record.body.title
        for version in versions
        if version is not None and isinstance(version.record.body, Item)
    ]


def _save_unused_blocks(target: sqlite3.Connection, files: BlockFiles, saved_folder: Path) -> None:
    """Save the block files whose records are lost into `saved_folder`.

    The daemon would delete these files, since no record uses them.
    """
    for cid in files.stored_cids():
        if target.execute("SELECT 1 FROM block WHERE cid = ?", (cid,)).fetchone() is None:
            (saved_folder / BLOCKS_NAME).mkdir(exist_ok=True)
            path = files.path(cid)
            link_or_copy(path, saved_folder / BLOCKS_NAME / path.name)


def _read_owner(home: Path) -> _Owner | None:
    folder = home / "keys"
    try:
        author = read_author_id(folder)
        key = read_device_key(folder)
    except DomainError:
        return None
    if author is None:
        return None
    record = None if key is None else read_device_record(folder, author, DeviceId(key.public))
    return _Owner(author, key, record)


def main(arguments: Sequence[str]) -> int:
    """Run the check or repair. Print the report and return 0, or print an error and return 1."""
    system.keep_new_files_private()
    folder, action = arguments
    home = home_folder(folder)
    try:
        if action == "check":
            report = check(home)
        else:
            lock = HomeLock(open_home(home).folder)
            try:
                report = repair(home, now=machine.now())
            finally:
                lock.release()
    except (DomainError, OSError, sqlite3.Error) as error:
        print(json.dumps(with_advice_in_json(to_json(ErrorReply(_to_domain_error(error, home).body())))))
        return 1
    print(json.dumps(asdict(report)))
    return 0


def _to_domain_error(error: Exception, home: Path) -> DomainError:
    typed_error = translate_error(error, home / DATABASE_NAME)
    if isinstance(typed_error, HomeInUse):
        return DomainError(
            ErrorCode.BUSY,
            f"a daemon or another repair (process {typed_error.pid}) uses this home",
            "wait until it has ended",
        )
    if isinstance(typed_error, DomainError):
        return typed_error
    return DomainError("system", f"the repair failed: {error}", "nothing was changed; check the disk")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
