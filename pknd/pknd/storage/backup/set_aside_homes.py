"""The homes that a restore or a repair has set aside: their copies of the secret, and their deletion."""

import asyncio
import shutil
import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.backups import WORDS_CONFIRMED
from pkn_protocol.control.status import Alert
from pkn_protocol.records.copies import KIND as COPIES
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import ABOUT_KINDS, ITEM_KINDS
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.recovery import KIND as RECOVERY
from pkn_system import presence, system
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.storage.backup.placement import HOME_ENTRY_NAMES, OLD_HOME_PREFIX, SCRATCH_PREFIX
from pknd.storage.backup.words_state import read_words_state
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.keys.secrets import (
    has_author_secret,
    has_secret_of,
    move_author_secret,
    remove_author_secret,
)
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.engine.backups import BACKUPS_FOLDER_NAME, list_backups
from pknd.storage.store.engine.database import find_database_problem, read_database_owner, read_only_uri
from pknd.storage.store.engine.replacement import DAMAGED_FOLDER_NAME, REVIEWED_FILE_NAME
from pknd.storage.store.records.items.owners import DROPS
from pknd.storage.store.records.lookup import PENDING

KEPT_MS = 30 * 24 * 3_600_000
"""Time after the review in which the user can still turn to the earlier home."""
_ROUND_SECONDS = 6 * 3600.0
_UNREADABLE = "pkn cannot read all of it"
_UNCHANGEABLE = "pkn cannot change it; it still has your identity's secret"
_OTHERS_KINDS = ", ".join(f"'{kind}'" for kind in (*ITEM_KINDS, *ABOUT_KINDS, PLACE, PENDING))
_SELECT_WRITING = (
    "SELECT id, coalesce(item, id), author, coalesce(complete, 0) FROM record"  # noqa: S608
    f" LEFT JOIN payload ON payload.record = record.rowid WHERE (kind IN ({_OTHERS_KINDS})"
    # Of the user's own, all count but seals with a known content, and what pkn writes anew by itself.
    f" OR (author = :me AND kind NOT IN ('device', 'grant', '{RECOVERY}', '{COPIES}')"
    "  AND (kind <> 'sealed' OR inner IS NULL)"
    "  AND (kind <> 'retraction' OR item IS NULL OR record.rowid IN own_deletion)))"
    " AND (expires IS NULL OR expires > :now)"
    # Others' replaced versions and the cached items of strangers are let go without a deletion.
    " AND (author = :me OR NOT (id IN (SELECT old FROM replaced) OR (audience IS NULL AND author IN lead)"
    " OR coalesce(item, id) IN (SELECT item FROM supplied)))"
)
_IS_KEPT_OR_DELETED = (
    "SELECT EXISTS (SELECT 1 FROM record LEFT JOIN payload ON payload.record = record.rowid"  # noqa: S608
    "  WHERE id = :id AND coalesce(complete, 0) >= :complete)"
    " OR :id IN (SELECT id FROM retracted_record) OR :id IN (SELECT id FROM erased_record)"
    " OR EXISTS (SELECT 1 FROM retracted WHERE item = :item AND (owner OR author = :author))"
    f" OR EXISTS (SELECT 1 FROM {DROPS} AND old = :id)"
    " OR (:author <> :me AND :id IN (SELECT old FROM replaced))"
)
_SELECT_UNSAVED = (
    "SELECT fields FROM private_draft UNION ALL SELECT entry FROM live_entry"
    " UNION ALL SELECT data FROM draft_file UNION ALL SELECT id FROM kept_record"
)
"""Query for the writing that is in no record: drafts, and the copies of erased items."""
_SELECT_BLOCKS = "SELECT cid FROM block"
_IS_USED = "SELECT 1 FROM block_use WHERE cid = ?1 UNION ALL SELECT 1 FROM kept_block WHERE cid = ?1"


def list_set_aside(home: Path) -> list[Path]:
    folders = (*home.glob(f"{OLD_HOME_PREFIX}*"), *home.glob(f"{DAMAGED_FOLDER_NAME}/*"))
    return sorted(folder for folder in folders if presence.is_dir(folder))


def remove_secret_copies(home: Path, author: AuthorId) -> list[Path]:
    """Remove an identity's secret from the set-aside homes, and list those where that fails. Blocking."""
    failed = []
    for folder in list_set_aside(home):
        try:
            if has_secret_of(Home(folder).keys, author):
                remove_author_secret(Home(folder).keys)
        except OSError as error:
            log.failure("home.secret_stays", error)
            failed.append(folder)
    return failed


