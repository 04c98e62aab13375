"""The one state that says whether the user could come back after losing this computer."""

import asyncio
import sqlite3
from functools import partial
from pathlib import Path

from pkn_protocol.alerts import AlertKind
from pkn_protocol.amounts import count
from pkn_protocol.control.backups import (
    WORDS_CONFIRMED,
    WORDS_SHOWN,
    WORDS_UNKNOWN,
    WORDS_UNSEEN,
    CheckedBackup,
    CheckWordsRequest,
    OnlyHere,
    Safety,
    describe_only_here,
)
from pkn_protocol.control.status import Alert
from pkn_system import presence
from pknd.base.errors import DomainError
from pknd.storage.backup.home_files import list_last_copies
from pknd.storage.backup.last_backup import LastBackup, as_it_lies_now, read_last_backup
from pknd.storage.backup.nightly import DAY_MS, MAX_AGE_MS, NightlyBackups
from pknd.storage.backup.places import check_drive, probe
from pknd.storage.backup.restored_contents import settle_earlier_restore
from pknd.storage.backup.words_state import note_words, read_words_state, unlock_author_key
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.keys.secrets import has_backup_passphrase
from pknd.storage.keys.words import locked_backup_alerts, words_state
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.requested import count_left_out
from pknd.storage.store.pause import RECOVERY, RESTORE
from pknd.storage.store.records.sync.only_here import (
    count_drafts,
    count_items_only_here,
    has_own_items,
    read_compared_serials,
)
from pknd.storage.store.settings import CONTENTS_SETTLED, SAFETY_NOTICE_PUT_OFF, WORDS_FACT
from pknd.storage.store.social.people import devices_of

PUT_OFF_DAYS = 14
_RECENT_BACKUP_MS = 7 * DAY_MS
"""Age up to which a backup elsewhere ends the notice, although newer writing is only here."""


