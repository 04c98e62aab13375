"""The home that replaces the running one: from a backup, the recovery words, or another machine.

It is made in a scratch folder while the daemon runs, so a failure changes nothing. Once it is whole the
daemon stops, and `pknd.main` puts it in place and runs again.
"""

from __future__ import annotations

import asyncio
import json
import shutil
import sqlite3
import tempfile
from collections.abc import AsyncIterator, Callable
from dataclasses import field, replace
from pathlib import Path
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import dataclass
from pkn_system import system
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.storage.backup.envelope import Header, read_header
from pknd.storage.backup.placement import SCRATCH_PREFIX, has_staged_home, stage_restored_home
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.keys.secrets import read_author_id, read_joining_seed, recover_keys, save_joining_seed
from pknd.storage.keys.words import RECOVERY_WORD_COUNT, mark_words_shown_if_typed, seed_from_words
from pknd.storage.store.settings import WEB_PORT, WEB_RESTORE_REPORT, WEB_SECRET
from pknd.storage.store.store import Store

_UPLOAD_NAME = "backup"
_CLOSE_SECONDS = 1.0
_NEEDS_SPACE = "a restore needs free space of twice the backup's size"


@dataclass(frozen=True, slots=True)
class Wanted:
    """`way` is `backup`, `words` or `computer`. `secret` has the words, the passphrase or the invitation."""

    way: str
    secret: str = field(repr=False)
    new_key: bool
    replaces: bool
    """The running home was in use."""