class SetAsideHomes:
    """Service that deletes the set-aside homes which nobody can miss, and names the others."""

    def __init__(self, env: Environment) -> None:
        self._env = env
        self._reasons_to_stay: dict[Path, str] = {}

    async def run(self) -> None:
        while True:
            await self.tidy()
            await asyncio.sleep(_ROUND_SECONDS)

    async def tidy(self) -> None:
        folders = await asyncio.to_thread(list_set_aside, self._env.home)
        if not folders or self._env.store.is_damaged:
            return
        are_words_confirmed = await read_words_state(self._env) == WORDS_CONFIRMED
        with_secret = await asyncio.to_thread(self._settle_secret, folders, are_words_confirmed)
        self._reasons_to_stay |= dict.fromkeys(with_secret, _UNCHANGEABLE)
        # Until the review the user may find that she has restored the wrong backup.
        await self._env.store.pause.wait()
        reasons = {
            folder: _UNCHANGEABLE if folder in with_secret else await asyncio.to_thread(self._judge, folder)
            for folder in folders
        }
        self._reasons_to_stay = {folder: reason for folder, reason in reasons.items() if reason}

    async def alerts(self) -> list[Alert]:
        return [
            AlertKind.SET_ASIDE_HOME.note(
                f"the earlier data in {folder} stays on this disk, because {reason}"
            )
            for folder, reason in self._reasons_to_stay.items()
            if await asyncio.to_thread(presence.exists, folder)
        ]

    def _settle_secret(self, folders: Sequence[Path], are_words_confirmed: bool) -> list[Path]:
        """Leave no copy of the secret where the home has none. List the folders that keep one all the same.

        Unless the user has the words, a copy may be the last one, so the home takes it.
        """
        home = Home(self._env.home)
        me = self._env.keys.author
        if has_author_secret(home.keys):
            return []
        failed = []
        for folder in () if are_words_confirmed else folders:
            try:
                if has_secret_of(Home(folder).keys, me):
                    move_author_secret(Home(folder).keys, home.keys)
                    return remove_secret_copies(home.folder, me)
            except OSError as error:
                log.failure("home.secret_stays", error)
                failed.append(folder)
        return failed or remove_secret_copies(home.folder, me)

    def _judge(self, folder: Path) -> str | None:
        """Delete a folder if that is due. Return why it stays for good, if it does."""
        try:
            return next(self._find_flaws(folder), None) or self._delete_if_due(folder)
        except sqlite3.Error, DomainError, OSError:
            return _UNREADABLE

    def _find_flaws(self, folder: Path) -> Iterator[str]:
        """Yield the reasons to stay that no waiting can end, the cheapest check first."""
        me = self._env.keys.author
        old_home = Home(folder)
        if not presence.exists(folder / REVIEWED_FILE_NAME):
            yield "an earlier release of pkn set it aside"
        owner = read_database_owner(old_home.database)
        if owner is None:
            yield _UNREADABLE
        if owner != me or (has_author_secret(old_home.keys) and not has_secret_of(old_home.keys, me)):
            yield "it belongs to another identity"
        known_paths = {
            *(folder / name for name in (*HOME_ENTRY_NAMES, REVIEWED_FILE_NAME)),
            *list_backups(folder),
        }
        if not known_paths.issuperset((*folder.iterdir(), *folder.glob(f"{BACKUPS_FOLDER_NAME}/*"))):
            yield "it has files that are no part of a home"
        if any(find_database_problem(database) is not None for database in _list_databases(folder)):
            yield _UNREADABLE

    def _delete_if_due(self, folder: Path) -> str | None:
        stamp = folder / REVIEWED_FILE_NAME
        if not (reviewed := stamp.read_bytes()).isdigit():
            stamp.write_bytes(b"%d" % self._env.now())
            return None
        if self._env.now() < int(reviewed) + KEPT_MS:
            return None
        if self._env.store.read_blocking(lambda db: self._has_more(db, folder)):
            return "it has pages, files or drafts that your home lacks"
        if has_author_secret(Home(folder).keys):
            remove_author_secret(Home(folder).keys)
        # Under this name the next start finishes an interrupted deletion.
        doomed = self._env.home / f"{SCRATCH_PREFIX}{folder.name}"
        system.rename(folder, doomed)
        shutil.rmtree(doomed)
        return None

    def _has_more(self, db: sqlite3.Connection, folder: Path) -> bool:
        """Tell whether a folder has anything that the home neither has nor has deleted."""
        known_blocks: set[bytes] = set()
        for database in _list_databases(folder):
            with closing(sqlite3.connect(read_only_uri(database), uri=True)) as old_db:
                if _has_further_writing(old_db, db, self._env.keys.author, self._env.now()):
                    return True
                known_blocks.update(cid for (cid,) in old_db.execute(_SELECT_BLOCKS))
        old_files = BlockFiles(Home(folder).blocks)
        files = self._env.store.files
        for cid in old_files.stored_cids():
            # The home has the records of a known block, or has deleted them.
            is_deleted = cid in known_blocks and not db.execute(_IS_USED, (cid,)).fetchone()
            if not is_deleted and files.read(cid) != old_files.read(cid):
                return True
        return False


def _list_databases(folder: Path) -> list[Path]:
    return [Home(folder).database, *list_backups(folder)]


def _has_further_writing(old_db: sqlite3.Connection, db: sqlite3.Connection, me: AuthorId, now: int) -> bool:
    """Tell whether an earlier database has writing that the present one neither has nor has deleted."""
    for cid, item, author, complete in old_db.execute(_SELECT_WRITING, {"me": me, "now": now}):
        values = {"id": cid, "item": item, "author": author, "complete": complete, "me": me}
        if not db.execute(_IS_KEPT_OR_DELETED, values).fetchone()[0]:
            return True
    return not set(old_db.execute(_SELECT_UNSAVED)) <= set(db.execute(_SELECT_UNSAVED))
