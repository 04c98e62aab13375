"""Building of a new home (data folder), which replaces the home that the daemon runs on.

The new home comes from a backup, from the recovery words, or from another of the user's machines. It is built
in a temporary folder while the daemon runs, so a failure changes nothing. Once the new home is complete, the
daemon stops. `pknd.main` then moves the new home into place, and starts the daemon again.
"""

import asyncio
import json
import shutil
import sqlite3
import tempfile
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from dataclasses import field, replace
from pathlib import Path
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import dataclass
from pkn_system import presence, system
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.storage.backup.envelope import Header, read_header
from pknd.storage.backup.neighbours import list_backups_in
from pknd.storage.backup.placement import SCRATCH_PREFIX, has_staged_home, stage_restored_home
from pknd.storage.backup.places import probe, suggest_folders
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.keys.secrets import read_joining_seed, recover_keys, save_joining_seed
from pknd.storage.keys.words import seed_from_words
from pknd.storage.store.settings import WEB_PORT, WEB_RESTORE_REPORT, WEB_SECRET
from pknd.storage.store.store import Store

_UPLOAD_FILE_NAME = "backup"
_CLOSE_TIMEOUT_SECONDS = 1.0
_DISK_SPACE_HINT = "a restore needs free space of twice the backup's size"


@dataclass(frozen=True, slots=True)
class RestoreRequest:
    """The user's request to replace the home (the data folder) by a restored one."""

    source: str
    """Where the new home comes from: `backup`, `words` (the recovery words) or `computer` (another one)."""
    secret: str = field(repr=False)
    """The recovery words, the backup's passphrase, or the other computer's invitation."""
    new_key: bool
    """Whether this computer gets a new device key, because another computer may have made the backup."""
    is_home_in_use: bool
    """Whether the user has already chosen a name or written an item in the current home."""