class NextHome:
    """One replacement at a time. An uploaded backup stays for further tries."""

    def __init__(self, env: Environment, stop_daemon: Callable[[], None]) -> None:
        self._env = env
        self._stop_daemon = stop_daemon
        self._tasks = Tasks(failed=None)
        self._upload: Path | None = None
        self._is_closed = False
        self._joining_seeds: dict[bytes, bytes | None] = {}
        self.backup: Header | None = None
        self.progress: tuple[int, int, str] | None = None
        """Done, total and stage, while the work runs."""
        self.failure: tuple[Wanted, DomainError] | None = None

    async def receive(self, chunks: AsyncIterator[bytes], size: int) -> None:
        """Keep an uploaded backup. Raises DomainError."""
        # A full disk would also stop the running home from saving.
        if (await asyncio.to_thread(shutil.disk_usage, self._env.home)).free < 2 * size:
            raise DomainError("system", "this computer's disk is too full", _NEEDS_SPACE)
        folder = await asyncio.to_thread(self._make_scratch)
        try:
            with await asyncio.to_thread(lambda: (folder / _UPLOAD_NAME).open("w+b")) as file:
                async for chunk in chunks:
                    await asyncio.to_thread(file.write, chunk)
                await asyncio.to_thread(file.seek, 0)
                header = await asyncio.to_thread(read_header, file)
            await self.cancel()
            self._upload, self.backup = folder, header
        except OSError as error:
            raise _explained(error) from None
        finally:
            if self._upload != folder:
                await _delete(folder)

    def begin(self, wanted: Wanted) -> None:
        """Begin the work, unless it runs already."""
        if self.progress is None:
            self.progress, self.failure = (0, 0, "checking"), None
            self._tasks.begin(self._replace(wanted))

    async def cancel(self) -> None:
        if self.progress is not None:
            raise DomainError(ErrorCode.CONFLICT, "a restore is in progress", "wait for its end")
        await self._drop_upload()

    async def close(self) -> None:
        self._is_closed = True
        await self._tasks.stop(grace=_CLOSE_SECONDS, patience=_CLOSE_SECONDS)
        await self._drop_upload()

    async def report(self) -> dict[str, Any] | None:
        """Tell how the running home came here, until the user has read that."""
        kept = await self._env.store.read(WEB_RESTORE_REPORT.get)
        return None if kept is None else dict(json.loads(kept))

    async def forget_report(self) -> None:
        await self._env.store.write(WEB_RESTORE_REPORT.remove)

    async def _drop_upload(self) -> None:
        folder, self._upload, self.backup, self.failure = self._upload, None, None, None
        await _delete(folder)

    def _make_scratch(self) -> Path:
        return Path(tempfile.mkdtemp(None, SCRATCH_PREFIX, self._env.home))

    async def _replace(self, wanted: Wanted) -> None:
        try:
            secret, port = await self._env.store.read(lambda db: (WEB_SECRET.get(db), WEB_PORT.get(db)))
            await asyncio.to_thread(self._make, wanted, secret or b"", port or 0)
        except Exception as error:
            trouble = _explained(error)
            # Once it is marked, the next start would put it in place in any case.
            if not await asyncio.to_thread(has_staged_home, self._env.home):
                if wanted.way != "computer" and trouble.code != "wrong-words":
                    # The tab may be closed by now, and a later visitor must not find the right words.
                    wanted = replace(wanted, secret="")
                self.progress, self.failure = None, (wanted, trouble)
                return
        await self._drop_upload()
        self._stop_daemon()

    def _make(self, wanted: Wanted, secret: bytes, port: int) -> None:
        """Make the home, and mark it as the next. This blocks, and has an event loop of its own."""
        env, scratch = self._env, self._make_scratch()
        home = Home(scratch / "home")
        report: dict[str, object] = {"way": wanted.way, "replaces": wanted.replaces}

        def admit_browser(db: sqlite3.Connection) -> None:
            WEB_SECRET.put(db, secret)
            WEB_PORT.put(db, port)
            WEB_RESTORE_REPORT.put(db, json.dumps(report).encode())

        try:
            with asyncio.Runner(loop_factory=system.new_event_loop) as runner:
                if wanted.way == "backup":
                    report |= self._unpack(home, wanted)
                else:
                    home.folder.mkdir(mode=0o700)
                    if not wanted.replaces and Home(env.home).config.exists():
                        shutil.copy(Home(env.home).config, home.config)
                    if wanted.way == "words":
                        self._recover(home, wanted.secret)
                    else:
                        runner.run(self._join(home, wanted.secret))
                self._note_progress(0, 0, "starting")
                runner.run(_try_out(home, admit_browser))
            self._note_progress(0, 0, "starting")
            author = read_author_id(home.keys)
            stage_restored_home(env.home, home.folder, now=env.now())
            mark_words_shown_if_typed(env.home, wanted.secret, author)
        finally:
            shutil.rmtree(scratch, ignore_errors=True)

    def _unpack(self, home: Home, wanted: Wanted) -> dict[str, object]:
        from pknd.storage.backup.restore import unpack_backup

        if self._upload is None or self.backup is None:
            raise DomainError(ErrorCode.BAD_REQUEST, "choose the backup again")
        env, seed = self._env, _owner_seed(wanted.secret, self.backup) if wanted.new_key else None
        done = unpack_backup(
            Home(env.home),
            self._upload / _UPLOAD_NAME,
            home.folder,
            secret=wanted.secret,
            replace=True,
            now=env.now(),
            progress=self._note_progress,
        )
        if seed is not None:
            recover_keys(home.keys, seed, random_bytes=env.random_bytes, in_use=True, new_key=True)
        return {"made": done.made, "count": done.items, "dropped": done.dropped, "new_key": wanted.new_key}

    def _recover(self, home: Home, words: str) -> None:
        seed = seed_from_words(words)
        if Ed25519Key.from_seed(seed).public == self._env.keys.author:
            raise DomainError(ErrorCode.CONFLICT, "this computer is yours already, and needs no recovery")
        recover_keys(home.keys, seed, random_bytes=self._env.random_bytes)

    async def _join(self, home: Home, text: str) -> None:
        from pknd.network.devices.joining import DeviceJoin, read_device_invitation

        env = self._env
        invitation = read_device_invitation(text, now=env.now())
        if invitation.is_by(env.keys.author):
            raise DomainError(ErrorCode.CONFLICT, "this computer is yours already", "paste it on the new one")
        self._note_progress(0, 0, "connecting")
        # After a lost answer, the other computer admits only the same guest again.
        save_joining_seed(home.keys, self._joining_seeds.pop(invitation.secret, None))
        try:
            await DeviceJoin(home, invitation, env.now(), env.monotonic, env.random_bytes).run()
        finally:
            self._joining_seeds = {invitation.secret: read_joining_seed(home.keys)}

    def _note_progress(self, done: int, total: int, stage: str) -> None:
        if self._is_closed:
            raise DomainError("cut-off", "pkn was stopped")
        self.progress = done, total, stage


NEXT_HOME = web.AppKey("next_home", NextHome)


def _owner_seed(secret: str, backup: Header) -> bytes:
    """Read the words that a new key needs, before the long unpacking."""
    if len(secret.split()) <= RECOVERY_WORD_COUNT // 2:
        hint = "type them, or choose “This same computer” if no other has your pkn"
        raise DomainError("wrong-words", "only your 24 recovery words can make this a new computer", hint)
    seed = seed_from_words(secret)
    if Ed25519Key.from_seed(seed).public != backup.author:
        raise DomainError("wrong-words", "these recovery words belong to another person than the backup")
    return seed


async def _try_out(home: Home, write: Callable[[sqlite3.Connection], None]) -> None:
    """Open settings and database as a start does. Those of a newer pkn are thus refused in time."""
    ConfigFile(home.config, {})
    store = Store.open(home.folder)
    try:
        await store.write(write)
    finally:
        await store.close()


async def _delete(folder: Path | None) -> None:
    if folder is not None:
        await asyncio.to_thread(shutil.rmtree, folder, ignore_errors=True)


def _explained(error: Exception) -> DomainError:
    if isinstance(error, DomainError):
        return error
    if isinstance(error, OSError):
        message = f"pkn could not write to this computer: {error.strerror or error}"
        return DomainError("system", message, _NEEDS_SPACE)
    log.traceback_of(error)
    return DomainError("internal", f"unexpected error: {type(error).__name__}: {error}")