class SafetyReport:
    """Service that derives the `Safety` which every front end shows, and the alerts that follow from it."""

    def __init__(self, env: Environment, config: ConfigFile, nightly: NightlyBackups) -> None:
        self._env = env
        self._config = config
        self._home = Home(env.home)
        self.nightly = nightly

    async def start(self) -> None:
        """Take over what earlier releases and a recovery have left in the home's files."""
        store = self._env.store
        if store.is_damaged:
            return
        if (words := await read_words_state(self._env)) in (WORDS_SHOWN, WORDS_CONFIRMED):
            await note_words(self._env, words)
        rollback = store.pause.rollback
        # A link to the folder of blocks may lead to a drive that is only unplugged.
        is_unplugged = await asyncio.to_thread(
            lambda: presence.is_symlink(self._home.blocks) and not store.files.folder_exists
        )
        if rollback is None or rollback.cause not in (RESTORE, RECOVERY) or is_unplugged:
            return

        def settle(db: sqlite3.Connection) -> None:
            settle_earlier_restore(db, store.files, self._env.keys.author)
            CONTENTS_SETTLED.put(db, rollback.time)

        if await store.read(CONTENTS_SETTLED.get) != rollback.time:
            await store.write(settle)

    async def state(self) -> Safety:
        home = self._home.folder
        last_backup = await asyncio.to_thread(lambda: as_it_lies_now(read_last_backup(home), home))
        return await self._env.store.read(partial(self._derive, last_backup=last_backup))

    async def reread(self) -> Safety:
        """Announce that another process has made or checked a backup, or has changed the passphrase."""
        self._env.store.changes.notify(Topic.BACKUPS)
        return await self.state()

    def _are_backups_failing(self, last_passed: CheckedBackup | None) -> bool:
        nightly = self.nightly
        is_old = last_passed is not None and self._env.now() - last_passed.time > MAX_AGE_MS
        return nightly.folder is not None and (nightly.error is not None or nightly.awaits_review or is_old)

    async def check_words(self, request: CheckWordsRequest) -> Safety:
        """Test the user's paper. No key is stored or removed. Raises DomainError for wrong words."""
        await unlock_author_key(self._env, request.words)
        return await self.state()

    async def is_notice_due(self, safety: Safety) -> bool:
        """Tell whether Home should warn of a state, which it does not while the user has put that off."""
        if not safety.is_at_risk:
            return False
        put_off_at = await self._env.store.read(SAFETY_NOTICE_PUT_OFF.get)
        return put_off_at is None or abs(self._env.now() - put_off_at) >= PUT_OFF_DAYS * DAY_MS

    @property
    def is_readable(self) -> bool:
        return not self._env.store.is_damaged

    async def put_off_notice(self) -> None:
        await self._env.store.write(lambda db: SAFETY_NOTICE_PUT_OFF.put(db, self._env.now()))

    async def alerts(self) -> list[Alert]:
        """Warn if nobody could open the nightly backups, and count the contents that a restore awaits."""
        alerts = await self._check_locked_backups()
        left_out = await self._env.store.read(count_left_out)
        if left_out:
            text = f"pkn has yet to fetch {count(left_out, 'file')} that the restored backup left out"
            alerts.append(AlertKind.LEFT_OUT.note(text))
        return alerts

    async def check_new_folder(self) -> list[Alert]:
        """Warn of a backup folder whose drive is not there, and of backups that nobody could open."""
        folders = [Path(self.nightly.folder)] if self.nightly.folder else []
        listings = await asyncio.to_thread(probe, _check_folder, folders)
        return [*await self._check_locked_backups(), *(alert for alerts in listings for alert in alerts)]

    async def _check_locked_backups(self) -> list[Alert]:
        if self.nightly.folder is None or self._env.store.is_damaged:
            return []
        facts = await self._env.store.read(WORDS_FACT.members)
        return await asyncio.to_thread(locked_backup_alerts, self._home.folder, self._home.keys, facts)

    async def reminders(self) -> list[Alert]:
        """List the gaps in the state that are no fault, for `pkn doctor`. Other screens show the state."""
        safety = await self.state()
        devices = await self._env.store.read(lambda db: devices_of(db, self._env.keys.author))
        is_fault = self.nightly.folder is not None and not safety.has_passphrase
        alerts = []
        if safety.words == WORDS_UNKNOWN:
            text = "this computer cannot tell whether you have written down your recovery words"
            alerts.append(AlertKind.WORDS_UNKNOWN.note(text))
        elif safety.words == WORDS_UNSEEN and len(devices) > 1 and not is_fault:
            text = "your recovery words were never shown, and only your first computer has them"
            alerts.append(AlertKind.WORDS_UNSEEN.note(text))
        if safety.needs_copy and safety.backup is not None:
            age_ms = self._env.now() - safety.backup.time
            problem = "is not known to exist elsewhere"
            if age_ms > _RECENT_BACKUP_MS:
                problem = f"is {count(age_ms // DAY_MS, 'day')} old"
            text = f"your last backup {problem}, and only this computer has {describe_only_here(safety)}"
            alerts.append(AlertKind.BACKUP_OLD.note(text))
        return alerts

    def _derive(self, db: sqlite3.Connection, last_backup: LastBackup) -> Safety:
        home = self._home
        only_here = OnlyHere(
            self._count_items(db, last_backup),
            count_drafts(db, after=last_backup.reach.draft_time),
            sum(
                path.stat().st_mtime * 1000 > last_backup.reach.time for path in list_last_copies(home.folder)
            ),
        )
        words = words_state(home.folder, home.keys, WORDS_FACT.members(db))
        me = self._env.keys.author
        is_in_use = bool(only_here.total) or has_own_items(db, me) or len(devices_of(db, me)) > 1
        lacks_words = is_in_use and words in (WORDS_UNSEEN, WORDS_UNKNOWN)
        is_copied_by_user = self._config.config.backup_copied
        is_old = self._env.now() - last_backup.reach.time > _RECENT_BACKUP_MS
        needs_copy = bool(only_here.total) and is_old and not is_copied_by_user
        return Safety(
            words,
            last_backup.passed,
            only_here,
            has_backup_passphrase(home.keys),
            is_at_risk=lacks_words or needs_copy,
            needs_copy=needs_copy,
            is_copied_by_user=is_copied_by_user,
            is_failing=self._are_backups_failing(last_backup.passed),
        )

    def _count_items(self, db: sqlite3.Connection, last_backup: LastBackup) -> int:
        me = self._env.keys.author
        rollback = self._env.store.pause.rollback
        # A repair or a recovery may give the records new rowids.
        is_renumbered = (
            rollback is not None and rollback.cause != RESTORE and rollback.time > last_backup.reach.time
        )
        saved_serial = 0 if is_renumbered else last_backup.reach.serial
        return count_items_only_here(db, read_compared_serials(db, me), after=saved_serial)


def _check_folder(folder: Path) -> list[Alert]:
    try:
        check_drive(folder, None)
    except DomainError as error:
        return [AlertKind.BACKUP.fault(error.message, error.hint)]
    return []