class NextHome:
    """Builder of the data folder that replaces the current one. Only one restore runs at a time.

    An uploaded backup is kept after a failure, so that the user can try again.
    """

    def __init__(self, env: Environment, stop_daemon: Callable[[], None]) -> None:
        self._env = env
        self._stop_daemon = stop_daemon
        self._tasks = Tasks(on_error=None)
        self._upload_folder: Path | None = None
        self._is_closed = False
        self._seed_by_invitation_secret: dict[bytes, bytes | None] = {}
        self.backup: Header | None = None
        self.newer_backups: list[str] = []
        """The paths of the backups that are known to be newer than the uploaded one."""
        self.progress: tuple[int, int, str] | None = None
        """The restore's state as (steps done, total steps, stage name), or None if no restore runs."""
        self.failure: tuple[RestoreRequest, DomainError] | None = None

    @property
    def upload(self) -> Path | None:
        return None if self._upload_folder is None else self._upload_folder / _UPLOAD_FILE_NAME

    async def receive_backup(self, chunks: AsyncIterator[bytes], size: int) -> None:
        """Store an uploaded backup, and read its header. Raises DomainError."""
        # A full disk would also stop the running home from saving.
        if (await asyncio.to_thread(shutil.disk_usage, self._env.home)).free < 2 * size:
            raise DomainError("system", "this computer's disk is too full", _DISK_SPACE_HINT)
        folder = await asyncio.to_thread(self._make_scratch_folder)
        try:
            with await asyncio.to_thread(lambda: (folder / _UPLOAD_FILE_NAME).open("w+b")) as file:
                async for chunk in chunks:
                    await asyncio.to_thread(file.write, chunk)
                await asyncio.to_thread(file.seek, 0)
                header = await asyncio.to_thread(read_header, file)
            await self.cancel()
            self._upload_folder = folder
            self.backup = header
            self.newer_backups = await asyncio.to_thread(self._find_newer_backups, header)
        except OSError as error:
            raise _to_domain_error(error) from None
        finally:
            if self._upload_folder != folder:
                await _delete_folder(folder)

    def begin(self, restore: RestoreRequest) -> None:
        """Start the restore in the background, unless one is running."""
        if self.progress is None:
            self.progress = (0, 0, "checking")
            self.failure = None
            self._tasks.begin(self._replace_home(restore))

    async def cancel(self) -> None:
        if self.progress is not None:
            raise DomainError(ErrorCode.CONFLICT, "a restore is in progress", "wait for its end")
        await self._drop_upload()

    async def close(self) -> None:
        self._is_closed = True
        await self._tasks.stop(grace=_CLOSE_TIMEOUT_SECONDS, timeout_s=_CLOSE_TIMEOUT_SECONDS)
        await self._drop_upload()

    async def report(self) -> dict[str, Any] | None:
        """Return the report of the restore that created the current data folder.

        Return None if there was no such restore, or if the user has read the report.
        """
        stored = await self._env.store.read(WEB_RESTORE_REPORT.get)
        return None if stored is None else dict(json.loads(stored))

    async def forget_report(self) -> None:
        await self._env.store.write(WEB_RESTORE_REPORT.remove)

    async def _drop_upload(self) -> None:
        folder = self._upload_folder
        self._upload_folder = None
        self.backup = None
        self.failure = None
        await _delete_folder(folder)

    def _make_scratch_folder(self) -> Path:
        return Path(tempfile.mkdtemp(None, SCRATCH_PREFIX, self._env.home))

    async def _replace_home(self, restore: RestoreRequest) -> None:
        try:
            web_secret, port = await self._env.store.read(lambda db: (WEB_SECRET.get(db), WEB_PORT.get(db)))
            await asyncio.to_thread(self._build_home, restore, web_secret or b"", port or 0)
        except Exception as error:
            failure = _to_domain_error(error)
            # Once it is marked, the next start would put it in place in any case.
            if not await asyncio.to_thread(has_staged_home, self._env.home):
                if restore.source != "computer" and failure.code != "wrong-words":
                    # The tab may be closed by now, and a later visitor must not find the right words.
                    restore = replace(restore, secret="")
                self.progress = None
                self.failure = (restore, failure)
                return
        await self._drop_upload()
        self._stop_daemon()

    def _build_home(self, restore: RestoreRequest, web_secret: bytes, port: int) -> None:
        """Build the new data folder, and mark it to replace the current one at the next start.

        This blocks, and runs an event loop of its own.
        """
        env = self._env
        scratch = self._make_scratch_folder()
        home = Home(scratch / "home")
        report: dict[str, object] = {"way": restore.source, "replaces": restore.is_home_in_use}

        def admit_browser(db: sqlite3.Connection) -> None:
            WEB_SECRET.put(db, web_secret)
            WEB_PORT.put(db, port)
            WEB_RESTORE_REPORT.put(db, json.dumps(report).encode())

        try:
            with asyncio.Runner(loop_factory=system.new_event_loop) as runner:
                if restore.source == "backup":
                    report |= self._unpack_backup(home, restore)
                else:
                    home.folder.mkdir(mode=0o700)
                    if not restore.is_home_in_use and presence.exists(Home(env.home).config):
                        shutil.copy(Home(env.home).config, home.config)
                    if restore.source == "words":
                        self._recover_keys(home, restore.secret)
                    else:
                        runner.run(self._join_device(home, restore.secret))
                self._set_progress(0, 0, "starting")
                runner.run(_open_home_before_replacing(home, admit_browser))
            self._set_progress(0, 0, "starting")
            stage_restored_home(env.home, home.folder, now=env.now())
        finally:
            shutil.rmtree(scratch, ignore_errors=True)

    def _unpack_backup(self, home: Home, restore: RestoreRequest) -> dict[str, object]:
        from pknd.storage.backup.restore import unpack_backup

        if self._upload_folder is None or self.backup is None:
            raise DomainError(ErrorCode.BAD_REQUEST, "choose the backup again")
        env = self._env
        unpacked_backup = unpack_backup(
            Home(env.home),
            self._upload_folder / _UPLOAD_FILE_NAME,
            home.folder,
            secret=restore.secret,
            replace=True,
            now=env.now(),
            progress=self._set_progress,
            new_key=env.random_bytes if restore.new_key else None,
        )
        return {
            "made": unpacked_backup.made,
            "count": unpacked_backup.items,
            "dropped": unpacked_backup.dropped,
            "lacking": unpacked_backup.lacking,
            "left_out": unpacked_backup.left_out,
            "newer": self._find_newer_backups(self.backup, home),
            "new_key": restore.new_key,
            "brings_secret": unpacked_backup.brings_secret,
        }

    def _find_newer_backups(self, chosen: Header, *other_homes: Home) -> list[str]:
        """Look in the likely folders, since a browser does not tell where its file lies. This blocks."""
        folders = {suggestion.folder for suggestion in suggest_folders(self._env.home)}
        for home in (Home(self._env.home), *other_homes):
            with suppress(DomainError):
                if (folder := ConfigFile(home.config, {}).config.backup_folder) is not None:
                    folders.add(Path(folder))
        listings = probe(lambda folder: list_backups_in(folder, chosen.author), folders)
        backups = sorted({backup for listing in listings for backup in listing}, reverse=True)
        return [backup.path for backup in backups if backup.time > chosen.time]

    def _recover_keys(self, home: Home, words: str) -> None:
        seed = seed_from_words(words)
        if Ed25519Key.from_seed(seed).public == self._env.keys.author:
            raise DomainError(ErrorCode.CONFLICT, "this computer is yours already, and needs no recovery")
        recover_keys(home.keys, seed, random_bytes=self._env.random_bytes)

    async def _join_device(self, home: Home, text: str) -> None:
        from pknd.network.devices.joining import DeviceJoin, read_device_invitation

        env = self._env
        invitation = read_device_invitation(text, now=env.now())
        if invitation.is_by(env.keys.author):
            raise DomainError(ErrorCode.CONFLICT, "this computer is yours already", "paste it on the new one")
        self._set_progress(0, 0, "connecting")
        # After a lost answer, the other computer admits only the same guest again.
        save_joining_seed(home.keys, self._seed_by_invitation_secret.pop(invitation.secret, None))
        try:
            await DeviceJoin(home, invitation, env.now(), env.monotonic, env.random_bytes).run()
        finally:
            self._seed_by_invitation_secret = {invitation.secret: read_joining_seed(home.keys)}

    def _set_progress(self, done: int, total: int, stage: str) -> None:
        if self._is_closed:
            raise DomainError("cut-off", "pkn was stopped")
        self.progress = done, total, stage


NEXT_HOME = web.AppKey("next_home", NextHome)


async def _open_home_before_replacing(home: Home, write: Callable[[sqlite3.Connection], None]) -> None:
    """Open a new data folder's settings and database as the daemon would, and run `write` there.

    So data from a newer release of pkn is refused before it replaces the current data.
    """
    ConfigFile(home.config, {})
    store = Store.open(home.folder)
    try:
        await store.write(write)
    finally:
        await store.close()


async def _delete_folder(folder: Path | None) -> None:
    if folder is not None:
        await asyncio.to_thread(shutil.rmtree, folder, ignore_errors=True)


def _to_domain_error(error: Exception) -> DomainError:
    if isinstance(error, DomainError):
        return error
    if isinstance(error, OSError):
        message = f"pkn could not write to this computer: {error.strerror or error}"
        return DomainError("system", message, _DISK_SPACE_HINT)
    log.debug_traceback(error)
    return DomainError("internal", f"unexpected error: {type(error).__name__}: {error}")
